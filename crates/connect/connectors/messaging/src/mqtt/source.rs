//! The MQTT source. Each task has a session on the server, which outlives a change of the configuration.
//!
//! So that such a change loses nothing, a session keeps a filter until the filter's new task has subscribed, and the
//! first task empties and deletes the sessions of removed tasks.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use connect_api::{
    Acknowledgement, Config, ConfigDef, ConfigError, Health, Key, Properties, Result, SourceConnector,
    SourceContext, SourceOffsetChanges, SourcePartition, SourceRecord, SourceTask,
};
use tokio::time::Instant;

use super::session::{self, Options, STRING_BYTES_MAX};
use super::subscription::{Subscription, is_persistent, partition, stored_filters};
use crate::keys;

/// In a task's configuration: the `mqtt.topics` of all tasks, as a JSON array. Older releases did not set it.
const ASSIGNMENTS: &str = "task.assignments";
const TASKS_PER_LOOKUP: u32 = 32;
const HANDOVER_INTERVAL: Duration = Duration::from_secs(1);
const RETIRED_BACKOFF: Duration = Duration::from_secs(10);
/// How long a poll waits for the task's own session while other sessions may have messages.
const SHARED_WAIT: Duration = Duration::from_millis(10);

/// Writes MQTT messages to a topic.
#[derive(Default)]
pub struct MqttSource;

impl SourceConnector for MqttSource {
    const CLASS: &'static str = "io.confluent.connect.mqtt.MqttSourceConnector";
    const TASK_CLASS: &'static str = "io.confluent.connect.mqtt.MqttSourceTask";
    type Task = Subscriber;

    fn config_def() -> ConfigDef {
        own_keys().embed("", &session::config_def())
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        let is_bad = |filter: &&String| {
            !rumqttc::valid_filter(filter) || filter.contains('\0') || filter.len() > STRING_BYTES_MAX
        };
        match config.list("mqtt.topics").iter().find(is_bad) {
            Some(filter) => {
                let why = "+ must be a whole level, and # must be the whole last level.";
                vec![ConfigError::invalid("mqtt.topics", filter, why)]
            }
            None => keys::errors(&Self::config_def(), Options::new(config, "", 0)),
        }
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        session::test(config).await.map(Some)
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        Options::new(config, "", 0).map(|options| options.tls_warnings()).unwrap_or_default()
    }

    fn supports_exactly_once(_: &Config) -> Option<bool> {
        Some(false)
    }

    /// With clean sessions, deleting a task's offset also ends the session that it may have from earlier. The worker does
    /// that when the connector is deleted.
    async fn alter_offsets(config: &Config, offsets: &SourceOffsetChanges) -> Result<bool> {
        if !config.boolean("mqtt.clean.session.enabled") {
            return Ok(false);
        }
        let connector = config.originals().get("name").map_or("", String::as_str);
        for (partition, _) in offsets.iter().filter(|(_, offset)| offset.is_none()) {
            let id = partition.get("client.id").and_then(|id| id.as_str()).unwrap_or_default();
            let Some(task) = id.rsplit('-').next().and_then(|task| task.parse().ok()) else { continue };
            let mut options = Options::new(config, connector, task)?;
            // The id of an earlier configuration may now be another connector's.
            if options.greeting.client_id == id {
                options.greeting.clean_session = true;
                options.connect().await?.close().await;
            }
        }
        Ok(false)
    }

    async fn task_configs(&mut self, config: &Config, tasks_max: usize) -> Result<Vec<Properties>> {
        let mut tasks =
            keys::divide(config, "mqtt.topics", tasks_max, |filter| filter.starts_with("$share/"));
        let assignments: serde_json::Value = tasks.iter().map(|task| task["mqtt.topics"].as_str()).collect();
        for task in &mut tasks {
            task.insert(ASSIGNMENTS.to_owned(), assignments.to_string());
        }
        Ok(tasks)
    }
}

pub fn own_keys() -> ConfigDef {
    ConfigDef::new()
        .key(Key::list("mqtt.topics").items(&[], false).high().doc(
            "The topic filters. They are distributed among the tasks, but every task gets those that begin with `$share/`.",
        ))
        .key(Key::string("kafka.topic").default("mqtt").non_empty().high().doc("The topic for the messages."))
        .key(Key::boolean("mqtt.clean.session.enabled").default(false).high().doc(
            "With `true`, the server drops a task's messages while the task is disconnected.",
        ))
        .key(Key::int("records.buffer.queue.max.batch.size").default(4096).at_least(1).low().doc(
            "The most messages in one poll.",
        ))
        .without_effect(
            &["records.buffer.queue.size", "records.buffer.queue.empty.timeout", "records.buffer.queue.full.timeout"],
            "The task has no queue of records. It stops reading while Kafka is slow.",
        )
}

pub struct Subscriber {
    own: Subscription,
    /// The sessions of tasks that no longer exist. Only the first task has any.
    retired: Vec<Retired>,
    /// The partition of the task that each filter of the connector belongs to.
    owners: BTreeMap<String, SourcePartition>,
    handover_at: Instant,
    context: SourceContext,
}

