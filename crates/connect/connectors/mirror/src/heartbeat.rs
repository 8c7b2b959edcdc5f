//! `MirrorHeartbeatConnector` writes the time to the topic `heartbeats` of the target. The copies of that topic show which
//! clusters are connected, and how far they lag.

use std::time::Duration;

use client::ClientKind;
use connect_api::{
    Config, ConfigDef, ConfigError, ConnectorContext, Health, KAFKA_VERSION, Properties, Result,
    SourceConnector, SourceContext, SourceOffsetChanges, SourcePartition, SourceRecord, SourceTask,
};
use tokio::time::{Instant, sleep_until};

use crate::clients::{self, Side};
use crate::flow::{self, POLL_WAIT_MAX, now_ms};
use crate::jobs::Jobs;
use crate::policy::{HEARTBEATS_TOPIC, Policy};
use crate::{formats, keys, positions};

const MEMBERS: [&str; 2] = ["sourceClusterAlias", "targetClusterAlias"];
const ACTIVITY: &str = "emit.heartbeats";

#[derive(Default)]
pub struct MirrorHeartbeat(Jobs);

impl SourceConnector for MirrorHeartbeat {
    const CLASS: &'static str = "org.apache.kafka.connect.mirror.MirrorHeartbeatConnector";
    const TASK_CLASS: &'static str = "org.apache.kafka.connect.mirror.MirrorHeartbeatTask";
    const VERSION: &'static str = KAFKA_VERSION;
    type Task = HeartbeatTask;

    fn config_def() -> ConfigDef {
        keys::of_heartbeat()
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        Side::Target.validate(config, &[ClientKind::Admin]).into_iter().collect()
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        clients::test(config, &[Side::Target]).await.map(Some)
    }

    async fn alter_offsets(_: &Config, offsets: &SourceOffsetChanges) -> Result<bool> {
        positions::check(offsets, &MEMBERS, true)
    }

    fn report_to(&mut self, health: Health) {
        self.0.health = health;
    }

    async fn start(&mut self, config: &Config, _: ConnectorContext) -> Result<()> {
        if flow::interval(config, ACTIVITY).is_none() {
            return Ok(());
        }
        self.0
            .create_topic(
                config,
                Side::Target,
                HEARTBEATS_TOPIC.into(),
                "heartbeats.topic.replication.factor",
            )
            .await
    }

    async fn task_configs(&mut self, config: &Config, _: usize) -> Result<Vec<Properties>> {
        Ok(flow::interval(config, ACTIVITY).map(|_| config.originals().clone()).into_iter().collect())
    }

    async fn stop(&mut self) {
        *self = MirrorHeartbeat::default();
    }
}

pub fn source_partition(source: &str, target: &str) -> SourcePartition {
    SourcePartition::new(MEMBERS.into_iter().zip([source, target]))
}

pub struct HeartbeatTask {
    policy: Policy,
    interval: Duration,
    due: Instant,
}

impl SourceTask for HeartbeatTask {
    async fn start(config: Config, _: SourceContext) -> Result<HeartbeatTask> {
        let interval = flow::interval(&config, ACTIVITY).unwrap_or(POLL_WAIT_MAX);
        Ok(HeartbeatTask { policy: flow::policy(&config), interval, due: Instant::now() })
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        sleep_until(self.due.min(Instant::now() + POLL_WAIT_MAX)).await;
        if Instant::now() < self.due {
            return Ok(Vec::new());
        }
        self.due = Instant::now() + self.interval;
        let (source, target, now) = (self.policy.source.as_str(), self.policy.target.as_str(), now_ms());
        let partition = source_partition(source, target);
        Ok(vec![positions::internal_record(
            HEARTBEATS_TOPIC,
            formats::heartbeat(source, target, now),
            now,
            &partition,
        )?])
    }
}
