//! Old names of keys and classes. They work, with a warning. A plugin reads only the current names of its keys.

use std::borrow::Cow;

use super::ConfigDef;
use crate::Properties;

/// An old name of a key, or of all keys with one prefix.
#[derive(Clone)]
pub(super) struct OldKey {
    pub old: String,
    pub new: String,
}

/// A key that a config sets under an old name.
pub(super) struct Usage<'a> {
    pub old: &'a str,
    pub new: String,
    /// The current name that the config also sets, and which wins.
    pub overridden_by: Option<&'a str>,
}

impl ConfigDef {
    /// Accepts `old` in place of `new`, also in [`Config::originals`](super::Config::originals). If both are set, `new`
    /// wins. If both end in `*`, they rename all keys with that prefix, and one key with the new prefix wins over all old
    /// ones: they configure one thing together, and leftovers must not mix with its current settings.
    pub fn old_name(mut self, old: impl Into<String>, new: impl Into<String>) -> ConfigDef {
        self.old_keys.push(OldKey { old: old.into(), new: new.into() });
        self
    }

    /// Makes the worker warn that the plugin's class has a successor. `advice` has whole sentences.
    pub fn old_class(mut self, class: &str, advice: &str) -> ConfigDef {
        self.old_classes.push(format!("The class name {class} is an old one. {advice}"));
        self
    }

    /// One warning for each old name that a config uses.
    pub fn old_name_warnings(&self, properties: &Properties) -> Vec<String> {
        let mut warnings = self.old_classes.clone();
        warnings.sort();
        warnings.dedup();
        for Usage { old, new, overridden_by } in self.old_key_usages(properties) {
            warnings.push(match overridden_by {
                Some(set) => {
                    format!("The key {old:?} is an old name and has no effect, because {set:?} is set.")
                }
                None => format!("The key {old:?} is an old name. Write {new:?}."),
            });
        }
        warnings
    }

    pub(super) fn old_key_usages<'a>(&self, properties: &'a Properties) -> Vec<Usage<'a>> {
        let mut usages = Vec::new();
        for OldKey { old, new } in &self.old_keys {
            let overridden_by = matching(properties, new).next().map(|(name, _)| name);
            for (old, rest) in matching(properties, old) {
                let new = format!("{}{rest}", new.trim_end_matches('*'));
                usages.push(Usage { old, new, overridden_by });
            }
        }
        usages
    }

    /// The config with current names only.
    pub(super) fn renamed<'a>(&self, properties: &'a Properties) -> Cow<'a, Properties> {
        let mut renamed = Cow::Borrowed(properties);
        for usage in self.old_key_usages(properties) {
            if let Some(value) = renamed.to_mut().remove(usage.old)
                && usage.overridden_by.is_none()
            {
                renamed.to_mut().insert(usage.new, value);
            }
        }
        renamed
    }
}

/// The names that match, each with the text that a final `*` stands for.
fn matching<'a>(properties: &'a Properties, pattern: &str) -> impl Iterator<Item = (&'a str, &'a str)> {
    let prefix = pattern.trim_end_matches('*');
    // The names are sorted, so those with one prefix follow each other.
    let names = properties.range(prefix.to_owned()..).map(|(name, _)| name.as_str());
    names
        .map_while(move |name| Some((name, name.strip_prefix(prefix)?)))
        .take_while(move |(_, rest)| rest.is_empty() || pattern.ends_with('*'))
}
