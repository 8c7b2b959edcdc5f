//! Consumes from RabbitMQ queues. The task acknowledges a message only after Kafka has its record, so RabbitMQ delivers
//! everything else again after a crash.

use std::sync::Arc;
use std::time::SystemTime;

use bytes::BufMut;
use connect_api::{
    Acknowledgement, Config, ConfigDef, ConfigError, Data, Error, Header, Key, Properties, Record, Result,
    SourceConnector, SourceContext, SourceOffset, SourcePartition, SourceRecord, SourceTask, Str,
};
use tokio::time::{Instant, timeout_at};

use super::channel::{self, Channel, NOT_FOUND, Options};
use super::fields::{Reader, put_short_string};
use super::frames::{self, Command};
use super::properties::Decoder;
use crate::keys;
use crate::receipts::{Receipts, SEQUENCE};
use crate::wire::BATCH_BYTES_MAX;

/// The prefetch count that stands for 0. RabbitMQ's quorum queues use the same.
const PREFETCH_DEFAULT: u16 = 2000;

/// Writes the messages of queues to topics.
#[derive(Default)]
pub struct RabbitMqSource;

impl SourceConnector for RabbitMqSource {
    const CLASS: &'static str = "io.confluent.connect.rabbitmq.RabbitMQSourceConnector";
    const TASK_CLASS: &'static str = "io.confluent.connect.rabbitmq.RabbitMQSourceTask";
    type Task = Consumer;

    fn config_def() -> ConfigDef {
        own_keys().embed("", &channel::config_def())
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        keys::errors(&Self::config_def(), queues(config).and(Options::new(config, "")))
    }

    fn supports_exactly_once(_: &Config) -> Option<bool> {
        Some(false)
    }

    async fn task_configs(&mut self, config: &Config, tasks_max: usize) -> Result<Vec<Properties>> {
        let is_shared = config.string("rabbitmq.queue.consumer.mode").eq_ignore_ascii_case("shared");
        Ok(keys::divide(config, "rabbitmq.queue", tasks_max, |_| is_shared))
    }
}

pub fn own_keys() -> ConfigDef {
    let mode = Key::string("rabbitmq.queue.consumer.mode").one_of_ignoring_case(&["dedicated", "shared"]);
    ConfigDef::new()
        .key(Key::list("rabbitmq.queue").items(&[], false).high().doc("The queues. They must exist."))
        .key(Key::string("kafka.topic").default("").high().doc("The topic for the queues that the map does not name."))
        .key(Key::string("rabbitmq.queue.topic.map").default("").doc("A JSON object that names a topic for a queue."))
        .key(mode.default("dedicated").doc(
            "`dedicated` gives each queue to one task, which keeps its order. `shared` gives it to every task.",
        ))
        .key(Key::int("rabbitmq.prefetch.count").default(0).between(0, 65_535).doc(
            "The most messages of a queue that a task has not acknowledged. 0 is 2000.",
        ))
        .key(Key::boolean("rabbitmq.prefetch.global").default(false).low().doc(
            "Whether that limit counts a task's queues together.",
        ))
        .key(Key::int("batch.size").default(1024).at_least(1).low().doc("The most messages in one poll."))
        .without_effect(&["backoff.time.ms"], "A poll ends as soon as a message comes.")
        .without_effect(&["rabbitmq.max.queue.per.task"], "The queues are dealt out evenly to `tasks.max` tasks.")
}

/// A queue's consumer tag is its index.
struct Queue {
    name: String,
    topic: Arc<str>,
    partition: SourcePartition,
    consume: Command,
}

fn queues(config: &Config) -> Result<Vec<Queue>> {
    let topics = keys::string_map(config, "rabbitmq.queue.topic.map")?;
    let queue = |(index, name): (usize, &String)| {
        let topic = topics.get(name).map_or(config.string("kafka.topic"), String::as_str);
        if topic.is_empty() {
            return Err(Error::config(format_args!("The queue {name:?} has no topic. Set kafka.topic.")));
        }
        let mut arguments = vec![0, 0];
        put_short_string(&mut arguments, "A name in rabbitmq.queue", name)?;
        put_short_string(&mut arguments, "The consumer tag", &index.to_string())?;
        // No flags, and an empty table.
        arguments.put_bytes(0, 5);
        let (partition, consume) =
            (SourcePartition::new([("queue", name.as_str())]), Command::new(frames::CONSUME, arguments));
        Ok(Queue { name: name.clone(), topic: topic.into(), partition, consume })
    };
    config.list("rabbitmq.queue").iter().enumerate().map(queue).collect()
}

pub struct Consumer {
    options: Options,
    channel: Option<Channel>,
    queues: Vec<Queue>,
    prefetch: Command,
    /// How many subscriptions the server has not confirmed, and when they are overdue.
    unconfirmed: (usize, Instant),
    /// The delivery tags.
    receipts: Receipts<u64>,
    decoder: Decoder,
    batch_size: usize,
}

impl SourceTask for Consumer {
    const WANTS_ACKNOWLEDGEMENTS: bool = true;

