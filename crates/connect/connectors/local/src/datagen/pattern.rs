//! Makes a text that matches a regular expression.

use std::ops::Range;

use connect_api::{Error, Result};
use platform::Random;
use regex_syntax::hir::{Class, Hir, HirKind};

use super::maker::{draw, pick};

/// `*` and `+` repeat at most this many times more than they must.
const REPEATS_MAX: u64 = 8;
/// A class with at least one of these characters gives only those.
const PRINTABLE: std::ops::RangeInclusive<char> = ' '..='~';

#[derive(Clone)]
pub enum Pattern {
    Literal(String),
    /// At least one character.
    Class(Vec<char>),
    Repeat(Range<u64>, Box<Pattern>),
    Sequence(Vec<Pattern>),
    Choice(Vec<Pattern>),
}

impl Pattern {
    pub fn parse(text: &str) -> Result<Pattern> {
        if text.len() > 4096 {
            return Err(Error::config("a regex may have 4096 bytes"));
        }
        Pattern::of(&patterns::parse(text, 32).map_err(Error::config)?)
    }

    /// Small letters.
    pub fn letters(size: Range<u64>) -> Pattern {
        Pattern::Repeat(size, Box::new(Pattern::Class(('a'..='z').collect())))
    }

    fn of(hir: &Hir) -> Result<Pattern> {
        let all = |parts: &[Hir]| parts.iter().map(Pattern::of).collect::<Result<_>>();
        Ok(match hir.kind() {
            HirKind::Empty | HirKind::Look(_) => Pattern::Literal(String::new()),
            HirKind::Literal(literal) => Pattern::Literal(String::from_utf8_lossy(&literal.0).into_owned()),
            HirKind::Class(class) => Pattern::Class(characters(class)?),
            HirKind::Repetition(repeat) => {
                let least = u64::from(repeat.min);
                let most = repeat.max.map_or(least + REPEATS_MAX, u64::from);
                Pattern::Repeat(least..most + 1, Box::new(Pattern::of(&repeat.sub)?))
            }
            HirKind::Capture(group) => Pattern::of(&group.sub)?,
            HirKind::Concat(parts) => Pattern::Sequence(all(parts)?),
            HirKind::Alternation(parts) => Pattern::Choice(all(parts)?),
        })
    }

    /// An upper limit of the characters and steps of one text.
    pub fn size_max(&self) -> u64 {
        match self {
            Pattern::Literal(text) => text.len() as u64 + 1,
            Pattern::Class(_) => 1,
            Pattern::Repeat(times, part) => times.end.saturating_mul(part.size_max()),
            Pattern::Sequence(parts) | Pattern::Choice(parts) => {
                parts.iter().map(Pattern::size_max).fold(1, u64::saturating_add)
            }
        }
    }

    pub fn make(&self, random: &mut Random) -> String {
        let mut text = String::new();
        self.write(&mut text, random);
        text
    }

    fn write(&self, text: &mut String, random: &mut Random) {
        match self {
            Pattern::Literal(literal) => text.push_str(literal),
            Pattern::Class(characters) => text.push(*pick(characters, random)),
            Pattern::Repeat(times, part) => (0..draw(times, random)).for_each(|_| part.write(text, random)),
            Pattern::Sequence(parts) => parts.iter().for_each(|part| part.write(text, random)),
            Pattern::Choice(parts) => pick(parts, random).write(text, random),
        }
    }
}

/// The printable ASCII characters of a class, or else its first 256 characters.
fn characters(class: &Class) -> Result<Vec<char>> {
    let ranges: Vec<_> = match class {
        Class::Unicode(class) => class.iter().map(|range| range.start()..=range.end()).collect(),
        Class::Bytes(class) => {
            class.iter().map(|range| char::from(range.start())..=char::from(range.end())).collect()
        }
    };
    let mut found =
        Vec::from_iter(PRINTABLE.filter(|character| ranges.iter().any(|range| range.contains(character))));
    if found.is_empty() {
        found.extend(ranges.into_iter().flatten().take(256));
    }
    if found.is_empty() { Err(Error::config("no text matches the regex")) } else { Ok(found) }
}
