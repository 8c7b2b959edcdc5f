//! Tiered storage in a sixth of the runs. `setup` has the configs, `bucket` the object store, `logs` puts a replica's
//! remote and local records together, `checks` watches the replicas, and `backlog` says what must happen in the end.
//! `offsets` checks ListOffsets, and `lineage` the reads after an unclean election.

mod backlog;
pub mod bucket;
mod checks;
pub mod lineage;
pub mod logs;
pub mod offsets;
pub mod setup;
pub mod topics;
