//! Tiered storage in a sixth of the runs. `setup` has the configs, `bucket` the object store, `logs` puts a replica's
//! remote and local records together, `checks` watches the replicas, and `backlog` says what must happen in the end.

mod backlog;
pub mod bucket;
mod checks;
mod logs;
pub mod setup;
pub mod topics;
