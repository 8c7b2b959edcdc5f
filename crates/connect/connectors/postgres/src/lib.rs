//! The source of PostgreSQL's changes, with Debezium's keys, records and offsets. `docs/connect/postgres-cdc.md` is the
//! manual.
//!
//! `opening` decides where a task starts. `snapshot` reads the tables, `stream` follows the slot, and `decoder` turns
//! its messages into records. All of them move one `position`, and the slot follows only what Kafka has stored of it.

mod audit;
mod captured;
mod catalog;
mod checks;
mod chunks;
mod connector;
mod database;
mod decoder;
mod deferred;
mod feed;
mod gap;
mod identities;
mod inserted;
mod keys;
mod masks;
mod messages;
mod monitor;
mod opening;
mod pgoutput;
mod position;
mod publication;
mod row_security;
mod scan;
mod setup;
mod slot;
mod snapshot;
mod stream;
mod task;
mod timeline;
mod toast;
mod types;
mod unpublished;
mod watch;

#[cfg(test)]
mod fuzz;

use connect_api::Plugins;
pub use connector::PostgresConnector;

/// Adds all connectors of this crate to a catalog.
pub fn register(plugins: &mut Plugins) {
    plugins.add_source::<PostgresConnector>();
}
