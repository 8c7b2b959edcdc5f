//! kafka-metadata-quorum: describes the metadata quorum, and adds and removes its voters.

mod add;
pub mod json;

use std::process::ExitCode;

use client::Error;
use protocol::Str;
use protocol::messages::describe_quorum_request::{PartitionData as Wanted, TopicData};
use protocol::messages::describe_quorum_response::{Listener, Node, PartitionData, ReplicaState};
use protocol::messages::{DescribeQuorumRequest, RemoveRaftVoterRequest};

use crate::ToolExit;
use crate::admin::java_text;
use crate::argparse::{ArgumentLine, Arguments, switch, value};
use crate::connecting::block_on;
use crate::output::say;
use crate::subcommands::{self, CONFIG, CONTROLLER, SERVER, Subcommand};

pub const COMMANDS: &[Subcommand] = &[
    Subcommand {
        name: "describe",
        line: &ArgumentLine {
            program: "kafka-metadata-quorum",
            about: "Describes the metadata quorum.",
            arguments: &[
                SERVER,
                CONTROLLER,
                CONFIG,
                switch("--status", "Leader, epoch, high watermark, lag, voters and observers."),
                switch("--replication", "Log end offset, lag and last fetch of each replica."),
                switch("--human-readable", "With --replication: prints how long ago each time was."),
            ],
            examples: &["--bootstrap-server localhost:9092 describe --status"],
        },
        run: describe,
    },
    Subcommand {
        name: "add-controller",
        line: &ArgumentLine {
            program: "kafka-metadata-quorum",
            about: "Adds the controller of this node to the voters.",
            arguments: &[
                SERVER,
                CONTROLLER,
                CONFIG,
                switch("--dry-run", "Prints the change without making it."),
            ],
            examples: &[
                "--bootstrap-controller localhost:9093 --command-config controller.properties add-controller",
            ],
        },
        run: add::run,
    },
    Subcommand {
        name: "remove-controller",
        line: &ArgumentLine {
            program: "kafka-metadata-quorum",
            about: "Removes a controller from the voters.",
            arguments: &[
                SERVER,
                CONTROLLER,
                CONFIG,
                value("--controller-id", "CONTROLLER_ID", "The node id of the controller.")
                    .short("-i")
                    .required(),
                value(
                    "--controller-directory-id",
                    "CONTROLLER_DIRECTORY_ID",
                    "The id of its metadata log directory.",
                )
                .short("-d")
                .required(),
                switch("--dry-run", "Prints the change without making it."),
            ],
            examples: &["--bootstrap-server localhost:9092 remove-controller -i 3 -d MkU3OEVBNTcwNTJENDM2Qg"],
        },
        run: remove,
    },
];

pub fn main(arguments: Vec<String>) -> ExitCode {
    subcommands::main("kafka-metadata-quorum", COMMANDS, arguments)
}

fn describe(arguments: &Arguments) -> Result<(), ToolExit> {
    let (cluster_id, partition, nodes) = query(arguments)?;
    match cluster_id {
        Some(cluster_id) => show_status(&cluster_id, &partition, &nodes),
        None => show_replication(&partition, arguments.has("--human-readable")),
    }
    Ok(())
}

/// Returns the cluster id, the state of the metadata log, and the controllers. The cluster id is fetched only for
/// `--status`.
fn query(arguments: &Arguments) -> Result<(Option<String>, PartitionData, Vec<Node>), ToolExit> {
    let (status, replication) = (arguments.has("--status"), arguments.has("--replication"));
    let human = arguments.has("--human-readable");
    let cluster = subcommands::cluster(arguments)?;
    if status && human {
        return Err(ToolExit::error(
            "The option --human-readable is only supported along with --replication",
        ));
    }
    match (status, replication) {
        (true, true) => {
            let text = "Only one of --status or --replication should be specified with describe sub-command";
            return Err(ToolExit::error(text));
        }
        (false, false) => {
            return Err(ToolExit::error(
                "One of --status or --replication must be specified with describe sub-command",
            ));
        }
        _ => {}
    }
    block_on(async {
        let admin = crate::admin::connect_to(cluster, "describeMetadataQuorum").await?;
        let wanted = TopicData {
            topic_name: Str::from("__cluster_metadata"),
            partitions: vec![Wanted { partition_index: 0 }],
        };
        let response = admin.call(&DescribeQuorumRequest { topics: vec![wanted] }).await?;
        Error::check(response.error_code, response.error_message.as_ref())?;
        let partition = response.topics.into_iter().flat_map(|topic| topic.partitions).next();
        let partition =
            partition.ok_or_else(|| ToolExit::error("the response does not describe the metadata log"))?;
        Error::check(partition.error_code, partition.error_message.as_ref())?;
        if replication {
            return Ok((None, partition, response.nodes));
        }
        let describe = protocol::messages::DescribeClusterRequest {
            endpoint_type: if arguments.has("--bootstrap-controller") { 2 } else { 1 },
            ..Default::default()
        };
        let cluster_id = admin.call(&describe).await?.cluster_id;
        Ok((Some(cluster_id.to_string()), partition, response.nodes))
    })
}

