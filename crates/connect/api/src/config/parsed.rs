//! A configuration that has passed its definition.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use crate::{ConfigValue, Properties};

/// The values of a plugin's keys, with defaults. Cloning it is cheap, and `Debug` shows no value.
///
/// A key that has no value, or has another type, reads as empty, 0 or false. The `optional_` getters tell that apart.
#[derive(Clone)]
pub struct Config(Arc<Parsed>);

struct Parsed {
    originals: Properties,
    values: BTreeMap<String, Option<ConfigValue>>,
}

impl Config {
    pub(super) fn new(originals: Properties, values: BTreeMap<String, Option<ConfigValue>>) -> Config {
        Config(Arc::new(Parsed { originals, values }))
    }

    /// Every key as the user wrote it, also the worker's keys such as `name`. An old name is replaced by the current one.
    pub fn originals(&self) -> &Properties {
        &self.0.originals
    }

    /// The original keys that start with `prefix`, without it.
    pub fn with_prefix(&self, prefix: &str) -> Properties {
        let stripped =
            |(name, value): (&String, &String)| Some((name.strip_prefix(prefix)?.to_owned(), value.clone()));
        self.0.originals.iter().filter_map(stripped).collect()
    }

    /// Whether the user wrote the key.
    pub fn is_set(&self, name: &str) -> bool {
        self.0.originals.contains_key(name)
    }

    /// The key's value. Asking for a key that the definition lacks is a bug, which panics in a debug build.
    pub fn get(&self, name: &str) -> Option<&ConfigValue> {
        debug_assert!(self.0.values.contains_key(name), "the ConfigDef has no key {name}");
        self.0.values.get(name)?.as_ref()
    }

    /// A string, a class or a password.
    pub fn string(&self, name: &str) -> &str {
        self.optional_string(name).unwrap_or_default()
    }

    /// A string, a class or a password that may have no value.
    pub fn optional_string(&self, name: &str) -> Option<&str> {
        self.get(name)?.as_str()
    }

    /// A short, an int or a long.
    pub fn integer(&self, name: &str) -> i64 {
        self.optional_integer(name).unwrap_or_default()
    }

    /// A short, an int or a long that may have no value.
    pub fn optional_integer(&self, name: &str) -> Option<i64> {
        self.get(name)?.as_i64()
    }

    /// A double.
    pub fn double(&self, name: &str) -> f64 {
        self.get(name).and_then(ConfigValue::as_f64).unwrap_or_default()
    }

    /// A boolean.
    pub fn boolean(&self, name: &str) -> bool {
        self.get(name).and_then(ConfigValue::as_bool).unwrap_or_default()
    }

    /// A list.
    pub fn list(&self, name: &str) -> &[String] {
        self.get(name).and_then(ConfigValue::as_list).unwrap_or_default()
    }
}

impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.originals.keys()).finish()
    }
}
