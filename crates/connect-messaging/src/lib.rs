//! The connectors of MQTT, RabbitMQ and Redis.

use connect_api::Plugins;

/// Adds all connectors of this crate to a catalog.
pub fn register(_plugins: &mut Plugins) {}
