//! Brokers with their disks and versions, and the quorum of the controllers.

use axum::Json;
use axum::extract::Path;
use client::messages::describe_quorum_response::ReplicaState;
use client::messages::{ApiVersionsRequest, ApiVersionsResponse};
use client::{ApiKey, Cluster, Error};
use cluster_jobs::BrokerState;
use cluster_view::disks::LogDir;
use cluster_view::{controller, known, sum};
use gateway::{Access, ApiError, Params};
use metadata::features::{METADATA_VERSION, MetadataVersion};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::snapshot::Snapshot;
use super::watch;
use crate::list::{Answer, List, ListQuery};

/// The last version of ApiVersions that does not name the cluster and the node.
const API_VERSIONS_VERSION: i16 = 4;

#[derive(Serialize, ToSchema)]
pub struct BrokerRow {
    id: i32,
    host: Option<String>,
    port: Option<i32>,
    rack: Option<String>,
    /// Whether it is in the cluster and responds.
    online: bool,
    /// Whether it is in the cluster, but does not respond to the console.
    unreachable: bool,
    /// Whether it is the active controller. Null if the user may not describe the quorum.
    controller: Option<bool>,
    /// What an operator wants of it. `active` if the cluster has no balancer, or the user may not read its configs.
    intent: BrokerState,
    leaders: usize,
    replicas: usize,
    out_of_sync: usize,
    size: Option<i64>,
    disk_total: Option<i64>,
    disk_usable: Option<i64>,
    log_dirs: Vec<LogDir>,
}
crate::columns!(BrokerRow: id, host, port, rack, online, controller, leaders, replicas, out_of_sync, size, disk_total, disk_usable);

#[derive(Serialize, ToSchema)]
pub struct BrokerDetail {
    #[serde(flatten)]
    row: BrokerRow,
    /// The newest Kafka release whose metadata version the broker supports.
    version: Option<&'static str>,
    features: Vec<Feature>,
    apis: Vec<SupportedApi>,
}

#[derive(Serialize, ToSchema)]
struct Feature {
    name: String,
    min_version: i16,
    max_version: i16,
    /// The level that the cluster uses.
    level: i16,
}

#[derive(Serialize, ToSchema)]
struct SupportedApi {
    key: i16,
    name: &'static str,
    min_version: i16,
    max_version: i16,
}

#[derive(Serialize, ToSchema)]
pub struct Quorum {
    leader: Option<i32>,
    epoch: i32,
    high_watermark: i64,
    metadata_version: Option<&'static str>,
    features: Vec<Feature>,
    members: Vec<QuorumMember>,
}

#[derive(Serialize, ToSchema)]
struct QuorumMember {
    id: i32,
    /// `leader`, `follower` or `observer`.
    role: &'static str,
    log_end_offset: i64,
    lag: i64,
    last_fetch_at: Option<i64>,
    last_caught_up_at: Option<i64>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub struct BrokerPath {
    pub broker_id: String,
}

impl BrokerRow {
    fn new(id: i32, snapshot: &Snapshot) -> Option<BrokerRow> {
        let (load, broker) = (snapshot.layout.loads.get(&id)?, snapshot.layout.brokers.get(id));
        let log_dirs = snapshot.sizes.as_ref().and_then(|sizes| sizes.disks.of_brokers.get(&id));
        let log_dirs = log_dirs.cloned().unwrap_or_default();
        let unreachable = snapshot.layout.unreachable.contains(&id);
        Some(BrokerRow {
            id,
            host: broker.map(|broker| broker.host.clone()),
            port: broker.map(|broker| broker.port),
            rack: broker.and_then(|broker| broker.rack.clone()),
            online: broker.is_some_and(|broker| broker.is_online) && !unreachable,
            unreachable,
            controller: snapshot.layout.brokers.may_describe.then(|| snapshot.controller() == Some(id)),
            intent: snapshot.control.balancer.intent(id).into(),
            leaders: load.leaders,
            replicas: load.replicas,
            out_of_sync: load.out_of_sync,
            size: sum(log_dirs.iter().map(|one| Some(one.size))),
            disk_total: sum(log_dirs.iter().map(|one| one.disk_total)),
            disk_usable: sum(log_dirs.iter().map(|one| one.disk_usable)),
            log_dirs,
        })
    }
}

/// The brokers, also those that are offline.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/brokers", tag = "console",
    params(("cluster_id" = String, Path), ListQuery), responses((status = 200, body = List<BrokerRow>)))]
