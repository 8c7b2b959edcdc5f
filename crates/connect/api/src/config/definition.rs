//! The keys of a plugin. A key that a user sets works, is refused with a reason, or is named in a warning.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::old_names::OldKey;
use super::{Config, Key};
use crate::{ConfigError, ConfigType, ConfigValue, Properties};

/// What answers show in place of a password.
const HIDDEN: &str = "[hidden]";
/// Enough for about a hundred unknown keys. Further ones get no suggestion.
const SUGGESTION_STEPS_MAX: usize = 20_000_000;

/// A key that the plugin's original documents, and that cannot work here.
#[derive(Clone, Debug)]
pub struct Refusal {
    /// The name. A `*` stands for any text.
    pub pattern: String,
    /// The values that ask for what the plugin does anyway. They are accepted, in any case.
    pub accepted: &'static [&'static str],
    /// Why, and what to do instead.
    pub reason: &'static str,
}

/// The result of checking one key, as the REST API's validation shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckedKey {
    /// The key's name.
    pub name: String,
    /// The parsed value as text. A password is `[hidden]`.
    pub value: Option<String>,
    /// The values that a form offers.
    pub recommended: Vec<String>,
    /// What is wrong.
    pub errors: Vec<String>,
    /// Whether a form shows the key.
    pub visible: bool,
}

/// A key that the plugin does not read. Its text is the warning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownKey {
    /// The key's name.
    pub name: String,
    /// A known key with a similar name.
    pub suggestion: Option<String>,
    /// Why the key has no effect, if [`ConfigDef::without_effect`] names it.
    pub reason: Option<&'static str>,
}

impl fmt::Display for UnknownKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(reason) = self.reason {
            return write!(f, "The key {:?} has no effect. {reason}", self.name);
        }
        write!(f, "The key {:?} is unknown and has no effect.", self.name)?;
        self.suggestion.iter().try_for_each(|known| write!(f, " Did you mean {known:?}?"))
    }
}

