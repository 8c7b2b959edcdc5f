//! Connect's converters between values and bytes: Kafka's own, Confluent's three that use a schema registry, and
//! Debezium's for outboxes. `docs/connect/converters.md` is the manual.

pub mod avro;
mod binary_data;
mod budget;
mod cache;
mod charset;
mod json;
mod json_schema;
#[cfg(test)]
mod limit_tests;
mod losses;
mod names;
mod nulls;
mod numbers;
mod plain;
mod protobuf;
mod registry;
pub mod times;

use connect_api::Plugins;

pub use json::JsonConverter;
pub use json::parse::{Node as JsonNode, Parser as JsonParser};
pub use numbers::{empty_array, is_double, numeric_decimal};

/// Adds all converters and header converters to the catalog.
pub fn register(plugins: &mut Plugins) {
    plain::register(plugins);
    avro::register(plugins);
    protobuf::register(plugins);
    json_schema::register(plugins);
    binary_data::register(plugins);
}
