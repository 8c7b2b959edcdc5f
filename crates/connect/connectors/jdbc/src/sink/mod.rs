//! The sink that writes tables, with the keys of Confluent's, Aiven's or Debezium's.
//!
//! A record becomes an `event`. Its schemas and the table give a `plan`, for which `ddl` may first change the table.
//! `statements` writes the events as SQL, and `writer` runs it, in one transaction for each `put`.
//! `fit` decides whether a column keeps a value. `evolution` widens columns for schemas, and `widening` for values.

mod alter;
mod bad_times;
mod collisions;
mod commits;
mod ddl;
mod event;
mod evolution;
mod fields;
pub(crate) mod fit;
pub(crate) mod form;
mod key_guard;
pub(crate) mod keys;
mod ledger;
mod losses;
mod nested;
mod placeholder;
mod plan;
mod planner;
pub(crate) mod render;
mod routes;
mod settings;
pub(crate) mod shapes;
mod statements;
mod task;
mod trimming;
mod types;
pub(crate) mod widening;
mod writer;

use connect_api::{Config, ConfigDef, ConfigError, Result, SinkConnector, SinkOffsetChanges};

use crate::database::{Address, Connection};
use settings::Settings;

const CONFLUENT: usize = 0;
const AIVEN: usize = 1;
const DEBEZIUM: usize = 2;

pub type ConfluentSink = Sink<CONFLUENT>;
pub type AivenSink = Sink<AIVEN>;
pub type DebeziumSink = Sink<DEBEZIUM>;

#[derive(Default)]
pub struct Sink<const MAKER: usize>;

impl<const MAKER: usize> SinkConnector for Sink<MAKER> {
    const CLASS: &'static str = [
        "io.confluent.connect.jdbc.JdbcSinkConnector",
        "io.aiven.connect.jdbc.JdbcSinkConnector",
        "io.debezium.connector.jdbc.JdbcSinkConnector",
    ][MAKER];
    const TASK_CLASS: &'static str = [
        "io.confluent.connect.jdbc.sink.JdbcSinkTask",
        "io.aiven.connect.jdbc.sink.JdbcSinkTask",
        "io.debezium.connector.jdbc.JdbcSinkConnectorTask",
    ][MAKER];
    type Task = task::Task<MAKER>;

    fn config_def() -> ConfigDef {
        let own = if MAKER == DEBEZIUM {
            keys::debezium()
        } else {
            crate::keys::shared().embed("", &keys::confluent())
        };
        own.embed("", &keys::added())
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        Settings::new(config, MAKER == DEBEZIUM).err().into_iter().collect()
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        match &Settings::new(config, MAKER == DEBEZIUM)?.address {
            // The sink creates a missing file, which a test must not do.
            Address::Sqlite(_) => Ok(None),
            address => Connection::test(address).await.map(Some),
        }
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        Settings::new(config, MAKER == DEBEZIUM)
            .map(|settings| settings.address.warnings())
            .unwrap_or_default()
    }

    async fn alter_offsets(config: &Config, offsets: &SinkOffsetChanges) -> Result<bool> {
        ledger::forget(&Settings::new(config, MAKER == DEBEZIUM)?, offsets).await?;
        Ok(true)
    }
}
