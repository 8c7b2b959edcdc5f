//! The API of the overview, brokers, topics, groups, queues, Streams, transactions, the search, mirrors, backups, balancing and
//! reassignments.
//!
//! Lists of the whole cluster come from a `snapshot`, which `watch` keeps for each login. A single topic or group is
//! read when it is asked for. `read` has the requests for both.

pub(crate) mod backups;
mod balancing;
mod brokers;
mod changes;
mod clients;
mod commit_interval;
mod configs;
mod findings;
mod group;
mod groups;
mod hanging;
mod health_check;
mod lag_findings;
mod lags;
mod legacy_clients;
mod mirrors;
mod overview;
mod queues;
mod read;
mod reassignment;
mod reset;
mod sample;
mod search;
mod snapshot;
mod streams;
mod topic;
mod topic_changes;
mod topics;
mod transactions;
pub(crate) mod watch;

use gateway::{Routes, routes};

pub(crate) use groups::GroupLags;
pub(crate) use read::processes::process_usages;
pub use sample::{DiskSample, GroupSample, LeaderSample, Sample, TieredSample, TopicSample, sample};

/// The paths below `/api/clusters/{cluster_id}` that this module serves.
pub fn routes() -> Routes {
    Routes::new()
        .routes(routes!(overview::overview))
        .routes(routes!(health_check::cluster_health))
        .routes(routes!(health_check::first_cluster_health))
        .routes(routes!(search::search_everything))
        .routes(routes!(brokers::broker_rows))
        .routes(routes!(brokers::broker_detail))
        .routes(routes!(brokers::quorum))
        .routes(routes!(clients::client_rows))
        .routes(routes!(legacy_clients::legacy_client_rows))
        .routes(routes!(topics::topic_rows))
        .routes(routes!(topic::topic_detail))
        .routes(routes!(topic::partition_rows))
        .routes(routes!(configs::topic_config_rows))
        .routes(routes!(configs::broker_config_rows))
        .routes(routes!(topic::access_rows))
        .routes(routes!(topic_changes::clone_topic))
        .routes(routes!(topic_changes::empty_topic))
        .routes(routes!(topic_changes::elect_leaders))
        .routes(routes!(groups::group_rows))
        .routes(routes!(groups::groups_of_topic))
        .routes(routes!(group::group_detail, reset::delete_group))
        .routes(routes!(group::member_rows))
        .routes(routes!(group::offset_rows))
        .routes(routes!(reset::reset_offsets))
        .routes(routes!(reset::delete_offsets))
        .routes(routes!(transactions::transaction_rows))
        .routes(routes!(transactions::abort_transaction))
        .routes(routes!(hanging::hanging_rows))
        .routes(routes!(hanging::abort_hanging))
        .routes(routes!(mirrors::mirror_rows))
        .routes(routes!(mirrors::mirrored_topic_rows))
        .routes(routes!(backups::backups))
        .merge(balancing::routes())
        .merge(queues::routes())
        .merge(reassignment::routes())
        .merge(streams::routes())
}
