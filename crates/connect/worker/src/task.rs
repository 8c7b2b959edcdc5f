//! What the run of a source task and that of a sink task have in common.

use std::sync::Arc;

use client::Properties;
use connect_api::{Error, Result};

use crate::config::ConnectorConfig;
use crate::instance::Instance;
use crate::tolerance::Tolerance;
use crate::worker::Shared;
use crate::{ConnectorType, Event, KnownTopic, TaskId, WorkerSettings, change_events, lock, sink, source};

/// One run of a task, from its start to a stop or a failure.
pub struct TaskRun<'a> {
    pub id: &'a TaskId,
    pub instance: &'a Instance,
    pub settings: &'a WorkerSettings,
    pub connector: &'a ConnectorConfig,
    /// The task's own config, with the values of its variables.
    pub config: Properties,
    pub tolerance: Tolerance<'a>,
}

pub async fn run(
    shared: &Arc<Shared>,
    instance: &Instance,
    id: &TaskId,
    connector_config: &Properties,
    task_config: &Properties,
) -> Result<()> {
    if !instance.wait_while_paused().await {
        return Ok(());
    }
    let connector = &ConnectorConfig::load(shared, &id.connector, connector_config)?;
    instance.hide(&connector.secrets);
    instance.health.of_run().accept_losses(connector.accepted_losses());
    let outcome = run_with(connector, instance, id, task_config).await;
    match (outcome, change_events::slot_hazard(&connector.plugin, connector.values(), false)) {
        (Err(error), Some(hazard)) => {
            let cause = error.message().trim_end_matches('.');
            let told = Error::new(error.kind(), format_args!("{cause}. {hazard}"));
            Err(if error.is_permanent() { told.permanent() } else { told })
        }
        (outcome, _) => outcome,
    }
}

async fn run_with(
    connector: &ConnectorConfig,
    instance: &Instance,
    id: &TaskId,
    task_config: &Properties,
) -> Result<()> {
    let shared = &connector.shared;
    // A task's config is stored, so the task starts even if its connector has refused to.
    connector.findings()?;
    connector.check_task_count(id.task as usize + 1)?;
    let mut resolved = shared.settings.providers.resolve(task_config)?;
    if change_events::is_cdc_source(&connector.plugin) {
        crate::own_clients::complete(
            &mut resolved.values,
            &connector.client(client::ClientKind::Producer, "")?,
        );
    }
    instance.hide(&resolved.secrets);
    let has_dead_letters = connector.connector_type() == ConnectorType::Sink
        && !connector.common.string("errors.deadletterqueue.topic.name").trim().is_empty();
    let tolerance = Tolerance::new(instance, &connector.common, has_dead_letters);
    let run =
        TaskRun { id, instance, settings: &shared.settings, connector, config: resolved.values, tolerance };
    let outcome = match connector.connector_type() {
        ConnectorType::Source => Box::pin(source::run(&run)).await,
        ConnectorType::Sink => Box::pin(sink::run(&run)).await,
    };
    match (outcome, instance.health.of_run().restart_hazard()) {
        (Err(error), Some(hazard)) if !instance.is_stopping() => {
            let cause = error.message().trim_end_matches('.');
            Err(Error::new(error.kind(), format_args!("{cause}. {hazard}.")).permanent())
        }
        (outcome, _) => outcome,
    }
}

impl TaskRun<'_> {
    /// Tells the herder of the first use of a topic.
    pub fn track(&self, topic: &Arc<str>) {
        if self.settings.tracks_topics && self.instance.is_new_topic(topic) {
            self.report_topic(topic);
        }
    }

    fn report_topic(&self, topic: &str) {
        self.instance.send(Event::TopicUsed {
            id: self.id.clone(),
            topic: topic.to_owned(),
            known: self.known_topic(topic),
        });
    }

    /// The topic as this connector last saw it.
    pub fn known_topic(&self, topic: &str) -> Option<KnownTopic> {
        lock(&self.instance.known_topics).get(topic).cloned()
    }

    /// The same, unless that was in another cluster. A migration gives the same records a topic with another id.
    pub fn earlier_topic(&self, topic: &str, current: &KnownTopic) -> Option<KnownTopic> {
        self.known_topic(topic).filter(|earlier| earlier.cluster_id == current.cluster_id)
    }

    pub fn report_moved_keys(&self, topic: &str, cause: &str) {
        self.instance.health.of_run().report_gap(
            &format!("worker.order.{topic}"),
            format_args!(
                "The topic {topic} has got {cause}, which moves keys to other partitions. A sink that was behind at that \
                 time can overwrite a key's newer record with an older one. Compare its target with the source."
            ),
        );
    }

    /// Notes the state of a topic. The herder hears only of topics in which the connector has read or written a record.
    pub fn remember(&self, topic: &str, state: KnownTopic) {
        let earlier = lock(&self.instance.known_topics).insert(topic.to_owned(), state.clone());
        // Otherwise a sink that fails at a recreated topic would fail again after the operator's restart.
        let is_recreated = earlier.as_ref().is_some_and(|earlier| state.replaces(earlier));
        let is_news = earlier != Some(state) && (is_recreated || self.instance.has_used(topic));
        if self.settings.tracks_topics && is_news {
            self.report_topic(topic);
        }
    }

    /// Gives a plugin's `stop` its time, also after a failure.
    pub async fn stop_plugin(&self, stop: impl Future<Output = ()>) {
        if tokio::time::timeout(self.settings.graceful_timeout, stop).await.is_err() {
            self.instance
                .warn("The connector's task has not stopped within task.shutdown.graceful.timeout.ms.");
        }
    }
}
