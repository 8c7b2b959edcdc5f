//! Splits JAAS text into words, quoted strings and signs, by the rules of Java's `StreamTokenizer`.
//!
//! One rule is wider: a word may begin with a digit. Java reads a number there, and then refuses the line.

use std::iter::Peekable;
use std::str::Chars;

#[derive(PartialEq, Eq)]
pub(super) enum Kind {
    /// A word, or the content of a quoted string.
    Text(String),
    Sign(char),
    End,
}

pub(super) struct Token {
    pub kind: Kind,
    pub line: usize,
    pub column: usize,
}

pub(super) struct Tokens<'a> {
    rest: Peekable<Chars<'a>>,
    line: usize,
    column: usize,
}

impl<'a> Tokens<'a> {
    pub fn new(text: &'a str) -> Tokens<'a> {
        Tokens { rest: text.chars().peekable(), line: 1, column: 1 }
    }

    pub fn next(&mut self) -> Token {
        loop {
            let (line, column) = (self.line, self.column);
            let kind = match self.take_if(|_| true) {
                None => Kind::End,
                Some(space) if space <= ' ' => continue,
                Some('/') => {
                    self.skip_comment();
                    continue;
                }
                Some(quote @ ('"' | '\'')) => Kind::Text(self.quoted(quote)),
                Some(first) if is_of_word(first) => {
                    let rest = std::iter::from_fn(|| self.take_if(is_of_word));
                    Kind::Text(std::iter::once(first).chain(rest).collect())
                }
                Some(sign) => Kind::Sign(sign),
            };
            return Token { kind, line, column };
        }
    }

    fn take_if(&mut self, is_wanted: impl Fn(char) -> bool) -> Option<char> {
        let taken = self.rest.next_if(|c| is_wanted(*c))?;
        (self.line, self.column) =
            if taken == '\n' { (self.line + 1, 1) } else { (self.line, self.column + 1) };
        Some(taken)
    }

    /// Skips what follows a slash. In Java a single slash also begins a comment to the end of the line.
    fn skip_comment(&mut self) {
        if self.take_if(|c| c == '*').is_none() {
            while self.take_if(|c| !is_line_end(c)).is_some() {}
            return;
        }
        while let Some(taken) = self.take_if(|_| true) {
            if taken == '*' && self.take_if(|c| c == '/').is_some() {
                return;
            }
        }
    }

    /// A string ends at its quote, or at the end of the line.
    fn quoted(&mut self, quote: char) -> String {
        let mut text = String::new();
        while let Some(taken) = self.take_if(|c| !is_line_end(c)) {
            match taken {
                '\\' => text.extend(self.escaped()),
                _ if taken == quote => break,
                _ => text.push(taken),
            }
        }
        text
    }

    fn escaped(&mut self) -> Option<char> {
        Some(match self.take_if(|_| true)? {
            'a' => '\u{7}',
            'b' => '\u{8}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\u{b}',
            first @ '0'..='7' => {
                let more = std::iter::from_fn(|| self.take_if(|c| c.is_digit(8)));
                let digits = std::iter::once(first).chain(more.take(if first <= '3' { 2 } else { 1 }));
                char::from_u32(
                    digits.filter_map(|digit| digit.to_digit(8)).fold(0, |sum, digit| sum * 8 + digit),
                )?
            }
            other => other,
        })
    }
}

fn is_line_end(c: char) -> bool {
    c == '\n' || c == '\r'
}

pub(super) fn is_of_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || "._-$*".contains(c) || c >= '\u{a0}'
}

/// Writes `text` as a string that [`Tokens`] reads back unchanged.
pub(super) fn quote(text: &str) -> String {
    let escaped = text.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n").replace('\r', r"\r");
    format!("\"{escaped}\"")
}
