//! The two sink classes. They differ in their keys and share one writer.

use std::marker::PhantomData;
use std::time::Duration;

use connect_api::{
    Config, ConfigDef, ConfigError, Error, Key, Result, SinkConnector, SinkContext, SinkOffsetChanges,
    SinkRecord, SinkTask, TopicPartition,
};
use redis::Pipeline;

use super::client::Client;
use super::commands::{Encoder, Operation, TTL_SECONDS_MAX};
use super::offsets::OffsetKeys;
use super::server::{self, Server};
use super::writer::{BadRecords, Plan, Writer};
use crate::keys;
use crate::net::Outage;

const TYPES: &[&str] = &["STREAM", "STRING", "HASH", "JSON", "LIST", "SET", "ZSET", "TIMESERIES", "PUBLISH"];
const COMMANDS: &[&str] =
    &["XADD", "SET", "HSET", "JSONSET", "LPUSH", "RPUSH", "SADD", "ZADD", "TSADD", "DEL", "PUBLISH"];

/// Redis' own sink, which writes records as any of Redis' types.
#[derive(Default)]
pub struct RedisSink;

/// The sink that Confluent documents, which sets each record's key to its value.
#[derive(Default)]
pub struct CacheSink;

/// Reads the keys of one class.
pub trait Class: 'static {
    fn plan(config: &Config) -> Result<(Server, Plan)>;
}

fn charset() -> Key {
    Key::string("redis.charset").default("UTF-8").low().doc("The character set of text in keys and values.")
}

fn connector_name(config: &Config) -> String {
    config.originals().get("name").cloned().unwrap_or_default()
}

pub fn own_keys() -> ConfigDef {
    let keys = [
        Key::string("redis.type").default("STREAM").one_of_ignoring_case(TYPES).high().doc("What a record becomes."),
        Key::string("redis.command").optional().recommend(COMMANDS).low().doc("The older form of `redis.type`. It takes precedence if it is set."),
        Key::string("redis.keyspace").default("${topic}").high().doc(
            "The key of a topic's collection, or the start of each record's key. Empty: only the record's key.",
        ),
        Key::string("redis.key").optional().low().doc("The older name of `redis.keyspace`. It takes precedence if it is set."),
        Key::string("redis.separator").default(":").doc("The separator between the keyspace and the record's key."),
        Key::long("redis.key.ttl").default(-1).between(-1, TTL_SECONDS_MAX).doc(
            "The seconds after a write at which the key expires. A record's header of this name takes precedence.",
        ),
        charset(),
        Key::string("redis.offset.namespace").default("").low().doc("A part of the keys that hold the offsets. Empty: the connector's name."),
        Key::int("redis.wait.replicas").default(0).at_least(0).doc("How many replicas must confirm a batch."),
        Key::long("redis.wait.timeout").default(1000).between(0, 86_400_000).doc(
            "How many milliseconds the task waits for the replicas before it retries. 0 is a minute.",
        ),
    ];
    keys.into_iter()
        .fold(ConfigDef::new(), ConfigDef::key)
        .without_effect(&["redis.multiexec"], "Every batch is a transaction.")
}

impl Class for RedisSink {
    fn plan(config: &Config) -> Result<(Server, Plan)> {
        let mut encoder = Encoder::new(config.string("redis.charset"))?;
        encoder.operation =
            Operation::named(config.string("redis.type"), config.optional_string("redis.command"))
                .ok_or_else(|| {
                    Error::config(format_args!("redis.command must be one of {}.", COMMANDS.join(", ")))
                })?;
        encoder.keyspace =
            config.optional_string("redis.key").unwrap_or(config.string("redis.keyspace")).to_owned();
        encoder.separator = config.string("redis.separator").to_owned();
        encoder.ttl_seconds = Some(config.integer("redis.key.ttl"));
        if encoder.keyspace.is_empty() && !encoder.operation.has_key_per_record() {
            return Err(Error::config("redis.keyspace must not be empty, because it names the collection."));
        }
        let offsets = OffsetKeys::Namespace(match config.string("redis.offset.namespace") {
            "" => connector_name(config),
            name => name.to_owned(),
        });
        let replicas = (
            config.integer("redis.wait.replicas"),
            keys::limit(keys::milliseconds(config, "redis.wait.timeout")),
        );
        Ok((Server::of_own(config)?, Plan { encoder, offsets, replicas, outage: Outage::tolerated_if(true) }))
    }
}

