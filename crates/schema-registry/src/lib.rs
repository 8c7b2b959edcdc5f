//! A schema registry with the REST API of Confluent's. All its state is in one topic, in Confluent's record format.
//!
//! `state` is what the records of the topic add up to. `api` turns a request and that state into an answer and new
//! records; neither does I/O. `node` reads and writes the topic, elects the node that writes, and serves HTTP.

mod api;
mod config;
mod content;
mod node;
mod record;
mod settings;
mod state;
mod subject;
#[cfg(test)]
mod tests;

pub use node::{LookUp, Registry};
pub use settings::Settings;
