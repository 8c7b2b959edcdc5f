//! The transaction coordinator: one `TransactionCoordinator` for each partition of `__transaction_state`.
//!
//! A command becomes the next state of one transactional id. The state is written, and takes effect when the record
//! is committed; then the reply leaves. Until then the id accepts no other change. A transaction ends in two steps: the
//! first record decides the result, and when all its partitions have their marker, a second record completes it.

mod add_partitions;
mod config;
mod coordinator;
mod deferred;
mod end_transaction;
mod expiry;
#[cfg(test)]
mod golden;
mod init_producer_id;
mod inspect;
mod io;
mod markers;
mod partitions;
mod records;
mod refusal;
mod state;
mod timeouts;
mod transactional_id;

pub use config::TransactionConfig;
pub use coordinator::TransactionCoordinator;
pub use inspect::{Sizes, empty_list};
pub use io::{Command, Response};
pub use markers::{MarkerOutcome, MarkerResult, MarkersId, TransactionMarkers};
