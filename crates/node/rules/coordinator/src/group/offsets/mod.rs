//! The committed offsets of a group: their store, the requests about them, and their expiry.

mod commit;
mod delete;
mod expiry;
mod fetch;
mod starts;
mod store;

pub(crate) use commit::{Committer, commit, commit_transactional};
pub(crate) use delete::{
    delete, is_committing, partitions_with_offsets, tombstone, tombstones_of_deleted_topics,
};
pub(crate) use expiry::Sweep;
pub(crate) use fetch::{awaited_write, fetch, named_partitions};
pub(crate) use starts::Starts;
pub use store::CommittedOffset;
pub(crate) use store::Offsets;
