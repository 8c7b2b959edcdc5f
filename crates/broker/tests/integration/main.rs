//! Tests that drive shards through their events, with files in memory.

mod api_table;
mod authorization;
mod cleaner;
mod cluster;
mod consumer_groups;
mod deletion;
mod dynamic_configs;
mod fuzz;
mod groups;
mod hanging_transactions;
mod life;
mod log_directories;
mod logins;
mod lost_directories;
mod metadata;
mod node;
mod open_files;
mod partitions;
mod produce_fetch;
mod reassigned_replica;
mod reconfigure;
mod replication;
mod replication_random;
mod share_groups;
mod support;
mod transactions;
