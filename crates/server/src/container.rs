//! Starts a node as Apache Kafka's container image does: it formats new log directories with `CLUSTER_ID`, and prints
//! the lines that Testcontainers waits for.

use std::io::Write;
use std::net::UdpSocket;
use std::path::Path;
use std::time::UNIX_EPOCH;

use anyhow::{Context, Result, anyhow, bail, ensure};
use metadata::configs::StaticConfig;
use platform::OsFileSystem;
use storage::MetaProperties;

use crate::configuration::{ConfigurationValues, environment_variables};
use crate::directories::paths;
use crate::first_start::{FORMAT_ON_START, Formatting, formatting, is_only_controller};
use crate::format::{self, FirstVoters, Wanted};
use crate::mounts::MountFiles;
use crate::process::ProcessEnd;
use crate::start_check::check_writable;

/// The cluster id that Kafka's container image uses if `CLUSTER_ID` is unset. Nodes started without that variable share
/// this id, so they can form a cluster.
const DEFAULT_CLUSTER_ID: &str = "5L6g3nShT-eMCtK--X86sw";

/// Testcontainers and many scripts wait for these lines in the container's output to detect that Kafka is ready.
const READY_LINES: &str = "Transitioning from RECOVERY to RUNNING.\nKafka Server started\n";

/// Runs the node until a signal stops it.
pub fn run(services: crate::services::StartServices<'_>) -> Result<ProcessEnd> {
    let given = ConfigurationValues::of_container(Path::new("/"), environment_variables()?)?;
    let config = given.check()?;
    let cluster_id = std::env::var("CLUSTER_ID").ok();
    let cluster_id = cluster_id.as_deref().map(str::trim).filter(|id| !id.is_empty());
    match formatting(&config, given.file_name(), &OsFileSystem, &MountFiles::of_system())? {
        Formatting::Done => cluster_id.map_or(Ok(()), |id| require_cluster_id(&config, id))?,
        _ => format_directories(&config, cluster_id.unwrap_or(DEFAULT_CLUSTER_ID))?,
    }
    crate::node::run(&given, services, &|| {
        // Ignore write errors, so that the node keeps running if stdout is closed.
        let _ = std::io::stdout().write_all(READY_LINES.as_bytes());
    })
}

/// Fails if a log directory belongs to a cluster other than `id`. Unreadable directories are skipped here, because node
/// startup reports them.
fn require_cluster_id(config: &StaticConfig, id: &str) -> Result<()> {
    for path in paths(config) {
        if let Ok(Some(meta)) = MetaProperties::read(&OsFileSystem, &path) {
            ensure!(
                meta.cluster_id == id,
                "CLUSTER_ID is {id}, but {} belongs to the cluster {}. Set CLUSTER_ID to that id, or use another volume",
                path.display(),
                meta.cluster_id
            );
        }
    }
    Ok(())
}

fn format_directories(config: &StaticConfig, cluster_id: &str) -> Result<()> {
    ensure!(
        config.bool(FORMAT_ON_START),
        "{} is not formatted, and {FORMAT_ON_START} is false: is a volume missing? For a new node, start once with \
         BARNABAS_FORMAT_ON_START=true",
        config.log_dirs.join(", ")
    );
    let user = rustix::process::geteuid().as_raw();
    for path in paths(config) {
        check_writable(&path).with_context(|| {
            format!("cannot write to {}. Mount a volume there that belongs to user {user}", path.display())
        })?;
    }
    let wanted = Wanted {
        cluster_id: cluster_id.to_owned(),
        ignore_formatted: false,
        release: None,
        features: Vec::new(),
        first: first_voters(config)?,
        scram: Vec::new(),
    };
    let wall_ms = UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64);
    format::format(config, &wanted, wall_ms).map_err(|message| anyhow!(message))?;
    let _ =
        writeln!(std::io::stdout(), "Formatted {} for the cluster {cluster_id}", config.log_dirs.join(", "));
    Ok(())
}

fn first_voters(config: &StaticConfig) -> Result<FirstVoters> {
    if !config.roles.controller || !config.voters.is_empty() {
        return Ok(FirstVoters::NotGiven);
    }
    // Test whether a host is local by binding to it. A name that does not resolve counts as remote, because it may
    // belong to a container that starts later.
    let is_local = |host: &str| UdpSocket::bind((host, 0)).is_ok();
    if is_only_controller(config) && config.bootstrap_servers.iter().all(|(host, _)| is_local(host)) {
        return Ok(FirstVoters::Standalone);
    }
    bail!(
        "this controller cannot be formatted, because its first voters are unknown. List all controllers in \
         KAFKA_CONTROLLER_QUORUM_VOTERS, such as 1@one:9093,2@two:9093,3@three:9093, or run kafka-storage.sh format first"
    )
}
