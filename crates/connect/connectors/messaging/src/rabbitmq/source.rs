//! Consumes from RabbitMQ queues. The task acknowledges a message only after Kafka has its record, so RabbitMQ delivers
//! everything else again after a crash.
//!
//! A quorum queue drops a message that has come back too often, by default 20 times. Each end of a channel gives back
//! all messages that are not acknowledged. So the task must not fail or connect again in a loop while it holds messages.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::SystemTime;

use bytes::BufMut;
use connect_api::{
    Acknowledgement, Config, ConfigDef, ConfigError, Data, Error, Header, Health, Key, Properties, Record,
    Result, Schema, SourceConnector, SourceContext, SourceRecord, SourceTask, Str,
};
use tokio::time::{Instant, timeout_at};

use super::channel::{self, Channel, NOT_FOUND, Options, PRECONDITION_FAILED};
use super::fields::Reader;
use super::frames::{self, Command};
use super::properties::Decoder;
use super::queue::{Delivery, Queue, STREAM_OFFSET};
use crate::keys;
use crate::net::within;
use crate::receipts::Receipts;
use crate::wire::BATCH_BYTES_MAX;

/// The prefetch count that stands for 0. RabbitMQ's quorum queues use the same.
const PREFETCH_DEFAULT: u16 = 2000;
/// A message that has come back this often gets no further automatic restart. AMQP does not tell a queue's delivery
/// limit, so this must be below the small limits that people set.
const RETURNS_MAX: i64 = 2;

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
        keys::errors(&Self::config_def(), Queue::all_of(config).and(Options::new(config, "")))
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        let options = Options::new(config, "connection-test")?;
        let mut channel = options.connect(&Command::new(frames::QOS, vec![0; 7])).await?;
        let found = look_up(&Queue::all_of(config)?, &mut channel, &options).await;
        channel.close().await;
        found.map(|()| Some("RabbitMQ accepts the connection, and has the queues.".to_owned()))
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        let mut warnings = keys::unmatched(config, "rabbitmq.queue.topic.map", "rabbitmq.queue");
        warnings.extend(Options::new(config, "").into_iter().flat_map(|options| options.tls_warnings()));
        warnings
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
        .without_effect(&["rabbitmq.max.queue.per.task"], "The queues are distributed evenly among `tasks.max` tasks.")
}

pub struct Consumer {
    options: Options,
    channel: Option<Channel>,
    /// A queue's consumer tag is its index.
    queues: Vec<Queue>,
    prefetch: Command,
    /// The queues whose subscriptions the server has not confirmed, in the order of the requests.
    unconfirmed: VecDeque<usize>,
    /// When the confirmations and the first messages are overdue. `None` after that was checked.
    answers_due: Option<Instant>,
    /// The delivery tags.
    receipts: Receipts<u64>,
    /// The tag of the last message that has come back `RETURNS_MAX` times and is not acknowledged.
    last_at_risk: Option<u64>,
    decoder: Decoder,
    batch_size: usize,
    health: Health,
}

impl SourceTask for Consumer {
    const WANTS_ACKNOWLEDGEMENTS: bool = true;

    async fn start(config: Config, context: SourceContext) -> Result<Consumer> {
        let count = Some(config.integer("rabbitmq.prefetch.count") as u16).filter(|count| *count > 0);
        let mut prefetch = vec![0; 4];
        prefetch.put_u16(count.unwrap_or(PREFETCH_DEFAULT));
        prefetch.put_u8((count.is_some() && config.boolean("rabbitmq.prefetch.global")).into());
        let mut queues = Queue::all_of(&config)?;
        for queue in &mut queues {
            if let Some(stored) = context.offsets.get(&queue.partition).await? {
                queue.resume(&stored);
            }
        }
        let mut task = Consumer {
            options: Options::new(&config, &format!("{}-{}", context.connector, context.task))?,
            channel: None,
            queues,
            prefetch: Command::new(frames::QOS, prefetch),
            unconfirmed: VecDeque::new(),
            answers_due: None,
            receipts: Receipts::new(),
            last_at_risk: None,
            decoder: Decoder::new(),
            batch_size: config.integer("batch.size") as usize,
            health: context.health().clone(),
        };
        keys::note(task.options.tls_warnings(), &task.health);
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
            if self.last_at_risk.take_if(|at_risk| *at_risk <= tag).is_some() {
                self.health.allow_restart();
            }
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
        let mut channel = self.options.connect(&self.prefetch).await?;
        // A missing queue closes the channel. That must happen before another queue has delivered messages.
        if self.queues.len() > 1 {
            look_up(&self.queues, &mut channel, &self.options).await?;
        }
        // So does a refused position, and streams count no deliveries.
        let mut order: Vec<usize> = (0..self.queues.len()).collect();
        order.sort_by_key(|index| !self.queues[*index].is_stream());
        for index in &order {
            channel.send(&self.queues[*index].subscribe(*index)?);
        }
        self.unconfirmed = order.into();
        self.answers_due = Some(Instant::now() + self.options.answer_time_max);
        self.receipts.forget();
        Ok(channel)
    }

