//! The run at the start of a broker, which only creates. Other brokers and the services may still be starting, and may
//! create the same resources, so it retries whatever it has not seen yet.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use client::{Admin, Properties};
use serde_json::json;

use super::plan::{Action, Scope};
use super::resource::{Id, Kind, Lists, Resource};
use super::target::Target;
use super::variables::Variables;
use super::{sources, topics, yaml};
use crate::services::{CONNECT_URL, REGISTRY_URL};
use crate::{ToolExit, connecting};

const FILE: &str = "BARNABAS_APPLY_FILE";
const TOPICS: &str = "KAFKA_CREATE_TOPICS";
const SEPARATOR: &str = "KAFKA_CREATE_TOPICS_SEPARATOR";
/// The beginning of the lines on standard error that are not warnings.
pub const CREATED: &str = "created ";
/// Failures are normal for this long.
const QUIET_TIME: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_secs(600);

fn variable(name: &str) -> Option<String> {
    std::env::var_os(name).map(|value| value.to_string_lossy().into_owned()).filter(|value| !value.is_empty())
}

/// The variable that asks for a run, if there is one.
pub fn requested_by() -> Option<&'static str> {
    [FILE, TOPICS].into_iter().find(|name| variable(name).is_some())
}

/// `properties` are the node's own login, with the keys of its services.
pub fn run(properties: Properties) -> Result<(), ToolExit> {
    let mut lists = wanted();
    for (kind, key, setting) in [
        (Kind::Schemas, REGISTRY_URL, "barnabas.schema.registry.listener"),
        (Kind::Connectors, CONNECT_URL, "connect.enable=true in its properties file"),
    ] {
        if !properties.contains_key(key) && lists.remove(&kind).is_some_and(|list| !list.is_empty()) {
            eprintln!("{FILE}: this node creates no {} without {setting}", kind.key());
        }
    }
    connecting::block_on(async {
        let admin = Admin::new(connecting::silent_cluster(&connecting::of_brokers(properties.clone()))?);
        let mut target = Target::new(admin, properties, Scope { only_creates: true, ..Scope::default() });
        let started = Instant::now();
        let mut reported = BTreeSet::new();
        let mut previous = Vec::new();
        loop {
            let failures = attempt(&mut target, &mut lists).await;
            if lists.values().all(|list| list.is_empty()) {
                return Ok(());
            }
            if started.elapsed() > TIMEOUT {
                return Err(ToolExit::error(format!(
                    "giving up until the next start: {}",
                    failures.join("; ")
                )));
            }
            // A race with another broker fails only once.
            for failure in failures.iter().filter(|failure| previous.contains(*failure)) {
                if started.elapsed() > QUIET_TIME && reported.insert(failure.clone()) {
                    eprintln!("{failure} (retrying for {} minutes)", TIMEOUT.as_secs() / 60);
                }
            }
            previous = failures;
            tokio::time::sleep((started.elapsed() / 4).clamp(Duration::from_millis(200), QUIET_TIME)).await;
        }
    })
}

/// Removes from `lists` what exists, and returns the failures.
async fn attempt(target: &mut Target, lists: &mut Lists) -> Vec<String> {
    let mut failures = Vec::new();
    for (&kind, wanted) in lists {
        // A connector that starts early would create its topics and schemas with other settings.
        if kind == Kind::Connectors && !wanted.is_empty() && !failures.is_empty() {
            failures.push("the connectors wait for the other resources".to_owned());
            break;
        }
        let mut changes = match target.plan(&Lists::from([(kind, wanted.clone())])).await {
            Ok(changes) => changes,
            Err(stop) => {
                failures.push(stop.into_message());
                continue;
            }
        };
        target.check(&mut changes).await;
        for change in changes.iter_mut().filter(|change| change.upgrades_feature) {
            change.fail("its dead letters need share.version=2. Run: barnabas features upgrade --feature share.version=2".to_owned());
        }
        target.write(&mut changes).await;
        let mut missing = BTreeSet::new();
        for change in changes {
            if change.is_done {
                eprintln!("{CREATED}{}", change.id);
            } else if change.action == Action::Keep {
                eprintln!(
                    "{} {}. To change it, use barnabas apply",
                    change.id,
                    change.note.unwrap_or_default()
                );
            } else {
                failures.extend(change.error.map(|error| format!("cannot create {}: {error}", change.id)));
                missing.insert(change.id);
            }
        }
        wanted.retain(|id, _| missing.contains(id));
    }
    failures
}

fn wanted() -> Lists {
    let mut lists = Lists::new();
    match variable(FILE).map(|path| sources::load(&[path.as_str()], Variables::default(), false)) {
        Some(Ok(loaded)) => lists = loaded.lists,
        Some(Err(stop)) => eprintln!("{FILE} is not applied: {}", stop.into_message()),
        None => {}
    }
    for entry in split(&variable(TOPICS).unwrap_or_default(), variable(SEPARATOR).as_deref()) {
        match topic(entry) {
            // The file can say more about a topic, so it wins.
            Ok((id, topic)) => _ = lists.entry(Kind::Topics).or_default().entry(id).or_insert(topic),
            Err(reason) => {
                eprintln!("{TOPICS}: {entry:?} is not NAME:PARTITIONS:REPLICAS[:CLEANUP_POLICY]: {reason}")
            }
        }
    }
    lists
}

/// Each character of `separators` separates, as in a shell's IFS. Compose files write a line break as `$'\n'`.
pub(super) fn split<'a>(list: &'a str, separators: Option<&str>) -> Vec<&'a str> {
    let separators: Vec<char> = separators.unwrap_or(",").replace("\\n", "\n").chars().collect();
    // In the list form of Compose's `environment`, quotes become part of the value.
    let entries = list.split(&separators[..]).map(|entry| entry.trim().trim_matches(['"', '\'']));
    entries.filter(|entry| !entry.is_empty()).collect()
}

pub(super) fn topic(entry: &str) -> Result<(Id, Resource), String> {
    if ["compact", "delete"].contains(&entry) {
        return Err(format!("to give a topic both policies, set {SEPARATOR} to another sign than the comma"));
    }
    let mut item = json!({});
    let mut parts = entry.splitn(4, ':').map(str::trim);
    for key in ["name", topics::PARTITIONS, topics::REPLICAS] {
        if let Some(part) = parts.next() {
            item[key] = part.into();
        }
    }
    // wurstmeister's script passes the policy to a shell, which people use to append `--config=KEY=VALUE`.
    if let Some(rest) = parts.next().filter(|rest| !rest.is_empty()) {
        for config in format!("cleanup.policy={rest}").split(" --config") {
            let (key, value) =
                config.trim_start_matches([' ', '=']).split_once('=').ok_or("--config needs KEY=VALUE")?;
            item["config"][key] = value.into();
        }
    }
    yaml::parse(&item.to_string()).and_then(|item| topics::parse(&item)).map_err(|fault| fault.reason)
}
