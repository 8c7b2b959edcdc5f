//! Lists of patterns as Debezium reads them: commas separate them, each must match the whole name, and case does not count.

use connect_api::{Config, ConfigError, ConfigValue, Error, Regex, Result};

/// A list of patterns, each with the user's text.
#[derive(Clone, Default)]
pub struct Patterns(Vec<(Regex, String)>);

impl Patterns {
    /// Compiles a list with commas.
    pub fn parse(list: &str) -> Result<Patterns> {
        Patterns::of(split(list))
    }

    pub(crate) fn of(patterns: impl IntoIterator<Item = String>) -> Result<Patterns> {
        let compile = |pattern: String| Ok((Regex::new(&format!("(?i){pattern}"))?, pattern));
        patterns.into_iter().map(compile).collect::<Result<_>>().map(Patterns)
    }

    /// A rule for `Key::validator`.
    pub fn validator(name: &str, value: Option<&ConfigValue>) -> Result<(), ConfigError> {
        let list = value.and_then(ConfigValue::as_str).unwrap_or_default();
        Patterns::parse(list).map(drop).map_err(|error| ConfigError::invalid(name, list, error))
    }

    /// Whether there is no pattern.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a pattern matches.
    pub fn matches(&self, name: &str) -> bool {
        self.0.iter().any(|(pattern, _)| pattern.matches(name).unwrap_or(false))
    }

    /// The same for lists that hide data: a search that reaches its limit counts as a match.
    pub fn may_match(&self, name: &str) -> bool {
        self.0.iter().any(|(pattern, _)| pattern.matches(name).unwrap_or(true))
    }

    /// Whether a pattern matches that could also match any number of other names.
    pub fn matches_by_wildcard(&self, name: &str) -> bool {
        self.0.iter().any(|(pattern, text)| has_wildcard(text) && pattern.matches(name).unwrap_or(false))
    }

    /// Whether a pattern without a wildcard matches.
    pub(crate) fn matches_by_name(&self, name: &str) -> bool {
        self.0.iter().any(|(pattern, text)| !has_wildcard(text) && pattern.matches(name).unwrap_or(false))
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = &(Regex, String)> {
        self.0.iter()
    }

    /// The entries that match none of these names.
    pub fn unmatched(&self, names: &[String]) -> Vec<&str> {
        let is_used = |pattern: &Regex| names.iter().any(|name| pattern.matches(name).unwrap_or(false));
        self.0.iter().filter(|(pattern, _)| !is_used(pattern)).map(|(_, text)| text.as_str()).collect()
    }
}

pub(crate) fn has_wildcard(text: &str) -> bool {
    text.contains(['*', '+', '?', '[', '{']) || text.contains(r"\d") || text.contains(r"\w")
}

/// Splits at commas, except those after a backslash or between braces, as in `a{1,3}`.
pub(crate) fn split(list: &str) -> Vec<String> {
    let (mut items, mut item) = (Vec::new(), String::new());
    let (mut is_escaped, mut in_braces) = (false, false);
    for character in list.chars() {
        match character {
            _ if is_escaped => {}
            '{' | '}' => in_braces = character == '{',
            ',' if !in_braces => {
                items.push(std::mem::take(&mut item));
                continue;
            }
            _ => {}
        }
        is_escaped = character == '\\' && !is_escaped;
        item.push(character);
    }
    items.push(item);
    items.iter().map(|item| item.trim().to_owned()).filter(|item| !item.is_empty()).collect()
}

/// An include list or an exclude list.
pub(crate) struct Filter {
    pub include: Patterns,
    pub exclude: Patterns,
}

impl Filter {
    /// Reads `SUBJECT.include.list` and `SUBJECT.exclude.list`.
    pub fn new(config: &Config, subject: &str) -> Result<Filter> {
        let list = |kind: &str| Patterns::parse(config.string(&format!("{subject}.{kind}.list")));
        let (include, exclude) = (list("include")?, list("exclude")?);
        if !include.is_empty() && !exclude.is_empty() {
            return Err(Error::config(format_args!(
                "{subject}.include.list and {subject}.exclude.list are both set. Remove one of them."
            )));
        }
        Ok(Filter { include, exclude })
    }

    pub fn allows(&self, name: &str) -> bool {
        (self.include.is_empty() || self.include.matches(name)) && !self.exclude.may_match(name)
    }
}
