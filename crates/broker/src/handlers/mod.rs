//! The handlers of requests, one file for each API. A handler returns the response, or starts work that sends
//! it later. Handlers keep no state.

pub(crate) mod add_partitions_to_txn;
pub(crate) mod alter_configs;
pub(crate) mod alter_replica_log_dirs;
pub(crate) mod api_versions;
pub(crate) mod consumer_groups;
pub(crate) mod controller;
pub(crate) mod delete_records;
pub(crate) mod describe_acls;
pub(crate) mod describe_client_quotas;
pub(crate) mod describe_cluster;
pub(crate) mod describe_configs;
pub(crate) mod describe_log_dirs;
pub(crate) mod describe_producers;
pub(crate) mod describe_topic_partitions;
pub(crate) mod fetch;
pub(crate) mod find_coordinator;
pub(crate) mod groups;
pub(crate) mod init_producer_id;
pub(crate) mod list_config_resources;
pub(crate) mod list_offsets;
pub(crate) mod metadata;
pub(crate) mod offset_for_leader_epoch;
pub(crate) mod produce;
pub(crate) mod replica_fetch;
pub(crate) mod scram;
pub(crate) mod session_fetch;
pub(crate) mod share_fetch;
pub(crate) mod share_groups;
pub(crate) mod share_offsets;
pub(crate) mod share_state;
pub(crate) mod streams_groups;
pub(crate) mod tiered_status;
pub(crate) mod tokens;
pub(crate) mod topic_creation;
pub(crate) mod transactions;
pub(crate) mod txn_offset_commit;
pub(crate) mod write_txn_markers;

mod coordinated;
mod parts;

pub(crate) use parts::{fill, finished, merge, operate, push_operation};
