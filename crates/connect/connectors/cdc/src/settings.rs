//! The shared keys of one connector, parsed.

use std::fmt::Display;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use connect_api::{AcceptedLosses, Config, Error, Health, Result, SchemaBuilder, SourcePartition, Str, Type};

use crate::columns::ColumnRules;
use crate::filter::{Filter, has_wildcard};
use crate::leaks::HidingTables;
use crate::names::{self, Adjustment};
use crate::{Modes, Operation, SnapshotSettings, Stored, TableId, is_refusal, listing, logical};

/// The kind of database. MariaDB counts as MySQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    /// Tables stand in schemas.
    Postgres,
    /// Tables stand in databases.
    MySql,
}

impl Family {
    /// The word for a namespace in the names of keys.
    pub(crate) fn namespace(self) -> &'static str {
        match self {
            Family::Postgres => "schema",
            Family::MySql => "database",
        }
    }
}

/// The settings that both sources have.
pub struct Settings {
    /// `topic.prefix`, which also names the source in offsets.
    pub prefix: Str,
    /// How values are written.
    pub modes: Modes,
    /// The most records in one poll.
    pub batch_size: usize,
    /// How long a poll waits for a change.
    pub poll_interval: Duration,
    /// Whether incremental snapshots must not write to the database.
    pub(crate) read_only: bool,
    /// The statement that the source runs with each heartbeat.
    pub heartbeat_query: Option<String>,
    /// The first snapshot.
    pub snapshot: SnapshotSettings,
    /// The table of signals and watermarks.
    pub signal_table: Option<TableId>,
    pub(crate) accepted: AcceptedLosses,
    pub(crate) family: Family,
    pub(crate) columns: ColumnRules,
    pub(crate) field_names: Adjustment,
    pub(crate) includes_comments: bool,
    pub(crate) writes_tombstones: bool,
    pub(crate) skips_unchanged: bool,
    /// For the parts that read their keys once.
    pub(crate) config: Config,
    pub(crate) hiding_tables: Mutex<HidingTables>,
    schema_names: Adjustment,
    namespaces: Filter,
    tables: Filter,
    skipped: Vec<String>,
    /// A validation has no task, and so no status.
    health: OnceLock<Health>,
}

impl Settings {
    /// Reads a configuration that has passed [`crate::config_def`], and checks the keys that depend on each other.
    pub fn new(config: &Config, family: Family) -> Result<Settings> {
        let signal_table = text(config, "signal.data.collection").map(|name| {
            TableId::parse(name).ok_or_else(|| {
                Error::config(format_args!(
                    "signal.data.collection must have the form {}.table.",
                    family.namespace()
                ))
            })
        });
        let settings = Settings {
            prefix: config.string("topic.prefix").into(),
            modes: Modes::new(config)?,
            batch_size: count(config, "max.batch.size"),
            poll_interval: millis(config, "poll.interval.ms"),
            read_only: config.boolean("read.only"),
            heartbeat_query: text(config, "heartbeat.action.query").map(str::to_owned),
            snapshot: SnapshotSettings::new(config)?,
            signal_table: signal_table.transpose()?,
            accepted: AcceptedLosses::of(config.originals()),
            family,
            columns: ColumnRules::new(config)?,
            field_names: Adjustment::named(&choice(config, "field.name.adjustment.mode")),
            includes_comments: config.boolean("include.schema.comments"),
            writes_tombstones: config.boolean("tombstones.on.delete"),
            skips_unchanged: config.boolean("skip.messages.without.change"),
            config: config.clone(),
            hiding_tables: Mutex::default(),
            schema_names: Adjustment::named(&choice(config, "schema.name.adjustment.mode")),
            namespaces: Filter::new(config, family.namespace())?,
            tables: Filter::new(config, "table")?,
            skipped: config.list("skipped.operations").to_vec(),
            health: OnceLock::new(),
        };
        settings.check_channels()?;
        Ok(settings)
    }

    /// Whether the table's changes become records. The signal table always counts.
    pub fn captures(&self, table: &TableId) -> bool {
        // The JDBC sink keeps its offsets there. Capturing them could feed that sink without end.
        if table.name == "barnabas_offsets" {
            return false;
        }
        self.signal_table.as_ref() == Some(table)
            || self.captures_namespace(&table.namespace) && self.tables.allows(&table.to_string())
    }

    /// Whether the filters allow this schema or database.
    pub fn captures_namespace(&self, namespace: &str) -> bool {
        let is_built_in = match self.family {
            Family::Postgres => namespace == "information_schema" || namespace.starts_with("pg_"),
            Family::MySql => {
                ["mysql", "performance_schema", "sys", "information_schema"].contains(&namespace)
                    && self.config.boolean("table.ignore.builtin")
            }
        };
        !is_built_in && self.namespaces.allows(namespace)
    }

