//! Regular expressions in Java's syntax, as users write them in configurations. Compiling and searching have limits, so no
//! pattern can hold up a task.

mod dialect;

use std::fmt;
use std::sync::Arc;

use patterns::{Backtracker, Groups};

use crate::{ConfigError, ConfigValue, Error, Result};

const PATTERN_BYTES_MAX: usize = 100_000;
/// The steps for one text, with all its replacements. A list of 300 words takes about 1,000 for each byte.
const BASE_STEPS: usize = 20_000_000;
const STEPS_PER_BYTE: usize = 1000;

/// A compiled `java.util.regex.Pattern`. A search fails only if it reaches the limit of steps.
#[derive(Clone)]
pub struct Regex {
    pattern: String,
    compiled: Arc<Backtracker>,
}

fn steps_for(text: &str) -> usize {
    text.len().saturating_mul(STEPS_PER_BYTE).saturating_add(BASE_STEPS)
}

impl Regex {
    /// Compiles a pattern.
    pub fn new(pattern: &str) -> Result<Regex> {
        if pattern.len() > PATTERN_BYTES_MAX {
            return Err(Error::config(format_args!(
                "Invalid regex: it is longer than {PATTERN_BYTES_MAX} bytes"
            )));
        }
        let invalid = |why: &dyn fmt::Display| Error::config(format_args!("Invalid regex: {why}"));
        let translated = dialect::translate(pattern).map_err(|why| invalid(&why))?;
        let compiled = Backtracker::new(&translated).map_err(|why| invalid(&why))?;
        Ok(Regex { pattern: pattern.to_owned(), compiled: Arc::new(compiled) })
    }

    /// A rule for [`crate::Key::validator`]: the string, or each item of the list, is a pattern.
    pub fn validator(name: &str, value: Option<&ConfigValue>) -> Result<(), ConfigError> {
        let items = value.and_then(ConfigValue::as_list).unwrap_or_default().iter().map(String::as_str);
        let mut patterns = items.chain(value.and_then(ConfigValue::as_str));
        patterns.try_for_each(|pattern| {
            Regex::new(pattern).map(drop).map_err(|why| ConfigError::invalid(name, pattern, why))
        })
    }

    /// The pattern as it was written.
    pub fn as_str(&self) -> &str {
        &self.pattern
    }

    /// Java's `matches`: whether the whole text matches.
    pub fn matches(&self, text: &str) -> Result<bool> {
        self.compiled.search(text, &mut steps_for(text)).whole().is_match().map_err(|why| self.gave_up(&why))
    }

    /// Java's `find`: whether a part of the text matches.
    pub fn find(&self, text: &str) -> Result<bool> {
        self.compiled.search(text, &mut steps_for(text)).is_match().map_err(|why| self.gave_up(&why))
    }

    /// The groups, from 0, if the whole text matches.
    pub fn groups<'t>(&self, text: &'t str) -> Result<Option<Vec<Option<&'t str>>>> {
        let groups = self.compiled.search(text, &mut steps_for(text)).whole().groups_from(0);
        let groups = groups.map_err(|why| self.gave_up(&why))?;
        Ok(groups.map(|groups| groups.into_iter().map(|group| text.get(group?)).collect()))
    }

    /// Java's `replaceFirst`. In `replacement`, `$1` and `${name}` are groups, and a backslash escapes.
    pub fn replace_first(&self, text: &str, replacement: &str) -> Result<String> {
        self.replace(text, replacement, 1)
    }

    /// Java's `replaceAll`.
    pub fn replace_all(&self, text: &str, replacement: &str) -> Result<String> {
        self.replace(text, replacement, usize::MAX)
    }

    fn replace(&self, text: &str, replacement: &str, count: usize) -> Result<String> {
        let (mut replaced, mut copied, mut from) = (String::new(), 0, 0);
        let mut steps_left = steps_for(text);
        let mut search = self.compiled.search(text, &mut steps_left);
        for _ in 0..count {
            let Some(groups) = search.groups_from(from).map_err(|why| self.gave_up(&why))? else { break };
            let Some(found) = groups[0].clone() else { break };
            replaced += text.get(copied..found.start).unwrap_or_default();
            self.expand(text, &groups, replacement, &mut replaced)?;
            copied = found.end;
            // Unlike Rust's crates, Java also finds an empty match directly after another match.
            from = match text[copied..].chars().next() {
                _ if !found.is_empty() => copied,
                Some(next) => copied + next.len_utf8(),
                None => break,
            };
        }
        Ok(replaced + &text[copied..])
    }

    fn expand(&self, text: &str, groups: &Groups, replacement: &str, out: &mut String) -> Result<()> {
        let mut rest = replacement.chars();
        while let Some(character) = rest.next() {
            match character {
                '\\' => {
                    out.push(rest.next().ok_or_else(|| Error::data("character to be escaped is missing"))?)
                }
                '$' => {
                    let (group, after) = self.group_reference(rest.as_str())?;
                    *out += groups[group].clone().map_or("", |found| &text[found]);
                    rest = after.chars();
                }
                _ => out.push(character),
            }
        }
        Ok(())
    }

    /// The group that the text after a `$` names, and the rest. Digits count as long as such a group exists.
    fn group_reference<'r>(&self, text: &'r str) -> Result<(usize, &'r str)> {
        if let Some((name, rest)) = text.strip_prefix('{').and_then(|text| text.split_once('}')) {
            let group = self.compiled.group_named(name);
            return Ok((
                group.ok_or_else(|| Error::data(format_args!("No group with name {{{name}}}")))?,
                rest,
            ));
        }
        let digits = text.bytes().take_while(u8::is_ascii_digit).count();
        let exists = |length: usize| {
            Some((
                text[..length].parse().ok().filter(|group| *group < self.compiled.group_count())?,
                &text[length..],
            ))
        };
        (1..=digits.min(9)).rev().find_map(exists).ok_or_else(|| match digits {
            0 => Error::data("Illegal group reference"),
            _ => Error::data(format_args!("No group {}", &text[..1])),
        })
    }

    fn gave_up(&self, why: &patterns::Error) -> Error {
        Error::data(format_args!("The regex {:.200} has no result: {why}. Simplify it", self.pattern))
    }
}

impl fmt::Debug for Regex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.pattern.fmt(f)
    }
}
