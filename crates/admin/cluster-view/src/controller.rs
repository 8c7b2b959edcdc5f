//! What only the active controller knows: the quorum and the reassignments. Brokers forward these requests, and hold them
//! while there is no controller. Callers therefore pass a `Cluster` whose connections carry nothing else.

use std::collections::BTreeMap;
use std::time::Duration;

use client::messages::describe_quorum_request::{PartitionData, TopicData};
use client::messages::describe_quorum_response::{self, Node};
use client::messages::{
    DescribeQuorumRequest, DescribeQuorumResponse, ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsResponse,
};
use client::raw::Connection;
use client::{ApiRequest, Cluster, Error, ErrorCode, NodeId, Str};

use crate::connections::{Connections, through};
use crate::requests::call;

const TIMEOUT: Duration = Duration::from_secs(5);
/// How long a broker has to reach the controllers after another one has failed to.
const SECOND_OPINION_TIMEOUT: Duration = Duration::from_secs(1);

/// A reassignment that runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Moving {
    /// The old and the new replicas.
    pub replicas: Vec<i32>,
    pub adding: Vec<i32>,
    pub removing: Vec<i32>,
}

/// The reassignments that run, by topic and partition.
pub type Moves = BTreeMap<Str, BTreeMap<i32, Moving>>;

pub async fn moves(cluster: &Cluster) -> Result<Moves, Error> {
    moves_in(ask_controller(cluster, &ListPartitionReassignmentsRequest::default()).await?)
}

pub fn moves_in(response: ListPartitionReassignmentsResponse) -> Result<Moves, Error> {
    Error::check(response.error_code, response.error_message.as_ref())?;
    let topics = response.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.into_iter().map(|one| {
            let (adding, removing) = (one.adding_replicas, one.removing_replicas);
            (one.partition_index, Moving { replicas: one.replicas, adding, removing })
        });
        (topic.name.detached(), partitions.collect())
    });
    Ok(topics.collect())
}

pub async fn quorum(cluster: &Cluster) -> Result<describe_quorum_response::PartitionData, Error> {
    Ok(quorum_in(ask_controller(cluster, &quorum_request()).await?)?.0)
}

/// Also returns the addresses of the voters. The caller limits the time.
pub async fn quorum_with_nodes(
    connection: &Connection,
) -> Result<(describe_quorum_response::PartitionData, Vec<Node>), Error> {
    quorum_in(connection.call(&quorum_request()).await?)
}

/// A broker that is cut off cannot tell that from a quorum without a majority, so this asks all brokers. If some reach
/// the active controller, returns a client that begins with the first, and those of `responding` that do not reach it.
pub async fn second_opinion(cluster: &Cluster, responding: &[i32]) -> Option<(Cluster, Vec<i32>)> {
    let brokers = cluster.metadata().brokers;
    let ids = Vec::from_iter(brokers.keys().map(|id| id.0));
    let mut connected = Vec::new();
    for (id, response) in
        Connections::Own(SECOND_OPINION_TIMEOUT).ask(cluster, &ids, |_| quorum_request()).await
    {
        if quorum_in(response).is_ok_and(|(log, _)| log.leader_id >= 0) {
            connected.push(id);
        }
    }
    let first = &brokers[&NodeId(*connected.first()?)];
    let cut_off = responding.iter().copied().filter(|id| !connected.contains(id));
    Some((through(cluster, first.address()), cut_off.collect()))
}

fn quorum_request() -> DescribeQuorumRequest {
    let log = TopicData {
        topic_name: Str::from_static("__cluster_metadata"),
        partitions: vec![PartitionData { partition_index: 0 }],
    };
    DescribeQuorumRequest { topics: vec![log] }
}

fn quorum_in(
    response: DescribeQuorumResponse,
) -> Result<(describe_quorum_response::PartitionData, Vec<Node>), Error> {
    Error::check(response.error_code, response.error_message.as_ref())?;
    let found = response.topics.into_iter().flat_map(|topic| topic.partitions).next();
    let found = found.ok_or(Error::Broker(ErrorCode::UnknownServerError, None))?;
    Error::check(found.error_code, found.error_message.as_ref()).map(|()| (found, response.nodes))
}

async fn ask_controller<R: ApiRequest>(cluster: &Cluster, request: &R) -> Result<R::Response, Error> {
    call(&cluster.any().await?, request, i16::MAX, TIMEOUT).await.map_err(|error| match error {
        Error::TimedOut(_) => {
            Error::TimedOut("No controller responds. Check that most controllers run.".to_owned())
        }
        error => error,
    })
}
