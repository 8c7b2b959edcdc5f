//! `MirrorSourceConnector` keeps the copies of topics in shape, and its tasks copy the records.

mod cursor;
mod sync_writer;
mod task;
mod topics;
mod watch;

use std::rc::Rc;

use client::ClientKind;
use connect_api::{
    Config, ConfigDef, ConfigError, ConnectorContext, Health, KAFKA_VERSION, Key, Properties, Result,
    SourceConnector, SourceOffsetChanges,
};

use crate::clients::{self, Side};
use crate::jobs::Jobs;
use crate::work::Work;
use crate::{flow, keys, positions};
pub use topics::Topics;

const ASSIGNED: &str = "task.assigned.partitions";

#[derive(Default)]
pub struct MirrorSource {
    jobs: Jobs,
    /// `None` if the flow is not enabled.
    work: Option<Rc<Work>>,
}

fn reads_committed(config: &Config) -> bool {
    let settings = Side::Source.settings(config, ClientKind::Consumer);
    settings.get("isolation.level").is_none_or(|level| level.trim() == "read_committed")
}

impl SourceConnector for MirrorSource {
    const CLASS: &'static str = "org.apache.kafka.connect.mirror.MirrorSourceConnector";
    const TASK_CLASS: &'static str = "org.apache.kafka.connect.mirror.MirrorSourceTask";
    const VERSION: &'static str = KAFKA_VERSION;
    type Task = task::CopyTask;

    fn config_def() -> ConfigDef {
        keys::of_source()
    }

    fn task_config_def() -> ConfigDef {
        keys::of_source().key(Key::list(ASSIGNED)).key(Key::int("task.index").optional())
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        let mut errors = Vec::new();
        if config.boolean("enabled") {
            errors.extend(
                Side::Source
                    .validate(config, &[ClientKind::Admin, ClientKind::Consumer, ClientKind::Producer]),
            );
            errors.extend(Side::Target.validate(config, &[ClientKind::Admin]));
        }
        let wants_exactly_once =
            config.originals().get("exactly.once.support").is_some_and(|value| value == "required");
        if wants_exactly_once && !reads_committed(config) {
            errors.push(ConfigError::about(
                "exactly.once.support",
                "MirrorSourceConnector can only provide exactly-once guarantees when its source consumer is configured with \
                 isolation.level set to 'read_committed'; otherwise, records from aborted and uncommitted transactions will be \
                 replicated from the source cluster to the target cluster.",
            ));
        }
        errors
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        clients::test(config, &[Side::Source, Side::Target]).await.map(Some)
    }

    fn supports_exactly_once(config: &Config) -> Option<bool> {
        Some(reads_committed(config))
    }

    async fn alter_offsets(_: &Config, offsets: &SourceOffsetChanges) -> Result<bool> {
        positions::check(offsets, &["cluster", "topic", "partition"], false)
    }

    fn report_to(&mut self, health: Health) {
        self.jobs.health = health;
    }

    async fn start(&mut self, config: &Config, context: ConnectorContext) -> Result<()> {
        if !config.boolean("enabled") {
            return Ok(());
        }
        [Side::Source, Side::Target].iter().for_each(|side| side.note_misplaced(config, &self.jobs.health));
        let topics = Rc::new(Topics::new(config, self.jobs.health.clone())?);
        let work = Rc::new(Work::new(context));
        self.work = Some(work.clone());
        if config.boolean("emit.offset-syncs.enabled") {
            let (side, topic) = flow::offset_syncs(config);
            self.jobs.create_topic(config, side, topic, "offset-syncs.topic.replication.factor").await?;
        }
        let (for_configs, for_acls) = (topics.clone(), topics.clone());
        let every = |activity| flow::interval(config, activity);
        let jobs = &mut self.jobs;
        jobs.start(config, "refreshing topics", every("refresh.topics"), async move || {
            topics.refresh(&work).await
        })
        .await;
        jobs.spawn(config, "syncing topic configs", every("sync.topic.configs"), async move || {
            for_configs.sync_configs().await
        });
        jobs.spawn(config, "syncing topic ACLs", every("sync.topic.acls"), async move || {
            for_acls.sync_acls().await
        });
        Ok(())
    }

    async fn task_configs(&mut self, config: &Config, tasks_max: usize) -> Result<Vec<Properties>> {
        self.work.as_ref().map_or(Ok(Vec::new()), |work| work.divide(config, ASSIGNED, tasks_max))
    }

    async fn stop(&mut self) {
        *self = MirrorSource::default();
    }
}
