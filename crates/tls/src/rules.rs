//! `ssl.principal.mapping.rules`: turns the subject of a certificate into a user name. The first rule whose pattern
//! matches the whole subject decides.

use regex::{Captures, Regex, RegexBuilder};

use crate::error::refuse;
use crate::{Error, pattern};

const KEY: &str = "ssl.principal.mapping.rules";
const FORM: &str = "Write DEFAULT or RULE:pattern/replacement/, with L or U at the end for lower or upper case. \
                    Separate rules with commas, and write \\/ for a slash inside a rule";
const COMPILED_BYTES_MAX: usize = 1 << 20;

#[derive(Clone, Debug)]
pub struct PrincipalRules(Vec<Rule>);

#[derive(Clone, Debug)]
enum Rule {
    Default,
    Replace { whole: Regex, anywhere: Regex, replacement: Vec<Piece>, case: Option<Case> },
}

#[derive(Clone, Copy, Debug)]
enum Case {
    Lower,
    Upper,
}

#[derive(Clone, Debug)]
enum Piece {
    Character(char),
    Group(usize),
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
        let translated = pattern::translate(java);
        let anywhere = compile(&translated, java)?;
        let whole = compile(&format!(r"\A(?:{translated})\z"), java)?;
        let Some(replacement) = pieces(replacement, &anywhere) else {
            refuse!(
                "{KEY}: a $ in '{replacement}' names no group. Write $1 for the first group, or \\$ for a $"
            );
        };
        Ok((Rule::Replace { whole, anywhere, replacement, case }, rest))
    }

    fn apply(&self, subject: &str) -> Option<String> {
        let Rule::Replace { whole, anywhere, replacement, case } = self else {
            return Some(subject.to_owned());
        };
        let name = whole.is_match(subject).then(|| replace_all(anywhere, subject, replacement))?;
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

fn compile(translated: &str, java: &str) -> Result<Regex, Error> {
    RegexBuilder::new(translated).size_limit(COMPILED_BYTES_MAX).build().map_err(|error| {
        let error = error.to_string();
        let reason = error.lines().last().unwrap_or_default().trim_start_matches("error: ");
        Error(format!("{KEY}: the pattern '{java}' cannot be used: {reason}. Rewrite the pattern"))
    })
}

/// Reads a replacement as Kafka does: `$12` takes as many digits as name a group, and `$7` without a seventh group is
/// plain text.
fn pieces(replacement: &str, regex: &Regex) -> Option<Vec<Piece>> {
    let mut pieces = Vec::new();
    let mut characters = replacement.chars().peekable();
    let digit = |character: &char| character.to_digit(10).map(|digit| digit as usize);
    while let Some(character) = characters.next() {
        pieces.push(match character {
            '\\' => Piece::Character(characters.next()?),
            '$' if characters.next_if_eq(&'{').is_some() => {
                let name: String = characters.by_ref().take_while(|character| *character != '}').collect();
                Piece::Group(regex.capture_names().position(|group| group == Some(&name))?)
            }
            '$' if digit(characters.peek()?)? < regex.captures_len() => {
                let mut group = 0;
                while let Some(longer) = characters.peek().and_then(digit).map(|digit| group * 10 + digit)
                    && longer < regex.captures_len()
                {
                    group = longer;
                    characters.next();
                }
                Piece::Group(group)
            }
            _ => Piece::Character(character),
        });
    }
    Some(pieces)
}

/// Java's `replaceAll`. Unlike the crate `regex`, it also replaces an empty match that directly follows another match.
fn replace_all(regex: &Regex, subject: &str, replacement: &[Piece]) -> String {
    let mut name = String::new();
    let (mut copied, mut from) = (0, 0);
    while let Some(groups) = (from <= subject.len()).then(|| regex.captures_at(subject, from)).flatten() {
        let found = groups.get_match();
        name.push_str(&subject[copied..found.start()]);
        expand(replacement, &groups, &mut name);
        copied = found.end();
        let next_length = subject[copied..].chars().next().map_or(1, char::len_utf8);
        from = copied + if found.is_empty() { next_length } else { 0 };
    }
    name + &subject[copied..]
}

fn expand(replacement: &[Piece], groups: &Captures<'_>, name: &mut String) {
    for piece in replacement {
        match piece {
            Piece::Character(character) => name.push(*character),
            Piece::Group(group) => name.push_str(groups.get(*group).map_or("", |found| found.as_str())),
        }
    }
}
