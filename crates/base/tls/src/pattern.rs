//! Rewrites a regular expression of Java for the crate `regex`, where the same text means something else. For example,
//! `\w` has only ASCII letters in Java, and `\<` is a plain character.

/// Java's names for classes of ASCII characters, as in `\p{Alpha}`.
const POSIX_CLASSES: &[&str] = &[
    "ASCII", "Alnum", "Alpha", "Blank", "Cntrl", "Digit", "Graph", "Lower", "Print", "Punct", "Space",
    "Upper", "XDigit",
];

pub(crate) fn translate(java: &str) -> String {
    let mut translated = String::new();
    let mut rest = java;
    while let Some((before, after)) = rest.split_once('\\') {
        translated.push_str(before);
        let (replacement, tail) = escape(after);
        translated.push_str(&replacement);
        rest = tail;
    }
    translated + rest
}

/// Translates the escape that starts `text`, which follows a backslash. Returns it and the text after it.
fn escape(text: &str) -> (String, &str) {
    let mut characters = text.chars();
    let Some(first) = characters.next() else { return ("\\".into(), "") };
    let rest = characters.as_str();
    let class = |name: &str| format!("[[:{}{name}:]]", if first.is_ascii_uppercase() { "^" } else { "" });
    match first {
        'w' | 'W' => (class("word"), rest),
        'd' | 'D' => (class("digit"), rest),
        's' | 'S' => (class("space"), rest),
        'Q' => {
            let (literal, rest) = rest.split_once("\\E").unwrap_or((rest, ""));
            (regex::escape(literal), rest)
        }
        'p' | 'P' => match rest.strip_prefix('{').and_then(|rest| rest.split_once('}')) {
            Some((name, rest)) if POSIX_CLASSES.contains(&name) => (class(&name.to_ascii_lowercase()), rest),
            _ => (format!("\\{first}"), rest),
        },
        _ if first.is_ascii_alphanumeric() => (format!("\\{first}"), rest),
        _ => (regex::escape(&first.to_string()), rest),
    }
}
