//! One topic: its figures, its partitions, and the ACLs that match it.

use axum::Json;
use axum::extract::Path;
use client::{AclFilter, AclOperation, Cluster, Error, ErrorCode, PatternType, ResourceType};
use cluster_view::brokers::Brokers;
use cluster_view::disks::{ReplicaSize, ReplicaSizes};
use cluster_view::topics::{self, Topic};
use cluster_view::{allows, complete_sum, configs, offsets};
use gateway::{Access, ApiError, Params};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::read::copies::Copies;
use super::topics::TopicRow;
use super::watch;
use crate::list::{Answer, List, ListQuery};

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub struct TopicPath {
    pub topic: String,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct TopicQuery {
    /// The topic has just been created. The response waits until each broker knows it, for at most 10 s.
    #[serde(default)]
    new: bool,
}

#[derive(Serialize, ToSchema)]
pub struct TopicDetail {
    #[serde(flatten)]
    row: TopicRow,
    id: String,
    cleanup_policy: Option<String>,
    retention_ms: Option<i64>,
    retention_bytes: Option<i64>,
    min_insync_replicas: Option<i64>,
    /// Whether `remote.storage.enable` is true.
    tiered: Option<bool>,
    /// -2 stands for `retention_ms`.
    local_retention_ms: Option<i64>,
}

#[derive(Serialize, ToSchema)]
pub struct PartitionRow {
    partition: i32,
    leader: Option<i32>,
    replicas: Vec<i32>,
    in_sync_replicas: Vec<i32>,
    offline_replicas: Vec<i32>,
    start_offset: Option<i64>,
    end_offset: Option<i64>,
    records: Option<i64>,
    /// The bytes of the largest replica.
    size: Option<i64>,
    replica_sizes: Vec<ReplicaSize>,
}
crate::columns!(PartitionRow: partition, leader, replicas, in_sync_replicas, offline_replicas, start_offset, end_offset, records, size);

impl PartitionRow {
    /// Unknown unless each replica has told its size.
    fn size_of_replicas(&self) -> Option<i64> {
        let size_on = |id: &i32| self.replica_sizes.iter().find(|replica| replica.broker == *id);
        complete_sum(self.replicas.iter().map(|id| size_on(id).map(|replica| replica.size)))
    }
}

#[derive(Serialize, ToSchema)]
pub struct AccessRow {
    principal: String,
    host: String,
    operation: String,
    permission: String,
    pattern_type: String,
    pattern: String,
}
crate::columns!(AccessRow: principal, host, operation, permission, pattern_type, pattern);

/// One topic.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/topics/{topic}", tag = "console",
    params(("cluster_id" = String, Path), TopicPath, TopicQuery), responses((status = 200, body = TopicDetail)))]
pub async fn topic_detail(
    access: Access,
    Path(path): Path<TopicPath>,
    Params(query): Params<TopicQuery>,
) -> Result<Json<TopicDetail>, ApiError> {
    if query.new {
        topics::await_spreading(&access.cluster, &path.topic).await?;
    }
    let topic = topics::one(&access.cluster, &path.topic).await?;
    let partitions = partitions(&access.cluster, &topic).await?;
    let configs = match allows(topic.operations, AclOperation::DescribeConfigs) {
        true => configs::of_topic(&access.cluster, &topic.name, false).await.unwrap_or_default(),
        false => Vec::new(),
    };
    let snapshot = watch::look(&access, false).await?.snapshot;
    let mut row = TopicRow::new(&topic, &snapshot);
    if snapshot.layout.brokers.may_describe_configs {
        row.mirror = Copies::read(&access.cluster, &snapshot.control.copies).await.mirrors.remove(&topic.id);
    }
    row.records = complete_sum(partitions.iter().map(|partition| partition.records));
    row.size = complete_sum(partitions.iter().map(PartitionRow::size_of_replicas));
    let number = |key| configs::value(&configs, key).and_then(|text| text.parse().ok());
    Ok(Json(TopicDetail {
        row,
        id: topic.id.to_string(),
        cleanup_policy: configs::value(&configs, "cleanup.policy").map(str::to_owned),
        retention_ms: number("retention.ms"),
        retention_bytes: number("retention.bytes"),
        min_insync_replicas: number("min.insync.replicas"),
        tiered: configs::value(&configs, "remote.storage.enable")
            .map(|text| text.eq_ignore_ascii_case("true")),
        local_retention_ms: number("local.retention.ms"),
    }))
}

