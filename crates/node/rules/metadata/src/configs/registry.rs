//! Finds the definition of a config by scope and name.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use super::definition::Definition;
use super::tables;

/// The type of resource that a config belongs to. The discriminants are the protocol's codes. BROKER_LOGGER is not
/// included.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(i8)]
pub enum Scope {
    Topic = 2,
    Broker = 4,
    ClientMetrics = 16,
    Group = 32,
}

impl Scope {
    pub fn from_wire(resource_type: i8) -> Option<Scope> {
        match resource_type {
            2 => Some(Scope::Topic),
            4 => Some(Scope::Broker),
            16 => Some(Scope::ClientMetrics),
            32 => Some(Scope::Group),
            _ => None,
        }
    }
}

type Table = BTreeMap<&'static str, &'static Definition>;

fn table(scope: Scope) -> &'static Table {
    static TABLES: [OnceLock<Table>; 4] = [const { OnceLock::new() }; 4];
    let (slot, parts) = match scope {
        Scope::Topic => (0, tables::TOPIC),
        Scope::Broker => (1, tables::BROKER),
        Scope::ClientMetrics => (2, tables::CLIENT_METRICS),
        Scope::Group => (3, tables::GROUP),
    };
    TABLES[slot].get_or_init(|| {
        let rows = parts.iter().flat_map(|part| part.iter());
        let quotas = tables::DYNAMIC_ONLY.iter().filter(|_| scope == Scope::Broker);
        rows.chain(quotas).map(|row| (row.name, row)).collect()
    })
}

/// The definition of `name` in this scope.
pub fn lookup(scope: Scope, name: &str) -> Option<&'static Definition> {
    table(scope).get(name).copied()
}

/// All definitions of `scope`, sorted by name.
pub fn all(scope: Scope) -> impl Iterator<Item = &'static Definition> {
    table(scope).values().copied()
}

/// Whether the config can only be set at run time. DescribeConfigs returns such a config only if it is set.
pub fn is_dynamic_only(name: &str) -> bool {
    tables::DYNAMIC_ONLY.iter().any(|row| row.name == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_unique_and_defaults_parse() {
        for (scope, count) in [
            (Scope::Topic, 34 + 4 + 2 + 3),
            (Scope::Group, 17 + 6),
            (Scope::ClientMetrics, 3),
            (Scope::Broker, 360 + 4 + 42 + 16 + 2 + 19 + 24 + 1 + 3 + 20),
        ] {
            assert_eq!(all(scope).count(), count, "{scope:?}");
            for row in all(scope) {
                if let Some(text) = row.default_text() {
                    assert!(row.parse(text).is_ok(), "{}: {text}", row.name);
                }
            }
        }
    }

    #[test]
    fn every_config_has_a_description() {
        for scope in [Scope::Topic, Scope::Broker, Scope::ClientMetrics, Scope::Group] {
            for row in all(scope) {
                let text = row.doc;
                assert!(
                    text.len() > 15 && text.ends_with('.') && !text.contains("  "),
                    "{}: {text:?}",
                    row.name
                );
            }
        }
    }

    /// The test data records what Kafka 4.3.1's ConfigDef returns for each scope, name and value: either `ok` with the
    /// parsed value, or an error.
    #[test]
    fn values_are_validated_as_by_kafka() {
        let mut rows = 0;
        for line in
            include_str!("../../testdata/config-values.tsv").lines().filter(|line| !line.starts_with('#'))
        {
            let mut fields = line.split('\t');
            let mut next = || fields.next().unwrap_or("");
            let (scope, name, value, verdict, text) = (next(), next(), next(), next(), next());
            let scope = match scope {
                "TOPIC" => Scope::Topic,
                "GROUP" => Scope::Group,
                "CLIENT_METRICS" => Scope::ClientMetrics,
                _ => Scope::Broker,
            };
            let definition = lookup(scope, name).unwrap_or_else(|| panic!("{name} is not defined"));
            match (definition.parse(value), verdict) {
                (Ok(parsed), "ok") => assert_eq!(parsed.text(), text, "{line}"),
                (Err(error), "error") => assert_eq!(error.message, text, "{line}"),
                (outcome, _) => panic!("{line}: {outcome:?}"),
            }
            rows += 1;
        }
        assert!(rows > 2000, "{rows}");
    }

    #[test]
    fn allowed_values_are_described() {
        for (name, phrase) in [
            ("num.io.threads", "an integer of at least 1"),
            ("log.cleanup.policy", "a list separated by commas of compact, delete, perhaps empty"),
            ("auto.create.topics.enable", "true or false"),
            ("controller.quorum.voters", "id@host:port entries separated by commas"),
        ] {
            assert_eq!(lookup(Scope::Broker, name).unwrap().allowed(), phrase);
        }
    }
}
