//! Publishes records to a RabbitMQ exchange, one batch at a time. `put` returns when RabbitMQ has confirmed each message.
//! A message that reaches no queue, or that RabbitMQ refuses, is reported.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use connect_api::{
    Config, ConfigDef, ConfigError, Error, Key, Result, SinkConnector, SinkContext, SinkRecord, SinkTask,
    TopicPartition,
};

use super::channel::{self, Channel, Options, PRECONDITION_FAILED};
use super::fields::{Reader, put_short_string};
use super::frames::{self, Command};
use super::message::Encoder;
use crate::keys;
use crate::progress::Progress;
use crate::wire::BATCH_BYTES_MAX;

/// Publishes each record's value as a message.
#[derive(Default)]
pub struct RabbitMqSink;

impl SinkConnector for RabbitMqSink {
    const CLASS: &'static str = "io.confluent.connect.rabbitmq.sink.RabbitMQSinkConnector";
    const TASK_CLASS: &'static str = "io.confluent.connect.rabbitmq.sink.RabbitMQSinkTask";
    type Task = Publisher;

    fn config_def() -> ConfigDef {
        own_keys().embed("", &channel::config_def())
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        keys::errors(&Self::config_def(), Encoder::new(config).and(Options::new(config, "")))
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        let setup = match config.optional_string("rabbitmq.exchange").unwrap_or_default() {
            "" => Command::new(frames::CONFIRM_SELECT, vec![0]),
            exchange => look_up(exchange)?,
        };
        Options::new(config, "connection-test")?.connect(&setup).await?.close().await;
        Ok(Some("RabbitMQ accepts the connection, and has the exchange.".to_owned()))
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        let mut warnings: Vec<_> =
            Options::new(config, "").into_iter().flat_map(|options| options.tls_warnings()).collect();
        // A transform may give a record any topic.
        if !config.is_set("transforms") {
            warnings.extend(keys::unmatched(config, "rabbitmq.topic.queue.map", "topics"));
        }
        warnings
    }
}

/// A passive declaration, which fails if the exchange is missing and never creates it.
fn look_up(exchange: &str) -> Result<Command> {
    let mut arguments = vec![0, 0];
    put_short_string(&mut arguments, "rabbitmq.exchange", exchange)?;
    // No type, the bit `passive`, and an empty table.
    arguments.extend([0, 1, 0, 0, 0, 0]);
    Ok(Command::new(frames::EXCHANGE_DECLARE, arguments))
}

pub fn own_keys() -> ConfigDef {
    let flag = |name, doc| Key::boolean(name).default(false).low().doc(doc);
    let number = |name, default: i64, doc| Key::int(name).default(default).at_least(0).low().doc(doc);
    let mode = Key::string("rabbitmq.delivery.mode").one_of_ignoring_case(&["PERSISTENT", "TRANSIENT"]);
    let keys = [
        Key::string("rabbitmq.exchange").optional().high().doc("The exchange. Empty is the default exchange."),
        Key::string("rabbitmq.routing.key").optional().high().doc("The routing key."),
        Key::string("rabbitmq.topic.queue.map").default("").doc(
            "A JSON object that names a queue for a topic. Other topics need the exchange and the routing key.",
        ),
        mode.high().doc("`PERSISTENT` or `TRANSIENT`. RabbitMQ loses transient messages when it restarts."),
        flag("rabbitmq.forward.kafka.key", "Whether the record's key becomes the correlation id."),
        flag("rabbitmq.forward.kafka.metadata", "Whether a message gets the headers `KAFKA_TOPIC`, `KAFKA_PARTITION` and `KAFKA_OFFSET`."),
        flag("rabbitmq.forward.kafka.headers", "Whether a message gets the record's headers."),
        number("rabbitmq.publish.max.batch.size", 100, "The most messages that wait for their confirmation. 0 is 1."),
        number("rabbitmq.publish.ack.timeout", 10_000, "The timeout for a confirmation in milliseconds. 0 is a minute."),
        number("rabbitmq.publish.max.retries", 1, "How often a message is sent again after a `nack`, before it is reported."),
    ];
    keys.into_iter().fold(ConfigDef::new(), ConfigDef::key)
}

enum Outcome {
    Confirmed,
    /// A queue is full or has failed.
    Nacked,
    /// Sending it again would not help.
    Refused(Error),
}

