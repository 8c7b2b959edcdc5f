//! Tests of the controller, its records and its image.

mod balancing;
mod cluster;
mod controller;
mod cordons;
mod demotion;
mod elr_changes;
mod every_config;
mod failed_directories;
mod fuzz;
mod harness;
mod inherited_configs;
mod kafka_log;
mod manual;
mod mirrors;
mod random;
mod recovery;
mod repeated_changes;
mod tiered_storage;
mod tokens;
mod topic_policy;
