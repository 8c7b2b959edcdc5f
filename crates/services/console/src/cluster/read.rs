//! What only the console reads of a cluster. Crate `cluster-view` has the rest.

pub mod ages;
pub mod balancer;
pub mod copies;
pub mod processes;
pub mod transactions;

pub use cluster_view::disks;
