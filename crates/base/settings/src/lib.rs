//! Types for defining a Kafka config: its type, default and allowed values, and Kafka's error messages for invalid
//! values. The configs themselves are listed elsewhere: node, topic and group configs in `metadata`, and client configs
//! in `client`.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod address;
mod allowed;
pub mod definition;
pub mod error;
pub mod java;
pub mod secrets;
pub mod suggestion;
mod validator;
pub mod value;

pub use definition::{Definition, Importance, Kind, UpdateMode};
pub use error::ConfigError;
pub use suggestion::did_you_mean;
pub use value::Value;
