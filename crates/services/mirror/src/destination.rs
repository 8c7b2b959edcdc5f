//! Reads and changes the state of a cluster's mirrors.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use client::raw::Connection;
use client::{Admin, NodeId, Properties, TopicPartition, Uuid};
use futures_util::future::join_all;
use mirror_rules::state::{self, Change, Key, Phase, State, TopicEntry, Transition};
use protocol::extensions::status;
use protocol::messages::DescribeConfigsRequest;
use protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use tokio::time::{Instant, sleep, timeout};

use crate::ReportLine;
use crate::error::{Result, refuse};

/// How long a broker may take to respond, or to learn of a change.
const BROKER_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MirroredTopic {
    pub name: Arc<str>,
    pub id: Uuid,
    pub entry: TopicEntry,
    pub partition_count: i32,
}

impl MirroredTopic {
    pub fn partitions(&self) -> impl Iterator<Item = TopicPartition> {
        (0..self.partition_count).map(|partition| TopicPartition { topic: Arc::clone(&self.name), partition })
    }

    /// How many offsets the source deleted before they were copied.
    pub fn skipped(&self, state: State<'_>) -> i64 {
        (0..self.partition_count)
            .map(|partition| state.missed(self.id, partition).skipped)
            .fold(0, i64::saturating_add)
    }
}

/// The mirrors of a cluster, as a client sees them.
#[derive(Clone, Debug, Default)]
pub struct Mirrors {
    /// The settings that are no secret, by mirror.
    pub settings: BTreeMap<String, Properties>,
    /// The names of the other settings.
    pub hidden: BTreeMap<String, BTreeSet<String>>,
    /// In the order of their names.
    pub topics: Vec<MirroredTopic>,
    pub(crate) state: Properties,
}

impl Mirrors {
    pub fn state(&self) -> State<'_> {
        State::new(&self.state)
    }
}

#[derive(Clone, Debug)]
pub struct Destination {
    pub admin: Admin,
}

impl Destination {
    pub async fn mirrors(&self) -> Result<Mirrors> {
        let (configs, hidden_keys) = read_state(&self.admin.cluster.any().await?).await?;
        let state = State::new(&configs);
        let settings = state.mirrors().into_iter().map(|(name, settings)| (name.to_owned(), settings));
        let mut mirrors = Mirrors { settings: settings.collect(), ..Mirrors::default() };
        for key in &hidden_keys {
            if let Some(Key::Setting { mirror, key }) = Key::parse(key) {
                mirrors.hidden.entry(mirror.to_owned()).or_default().insert(key.to_owned());
            }
        }
        for topic in self.admin.metadata(None).await?.topics {
            if let (Some(name), Some(entry)) = (&topic.name, state.topic(topic.topic_id)) {
                let partition_count = topic.partitions.len() as i32;
                mirrors.topics.push(MirroredTopic {
                    name: name.as_str().into(),
                    id: topic.topic_id,
                    entry,
                    partition_count,
                });
            }
        }
        mirrors.topics.sort_by(|left, right| left.name.cmp(&right.name));
        Ok(Mirrors { state: configs, ..mirrors })
    }

    /// The mirror of each topic that refuses producers, by topic id.
    pub async fn copies(&self) -> Result<BTreeMap<Uuid, String>> {
        let (configs, _) = read_state(&self.admin.cluster.any().await?).await?;
        let copies = State::new(&configs).entries().filter_map(|(key, value)| {
            let Key::Topic(id) = key else { return None };
            Some((id, TopicEntry::parse(value).filter(|entry| entry.phase != Phase::Stopped)?.mirror))
        });
        Ok(copies.collect())
    }

    /// Applies all changes or none.
    pub async fn change(&self, changes: Vec<Change<'_>>) -> Result<()> {
        if changes.is_empty() {
            return Ok(());
        }
        for result in self.admin.call(&state::alter_request(&changes)).await?.responses {
            client::Error::check(result.error_code, result.error_message.as_ref())?;
        }
        Ok(())
    }

