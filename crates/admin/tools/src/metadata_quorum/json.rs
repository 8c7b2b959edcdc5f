//! `barnabas quorum describe --json` and `barnabas quorum replicas --json`.

use protocol::messages::describe_quorum_response::{Node, PartitionData, ReplicaState};
use serde_json::{Map, Value, json};

use super::{COMMANDS, endpoints, query};
use crate::ToolExit;
use crate::argparse::Arguments;

/// Runs the `describe` subcommand with these arguments, and returns its result as JSON.
pub fn describe(arguments: &[String]) -> Result<Value, ToolExit> {
    let arguments = Arguments::parse(COMMANDS[0].line.arguments, arguments)?;
    if arguments.has("--human-readable") {
        return Err(ToolExit::error("--human-readable cannot be used with --json"));
    }
    let (cluster_id, partition, nodes) = query(&arguments)?;
    if arguments.has("--replication") {
        let voters = rows(&partition.current_voters, "follower", &partition, &nodes);
        return Ok([voters, rows(&partition.observers, "observer", &partition, &nodes)].concat().into());
    }
    let mut all = Map::from_iter([("cluster_id".to_owned(), json!(cluster_id))]);
    all.extend(status(&partition, &nodes));
    Ok(all.into())
}

pub fn status(partition: &PartitionData, nodes: &[Node]) -> Map<String, Value> {
    let fields = [
        ("leader", json!(partition.leader_id)),
        ("leader_epoch", json!(partition.leader_epoch)),
        ("high_watermark", json!(partition.high_watermark)),
        ("voters", rows(&partition.current_voters, "follower", partition, nodes).into()),
        ("observers", rows(&partition.observers, "observer", partition, nodes).into()),
    ];
    fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

fn rows(replicas: &[ReplicaState], role: &str, partition: &PartitionData, nodes: &[Node]) -> Vec<Value> {
    replicas.iter().map(|state| replica(state, role, partition, nodes)).collect()
}

fn replica(one: &ReplicaState, role: &str, partition: &PartitionData, nodes: &[Node]) -> Value {
    let is_leader = |replica: &ReplicaState| replica.replica_id == partition.leader_id;
    let leader = partition.current_voters.iter().chain(&partition.observers).find(|one| is_leader(one));
    let known = |number: i64| (number >= 0).then_some(number);
    let end = known(one.log_end_offset);
    json!({
        "id": one.replica_id,
        "directory_id": one.replica_directory_id.to_string(),
        "role": if is_leader(one) { "leader" } else { role },
        "endpoints": endpoints(one, nodes),
        "log_end_offset": end,
        "lag": leader.zip(end).map(|(leader, end)| leader.log_end_offset.saturating_sub(end)),
        "last_fetch_timestamp": known(one.last_fetch_timestamp),
        "last_caught_up_timestamp": known(one.last_caught_up_timestamp),
    })
}
