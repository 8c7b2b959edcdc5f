//! The files of the metadata log: its batches, its snapshots and the small files next to them. Formatting and recovery
//! work on these files while the node is stopped.

pub(crate) mod batches;
pub(crate) mod committed_offset;
pub(crate) mod disk_reserve;
pub mod format;
pub(crate) mod identifiers;
pub(crate) mod load;
pub(crate) mod loss;
pub(crate) mod metadata_log;
pub mod recovery;
pub(crate) mod snapshot_file;
