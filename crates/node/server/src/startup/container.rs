//! Starts a node as Apache Kafka's container image does: it formats new log directories with `CLUSTER_ID`, and prints
//! the lines that Testcontainers waits for.

use std::fs::OpenOptions;
use std::io::Write;
use std::net::UdpSocket;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;
use std::time::UNIX_EPOCH;

use anyhow::{Context, Result, anyhow, bail, ensure};
use configuration::log_directories::{FORMAT_ON_START, check_writable, metadata_log_directory, paths};
use configuration::{Container, environment_variables, is_only_controller};
use metadata::configs::{Properties, StaticConfig};
use platform::OsFileSystem;
use storage::MetaProperties;

use crate::disks::first_start::{Formatting, formatting};
use crate::disks::format::{self, FirstVoters, Wanted};
use crate::disks::format_scram;
use crate::disks::mounts::MountFiles;
use crate::observability::output;
use crate::startup::node::warn;
use crate::startup::process::ProcessEnd;

/// The cluster id that Kafka's container image uses if `CLUSTER_ID` is unset. Nodes started without that variable share
/// this id, so they can form a cluster.
const DEFAULT_CLUSTER_ID: &str = "5L6g3nShT-eMCtK--X86sw";

/// Testcontainers and many scripts wait for these lines in the container's output to detect that Kafka is ready.
const READY_LINES: &str = "Transitioning from RECOVERY to RUNNING.\nKafka Server started\n";

/// Writes the node's configuration as a properties file, which scripts for Confluent's image pass to `kafka-storage`.
pub fn write_config(path: &Path) -> Result<()> {
    write_properties(path, &Container::read(Path::new("/"), environment_variables()?)?.given.values())
}

/// Writes a file that only this user can read.
pub fn write_properties(path: &Path, values: &Properties) -> Result<()> {
    let text = text::properties::write(values.iter().map(|(key, value)| (key.as_str(), value.as_str())));
    // The values include passwords.
    let file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path);
    file.and_then(|mut file| file.write_all(text.as_bytes()))
        .with_context(|| format!("cannot write {}", path.display()))
}

/// Runs the node until a signal stops it. `written` is a file from [`write_config`].
pub fn run(
    written: Option<&Path>,
    services: crate::runtime::services::StartServices<'_>,
) -> Result<ProcessEnd> {
    let mut container = Container::read(Path::new("/"), environment_variables()?)?;
    if let Some(path) = written {
        container.apply_edited_file(path)?;
    }
    let given = &container.given;
    let config = given.check()?;
    // The metadata log belongs to the user that wrote the data, even if the volume's directory does not.
    let metadata_log = metadata_log_directory(&config).join("__cluster_metadata-0");
    if metadata_log.try_exists().unwrap_or(true) {
        require_writable(&metadata_log)?;
    }
    if formatting(&config, given.file_name(), &OsFileSystem, &MountFiles::of_system())? == Formatting::Done {
        check_formatted(&container, &config, written.is_some())?;
    } else {
        format_directories(&container, &config)?;
    }
    container.write_client_files(warn);
    let mut ready_lines = READY_LINES.to_owned();
    if container.has_added_controller {
        // A broker with ZooKeeper announces itself with this line.
        ready_lines += &format!("[KafkaServer id={}] started (kafka.server.KafkaServer)\n", config.node_id);
    }
    crate::startup::node::run(given, services, &|| output::announce(&ready_lines))
}

/// Reports the inputs of a first start that existing data overrules. Unreadable directories are skipped here, because
/// node startup reports them.
fn check_formatted(container: &Container, config: &StaticConfig, is_scripted: bool) -> Result<()> {
    if !container.scram_users.is_empty() {
        warn(
            "SCRAM users are created only with a new volume, and their first passwords stay valid. To add a user or to \
             change a password, log in with PLAIN or as an existing user, and run `barnabas users add`. Change the \
             variables too, because PLAIN keeps using them",
        );
    }
    let Some((variable, id)) = &container.cluster_id else { return Ok(()) };
    for path in paths(config) {
        if let Ok(Some(meta)) = MetaProperties::read(&OsFileSystem, &path)
            && meta.cluster_id != *id
        {
            let problem = format!(
                "{variable} is {id}, but {} belongs to the cluster {}",
                path.display(),
                meta.cluster_id
            );
            // Bitnami's image prefers the stored id, and scripts for Confluent's format with a random one.
            ensure!(
                is_scripted || *variable != "CLUSTER_ID",
                "{problem}. Set CLUSTER_ID to that id, or use another volume"
            );
            warn(&format!("{problem}, and keeps that id"));
        }
    }
    Ok(())
}

/// Bitnami's image leaves volumes that belong to user 1001, and wurstmeister's leaves volumes that belong to root.
fn require_writable(path: &Path) -> Result<()> {
    let user = rustix::process::geteuid().as_raw();
    check_writable(path).map_err(|error| {
        let mut advice = format!("Mount a volume there that belongs to user {user}");
        let owner = path.ancestors().find_map(|path| path.metadata().ok()).map_or(user, |found| found.uid());
        if owner != user {
            advice +=
                &format!(", or run the container as the present owner, in Compose with: user: \"{owner}\"");
        }
        anyhow!("cannot write to {}: {error}. {advice}", path.display())
    })
}

fn format_directories(container: &Container, config: &StaticConfig) -> Result<()> {
    ensure!(
        config.bool(FORMAT_ON_START),
        "{} is not formatted, and {FORMAT_ON_START} is false: is a volume missing? For a new node, start once with \
         BARNABAS_FORMAT_ON_START=true",
        config.log_dirs.join(", ")
    );
    for path in paths(config) {
        require_writable(&path)?;
    }
    let cluster_id = container.cluster_id.as_ref().map_or(DEFAULT_CLUSTER_ID, |(_, id)| id.as_str());
    let users = container.scram_users.iter();
    let scram = users.map(|((mechanism, user), password)| format_scram::argument(mechanism, user, password));
    let wanted = Wanted {
        cluster_id: cluster_id.to_owned(),
        ignore_formatted: false,
        release: None,
        features: Vec::new(),
        first: first_voters(container, config)?,
        scram: scram.collect::<Result<_, _>>().map_err(|message: String| anyhow!(message))?,
    };
    let wall_ms = UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as i64);
    format::format(config, &wanted, wall_ms).map_err(|message| anyhow!(message))?;
    output::announce(&format!("Formatted {} for the cluster {cluster_id}\n", config.log_dirs.join(", ")));
    Ok(())
}

fn first_voters(container: &Container, config: &StaticConfig) -> Result<FirstVoters> {
    if !config.roles.controller || !config.voters.is_empty() {
        return Ok(FirstVoters::NotGiven);
    }
    if let Some(list) = &container.initial_controllers {
        return Ok(FirstVoters::Controllers(list.clone()));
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
