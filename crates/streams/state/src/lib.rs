//! The state stores of Barnabas Streams, at the level of bytes. `barnabas-streams-topology` adds types to them.
//!
//! A [`Store`] keeps its writes in memory until [`Store::save`] puts them on disk together with the changelog offset, in
//! one atomic write. [`State`] holds all stores of a process, their memory budgets and their directory.

mod budget;
mod context;
mod directory;
mod disk;
mod error;
mod spec;
mod state;
mod store;
mod table;

pub use context::{RecordContext, RecordMetadata};
pub use error::Error;
pub use spec::{StoreKind, StoreSpec, is_legal_name};
pub use state::{OpenStore, SharedStore, State, StateOptions, StoreSize};
pub use store::{ChangelogRecord, Flushed, Found, Key, Log, Put, Role, Row, Scan, Store, Version};
pub use streams_rules::TaskId;

/// Immutable bytes. Up to 20 of them need no allocation, and a clone never copies more.
type Blob = fjall::Slice;
type Result<T> = std::result::Result<T, Error>;
