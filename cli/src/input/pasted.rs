//! Recognizes what gets into a file when people copy it from a web page, a chat or a terminal.

/// Whether a character has no width: zero-width spaces, direction marks, the soft hyphen, the byte order mark.
pub const fn is_invisible(character: char) -> bool {
    matches!(
        character,
        '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}'
    )
}

/// Whether a character is one of the quotation marks that word processors substitute for `"` and `'`.
pub const fn is_smart_quote(character: char) -> bool {
    matches!(character, '\u{2018}'..='\u{201f}' | '«' | '»')
}

/// Whether a line surrounded the content where it was copied from: a Markdown fence or a shell prompt.
pub fn is_pasted_decoration(line: &str) -> bool {
    is_fence(line.trim_start()) || is_shell(line)
}

/// Names the first line that was evidently damaged by copying, and the fix. Valid YAML may contain all of these, so
/// call it only to explain why a file was not understood.
pub fn find_paste_error(text: &str) -> Option<String> {
    let is_indented_paste = is_fence(text.trim_start());
    text.trim_start_matches('\u{feff}').lines().zip(1_usize..).find_map(|(line, number)| {
        let problem = if is_fence(line) || (is_indented_paste && is_fence(line.trim_start())) {
            "is a Markdown code fence: remove it, and the other fence if there is one".to_owned()
        } else if is_shell(line) {
            "is a shell prompt or command: remove it".to_owned()
        } else {
            without_comment(line).chars().find_map(describe_character)?
        };
        Some(format!("line {number} {problem}"))
    })
}

fn without_comment(line: &str) -> &str {
    if line.starts_with('#') { "" } else { line.split_once(" #").map_or(line, |(before, _)| before) }
}

fn describe_character(character: char) -> Option<String> {
    let code = u32::from(character);
    if character.is_whitespace() && !character.is_ascii() {
        Some(format!("contains a non-breaking or other special space (U+{code:04X}): replace it with a plain space"))
    } else if is_invisible(character) || (character.is_control() && !character.is_whitespace()) {
        Some(format!("contains an invisible character (U+{code:04X}): type the line again"))
    } else if is_smart_quote(character) {
        Some(format!("contains a typographic quotation mark ({character}): replace it with \" or '"))
    } else {
        None
    }
}

fn is_fence(line: &str) -> bool {
    line.starts_with("```") || line.starts_with("~~~")
}

/// Indented lines do not count, because they may be a script inside YAML.
fn is_shell(line: &str) -> bool {
    let first = line.split(' ').next().unwrap_or_default();
    // `root@node:~#` and `[root@node ~]#`.
    let is_login = first.contains('@')
        && !first.starts_with('#')
        && (first.ends_with(['$', '#']) || (first.starts_with('[') && (line.contains("]#") || line.contains("]$"))));
    is_login || matches!(first, "$" | "%" | "❯" | "PS" | "cat" | "kubectl" | "sudo") || line.trim_end() == "EOF"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_and_the_line_are_named_without_the_content() {
        for (text, line, cause) in [
            ("a: b\nkey:\u{a0}hush\n", 2, "U+00A0"),
            ("key: hush\u{200b}\n", 1, "U+200B"),
            ("\u{1b}[32mkey: hush\n", 1, "U+001B"),
            ("key: “hush”\n", 1, "quotation mark"),
            ("```yaml\nkey: hush\n```\n", 1, "fence"),
            ("\n  ```\n  key: hush\n  ```\n", 2, "fence"),
            ("$ cat hush\nkey: b\n", 1, "shell"),
            ("key: hush\nroot@m1:~# \n", 2, "shell"),
            ("[root@m1 ~]# cat hush\n", 1, "shell"),
            ("kubectl apply -f - <<EOF\nkey: hush\nEOF\n", 1, "shell"),
        ] {
            let message = find_paste_error(text).unwrap();
            assert!(message.starts_with(&format!("line {line} ")) && message.contains(cause), "{message}");
            assert!(!message.contains("hush"), "{message}");
        }
    }

    #[test]
    fn ordinary_yaml_has_no_finding() {
        let text = "\u{feff}# “mine”\r\ncat: Größe # it’s\u{a0}big\r\nscript: |\n  $ ls\n  ```\n\tEOF\n";
        assert_eq!(find_paste_error(text), None);
    }
}
