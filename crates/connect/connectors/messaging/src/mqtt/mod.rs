//! Confluent's MQTT source and sink, over MQTT 3.1.1.

pub(crate) mod session;
pub(crate) mod sink;
pub(crate) mod source;
mod subscription;

pub use sink::MqttSink;
pub use source::MqttSource;
