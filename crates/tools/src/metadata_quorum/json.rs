//! `barnabas quorum describe --json` and `barnabas quorum replicas --json`.

use protocol::messages::describe_quorum_response::{Node, PartitionData, ReplicaState};
use serde_json::{Value, json};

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
    let rows = |replicas: &[ReplicaState], role: &str| -> Vec<Value> {
        replicas.iter().map(|one| replica(one, role, &partition, &nodes)).collect()
    };
    let voters = rows(&partition.current_voters, "follower");
    let observers = rows(&partition.observers, "observer");
    if arguments.has("--replication") {
        return Ok([voters, observers].concat().into());
    }
    Ok(json!({
        "cluster_id": cluster_id,
        "leader": partition.leader_id,
        "leader_epoch": partition.leader_epoch,
        "high_watermark": partition.high_watermark,
        "voters": voters,
        "observers": observers,
    }))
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
