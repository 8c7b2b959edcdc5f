//! A set of characters, as sorted ranges.

use regex_syntax::hir::{Class, Hir, HirKind};

#[derive(Clone, Debug)]
pub struct Set {
    /// One bit for each character of ASCII, which spares most texts the search in the ranges.
    ascii: u128,
    ranges: Box<[(char, char)]>,
}

impl Set {
    /// Gives `None` unless the expression matches single characters.
    pub fn of(hir: &Hir) -> Option<Set> {
        let ranges: Box<[(char, char)]> = match hir.kind() {
            HirKind::Class(Class::Unicode(class)) => class.iter().map(|it| (it.start(), it.end())).collect(),
            HirKind::Class(class) if class.is_empty() => Box::default(),
            HirKind::Literal(literal) => {
                let only: char = str::from_utf8(&literal.0).ok()?.parse().ok()?;
                Box::new([(only, only)])
            }
            _ => return None,
        };
        let mut ascii = 0;
        for (first, last) in &ranges {
            for code in u32::from(*first)..=u32::from(*last).min(127) {
                ascii |= 1 << code;
            }
        }
        Some(Set { ascii, ranges })
    }

    pub fn contains(&self, character: char) -> bool {
        if character.is_ascii() {
            return (self.ascii >> u32::from(character)) & 1 == 1;
        }
        let position = self.ranges.partition_point(|range| range.1 < character);
        self.ranges.get(position).is_some_and(|range| range.0 <= character)
    }
}
