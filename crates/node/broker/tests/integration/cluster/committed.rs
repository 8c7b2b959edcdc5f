//! Reads committed records.

use actor::event::ConnectionId;
use protocol::Response;
use protocol::messages::{FetchRequest, fetch_request};
use records::Batches;

use super::Cluster;
use crate::support::values;

const READ_COMMITTED: i8 = 1;

/// Reads `t-0` with isolation level read_committed: last stable offset, values, and first offsets of aborted
/// transactions.
pub fn read(cluster: &mut Cluster, client: ConnectionId) -> (i64, String, Vec<i64>) {
    let partition = fetch_request::FetchPartition {
        current_leader_epoch: -1,
        partition_max_bytes: 1 << 20,
        ..Default::default()
    };
    let topics = vec![fetch_request::FetchTopic {
        topic: "t".into(),
        partitions: vec![partition],
        ..Default::default()
    }];
    let request = FetchRequest {
        isolation_level: READ_COMMITTED,
        max_bytes: 1 << 20,
        session_epoch: -1,
        topics,
        ..Default::default()
    };
    let Response::Fetch(response) = cluster.call(client, 12, request) else { panic!() };
    let data = &response.responses[0].partitions[0];
    let bytes = data.records.bytes().unwrap_or_default();
    let batches = Batches::new(&bytes).flatten().filter(|batch| !batch.is_control());
    let values = values(&batches.flat_map(|batch| batch.bytes().to_vec()).collect::<Vec<_>>());
    let texts = values.into_iter().map(|(_, value)| value).collect::<Vec<_>>().join(" ");
    let aborted = data.aborted_transactions.iter().flatten().map(|aborted| aborted.first_offset).collect();
    (data.last_stable_offset, texts, aborted)
}
