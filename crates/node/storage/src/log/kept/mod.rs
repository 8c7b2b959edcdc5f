//! The records that were removed from the log and are kept aside (decision 0023).
//!
//! Invariant: a truncation removes records that it is to keep only when their copy is synced.

mod directories;
mod recovered;
mod truncation;

pub use directories::{KEPT_DIRECTORY_PREFIX, KeepLimits, KeptFiles, RemovedKept};
pub(super) use directories::{has_space_for, kept_directory};
pub(super) use truncation::Destination;
pub use truncation::{Kept, Truncation};

#[derive(Debug)]
pub(super) struct KeptRecords {
    /// Oldest first.
    directories: Vec<directories::KeptDirectory>,
    pending_truncation: Option<Box<truncation::PendingTruncation>>,
}
