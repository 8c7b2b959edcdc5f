//! The assertions about a position in a text: its ends, the ends of lines, and the boundaries of words.

use fancy_regex::Assertion;

pub fn holds(assertion: Assertion, text: &str, position: usize) -> bool {
    let before = text[..position].chars().next_back();
    let after = text[position..].chars().next();
    let is_word = |side: Option<char>| side.is_some_and(regex_syntax::is_word_character);
    let ends_line = |side: Option<char>, crlf: bool| match side {
        None | Some('\n') => true,
        Some('\r') => crlf,
        Some(_) => false,
    };
    let splits_crlf = before == Some('\r') && after == Some('\n');
    match assertion {
        Assertion::StartText => before.is_none(),
        Assertion::EndText => after.is_none(),
        Assertion::EndTextIgnoreTrailingNewlines { crlf } => {
            matches!((&text[position..], crlf), ("" | "\n", _) | ("\r\n" | "\r", true))
        }
        Assertion::StartLine { crlf } | Assertion::StartLineOniguruma { crlf } => {
            ends_line(before, crlf) && !(crlf && splits_crlf)
        }
        Assertion::EndLine { crlf } => ends_line(after, crlf) && !(crlf && splits_crlf),
        Assertion::LeftWordBoundary => !is_word(before) && is_word(after),
        Assertion::RightWordBoundary => is_word(before) && !is_word(after),
        Assertion::LeftWordHalfBoundary => !is_word(before),
        Assertion::RightWordHalfBoundary => !is_word(after),
        Assertion::WordBoundary => is_word(before) != is_word(after),
        Assertion::NotWordBoundary => is_word(before) == is_word(after),
    }
}
