//! `/admin/loggers`: the log levels of the process, under the names of Kafka's packages.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use connect_cluster::{Error, Herder};
use serde::Serialize;

use super::call::{Call, Outcome, answer};

const ROOT: &str = "root";
const LEVELS: [&str; 8] = ["OFF", "FATAL", "ERROR", "WARN", "INFO", "DEBUG", "TRACE", "ALL"];
const LOGGERS_MAX: usize = 1000;
const NAME_BYTES_MAX: usize = 500;

/// Kafka's packages, and the start of the tracing targets of the same parts. Any other name is a target itself.
const TARGETS: [(&str, &str); 8] = [
    ("org.apache.kafka.clients", "client"),
    ("org.apache.kafka.connect", "connect"),
    ("org.apache.kafka.connect.file", "connect_local::file"),
    ("org.apache.kafka.connect.mirror", "connect_mirror"),
    ("org.apache.kafka.connect.runtime", "connect_worker"),
    ("org.apache.kafka.connect.runtime.distributed", "connect_cluster"),
    ("org.apache.kafka.connect.runtime.rest", "connect::"),
    ("org.apache.kafka.connect.transforms", "connect_transforms"),
];

#[derive(Clone, Serialize)]
struct Level {
    level: String,
    /// Milliseconds since 1970. `None` until a request has set the level.
    last_modified: Option<i64>,
}

pub struct Loggers {
    levels: Mutex<BTreeMap<String, Level>>,
    apply: Option<fn(&str)>,
}

impl Loggers {
    /// `apply` gets the directives of all levels that requests have set.
    pub fn new(apply: Option<fn(&str)>) -> Loggers {
        let current = tracing::level_filters::LevelFilter::current().to_string().to_ascii_uppercase();
        let names = TARGETS.iter().map(|(name, _)| *name).chain([ROOT]);
        let levels =
            names.map(|name| (name.to_owned(), Level { level: current.clone(), last_modified: None }));
        Loggers { levels: Mutex::new(levels.collect()), apply }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Level>> {
        self.levels.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn list(&self) -> Outcome {
        answer(200, &*self.lock())
    }

    pub fn get(&self, name: &str) -> Outcome {
        answer(
            200,
            self.lock().get(name).ok_or_else(|| Error::new(404, format!("Logger {name} not found.")))?,
        )
    }

    pub async fn put(&self, herder: &Herder, call: &Call, name: &str) -> Outcome {
        let json = call.json()?;
        let level = json["level"].as_str();
        let level = level
            .ok_or_else(|| Error::new(400, "Desired 'level' parameter was not specified in request."))?;
        check(name, level)?;
        match call.parameter("scope").map(|scope| scope.to_ascii_lowercase()).as_deref() {
            None | Some("worker") => answer(200, self.set(name, level)?),
            Some("cluster") => {
                if !herder.set_cluster_log_level(name, level).await? {
                    self.set(name, level)?;
                }
                answer(204, ())
            }
            Some(_) => Err(Error::new(400, "scope must be worker or cluster")),
        }
    }

    /// Sets the level of a logger and of those below it. Returns their names.
    pub fn set(&self, name: &str, level: &str) -> Result<Vec<String>, Error> {
        check(name, level)?;
        let name = if name.eq_ignore_ascii_case(ROOT) { ROOT } else { name };
        let new =
            Level { level: level.to_owned(), last_modified: Some(jiff::Timestamp::now().as_millisecond()) };
        let mut levels = self.lock();
        if levels.len() >= LOGGERS_MAX && !levels.contains_key(name) {
            return Err(Error::new(400, format!("A worker has {LOGGERS_MAX} loggers at most")));
        }
        levels.insert(name.to_owned(), new.clone());
        let changed = levels.iter_mut().filter(|(known, _)| name == ROOT || known.starts_with(name));
        let names = changed.map(|(known, level)| {
            level.clone_from(&new);
            known.clone()
        });
        let names = names.collect();
        self.apply.inspect(|apply| apply(&directives(&levels)));
        Ok(names)
    }
}

fn check(name: &str, level: &str) -> Result<(), Error> {
    if !LEVELS.contains(&level) {
        return Err(Error::new(404, format!("invalid log level '{level}'.")));
    }
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || "._:$-".contains(character);
    if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.chars().all(is_allowed) {
        return Err(Error::new(400, "The name of a logger has only letters, digits and . _ : $ -"));
    }
    Ok(())
}

fn directives(levels: &BTreeMap<String, Level>) -> String {
    let set = levels.iter().filter(|(_, level)| level.last_modified.is_some()).map(|(name, level)| {
        let level = level.level.replace("FATAL", "OFF").replace("ALL", "TRACE").to_ascii_lowercase();
        let target =
            TARGETS.iter().find(|(known, _)| known == name).map_or(name.as_str(), |(_, target)| target);
        if name == ROOT { level } else { format!("{}={level}", target.replace('$', "::")) }
    });
    set.collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_level_applies_to_the_loggers_below_its_name() {
        let loggers = Loggers::new(None);
        assert_eq!(loggers.set("org.apache.kafka.connect.runtime", "DEBUG").unwrap().len(), 3);
        assert_eq!(loggers.set("connectors::syslog", "FATAL").unwrap(), ["connectors::syslog"]);
        let expected = "connectors::syslog=off,connect_worker=debug,connect_cluster=debug,connect::=debug";
        assert_eq!(directives(&loggers.lock()), expected);
        assert!(loggers.set("a=trace,b", "INFO").is_err());
        assert_eq!(loggers.set("ROOT", "INFO").unwrap().len(), TARGETS.len() + 2);
    }
}
