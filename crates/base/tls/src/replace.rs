//! Matches and replaces as Java does, for the rules that turn certificates and Kerberos principals into user names.

use regex::{Captures, Regex, RegexBuilder};

use crate::pattern::translate;

const COMPILED_BYTES_MAX: usize = 1 << 20;

/// A regular expression of Java.
#[derive(Clone, Debug)]
pub struct Pattern {
    whole: Regex,
    anywhere: Regex,
}

/// Text that refers to the groups of a [`Pattern`].
#[derive(Clone, Debug)]
pub struct Replacement(Vec<Piece>);

#[derive(Clone, Debug)]
enum Piece {
    Character(char),
    Group(usize),
}

impl Pattern {
    pub fn new(java: &str) -> Result<Pattern, String> {
        let translated = translate(java);
        let anywhere = compile(&translated, java)?;
        Ok(Pattern { whole: compile(&text::pattern::anchored(&translated), java)?, anywhere })
    }

    pub fn matches_whole(&self, text: &str) -> bool {
        self.whole.is_match(text)
    }

    pub fn replacement(&self, text: &str) -> Result<Replacement, String> {
        pieces(text, &self.anywhere).map(Replacement).ok_or_else(|| {
            format!("a $ in '{text}' names no group. Write $1 for the first group, or \\$ for a $")
        })
    }

    /// Replaces the first `count_max` matches. Unlike the crate `regex`, Java also replaces an empty match that directly
    /// follows another match.
    pub fn replace(&self, text: &str, replacement: &Replacement, count_max: usize) -> String {
        let mut name = String::new();
        let (mut copied, mut from) = (0, 0);
        for _ in 0..count_max {
            let groups = (from <= text.len()).then(|| self.anywhere.captures_at(text, from));
            let Some(groups) = groups.flatten() else { break };
            let found = groups.get_match();
            name.push_str(&text[copied..found.start()]);
            expand(&replacement.0, &groups, &mut name);
            copied = found.end();
            let next_length = text[copied..].chars().next().map_or(1, char::len_utf8);
            from = copied + if found.is_empty() { next_length } else { 0 };
        }
        name + &text[copied..]
    }
}

fn compile(translated: &str, java: &str) -> Result<Regex, String> {
    RegexBuilder::new(translated).size_limit(COMPILED_BYTES_MAX).build().map_err(|error| {
        let error = error.to_string();
        let reason = error.lines().last().unwrap_or_default().trim_start_matches("error: ");
        format!("the pattern '{java}' cannot be used: {reason}. Rewrite the pattern")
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

fn expand(replacement: &[Piece], groups: &Captures<'_>, name: &mut String) {
    for piece in replacement {
        match piece {
            Piece::Character(character) => name.push(*character),
            Piece::Group(group) => name.push_str(groups.get(*group).map_or("", |found| found.as_str())),
        }
    }
}
