//! One queue of the source, and where the source resumes if the queue is a stream.
//!
//! A stream keeps no position for a consumer, so the source offset holds it. AMQP does not tell a queue's type, and
//! other queues refuse a subscription with a position. So a queue counts as a stream once it behaves like one:
//!
//! ```text
//! Undecided -> Stream   a message has a stream offset, or the queue has messages and delivers none
//! Undecided -> Plain    a message has no stream offset
//! Stream    -> Plain    the server refuses the position
//! ```

use std::sync::Arc;

use bytes::BufMut;
use connect_api::{Config, Error, Health, Map, Result, SourceOffset, SourcePartition, Value};

use super::fields::{put_short_string, put_table};
use super::frames::{self, Command};
use crate::keys;
use crate::receipts::SEQUENCE;

/// The argument of a subscription, and the header of a message.
pub const STREAM_OFFSET: &str = "x-stream-offset";
const OFFSET: &str = "stream.offset";
const CHECKSUM: &str = "stream.checksum";

/// A place in a stream.
#[derive(Clone, Copy, PartialEq)]
enum Place {
    First,
    /// For an offset without a position. It covers an upgrade, and does not copy the whole stream again.
    TenMinutesAgo,
    /// This message is read again. Another body at its offset shows that the stream was created again.
    /// A user who sets the offset gives no checksum.
    After {
        offset: i64,
        checksum: Option<i64>,
    },
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Undecided,
    Plain,
    Stream,
}

/// What becomes of a message.
#[derive(Debug, PartialEq)]
pub enum Delivery {
    New,
    /// Kafka has it already.
    Repeated,
    /// The subscription is at a wrong place, and must be made again.
    Misplaced,
}

pub struct Queue {
    pub name: String,
    pub topic: Arc<str>,
    pub partition: SourcePartition,
    kind: Kind,
    /// After the last message that the worker has got.
    start: Place,
    /// After the last message that has arrived. An error drops the messages since `start`.
    latest: Place,
    has_delivered: bool,
}

impl Queue {
    pub fn all_of(config: &Config) -> Result<Vec<Queue>> {
        let topics = keys::string_map(config, "rabbitmq.queue.topic.map")?;
        let mut queues = Vec::new();
        for name in config.list("rabbitmq.queue") {
            let topic = topics.get(name).map_or(config.string("kafka.topic"), String::as_str);
            if topic.is_empty() {
                return Err(Error::config(format_args!("The queue {name:?} has no topic. Set kafka.topic.")));
            }
            let queue = Queue {
                name: name.clone(),
                topic: topic.into(),
                partition: SourcePartition::new([("queue", name.as_str())]),
                kind: Kind::Undecided,
                start: Place::First,
                latest: Place::First,
                has_delivered: false,
            };
            // Refuses a name that is too long.
            queue.look_up()?;
            queues.push(queue);
        }
        Ok(queues)
    }

    pub fn resume(&mut self, stored: &SourceOffset) {
        self.start = match stored.get_i64(OFFSET) {
            Some(offset @ 0..) => Place::After { offset, checksum: stored.get_i64(CHECKSUM) },
            _ => Place::TenMinutesAgo,
        };
        self.latest = self.start;
        if self.start != Place::TenMinutesAgo {
            self.kind = Kind::Stream;
        }
    }

    pub fn is_stream(&self) -> bool {
        self.kind == Kind::Stream
    }

    /// A passive declaration. Its answer has the number of messages.
    pub fn look_up(&self) -> Result<Command> {
        let mut arguments = self.arguments()?;
        arguments.put_u8(1);
        put_table(&mut arguments, &Map::new())?;
        Ok(Command::new(frames::DECLARE, arguments))
    }

    /// The request for a new subscription.
    pub fn subscribe(&mut self, consumer_tag: usize) -> Result<Command> {
        self.latest = self.start;
        self.has_delivered = false;
        let mut options = Map::new();
        if self.is_stream() {
            let position = match self.start {
                Place::First => Value::from("first"),
                Place::TenMinutesAgo => Value::from("10m"),
                Place::After { offset, .. } => Value::Int64(offset),
            };
            options.put(STREAM_OFFSET, position);
        }
        let mut arguments = self.arguments()?;
        put_short_string(&mut arguments, "The consumer tag", &consumer_tag.to_string())?;
        arguments.put_u8(0);
        put_table(&mut arguments, &options)?;
        Ok(Command::new(frames::CONSUME, arguments))
    }

    fn arguments(&self) -> Result<Vec<u8>> {
        let mut arguments = vec![0, 0];
        put_short_string(&mut arguments, "A name in rabbitmq.queue", &self.name)?;
        Ok(arguments)
    }

    /// The server has refused a position.
    pub fn on_position_refused(&mut self) {
        self.kind = Kind::Plain;
    }

    /// The server has confirmed the subscription.
    pub fn on_subscribed(&self, health: &Health) {
        if self.is_stream() && self.start == Place::TenMinutesAgo {
            let text = "has no stored position, so the task reads its last 10 minutes. If the task was stopped for longer, \
                        messages are missing: delete the connector's offsets to read the whole stream";
            let message = format_args!("The RabbitMQ stream {:?} {text}.", self.name);
            health.report_incident(&self.warning_key("position"), message);
        }
    }