fn show_status(cluster_id: &str, partition: &PartitionData, nodes: &[Node]) {
    let replicas = || partition.current_voters.iter().chain(&partition.observers);
    let leader = replicas().find(|replica| replica.replica_id == partition.leader_id);
    let end = leader.map_or(0, |leader| leader.log_end_offset);
    // The replica that is furthest behind; the first one, if several have the same offset.
    let last = replicas().min_by_key(|replica| replica.log_end_offset);
    let lag = last.map_or(0, |replica| end.saturating_sub(replica.log_end_offset));
    let lag_time = match (leader, last) {
        (Some(leader), Some(last)) if leader.replica_id == last.replica_id => 0,
        (Some(leader), Some(last))
            if leader.last_caught_up_timestamp >= 0 && last.last_caught_up_timestamp >= 0 =>
        {
            leader.last_caught_up_timestamp.saturating_sub(last.last_caught_up_timestamp)
        }
        _ => -1,
    };
    let rows = [
        ("ClusterId:", cluster_id.to_owned()),
        ("LeaderId:", partition.leader_id.to_string()),
        ("LeaderEpoch:", partition.leader_epoch.to_string()),
        ("HighWatermark:", partition.high_watermark.to_string()),
        ("MaxFollowerLag:", lag.to_string()),
        ("MaxFollowerLagTimeMs:", lag_time.to_string()),
        ("CurrentVoters:", replicas_text(&partition.current_voters, nodes)),
        ("CurrentObservers:", replicas_text(&partition.observers, nodes)),
    ];
    for (name, value) in rows {
        say!("{name:23} {value}");
    }
}

fn replicas_text(replicas: &[ReplicaState], nodes: &[Node]) -> String {
    let one = |replica: &ReplicaState| {
        let mut text = format!("{{\"id\": {}", replica.replica_id);
        if !replica.replica_directory_id.is_zero() {
            text.push_str(&format!(", \"directoryId\": \"{}\"", replica.replica_directory_id));
        }
        let endpoints = endpoints(replica, nodes);
        if !endpoints.is_empty() {
            text.push_str(&format!(", \"endpoints\": [\"{}\"]", endpoints.join("\", \"")));
        }
        text + "}"
    };
    format!("[{}]", replicas.iter().map(one).collect::<Vec<_>>().join(", "))
}

/// The listeners of a replica's node, each as `NAME://host:port`.
fn endpoints(replica: &ReplicaState, nodes: &[Node]) -> Vec<String> {
    let endpoint = |Listener { name, host, port, .. }: &Listener| match host.contains(':') {
        true => format!("{name}://[{host}]:{port}"),
        false => format!("{name}://{host}:{port}"),
    };
    let node = nodes.iter().find(|node| node.node_id == replica.replica_id);
    node.into_iter().flat_map(|node| &node.listeners).map(endpoint).collect()
}

fn show_replication(partition: &PartitionData, human: bool) {
    let voters = partition
        .current_voters
        .iter()
        .map(|one| (one, if one.replica_id == partition.leader_id { "Leader" } else { "Follower" }));
    let mut replicas: Vec<_> =
        voters.chain(partition.observers.iter().map(|one| (one, "Observer"))).collect();
    // The leader is printed first.
    replicas.sort_by_key(|(_, role)| *role != "Leader");
    let leader = replicas.iter().find(|(_, role)| *role == "Leader");
    let end = leader.map_or(0, |(leader, _)| leader.log_end_offset);
    let now = crate::dates::now_ms();
    let time = |timestamp: i64| match (human, timestamp) {
        (true, 1..) => format!("{} ms ago", now.saturating_sub(timestamp)),
        (true, _) => "unknown".to_owned(),
        (false, timestamp) => timestamp.to_string(),
    };
    let head = [
        "NodeId",
        "DirectoryId",
        "LogEndOffset",
        "Lag",
        "LastFetchTimestamp",
        "LastCaughtUpTimestamp",
        "Status",
    ];
    let mut rows: Vec<Vec<String>> = vec![head.map(String::from).to_vec()];
    for (one, role) in replicas {
        rows.push(vec![
            one.replica_id.to_string(),
            one.replica_directory_id.to_string(),
            one.log_end_offset.to_string(),
            end.saturating_sub(one.log_end_offset).to_string(),
            time(one.last_fetch_timestamp),
            time(one.last_caught_up_timestamp),
            role.to_owned(),
        ]);
    }
    print_tabbed(&rows);
}

/// Prints columns, each padded to its widest cell and followed by a tab.
pub(crate) fn print_tabbed(rows: &[Vec<String>]) {
    let width =
        |column: usize| rows.iter().filter_map(|row| row.get(column)).map(String::len).max().unwrap_or(0);
    for row in rows {
        let cells = row.iter().enumerate().map(|(column, cell)| format!("{cell:0$}\t", width(column)));
        say!("{}", cells.collect::<String>());
    }
}

fn remove(arguments: &Arguments) -> Result<(), ToolExit> {
    let cluster = subcommands::cluster(arguments)?;
    let id = arguments.integer("--controller-id")?.unwrap_or(-1);
    let directory = arguments.value("--controller-directory-id").unwrap_or("");
    let directory_id = crate::uuid::parse(directory)
        .map_err(|error| ToolExit::error(format!("Failed to parse --controller-directory-id: {error}")))?;
    if id < 0 {
        return Err(ToolExit::error(format!("Invalid negative --controller-id: {id}")));
    }
    if arguments.has("--dry-run") {
        say!("DRY RUN of removing  KRaft controller {id} with directory id {directory_id}");
        return Ok(());
    }
    block_on(async {
        let admin = crate::admin::connect_to(cluster, "removeRaftVoter").await?;
        let request =
            RemoveRaftVoterRequest { cluster_id: None, voter_id: id, voter_directory_id: directory_id };
        let response = admin.call(&request).await?;
        Error::check(response.error_code, response.error_message.as_ref())
            .map_err(|error| ToolExit::error(java_text(&error)))?;
        say!("Removed  KRaft controller {id} with directory id {directory_id}");
        Ok(())
    })
}
