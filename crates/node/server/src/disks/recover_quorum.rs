//! Checks and carries out `barnabas recover-quorum`. Crate `quorum` changes the log; this file makes sure that the node
//! and the other controllers are stopped, and that the log is one to recover from.

use std::io::ErrorKind;
use std::net::{TcpStream, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context, Result, bail, ensure};
use configuration::log_directories::metadata_log_directory;
use metadata::configs::StaticConfig;
use platform::{FileSystem, Lock, OsFileSystem};
use quorum::recovery::StoppedLog;
pub use quorum::recovery::Summary;

use storage::MetaProperties;

use crate::disks::directories::own_voter;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug)]
pub struct Options<'a> {
    /// A log directory of another node, whose metadata log replaces this node's.
    pub from: Option<&'a Path>,
    pub is_dry_run: bool,
    /// Whether to go on although the address of another voter accepts connections.
    pub ignores_reachable: bool,
}

#[derive(Clone, Debug)]
pub struct Report {
    pub cluster_id: String,
    /// The log directory whose metadata is recovered.
    pub directory: PathBuf,
    /// That metadata before the recovery.
    pub log: Summary,
    /// Why the recovery is refused. Only the report of a dry run has any.
    pub obstacles: Vec<String>,
    /// Where this node's previous metadata log is kept, after another node's has replaced it.
    pub previous_log: Option<PathBuf>,
}

pub fn run(config: &StaticConfig, options: Options<'_>) -> Result<Report> {
    let file_system: Arc<dyn FileSystem> = Arc::new(OsFileSystem);
    let directory = metadata_log_directory(config);
    let (meta, _lock) = lock(&directory, !options.is_dry_run)?;
    ensure!(
        meta.node_id.0 == config.node_id,
        "{} belongs to node {}, but node.id is {}",
        directory.display(),
        meta.node_id,
        config.node_id
    );
    let wall_ms = UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64);
    let own_log = StoppedLog { file_system: &file_system, directory: &directory, config, wall_ms };
    let mut report = Report {
        cluster_id: meta.cluster_id.clone(),
        directory: directory.clone(),
        log: summary(own_log)?,
        obstacles: Vec::new(),
        previous_log: None,
    };
    let _source_lock = options.from.map(|source| choose_source(own_log, source, &mut report)).transpose()?;
    report.obstacles.extend(obstacles(config, &report.log, options));
    if options.is_dry_run {
        return Ok(report);
    }
    ensure!(report.obstacles.is_empty(), "nothing was changed: {}", report.obstacles.join("; "));
    let directory_id =
        meta.directory_id.context("meta.properties has no directory.id: start the node once")?;
    let own = own_voter(config, directory_id)?;
    let recovered = match options.from {
        Some(source) => own_log.recover_from(source, &own, crate::disks::format::random_id().parse()?),
        None => own_log.recover(&own).map(|()| None),
    };
    report.previous_log =
        recovered.context("the recovery is incomplete; run it again before you start the node")?;
    Ok(report)
}

/// Reads the identity of a log directory, and keeps nodes from starting in it. A directory without a lock file is not
/// in use, and gets one only if `will_write`.
fn lock(directory: &Path, will_write: bool) -> Result<(MetaProperties, Option<Box<dyn Lock>>)> {
    let name = directory.display();
    let Some(meta) = MetaProperties::read(&OsFileSystem, directory)? else {
        bail!("{name} has no meta.properties: it is no log directory, or it is not formatted")
    };
    let path = directory.join(".lock");
    if !will_write && !OsFileSystem.exists(&path) {
        return Ok((meta, None));
    }
    match OsFileSystem.lock(&path) {
        Ok(lock) => Ok((meta, Some(lock))),
        Err(error) if error.kind() == ErrorKind::WouldBlock => {
            bail!("a node is running in {name}: stop it first")
        }
        Err(error) if error.kind() == ErrorKind::ReadOnlyFilesystem && !will_write => Ok((meta, None)),
        Err(error) => bail!("cannot lock {}: {error}", path.display()),
    }
}

fn summary(log: StoppedLog<'_>) -> Result<Summary> {
    log.summary().with_context(|| format!("cannot read the metadata log in {}", log.directory.display()))
}

/// Makes the report describe the log in `source` instead of this node's.
fn choose_source(
    own_log: StoppedLog<'_>,
    source: &Path,
    report: &mut Report,
) -> Result<Option<Box<dyn Lock>>> {
    let name = source.display();
    let is_own = source.canonicalize().ok() == own_log.directory.canonicalize().ok();
    ensure!(!is_own, "{name} is this node's own directory: leave out --from");
    let (meta, lock) = lock(source, false)?;
    ensure!(
        meta.cluster_id == report.cluster_id,
        "{name} belongs to the cluster {}, but this node to {}",
        meta.cluster_id,
        report.cluster_id
    );
    let theirs = summary(StoppedLog { directory: source, ..own_log })?;
    let own = std::mem::replace(&mut report.log, theirs);
    report.directory = source.to_owned();
    if (own.last_epoch, own.end_offset) > (report.log.last_epoch, report.log.end_offset) {
        report.obstacles.push(format!(
            "this node's own metadata is newer (epoch {}, offset {}, {}). Leave out --from, or move \
             __cluster_metadata-0 out of {} if it is the wrong metadata",
            own.last_epoch,
            own.end_offset,
            text::plural(own.topics, "topic"),
            own_log.directory.display()
        ));
    }
    Ok(lock)
}

fn obstacles(config: &StaticConfig, log: &Summary, options: Options<'_>) -> Vec<String> {
    let mut found = Vec::new();
    if log.end_offset.0 == 0 {
        found.push(
            "the metadata log is empty. Use a node that has survived, or its directory with --from".into(),
        );
    }
    let is_voter = log.voters.ids().any(|id| id.0 == config.node_id);
    if !config.roles.controller || !(log.is_dynamic || is_voter) {
        found.push(
            "this node cannot be a voter. Copy its meta.properties and __cluster_metadata-0 into a directory on a \
             controller, and name that with --from"
                .into(),
        );
    }
    if options.ignores_reachable {
        return found;
    }
    let later_voters = log.loss.as_ref().and_then(|loss| loss.later_voters.as_ref());
    let voters = later_voters.unwrap_or(&log.voters).iter().filter(|voter| voter.key.id.0 != config.node_id);
    let endpoints = voters.filter_map(|voter| Some((voter.key.id, voter.endpoints.first()?)));
    let mut others = Vec::from_iter(
        endpoints.map(|(id, endpoint)| (format!("controller {id}"), &endpoint.host, endpoint.port)),
    );
    // The damage may have taken the records that add the other voters.
    if log.loss.is_some() && others.is_empty() {
        others.extend(
            config.bootstrap_servers.iter().map(|(host, port)| ("a controller".to_owned(), host, *port)),
        );
    }
    for (name, host, port) in others.into_iter().filter(|(_, host, port)| is_reachable(host, *port)) {
        found.push(format!("{name} accepts connections at {host}:{port}. Stop it, or use --ignore-reachable if that is a proxy"));
    }
    found
}

fn is_reachable(host: &str, port: u16) -> bool {
    let mut addresses = (host, port).to_socket_addrs().into_iter().flatten();
    addresses.any(|address| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT).is_ok())
}