impl Class for CacheSink {
    fn plan(config: &Config) -> Result<(Server, Plan)> {
        let plan = Plan {
            encoder: Encoder::new(config.string("redis.charset"))?,
            offsets: OffsetKeys::Shared { connector: connector_name(config) },
            replicas: (0, Duration::ZERO),
            outage: Outage::tolerated_if(config.boolean("redis.auto.reconnect.enabled")),
        };
        Ok((Server::of_cache(config)?, plan))
    }
}

impl SinkConnector for RedisSink {
    const CLASS: &'static str = "com.redis.kafka.connect.RedisSinkConnector";
    const TASK_CLASS: &'static str = "com.redis.kafka.connect.sink.RedisSinkTask";
    type Task = Task<RedisSink>;

    fn config_def() -> ConfigDef {
        own_keys().embed("", &server::own_keys())
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        keys::errors(&Self::config_def(), Self::plan(config))
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        Client::test(Self::plan(config)?.0).await.map(Some)
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        Self::plan(config).map(|(server, _)| server.endpoint.tls_warnings()).unwrap_or_default()
    }

    async fn alter_offsets(config: &Config, offsets: &SinkOffsetChanges) -> Result<bool> {
        alter_offsets(Self::plan(config)?, offsets).await
    }
}

impl SinkConnector for CacheSink {
    const CLASS: &'static str = "com.github.jcustenborder.kafka.connect.redis.RedisSinkConnector";
    const TASK_CLASS: &'static str = "com.github.jcustenborder.kafka.connect.redis.RedisSinkTask";
    type Task = Task<CacheSink>;

    fn config_def() -> ConfigDef {
        server::cache_keys().key(charset())
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        keys::errors(&Self::config_def(), Self::plan(config))
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        Client::test(Self::plan(config)?.0).await.map(Some)
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        Self::plan(config).map(|(server, _)| server.endpoint.tls_warnings()).unwrap_or_default()
    }

    async fn alter_offsets(config: &Config, offsets: &SinkOffsetChanges) -> Result<bool> {
        alter_offsets(Self::plan(config)?, offsets).await
    }
}

async fn alter_offsets((server, plan): (Server, Plan), offsets: &SinkOffsetChanges) -> Result<bool> {
    let mut commands = Pipeline::new();
    for (partition, offset) in offsets {
        match offset {
            Some(next) => commands.add_command(plan.offsets.store(partition, *next, &[])),
            None => commands.cmd("DEL").arg(plan.offsets.key(partition)),
        };
    }
    Client::open(server).await?.ask_all(&commands, Duration::ZERO).await?;
    Ok(true)
}

pub struct Task<C>(Writer, PhantomData<C>);

impl<C: Class> SinkTask for Task<C> {
    async fn start(config: Config, context: SinkContext) -> Result<Task<C>> {
        let (server, mut plan) = C::plan(&config)?;
        plan.encoder.set_health(context.health());
        keys::note(server.endpoint.tls_warnings(), context.health());
        let tolerance = config.originals().get("errors.tolerance");
        let skips = tolerance.is_some_and(|tolerance| tolerance.trim().eq_ignore_ascii_case("all"));
        let topic = config.originals().get("errors.deadletterqueue.topic.name");
        let bad_records = match (skips, topic.is_some_and(|topic| !topic.trim().is_empty())) {
            (false, _) => BadRecords::Stop,
            (true, false) => BadRecords::Skip,
            (true, true) => BadRecords::DeadLetter,
        };
        Ok(Task(Writer::new(Client::open(server).await?, plan, context, bad_records), PhantomData))
    }

    async fn open(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        self.0.open(partitions).await
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        self.0.put(records).await
    }

    async fn flush(&mut self) -> Result<()> {
        self.0.refused.on_pre_commit();
        Ok(())
    }

    fn tick_interval(&self) -> Option<Duration> {
        (self.0.bad_records == BadRecords::DeadLetter).then_some(Duration::from_secs(1))
    }

    async fn tick(&mut self) -> Result<()> {
        self.0.store_refused().await
    }

    async fn close(&mut self, partitions: &[TopicPartition]) -> Result<()> {
        self.0.refused.close(partitions);
        Ok(())
    }
}
