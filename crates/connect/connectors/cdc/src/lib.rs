//! Debezium's records and settings, which the sources of database changes share. `docs/connect/cdc.md` is the manual.
//!
//! A source reads its database, describes each table as a [`Table`], and gives each row change to the [`Emitter`]. This
//! crate never talks to a database: for incremental snapshots the source implements [`Chunks`].

mod collisions;
mod columns;
mod coverage;
mod emitter;
mod envelope;
mod filter;
mod heartbeat;
mod incremental;
mod key_sizes;
mod keys;
mod leaks;
pub mod logical;
mod losses;
mod meters;
mod modes;
mod names;
mod notification;
mod null_keys;
mod outbox;
mod settings;
mod snapshot;
mod table;
mod transaction;

pub use coverage::{Capacity, ColumnShape, Coverage, Shape};
pub use emitter::{Change, Emitter};
pub use envelope::{Operation, Place, SourceLayout};
pub use filter::Patterns;
pub use incremental::{Chunk, ChunkQuery, Chunks, KeyText};
pub use keys::config_def;
pub use losses::{Caveat, Consent, is_refusal};
pub use modes::{DecimalMode, Modes, TimeMode};
pub use names::{TableId, listing};
pub use settings::{Family, Settings};
pub use snapshot::{Plan, Snapshot, SnapshotMode, SnapshotSettings, Stored};
pub use table::{Column, Row, Table, TableDefinition};

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;