    /// The worker has got all messages so far.
    pub fn on_batch_returned(&mut self) {
        self.start = self.latest;
    }

    /// The subscription has had time for its first message. Returns whether to ask for the number of messages.
    pub fn check_silence(&self, health: &Health) -> bool {
        match (self.kind, self.start) {
            _ if self.has_delivered => {}
            (Kind::Undecided, _) => return true,
            (Kind::Stream, Place::After { offset, .. }) => {
                let text = format!(
                    "does not deliver the last message that was read, at offset {offset}. If the stream was created \
                     again, delete the connector's offsets. Otherwise it is read from its start when it has that offset"
                );
                self.warn(health, "silence", &text);
            }
            _ => {}
        }
        false
    }

    /// The silent queue has this many messages. Returns whether the subscription must be made again.
    pub fn on_counted(&mut self, messages: u32) -> bool {
        let is_stream = self.kind == Kind::Undecided && messages > 0;
        if is_stream {
            self.kind = Kind::Stream;
        }
        is_stream
    }

    /// `stream_offset` gives the message's header of that name.
    pub fn on_message(
        &mut self,
        stream_offset: impl FnOnce() -> Option<i64>,
        body: &[u8],
        health: &Health,
    ) -> Delivery {
        let is_first = !std::mem::replace(&mut self.has_delivered, true);
        if self.kind == Kind::Plain {
            return Delivery::New;
        }
        let Some(offset) = stream_offset() else {
            self.kind = Kind::Plain;
            return Delivery::New;
        };
        if self.kind == Kind::Undecided {
            self.kind = Kind::Stream;
            return Delivery::Misplaced;
        }
        let mut crc = flate2::Crc::new();
        crc.update(body);
        let checksum = i64::from(crc.sum());
        self.latest = Place::After { offset, checksum: Some(checksum) };
        if is_first { self.check_resumption(offset, checksum, health) } else { Delivery::New }
    }

    fn check_resumption(&mut self, offset: i64, checksum: i64, health: &Health) -> Delivery {
        let Place::After { offset: last, checksum: stored } = self.start else { return Delivery::New };
        health.clear_warning(&self.warning_key("silence"));
        if offset == last && stored.is_none_or(|stored| stored == checksum) {
            return Delivery::Repeated;
        }
        if offset <= last {
            let text = "was created again. The task reads the new stream from its start. What it had not read of the \
                        old one is lost";
            self.report_gap(health, "replaced", text);
            self.start = Place::First;
            self.latest = Place::First;
            return Delivery::Misplaced;
        }
        if offset - 1 > last {
            let text = format!(
                "has deleted the offsets {} to {} before the task read them. Raise its max-age or max-length-bytes",
                last + 1,
                offset - 1
            );
            self.report_gap(health, "gap", &text);
        }
        Delivery::New
    }

    /// The source offset of the last message, whose receipt has this number.
    pub fn offset(&self, receipt: i64) -> SourceOffset {
        match (self.kind, self.latest) {
            (Kind::Stream, Place::After { offset, checksum: Some(checksum) }) => {
                SourceOffset::new([(OFFSET, offset), (CHECKSUM, checksum), (SEQUENCE, receipt)])
            }
            _ => SourceOffset::number(SEQUENCE, receipt),
        }
    }

    fn warning_key(&self, subject: &str) -> String {
        format!("stream {subject} {}", self.name)
    }

    fn report_gap(&self, health: &Health, subject: &str, text: &str) {
        health.report_gap(
            &self.warning_key(subject),
            format_args!("The RabbitMQ stream {:?} {text}.", self.name),
        );
    }

    fn warn(&self, health: &Health, subject: &str, text: &str) {
        health.warn(&self.warning_key(subject), format_args!("The RabbitMQ stream {:?} {text}.", self.name));
    }
}

#[cfg(test)]
mod tests {
    use connect_api::SourceConnector;
    use connect_api::testing::properties;

    use super::*;
    use crate::rabbitmq::RabbitMqSource;

    fn queue() -> Queue {
        let keys = properties(&[("rabbitmq.queue", "q"), ("kafka.topic", "t")]);
        Queue::all_of(&RabbitMqSource::config_def().parse(&keys).unwrap()).unwrap().remove(0)
    }

    #[test]
    fn the_first_message_shows_whether_a_stream_goes_on() {
        let mut earlier = queue();
        assert_eq!(earlier.on_message(|| Some(9), b"", &Health::default()), Delivery::Misplaced);
        earlier.subscribe(0).unwrap();
        assert_eq!(earlier.on_message(|| Some(5), b"last", &Health::default()), Delivery::New);
        for (offset, body, expected, warning) in [
            (5, "last", Delivery::Repeated, ""),
            (6, "next", Delivery::New, ""),
            (9, "later", Delivery::New, "offsets 6 to 8"),
            (5, "other", Delivery::Misplaced, "created again"),
        ] {
            let mut queue = queue();
            let health = Health::default();
            queue.resume(&earlier.offset(0));
            assert_eq!(queue.on_message(|| Some(offset), body.as_bytes(), &health), expected);
            let warnings = health.warnings().concat();
            assert!(warnings.contains(warning) && warnings.is_empty() == warning.is_empty(), "{warnings}");
        }
    }
}