/// The keys of a plugin: `ConfigDef::new().key(Key::string("topic")).refuse("old.key", "Set `topic` instead.")`.
#[derive(Clone, Default)]
pub struct ConfigDef {
    keys: Vec<Key>,
    pub(super) patterns: Vec<(String, &'static str)>,
    refusals: Vec<Refusal>,
    pub(super) without_effect: Vec<(Vec<String>, &'static str)>,
    pub(super) old_keys: Vec<OldKey>,
    /// The warnings.
    pub(super) old_classes: Vec<String>,
    group: Option<String>,
}

impl ConfigDef {
    /// No keys.
    pub fn new() -> ConfigDef {
        ConfigDef::default()
    }

    /// Adds a key, or replaces the key of the same name.
    pub fn key(mut self, mut key: Key) -> ConfigDef {
        self.keys.retain(|other| other.name != key.name);
        if key.group.is_none() && self.group.is_some() {
            key.group.clone_from(&self.group);
            key.order = self.keys.iter().filter(|other| other.group == key.group).count() as i32 + 1;
        }
        self.keys.push(key);
        self
    }

    /// The keys that follow stand under this heading, numbered in their order.
    pub fn group(self, name: impl Into<String>) -> ConfigDef {
        ConfigDef { group: Some(name.into()), ..self }
    }

    /// Accepts all keys that match, such as `source.consumer.*`. The plugin reads them from [`Config::originals`].
    /// In `<converters>.type`, the start stands for each alias in the list of that key.
    pub fn pattern(mut self, pattern: impl Into<String>, doc: &'static str) -> ConfigDef {
        self.patterns.push((pattern.into(), doc));
        self
    }

    /// Makes it an error to set a key that matches. A key of this definition with the same name wins.
    pub fn refuse(self, pattern: impl Into<String>, reason: &'static str) -> ConfigDef {
        self.refuse_unless(pattern, &[], reason)
    }

    /// The same, but accepts the values that ask for what the plugin does anyway.
    pub fn refuse_unless(
        mut self,
        pattern: impl Into<String>,
        accepted: &'static [&'static str],
        reason: &'static str,
    ) -> ConfigDef {
        self.refusals.push(Refusal { pattern: pattern.into(), accepted, reason });
        self
    }

    /// Accepts the keys that match one of the patterns, and makes the worker note that they have no effect. `reason` is a
    /// whole sentence. A key or a refusal that matches too wins, and so does a [`ConfigDef::pattern`] that is not shorter.
    pub fn without_effect(mut self, patterns: &[&str], reason: &'static str) -> ConfigDef {
        self.without_effect.push((patterns.iter().map(ToString::to_string).collect(), reason));
        self
    }

    /// Adds everything of `other`, with `prefix` before each name. The prefix may be empty.
    pub fn embed(mut self, prefix: &str, other: &ConfigDef) -> ConfigDef {
        let prefixed = |name: &String| format!("{prefix}{name}");
        for key in &other.keys {
            let mut key = key.clone();
            key.name = prefixed(&key.name);
            key.dependents = key.dependents.iter().map(prefixed).collect();
            // The function would look for its keys without the prefix.
            key.visible = key.visible.filter(|_| prefix.is_empty());
            self = self.key(key);
        }
        self.patterns.extend(other.patterns.iter().map(|(pattern, doc)| (prefixed(pattern), *doc)));
        self.refusals
            .extend(other.refusals.iter().map(|one| Refusal { pattern: prefixed(&one.pattern), ..*one }));
        for (patterns, reason) in &other.without_effect {
            self.without_effect.push((patterns.iter().map(prefixed).collect(), *reason));
        }
        for OldKey { old, new } in &other.old_keys {
            self = self.old_name(prefixed(old), prefixed(new));
        }
        self.old_classes.extend_from_slice(&other.old_classes);
        self
    }

    /// The keys, in the order of their definition.
    pub fn keys(&self) -> &[Key] {
        &self.keys
    }

    /// The key with this name.
    pub fn get(&self, name: &str) -> Option<&Key> {
        self.keys.iter().find(|key| key.name == name)
    }

    /// The refused keys.
    pub fn refusals(&self) -> &[Refusal] {
        &self.refusals
    }

    /// The headings, in the order of their first keys.
    pub fn groups(&self) -> Vec<&str> {
        let groups: indexmap::IndexSet<&str> =
            self.keys.iter().filter_map(|key| key.group.as_deref()).collect();
        groups.into_iter().collect()
    }

    /// Whether the key has the type of a password.
    pub fn is_secret(&self, name: &str) -> bool {
        self.get(name).is_some_and(|key| key.kind == ConfigType::Password)
    }

    /// Parses a configuration, or returns its first error. Unknown keys are no error.
    pub fn parse(&self, properties: &Properties) -> Result<Config, ConfigError> {
        let (config, checked) = self.read(properties);
        let first =
            checked.into_iter().find_map(|key| Some(ConfigError::about(&key.name, key.errors.first()?)));
        first.map_or(Ok(config), Err)
    }

    /// Checks every key of the definition, in its order. Then follows an entry for each refused key that is set.
    pub fn validate(&self, properties: &Properties) -> Vec<CheckedKey> {
        let (config, mut checked) = self.read(properties);
        for (key, checked) in self.keys.iter().zip(&mut checked) {
            checked.recommended.clone_from(&key.recommended);
            checked.visible = key.visible.is_none_or(|visible| visible(&config));
        }
        // A caller hides secrets by the names that the user wrote, so it would not hide this value.
        for usage in self.old_key_usages(properties).iter().filter(|usage| usage.overridden_by.is_none()) {
            if let Some(key) = checked.iter_mut().take(self.keys.len()).find(|key| key.name == usage.new) {
                key.value = None;
            }
        }
        checked
    }

    /// The keys that are neither defined, nor matched by a pattern, nor refused.
    pub fn unknown(&self, properties: &Properties) -> Vec<UnknownKey> {
        let properties = self.renamed(properties);
        let of_aliases = self.keys_of_aliases(&properties);
        let unknown = properties.keys().filter(|name| !self.is_known(name) && !of_aliases.contains(*name));
        // A comparison of two names takes the product of their lengths.
        let known_bytes: usize = self.keys.iter().map(|key| key.name.len()).sum();
        let mut steps_left = SUGGESTION_STEPS_MAX;
        let mut similar = |name: &str| {
            steps_left = steps_left.checked_sub(name.len().saturating_mul(known_bytes))?;
            let known = self.keys.iter().map(|key| key.name.as_str());
            settings::did_you_mean(name, known.filter(|known| is_safe_suggestion(name, known)))
        };
        unknown
            .map(|name| UnknownKey {
                name: name.clone(),
                suggestion: similar(name).map(str::to_owned),
                reason: self.why_without_effect(name),
            })
            .collect()
    }

    pub(super) fn is_only_in_pattern(&self, name: &str) -> bool {
        self.get(name).is_none() && self.is_known(name)
    }

    fn keys_of_aliases(&self, properties: &Properties) -> BTreeSet<String> {
        let mut keys = BTreeSet::new();
        for (list, rest) in
            self.patterns.iter().filter_map(|(pattern, _)| pattern.strip_prefix('<')?.split_once('>'))
        {
            let aliases = properties.get(list).into_iter().flat_map(|aliases| aliases.split(','));
            keys.extend(aliases.map(|alias| format!("{}{rest}", alias.trim())));
        }
        keys
    }

    fn is_known(&self, name: &str) -> bool {
        if self.get(name).is_some() || self.refusals.iter().any(|refusal| matches(&refusal.pattern, name)) {
            return true;
        }
        // The longer pattern is the more specific one: `database.history*` is an exception to `database.*`.
        let size_if_matching = |pattern: &String| matches(pattern, name).then_some(pattern.len());
        let working = self.patterns.iter().filter_map(|one| size_if_matching(&one.0)).max();
        let idle = self.without_effect.iter().flat_map(|group| &group.0).filter_map(size_if_matching).max();
        working.is_some() && working >= idle
    }

    fn why_without_effect(&self, name: &str) -> Option<&'static str> {
        let mut groups = self.without_effect.iter();
        groups.find(|group| group.0.iter().any(|pattern| matches(pattern, name))).map(|group| group.1)
    }

