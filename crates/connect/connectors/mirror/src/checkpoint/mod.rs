//! `MirrorCheckpointConnector` finds the groups that read copied topics. Its tasks translate their offsets into offsets of
//! the copies.

mod history;
mod tail;
mod task;

use std::rc::Rc;

use client::{Admin, ClientKind, ErrorCode};
use connect_api::{
    Config, ConfigDef, ConfigError, ConnectorContext, Health, KAFKA_VERSION, Key, Properties, Result,
    SourceConnector, SourceOffsetChanges,
};

use crate::clients::{self, Side};
use crate::flow::{self, Filter};
use crate::jobs::Jobs;
use crate::work::Work;
use crate::{admin, keys, positions};

const ASSIGNED: &str = "task.assigned.groups";

#[derive(Default)]
pub struct MirrorCheckpoint {
    jobs: Jobs,
    /// `None` if no checkpoints are wanted.
    work: Option<Rc<Work>>,
}

fn is_wanted(config: &Config) -> bool {
    config.boolean("enabled") && flow::interval(config, "emit.checkpoints").is_some()
}

impl SourceConnector for MirrorCheckpoint {
    const CLASS: &'static str = "org.apache.kafka.connect.mirror.MirrorCheckpointConnector";
    const TASK_CLASS: &'static str = "org.apache.kafka.connect.mirror.MirrorCheckpointTask";
    const VERSION: &'static str = KAFKA_VERSION;
    type Task = task::CheckpointTask;

    fn config_def() -> ConfigDef {
        keys::of_checkpoint()
    }

    fn task_config_def() -> ConfigDef {
        keys::of_checkpoint().key(Key::list(ASSIGNED)).key(Key::int("task.index").optional())
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        if !is_wanted(config) {
            return Vec::new();
        }
        let clients = [Side::Source, Side::Target]
            .map(|side| side.validate(config, &[ClientKind::Admin, ClientKind::Consumer]));
        let key = "emit.offset-syncs.enabled";
        let message = "MirrorCheckpointConnector can't run without offset syncs. Set emit.checkpoints.enabled=false too.";
        clients
            .into_iter()
            .flatten()
            .chain((!config.boolean(key)).then(|| ConfigError::about(key, message)))
            .collect()
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        clients::test(config, &[Side::Source, Side::Target]).await.map(Some)
    }

    async fn alter_offsets(_: &Config, offsets: &SourceOffsetChanges) -> Result<bool> {
        positions::check(offsets, &["group", "topic", "partition"], true)
    }

    fn report_to(&mut self, health: Health) {
        self.jobs.health = health;
    }

    async fn start(&mut self, config: &Config, context: ConnectorContext) -> Result<()> {
        if !is_wanted(config) {
            return Ok(());
        }
        let source = Side::Source.admin(config, "checkpoint-source-admin")?;
        let finder = GroupFinder {
            source,
            groups: Filter::new(config, "groups")?,
            topics: Filter::new(config, "topics")?,
            config: config.clone(),
            health: self.jobs.health.clone(),
        };
        let work = self.work.insert(Rc::new(Work::new(context))).clone();
        let topic = flow::policy(config).checkpoints_topic();
        self.jobs.create_topic(config, Side::Target, topic, "checkpoints.topic.replication.factor").await?;
        let refresh = async move || finder.find().await.map(|found| work.update(found));
        self.jobs
            .start(config, "refreshing consumer groups", flow::interval(config, "refresh.groups"), refresh)
            .await;
        Ok(())
    }

    async fn task_configs(&mut self, config: &Config, tasks_max: usize) -> Result<Vec<Properties>> {
        self.work.as_ref().map_or(Ok(Vec::new()), |work| work.divide(config, ASSIGNED, tasks_max))
    }

    async fn stop(&mut self) {
        *self = MirrorCheckpoint::default();
    }
}

struct GroupFinder {
    source: Admin,
    groups: Filter,
    topics: Filter,
    config: Config,
    health: Health,
}

impl GroupFinder {
    /// The selected groups that have an offset in a selected topic.
    async fn find(&self) -> Result<Vec<String>> {
        let all = admin::consumer_groups(&self.source).await?;
        let names: Vec<&str> = all.keys().map(String::as_str).collect();
        flow::check_patterns(&self.config, "groups", &names, "consumer groups", &self.health);
        let selected = all.into_keys().filter(|group| self.groups.selects(group));
        let mut found = Vec::new();
        for (group, offsets) in admin::committed_of_all(&self.source, selected.collect()).await {
            let key = format!("group {group}");
            let warn = |why: &str| {
                self.health.warn(&key, format_args!("The group {group:?} gets no checkpoints: {why}"))
            };
            match offsets {
                Ok(offsets) if !offsets.keys().any(|partition| self.topics.selects(&partition.topic)) => {}
                // A task's config lists its groups with commas between them.
                Ok(_) if group.contains(',') || group.trim() != group => {
                    warn("its name has a comma, or blanks around it.");
                }
                Ok(_) => {
                    self.health.clear_warning(&key);
                    found.push(group);
                }
                Err(error) if error.code() == Some(ErrorCode::GroupAuthorizationFailed) => {
                    warn(&error.to_string())
                }
                // It was deleted after the listing.
                Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(found)
    }
}
