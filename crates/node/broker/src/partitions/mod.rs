//! The replicas of a shard, and the rules that concern a single one. Nothing here knows a subsystem or a handler.

mod append;
mod former_mirror;
mod future_log;
mod log;
mod mirror;
mod mirror_replicas;
mod offsets;
mod open_files;
mod page_cache;
mod partition;
mod pinned;
mod read;
mod table;
mod watchers;

pub(crate) use append::{
    Appended, check_writable, empty_produce_result, fail_produce_result, first_header, refuse_batch,
    transactional_header,
};
pub(crate) use future_log::{FutureLog, Stage};
pub(crate) use log::{
    AppendOrigin, AppendRefused, Found, LogReader, ReplicaLog, aborted_for_response, storage_config,
};
pub(crate) use mirror::refusal_with_text;
pub(crate) use offsets::{
    EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING_UPLOAD, LATEST, LATEST_TIERED, MAX_TIMESTAMP, check_replica,
    empty_offset_result, failed_offset_result, find_offset,
};
pub(crate) use page_cache::{uncache_old_records, write_back_copy};
pub(crate) use partition::{AckNeed, Partition, PartitionOptions, ReplicaFetchState, Waiter, is_listed};
pub(crate) use read::{
    FetchEffects, ReadBudget, failed_read, must_refer_to_leader, nearest_replica, out_of_range_for_follower,
};
pub(crate) use table::{Partitions, Slot};
pub(crate) use watchers::{OnChange, PartitionWatch, SessionKey, Watcher};
