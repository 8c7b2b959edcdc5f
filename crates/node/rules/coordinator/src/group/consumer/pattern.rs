//! Compiles the regular expression of a subscription. Clients write it in the syntax of RE2, and it must match the
//! whole topic name. Crate `regex` has nearly the same syntax; this file rewrites the few forms that differ.

use patterns::{Automaton, Options};
use protocol::ErrorCode;

use crate::group::modern::Refusal;

/// The most memory for one compiled expression.
const COMPILED_BYTES_MAX: usize = 2 << 20;
/// The longest expression that may use Unicode classes. Ignoring case in one such class can take milliseconds.
const UNICODE_TEXT_MAX: usize = 128;

/// How crate `regex` begins the reason for a common mistake, and the reason that Kafka gives.
const RE2_REASONS: [(&str, &str); 5] = [
    ("unclosed group", "missing closing )"),
    ("unclosed character class", "missing closing ]"),
    ("repetition operator missing", "missing argument to repetition operator"),
    ("look-around", "invalid or unsupported Perl syntax"),
    ("invalid character class range", "invalid character class range"),
];

pub(super) fn compile(text: &str) -> Result<Automaton, Refusal> {
    compile_subscription(text).map_err(|reason| {
        let message = format!("SubscribedTopicRegex `{text}` is not a valid regular expression: {reason}.");
        Refusal::new(ErrorCode::InvalidRegularExpression, message)
    })
}

/// Compiles the regular expression of a subscription, or returns why it is invalid.
pub fn compile_subscription(text: &str) -> Result<Automaton, String> {
    // Try without Unicode support first: topic names are ASCII, and ASCII classes compile to much smaller programs.
    // Only forms such as `\pL` need Unicode.
    let is_short = text.len() <= UNICODE_TEXT_MAX;
    let rewritten = rewrite(text);
    let with = |has_unicode| {
        let options = Options {
            compiled_bytes_max: COMPILED_BYTES_MAX,
            has_unicode,
            has_octal: true,
            ..Options::default()
        };
        Automaton::whole(&rewritten, options)
    };
    with(false).or_else(|error| if is_short { with(true) } else { Err(error) }).map_err(|error| {
        let error = error.to_string();
        let reason =
            error.lines().last().unwrap_or_default().trim_start_matches("error: ").trim_end_matches('.');
        let of_re2 = RE2_REASONS.iter().find(|(start, _)| reason.starts_with(start));
        of_re2.map_or(reason, |(_, words)| words).to_owned()
    })
}

/// Escapes what is plain text in RE2 but not in crate `regex`: text between `\Q` and `\E`, a brace that begins no
/// repetition, and the characters of set operations inside a class.
fn rewrite(mut rest: &str) -> String {
    let mut out = String::with_capacity(rest.len());
    let mut is_in_class = false;
    while let Some(first) = rest.chars().next() {
        if let Some(quoted) = rest.strip_prefix(r"\Q").filter(|_| !is_in_class) {
            let (plain, after) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
            out += &regex::escape(plain);
            rest = after;
            continue;
        }
        let mut length = first.len_utf8();
        match first {
            '\\' => length = escape_length(rest),
            '[' if !is_in_class => {
                is_in_class = true;
                length = ["[^]", "[]"]
                    .iter()
                    .find(|start| rest.starts_with(**start))
                    .map_or(1, |start| start.len());
            }
            '[' if rest.starts_with("[:")
                && let Some(end) = rest.find(":]") =>
            {
                length = end + 2
            }
            ']' => is_in_class = false,
            // RE2 has no flags `u` and `x`, and `u` would lift the limit on Unicode. An unknown flag makes the expression invalid.
            '(' if sets_foreign_flag(rest) => out += "(?z)",
            '[' | '&' | '~' if is_in_class => out.push('\\'),
            // A dash after a class such as `\w` cannot be part of a range, so escape it.
            '-' if is_in_class
                && [r"\w", r"\d", r"\s", r"\W", r"\D", r"\S"].iter().any(|class| out.ends_with(class)) =>
            {
                out.push('\\');
            }
            '{' if !begins_repetition(rest) => out.push('\\'),
            _ => {}
        }
        let (token, after) = rest.split_at(length);
        out += token;
        rest = after;
    }
    out
}

fn sets_foreign_flag(text: &str) -> bool {
    let flags = text.strip_prefix("(?").unwrap_or_default().chars();
    flags.take_while(char::is_ascii_alphabetic).any(|flag| matches!(flag, 'u' | 'x'))
}

/// The length of the escape at the start of `text`, for example of `\.` or `\p{Lu}`.
fn escape_length(text: &str) -> usize {
    match [r"\p{", r"\P{", r"\x{"].iter().any(|start| text.starts_with(start)) {
        true => text.find('}').map_or(text.len(), |end| end + 1),
        false => text.chars().take(2).map(char::len_utf8).sum(),
    }
}

/// Whether `text` begins with `{n}`, `{n,}` or `{n,m}`.
fn begins_repetition(text: &str) -> bool {
    let is_digit = |c: char| c.is_ascii_digit();
    let Some(after) = text.strip_prefix('{').filter(|after| after.starts_with(is_digit)) else {
        return false;
    };
    let after = after.trim_start_matches(is_digit);
    after.strip_prefix(',').unwrap_or(after).trim_start_matches(is_digit).starts_with('}')
}

#[cfg(test)]
mod tests {
    use platform::Random;

    use super::*;

    #[test]
    fn expressions_match_whole_names_in_the_syntax_of_re2() {
        for (text, name, expected) in [
            ("foo.*", "foo-1", Some(true)),
            ("foo", "foo-1", Some(false)),
            ("a|b", "ab", Some(false)),
            ("(^a.*)|(^b$)", "b", Some(true)),
            (r"\Qa.b\E-\d{1,3}", "a.b-12", Some(true)),
            (r"\Qa.b", "axb", Some(false)),
            (r"[\w-.]{1,249}", "a-b.c", Some(true)),
            ("[a&&b]", "a", Some(true)),
            ("[[:alpha:][]+", "ab", Some(true)),
            (r"\p{Lu}(?i)b", "AB", Some(true)),
            ("a|{env}", "a", Some(true)),
            ("[", "", None),
            ("(?iu)a", "", None),
            (&r"(?i)\p{Any}".repeat(2_000), "", None),
            ("a)(b", "", None),
            ("(?!a)b", "", None),
            ("((a{999}){999}){999}", "", None),
        ] {
            assert_eq!(compile(text).ok().map(|regex| regex.is_match(name.as_bytes())), expected, "{text}");
        }
    }

    #[test]
    fn any_text_is_handled_and_quoted_text_matches_itself() {
        let letters: Vec<char> = r"\[]{}()^:-&~,.*|1apQé".chars().collect();
        let mut random = Random::new(1);
        for _ in 0..1_000 {
            let text: String =
                (0..random.below(9)).map(|_| letters[random.below(letters.len() as u64) as usize]).collect();
            let _ = compile(&text);
            assert!(compile(&format!(r"\Q{text}\E")).unwrap().is_match(text.as_bytes()), "{text}");
        }
    }
}