    async fn start(config: Config, context: SourceContext) -> Result<Consumer> {
        let count = Some(config.integer("rabbitmq.prefetch.count") as u16).filter(|count| *count > 0);
        let mut prefetch = vec![0; 4];
        prefetch.put_u16(count.unwrap_or(PREFETCH_DEFAULT));
        prefetch.put_u8((count.is_some() && config.boolean("rabbitmq.prefetch.global")).into());
        let mut task = Consumer {
            options: Options::new(&config, &format!("{}-{}", context.connector, context.task))?,
            channel: None,
            queues: queues(&config)?,
            prefetch: Command::new(frames::QOS, prefetch),
            unconfirmed: (0, Instant::now()),
            receipts: Receipts::new(),
            decoder: Decoder::new(),
            batch_size: config.integer("batch.size") as usize,
        };
        task.channel = Some(task.subscribe().await?);
        Ok(task)
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        let outcome = self.read().await;
        self.options.outage.judge(outcome)
    }

    fn acknowledged(&mut self, acknowledgement: Acknowledgement<'_>) {
        self.receipts.settle(acknowledgement);
        let last = std::iter::from_fn(|| self.receipts.pop()).last();
        if let (Some(tag), Some(channel)) = (last, &self.channel) {
            // The flag acknowledges all earlier tags too.
            channel.send(&Command::new(frames::ACK, [&tag.to_be_bytes()[..], &[1]].concat()));
        }
    }

    async fn stop(&mut self) {
        if let Some(channel) = self.channel.take() {
            channel.close().await;
        }
    }
}

impl Consumer {
    /// It does not wait for the confirmations, because the first queue's messages may come before the second's.
    async fn subscribe(&mut self) -> Result<Channel> {
        let channel = self.options.connect(&self.prefetch).await?;
        self.queues.iter().for_each(|queue| channel.send(&queue.consume));
        self.unconfirmed = (self.queues.len(), Instant::now() + self.options.answer_time_max);
        self.receipts.forget();
        Ok(channel)
    }

    /// The channel stays in the task, because a stop drops this future and then acknowledges the last records.
    async fn read(&mut self) -> Result<Vec<SourceRecord>> {
        if self.channel.is_none() {
            self.channel = Some(self.subscribe().await?);
        }
        self.batch().await.map_err(|error| {
            let advice = match self.channel.take().map(|channel| channel.close_code) {
                Some(NOT_FOUND) => ". Make the queue, or correct rabbitmq.queue",
                _ => "",
            };
            Error::new(error.kind(), format_args!("Cannot read from RabbitMQ: {error}{advice}"))
        })
    }

    /// Waits for a message, and then takes those that have arrived.
    async fn batch(&mut self) -> Result<Vec<SourceRecord>> {
        let (mut batch, mut until, mut bytes) = (Vec::new(), Instant::now() + self.receipts.poll_time(), 0);
        while batch.len() < self.batch_size && bytes < BATCH_BYTES_MAX {
            let Some(channel) = &mut self.channel else { break };
            let Ok(command) = timeout_at(until, channel.next()).await else { break };
            let command = command?;
            match command.method {
                frames::DELIVER => {
                    bytes += command.body.len() + command.properties.len();
                    batch.push(self.record(command)?);
                    until = until.min(Instant::now());
                }
                frames::CONSUME_OK => self.unconfirmed.0 = self.unconfirmed.0.saturating_sub(1),
                frames::CANCEL => {
                    let name = &self.queue(&Reader(command.arguments).short_string()?)?.name;
                    return Err(Error::retriable(format_args!(
                        "the server has cancelled the consumer of {name:?}"
                    )));
                }
                _ => {}
            }
        }
        if batch.is_empty() && self.unconfirmed.0 > 0 && self.unconfirmed.1 < Instant::now() {
            return Err(Error::retriable("the server has not answered the subscription"));
        }
        Ok(batch)
    }

    fn queue(&self, consumer_tag: &str) -> Result<&Queue> {
        let queue = consumer_tag.parse().ok().and_then(|index: usize| self.queues.get(index));
        queue.ok_or_else(|| Error::failed("the server names an unknown consumer"))
    }

    fn record(&mut self, delivery: Command) -> Result<SourceRecord> {
        let mut arguments = Reader(delivery.arguments);
        let (consumer_tag, tag) = (arguments.short_string()?, arguments.u64()?);
        let number = self.receipts.add(tag);
        let queue = self.queue(&consumer_tag)?;
        let header = |name, data: Data| Header::new(Str::from_static(name), data);
        let mut record = Record::new(Arc::clone(&queue.topic), delivery.body);
        record.headers.push(header("rabbitmq.consumer.tag", consumer_tag.into()));
        self.decoder.decode(delivery.properties, &mut record.headers)?;
        record.headers.extend([
            header("rabbitmq.delivery.tag", (tag as i64).into()),
            header("rabbitmq.redeliver", (arguments.u8()? & 1 == 1).into()),
            header("rabbitmq.exchange", arguments.short_string()?.into()),
            header("rabbitmq.routing.key", arguments.short_string()?.into()),
        ]);
        record.key = record.header("rabbitmq.message.id").cloned().unwrap_or_default();
        // Some publishers write milliseconds in place of seconds, and Kafka refuses a time in the future.
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
        let sent = record.header("rabbitmq.timestamp").and_then(|time| time.value.as_millis());
        record.timestamp = sent.filter(|time| (1..=now).contains(time));
        Ok(record.at(&queue.partition, SourceOffset::number(SEQUENCE, number)))
    }
}
