//! Debezium's two classes. They differ in the names in their records. Each works with both servers.

use connect_api::{
    Config, ConfigDef, ConfigError, Error, Result, SourceConnector, SourceContext, SourceOffsetChanges,
    SourceRecord, SourceTask,
};
use connect_cdc::{Family, is_refusal};

use crate::keys;
use crate::position::Position;
use crate::server::{Facts, Server};
use crate::settings::SourceSettings;
use crate::task::Task;
use crate::values::{Booleans, Captured, Charsets};
use crate::{cascades, privileges, review};

/// `io.debezium.connector.mysql.MySqlConnector`
pub type MySqlSource = BinlogSource<false>;
/// `io.debezium.connector.mariadb.MariaDbConnector`
pub type MariaDbSource = BinlogSource<true>;

#[derive(Default)]
pub struct BinlogSource<const IS_MARIADB: bool>;

impl<const IS_MARIADB: bool> SourceConnector for BinlogSource<IS_MARIADB> {
    const CLASS: &str = if IS_MARIADB {
        "io.debezium.connector.mariadb.MariaDbConnector"
    } else {
        "io.debezium.connector.mysql.MySqlConnector"
    };
    const TASK_CLASS: &str = if IS_MARIADB {
        "io.debezium.connector.mariadb.MariaDbConnectorTask"
    } else {
        "io.debezium.connector.mysql.MySqlConnectorTask"
    };
    type Task = BinlogTask<IS_MARIADB>;

    fn config_def() -> ConfigDef {
        keys::config_def().embed("", &connect_cdc::config_def(Family::MySql))
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        if let Err(error) = Booleans::new(config) {
            return vec![error];
        }
        let error = check(config).await.err();
        error
            .map(|error| ConfigError { name: Some("database.hostname".into()), message: error.to_string() })
            .into_iter()
            .collect()
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        warnings(config)
            .await
            .unwrap_or_else(|error| vec![format!("The server's settings were not checked: {error}")])
    }

    fn supports_exactly_once(_: &Config) -> Option<bool> {
        Some(true)
    }

    async fn alter_offsets(config: &Config, offsets: &SourceOffsetChanges) -> Result<bool> {
        let own = connect_cdc::Settings::new(config, Family::MySql)?.partition();
        for (partition, offset) in offsets {
            let Some(offset) = offset else { continue };
            if *partition != own {
                return Err(Error::config(format!("the connector's only partition is {own}")));
            }
            Position::from_json(&offset.to_json())?;
        }
        Ok(true)
    }
}

async fn check(config: &Config) -> Result<()> {
    let settings = SourceSettings::new(config)?;
    let mut server = Server::new(&settings);
    let facts = server.facts(&settings).await?;
    match findings(&mut server, &settings, &facts).await {
        Err(error) if is_refusal(&error) => Err(error),
        // The task repeats what cannot be checked now.
        _ => Ok(()),
    }
}

async fn warnings(config: &Config) -> Result<Vec<String>> {
    let settings = SourceSettings::new(config)?;
    let mut server = Server::new(&settings);
    let facts = server.facts(&settings).await?;
    let mut warnings = findings(&mut server, &settings, &facts).await?;
    let tables = server.tables().await?;
    warnings.extend(review::ignored_parameters(&settings));
    warnings.extend(privileges::hidden_tables(&mut server, &settings.shared, &tables).await?);
    if review::streams(&settings) {
        warnings.extend(cascades::warning(&mut server, &settings.shared, &facts, &tables).await?);
    }
    Ok(warnings)
}

/// The warnings of the checks that may also refuse the config.
async fn findings(server: &mut Server, settings: &SourceSettings, facts: &Facts) -> Result<Vec<String>> {
    let mut tables = server.tables().await?;
    privileges::check_named(server, &settings.shared, &tables).await?;
    let findings = review::findings(server, settings, facts, &tables).await?;
    let mut warnings: Vec<String> = findings.into_iter().filter_map(|(_, message)| message).collect();
    if !settings.shared.names_columns() {
        return Ok(warnings);
    }
    tables.retain(|id| settings.shared.captures(id));
    let columns = server.columns(&tables).await?;
    let names = columns.iter().map(|(id, names)| (id, names.iter().map(String::as_str).collect()));
    warnings.extend(settings.shared.unmatched_columns(names)?);
    for (id, names) in &columns {
        // A task makes the same check of types and keys before each table's first record.
        if names.iter().any(|name| settings.shared.hides_column(id, name))
            && let Some(table) = server.table(facts, id).await?
        {
            Captured::new(id, table, settings, &mut Charsets::default(), server).await?;
        }
    }
    Ok(warnings)
}

pub struct BinlogTask<const IS_MARIADB: bool>(Task);

impl<const IS_MARIADB: bool> SourceTask for BinlogTask<IS_MARIADB> {
    async fn start(config: Config, context: SourceContext) -> Result<Self> {
        Task::new(&config, context, if IS_MARIADB { "mariadb" } else { "mysql" }).await.map(BinlogTask)
    }

    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        self.0.poll().await
    }

    async fn committed(&mut self, positions: &[connect_api::Position]) -> Result<()> {
        if positions.is_empty() { Ok(()) } else { self.0.on_stored_offset().await }
    }
}
