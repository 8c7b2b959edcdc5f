//! Decides whether a new node formats its log directories itself or the operator must format them. This module changes
//! nothing on disk.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use configuration::example_commands::{program, quoted};
use configuration::is_only_controller;
use configuration::log_directories::{FORMAT_ON_START, is_formatted, paths};
use metadata::configs::StaticConfig;
use platform::FileSystem;
use text::mistakes::{self, Mistake};

use crate::disks::mounts::MountFiles;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Formatting {
    /// At least one directory is formatted, so the node is not new.
    Done,
    /// The node formats its directories.
    ByNode,
    /// The operator must format the directories with `command` before the node can start.
    ByOperator { reason: String, command: String },
}

/// Refuses to start a node whose directories the operator has to format. This runs before any directory is created, so
/// that no data is written to an empty mount point. `file` is the name of the configuration file.
pub fn require_formatting(
    config: &StaticConfig,
    file: &str,
    file_system: &dyn FileSystem,
    mounts: &MountFiles,
) -> Result<()> {
    for warning in unmounted_but_formatted(config, file_system, mounts) {
        tracing::warn!("{warning}");
    }
    match formatting(config, file, file_system, mounts)? {
        Formatting::ByOperator { reason, command } => bail!(
            "{reason}: {command}\nIf this node has lost its disk in a running cluster, run this instead: \
             barnabas broker replace {file} --bootstrap-server HOST:PORT"
        ),
        Formatting::Done | Formatting::ByNode => Ok(()),
    }
}

/// Returns a warning for each log directory that is formatted although its disk is not mounted. The node uses such a
/// directory anyway.
pub fn unmounted_but_formatted(
    config: &StaticConfig,
    file_system: &dyn FileSystem,
    mounts: &MountFiles,
) -> Vec<String> {
    let formatted = paths(config).into_iter().filter(|path| is_formatted(file_system, path));
    let missing = formatted.filter_map(|path| Some((mounts.missing(&path)?, path)));
    let text = |(missing, path): (_, PathBuf)| {
        format!("log directory {} is formatted and will be used, but {missing}", path.display())
    };
    missing.map(text).collect()
}

/// Determines whether the node or the operator must format the log directories. Fails if a directory is unformatted and
/// its disk is not mounted, because the data is on that disk. Also fails if a new directory is not empty, or has a
/// suspicious name.
pub fn formatting(
    config: &StaticConfig,
    file: &str,
    file_system: &dyn FileSystem,
    mounts: &MountFiles,
) -> Result<Formatting> {
    let paths = paths(config);
    let unformatted: Vec<&PathBuf> = paths.iter().filter(|path| !is_formatted(file_system, path)).collect();
    if let Some((path, missing)) = unformatted.iter().find_map(|path| Some((path, mounts.missing(path)?))) {
        bail!(
            "No `meta.properties` found in {}: {missing}. To start without that disk, format the directory first: \
             kafka-storage format --help",
            path.display()
        );
    }
    if unformatted.len() < paths.len() {
        return Ok(Formatting::Done);
    }
    let command = format_command(config, file);
    if let Some((key, value, mistake)) = suspicious_directory(config) {
        bail!(
            "{key} is {value}: {mistake}. Such a directory is not formatted automatically. If you do mean this name, \
             format it first: {command}"
        );
    }
    if !config.bool(FORMAT_ON_START) {
        let reason = format!(
            "No readable meta.properties files found in {}, and {FORMAT_ON_START} is false: is a disk missing? To start a \
             new node, format its log directories first",
            config.log_dirs.join(", ")
        );
        return Ok(Formatting::ByOperator { reason, command });
    }
    // Both error messages start with the text that Kafka uses.
    for path in &paths {
        if !is_empty(file_system, path)? {
            bail!(
                "No readable meta.properties files found. {} is not empty, so it is not formatted automatically: is it \
                 the right directory?",
                path.display()
            );
        }
    }
    if is_only_controller(config) {
        return Ok(Formatting::ByNode);
    }
    let servers = config.bootstrap_servers.iter().map(|(host, port)| format!(" {host}:{port}"));
    let reason = format!(
        "No readable meta.properties files found. The cluster has other controllers (controller.quorum.voters, \
         controller.quorum.bootstrap.servers{}), so the node is not formatted automatically. Format it first",
        servers.collect::<String>()
    );
    Ok(Formatting::ByOperator { reason, command })
}

/// A setting whose directory is probably not the one that was meant. A node would start there without its data.
fn suspicious_directory(config: &StaticConfig) -> Option<(&str, &str, Mistake)> {
    let data = if config.given.contains_key("log.dirs") { "log.dirs" } else { "log.dir" };
    [data, "metadata.log.dir"].into_iter().find_map(|key| {
        let value = config.given.get(key)?;
        Some((key, value.as_str(), mistakes::in_value(key, value)?))
    })
}

/// Returns the command that formats the log directories of a new node. All nodes of a cluster need the same cluster id.
fn format_command(config: &StaticConfig, file: &str) -> String {
    // `kafka-storage format` rejects `--standalone` if `controller.quorum.voters` is set or the node is not a
    // controller.
    let has_dynamic_quorum = config.roles.controller && config.voters.is_empty();
    let (tool, file) = (format!("{} kafka-storage", program()), quoted(Path::new(file)));
    if is_only_controller(config) {
        let option = if has_dynamic_quorum { " --standalone" } else { "" };
        return format!("{tool} format -t \"$({tool} random-uuid)\" -c {file}{option}");
    }
    // The command must be safe to paste on a replacement, where `--standalone` would begin a second quorum.
    let (option, first) = match has_dynamic_quorum {
        true => (" --no-initial-controllers", ", and format its first controller with --standalone instead"),
        false => ("", ""),
    };
    format!(
        "{tool} format -t \"$ID\" -c {file}{option}. The ID is the same for all nodes of the cluster. To replace a \
         disk or add a node, take cluster.id from meta.properties in a log directory of another node. Only for a new \
         cluster, make it once: ID=$({tool} random-uuid){first}"
    )
}

fn is_empty(file_system: &dyn FileSystem, path: &Path) -> Result<bool> {
    match file_system.read_directory(path) {
        Ok(entries) => Ok(entries.iter().all(|entry| entry.name == ".lock")),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(true),
        Err(error) => bail!("cannot list {}: {error}", path.display()),
    }
}
