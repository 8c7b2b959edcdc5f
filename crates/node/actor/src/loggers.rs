//! The loggers of the process and their levels. Each logger is named after the Kafka logger for the corresponding
//! component. The server decides which logger a log message belongs to.

use std::collections::BTreeMap;
use std::ops::Index;

use crate::event::ActorId;

pub const ROOT: &str = "root";

/// Each logger with its parent. The parent's level applies if the logger has none of its own.
const LOGGERS: &[(&str, &str)] = &[
    ("kafka", ROOT),
    // What clients and retention do to topics, configs and groups.
    ("kafka.activity", "kafka"),
    // Messages about requests that the authorizer has refused.
    ("kafka.authorizer.logger", "kafka"),
    // Messages about connections.
    ("kafka.network", "kafka"),
    // Messages about partitions, replicas and groups.
    ("kafka.server", "kafka"),
    ("org.apache.kafka.controller", "kafka"),
    // Messages about connections that a quota has muted.
    ("org.apache.kafka.server.quota.ClientQuotaManager$ThrottledChannelReaper", "kafka.network"),
];

/// Kafka's log levels, in the order in which Kafka lists them.
pub const LEVELS: &[&str] = &["DEBUG", "ERROR", "FATAL", "INFO", "TRACE", "WARN"];

/// The level that was set for each logger. Each actor has its own copy. Copies can be merged in any order, because the
/// most recent change to a logger always wins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Levels(BTreeMap<String, Choice>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Choice {
    /// `None` if the logger's own level was removed.
    level: Option<&'static str>,
    /// Orders changes to the same logger, by a sequence number and the actor that made the change. A higher number
    /// means a later change, and the actor id breaks ties. `None` if the level was set at startup.
    order: Option<(u64, ActorId)>,
}

impl Levels {
    pub fn new() -> Levels {
        Levels::default()
    }

    /// The loggers that have a level of their own.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &'static str)> {
        self.0.iter().filter_map(|(name, choice)| Some((name.as_str(), choice.level?)))
    }

    fn get(&self, name: &str) -> Option<&'static str> {
        self.0.get(name)?.level
    }

    fn choose(&mut self, name: &str, level: Option<&'static str>, asked: ActorId) {
        let last = self.0.values().filter_map(|choice| choice.order).map(|(number, _)| number).max();
        let order = Some((last.unwrap_or(0) + 1, asked));
        self.0.insert(name.to_owned(), Choice { level, order });
    }

    /// Copies each logger's level from `other` if it was set there more recently than here. Returns false if nothing
    /// was copied.
    fn merge(&mut self, other: &Levels) -> bool {
        let mut has_changed = false;
        for (name, choice) in &other.0 {
            if self.0.get(name).is_none_or(|own| own.order < choice.order) {
                self.0.insert(name.clone(), *choice);
                has_changed = true;
            }
        }
        has_changed
    }
}

impl FromIterator<(String, &'static str)> for Levels {
    fn from_iter<T: IntoIterator<Item = (String, &'static str)>>(levels: T) -> Levels {
        let choice = |(name, level)| (name, Choice { level: Some(level), order: None });
        Levels(levels.into_iter().map(choice).collect())
    }
}

impl Index<&str> for Levels {
    type Output = &'static str;

    /// # Panics
    /// If the logger has no level of its own.
    fn index(&self, name: &str) -> &&'static str {
        let level = self.0.get(name).and_then(|choice| choice.level.as_ref());
        level.unwrap_or_else(|| panic!("{name} has no level of its own"))
    }
}

/// One actor's copy of the process-wide log levels.
#[derive(Clone, Debug, Default)]
pub struct Loggers {
    chosen: Levels,
}

impl Loggers {
    pub fn new(chosen: Levels) -> Loggers {
        Loggers { chosen }
    }

    /// All loggers with the levels that apply to them.
    pub fn all(&self) -> BTreeMap<&str, &'static str> {
        let known = LOGGERS.iter().map(|(name, _)| *name).chain([ROOT]);
        known.chain(self.chosen.iter().map(|(name, _)| name)).map(|name| (name, self.level(name))).collect()
    }

    fn level(&self, name: &str) -> &'static str {
        if let Some(level) = self.chosen.get(name) {
            return level;
        }
        match LOGGERS.iter().find(|(known, _)| *known == name) {
            Some((_, parent)) => self.level(parent),
            None if name == ROOT => "OFF",
            None => self.level(ROOT),
        }
    }

    pub fn exists(&self, name: &str) -> bool {
        name == ROOT || LOGGERS.iter().any(|(known, _)| *known == name) || self.chosen.get(name).is_some()
    }

    /// Sets the level of a logger. `None` makes the logger inherit its parent's level. `asked` is the actor that owns
    /// these `Loggers`.
    pub fn set(&mut self, name: &str, level: Option<&'static str>, asked: ActorId) {
        self.chosen.choose(name, level, asked);
    }

    /// Copies each logger's level from another actor if it was set there more recently than here. Returns false if
    /// nothing was copied.
    pub fn merge(&mut self, others: &Levels) -> bool {
        self.chosen.merge(others)
    }

    pub fn chosen(&self) -> &Levels {
        &self.chosen
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_level_applies_to_child_loggers() {
        let mut loggers = Loggers::new(Levels::from_iter([(ROOT.to_owned(), "WARN")]));
        assert!(loggers.all().values().all(|level| *level == "WARN"));
        loggers.set("kafka", Some("DEBUG"), ActorId::Quorum);
        loggers.set("kafka.server", Some("INFO"), ActorId::Quorum);
        let all = loggers.all();
        assert_eq!((all["root"], all["kafka"], all["kafka.server"]), ("WARN", "DEBUG", "INFO"));
        assert_eq!(all["org.apache.kafka.controller"], "DEBUG");
        loggers.set("kafka.server", None, ActorId::Quorum);
        assert_eq!(loggers.all()["kafka.server"], "DEBUG");
        assert!(loggers.exists("kafka.server") && !loggers.exists("kafka.server.KafkaApis"));
    }
}
