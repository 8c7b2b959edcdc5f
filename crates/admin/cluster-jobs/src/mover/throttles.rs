//! Kafka's replication throttles (KIP-73) for the moves of one command. Only the receiving side is limited, as with the
//! balancer. Each config gets its earlier value back, and is noted before it is changed, so that a command that is
//! interrupted at any point can clean up.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use client::{Admin, ConfigChange, ConfigResource, ConfigSource, Error, ErrorCode, NodeId};
use tokio::time::Instant;

const RATES: [&str; 2] =
    ["follower.replication.throttled.rate", "replica.alter.log.dirs.io.max.bytes.per.second"];
const REPLICAS: &str = "follower.replication.throttled.replicas";
/// Kafka measures a rate over eleven seconds, and may copy nothing for that long after a burst.
const WINDOW: Duration = Duration::from_secs(15);
const RATE_MAX: u64 = 1 << 40;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    Broker(i32),
    Topic(String),
}

impl Target {
    fn resource(&self) -> ConfigResource {
        match self {
            Target::Broker(id) => ConfigResource::Broker(NodeId(*id)),
            Target::Topic(name) => ConfigResource::Topic(name.clone()),
        }
    }

    fn keys(&self) -> &'static [&'static str] {
        match self {
            Target::Broker(_) => &RATES,
            Target::Topic(_) => &[REPLICAS],
        }
    }
}

#[derive(Debug)]
struct Changed {
    undo: Vec<ConfigChange>,
    /// `None` until the cluster has confirmed a value.
    value: Option<String>,
}

#[derive(Debug, Default)]
pub struct Throttles(BTreeMap<Target, Changed>);

impl Throttles {
    /// `rates` has the bytes per second of each receiving broker, and `replicas` the `partition:broker` of each topic.
    /// A config stays until `remove`, because a broker shows an undone change only later.
    pub async fn set(
        &mut self,
        admin: &Admin,
        rates: BTreeMap<i32, u64>,
        replicas: BTreeMap<&str, BTreeSet<String>>,
    ) -> Result<(), Error> {
        let mut wanted = BTreeMap::new();
        // Replicas that have been copied must not count against the rate any longer.
        for target in self.0.keys().filter(|target| matches!(target, Target::Topic(_))) {
            wanted.insert(target.clone(), String::new());
        }
        wanted.extend(rates.into_iter().map(|(id, rate)| (Target::Broker(id), rate.to_string())));
        for (topic, list) in replicas {
            wanted.insert(Target::Topic(topic.to_owned()), Vec::from_iter(list).join(","));
        }
        for (target, value) in wanted {
            match self.set_one(admin, target, value).await {
                Err(error) if is_deleted(&error) => {}
                outcome => outcome?,
            }
        }
        Ok(())
    }

    async fn set_one(&mut self, admin: &Admin, target: Target, value: String) -> Result<(), Error> {
        let resource = target.resource();
        let keys = target.keys();
        if !self.0.contains_key(&target) {
            let configs = admin.describe_configs(&resource).await?;
            let undo = |key: &&str| {
                let own = configs
                    .get(*key)
                    .filter(|one| matches!(one.source, ConfigSource::Topic | ConfigSource::Broker));
                own.and_then(|one| one.value.clone())
                    .map_or(ConfigChange::delete(*key), |old| ConfigChange::set(*key, old))
            };
            self.0.insert(target.clone(), Changed { undo: keys.iter().map(undo).collect(), value: None });
        }
        if let Some(changed) =
            self.0.get_mut(&target).filter(|changed| changed.value.as_ref() != Some(&value))
        {
            changed.value = None;
            admin
                .alter_configs(
                    &resource,
                    &Vec::from_iter(keys.iter().map(|key| ConfigChange::set(*key, &value))),
                )
                .await?;
            changed.value = Some(value);
        }
        Ok(())
    }

    /// Returns a sentence for each throttle that is left.
    pub async fn remove(&mut self, admin: &Admin) -> Vec<String> {
        let mut failures = Vec::new();
        for (target, changed) in &self.0 {
            let Err(error) = admin.alter_configs(&target.resource(), &changed.undo).await else { continue };
            let place = match target {
                Target::Broker(id) => format!("broker {id}"),
                Target::Topic(name) => format!("topic {name}"),
            };
            if !is_deleted(&error) {
                failures.push(format!(
                    "Delete {} of {place} with kafka-configs: {error}",
                    target.keys().join(" and ")
                ));
            }
        }
        self.0.clear();
        failures
    }
}

fn is_deleted(error: &Error) -> bool {
    error.code() == Some(ErrorCode::UnknownTopicOrPartition)
}

/// The rate of one receiving broker. Kafka's throttle includes what producers write, so a move never ends at a rate
/// below that. The rate doubles while the broker hardly catches up.
#[derive(Clone, Copy, Debug)]
pub struct Rate {
    pub bytes_per_second: u64,
    /// When the window began, and what the broker lacked then.
    window: Option<(Instant, u64)>,
}

impl Rate {
    pub fn new(bytes_per_second: u64) -> Rate {
        Rate { bytes_per_second, window: None }
    }

    /// Called when the broker's moves change or cannot advance.
    pub fn restart(&mut self) {
        self.window = None;
    }

    /// Returns whether it has raised the rate.
    pub fn observe(&mut self, missing_bytes: u64, now: Instant) -> bool {
        let (since, missing_before) = *self.window.get_or_insert((now, missing_bytes));
        if now < since + WINDOW {
            return false;
        }
        self.window = Some((now, missing_bytes));
        let possible = self.bytes_per_second.saturating_mul(WINDOW.as_secs());
        let is_stuck =
            missing_before.saturating_sub(missing_bytes) <= possible / 10 && self.bytes_per_second < RATE_MAX;
        if is_stuck {
            self.bytes_per_second *= 2;
        }
        is_stuck
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rate_doubles_only_while_the_broker_hardly_catches_up() {
        let start = Instant::now();
        let mut rate = Rate::new(100);
        for (seconds, missing_bytes, expected) in [
            (0, 9000, 100),
            (14, 9500, 100),
            (15, 9500, 200),
            (30, 9400, 400),
            (45, 5000, 400),
            (60, 5000, 800),
        ] {
            rate.observe(missing_bytes, start + Duration::from_secs(seconds));
            assert_eq!(rate.bytes_per_second, expected, "after {seconds} s");
        }
    }
}