    /// Whether the filters may capture tables of the namespace beside the `visible` ones, and
    /// [`Settings::unmatched_filters`] would not miss them.
    pub fn may_capture_more(&self, namespace: &str, visible: &[TableId]) -> bool {
        let list = &self.tables.include;
        let is_by_wildcard =
            |table: &TableId| table.namespace == namespace && list.matches_by_wildcard(&table.to_string());
        self.captures_namespace(namespace) && (list.is_empty() || visible.iter().any(is_by_wildcard))
    }

    /// Whether `table.include.list` has the table's name, without a wildcard.
    pub fn names_table(&self, table: &TableId) -> bool {
        self.tables.include.matches_by_name(&table.to_string())
    }

    /// The same for the include list of schemas or databases.
    pub fn names_namespace(&self, namespace: &str) -> bool {
        self.namespaces.include.matches_by_name(namespace)
    }

    /// Whether `table.include.list` is set.
    pub fn lists_tables(&self) -> bool {
        !self.tables.include.is_empty()
    }

    /// Whether no table beside these can ever be captured.
    pub fn captures_only(&self, tables: &[TableId]) -> bool {
        let list = &self.tables.include;
        let names: Vec<String> = tables.iter().map(ToString::to_string).collect();
        self.lists_tables()
            && list.entries().all(|(_, text)| !has_wildcard(text) && !text.contains('|'))
            && list.unmatched(&names).is_empty()
            && self.signal_table.as_ref().is_none_or(|table| tables.contains(table))
    }

    /// What the include lists spell out for a snapshot, and these tables lack. A whole namespace has an empty name.
    pub fn named_beside(&self, tables: &[TableId]) -> Vec<TableId> {
        let name =
            |table: &TableId| if self.lists_tables() { table.to_string() } else { table.namespace.clone() };
        let names: Vec<String> = tables.iter().map(name).collect();
        let filter = if self.lists_tables() { &self.tables } else { &self.namespaces };
        let mut named = Vec::new();
        for text in filter.include.unmatched(&names) {
            if !has_wildcard(text) && !text.contains(['|', '(']) {
                let plain = text.replace(['\\', '^', '$'], "");
                named.extend(if self.lists_tables() {
                    TableId::parse(&plain)
                } else {
                    Some(TableId::new(plain, ""))
                });
            }
        }
        named.retain(|table| self.captures(table) && self.may_snapshot(table));
        named
    }

    /// The entries of the namespaces' include list that match none of these names.
    pub fn unmatched_namespaces(&self, names: &[String]) -> Vec<&str> {
        self.namespaces.include.unmatched(names)
    }

    /// Whether the column filters allow the column.
    pub fn includes_column(&self, table: &TableId, column: &str) -> bool {
        self.columns.includes(table, &crate::Column::new(column, Type::String))
    }

    /// Whether `message.key.columns` names the column.
    pub fn is_custom_key(&self, table: &TableId, column: &str) -> bool {
        self.columns.is_custom_key(table, column)
    }

    /// A warning if the filters capture none of these tables, or an entry of a list of tables matches no captured one.
    pub fn unmatched_filters(&self, tables: &[TableId]) -> Option<String> {
        let namespace = self.family.namespace();
        let advice = format!(
            "A pattern must match a whole name of the form {namespace}.table, and the user must be allowed to see the table."
        );
        let is_captured = |table: &&TableId| self.captures(table);
        let captured: Vec<&TableId> = tables.iter().filter(is_captured).collect();
        if captured.iter().all(|table| self.signal_table.as_ref() == Some(table)) {
            return Some(format!(
                "No table is captured. Check {namespace}.include.list, table.include.list and the exclude lists. {advice}"
            ));
        }
        let names: Vec<String> = captured.iter().map(ToString::to_string).collect();
        let mut warning = String::new();
        for (key, list) in [
            ("table.include.list", &self.tables.include),
            ("snapshot.include.collection.list", &self.snapshot.tables),
        ] {
            let unmatched = list.unmatched(&names);
            if !unmatched.is_empty() {
                warning += &format!("In {key}, no captured table matches {}. ", listing(&unmatched));
            }
        }
        (!warning.is_empty()).then(|| warning + &advice)
    }

    /// Whether a setting has patterns for columns. If not, a source need not list the columns for
    /// [`Settings::unmatched_columns`].
    pub fn names_columns(&self) -> bool {
        self.columns.names_columns()
    }

    /// Shows a warning in the task's status. It replaces an earlier one with the same key.
    pub fn warn(&self, key: &str, message: impl Display) {
        match self.health.get() {
            Some(health) => health.warn(key, message),
            None => tracing::warn!("{message}"),
        }
    }

