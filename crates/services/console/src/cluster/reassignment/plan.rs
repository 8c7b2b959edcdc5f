//! A plan for chosen topics and brokers, with its cost. It changes nothing.

use std::collections::{BTreeMap, BTreeSet};

use axum::Json;
use balancer::{Goals, Plan, Role};
use cluster_view::brokers::Brokers;
use cluster_view::controller;
use cluster_view::disks::{self, ReplicaSizes};
use cluster_view::sum;
use cluster_view::topics::Topic;
use gateway::{Access, ApiError, Body};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::planning;
use crate::cluster::topic_changes::chosen;
use crate::cluster::watch;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PlanRequest {
    /// Without it, all topics.
    topics: Option<Vec<String>>,
    brokers: Vec<i32>,
    /// Without it, each partition keeps its number of replicas.
    replication_factor: Option<usize>,
}

#[derive(Serialize, ToSchema)]
pub struct ReassignmentPlan {
    moves: Vec<PlannedMove>,
    /// The partitions of the chosen topics, also those that stay.
    partitions: usize,
    replicas_to_copy: usize,
    bytes: Option<i64>,
    brokers: Vec<BrokerChange>,
}

#[derive(Serialize, ToSchema)]
struct PlannedMove {
    topic: String,
    partition: i32,
    from: Vec<i32>,
    to: Vec<i32>,
    /// The bytes to copy.
    bytes: Option<i64>,
    /// `replication_factor`, `drain`, `racks`, `even_replicas`, `even_bytes` or `even_leaders`.
    reason: &'static str,
}

/// What the plan means for a broker, in the chosen topics. A leader is the first replica of a partition.
#[derive(Default, Serialize, ToSchema)]
struct BrokerChange {
    id: i32,
    replicas_before: usize,
    replicas_after: usize,
    leaders_before: usize,
    leaders_after: usize,
    bytes_in: i64,
    bytes_out: i64,
}

/// What the response says of a partition, beyond the planner's input.
struct Source<'a> {
    topic: &'a Topic,
    index: i32,
    size: Option<i64>,
}

/// Proposes moves that spread the replicas of topics evenly over brokers and racks, and that copy few replicas.
#[utoipa::path(post, path = "/api/clusters/{cluster_id}/reassignments/plan", tag = "console",
    params(("cluster_id" = String, Path)), request_body = PlanRequest, responses((status = 200, body = ReassignmentPlan)))]
pub async fn plan_reassignment(
    access: Access,
    Body(request): Body<PlanRequest>,
) -> Result<Json<ReassignmentPlan>, ApiError> {
    let seat = planning::seat(&access)?;
    let running = controller::moves(&watch::forwarding(&access)).await?;
    let brokers = Brokers::read(&access.cluster).await?;
    let racks = checked_racks(&brokers, &request.brokers)?;
    let topics = chosen(&access.cluster, request.topics.as_deref()).await?;
    if let Some(Topic { name, .. }) = topics.iter().find(|topic| running.contains_key(&topic.name)) {
        return Err(ApiError::new(
            409,
            format!("The topic '{name}' is moving. Wait for the end, or cancel its moves."),
        ));
    }
    let sizes = ReplicaSizes::read(&access.cluster, &brokers.online(), &topics).await;
    let cordoned = disks::cordoned(&access.cluster, &Vec::from_iter(racks.keys().copied())).await;
    let factor = request.replication_factor;
    planning::run(seat, move || plan(&topics, &sizes, &racks, &cordoned, factor)).await?.map(Json)
}

/// The rack of each chosen broker.
fn checked_racks(brokers: &Brokers, chosen: &[i32]) -> Result<BTreeMap<i32, Option<String>>, ApiError> {
    if chosen.is_empty() {
        return Err(ApiError::bad_request("brokers must name at least one broker."));
    }
    let rack = |id: &i32| match brokers.get(*id).filter(|broker| broker.is_online) {
        Some(broker) => Ok((*id, broker.rack.clone())),
        None => Err(ApiError::bad_request(format!(
            "The broker {id} is not online. Choose from {:?}.",
            brokers.online()
        ))),
    };
    chosen.iter().map(rack).collect()
}

