//! The throttle of manual reassignments (KIP-73): a rate in the configs of brokers, and lists of replicas in those of
//! topics. A broker or a topic that fails does not keep the others from their change.

use std::collections::{BTreeMap, BTreeSet};

use client::messages::IncrementalAlterConfigsRequest;
use client::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use client::raw::Connection;
use client::{Admin, Error, NodeId, Str};

pub const RATES: [&str; 2] = ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
pub const REPLICAS: [&str; 2] =
    ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];
/// A lower rate was probably meant in a larger unit, and stalls the moves.
pub const RATE_MIN: i64 = 1024;
/// The controller refuses a longer value.
const VALUE_BYTES_MAX: usize = i16::MAX as usize;
const BATCH_TOPICS: usize = 500;
const TOPIC: i8 = 2;
const BROKER: i8 = 4;

/// The brokers that a partition is copied from, and those that it is copied to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Move {
    pub sources: BTreeSet<i32>,
    pub destinations: BTreeSet<i32>,
}

impl Move {
    pub fn running(replicas: &[i32], adding: &[i32]) -> Move {
        let (destinations, sources) = replicas.iter().copied().partition(|id| adding.contains(id));
        Move { sources, destinations }
    }
}

/// By topic and partition.
pub type Moves = BTreeMap<(String, i32), Move>;

/// The values of [`REPLICAS`] for each topic, as `partition:broker,…`.
pub fn replica_lists(moves: &Moves) -> BTreeMap<&str, [String; 2]> {
    let mut topics: BTreeMap<&str, [BTreeSet<String>; 2]> = BTreeMap::new();
    for ((topic, partition), Move { sources, destinations }) in moves {
        for (list, brokers) in topics.entry(topic).or_default().iter_mut().zip([sources, destinations]) {
            list.extend(brokers.iter().map(|broker| format!("{partition}:{broker}")));
        }
    }
    let joined = |list: BTreeSet<String>| {
        let text = Vec::from_iter(list).join(",");
        if text.len() > VALUE_BYTES_MAX { "*".to_owned() } else { text }
    };
    topics.into_iter().map(|(topic, lists)| (topic, lists.map(joined))).collect()
}

pub async fn set(admin: &Admin, moves: &Moves, brokers: &[i32], rate: i64) -> Result<(), Error> {
    let mut topics = Vec::new();
    for (topic, lists) in replica_lists(moves) {
        topics.push(resource(TOPIC, topic, &REPLICAS, &lists));
    }
    alter_topics(admin, topics).await?;
    set_rates(admin, brokers, &RATES, Some(rate)).await
}

pub async fn clear_topics(admin: &Admin, topics: &[Str]) -> Result<(), Error> {
    alter_topics(admin, topics.iter().map(|topic| resource(TOPIC, topic, &REPLICAS, &[])).collect()).await
}

/// Without a rate, it deletes the keys.
pub async fn set_rates(
    admin: &Admin,
    brokers: &[i32],
    keys: &[&str],
    rate: Option<i64>,
) -> Result<(), Error> {
    let values = rate.map_or(Vec::new(), |rate| vec![rate.to_string(); keys.len()]);
    let mut outcome = Ok(());
    for id in brokers {
        // Only the broker itself and the controllers accept its configs.
        let node = match admin.cluster.node(NodeId(*id)).await {
            Err(_) if admin.cluster.config().of_controllers => admin.cluster.any().await,
            node => node,
        };
        outcome = outcome.and(alter(node, vec![resource(BROKER, &id.to_string(), keys, &values)]).await);
    }
    outcome
}

async fn alter_topics(admin: &Admin, topics: Vec<AlterConfigsResource>) -> Result<(), Error> {
    let mut outcome = Ok(());
    for batch in topics.chunks(BATCH_TOPICS) {
        outcome = outcome.and(alter(admin.cluster.any().await, batch.to_vec()).await);
    }
    outcome
}

async fn alter(node: Result<Connection, Error>, resources: Vec<AlterConfigsResource>) -> Result<(), Error> {
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    let results = node?.call(&request).await?.responses;
    results.iter().try_for_each(|result| Error::check(result.error_code, result.error_message.as_ref()))
}

/// A key without a value is deleted.
fn resource(resource_type: i8, name: &str, keys: &[&str], values: &[String]) -> AlterConfigsResource {
    let configs = keys.iter().enumerate().map(|(index, key)| {
        let value = values.get(index).map(Str::from);
        AlterableConfig { name: (*key).into(), config_operation: i8::from(value.is_none()), value }
    });
    AlterConfigsResource { resource_type, resource_name: name.into(), configs: configs.collect() }
}
