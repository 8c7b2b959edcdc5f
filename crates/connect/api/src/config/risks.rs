//! Decides which ignored keys put data at risk, and so are refused. All others are notes.
//!
//! Most copied configs have keys of other versions and other connectors, which change nothing. An ignored key is a risk
//! only if its name shows that it was meant to withhold data, or if it misspells a key that keeps a copy correct.

use settings::suggestion::is_typo;

use super::{ConfigDef, UnknownKey};
use crate::Properties;

/// Parts of the names of keys that keep tables, columns or records out of the output.
const WITHHOLDING: [&str; 6] = ["exclude", "include.list", "blacklist", "whitelist", "mask", "filter"];
/// Parts of the names of keys that choose the rows, their identity, or what happens at a delete.
const PROTECTING: [&str; 16] = [
    "delete",
    "tombstone",
    "drop",
    "pk.",
    "primary.key",
    "key.columns",
    "key.ignore",
    "insert.mode",
    "write.method",
    "snapshot.mode",
    "skipped.operations",
    "exactly.once",
    "null",
    "ssl",
    "transforms",
    "predicate",
];
/// Parts of the names of transforms that remove data.
const REMOVING_CLASSES: [&str; 4] = ["mask", "filter", "replacefield", "drop"];

impl ConfigDef {
    /// The keys that have no effect, although they were probably meant to withhold data or to keep it correct.
    pub fn risky_keys(&self, properties: &Properties) -> Vec<UnknownKey> {
        let mut risky = self.unknown(properties);
        risky.retain(|key| key.reason.is_none() && self.is_risky(key, properties));
        // A pattern such as `database.*` passes a misspelled `database.exclude.list` on to the driver.
        for name in self.renamed(properties).keys().filter(|name| self.is_only_in_pattern(name)) {
            let mut lists = self.keys().iter().filter(|key| key.name.ends_with(".list"));
            if let Some(list) = lists.find(|list| is_typo(name, &list.name)) {
                risky.push(UnknownKey {
                    name: name.clone(),
                    suggestion: Some(list.name.clone()),
                    reason: None,
                });
            }
        }
        for usage in self.old_key_usages(properties) {
            let is_overridden =
                usage.overridden_by.is_some_and(|new| properties[new] != properties[usage.old]);
            if is_overridden && usage.old.ends_with("blacklist") {
                let reason = Some("It is an old name, and the new one is set to another value.");
                risky.push(UnknownKey { name: usage.old.to_owned(), suggestion: None, reason });
            }
        }
        risky
    }

    fn is_risky(&self, key: &UnknownKey, properties: &Properties) -> bool {
        let value = properties.get(&key.name).map_or("", |value| value.trim());
        // JSON has no comments, so people turn a key off with a first character such as `_`.
        if value.is_empty() || key.name.starts_with(['_', '#', '/']) {
            return false;
        }
        if let Some(meant) = key.suggestion.as_ref().filter(|meant| is_typo(&key.name, meant)) {
            let is_in_effect = properties.get(meant).is_some_and(|set| set.trim() == value);
            let own = own_name(meant);
            return !is_in_effect && (withholds(own) || has_any(own, &PROTECTING));
        }
        // The list `transforms` lacks the alias.
        if key.name.starts_with("transforms.") && own_name(&key.name) == "type" {
            return has_any(value, &REMOVING_CLASSES);
        }
        withholds(own_name(&key.name))
    }
}

/// The name without the prefix of a transform or a predicate, whose alias can be any word.
fn own_name(name: &str) -> &str {
    let aliased = name.strip_prefix("transforms.").or_else(|| name.strip_prefix("predicates."));
    aliased.and_then(|rest| rest.split_once('.')).map_or(name, |(_, own)| own)
}

fn withholds(name: &str) -> bool {
    has_any(name, &WITHHOLDING) || name.starts_with("column") || name.ends_with("include")
}

fn has_any(text: &str, parts: &[&str]) -> bool {
    let text = text.to_ascii_lowercase();
    parts.iter().any(|part| text.contains(part))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Key;

    #[test]
    fn an_ignored_key_is_a_risk_only_if_it_was_meant_to_protect_data() {
        let names = "column.exclude.list database.exclude.list delete.enabled primary.key.mode tasks.max transforms \
                     value.converter.schemas.enable transforms.mask.exclude transforms.mask.replacement";
        let definition = names
            .split(' ')
            .fold(ConfigDef::new(), |definition, name| definition.key(Key::string(name).optional()))
            .pattern("column.mask.with.*", "")
            .pattern("database.*", "")
            .old_name("column.blacklist", "column.exclude.list")
            .without_effect(&["ddl.filter"], "It is not needed.");
        for (config, is_risky) in [
            ("column.exlude.list=t.ssn", true),
            ("colum.exclude.list=t.ssn", true),
            ("column.exclude=t.ssn", true),
            ("column.msk.with.9.chars=t.ssn", true),
            ("fields.whitelist=id", true),
            ("database.exlude.list=hr", true),
            ("table.include=t", true),
            ("delete.enable=true", true),
            ("transform=mask", true),
            ("transforms.mask.exlude=ssn", true),
            ("transforms.unlisted.type=MaskField$Value", true),
            ("column.blacklist=t.ssn column.exclude.list=t.note", true),
            ("column.blacklist=t.ssn column.exclude.list=t.ssn", false),
            ("column.blacklist=t.ssn", false),
            ("column.mask.with.9.chars=t.ssn", false),
            ("column.exlude.list=", false),
            ("delete.enable=true delete.enabled=true", false),
            ("database.connectTimeout=5", false),
            ("ddl.filter=x", false),
            ("pk.mode=record_key", false),
            ("task.max=1", false),
            ("_transforms=mask", false),
            ("timestamp.column.name=at", false),
            ("value.converter.schema.enable=false", false),
            ("transforms.mask.replacment=x", false),
            ("transforms.unlisted.type=RegexRouter", false),
        ] {
            let pairs = config.split(' ').filter_map(|pair| pair.split_once('='));
            let properties = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
            assert_eq!(definition.risky_keys(&properties).len(), usize::from(is_risky), "{config}");
        }
    }
}
