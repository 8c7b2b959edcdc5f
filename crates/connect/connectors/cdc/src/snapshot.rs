//! The rules of the first snapshot: whether a task takes one, of which tables, and how its records are marked.

use std::collections::BTreeMap;
use std::time::Duration;

use connect_api::{Config, Error, Result};

use crate::TableId;
use crate::filter::Patterns;
use crate::settings::{choice, millis};

const OVERRIDES: &str = "snapshot.select.statement.overrides";

/// The field `source.snapshot` of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Snapshot {
    /// A row of a snapshot that no other variant describes.
    True,
    /// The first row of a snapshot.
    First,
    /// The first row of a table.
    FirstInTable,
    /// The last row of a table.
    LastInTable,
    /// The last row of a snapshot.
    Last,
    /// A change from the log.
    False,
    /// A row of an incremental snapshot.
    Incremental,
}

impl Snapshot {
    /// The texts, in the order of the variants.
    pub(crate) const NAMES: [&str; 7] = [
        "true",
        "first",
        "first_in_data_collection",
        "last_in_data_collection",
        "last",
        "false",
        "incremental",
    ];

    /// The mark of a row at this place in a snapshot.
    pub fn of_row(
        first_of_all: bool,
        first_in_table: bool,
        last_in_table: bool,
        last_of_all: bool,
    ) -> Snapshot {
        match (first_of_all, first_in_table, last_in_table, last_of_all) {
            (.., true) => Snapshot::Last,
            (true, ..) => Snapshot::First,
            (_, _, true, _) => Snapshot::LastInTable,
            (_, true, ..) => Snapshot::FirstInTable,
            _ => Snapshot::True,
        }
    }
}

/// `snapshot.mode`
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotMode {
    /// A snapshot at every start.
    Always,
    /// A snapshot at the first start.
    Initial,
    /// A snapshot at the first start, and no changes.
    InitialOnly,
    /// Only changes.
    NoData,
    /// A snapshot at the first start, and whenever the log has lost the stored position.
    WhenNeeded,
    /// Rebuilds a lost schema history.
    Recovery,
    /// `configuration_based`
    Configured {
        /// What each start does.
        plan: Plan,
        /// Whether a lost position leads to a snapshot.
        on_data_error: bool,
    },
}

/// What a task finds in its stored offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stored {
    /// There is no offset.
    Nothing,
    /// A snapshot was interrupted.
    SnapshotUnfinished,
    /// A position that the log still has.
    Streaming,
    /// A position that the log no longer has.
    Lost,
}

/// What a task does after its start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Plan {
    /// It writes a record for each row.
    pub read_rows: bool,
    /// It builds the schema history from the tables as they are now.
    pub read_schemas: bool,
    /// It then follows the log.
    pub stream: bool,
}

/// The `snapshot.*` settings.
pub struct SnapshotSettings {
    /// When a snapshot is taken.
    pub mode: SnapshotMode,
    /// The wait before a snapshot.
    pub delay: Duration,
    /// The wait after a snapshot.
    pub streaming_delay: Duration,
    pub(crate) tables: Patterns,
    overrides: BTreeMap<TableId, String>,
}

impl SnapshotSettings {
    pub(crate) fn new(config: &Config) -> Result<SnapshotSettings> {
        let mut overrides = BTreeMap::new();
        for name in config.list(OVERRIDES) {
            let select = config.originals().get(&format!("{OVERRIDES}.{name}"));
            let (table, select) = TableId::parse(name).zip(select).ok_or_else(|| {
                Error::config(format_args!(
                    "{OVERRIDES} names {name}. Write it as namespace.table, and put its SELECT into {OVERRIDES}.{name}."
                ))
            })?;
            overrides.insert(table, select.clone());
        }
        Ok(SnapshotSettings {
            mode: mode(config),
            delay: millis(config, "snapshot.delay.ms"),
            streaming_delay: millis(config, "streaming.delay.ms"),
            tables: Patterns::parse(config.string("snapshot.include.collection.list"))?,
            overrides,
        })
    }

    /// What to do with this offset. A lost position is an error unless the mode allows a new snapshot.
    pub fn plan(&self, stored: Stored) -> Result<Plan> {
        let plan = |read_rows, read_schemas, stream| Ok(Plan { read_rows, read_schemas, stream });
        let is_new = stored != Stored::Streaming;
        match (self.mode, stored) {
            (SnapshotMode::Always, _) | (SnapshotMode::WhenNeeded, Stored::Lost) => plan(true, true, true),
            (
                SnapshotMode::Configured { plan: Plan { stream, .. }, on_data_error: true, .. },
                Stored::Lost,
            ) => plan(true, true, stream),
            (SnapshotMode::InitialOnly, Stored::Lost) => plan(false, false, false),
            (_, Stored::Lost) => Err(Error::failed(
                "The database no longer has the changes after the stored offset. Set snapshot.mode=when_needed to take a new snapshot.",
            )),
            (SnapshotMode::Initial | SnapshotMode::WhenNeeded, _) => plan(is_new, is_new, true),
            (SnapshotMode::InitialOnly, _) => plan(is_new, is_new, false),
            (SnapshotMode::NoData, _) => plan(false, is_new, true),
            (SnapshotMode::Recovery, _) => plan(false, true, true),
            (SnapshotMode::Configured { plan, .. }, _) => Ok(plan),
        }
    }

    /// Whether a snapshot reads the rows of this captured table.
    pub fn includes(&self, table: &TableId) -> bool {
        self.tables.is_empty() || self.tables.matches(&table.to_string())
    }

    /// The user's statement that selects the table's rows.
    pub fn select_override(&self, table: &TableId) -> Option<&str> {
        self.overrides.get(table).map(String::as_str)
    }
}

fn mode(config: &Config) -> SnapshotMode {
    let switch = |name: &str| config.boolean(&format!("snapshot.mode.configuration.based.{name}"));
    match &*choice(config, "snapshot.mode") {
        "always" => SnapshotMode::Always,
        "initial_only" => SnapshotMode::InitialOnly,
        "no_data" | "never" | "schema_only" => SnapshotMode::NoData,
        "when_needed" => SnapshotMode::WhenNeeded,
        "recovery" | "schema_only_recovery" => SnapshotMode::Recovery,
        "configuration_based" => SnapshotMode::Configured {
            plan: Plan {
                read_rows: switch("snapshot.data"),
                read_schemas: switch("snapshot.schema"),
                stream: switch("start.stream"),
            },
            on_data_error: switch("snapshot.on.data.error"),
        },
        _ => SnapshotMode::Initial,
    }
}