    /// The channel stays in the task, because a stop drops this future and then acknowledges the last records.
    async fn read(&mut self) -> Result<Vec<SourceRecord>> {
        if self.channel.is_none() {
            self.channel = Some(self.subscribe().await?);
        }
        match self.batch().await {
            Ok(batch) => {
                self.queues.iter_mut().for_each(Queue::on_batch_returned);
                Ok(batch)
            }
            Err(error) => self.on_error(&error).map(|()| Vec::new()),
        }
    }

    /// The next poll subscribes again.
    fn disconnect(&mut self) -> Option<Channel> {
        self.last_at_risk = None;
        self.health.allow_restart();
        self.channel.take()
    }

    /// Returns `Ok` if the error only tells that a queue is no stream.
    fn on_error(&mut self, error: &Error) -> Result<()> {
        let Some(channel) = self.disconnect() else { return Err(error.clone()) };
        if channel.close_code == PRECONDITION_FAILED
            && error.message().contains(STREAM_OFFSET)
            && let Some(index) = self.unconfirmed.front()
            && self.queues[*index].is_stream()
        {
            self.queues[*index].on_position_refused();
            return Ok(());
        }
        let error = explain(error, &channel);
        let is_unreadable = channel.close_code == 0 && !error.is_retriable();
        let has_delivered =
            |(index, queue): (usize, &Queue)| !queue.is_stream() && !self.unconfirmed.contains(&index);
        let is_partly_refused = channel.has_refused()
            && !self.unconfirmed.is_empty()
            && self.queues.iter().enumerate().any(has_delivered);
        if is_unreadable || is_partly_refused {
            let advice = "Each attempt counts against the delivery limit of quorum queues. Remove the cause, and restart the task";
            return Err(Error::failed(format_args!("{error}. {advice}")).permanent());
        }
        Err(error)
    }

    /// Waits for a message, and then takes those that have arrived.
    async fn batch(&mut self) -> Result<Vec<SourceRecord>> {
        let mut batch = Vec::new();
        let mut until = Instant::now() + self.receipts.poll_time();
        let mut bytes = 0;
        while batch.len() < self.batch_size && bytes < BATCH_BYTES_MAX {
            let Some(channel) = &mut self.channel else { return Ok(batch) };
            let Ok(command) = timeout_at(until, channel.next()).await else { break };
            let command = command?;
            match command.method {
                frames::DELIVER => {
                    bytes += command.body.len() + command.properties.len();
                    batch.extend(self.on_message(command)?);
                    until = until.min(Instant::now());
                }
                frames::CONSUME_OK => {
                    if let Some(index) = self.unconfirmed.pop_front() {
                        self.queues[index].on_subscribed(&self.health);
                    }
                }
                frames::DECLARE_OK => self.on_counted(Reader(command.arguments))?,
                frames::CANCEL => {
                    let index = self.index_of(&Reader(command.arguments).short_string()?)?;
                    let name = &self.queues[index].name;
                    return Err(Error::retriable(format_args!(
                        "the server has cancelled the consumer of {name:?}"
                    )));
                }
                _ => {}
            }
        }
        if batch.is_empty() && self.answers_due.take_if(|due| *due < Instant::now()).is_some() {
            self.check_answers()?;
        }
        Ok(batch)
    }