    pub async fn change_phases(&self, transitions: &[(Uuid, Transition)]) -> Result<()> {
        self.change(transitions.iter().map(|(id, to)| Change::phase(*id, to)).collect()).await
    }

    /// Moves the topics to a phase, and waits until the brokers know that they have left the old one.
    pub async fn move_to(&self, topics: &[MirroredTopic], phase: Phase) -> Result<()> {
        let moved = topics.iter().filter(|topic| topic.entry.phase != phase);
        let transitions: Vec<_> = moved.map(|topic| (topic.id, topic.entry.to(phase))).collect();
        self.change_phases(&transitions).await?;
        let has_left = |state: State<'_>, id, from| state.topic(id).map(|entry| entry.phase) != from;
        self.await_brokers(|state| transitions.iter().all(|(id, change)| has_left(state, *id, change.from)))
            .await;
        Ok(())
    }

    /// Waits a few seconds at most, so that the next command sees a change at any broker that is well.
    pub async fn await_brokers(&self, has_change: impl Fn(State<'_>) -> bool) {
        let deadline = Instant::now() + BROKER_TIMEOUT;
        let wait = async |broker| -> Result<()> {
            let connection = self.admin.cluster.node(NodeId(broker)).await?;
            while !has_change(State::new(&read_state(&connection).await?.0)) {
                sleep(POLL_INTERVAL).await;
            }
            Ok(())
        };
        let brokers = self.admin.brokers().await.unwrap_or_default();
        join_all(brokers.into_iter().map(|broker| tokio::time::timeout_at(deadline, wait(broker)))).await;
    }

    /// The configs of any broker.
    pub(crate) async fn broker_configs(&self) -> Result<Properties> {
        let broker = self.admin.brokers().await?.into_iter().next().unwrap_or(0);
        let configs = self.admin.describe_configs(&client::ConfigResource::Broker(NodeId(broker))).await?;
        Ok(configs.into_iter().filter_map(|(name, config)| Some((name, config.value?))).collect())
    }

    pub(crate) async fn has_tiered_storage(&self) -> Result<bool> {
        Ok(self
            .broker_configs()
            .await?
            .get("remote.log.storage.system.enable")
            .is_some_and(|value| value == "true"))
    }

    /// The lines of all brokers that respond.
    pub async fn reports(&self) -> Result<Vec<ReportLine>> {
        let ask = async |broker: i32| {
            let connection = self.admin.cluster.node(NodeId(broker)).await.ok()?;
            describe(&connection, &status::request(&broker.to_string(), &[status::MIRRORS])).await.ok()
        };
        let brokers = self.admin.brokers().await?;
        let responses =
            join_all(brokers.into_iter().map(|broker| timeout(BROKER_TIMEOUT, ask(broker)))).await;
        let configs = responses.into_iter().flatten().flatten().flatten();
        Ok(configs.filter_map(|config| serde_json::from_str(config.value.as_deref()?).ok()).collect())
    }
}

/// The readable configs, and the names of the others.
pub(crate) async fn read_state(connection: &Connection) -> Result<(Properties, Vec<String>)> {
    let configs = match describe(connection, &state::describe_request()).await {
        Err(error) if error.code() == Some(client::ErrorCode::InvalidRequest) => {
            refuse!(
                "{} has no mirrors, because it runs Apache Kafka or an older release of Barnabas",
                connection.address()
            )
        }
        outcome => outcome?,
    };
    let mut state = Properties::new();
    let mut hidden = Vec::new();
    for config in configs {
        match config.value {
            Some(value) => drop(state.insert(config.name.to_string(), value.to_string())),
            None => hidden.push(config.name.to_string()),
        }
    }
    Ok((state, hidden))
}

async fn describe(
    connection: &Connection,
    request: &DescribeConfigsRequest,
) -> std::result::Result<Vec<DescribeConfigsResourceResult>, client::Error> {
    let mut configs = Vec::new();
    for result in connection.call(request).await?.results {
        client::Error::check(result.error_code, result.error_message.as_ref())?;
        configs.extend(result.configs);
    }
    Ok(configs)
}
