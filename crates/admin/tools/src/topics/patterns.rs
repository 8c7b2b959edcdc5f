//! Guards for commands that change the topics of a regular expression. Under Kafka's name, a tool has none of them.

use text::plural;

use crate::options::Parsed;
use crate::{ToolExit, own_command, prompts};

/// Escapes the dots in each topic name of a list, because a dot in a regular expression matches any character. Text
/// that is not a valid topic name, such as `test.*`, stays as it is.
pub fn exact_names(list: &str) -> String {
    let exact = |part: &str| if is_name(part.trim()) { part.replace('.', "\\.") } else { part.to_owned() };
    Vec::from_iter(list.split(',').map(exact)).join(",")
}

pub fn is_name(text: &str) -> bool {
    text.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
}

/// Refuses a shell's wildcard: as a regular expression, `orders-*` matches `orders`, and not `orders-1`.
pub fn refuse_wildcard(pattern: &str) -> Result<(), String> {
    let mut any_text = String::new();
    let mut repeated = String::new();
    let mut is_in_class = false;
    let mut characters = pattern.chars().peekable();
    while let Some(first) = characters.next() {
        let mut token = String::from(first);
        match first {
            '\\' => token.extend(characters.next()),
            '[' => is_in_class = true,
            ']' => is_in_class = false,
            _ => {}
        }
        let is_literal = match first {
            // A letter after a backslash is a class, such as `\d`.
            '\\' => !token.ends_with(char::is_alphanumeric),
            _ => !".*+?|,^$()]}".contains(first),
        };
        if is_literal && !is_in_class && characters.next_if_eq(&'*').is_some() {
            any_text += &format!("{token}.*");
            repeated += &format!("({token})*");
        } else {
            any_text += &token;
            repeated += &token;
        }
    }
    if any_text == pattern {
        return Ok(());
    }
    Err(format!(
        "'{pattern}' is a regular expression, in which * repeats the character before it. For any text, write \
         '{any_text}'. To repeat the character, write '{repeated}'."
    ))
}

/// Lists the topics that --topic has selected, unless it is a plain name, and asks on a terminal.
pub fn confirm(parsed: &Parsed, names: &[String], question: &str) -> Result<(), ToolExit> {
    let pattern = parsed.required("topic")?.replace("\\.", ".");
    if !own_command::is_running() || names.iter().all(|name| *name == pattern) {
        return Ok(());
    }
    eprintln!("The pattern matches {}:", plural(names.len(), "topic"));
    for name in names {
        eprintln!("  {name}");
    }
    if parsed.has("dry-run") || prompts::confirm_on_terminal(question)? {
        return Ok(());
    }
    eprintln!("No topic of this pattern was changed.");
    Err(ToolExit::Code(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_after_a_literal_character_is_refused_with_both_spellings() {
        for (pattern, spellings) in [
            ("orders-*", Some(["orders-.*", "orders(-)*"])),
            ("a*b*,c.*", Some(["a.*b.*,c.*", "(a)*(b)*,c.*"])),
            (r"a\.*", Some([r"a\..*", r"a(\.)*"])),
            ("[ab]c*", Some(["[ab]c.*", "[ab](c)*"])),
            ("orders-.*", None),
            ("orders(-)*", None),
            (r"a[0-9]*\d*\p{L}*", None),
            (r"[a*]\*", None),
        ] {
            let refusal = refuse_wildcard(pattern).err();
            let quoted = refusal.as_ref().map(|text| [3, 5].map(|at| text.split('\'').nth(at).unwrap()));
            assert_eq!(quoted, spellings, "{pattern}");
        }
    }
}