/// The partitions of a topic, with offsets, replicas and sizes.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/topics/{topic}/partitions", tag = "console",
    params(("cluster_id" = String, Path), TopicPath, ListQuery), responses((status = 200, body = List<PartitionRow>)))]
pub async fn partition_rows(
    access: Access,
    Path(path): Path<TopicPath>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<PartitionRow>, ApiError> {
    let topic = topics::one(&access.cluster, &path.topic).await?;
    query.answer("partitions", partitions(&access.cluster, &topic).await?)
}

async fn partitions(cluster: &Cluster, topic: &Topic) -> Result<Vec<PartitionRow>, Error> {
    let topics = std::slice::from_ref(topic);
    let brokers = Brokers::read(cluster).await?;
    let mut holders = if brokers.may_describe { brokers.online() } else { Vec::new() };
    holders.retain(|id| topic.partitions().flat_map(|one| one.replicas).any(|replica| replica.broker == *id));
    let ends = offsets::ends(cluster, topics).await;
    let starts = offsets::starts(cluster, topics, &ends).await;
    let sizes = ReplicaSizes::read(cluster, &holders, topics).await;
    Ok(Vec::from_iter(topic.partitions().map(|one| {
        let (start_offset, end_offset) = (starts[0].get(one.index), ends[0].get(one.index));
        PartitionRow {
            partition: one.index,
            leader: one.leader,
            replicas: one.brokers(|_| true),
            in_sync_replicas: one.brokers(|replica| replica.is_in_sync),
            offline_replicas: one.brokers(|replica| replica.is_offline),
            start_offset,
            end_offset,
            records: start_offset.zip(end_offset).map(|(start, end)| (end - start).max(0)),
            size: sizes.largest(&topic.name, one.index),
            replica_sizes: sizes.of(&topic.name, one.index).to_vec(),
        }
    })))
}

/// The ACLs that match a topic. `authorizer` is false if the cluster checks no permissions.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/topics/{topic}/access", tag = "console",
    params(("cluster_id" = String, Path), TopicPath, ListQuery), responses((status = 200, body = List<AccessRow>)))]
pub async fn access_rows(
    access: Access,
    Path(path): Path<TopicPath>,
    Params(query): Params<ListQuery>,
) -> Result<Answer<AccessRow>, ApiError> {
    topics::one(&access.cluster, &path.topic).await?;
    let (resource_type, pattern_type) = (ResourceType::Topic, PatternType::Match);
    let filter = AclFilter { resource_type, pattern_type, name: Some(path.topic), ..Default::default() };
    let acls = match access.admin().acls(&filter).await {
        Err(Error::Broker(ErrorCode::SecurityDisabled, _)) => None,
        acls => Some(acls?),
    };
    let has_authorizer = acls.is_some();
    let mut rows = Vec::from_iter(acls.into_iter().flatten().map(|acl| AccessRow {
        principal: acl.principal,
        host: acl.host,
        operation: acl.operation.name().to_lowercase(),
        permission: acl.permission.name().to_lowercase(),
        pattern_type: acl.resource.pattern_type.name().to_lowercase(),
        pattern: acl.resource.name,
    }));
    rows.sort_by(|a, b| a.principal.cmp(&b.principal));
    Ok(query.answer("access", rows)?.with("authorizer", has_authorizer))
}
