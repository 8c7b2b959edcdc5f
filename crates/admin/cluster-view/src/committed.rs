//! The offsets that groups have committed. For a share group they are the starts of its share partitions.

use client::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use client::messages::offset_fetch_request::OffsetFetchRequestGroup;
use client::messages::{DescribeShareGroupOffsetsRequest, OffsetFetchRequest};
use client::{ApiKey, Cluster, Error, ErrorCode, NodeId, Str};

use crate::groups::{GroupKind, Listed};
use crate::{ask, ask_at_most, known};

/// The last version of OffsetFetch that has the names of topics.
const VERSION_WITH_NAMES: i16 = 9;
/// The first version of OffsetFetch that takes several groups.
const VERSION_WITH_GROUPS: i16 = 8;

#[derive(Clone, Debug)]
pub struct Committed {
    /// Points into the response, so it must not be kept for long.
    pub topic: Str,
    pub partition: i32,
    pub offset: i64,
    /// Only the broker knows the lag of a share group, whose members finish records in any order.
    pub share_lag: Option<i64>,
}

/// The id of a group, and its offsets.
pub type OfGroup = (Str, Result<Vec<Committed>, Error>);

/// The offsets of one group in the topics that the user may describe.
pub async fn of_group(cluster: &Cluster, group: &Listed) -> Result<Vec<Committed>, Error> {
    let found = of_groups(cluster, group.coordinator, group.kind, vec![group.id.clone()]).await?.pop();
    found.map_or(Err(Error::Broker(ErrorCode::UnknownServerError, None)), |(_, offsets)| offsets)
}

/// The offsets of groups of one kind that have the same coordinator.
pub async fn of_groups(
    cluster: &Cluster,
    broker: i32,
    kind: GroupKind,
    ids: Vec<Str>,
) -> Result<Vec<OfGroup>, Error> {
    if kind == GroupKind::Share {
        return of_share_groups(cluster, broker, ids).await;
    }
    if cluster.node(NodeId(broker)).await?.version(ApiKey::OffsetFetch)? < VERSION_WITH_GROUPS {
        return one_by_one(cluster, broker, ids).await;
    }
    let group = |group_id| OffsetFetchRequestGroup { group_id, topics: None, ..Default::default() };
    let request = OffsetFetchRequest { groups: ids.into_iter().map(group).collect(), ..Default::default() };
    let groups = ask_at_most(cluster, broker, &request, VERSION_WITH_NAMES).await?.groups.into_iter();
    Ok(Vec::from_iter(groups.map(|group| {
        let offsets = group.topics.iter().flat_map(|topic| {
            topic
                .partitions
                .iter()
                .filter_map(|one| committed(&topic.name, one.partition_index, one.committed_offset))
        });
        (group.group_id.clone(), Error::check(group.error_code, None).map(|()| offsets.collect()))
    })))
}

async fn one_by_one(cluster: &Cluster, broker: i32, ids: Vec<Str>) -> Result<Vec<OfGroup>, Error> {
    let mut groups = Vec::new();
    for group_id in ids {
        let request = OffsetFetchRequest { group_id, topics: None, ..Default::default() };
        let response = ask(cluster, broker, &request).await?;
        let offsets = response.topics.iter().flat_map(|topic| {
            topic
                .partitions
                .iter()
                .filter_map(|one| committed(&topic.name, one.partition_index, one.committed_offset))
        });
        groups.push((request.group_id, Error::check(response.error_code, None).map(|()| offsets.collect())));
    }
    Ok(groups)
}

async fn of_share_groups(cluster: &Cluster, broker: i32, ids: Vec<Str>) -> Result<Vec<OfGroup>, Error> {
    let group = |group_id| DescribeShareGroupOffsetsRequestGroup { group_id, topics: None };
    let request = DescribeShareGroupOffsetsRequest { groups: ids.into_iter().map(group).collect() };
    let groups = ask(cluster, broker, &request).await?.groups.into_iter();
    Ok(Vec::from_iter(groups.map(|group| {
        let offsets = group.topics.iter().flat_map(|topic| {
            topic.partitions.iter().filter(|one| one.error_code == 0).filter_map(|one| {
                let start = committed(&topic.topic_name, one.partition_index, one.start_offset)?;
                Some(Committed { share_lag: known(one.lag), ..start })
            })
        });
        let mut codes =
            group.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code);
        // Without the partitions whose state cannot be read, the group would seem to have no lag in them.
        let unread = codes.find(|code| lacks_coordinator(ErrorCode::from(*code))).unwrap_or(0);
        let outcome =
            Error::check(group.error_code, group.error_message.as_ref()).and(Error::check(unread, None));
        (group.group_id.clone(), outcome.map(|()| offsets.collect()))
    })))
}

fn lacks_coordinator(code: ErrorCode) -> bool {
    use ErrorCode::{CoordinatorLoadInProgress, CoordinatorNotAvailable, NotCoordinator, RequestTimedOut};
    matches!(code, CoordinatorLoadInProgress | CoordinatorNotAvailable | NotCoordinator | RequestTimedOut)
}

fn committed(topic: &Str, partition: i32, offset: i64) -> Option<Committed> {
    Some(Committed { topic: topic.clone(), partition, offset: known(offset)?, share_lag: None })
}
