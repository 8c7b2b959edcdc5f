//! The source that queries tables at intervals, with the keys, records and offsets of Confluent's and Aiven's.

mod audit;
mod cursor;
mod delay;
mod discovery;
pub(crate) mod keys;
mod reader;
mod row_key;
mod settings;
mod task;
mod transactions;
pub(crate) mod values;

use std::cell::RefCell;
use std::rc::Rc;

use connect_api::{
    Config, ConfigDef, ConfigError, ConnectorContext, Error, Health, Key, Properties, Result,
    SourceConnector, SourceOffsetChanges,
};

use crate::database::{Connection, TableName};
use settings::Settings;

/// The key of a task's configuration that lists its tables.
const TABLES: &str = "tables";

pub type ConfluentSource = Source<false>;
pub type AivenSource = Source<true>;

#[derive(Default)]
pub struct Source<const IS_AIVEN: bool> {
    /// Each table's name, quoted.
    tables: Rc<RefCell<Vec<String>>>,
    health: Health,
    watcher: Option<tokio::task::JoinHandle<()>>,
}

impl<const IS_AIVEN: bool> SourceConnector for Source<IS_AIVEN> {
    const CLASS: &'static str = if IS_AIVEN {
        "io.aiven.connect.jdbc.JdbcSourceConnector"
    } else {
        "io.confluent.connect.jdbc.JdbcSourceConnector"
    };
    const TASK_CLASS: &'static str = if IS_AIVEN {
        "io.aiven.connect.jdbc.source.JdbcSourceTask"
    } else {
        "io.confluent.connect.jdbc.source.JdbcSourceTask"
    };
    type Task = task::Task;

    fn config_def() -> ConfigDef {
        crate::keys::shared().embed("", &keys::own())
    }

    fn task_config_def() -> ConfigDef {
        let fetched = Key::boolean("tables.fetched").default(true);
        Self::config_def().key(Key::string(TABLES).default("")).key(fetched)
    }

    async fn validate(config: &Config) -> Vec<ConfigError> {
        Settings::new(config).err().into_iter().collect()
    }

    async fn test_connection(config: &Config) -> Result<Option<String>> {
        Connection::test(&Settings::new(config)?.address).await.map(Some)
    }

    async fn validation_warnings(config: &Config) -> Vec<String> {
        let Ok(settings) = Settings::new(config) else { return Vec::new() };
        let mut warnings = settings.address.warnings();
        warnings.extend(discovery::check(&settings).await);
        warnings
    }

    /// Only an incrementing column gives each row an offset of its own.
    fn supports_exactly_once(config: &Config) -> Option<bool> {
        Some(config.string("mode").ends_with("incrementing"))
    }

    async fn alter_offsets(_: &Config, offsets: &SourceOffsetChanges) -> Result<bool> {
        for (partition, offset) in offsets {
            let Some(offset) = offset else { continue };
            if partition.get("table").or(partition.get("query")).is_none() {
                return Err(Error::config("A partition must have the member table or query"));
            }
            cursor::Place::from_offset(offset)?;
        }
        Ok(true)
    }

    fn report_to(&mut self, health: Health) {
        self.health = health;
    }

    async fn start(&mut self, config: &Config, context: ConnectorContext) -> Result<()> {
        let settings = Settings::new(config)?;
        if settings.query.is_none() {
            self.tables.replace(discovery::find(&settings, &self.health).await?);
            let watch = discovery::watch(settings, self.tables.clone(), context, self.health.clone());
            self.watcher = Some(tokio::task::spawn_local(watch));
        }
        Ok(())
    }

    async fn task_configs(&mut self, config: &Config, tasks_max: usize) -> Result<Vec<Properties>> {
        let tables = self.tables.borrow();
        let count = if self.watcher.is_some() { tasks_max.min(tables.len()) } else { 1 };
        let task = |number| {
            let own: Vec<&str> = tables.iter().skip(number).step_by(count).map(String::as_str).collect();
            let mut properties = config.originals().clone();
            properties.insert(TABLES.to_owned(), own.join(","));
            properties
        };
        Ok((0..count).map(task).collect())
    }

    async fn stop(&mut self) {
        self.watcher.take().inspect(|watcher| watcher.abort());
    }
}

fn tables_of_task(config: &Config) -> Vec<TableName> {
    TableName::parse_list(config.string(TABLES))
}
