//! Creates tables, adds columns and widens them.
//!
//! Each change takes a lock that all tasks share, and then looks at the table again. Otherwise a task with an old view
//! could make a column narrower than another task has just made it.

use connect_api::{Error, ErrorKind, Result};

use super::event::Event;
use super::evolution::{self, Change};
use super::fields::Field;
use super::plan::{self, Plan, Target};
use super::settings::Settings;
use super::{alter, types, widening};
use crate::database::{
    Abilities, Column, Connection, Dialect, Kind, Script, Table, TableName, managed_comment,
};

pub struct Ddl<'a> {
    pub settings: &'a Settings,
    pub connection: &'a mut Connection,
    pub name: &'a TableName,
}

impl Ddl<'_> {
    /// Creates the table, or adds the columns that it lacks.
    pub async fn provide(&mut self, fields: &[Field]) -> Result<()> {
        self.lock().await?;
        let outcome = async {
            let abilities = self.connection.abilities().await?;
            let statements = match self.connection.table(self.name).await? {
                None => vec![self.create(&abilities, fields)?],
                Some(table) if self.settings.evolves => plan::missing(self.settings, &table, fields)
                    .into_iter()
                    .map(|field| self.add(&abilities, field))
                    .collect::<Result<_>>()?,
                Some(_) => Vec::new(),
            };
            for statement in statements {
                self.change(&statement).await?;
            }
            Ok(())
        };
        let outcome = outcome.await;
        self.unlock(outcome).await
    }

    /// Creates a table with this definition, unless it exists.
    pub async fn create_once(&mut self, definition: &str) -> Result<()> {
        if self.connection.table(self.name).await?.is_some() {
            return Ok(());
        }
        self.lock().await?;
        let (name, options) = (self.quoted(), self.settings.dialect.table_options());
        let outcome =
            self.change(&format!("CREATE TABLE IF NOT EXISTS {name} ({definition}){options}")).await;
        self.unlock(outcome).await
    }

    /// Makes the sink's own columns hold the plan's schema. Returns whether the table has changed.
    pub async fn evolve(&mut self, table: &Table, plan: &Plan, is_write: bool) -> Result<bool> {
        if !table.columns.iter().any(|column| column.is_managed) {
            return Ok(false);
        }
        let settings = self.settings;
        let abilities = self.connection.abilities().await?;
        let mut has_changed = false;
        for (wanted, _) in evolution::changes(settings, &abilities, table, plan, is_write) {
            self.lock().await?;
            let outcome = async {
                let Some(table) = self.connection.table(self.name).await? else { return Ok(()) };
                let changes = evolution::changes(settings, &abilities, &table, plan, is_write);
                match changes.iter().find(|(column, _)| column.name == wanted.name) {
                    Some((column, change)) => self.alter(column, change).await,
                    None => Ok(()),
                }
            };
            let outcome = outcome.await;
            match self.unlock(outcome).await {
                Ok(()) => has_changed = true,
                Err(error) if error.is_retriable() => return Err(error),
                // The values may fit anyway, and those that do not are refused one by one.
                Err(error) => {
                    tracing::warn!("Cannot widen the column {} of {}: {error}", wanted.name, self.name)
                }
            }
        }
        Ok(has_changed)
    }

    /// If the database refuses, as it does for a column in a view or a foreign key, the record is refused.
    pub async fn widen(
        &mut self,
        target: &Target,
        event: &Event<'_>,
        refused: &mut Vec<(String, Error)>,
    ) -> Result<()> {
        let place = format!("the column {} of {}", target.column.name, self.name);
        if let Some((_, error)) = refused.iter().find(|(known, _)| *known == place) {
            return Err(error.clone());
        }
        self.lock().await?;
        let outcome = async {
            let columns =
                self.connection.table(self.name).await?.map(|table| table.columns).unwrap_or_default();
            let Some(column) = columns.iter().find(|column| column.name == target.column.name) else {
                return Ok(());
            };
            let Some(wider) = widening::wider_for(self.settings, target, column, event, &mut String::new())
            else {
                return Ok(());
            };
            self.alter(column, &Change::Type(wider)).await
        };
        let outcome = outcome.await;
        self.unlock(outcome).await.map_err(|error| {
            if error.is_retriable() {
                return error;
            }
            let error =
                Error::data(format_args!("a value does not fit {place}, which cannot be widened: {error}"));
            refused.push((place, error.clone()));
            error
        })
    }

    fn create(&self, abilities: &Abilities, fields: &[Field]) -> Result<String> {
        let dialect = self.settings.dialect;
        let mut parts = fields
            .iter()
            .map(|field| self.definition(abilities, field, false))
            .collect::<Result<Vec<_>>>()?;
        let keys: Vec<String> =
            fields.iter().filter(|field| field.is_key).map(|field| self.column_name(field)).collect();
        if !keys.is_empty() {
            parts.push(format!("PRIMARY KEY ({})", keys.join(", ")));
        }
        let comments: String = fields.iter().map(|field| self.comment(field)).collect();
        Ok(format!(
            "CREATE TABLE {} ({}){}{comments}",
            self.quoted(),
            parts.join(", "),
            dialect.table_options()
        ))
    }

    fn add(&self, abilities: &Abilities, field: &Field) -> Result<String> {
        if field.is_key {
            return Err(Error::data(format_args!(
                "the column {} cannot be added, since its field is in the key. Add it manually",
                field.name
            )));
        }
        // Without a default, the old rows have no value even for a required field.
        let has_nulls = field.schema.default_value().is_none();
        Ok(format!(
            "ALTER TABLE {} ADD {}{}",
            self.quoted(),
            self.definition(abilities, field, has_nulls)?,
            self.comment(field)
        ))
    }

    /// PostgreSQL needs another statement for a column's comment.
    fn comment(&self, field: &Field) -> String {
        if self.settings.dialect != Dialect::Postgres {
            return String::new();
        }
        let comment = managed_comment(field.feeder.as_deref());
        format!("; COMMENT ON COLUMN {}.{} IS '{comment}'", self.quoted(), self.column_name(field))
    }

    fn definition(&self, abilities: &Abilities, field: &Field, has_nulls: bool) -> Result<String> {
        let (dialect, type_name) =
            (self.settings.dialect, types::column_type(self.settings, abilities, field));
        let required =
            if field.is_key || !(has_nulls || field.schema.is_optional()) { " NOT NULL" } else { "" };
        let name = self.column_name(field);
        let comment = managed_comment(field.feeder.as_deref());
        let definition = match dialect {
            Dialect::Postgres => format!("{name} {type_name}{required}"),
            Dialect::MySql => format!("{name} {type_name}{required} COMMENT '{comment}'"),
            Dialect::Sqlite => format!("{name} /* {comment} */ {type_name}{required}"),
        };
        let Some(default) = field.schema.default_value().filter(|_| !field.is_key) else {
            return Ok(definition);
        };
        let kind = match type_name.as_str() {
            "timestamptz" => Kind::Timestamp { digits: 6, is_instant: true },
            name => Kind::parse(dialect, name),
        };
        let renderer = self.settings.renderer();
        let mut buffer = String::new();
        let constant =
            Script::constant(dialect, &renderer.literal(default, &field.form, &kind, &mut buffer)?, &kind)?;
        // MariaDB stores a default's expression as text, in which it would not escape this literal's backslashes.
        let constant = match constant.strip_prefix("_utf8mb4 ") {
            Some(bytes) if matches!(kind, Kind::LongText(_) | Kind::Json) => {
                format!("CONVERT({bytes} USING utf8mb4)")
            }
            _ => constant,
        };
        // MySQL allows only an expression as the default of its long types.
        let is_long = dialect == Dialect::MySql
            && matches!(kind, Kind::LongText(_) | Kind::Binary(_) | Kind::Json | Kind::Geometry);
        Ok(if is_long {
            format!("{definition} DEFAULT ({constant})")
        } else {
            format!("{definition} DEFAULT {constant}")
        })
    }

    async fn alter(&mut self, column: &Column, change: &Change) -> Result<()> {
        for statement in alter::statements(self.connection, self.name, column, change).await? {
            self.change(&statement).await?;
        }
        Ok(())
    }

    async fn change(&mut self, statement: &str) -> Result<()> {
        tracing::info!("Changing the table {}: {statement}", self.name);
        self.connection.execute(statement).await
    }

    async fn lock(&mut self) -> Result<()> {
        match self.settings.dialect {
            // The number is arbitrary. A change that waits for a table blocks all its readers, so it gives up soon.
            Dialect::Postgres => {
                let lock =
                    "BEGIN ISOLATION LEVEL READ COMMITTED; SELECT pg_advisory_xact_lock(7089073068528199027)";
                self.connection.execute(&format!("{lock}; SET LOCAL lock_timeout = '10s'")).await
            }
            Dialect::MySql => match self
                .connection
                .texts("SELECT GET_LOCK('barnabas.jdbc.ddl', 60)")
                .await?
                .concat()
                .concat()
                .as_str()
            {
                "1" => Ok(()),
                _ => Err(Error::retriable("another task is changing a table")),
            },
            Dialect::Sqlite => self.connection.execute(Dialect::Sqlite.begin()).await,
        }
    }

    async fn unlock(&mut self, outcome: Result<()>) -> Result<()> {
        let statement = match (&outcome, self.settings.dialect) {
            (Err(error), _) if error.kind() == ErrorKind::Retriable => return outcome,
            (_, Dialect::MySql) => "DO RELEASE_LOCK('barnabas.jdbc.ddl')",
            (Ok(()), _) => "COMMIT",
            (Err(_), _) => "ROLLBACK",
        };
        self.connection.execute(statement).await.and(outcome)
    }

    fn quoted(&self) -> String {
        self.name.quoted(self.settings.dialect)
    }

    fn column_name(&self, field: &Field) -> String {
        self.settings.dialect.name(&self.settings.fold(&field.name))
    }
}
