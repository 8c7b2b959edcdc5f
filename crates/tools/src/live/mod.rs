//! Prints the state of a cluster, once or every second: its leaders, how far replicas are behind, and which
//! are not in sync.

mod view;

use std::io::{IsTerminal, Write};
use std::process::ExitCode;
use std::time::Duration;

use client::{Admin, ClientKind, Cluster, Error, Properties};
use protocol::Str;
use protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use protocol::messages::{
    DescribeLogDirsRequest, DescribeLogDirsResponse, DescribeQuorumRequest, DescribeQuorumResponse,
    MetadataResponse,
};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::ToolExit;
use crate::connecting::{self, block_on};
use crate::short_forms::DEFAULT_SERVER;
pub(crate) use view::View;
use view::{Controller, Node, UnhealthyPartition};

/// How to print the state.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// Whether to print the state every second until Ctrl-C, not only once.
    pub watch: bool,
    /// Whether to print each state as one JSON value, for programs.
    pub json: bool,
}

const INTERVAL: Duration = Duration::from_secs(1);
/// Timeout for the query of the whole state.
const TIMEOUT: Duration = Duration::from_secs(5);
/// How long to wait for a response from the controllers, and from each broker. A node that has not responded by then is
/// most likely down.
const NODE_TIMEOUT: Duration = Duration::from_secs(3);

/// Prints the state of the cluster at these bootstrap servers (`host:port,…`). `file` has the client's properties, if
/// the cluster is secured. Returns a failure exit code if the cluster has a problem.
pub fn print_status(servers: &str, file: Option<&str>, options: Options) -> ExitCode {
    exit_code(block_on(async { run(&local_cluster(servers, file)?, options).await }))
}

/// Like `print_status`, with the client properties in `file` or in the file of `BARNABAS_COMMAND_CONFIG`. Without
/// `servers`, the brokers are those of the file, or else `fallback`.
pub fn print_status_with(
    servers: Option<&str>,
    file: Option<&str>,
    fallback: Option<&str>,
    options: Options,
) -> ExitCode {
    exit_code(block_on(async {
        let mut properties = connecting::command_config(file).map_err(connecting::without_java_class)?;
        connecting::check(ClientKind::Admin, &properties)?;
        let key = "bootstrap.servers".to_owned();
        properties.extend(servers.map(|servers| (key.clone(), servers.to_owned())));
        properties.entry(key).or_insert_with(|| fallback.unwrap_or(DEFAULT_SERVER).to_owned());
        run(&connecting::admin_cluster(&properties)?, options).await
    }))
}

/// A client for the cluster of `barnabas cluster start`, to which `BARNABAS_COMMAND_CONFIG` does not apply.
pub(crate) fn local_cluster(servers: &str, file: Option<&str>) -> Result<Cluster, ToolExit> {
    let properties = file.map_or_else(|| Ok(Properties::new()), connecting::properties_file);
    let mut properties = properties.map_err(connecting::without_java_class)?;
    properties.insert("bootstrap.servers".to_owned(), servers.to_owned());
    Ok(Cluster::from_properties(&properties)?)
}

fn exit_code(is_healthy: Result<bool, ToolExit>) -> ExitCode {
    match is_healthy {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(stop) => stop.report(String::new),
    }
}

async fn run(cluster: &Cluster, options: Options) -> Result<bool, ToolExit> {
    let redraw = options.watch && !options.json && std::io::stdout().is_terminal();
    let watch = async {
        loop {
            let view = match query(cluster, TIMEOUT).await {
                Ok(view) => view,
                Err(ToolExit::Usage(text) | ToolExit::Error(text)) => View::unreachable(text),
                Err(stop) => return Err(stop),
            };
            let text = if options.json { format!("{}\n", view.json()) } else { view.text() };
            show(&text, redraw).map_err(|_| ToolExit::Code(1))?;
            if !options.watch {
                return Ok(view.is_healthy());
            }
            tokio::time::sleep(INTERVAL).await;
        }
    };
    tokio::select! {
        outcome = watch => outcome,
        // Ctrl-C is the normal way to leave watch mode, so it counts as success.
        _ = crate::interrupted::interrupted() => Ok(true),
    }
}

/// Prints the text. With `redraw`, it replaces the previous text on the terminal.
fn show(text: &str, redraw: bool) -> std::io::Result<()> {
    let mut out = std::io::stdout().lock();
    if redraw {
        // Move the cursor to the top left and overwrite the old text, clearing the rest of each line and finally the
        // rest of the screen. Clearing the whole screen first would cause flicker.
        write!(out, "\x1b[H{}\x1b[J", text.replace('\n', "\x1b[K\n"))?;
    } else {
        out.write_all(text.as_bytes())?;
    }
    out.flush()
}

