//! What the manual says of tests holds: each test that the page of faults names exists and is run, and each block of
//! commands is typed by a test, or says why not.

use std::path::{Path, PathBuf};

use lifeboat_e2e::bucket::files_below;
use lifeboat_e2e::pages::{code_blocks, commands};

const FAULTS: &str = include_str!("../../../docs/faults.md");

/// What the last column of a row names: files, and functions in them.
fn named(row: &str) -> Vec<(String, Option<String>)> {
    let shown_by = row.trim_end_matches('|').rsplit('|').next().unwrap();
    let quoted = shown_by.split('`').skip(1).step_by(2);
    quoted
        .map(|name| match name.split_once("::") {
            Some((file, function)) => (file.to_owned(), Some(function.to_owned())),
            None => (name.to_owned(), None),
        })
        .collect()
}

#[test]
fn every_fault_is_shown_by_a_test_that_exists() {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let is_row = |line: &&str| line.starts_with("| ") && !line.starts_with("| fault |");
    let rows: Vec<&str> = FAULTS.lines().filter(is_row).collect();
    assert!(rows.len() >= 25, "the page lost its rows");
    for row in rows {
        let tests = named(row);
        assert!(!tests.is_empty(), "no test named: {row}");
        for (file, function) in tests {
            let text = std::fs::read_to_string(workspace.join(&file)).unwrap_or_else(|error| panic!("{file}: {error}"));
            let Some(function) = function else {
                assert!(text.contains("test]"), "{file} holds no test");
                continue;
            };
            let begins = format!("fn {function}(");
            assert!(text.contains(&begins), "{file} has no {function}");
            let is_attribute = |line: &str| line.trim_start().starts_with("#[") && line.contains("test");
            let mut pairs = text.lines().zip(text.lines().skip(1));
            let is_test = pairs.any(|(above, line)| is_attribute(above) && line.contains(&begins));
            let is_called = text.matches(&format!("{function}(")).count() > 1;
            assert!(is_test || is_called, "{function} of {file} is never run");
        }
    }
}

fn files_in(directory: PathBuf) -> impl Iterator<Item = PathBuf> {
    std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).filter(|path| path.is_file())
}

#[test]
fn every_block_of_commands_is_typed_by_a_test_or_says_why_not() {
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap();
    let read = |path: &Path| std::fs::read_to_string(path).unwrap();
    let tests: Vec<String> = files_below(&workspace.join("e2e/tests/e2e")).iter().map(|path| read(path)).collect();
    // Tests have it type the step that stops a control plane.
    let shared = read(&workspace.join("e2e/src/pages.rs"));
    let pages = files_in(workspace.join("docs/how-to"))
        .chain(["docs/tutorial.md", "README.md"].map(|page| workspace.join(page)));
    let (mut typed, mut wrong) = (0, vec![]);
    for page in pages {
        let name = page.strip_prefix(workspace).unwrap().display().to_string();
        let readers: Vec<&String> = tests.iter().filter(|test| test.contains(&format!("{name}\")"))).collect();
        let is_typed = |mark: &str| {
            let mark = format!("\"{mark}\"");
            readers.iter().any(|test| test.contains(&mark) || (test.contains("stop_by(") && shared.contains(&mark)))
        };
        for block in code_blocks(&read(&page)) {
            let place = format!("{name}:{}", block.line);
            match block.comment.as_deref().and_then(|comment| comment.split_once(": ")) {
                Some(("try", mark)) if is_typed(mark) => typed += 1,
                Some(("try", mark)) => wrong.push(format!("{place}: no test that reads this page types {mark:?}")),
                Some(("not tried", _reason)) => {}
                _ if block.language == "console" => {
                    wrong.push(format!("{place}: put <!-- try: MARK --> or <!-- not tried: REASON --> above it"));
                }
                _ => {}
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(typed >= 50, "only {typed} blocks were found");
}

#[test]
fn commands_are_told_from_their_output() {
    let page = "1. Step:

   <!-- try: all kinds -->
   ```console
   # one \\
       --flag
   output
     indented output
   $ two <<'YAML'
   spec:
     # a comment
   YAML
   $ three '{
       }'
   ```
";
    let expected = ["one      --flag", "two <<'YAML'\nspec:\n  # a comment\nYAML", "three '{\n    }'"];
    assert_eq!(commands(page, "all kinds"), expected);
}
