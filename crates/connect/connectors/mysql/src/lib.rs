//! The source of MySQL's and MariaDB's changes. `docs/connect/mysql-cdc.md` is the manual.
//!
//! `task` takes a `snapshot` and then runs `streaming`. Both give DDL to the `catalog` and the `history`, and rows to
//! `values`. The crate `connect-cdc` makes the records.

mod binlog;
mod capture;
mod cascades;
mod catalog;
mod chunks;
mod connector;
mod continuity;
mod ddl;
#[cfg(test)]
mod fuzz;
mod gtids;
mod history;
mod keys;
mod labels;
mod online;
mod position;
mod privileges;
mod review;
mod schema_changes;
mod server;
mod settings;
mod snapshot;
mod streaming;
mod task;
#[cfg(test)]
mod tests;
mod values;

use connect_api::Plugins;

pub use connector::{MariaDbSource, MySqlSource};

/// Adds all connectors of this crate to a catalog.
pub fn register(plugins: &mut Plugins) {
    plugins.add_source::<MySqlSource>();
    plugins.add_source::<MariaDbSource>();
}