    fn check_answers(&self) -> Result<()> {
        if !self.unconfirmed.is_empty() {
            return Err(Error::retriable("the server has not acknowledged the subscription"));
        }
        for queue in &self.queues {
            if queue.check_silence(&self.health)
                && let Some(channel) = &self.channel
            {
                channel.send(&queue.look_up()?);
            }
        }
        Ok(())
    }

    fn on_counted(&mut self, mut answer: Reader) -> Result<()> {
        let name = answer.short_string()?;
        let messages = answer.u32()?;
        let queue = self.queues.iter_mut().find(|queue| queue.name == *name);
        if queue.is_some_and(|queue| queue.on_counted(messages)) {
            self.disconnect();
        }
        Ok(())
    }

    fn index_of(&self, consumer_tag: &str) -> Result<usize> {
        let index = consumer_tag.parse().ok().filter(|index| *index < self.queues.len());
        index.ok_or_else(|| Error::failed("the server names an unknown consumer"))
    }

    fn on_message(&mut self, delivery: Command) -> Result<Option<SourceRecord>> {
        let mut arguments = Reader(delivery.arguments);
        let consumer_tag = arguments.short_string()?;
        let tag = arguments.u64()?;
        let is_redelivered = arguments.u8()? & 1 == 1;
        let index = self.index_of(&consumer_tag)?;
        let header = |name, data: Data| Header::new(Str::from_static(name), data);
        let mut record = Record::new(Arc::clone(&self.queues[index].topic), delivery.body.clone());
        record.headers.push(header("rabbitmq.consumer.tag", consumer_tag.into()));
        self.decoder.decode(delivery.properties, &mut record.headers)?;
        record.headers.extend([
            header("rabbitmq.delivery.tag", (tag as i64).into()),
            header("rabbitmq.redeliver", is_redelivered.into()),
            header("rabbitmq.exchange", arguments.short_string()?.into()),
            header("rabbitmq.routing.key", arguments.short_data(Schema::of)?),
        ]);
        set_key_and_time(&mut record);
        let number_in = |name| record.header(name).and_then(|header| header.value.as_i64());
        if is_redelivered
            && let Some(returns @ RETURNS_MAX..) = number_in("rabbitmq.headers.x-delivery-count")
        {
            self.on_message_at_risk(index, tag, returns);
        }
        let queue = &mut self.queues[index];
        let stream_offset = || number_in("rabbitmq.headers.x-stream-offset");
        Ok(match queue.on_message(stream_offset, &delivery.body, &self.health) {
            Delivery::New => Some(record.at(&queue.partition, queue.offset(self.receipts.add(tag)))),
            Delivery::Repeated => {
                Some(SourceRecord::offset_only(&queue.partition, queue.offset(self.receipts.add(tag))))
            }
            Delivery::Misplaced => {
                self.disconnect();
                None
            }
        })
    }

    fn on_message_at_risk(&mut self, queue: usize, tag: u64, returns: i64) {
        if self.last_at_risk.replace(tag).is_none() {
            self.health.forbid_restart(format_args!(
                "A message of the queue {:?} has come back {returns} times, and RabbitMQ drops it at the queue's \
                 delivery limit, by default 20. Each restart counts, so remove the cause before you restart the task",
                self.queues[queue].name
            ));
        }
    }
}

fn set_key_and_time(record: &mut Record) {
    record.key = record.header("rabbitmq.message.id").cloned().unwrap_or_default();
    // Some publishers write milliseconds in place of seconds, and Kafka refuses a time in the future.
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
    let sent = record.header("rabbitmq.timestamp").and_then(|time| time.value.as_millis());
    record.timestamp = sent.filter(|time| (1..=now).contains(time));
}

/// Fails if a queue is missing.
async fn look_up(queues: &[Queue], channel: &mut Channel, options: &Options) -> Result<()> {
    for queue in queues {
        let request = queue.look_up()?;
        let answer = within(options.answer_time_max, "a queue's state", channel.ask(&request)).await;
        answer.map_err(|error| explain(&error, channel))?;
    }
    Ok(())
}

fn explain(error: &Error, channel: &Channel) -> Error {
    let advice = match channel.close_code {
        NOT_FOUND => ". Make the queue, or correct rabbitmq.queue",
        _ => "",
    };
    Error::new(error.kind(), format_args!("Cannot read from RabbitMQ: {error}{advice}"))
}
