//! The connectors of MQTT, RabbitMQ and Redis. Their manuals are `docs/connect/mqtt.md`, `docs/connect/rabbitmq.md` and
//! `docs/connect/redis.md`.

mod keys;
mod mqtt;
mod net;
mod progress;
mod rabbitmq;
mod receipts;
mod redis;
mod wire;

use connect_api::Plugins;

/// Adds all connectors of this crate to a catalog.
pub fn register(plugins: &mut Plugins) {
    plugins.add_source::<mqtt::MqttSource>();
    plugins.add_sink::<mqtt::MqttSink>();
    plugins.add_source::<rabbitmq::RabbitMqSource>();
    plugins.add_sink::<rabbitmq::RabbitMqSink>();
    plugins.add_source::<redis::StreamSource>();
    plugins.add_sink::<redis::RedisSink>();
    plugins.add_sink::<redis::CacheSink>();
}

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod scripted;
#[cfg(test)]
mod tests;