struct Sent {
    record: SinkRecord,
    message: Command,
    tag: u64,
    /// Why the server has sent the message back. Its confirmation follows.
    returned: Option<Error>,
    outcome: Option<Outcome>,
}

/// A channel and the messages that it has published and not settled.
struct Link {
    channel: Channel,
    last_tag: u64,
    flight: VecDeque<Sent>,
}

pub struct Publisher {
    options: Options,
    link: Option<Link>,
    encoder: Encoder,
    context: SinkContext,
    progress: Progress,
    batch_size: usize,
    confirm_time_max: Duration,
    retries_max: i64,
    /// How often RabbitMQ has answered with `nack`, for each partition and offset of the worker's batch.
    nacks: BTreeMap<(TopicPartition, i64), i64>,
    /// RabbitMQ has closed the channel over one of several messages, so they are sent singly to find it.
    seeks_culprit: bool,
}

impl SinkTask for Publisher {
    async fn start(config: Config, context: SinkContext) -> Result<Publisher> {
        let options = Options::new(&config, &format!("{}-{}", context.connector, context.task))?;
        keys::note(options.tls_warnings(), context.health());
        Ok(Publisher {
            encoder: Encoder::new(&config)?,
            link: Some(Link::open(&options).await?),
            options,
            context,
            progress: Progress::default(),
            batch_size: config.integer("rabbitmq.publish.max.batch.size").max(1) as usize,
            confirm_time_max: keys::limit(keys::milliseconds(&config, "rabbitmq.publish.ack.timeout")),
            retries_max: config.integer("rabbitmq.publish.max.retries"),
            nacks: BTreeMap::new(),
            seeks_culprit: false,
        })
    }

    async fn put(&mut self, records: &[SinkRecord]) -> Result<()> {
        self.write(records).await.map_err(|error| error.context("Cannot publish to RabbitMQ"))?;
        self.progress.clear();
        self.nacks.clear();
        self.seeks_culprit = false;
        Ok(())
    }

    async fn stop(&mut self) {
        if let Some(link) = self.link.take() {
            link.channel.close().await;
        }
    }
}

impl Publisher {
    async fn write(&mut self, records: &[SinkRecord]) -> Result<()> {
        let mut rest = records;
        loop {
            let mut link = match self.link.take() {
                Some(link) => link,
                None => {
                    let opened = Link::open(&self.options).await;
                    self.options.outage.judge(opened)?
                }
            };
            if link.flight.is_empty() {
                rest = &rest[rest.iter().take_while(|record| self.progress.has_passed(record)).count()..];
                self.send_batch(&mut link, rest);
            }
            if link.flight.is_empty() {
                self.link = Some(link);
                return Ok(());
            }
            self.finish_batch(link).await?;
        }
    }

    fn send_batch(&self, link: &mut Link, records: &[SinkRecord]) {
        let (count, mut bytes) = (if self.seeks_culprit { 1 } else { self.batch_size }, 0);
        for record in records.iter().filter(|record| !self.progress.has_passed(record)).take(count) {
            let (message, outcome) =
                match self.encoder.message(record, link.channel.frame_max, self.context.health()) {
                    Ok(message) => {
                        link.channel.send(&message);
                        link.last_tag += 1;
                        (message, None)
                    }
                    Err(error) => (Command::default(), Some(Outcome::Refused(error))),
                };
            bytes += message.body.len();
            link.flight.push_back(Sent {
                record: record.clone(),
                message,
                tag: link.last_tag,
                returned: None,
                outcome,
            });
            if bytes >= BATCH_BYTES_MAX {
                break;
            }
        }
    }

    /// Waits for the confirmations, and keeps the link if it is still good.
    async fn finish_batch(&mut self, mut link: Link) -> Result<()> {
        let waited = link.wait(self.confirm_time_max).await;
        if let (Ok(false), Some(reason)) = (&waited, link.channel.blocked.clone()) {
            // The messages wait in the connection. A new one would be blocked too, and would double them.
            self.link = Some(link);
            return Err(Error::retriable(format_args!("the server blocks all publishers: {reason}")));
        }
        let limit = self.confirm_time_max.as_millis();
        let error = match waited {
            Ok(true) => {
                let settled = self.settle(std::mem::take(&mut link.flight));
                self.link = Some(link);
                return settled;
            }
            Ok(false) => Error::retriable(format_args!("waited {limit} ms for a confirmation")),
            Err(error) => error,
        };
        if link.channel.close_code != PRECONDITION_FAILED {
            self.settle(link.flight)?;
            return self.options.outage.judge(Err(error));
        }
        if let (1, Some(only)) = (link.flight.len(), link.flight.front_mut()) {
            only.outcome = Some(Outcome::Refused(Error::data(error)));
        }
        self.seeks_culprit = true;
        self.settle(link.flight)
    }

