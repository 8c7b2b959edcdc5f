//! Prints the state of a cluster, once or every second: its leaders, how far replicas are behind, and which
//! are not in sync.

mod view;

use std::io::{IsTerminal, Write};
use std::process::ExitCode;
use std::time::Duration;

use client::{ClientKind, Cluster, Properties};
use cluster_view::disks::LogDir;
use cluster_view::layout::Layout;
use cluster_view::sum;
use health::{Observation, Quorum};
use protocol::extensions::findings::shell_word;

use crate::ToolExit;
use crate::connecting::{self, block_on};
use crate::default_broker::DEFAULT_SERVER;
pub(crate) use view::View;
pub use view::size;
use view::{Node, UnhealthyPartition};

/// How to print the state.
#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// Whether to print the state every second until Ctrl-C, not only once.
    pub watch: bool,
    /// Whether to print each state as one JSON value, for programs.
    pub json: bool,
}

const INTERVAL: Duration = Duration::from_secs(1);
/// How long to wait for the metadata from any broker.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Prints the state of the cluster at these bootstrap servers (`host:port,…`). `file` has the client's properties, if
/// the cluster is secured. Returns a failure exit code if the cluster has a problem.
pub fn print_status(servers: &str, file: Option<&str>, options: Options) -> ExitCode {
    exit_code(block_on(async { run(&local_cluster(servers, file)?, file, options).await }))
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
        run(&connecting::admin_cluster(&properties)?, file, options).await
    }))
}

/// A client for the cluster of `barnabas cluster start`, to which `BARNABAS_COMMAND_CONFIG` does not apply.
pub(crate) fn local_cluster(servers: &str, file: Option<&str>) -> Result<Cluster, ToolExit> {
    let properties = file.map_or_else(|| Ok(Properties::new()), connecting::properties_file);
    let mut properties = properties.map_err(connecting::without_java_class)?;
    properties.insert("bootstrap.servers".to_owned(), servers.to_owned());
    Ok(connecting::silent_cluster(&properties)?)
}

fn exit_code(is_healthy: Result<bool, ToolExit>) -> ExitCode {
    match is_healthy {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(stop) => stop.report(String::new),
    }
}

async fn run(cluster: &Cluster, file: Option<&str>, options: Options) -> Result<bool, ToolExit> {
    let redraw = options.watch && !options.json && std::io::stdout().is_terminal();
    let watch = async {
        loop {
            let view = match query_with_lags(cluster, file).await {
                Ok(view) => view,
                Err(ToolExit::Usage(text) | ToolExit::Error(text)) => {
                    crate::http_port::check().await?;
                    View::unreachable(text)
                }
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
pub(crate) async fn query(
    cluster: &Cluster,
    file: Option<&str>,
    timeout_total: Duration,
) -> Result<View, ToolExit> {
    Ok(view_of(observe(cluster, timeout_total).await?, &connection_flags(cluster, file)))
}

/// The flags with which another command reaches this cluster as the same user.
pub(crate) fn connection_flags(cluster: &Cluster, file: Option<&str>) -> String {
    let servers = cluster.config().bootstrap_servers.join(",");
    let config = file.map(|file| format!(" --command-config {}", shell_word(file))).unwrap_or_default();
    format!("--bootstrap-server {}{config}", shell_word(&servers))
}

async fn query_with_lags(cluster: &Cluster, file: Option<&str>) -> Result<View, ToolExit> {
    let observation = observe(cluster, TIMEOUT).await?;
    let lags = observation.lags().await;
    let may_describe_configs = observation.may_describe_configs;
    let mut view = view_of(observation, &connection_flags(cluster, file));
    for (id, node) in &mut view.nodes {
        node.lag = lags.get(id).copied();
    }
    // Apache Kafka logs each request for the balancer's state, so it is read only if there is something to explain.
    let has_idle_broker = view.nodes.values().any(|node| node.leads == 0 && node.replicas > 0);
    if may_describe_configs && (has_idle_broker || !view.is_healthy()) {
        view.in_maintenance = cluster_jobs::brokers_in_maintenance(cluster).await;
    }
    Ok(view)
}

async fn observe(cluster: &Cluster, timeout_total: Duration) -> Result<Observation, ToolExit> {
    health::observe(cluster, timeout_total).await.map_err(|error| ToolExit::error(error.to_string()))
}

fn view_of(observation: Observation, flags: &str) -> View {
    let unchecked_topics = observation.unchecked_topics();
    let Observation { facts, layout, disks, quorum_error, .. } = observation;
    let mut view = View {
        at: crate::dates::now_ms(),
        findings: facts.findings().into_iter().map(|finding| finding.with_flags(flags)).collect(),
        controllers_error: quorum_error.map(|error| error.to_string()),
        cluster_id: layout.brokers.cluster_id.clone(),
        leader: -1,
        partitions: layout.count(|topic| topic.partition_count()),
        unchecked_topics,
        unhealthy_partitions: unhealthy_partitions(&layout),
        ..View::default()
    };
    if let Quorum::Active { leader, epoch, voters, .. } = facts.quorum {
        view.leader = leader;
        view.leader_epoch = epoch;
        view.controllers = voters;
    }
    for (id, load) in &layout.loads {
        let online = layout.brokers.get(*id).filter(|broker| broker.is_online);
        let log_dirs = disks.of_brokers.get(id).map_or(&[][..], Vec::as_slice);
        let paths = |holds: fn(&&LogDir) -> bool| {
            log_dirs.iter().filter(holds).map(|log_dir| log_dir.path.clone()).collect()
        };
        let node = Node {
            address: online.map(|broker| format!("{}:{}", broker.host, broker.port)),
            rack: online.and_then(|broker| broker.rack.clone()),
            leads: load.leaders,
            replicas: load.replicas,
            in_sync: load.replicas - load.out_of_sync,
            lag: None,
            bytes: sum(log_dirs.iter().map(|log_dir| Some(log_dir.size - log_dir.future_size))),
            answers: disks.of_brokers.contains_key(id),
            failed_directories: paths(|log_dir| !log_dir.online),
            cordoned_directories: paths(|log_dir| log_dir.is_cordoned),
        };
        view.nodes.insert(*id, node);
    }
    view
}

fn unhealthy_partitions(layout: &Layout) -> Vec<UnhealthyPartition> {
    let mut found = Vec::new();
    for topic in &layout.topics {
        for partition in topic.partitions().filter(|partition| partition.is_degraded()) {
            found.push(UnhealthyPartition {
                partition: format!("{}-{}", topic.name, partition.index),
                leader: partition.leader,
                replicas: partition.brokers(|_| true),
                in_sync: partition.in_sync_brokers(),
            });
        }
    }
    found
}
