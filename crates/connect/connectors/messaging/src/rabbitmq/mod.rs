//! Confluent's RabbitMQ source and sink, over AMQP 0-9-1.
//!
//! The protocol is written here. The library amqprs panics on frames that it does not expect and on some races with a
//! closing connection, and a panic ends the whole worker.

pub(crate) mod channel;
pub(crate) mod fields;
pub(crate) mod frames;
mod message;
pub(crate) mod properties;
mod queue;
pub(crate) mod sink;
pub(crate) mod source;

pub use sink::RabbitMqSink;
pub use source::RabbitMqSource;
