//! The settings of a mirror, parsed.

use std::str::FromStr;
use std::time::Duration;

use client::Properties;
use mirror_rules::keys::{self, *};
use mirror_rules::topic_configs::EXCLUDED_BY_DEFAULT;
use regex::Regex;

use crate::error::{Error, Result};

/// The `bootstrap.servers` of a mirror whose records `backup restore-topic` sends. It is no address, so that brokers of
/// older releases connect to nothing either.
pub const RESTORE_SOURCE: &str = "backup-restore-in-progress";

#[derive(Clone, Debug)]
pub struct Settings {
    pub topics: Filter,
    pub groups: Filter,
    /// Selects ACLs by the name of their resource.
    pub acls: Filter,
    pub topic_properties: Filter,
    pub replication_factor: Option<i16>,
    pub refresh_interval: Duration,
    /// For one partition.
    pub fetch_bytes_max: i32,
    /// For each broker of the source.
    pub fetcher_count: u8,
    pub bytes_per_second_max: Option<u64>,
    pub discovers: bool,
    pub acl_freeze: AclFreeze,
    pub source_cluster_id: Option<String>,
    /// The properties of the source's client.
    pub client: Properties,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AclFreeze {
    Off,
    Requested,
    Frozen,
}

#[derive(Clone, Debug)]
pub struct Filter {
    include: Vec<Regex>,
    exclude: Vec<Regex>,
}

impl Filter {
    pub fn matches(&self, name: &str) -> bool {
        let matches = |pattern: &Regex| pattern.is_match(name);
        self.include.iter().any(matches) && !self.exclude.iter().any(matches)
    }

    pub fn is_empty(&self) -> bool {
        self.include.is_empty()
    }
}

impl Settings {
    pub fn parse(given: &Properties) -> Result<Settings> {
        let filter = |include, exclude| -> Result<Filter> {
            Ok(Filter { include: patterns(given, include, ".*")?, exclude: patterns(given, exclude, "")? })
        };
        let mut client = given.clone();
        client.retain(|key, _| !keys::OWN.contains(&key.as_str()));
        Ok(Settings {
            topics: filter(TOPICS_INCLUDE, TOPICS_EXCLUDE)?,
            groups: filter(GROUPS_INCLUDE, GROUPS_EXCLUDE)?,
            acls: filter(ACLS_INCLUDE, ACLS_EXCLUDE)?,
            topic_properties: Filter {
                include: patterns(&Properties::new(), TOPIC_PROPERTIES_EXCLUDE, ".*")?,
                exclude: patterns(given, TOPIC_PROPERTIES_EXCLUDE, EXCLUDED_BY_DEFAULT)?,
            },
            replication_factor: at_least(given, REPLICATION_FACTOR, 1)?,
            refresh_interval: Duration::from_millis(
                at_least(given, REFRESH_INTERVAL_MS, 100_u32)?.unwrap_or(5000).into(),
            ),
            fetch_bytes_max: at_least(given, FETCH_MAX_BYTES, 1024)?.unwrap_or(4 << 20),
            fetcher_count: at_least(given, NUM_FETCHERS, 1)?.unwrap_or(4),
            bytes_per_second_max: at_least(given, MAX_BYTES_PER_SECOND, 1024)?,
            discovers: match given.get(DISCOVERY_ENABLE).map(|text| text.trim().to_lowercase()).as_deref() {
                None | Some("true") => true,
                Some("false") => false,
                Some(_) => return Err(Error::Refused(format!("{DISCOVERY_ENABLE} must be true or false"))),
            },
            acl_freeze: match given.get(keys::ACLS_FROZEN).map(|text| text.trim().to_lowercase()).as_deref() {
                None | Some("false") => AclFreeze::Off,
                Some(keys::FREEZE_REQUESTED) => AclFreeze::Requested,
                Some("true") => AclFreeze::Frozen,
                Some(_) => {
                    return Err(Error::Refused(format!("{} must be true or false", keys::ACLS_FROZEN)));
                }
            },
            source_cluster_id: given.get(SOURCE_CLUSTER_ID).cloned(),
            client,
        })
    }

    pub fn is_restore(&self) -> bool {
        self.client.get(BOOTSTRAP_SERVERS).is_some_and(|source| source == RESTORE_SOURCE)
    }

