//! The connector. It has one task, because a slot has one reader.

use std::rc::Rc;
use std::time::Duration;

use connect_api::{Config, ConfigDef, ConfigError, Error, Result, SourceConnector, SourceOffsetChanges};
use connect_cdc::Family;

use crate::audit::{self, Moment};
use crate::database::Database;
use crate::position::Position;
use crate::setup::Setup;
use crate::task::PostgresTask;
use crate::{checks, keys};

const VALIDATION_TIMEOUT: Duration = Duration::from_secs(45);

/// Writes the rows and the changes of a database's tables to topics.
#[derive(Default)]
pub struct PostgresConnector;

impl SourceConnector for PostgresConnector {
    const CLASS: &str = "io.debezium.connector.postgresql.PostgresConnector";
    const TASK_CLASS: &str = "io.debezium.connector.postgresql.PostgresConnectorTask";
    type Task = PostgresTask;

    fn config_def() -> ConfigDef {
        keys::own().embed("", &connect_cdc::config_def(Family::Postgres))
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        let setup = match Setup::new(config.clone()) {
            Ok(setup) => Rc::new(setup),
            Err(error) => return vec![ConfigError::new(error.message())],
        };
        let late = |_| {
            vec![ConfigError::about(
                "database.hostname",
                "PostgreSQL does not respond to the connector's checks.",
            )]
        };
        tokio::time::timeout(VALIDATION_TIMEOUT, checks::all(setup)).await.unwrap_or_else(late)
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        let Ok(setup) = Setup::new(config.clone()) else { return Vec::new() };
        let mut warnings = setup.ignored();
        let mut database = Database::new(Rc::new(setup));
        // The task repeats what cannot be checked now.
        let audit = audit::run(&mut database, Moment::BeforeStart);
        if let Ok(Ok(findings)) = tokio::time::timeout(audit::TIMEOUT, audit).await {
            warnings.extend(findings.into_iter().filter_map(|(_, warning)| warning));
        }
        database.close().await;
        warnings
    }

    fn supports_exactly_once(_: &Config) -> Option<bool> {
        Some(true)
    }

    async fn alter_offsets(config: &Config, offsets: &SourceOffsetChanges) -> Result<bool> {
        let own = Setup::new(config.clone())?.shared.partition();
        for (partition, offset) in
            offsets.iter().filter_map(|(partition, offset)| Some((partition, offset.as_ref()?)))
        {
            if *partition != own {
                return Err(Error::config(format_args!("The connector's only partition is {own}.")));
            }
            Position::read(offset)?;
        }
        Ok(true)
    }
}