pub async fn broker_rows(
    access: Access,
    Params(query): Params<ListQuery>,
) -> Result<Answer<BrokerRow>, ApiError> {
    let look = watch::look_for(&access, &query).await?;
    let rows = look.snapshot.layout.loads.keys().filter_map(|id| BrokerRow::new(*id, &look.snapshot));
    Ok(query.answer("brokers", rows.collect())?.loading(look.is_loading))
}

/// One broker, with the features and requests that it supports.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/brokers/{broker_id}", tag = "console",
    params(("cluster_id" = String, Path), BrokerPath), responses((status = 200, body = BrokerDetail)))]
pub async fn broker_detail(
    access: Access,
    Path(path): Path<BrokerPath>,
) -> Result<Json<BrokerDetail>, ApiError> {
    let snapshot = watch::look(&access, false).await?.snapshot;
    let row = path.broker_id.parse().ok().and_then(|id| BrokerRow::new(id, &snapshot));
    let row =
        row.ok_or_else(|| ApiError::not_found(format!("The broker {} does not exist.", path.broker_id)))?;
    let versions = match row.online {
        true => versions(&access.cluster, row.id).await.unwrap_or_default(),
        false => ApiVersionsResponse::default(),
    };
    let features = features(&versions);
    let version =
        metadata_version(&features, |feature| feature.max_version).and_then(|name| name.split('-').next());
    let apis = versions.api_keys.iter().map(|api| SupportedApi {
        key: api.api_key,
        name: ApiKey::try_from(api.api_key).map_or("Unknown", |key| key.name()),
        min_version: api.min_version,
        max_version: api.max_version,
    });
    Ok(Json(BrokerDetail { row, version, features, apis: apis.collect() }))
}

/// The controllers and their observers.
#[utoipa::path(get, path = "/api/clusters/{cluster_id}/quorum", tag = "console",
    params(("cluster_id" = String, Path)), responses((status = 200, body = Quorum)))]
pub async fn quorum(access: Access) -> Result<Json<Quorum>, ApiError> {
    let quorum = controller::quorum(&watch::forwarding(&access)).await?;
    let versions =
        access.cluster.any().await?.call_at_most(&versions_request(), API_VERSIONS_VERSION).await?;
    let features = features(&versions);
    let leader = quorum.current_voters.iter().find(|voter| voter.replica_id == quorum.leader_id);
    let end = leader.map_or(quorum.high_watermark, |leader| leader.log_end_offset);
    let member = |state: &ReplicaState, role| QuorumMember {
        id: state.replica_id,
        role: if state.replica_id == quorum.leader_id { "leader" } else { role },
        log_end_offset: state.log_end_offset,
        lag: (end - state.log_end_offset.max(0)).max(0),
        last_fetch_at: known(state.last_fetch_timestamp),
        last_caught_up_at: known(state.last_caught_up_timestamp),
    };
    let voters = quorum.current_voters.iter().map(|state| member(state, "follower"));
    Ok(Json(Quorum {
        leader: known(quorum.leader_id),
        epoch: quorum.leader_epoch,
        high_watermark: quorum.high_watermark,
        metadata_version: metadata_version(&features, |feature| feature.level),
        features,
        members: voters.chain(quorum.observers.iter().map(|state| member(state, "observer"))).collect(),
    }))
}

/// A connection knows the versions from when it was opened, but the levels of features may have changed since.
async fn versions(cluster: &Cluster, broker: i32) -> Result<ApiVersionsResponse, Error> {
    cluster_view::ask_at_most(cluster, broker, &versions_request(), API_VERSIONS_VERSION).await
}

fn versions_request() -> ApiVersionsRequest {
    ApiVersionsRequest {
        client_software_name: "barnabas-console".into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..Default::default()
    }
}

fn features(versions: &ApiVersionsResponse) -> Vec<Feature> {
    let mut features = Vec::from_iter(versions.supported_features.iter().map(|one| {
        let finalized = versions.finalized_features.iter().find(|finalized| finalized.name == one.name);
        let level = finalized.map_or(0, |finalized| finalized.max_version_level);
        Feature {
            name: one.name.to_string(),
            min_version: one.min_version,
            max_version: one.max_version,
            level,
        }
    }));
    features.sort_by(|a, b| a.name.cmp(&b.name));
    features
}

fn metadata_version(features: &[Feature], level: fn(&Feature) -> i16) -> Option<&'static str> {
    MetadataVersion(level(features.iter().find(|feature| feature.name == METADATA_VERSION)?)).name()
}