    fn read(&self, properties: &Properties) -> (Config, Vec<CheckedKey>) {
        let properties = self.renamed(properties);
        let entry = |name: &str, value, errors| CheckedKey {
            name: name.to_owned(),
            value,
            recommended: Vec::new(),
            errors,
            visible: true,
        };
        let mut values = BTreeMap::new();
        let mut checked = Vec::new();
        for key in &self.keys {
            let (value, errors) = key.read(properties.get(&key.name).map(String::as_str));
            checked.push(entry(&key.name, value.as_ref().map(shown), errors));
            values.insert(key.name.clone(), value);
        }
        for (name, value) in properties.iter() {
            if let Some(Refusal { reason, .. }) = self.refusal(name, value) {
                // The value may be a secret.
                checked.push(entry(
                    name,
                    None,
                    vec![format!("The configuration {name} is not supported. {reason}")],
                ));
            }
        }
        (Config::new(properties.into_owned(), values), checked)
    }

    fn refusal(&self, name: &str, value: &str) -> Option<&Refusal> {
        let refusal = self.refusals.iter().find(|refusal| matches(&refusal.pattern, name))?;
        let is_accepted = refusal.accepted.iter().any(|accepted| accepted.eq_ignore_ascii_case(value.trim()));
        (!is_accepted && self.get(name).is_none()).then_some(refusal)
    }
}

/// A filter of other things, or with the opposite sense, would drop the data that the user wants: `table.include.list`
/// with the value of `database.include.list` captures nothing. So a filter is only suggested for a typo.
fn is_safe_suggestion(name: &str, known: &str) -> bool {
    let senses = [
        ("include", "exclude"),
        ("exclude", "include"),
        ("whitelist", "blacklist"),
        ("blacklist", "whitelist"),
    ];
    senses.iter().filter(|(sense, _)| known.contains(sense)).all(|(_, opposite)| {
        !name.contains(opposite) && (known.starts_with(name) || settings::suggestion::is_typo(name, known))
    })
}

fn shown(value: &ConfigValue) -> String {
    if matches!(value, ConfigValue::Password(_)) { HIDDEN.to_owned() } else { value.text() }
}

/// Whether `name` is `pattern`, where each `*` stands for any text.
fn matches(pattern: &str, name: &str) -> bool {
    let Some((head, rest)) = pattern.split_once('*') else { return pattern == name };
    let (middle, tail) = rest.rsplit_once('*').unwrap_or(("", rest));
    let between = name.strip_prefix(head).and_then(|name| name.strip_suffix(tail));
    between
        .and_then(|text| middle.split('*').try_fold(text, |text, part| Some(text.split_once(part)?.1)))
        .is_some()
}