fn plan(
    topics: &[Topic],
    sizes: &ReplicaSizes,
    racks: &BTreeMap<i32, Option<String>>,
    cordoned: &BTreeSet<i32>,
    factor: Option<usize>,
) -> Result<ReassignmentPlan, ApiError> {
    let mut partitions = Vec::new();
    let mut sources = Vec::new();
    for (index, topic) in topics.iter().enumerate() {
        for one in topic.partitions() {
            let count = factor.unwrap_or(one.replicas.len());
            if !(1..=racks.len()).contains(&count) {
                let (name, brokers) = (&topic.name, racks.len());
                let advice = format!("Choose more brokers, or a replication factor from 1 to {brokers}.");
                return Err(ApiError::bad_request(format!(
                    "The topic '{name}' cannot have {count} replicas. {advice}"
                )));
            }
            let replicas = one.brokers(|_| true);
            let closed = Vec::from_iter(cordoned.iter().filter(|id| !replicas.contains(id)));
            if count + closed.len() > racks.len() {
                return Err(ApiError::bad_request(format!(
                    "The topic '{}' cannot have {count} replicas, because the brokers {closed:?} are cordoned. Choose \
                     more brokers, or remove their cordoned.log.dirs.",
                    topic.name
                )));
            }
            let size = sizes.largest(&topic.name, one.index);
            sources.push(Source { topic, index: one.index, size });
            partitions.push(balancer::Partition {
                topic: index,
                replicas,
                bytes: size.and_then(|size| u64::try_from(size).ok()).unwrap_or(0),
                replication_factor: count,
                // The user has named these topics, so pinned ones move too.
                mobility: balancer::Mobility::Free,
            });
        }
    }
    let holders = partitions.iter().flat_map(|one| &one.replicas);
    let ids = BTreeSet::from_iter(holders.chain(racks.keys()).copied());
    let broker = |id: i32| match racks.get(&id) {
        Some(rack) => {
            let role = if cordoned.contains(&id) { Role::Keeps } else { Role::Balances };
            balancer::Broker { id, rack: rack.clone(), role, ..Default::default() }
        }
        None => balancer::Broker { id, role: Role::Drains, ..Default::default() },
    };
    let cluster = balancer::Cluster { brokers: ids.into_iter().map(broker).collect(), partitions };
    let plan = balancer::plan(&cluster, Goals { may_lose_racks: true, ..Goals::BALANCE });
    Ok(described(&cluster, &sources, plan))
}

fn described(cluster: &balancer::Cluster, sources: &[Source<'_>], plan: Plan) -> ReassignmentPlan {
    let mut brokers =
        BTreeMap::from_iter(cluster.brokers.iter().map(|one| (one.id, BrokerChange::default())));
    let planned = BTreeMap::from_iter(plan.moves.into_iter().map(|one| (one.partition, one)));
    let mut moves = Vec::new();
    let mut replicas_to_copy = 0;
    for (at, (partition, source)) in cluster.partitions.iter().zip(sources).enumerate() {
        let planned = planned.get(&at);
        let from = &partition.replicas;
        let to = planned.map_or(from, |one| &one.to);
        count_replicas(&mut brokers, from, to, source.size.unwrap_or(0));
        let Some(planned) = planned else { continue };
        let copies = to.iter().filter(|id| !from.contains(id)).count();
        replicas_to_copy += copies;
        moves.push(PlannedMove {
            topic: source.topic.name.to_string(),
            partition: source.index,
            from: from.clone(),
            to: to.clone(),
            bytes: source.size.map(|size| size * copies as i64),
            reason: planned.reason.name(),
        });
    }
    let bytes = sum(moves.iter().map(|one| one.bytes)).or(moves.is_empty().then_some(0));
    let brokers = brokers.into_iter().map(|(id, change)| BrokerChange { id, ..change }).collect();
    ReassignmentPlan { moves, partitions: sources.len(), replicas_to_copy, bytes, brokers }
}

fn count_replicas(brokers: &mut BTreeMap<i32, BrokerChange>, from: &[i32], to: &[i32], size: i64) {
    for (position, id) in from.iter().enumerate() {
        let broker = brokers.entry(*id).or_default();
        broker.replicas_before += 1;
        broker.leaders_before += usize::from(position == 0);
        broker.bytes_out += if to.contains(id) { 0 } else { size };
    }
    for (position, id) in to.iter().enumerate() {
        let broker = brokers.entry(*id).or_default();
        broker.replicas_after += 1;
        broker.leaders_after += usize::from(position == 0);
        broker.bytes_in += if from.contains(id) { 0 } else { size };
    }
}
