//! Tests of single replicas and of whole clusters under faults.

mod lost_disks;
mod random_cluster;
mod roles;
mod support;
