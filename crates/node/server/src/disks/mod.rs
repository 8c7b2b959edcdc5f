//! The log directories from formatting to opening, and the threads that wait for disks and the object store.

pub mod directories;
pub mod disk;
pub mod first_start;
pub mod format;
pub mod format_scram;
pub mod mounts;
pub mod recover_quorum;
pub mod remote_store;
