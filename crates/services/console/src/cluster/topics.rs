//! The list of topics.

use client::AclOperation;
use cluster_jobs::topic_owners::{self, TopicOwner};
use cluster_view::allows;
use cluster_view::topics::{self, Topic};
use gateway::{Access, ApiError, Params};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::snapshot::Snapshot;
use super::watch;
use crate::list::{Answer, List, ListQuery};
use crate::rights::Operations;

/// A topic. A metric is null while it loads, if the user may not see it, and if a broker has not told its part.
#[derive(Clone, Serialize, ToSchema)]
pub struct TopicRow {
    name: String,
    internal: bool,
    /// Whether it is a topic of the schema registry, Connect or another built-in service.
    pub service: bool,
    /// What keeps its state in the topic, to judge by the name.
    owner: Option<TopicOwner>,
    /// The mirror of which the topic is a copy. Null also if the user lacks DescribeConfigs on the cluster.
    pub mirror: Option<String>,
    pub partitions: usize,
    replication_factor: usize,
    offline_partitions: usize,
    under_replicated_partitions: usize,
    /// End offsets minus start offsets.
    pub records: Option<i64>,
    /// The bytes of all replicas on local disks.
    pub size: Option<i64>,
    /// The bytes in the object store. Null unless the topic is tiered, and with Apache Kafka.
    remote_size: Option<i64>,
    /// The bytes of closed segments that are not uploaded yet.
    upload_lag: Option<i64>,
    /// Why uploads, deletions or remote reads fail at present.
    remote_failure: Option<String>,
    pub records_per_second: Option<f64>,
    /// How many groups have offsets in the topic.
    groups: Option<usize>,
    /// The largest lag that one group has in the topic.
    lag: Option<i64>,
    /// What the caller may do with the topic.
    #[schema(value_type = Vec<String>)]
    operations: Operations,
}
crate::columns!(TopicRow: name, internal, partitions, replication_factor, offline_partitions, under_replicated_partitions, records, size, records_per_second, groups, lag, remote_size, upload_lag);

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct TopicFilter {
    /// Includes the topics in which the brokers keep their own data.
    #[serde(default)]
    internal: bool,
    /// False leaves out the topics of services.
    services: Option<bool>,
}

impl TopicRow {
    pub fn new(topic: &Topic, snapshot: &Snapshot) -> TopicRow {
        let traffic = snapshot.traffic.as_ref().and_then(|traffic| traffic.of(topic));
        let tiered = snapshot.sizes.as_ref().and_then(|sizes| sizes.disks.tiered.0.get(topic.name.as_str()));
        let readers =
            snapshot.complete_lags().map(|lags| lags.topics.get(&topic.name).copied().unwrap_or_default());
        let exists = |name: &str| topics::find(&snapshot.layout.topics, name).is_some();
        TopicRow {
            name: topic.name.to_string(),
            internal: topic.is_internal,
            service: topic_owners::is_of_service(&topic.name, &exists),
            owner: TopicOwner::of(&topic.name),
            mirror: snapshot.control.copies.mirrors.get(&topic.id).cloned(),
            partitions: topic.partition_count(),
            replication_factor: topic.replication_factor(&snapshot.control.moves),
            offline_partitions: topic.offline_partitions(),
            under_replicated_partitions: topic.under_replicated_partitions(&snapshot.control.moves),
            records: traffic.and_then(|traffic| traffic.records),
            size: snapshot.sizes.as_ref().and_then(|sizes| sizes.of(topic)),
            remote_size: tiered.map(|tiered| tiered.remote_bytes),
            upload_lag: tiered.map(|tiered| tiered.upload_lag_bytes),
            remote_failure: tiered.and_then(|tiered| tiered.failure.clone()),
            records_per_second: traffic.and_then(|traffic| traffic.records_per_second),
            groups: readers.map(|readers| readers.groups),
            lag: readers.and_then(|readers| readers.largest_lag),
            operations: Operations(topic.operations),
        }
    }
}

/// The topics that the caller may describe. `may_create` says whether the caller could create one of them.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/topics", tag = "console",
    params(("cluster_id" = String, Path), ListQuery, TopicFilter), responses((status = 200, body = List<TopicRow>)))]
pub async fn topic_rows(
    access: Access,
    Params(query): Params<ListQuery>,
    Params(filter): Params<TopicFilter>,
) -> Result<Answer<TopicRow>, ApiError> {
    let look = watch::look_for(&access, &query).await?;
    let topics = look.snapshot.layout.topics.iter().filter(|topic| filter.internal || !topic.is_internal);
    let rows = topics.map(|topic| TopicRow::new(topic, &look.snapshot));
    let rows = rows.filter(|row| !row.service || filter.services != Some(false)).collect();
    let may_create =
        look.snapshot.layout.topics.iter().any(|topic| allows(topic.operations, AclOperation::Create));
    Ok(query.answer("topics", rows)?.with("may_create", may_create).loading(look.is_loading))
}