    /// Internal topics belong to their cluster.
    pub fn wants_topic(&self, name: &str) -> bool {
        !name.starts_with("__") && self.topics.matches(name)
    }
}

fn patterns(given: &Properties, key: &str, default: &str) -> Result<Vec<Regex>> {
    let items = ::settings::value::split_list(given.get(key).map_or(default, String::as_str));
    let compile = |item: &String| {
        let invalid =
            |error| Error::Refused(format!("{key} has the invalid regular expression {item}: {error}"));
        text::pattern::whole(item).map_err(invalid)
    };
    items.iter().filter(|item| !item.is_empty()).map(compile).collect()
}

fn at_least<T: FromStr + PartialOrd + std::fmt::Display>(
    given: &Properties,
    key: &str,
    min: T,
) -> Result<Option<T>> {
    let Some(text) = given.get(key) else { return Ok(None) };
    match text.trim().parse() {
        Ok(number) if number >= min => Ok(Some(number)),
        _ => Err(Error::Refused(format!("{key} must be a whole number of at least {min}, not {text}"))),
    }
}

#[cfg(test)]
mod tests {
    use testkit::manual;

    use super::*;

    fn parse(pairs: &[(&str, &str)]) -> Result<Settings> {
        Settings::parse(&pairs.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect())
    }

    #[test]
    fn patterns_match_whole_names_and_never_internal_topics() {
        let settings =
            parse(&[(TOPICS_INCLUDE, "orders.*, _.*"), (TOPICS_EXCLUDE, ".*-test"), (ACLS_INCLUDE, "")])
                .unwrap();
        let names = ["orders", "orders-eu", "my-orders", "orders-test", "_schemas", "__consumer_offsets"];
        assert_eq!(names.map(|name| settings.wants_topic(name)), [true, true, false, false, true, false]);
        assert!(settings.acls.is_empty() && settings.groups.matches("any"));
        assert!(!settings.topic_properties.matches("unclean.leader.election.enable"));
    }

    #[test]
    fn a_wrong_value_is_named() {
        for (key, value) in [
            (TOPICS_INCLUDE, "*"),
            (MAX_BYTES_PER_SECOND, "1M"),
            (REPLICATION_FACTOR, "0"),
            (DISCOVERY_ENABLE, "no"),
        ] {
            assert!(parse(&[(key, value)]).unwrap_err().to_string().starts_with(key), "{key}");
        }
    }

    /// The table of the manual.
    const SETTINGS: &[manual::Setting] = &[
        [
            "topics.include",
            ".*",
            "Which new topics are copied. A topic that you delete here comes back while it matches.",
        ],
        ["groups.include", ".*", "The groups whose offsets are copied."],
        [
            "acls.include",
            ".*",
            "Which ACLs are copied, by the name of their resource. Copied ACLs that no longer match are \
             deleted. If this is empty, the mirror leaves all ACLs alone.",
        ],
        ["topics.exclude, groups.exclude, acls.exclude", "", "Exceptions to those three."],
        [
            "topic.properties.exclude",
            r"unclean\.leader\.election\.enable,confluent\..*",
            "Topic configs that are not copied, and that you can change here. Replication throttles are \
             never copied.",
        ],
        ["replication.factor", "", "The replication factor of new copies. By default the source's."],
        ["max.bytes.per.second", "", "The highest rate at which each broker copies. `--throttle` sets it."],
        [
            "fetch.max.bytes",
            "4194304",
            "The most bytes of one partition in a fetch. Raise it if a single partition lags on a slow \
             link.",
        ],
        [
            "num.fetchers",
            "4",
            "The number of connections from each broker to each broker of the source. Each has up to 8 MiB \
             in flight.",
        ],
        ["refresh.interval.ms", "5000", "How often topics, configs, offsets and ACLs are copied."],
        [
            "acls.frozen",
            "false",
            "Whether the copying of ACLs is stopped, so that no revocation reaches this cluster. \
             `freeze-acls` sets it.",
        ],
        [
            "discovery.enable",
            "true",
            "Whether new topics and ACLs are copied. When they apply to all topics, `pause`, `promote` and \
             `failover` turn it off, and `resume` and `follow` turn it on.",
        ],
        [
            "source.cluster.id",
            "",
            "The id of the source. The mirror refuses another cluster at the same address.",
        ],
    ];

    #[test]
    fn the_manual_lists_each_setting() {
        manual::assert_settings("reference/mirrors.md", "Settings", SETTINGS);
        manual::assert_mentions_keys(SETTINGS, &format!("{OWN:?}"));
        let read = |properties| format!("{:?}", Settings::parse(&properties).unwrap());
        assert_eq!(read(manual::defaults(SETTINGS)), read(Properties::new()));
    }
}
