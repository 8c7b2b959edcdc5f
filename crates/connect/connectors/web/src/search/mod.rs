//! The sinks for Elasticsearch and OpenSearch. Confluent's class and Aiven's differ only in how they fill `Settings`.

pub(crate) mod action;
mod aiven;
pub(crate) mod answer;
mod confluent;
pub(crate) mod document;
pub(crate) mod mapping;
pub(crate) mod replays;
pub(crate) mod server;
pub(crate) mod settings;
mod writer;

use std::time::Duration;

use connect_api::{
    Config, ConfigDef, ConfigError, Names, Result, SinkConnector, SinkContext, SinkOffsets, SinkRecord,
    SinkTask, TopicPartition,
};

use crate::keys::note;
use writer::Writer;

#[derive(Default)]
pub struct ElasticsearchSink;

impl SinkConnector for ElasticsearchSink {
    const CLASS: &'static str = "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector";
    const TASK_CLASS: &'static str = "io.confluent.connect.elasticsearch.ElasticsearchSinkTask";
    type Task = SearchTask<false>;

    fn config_def() -> ConfigDef {
        confluent::config_def()
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        confluent::read(config).err().into_iter().collect()
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        confluent::read(config)?.1.test().await.map(Some)
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        confluent::read(config)
            .map(|(settings, server)| {
                [
                    settings.claim_listed(config, &mut Names::default()),
                    settings.notes(config),
                    server.warnings(),
                ]
                .concat()
            })
            .unwrap_or_default()
    }
}

/// Aiven's release 4 has changed the spelling of the class.
#[derive(Default)]
pub struct OpenSearchSink<const RELEASE: u8>;

impl<const RELEASE: u8> SinkConnector for OpenSearchSink<RELEASE> {
    const CLASS: &'static str = match RELEASE {
        3 => "io.aiven.kafka.connect.opensearch.OpensearchSinkConnector",
        _ => "io.aiven.kafka.connect.opensearch.OpenSearchSinkConnector",
    };
    const TASK_CLASS: &'static str = match RELEASE {
        3 => "io.aiven.kafka.connect.opensearch.OpensearchSinkTask",
        _ => "io.aiven.kafka.connect.opensearch.OpenSearchSinkTask",
    };
    type Task = SearchTask<true>;

    fn config_def() -> ConfigDef {
        aiven::config_def()
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        aiven::read(config).err().into_iter().collect()
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        aiven::read(config)?.1.test().await.map(Some)
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        aiven::read(config)
            .map(|(settings, server)| {
                [
                    settings.claim_listed(config, &mut Names::default()),
                    settings.notes(config),
                    server.warnings(),
                ]
                .concat()
            })
            .unwrap_or_default()
    }
}

pub struct SearchTask<const IS_AIVEN: bool>(Writer);

impl<const IS_AIVEN: bool> SinkTask for SearchTask<IS_AIVEN> {
    async fn start(config: Config, context: SinkContext) -> Result<Self> {
        let (settings, server) = if IS_AIVEN { aiven::read(&config) } else { confluent::read(&config) }?;
        note(&[settings.notes(&config), server.warnings()].concat(), context.health());
        Ok(SearchTask(Writer::new(&config, context, settings, server)))
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        self.0.put(records).await
    }

    async fn pre_commit(&mut self, current: SinkOffsets) -> Result<SinkOffsets> {
        Ok(self.0.safe_offsets(current))
    }

    fn tick_interval(&self) -> Option<Duration> {
        Some(Duration::from_secs(2))
    }

    async fn tick(&mut self) -> Result<()> {
        self.0.check_conflicts()
    }

    async fn close(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        self.0.forget(partitions);
        Ok(())
    }
}