struct Retired {
    subscription: Subscription,
    retry_at: Instant,
}

impl SourceTask for Subscriber {
    const WANTS_ACKNOWLEDGEMENTS: bool = true;

    async fn start(config: Config, context: SourceContext) -> Result<Subscriber> {
        let assignments =
            config.originals().get(ASSIGNMENTS).and_then(|text| serde_json::from_str(text).ok());
        let assignments: Vec<String> = assignments.unwrap_or_default();
        let mut owners = BTreeMap::new();
        for (task, filters) in (0..).zip(&assignments) {
            for filter in filters.split_terminator(',') {
                owners.entry(filter.to_owned()).or_insert_with(|| partition(&config, &context, task));
            }
        }
        let mut retired = Vec::new();
        if context.task == 0 && !assignments.is_empty() {
            retired = find_retired(&config, &context, assignments.len() as u32).await?;
        }
        let stored = context.offsets.get(&partition(&config, &context, context.task)).await?;
        let mut own = Subscription::new(&config, &context, context.task, stored.as_ref())?;
        own.release(|filter| !owners.contains_key(filter))?;
        own.connect().await?;
        Ok(Subscriber { own, retired, owners, handover_at: Instant::now(), context })
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        self.hand_over().await?;
        let wait_max = if self.retired.is_empty() { Duration::MAX } else { SHARED_WAIT };
        let mut batch = self.own.read(wait_max).await?;
        for retired in &mut self.retired {
            batch.extend(retired.drain(self.context.health()).await);
        }
        self.retired.retain(|retired| !retired.subscription.is_deleted);
        Ok(batch)
    }

    fn acknowledged(&mut self, acknowledgement: Acknowledgement<'_>) {
        let Some(position) = acknowledgement.position else { return };
        if let Some(receiver) =
            self.subscriptions().find(|candidate| candidate.partition == position.partition)
        {
            receiver.acknowledge(acknowledgement);
        }
    }

    async fn stop(&mut self) {
        for subscription in self.subscriptions() {
            subscription.close().await;
        }
    }
}

impl Subscriber {
    fn subscriptions(&mut self) -> impl Iterator<Item = &mut Subscription> {
        let retired = self.retired.iter_mut().map(|retired| &mut retired.subscription);
        std::iter::once(&mut self.own).chain(retired)
    }

    /// Ends the subscriptions that their new tasks have taken over. Another task tells that only by its stored offset.
    async fn hand_over(&mut self) -> Result<()> {
        if !self.own.is_subscribed() || Instant::now() < self.handover_at {
            return Ok(());
        }
        self.handover_at = Instant::now() + HANDOVER_INTERVAL;
        let mut awaited = Vec::new();
        let mut owners = Vec::new();
        let leaving: Vec<String> = self.subscriptions().flat_map(|session| session.leaving.clone()).collect();
        for filter in leaving {
            if let Some(owner) = self.owners.get(&filter).filter(|owner| **owner != self.own.partition) {
                owners.push(owner.clone());
                awaited.push(filter);
            }
        }
        let mut kept = BTreeSet::new();
        if !awaited.is_empty() {
            for (filter, stored) in awaited.into_iter().zip(self.context.offsets.get_all(&owners).await?) {
                if !stored_filters(stored.as_ref()).contains(&filter) {
                    kept.insert(filter);
                }
            }
        }
        for subscription in self.subscriptions() {
            subscription.release(|filter| !kept.contains(filter))?;
        }
        Ok(())
    }
}

impl Retired {
    /// A failure only warns, because the task's own session may well work.
    async fn drain(&mut self, health: &Health) -> Vec<SourceRecord> {
        if Instant::now() < self.retry_at {
            return Vec::new();
        }
        let outcome = self.subscription.drain().await;
        let client = self.subscription.client_id();
        match &outcome {
            Ok(_) => health.clear_warning(client),
            Err(error) => {
                self.retry_at = Instant::now() + RETIRED_BACKOFF;
                let text = format_args!(
                    "The MQTT session {client} of a removed task may hold messages. Let the connector use that client \
                     id, or delete the session and its offset. {error}"
                );
                health.warn(client, text);
            }
        }
        outcome.unwrap_or_default()
    }
}

/// The persistent sessions of the tasks from `first` on. Offsets cannot be listed, so it asks until a range has none.
async fn find_retired(config: &Config, context: &SourceContext, mut first: u32) -> Result<Vec<Retired>> {
    let mut retired = Vec::new();
    loop {
        let tasks = first..first + TASKS_PER_LOOKUP;
        first = tasks.end;
        let partitions: Vec<_> = tasks.clone().map(|task| partition(config, context, task)).collect();
        let offsets = context.offsets.get_all(&partitions).await?;
        if offsets.iter().all(Option::is_none) {
            return Ok(retired);
        }
        for (task, stored) in tasks.zip(offsets) {
            if stored.as_ref().is_some_and(is_persistent) {
                let subscription = Subscription::new(config, context, task, stored.as_ref())?;
                retired.push(Retired { subscription, retry_at: Instant::now() });
            }
        }
    }
}
