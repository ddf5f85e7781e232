//! Limits on the structure of YAML and JSON, checked in linear time before a parser builds anything.
//!
//! libyaml needs quadratic time for nested brackets, and serde copies the value of every alias. serde-saphyr's budget
//! check counts aliases but not what they expand to, so this uses the events of its parser directly.

use std::collections::HashMap;

use serde_saphyr::granit_parser::{ErrorKind, Event, Options, Parser};

/// The most lists and maps that may be nested in each other. A CustomResourceDefinition has about 30.
pub const MAX_DEPTH: usize = 100;
/// How much all aliases together may add to a file.
const MAX_EXPANSION_BYTES: usize = 4 << 20;
/// What each value counts in addition to its text.
const VALUE_BYTES: usize = 32;
/// So few aliases cannot multiply a file by much, whatever they refer to.
const FEW_ALIASES: usize = 8;

/// Why a text must not be given to a parser.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StructureError {
    TooDeep { line: usize },
    TooManyAliases { line: usize },
    Invalid { line: usize },
}

impl std::fmt::Display for StructureError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::TooDeep { line } => write!(f, "line {line} is nested more than {MAX_DEPTH} levels deep"),
            Self::TooManyAliases { line } => write!(
                f,
                "the YAML aliases (*name) up to line {line} expand to more than {} MiB",
                MAX_EXPANSION_BYTES >> 20
            ),
            Self::Invalid { line } => write!(f, "line {line} is not valid YAML"),
        }
    }
}

impl std::error::Error for StructureError {}

/// A value with its aliases expanded.
#[derive(Clone, Copy)]
struct ValueSize {
    bytes: usize,
    depth: usize,
}

/// Checks the nesting depth and the alias expansion of YAML or JSON. Syntax errors are normally left to the parser that
/// runs next.
pub fn check_structure(text: &str) -> Result<(), StructureError> {
    let mut options = Options::default();
    options.set_emit_comments(false);
    // Lists and maps that have started, each with its anchor; 0 is no anchor.
    let mut open: Vec<(usize, ValueSize)> = Vec::new();
    let mut anchors: HashMap<usize, ValueSize> = HashMap::new();
    let mut expansion = 0;
    for event in Parser::new_from_str_with_options(text.trim_start_matches('\u{feff}'), options) {
        let (event, line) = match event {
            Ok((event, span)) => (event, span.start.line()),
            Err(error) if matches!(error.kind(), ErrorKind::RecursionLimitExceeded) => {
                return Err(StructureError::TooDeep { line: error.marker().line() });
            }
            Err(_) if is_simple(text) => return Ok(()),
            Err(error) => return Err(StructureError::Invalid { line: error.marker().line() }),
        };
        let (anchor, size) = match event {
            Event::SequenceStart(_, anchor, _) | Event::MappingStart(_, anchor, _) => {
                if open.len() == MAX_DEPTH {
                    return Err(StructureError::TooDeep { line });
                }
                open.push((anchor, ValueSize { bytes: VALUE_BYTES, depth: 1 }));
                continue;
            }
            Event::SequenceEnd | Event::MappingEnd => match open.pop() {
                Some(closed) => closed,
                None => continue,
            },
            Event::Scalar(value, _, anchor, _) => (anchor, ValueSize { bytes: VALUE_BYTES + value.len(), depth: 0 }),
            Event::Alias(anchor) => {
                // An anchor whose value has not ended contains this alias, so it expands without end.
                let size = *anchors.get(&anchor).ok_or(StructureError::TooManyAliases { line })?;
                expansion += size.bytes;
                if expansion > MAX_EXPANSION_BYTES {
                    return Err(StructureError::TooManyAliases { line });
                }
                if open.len() + size.depth > MAX_DEPTH {
                    return Err(StructureError::TooDeep { line });
                }
                (0, size)
            }
            _ => continue,
        };
        if anchor != 0 {
            anchors.insert(anchor, size);
        }
        if let Some((_, parent)) = open.last_mut() {
            parent.bytes += size.bytes;
            parent.depth = parent.depth.max(size.depth + 1);
        }
    }
    Ok(())
}

/// An estimate for text with a syntax error. libyaml accepts some files that YAML 1.2 forbids, and so does the kubelet.
fn is_simple(text: &str) -> bool {
    let mut depth = 0_usize;
    let is_shallow = text.bytes().all(|byte| {
        match byte {
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        depth <= MAX_DEPTH
    });
    let is_name = |after: &&str| after.starts_with(|first: char| first.is_ascii_alphanumeric() || "_-".contains(first));
    is_shallow && (!text.contains('&') || text.split('*').skip(1).filter(is_name).count() <= FEW_ALIASES)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn flow(depth: usize) -> String {
        "[".repeat(depth) + &"]".repeat(depth)
    }

    fn alias_bomb() -> String {
        let level = |n: usize| format!("a{n}: &a{n} [{}]\n", vec![format!("*a{}", n - 1); 9].join(", "));
        "a0: &a0 [x]\n".to_owned() + &(1..12).map(level).collect::<String>()
    }

    #[test]
    fn nesting_is_limited_in_every_style() {
        let block = |depth: usize| (0..depth).map(|n| " ".repeat(n) + "a:\n").collect::<String>();
        let json = |depth: usize| "{\"a\":".repeat(depth) + "1" + &"}".repeat(depth);
        let list = |depth: usize| "- ".repeat(depth) + "a";
        for nested in [flow, block, json, list] {
            assert_eq!(check_structure(&nested(MAX_DEPTH)), Ok(()));
            for depth in [MAX_DEPTH + 1, 2000] {
                assert!(matches!(check_structure(&nested(depth)), Err(StructureError::TooDeep { .. })));
            }
        }
        let through_alias = format!("a: &a {}\nb: [[*a]]\n", flow(MAX_DEPTH - 1));
        assert_eq!(check_structure(&through_alias), Err(StructureError::TooDeep { line: 2 }));
    }

    #[test]
    fn alias_expansion_is_limited() {
        let wide = format!("a: &a {}\nb: [{}]", "x".repeat(25_000), "*a, ".repeat(6000));
        for text in [alias_bomb(), wide] {
            assert!(matches!(check_structure(&text), Err(StructureError::TooManyAliases { .. })));
        }
        assert_eq!(check_structure("a: &a {b: c}\nd: {<<: *a, e: *a}\n"), Ok(()));
    }

    #[test]
    fn text_and_comments_are_not_structure() {
        let brackets = "[".repeat(500);
        let comments = format!("# {brackets}\n").repeat(200);
        assert_eq!(check_structure(&format!("a: '{brackets}'\nb:\n{comments}- |\n  {brackets}\n")), Ok(()));
    }

    #[test]
    fn a_syntax_error_is_left_to_the_parser_unless_it_could_hide_an_excess() {
        assert_eq!(check_structure("a: [b\n"), Ok(()));
        for rest in [flow(5000), alias_bomb()] {
            assert!(check_structure(&format!("a: b: c\n---\n{rest}")).is_err());
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(33), ..ProptestConfig::default() })]

        #[test]
        fn short_text_without_aliases_always_passes(text in "[\\[\\]{}:,#&!|>'\" \n\ta-]{0,40}") {
            prop_assert_eq!(check_structure(&text), Ok(()));
        }
    }
}