/// Queries the state of the brokers and controllers. If the controllers do not respond, the view is still returned,
/// without their information. If no broker responds within `timeout_total`, returns an error message for the operator.
pub(crate) async fn query(cluster: &Cluster, timeout_total: Duration) -> Result<View, ToolExit> {
    let servers = cluster.config().bootstrap_servers.join(",");
    let brokers = Admin::new(cluster.with_own_connections());
    // Use a separate connection for the request that has to wait for the controllers. A broker answers the requests on
    // one connection in order, so this request would otherwise delay the others.
    let controllers = Admin::new(cluster.with_own_connections());
    let timeout_node = timeout_total.min(NODE_TIMEOUT);
    let (metadata, quorum) = tokio::join!(
        timeout(timeout_total, brokers.metadata(None)),
        timeout(timeout_node, quorum(&controllers))
    );
    let metadata = metadata.map_err(|_| ToolExit::error(format!("no broker answers at {servers}")))?;
    let metadata = metadata.map_err(|error| ToolExit::error(error.to_string()))?;
    let mut view = View { at: crate::dates::now_ms(), leader: -1, ..View::default() };
    match quorum {
        Ok(Ok(answer)) => add_controllers(&answer, &mut view),
        Ok(Err(error)) => view.controllers_error = Some(error.to_string()),
        Err(_) => view.controllers_error = Some(format!("no answer within {} ms", timeout_node.as_millis())),
    }
    view.cluster_id = metadata.cluster_id.as_ref().map(Str::to_string).unwrap_or_default();
    add_partitions(&metadata, &mut view);
    let mut pending = JoinSet::new();
    for id in metadata.brokers.iter().map(|broker| broker.node_id) {
        let brokers = brokers.clone();
        pending.spawn(async move {
            let request = DescribeLogDirsRequest { topics: None };
            (id, timeout(timeout_node, brokers.call_node(id, &request)).await)
        });
    }
    while let Some(one) = pending.join_next().await {
        // A broker that is down or shutting down does not answer, so its log directories are left out.
        let Ok((id, Ok(Ok(answer)))) = one else { continue };
        add_directories(&answer, view.nodes.entry(id).or_default());
    }
    Ok(view)
}

async fn quorum(admin: &Admin) -> Result<DescribeQuorumResponse, Error> {
    let log = TopicData {
        topic_name: Str::from("__cluster_metadata"),
        partitions: vec![PartitionData { partition_index: 0 }],
    };
    let answer = admin.call(&DescribeQuorumRequest { topics: vec![log] }).await?;
    Error::check(answer.error_code, answer.error_message.as_ref())?;
    Ok(answer)
}

fn add_controllers(answer: &DescribeQuorumResponse, view: &mut View) {
    let Some(log) = answer.topics.first().and_then(|topic| topic.partitions.first()) else { return };
    view.leader = log.leader_id;
    view.leader_epoch = log.leader_epoch;
    let replicas = || log.current_voters.iter().chain(&log.observers);
    let end = replicas().find(|one| one.replica_id == log.leader_id).map_or(0, |one| one.log_end_offset);
    view.controllers = log
        .current_voters
        .iter()
        .map(|one| Controller {
            id: one.replica_id,
            lag: end.saturating_sub(one.log_end_offset).max(0),
            // The timestamp is -1 if the controller has not fetched from this leader yet.
            since_fetch_ms: (one.last_fetch_timestamp >= 0)
                .then(|| view.at.saturating_sub(one.last_fetch_timestamp).max(0)),
        })
        .collect();
}

fn add_directories(answer: &DescribeLogDirsResponse, node: &mut Node) {
    node.answers = true;
    let failed = answer.results.iter().filter(|one| Error::check(one.error_code, None).is_err());
    node.failed_directories = failed.map(|one| one.log_dir.to_string()).collect();
    let topics = answer.results.iter().flat_map(|directory| &directory.topics);
    let lags = topics.flat_map(|topic| &topic.partitions).filter(|one| !one.is_future_key);
    (node.lag, node.bytes) = lags.fold((0, 0), |(lag, bytes), one| {
        (one.offset_lag.max(0).saturating_add(lag), one.partition_size.max(0).saturating_add(bytes))
    });
}

fn add_partitions(metadata: &MetadataResponse, view: &mut View) {
    for broker in &metadata.brokers {
        let address = format!("{}:{}", broker.host, broker.port);
        let rack = broker.rack.as_ref().map(Str::to_string);
        view.nodes.insert(broker.node_id, Node { address: Some(address), rack, ..Node::default() });
    }
    for topic in &metadata.topics {
        let name = topic.name.as_deref().unwrap_or_default();
        for one in &topic.partitions {
            view.partitions += 1;
            // An offline broker is missing from the list of brokers, so it can only be discovered from the partitions'
            // replica lists.
            for id in &one.replica_nodes {
                let node = view.nodes.entry(*id).or_default();
                node.replicas += 1;
                node.leads += usize::from(*id == one.leader_id);
                node.in_sync += usize::from(one.isr_nodes.contains(id));
            }
            let leaderless = one.leader_id < 0;
            if leaderless || one.isr_nodes.len() < one.replica_nodes.len() {
                view.unhealthy_partitions.push(UnhealthyPartition {
                    partition: format!("{name}-{}", one.partition_index),
                    leader: (!leaderless).then_some(one.leader_id),
                    replicas: one.replica_nodes.clone(),
                    in_sync: one.isr_nodes.clone(),
                });
            }
        }
    }
}
