//! `ssl.principal.mapping.rules`: turns the subject of a certificate into a user name. The first rule whose pattern
//! matches the whole subject decides.

use crate::error::refuse;
use crate::{Error, Pattern, Replacement};

const KEY: &str = "ssl.principal.mapping.rules";
const FORM: &str = "Write DEFAULT or RULE:pattern/replacement/, with L or U at the end for lower or upper case. \
                    Separate rules with commas, and write \\/ for a slash inside a rule";

#[derive(Clone, Debug)]
pub struct PrincipalRules(Vec<Rule>);

#[derive(Clone, Debug)]
enum Rule {
    Default,
    Replace { pattern: Pattern, replacement: Replacement, case: Option<Case> },
}

#[derive(Clone, Copy, Debug)]
enum Case {
    Lower,
    Upper,
}

impl PrincipalRules {
    pub fn parse(text: &str) -> Result<PrincipalRules, Error> {
        let mut rules = Vec::new();
        let mut rest = text;
        loop {
            rest = rest.trim_start_matches(|character: char| character == ',' || character.is_whitespace());
            if rest.is_empty() {
                return Ok(PrincipalRules(rules));
            }
            let (rule, after) = Rule::parse(rest)?;
            if after.trim_start().starts_with(|next| next != ',') {
                refuse!("{KEY}: '{after}' follows the end of a rule. {FORM}");
            }
            rules.push(rule);
            rest = after;
        }
    }

    /// The user name, without `User:`.
    pub fn apply(&self, subject: &str) -> Result<String, Error> {
        self.0.iter().find_map(|rule| rule.apply(subject)).ok_or_else(|| {
            let subject = subject.escape_debug();
            Error(format!(
                "no rule of {KEY} matches the subject '{subject}'. Add a rule, or DEFAULT at the end"
            ))
        })
    }
}

impl Rule {
    /// Reads the rule that starts `text`. Returns it and the text after it.
    fn parse(text: &str) -> Result<(Rule, &str), Error> {
        if let Some(rest) = text.strip_prefix("DEFAULT") {
            return Ok((Rule::Default, rest));
        }
        let parts = text
            .strip_prefix("RULE:")
            .and_then(until_slash)
            .and_then(|(java, rest)| until_slash(rest).map(|(replacement, rest)| (java, replacement, rest)));
        let Some((java, replacement, rest)) = parts else { refuse!("{KEY}: '{text}' is not a rule. {FORM}") };
        let (case, rest) = match rest.split_at_checked(1) {
            Some(("L", rest)) => (Some(Case::Lower), rest),
            Some(("U", rest)) => (Some(Case::Upper), rest),
            _ => (None, rest),
        };
        let wrong = |reason| Error(format!("{KEY}: {reason}"));
        let pattern = Pattern::new(java).map_err(wrong)?;
        let replacement = pattern.replacement(replacement).map_err(wrong)?;
        Ok((Rule::Replace { pattern, replacement, case }, rest))
    }

    fn apply(&self, subject: &str) -> Option<String> {
        let Rule::Replace { pattern, replacement, case } = self else {
            return Some(subject.to_owned());
        };
        let name =
            pattern.matches_whole(subject).then(|| pattern.replace(subject, replacement, usize::MAX))?;
        Some(match case {
            Some(Case::Lower) => name.to_lowercase(),
            Some(Case::Upper) => name.to_uppercase(),
            None => name,
        })
    }
}

/// Splits at the first slash that has no backslash before it.
fn until_slash(text: &str) -> Option<(&str, &str)> {
    let mut characters = text.char_indices();
    while let Some((at, character)) = characters.next() {
        match character {
            '\\' => drop(characters.next()),
            '/' => return Some((&text[..at], characters.as_str())),
            _ => {}
        }
    }
    None
}