    /// Passes the records up to the first that must be sent again. The later ones follow it, which keeps their order.
    fn settle(&mut self, flight: VecDeque<Sent>) -> Result<()> {
        let nacked = "the server has not accepted a message. A queue is full or has failed";
        let place = |record: &SinkRecord| (record.origin.partition.clone(), record.origin.offset);
        for sent in flight.iter().filter(|sent| matches!(sent.outcome, Some(Outcome::Nacked))) {
            *self.nacks.entry(place(&sent.record)).or_default() += 1;
        }
        for Sent { record, outcome, .. } in flight {
            match outcome {
                None => break,
                Some(Outcome::Confirmed) => {}
                Some(Outcome::Nacked) if self.nacks.get(&place(&record)) <= Some(&self.retries_max) => {
                    return Err(Error::retriable(nacked));
                }
                Some(Outcome::Nacked) => self.context.report(&record, Error::data(nacked))?,
                Some(Outcome::Refused(error)) => self.context.report(&record, error)?,
            }
            self.progress.pass(&record);
        }
        Ok(())
    }
}

impl Link {
    async fn open(options: &Options) -> Result<Link> {
        let channel = options.connect(&Command::new(frames::CONFIRM_SELECT, vec![0])).await?;
        Ok(Link { channel, last_tag: 0, flight: VecDeque::new() })
    }

    /// Returns true when every message has an outcome, and false when the server has said nothing for `limit`.
    async fn wait(&mut self, limit: Duration) -> Result<bool> {
        while self.flight.iter().any(|sent| sent.outcome.is_none()) {
            let Ok(command) = tokio::time::timeout(limit, self.channel.next()).await else {
                return Ok(false);
            };
            let command = command?;
            match command.method {
                frames::ACK | frames::NACK => self.on_confirmation(command)?,
                frames::RETURN => self.on_return(command)?,
                _ => {}
            }
        }
        Ok(true)
    }

    fn on_confirmation(&mut self, command: Command) -> Result<()> {
        let mut arguments = Reader(command.arguments);
        let (tag, is_multiple) = (arguments.u64()?, arguments.u8()? & 1 == 1);
        let is_meant = |sent: &&mut Sent| sent.tag == tag || (is_multiple && sent.tag < tag);
        for sent in self.flight.iter_mut().filter(|sent| sent.outcome.is_none()).filter(is_meant) {
            sent.outcome = Some(match sent.returned.take() {
                Some(error) => Outcome::Refused(error),
                None if command.method == frames::ACK => Outcome::Confirmed,
                None => Outcome::Nacked,
            });
        }
        Ok(())
    }

    /// A returned message has no tag, so its route and its content tell which one it is.
    fn on_return(&mut self, returned: Command) -> Result<()> {
        let mut arguments = Reader(returned.arguments);
        let (_, reason, route) = (arguments.u16()?, arguments.short_string()?, arguments.0.clone());
        let (exchange, key) = (arguments.short_string()?, arguments.short_string()?);
        let is_open = |sent: &&mut Sent| sent.outcome.is_none() && sent.returned.is_none();
        let is_alike = |sent: &&mut Sent| {
            sent.message.body == returned.body
                && sent.message.arguments.get(2..2 + route.len()) == Some(&route[..])
        };
        // The server may have added a header.
        let alike = self.flight.iter_mut().filter(is_open).filter(is_alike);
        let sent = alike.min_by_key(|sent| sent.message.properties != returned.properties);
        sent.ok_or_else(|| Error::failed("the server has returned an unknown message"))?.returned = Some(
            Error::data(format_args!(
                "the exchange {exchange:?} has no queue for the routing key {key:?} ({reason}). Bind a queue to it"
            )),
        );
        Ok(())
    }
}
