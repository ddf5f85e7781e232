//! Text for people: tables, paragraphs, and what users wrote shown as text, whatever is in it. No I/O.

use jiff::{SignedDuration, Timestamp};

use crate::conditions::human_duration;

/// Text that steers no terminal: control characters and marks that change the order of reading are shown escaped.
pub fn printable(text: &str) -> String {
    let mut printable = String::with_capacity(text.len());
    for character in text.chars() {
        if steers_terminals(character) {
            printable.extend(character.escape_default());
        } else {
            printable.push(character);
        }
    }
    printable
}

/// Control characters, and marks that change the order of reading.
pub fn steers_terminals(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}' | '\u{feff}')
}

/// How long ago something was, such as `3h`.
pub fn age(time: Timestamp, now: Timestamp) -> String {
    human_duration(now.duration_since(time).max(SignedDuration::ZERO))
}

/// A page that grows line by line.
#[derive(Debug)]
pub struct ScreenText {
    text: String,
    width: usize,
}

impl ScreenText {
    /// An empty one for lines of this many characters.
    pub const fn new(width: usize) -> Self {
        Self { text: String::new(), width }
    }

    /// What stands on it.
    pub fn into_text(self) -> String {
        self.text
    }

    /// An empty line.
    pub fn gap(&mut self) {
        self.text.push('\n');
    }

    pub fn paragraph(&mut self, text: &str) {
        self.item("", text);
    }

    /// A paragraph behind a mark; further lines begin below its first word.
    pub fn item(&mut self, mark: &str, text: &str) {
        let indent = mark.chars().count();
        let mut column = indent;
        self.text.push_str(mark);
        for (index, word) in text.split_whitespace().map(printable).enumerate() {
            let length = word.chars().count();
            if index > 0 && column + 1 + length > self.width {
                self.text.push('\n');
                self.text.extend(std::iter::repeat_n(' ', indent));
                column = indent;
            } else if index > 0 {
                self.text.push(' ');
                column += 1;
            }
            self.text.push_str(&word);
            column += length;
        }
        self.text.push('\n');
    }

    /// Something to type or to copy, in one line however long it is.
    pub fn verbatim(&mut self, text: &str) {
        self.text.push_str("  ");
        self.text.push_str(&printable(text));
        self.text.push('\n');
    }

    /// A table whose columns are as wide as they must be.
    pub fn table<const N: usize>(&mut self, header: [&str; N], rows: &[[String; N]]) {
        let rows: Vec<[String; N]> = std::iter::once(header.map(str::to_owned)).chain(rows.iter().cloned()).collect();
        let rows: Vec<[String; N]> = rows.into_iter().map(|row| row.map(|cell| printable(&cell))).collect();
        let widths: [usize; N] =
            std::array::from_fn(|column| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0));
        for row in &rows {
            let mut line = String::new();
            for (cell, width) in row.iter().zip(widths) {
                line.push_str(cell);
                line.extend(std::iter::repeat_n(' ', width + 3 - cell.chars().count()));
            }
            self.text.push_str(line.trim_end());
            self.text.push('\n');
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_paragraph_is_wrapped_below_its_first_word() {
        let mut screen = ScreenText::new(16);
        screen.item("  ! ", "one two three four incomprehensibilities five");
        assert_eq!(screen.into_text(), "  ! one two\n    three four\n    incomprehensibilities\n    five\n");
    }

    #[test]
    fn columns_are_as_wide_as_their_widest_cell() {
        let mut screen = ScreenText::new(80);
        screen.table(["NAME", "AGE"], &[["nightly".into(), "3h".into()], ["a".into(), String::new()]]);
        assert_eq!(screen.into_text(), "NAME      AGE\nnightly   3h\na\n");
    }

    proptest! {
        #[test]
        fn no_text_of_a_user_steers_the_terminal(text in any::<String>()) {
            let mut screen = ScreenText::new(40);
            screen.paragraph(&text);
            screen.verbatim(&text);
            screen.table(["A"], &[[text]]);
            let shown = screen.into_text();
            prop_assert!(shown.chars().all(|c| c == '\n' || !c.is_control()), "{:?}", shown);
            prop_assert!(!shown.contains(['\u{202e}', '\u{2066}', '\u{feff}']), "{:?}", shown);
        }
    }
}
