//! The HTTP sinks. Confluent's class and Aiven's differ only in how they fill `Plan`.

mod aiven;
pub(crate) mod confluent;
mod plan;
mod reporter;
mod sender;

use connect_api::{
    Config, ConfigDef, ConfigError, Result, SinkConnector, SinkContext, SinkRecord, SinkTask, TopicPartition,
};

use crate::delivery::Behavior;
use crate::keys::note;
use reporter::Reporter;
use sender::Sender;

#[derive(Default)]
pub struct ConfluentHttpSink;

impl SinkConnector for ConfluentHttpSink {
    const CLASS: &'static str = "io.confluent.connect.http.HttpSinkConnector";
    const TASK_CLASS: &'static str = "io.confluent.connect.http.HttpSinkTask";
    type Task = HttpTask<false>;

    fn config_def() -> ConfigDef {
        confluent::config_def()
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        confluent::read(config).err().into_iter().collect()
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        confluent::read(config)?.test().await.map(Some)
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        let Ok(plan) = confluent::read(config) else { return Vec::new() };
        let mut warnings = plan.client.warnings;
        if plan.on_error != Behavior::Fail {
            let text = "With this behavior.on.error, the sink also drops records while the server is down. To skip only \
                        bad records, set it to fail, with errors.tolerance=all and a dead letter queue (DLQ).";
            warnings.push(text.to_owned());
        }
        warnings
    }
}

#[derive(Default)]
pub struct AivenHttpSink;

impl SinkConnector for AivenHttpSink {
    const CLASS: &'static str = "io.aiven.kafka.connect.http.HttpSinkConnector";
    const TASK_CLASS: &'static str = "io.aiven.kafka.connect.http.HttpSinkTask";
    type Task = HttpTask<true>;

    fn config_def() -> ConfigDef {
        aiven::config_def()
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        aiven::read(config).err().into_iter().collect()
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        aiven::read(config)?.test().await.map(Some)
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        aiven::read(config).map(|plan| plan.client.warnings).unwrap_or_default()
    }
}

pub struct HttpTask<const IS_AIVEN: bool>(Sender);

impl<const IS_AIVEN: bool> SinkTask for HttpTask<IS_AIVEN> {
    async fn start(config: Config, context: SinkContext) -> Result<Self> {
        let plan = if IS_AIVEN { aiven::read(&config) } else { confluent::read(&config) }?;
        let reporter = if IS_AIVEN { None } else { Reporter::open(&config, &context.connector).await? };
        note(&plan.client.warnings, context.health());
        Ok(HttpTask(Sender::new(&config, context, plan, reporter)))
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        self.0.put(records).await
    }

    async fn close(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        self.0.forget(partitions);
        Ok(())
    }
}
