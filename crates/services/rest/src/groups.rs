//! Asks coordinators about consumer groups. It gives up sooner than `client::Admin`, because an HTTP caller waits.

use std::collections::BTreeMap;

use client::raw::{Connection, CoordinatorKind};
use client::{
    Cluster, Committed, Error, ErrorCode, GroupDescription, GroupFilter, NodeId, Str, TopicPartition, attempt,
};
use cluster_view::brokers::Brokers;
use cluster_view::coordinators::GROUPS;
use cluster_view::topics;
use gateway::ApiError;

use crate::errors::NO_GROUP;
use crate::lookup;

/// All consumer groups that the caller may see, each with its name and the id of its coordinator, sorted by name.
pub async fn all(cluster: &Cluster) -> Result<Vec<(String, GroupDescription, i32)>, ApiError> {
    let brokers = Brokers::read(cluster).await?;
    // No broker lists the groups whose coordinator is offline, and a part of the list would make them seem deleted.
    if brokers.all.iter().any(|broker| !broker.is_online)
        && let Some(omission) = GROUPS.omission(&topics::all(cluster).await?, &[])
    {
        return Err(ApiError::of_code(ErrorCode::CoordinatorNotAvailable, omission));
    }
    let mut found = Vec::new();
    for broker in brokers.online() {
        let connection = cluster.node(NodeId(broker)).await?;
        let listed = attempt::list_groups(&connection, &GroupFilter::default()).await?;
        let of_consumers = listed.into_iter().filter(|group| is_of_consumers(&group.protocol_type));
        let ids: Vec<Str> = of_consumers.map(|group| group.group_id.into()).collect();
        for ids in ids.chunks(500) {
            let groups = describe(&connection, ids.to_vec()).await?;
            found.extend(groups.into_iter().map(|(id, group)| (id, group, broker)));
        }
    }
    found.sort_by(|a, b| a.0.cmp(&b.0));
    Ok(found)
}

/// The group, with its members sorted by id.
pub async fn find(cluster: &Cluster, id: &str) -> Result<GroupDescription, ApiError> {
    let found = at_coordinator(cluster, id, |connection| async move {
        let group = describe(&connection, vec![id.into()]).await?.pop();
        Ok(group.map(|(_, group)| group))
    });
    found.await?.ok_or_else(|| ApiError::new(NO_GROUP, format!("Consumer group {id} does not exist.")))
}

/// All committed offsets of the group.
pub async fn committed(cluster: &Cluster, id: &str) -> Result<BTreeMap<TopicPartition, Committed>, Error> {
    at_coordinator(cluster, id, |connection| async move { attempt::group_offsets(&connection, id).await })
        .await
}

/// Calls the group's coordinator, and again while the coordinator moves or loads.
async fn at_coordinator<T, F: Future<Output = Result<T, Error>>>(
    cluster: &Cluster,
    id: &str,
    call: impl Fn(Connection) -> F,
) -> Result<T, Error> {
    let mut tries = 0;
    loop {
        match call(cluster.coordinator(CoordinatorKind::Group, id).await?).await {
            Err(error) if error.is_retriable() && tries < lookup::RETRIES => tries += 1,
            outcome => return outcome,
        }
        tokio::time::sleep(cluster.config().retry_backoff * tries).await;
    }
}

/// Leaves out the groups that do not exist, or are no consumer groups.
async fn describe(connection: &Connection, ids: Vec<Str>) -> Result<Vec<(String, GroupDescription)>, Error> {
    let has_others = ids.len() > 1;
    let mut groups = Vec::new();
    for (id, outcome) in attempt::describe_consumer_groups(connection, ids).await? {
        let mut group = match outcome {
            Err(Error::Broker(ErrorCode::GroupIdNotFound, _)) => continue,
            // The group reads a topic that the caller may not see. That must not hide the other groups.
            Err(Error::Broker(ErrorCode::TopicAuthorizationFailed, _)) if has_others => continue,
            outcome => outcome?,
        };
        if group.state != "Dead" && is_of_consumers(&group.protocol_type) {
            group.members.sort_by(|a, b| a.member_id.cmp(&b.member_id));
            groups.push((id, group));
        }
    }
    Ok(groups)
}

fn is_of_consumers(protocol_type: &str) -> bool {
    matches!(protocol_type, "" | "consumer")
}
