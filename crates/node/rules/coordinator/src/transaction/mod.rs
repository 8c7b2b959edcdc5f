//! The transaction coordinator: one `TransactionCoordinator` for each partition of `__transaction_state`.
//!
//! Each command computes the next state of one transactional id and writes it to the log. Once the record is committed,
//! the state takes effect and the reply is sent. The id accepts no other change in the meantime. Ending a transaction
//! takes two records: the first fixes the outcome, and the second completes the transaction after all of its partitions
//! have received their markers.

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
pub use protocol::extensions::cut;