    /// Shows a warning, or removes it if there is no message.
    pub fn set_warning(&self, key: &str, message: Option<String>) {
        match (message, self.health.get()) {
            (Some(message), _) => self.warn(key, message),
            (None, Some(health)) => health.clear_warning(key),
            (None, None) => {}
        }
    }

    /// From now on, warnings go to this status.
    pub(crate) fn report_to(&self, health: &Health) {
        self.health.get_or_init(|| health.clone());
        for subject in ["signal", "notification"] {
            if self.has_channel(subject, "jmx") {
                health.note(format_args!(
                    "The channel jmx in {subject}.enabled.channels has no effect. The worker has no JMX."
                ));
            }
        }
    }

    /// The status of the task.
    pub fn health(&self) -> Health {
        self.health.get().cloned().unwrap_or_default()
    }

    /// Whether the rows are the messages of an outbox. They are sent once, and no target keeps a copy of the table.
    pub fn routes_outbox(&self) -> bool {
        self.config.originals().values().any(|value| value.trim().ends_with("EventRouter"))
    }

    /// Whether the connector may read the table's existing rows without a signal. A statement of the user may leave
    /// out rows or values that an incremental snapshot would write.
    pub(crate) fn may_snapshot(&self, table: &TableId) -> bool {
        self.snapshot.plan(Stored::Nothing).is_ok_and(|plan| plan.read_rows)
            && self.snapshot.includes(table)
            && self.snapshot.select_override(table).is_none()
            && !self.routes_outbox()
    }

    /// Whether `skipped.operations` names the operation.
    pub fn skips(&self, operation: Operation) -> bool {
        self.skipped.iter().any(|code| code == operation.code())
    }

    /// The one source partition.
    pub fn partition(&self) -> SourcePartition {
        SourcePartition::new([("server", self.prefix.as_str())])
    }

    /// Handles an event that cannot be read. `Ok` means that the source skips it.
    pub fn on_bad_event(&self, error: Error) -> Result<()> {
        if is_refusal(&error) || choice(&self.config, "event.processing.failure.handling.mode") == "fail" {
            return Err(error);
        }
        self.count_skipped_event(&error);
        Ok(())
    }

    /// Counts an event that the source skips because of this error.
    pub fn count_skipped_event(&self, error: &Error) {
        let cause = error.message().trim_end_matches('.');
        self.health().count_loss("skipped event", 1, format_args!("An event is skipped: {cause}."));
    }

    /// The name after `schema.name.adjustment.mode`.
    pub fn schema_name(&self, name: &str) -> String {
        self.schema_names.schema(name)
    }

    /// The topic of the prefix, the delimiter and `suffix`. An empty suffix gives the prefix alone.
    pub fn topic(&self, suffix: &str) -> Arc<str> {
        let delimiter = if suffix.is_empty() { "" } else { self.config.string("topic.delimiter") };
        names::topic(&format!("{}{delimiter}{suffix}", self.prefix), false)
    }

    pub(crate) fn table_topic(&self, table: &TableId) -> Arc<str> {
        let name = [&*self.prefix, &table.namespace, &table.name].join(self.config.string("topic.delimiter"));
        names::topic(&name, self.config.string("topic.naming.strategy").contains("Unicode"))
    }

    /// A struct of the records that do not belong to a table.
    pub(crate) fn common_struct(&self, name: &str) -> SchemaBuilder {
        logical::named(Type::Struct, &self.schema_name(&format!("io.debezium.connector.common.{name}")))
    }

    /// Whether `SUBJECT.enabled.channels` names the channel.
    pub(crate) fn has_channel(&self, subject: &str, channel: &str) -> bool {
        self.config.list(&format!("{subject}.enabled.channels")).iter().any(|enabled| enabled == channel)
    }

    fn check_channels(&self) -> Result<()> {
        let needs = [
            ("signal", "kafka", "signal.kafka.bootstrap.servers"),
            ("notification", "sink", "notification.sink.topic.name"),
        ];
        for (subject, channel, key) in needs {
            if self.has_channel(subject, channel) && text(&self.config, key).is_none() {
                return Err(Error::config(format_args!(
                    "{subject}.enabled.channels has {channel}, so set {key}."
                )));
            }
        }
        Ok(())
    }
}

/// The value of a key that takes one of some words, in lower case.
pub(crate) fn choice(config: &Config, key: &str) -> String {
    config.string(key).to_ascii_lowercase()
}

/// A string that is set and not empty.
pub(crate) fn text<'a>(config: &'a Config, key: &str) -> Option<&'a str> {
    config.optional_string(key).filter(|text| !text.is_empty())
}

pub(crate) fn count(config: &Config, key: &str) -> usize {
    usize::try_from(config.integer(key)).unwrap_or(0)
}

pub(crate) fn millis(config: &Config, key: &str) -> Duration {
    Duration::from_millis(config.integer(key).unsigned_abs())
}
