//! Implements the `kafka-storage` commands that format and describe a node's log directories. The messages are the same
//! as Kafka's.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use configuration::log_directories::{is_formatted, metadata_log_directory, paths};
use metadata::configs::StaticConfig;
use metadata::features::{FEATURES, METADATA_VERSION, MetadataVersion, UNSTABLE_ENABLE};
use platform::{FileSystem, OsFileSystem, Random};
use protocol::records::metadata::MetadataRecord;
use quorum::format::{self, FormatOptions, InitialVoters};
use raft::{Endpoint, ReplicaKey, VersionRange, Voter};
use storage::MetaProperties;
use types::{NodeId, Uuid};

use crate::disks::directories::own_voter;
use crate::disks::mounts::MountFiles;

/// How the quorum's initial voters were specified on the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FirstVoters {
    /// None of `--standalone`, `--initial-controllers` and `--no-initial-controllers` was given.
    NotGiven,
    /// `--standalone`: this node is the only initial voter.
    Standalone,
    /// `--initial-controllers`, in the form `id@host:port:directory-id,…`.
    Controllers(String),
    /// `--no-initial-controllers`: the node joins an existing quorum.
    NoInitialControllers,
}

/// The options of `kafka-storage format`.
#[derive(Clone, Debug)]
pub struct Wanted {
    pub cluster_id: String,
    pub ignore_formatted: bool,
    pub release: Option<String>,
    /// The `--feature` arguments, each of the form `feature=level`.
    pub features: Vec<String>,
    pub first: FirstVoters,
    /// The `--add-scram` arguments, each of the form `MECHANISM=[name=…,password=…]`.
    pub scram: Vec<String>,
}

/// A random id for a cluster or a log directory, in base64.
pub fn random_id() -> String {
    let mut random = Random::new(seed());
    random.uuid().to_string()
}

fn seed() -> u64 {
    let mut bytes = [0; 8];
    platform::fill_random(&mut bytes).expect("the system has random numbers");
    u64::from_ne_bytes(bytes)
}

/// Formats the log directories that are not formatted yet. Returns the lines to print.
pub fn format(config: &StaticConfig, wanted: &Wanted, wall_ms: i64) -> Result<Vec<String>, String> {
    check_initial_voters(config, &wanted.first)?;
    let (levels, version) = requested_levels(wanted, config.bool(UNSTABLE_ENABLE))?;
    format_with(config, wanted, (format::bootstrap(version, &levels), version), wall_ms)
}

/// Fails if formatting would refuse the voters or the users. A restore asks before it writes any log.
/// Returns the records of the users.
pub fn check(
    config: &StaticConfig,
    wanted: &Wanted,
    version: MetadataVersion,
) -> Result<Vec<MetadataRecord>, String> {
    check_initial_voters(config, &wanted.first)?;
    let path = metadata_log_directory(config);
    voters(config, &wanted.first, &path, &mut BTreeMap::new())?;
    crate::disks::format_scram::records(&wanted.scram, version)
}

/// As `format`, with these first records of the metadata log instead of the features that `wanted` asks for.
pub fn format_with(
    config: &StaticConfig,
    wanted: &Wanted,
    (mut records, version): (Vec<MetadataRecord>, MetadataVersion),
    wall_ms: i64,
) -> Result<Vec<String>, String> {
    if let FirstVoters::Controllers(list) = &wanted.first {
        list.split(',').try_for_each(|one| parse_voter(one, "").map(drop))?;
    }
    let credentials = crate::disks::format_scram::records(&wanted.scram, version)?;
    let file_system = OsFileSystem;
    let mut unformatted = Vec::new();
    for path in paths(config) {
        let Some(meta) = MetaProperties::read(&file_system, &path).map_err(|error| error.to_string())? else {
            unformatted.push(path);
            continue;
        };
        if meta.cluster_id != wanted.cluster_id {
            return Err(format!(
                "Invalid cluster.id in: {}. Expected {}, but read {}",
                path.join("meta.properties").display(),
                wanted.cluster_id,
                meta.cluster_id
            ));
        }
        if !wanted.ignore_formatted {
            return Err(format!(
                "Log directory {} is already formatted. Use --ignore-formatted to ignore this directory and format the \
                 others.",
                path.display()
            ));
        }
    }
    if unformatted.is_empty() {
        return Ok(vec!["All of the log directories are already formatted.".to_owned()]);
    }
    let mut random = Random::new(seed());
    let metadata_directory = metadata_log_directory(config);
    let mut directories: BTreeMap<PathBuf, Uuid> =
        unformatted.into_iter().map(|path| (path, random.uuid())).collect();
    let voters = voters(config, &wanted.first, &metadata_directory, &mut directories)?;
    records.extend(credentials);
    let mut lines = vec![format_records(&records, version)];
    let dynamic = voters != InitialVoters::None;
    for path in directories.keys() {
        let kind = match (*path == metadata_directory, dynamic) {
            (true, true) => "dynamic metadata voter directory",
            (true, false) => "metadata directory",
            (false, _) => "data directory",
        };
        let version = version.name().unwrap_or_default();
        lines.push(format!("Formatting {kind} {} with metadata.version {version}.", path.display()));
    }
    // Write initial voters only if the metadata directory is being formatted now. One that is already formatted keeps
    // its voters.
    let voters = if directories.contains_key(&metadata_directory) { voters } else { InitialVoters::None };
    let options = FormatOptions {
        node_id: NodeId(config.node_id),
        cluster_id: wanted.cluster_id.clone(),
        directories: directories.into_iter().collect(),
        metadata_directory,
        voters,
        records,
        metadata_version: version,
        wall_ms,
    };
    format::format(&file_system, &options).map_err(|error| error.to_string())?;
    Ok(lines)
}

fn check_initial_voters(config: &StaticConfig, first: &FirstVoters) -> Result<(), String> {
    let chosen = matches!(first, FirstVoters::Standalone | FirstVoters::Controllers(_));
    if chosen && !config.voters.is_empty() {
        return Err("You cannot specify controller.quorum.voters and format the node with --initial-controllers or \
                    --standalone. If you want to use dynamic quorum, please remove controller.quorum.voters and specify \
                    controller.quorum.bootstrap.servers instead."
            .to_owned());
    }
    match first {
        FirstVoters::Standalone if !config.roles.controller => {
            Err("You can only use --standalone on a controller.".to_owned())
        }
        FirstVoters::NotGiven if config.roles.controller && config.voters.is_empty() => Err(
            "Because controller.quorum.voters is not set on this controller, you must specify one of the \
                 following: --standalone, --initial-controllers, or --no-initial-controllers."
                .to_owned(),
        ),
        _ => Ok(()),
    }
}

/// Splits the requested feature levels into `metadata.version` and all others. `metadata.version` defaults to the
/// latest production level; `--release-version` or `--feature` selects another.
fn requested_levels(
    wanted: &Wanted,
    unstable: bool,
) -> Result<(Vec<(String, i16)>, MetadataVersion), String> {
    let mut levels = levels(&wanted.features)?;
    let given = levels.iter().find(|(name, _)| name == METADATA_VERSION).map(|(_, level)| *level);
    levels.retain(|(name, _)| name != METADATA_VERSION);
    let version = match (&wanted.release, given) {
        (Some(_), Some(_)) => {
            return Err(
                "Use --release-version instead of --feature metadata.version=X to avoid ambiguity.".into()
            );
        }
        (Some(release), None) => MetadataVersion::supported_by_name(release, unstable)?,
        (None, Some(level)) => MetadataVersion(level),
        (None, None) => MetadataVersion::LATEST_PRODUCTION,
    };
    Ok((levels, version))
}

fn levels(features: &[String]) -> Result<Vec<(String, i16)>, String> {
    let mut levels = Vec::new();
    for text in features {
        let Some((name, level)) = text.split_once('=') else {
            return Err(format!("Can't parse feature=level string {text}: equals sign not found."));
        };
        let level: i16 = level.trim().parse().map_err(|_| {
            format!("Can't parse feature=level string {text}: unable to parse {level} as a short.")
        })?;
        if name == METADATA_VERSION {
            let known = MetadataVersion::MINIMUM.0..=MetadataVersion::NEWEST.0;
            if !known.contains(&level) {
                let (least, most) = known.into_inner();
                return Err(format!(
                    "No MetadataVersion with feature level {level}. Valid feature levels are from {least} to {most}."
                ));
            }
            levels.push((name.to_owned(), level));
            continue;
        }
        let Some(feature) = FEATURES.iter().find(|feature| feature.name == name) else {
            let mut known: Vec<&str> = FEATURES.iter().map(|feature| feature.name).collect();
            known.push("kraft.version");
            known.sort_unstable();
            let known = known.join(", ");
            return Err(format!("Unsupported feature: {name}. Supported features are: {known}"));
        };
        if !(0..=feature.max).contains(&level) {
            return Err(format!("No feature:{name} with feature level {level}"));
        }
        levels.push((name.to_owned(), level));
    }
    Ok(levels)
}

fn voters(
    config: &StaticConfig,
    first: &FirstVoters,
    metadata_directory: &Path,
    directories: &mut BTreeMap<PathBuf, Uuid>,
) -> Result<InitialVoters, String> {
    let own = directories.get_mut(metadata_directory);
    match first {
        FirstVoters::NotGiven | FirstVoters::NoInitialControllers => Ok(InitialVoters::None),
        FirstVoters::Standalone => {
            let id = own.map_or(Uuid::ZERO, |id| *id);
            let voter = own_voter(config, id).map_err(|error| error.to_string())?;
            Ok(InitialVoters::Dynamic(vec![voter]))
        }
        FirstVoters::Controllers(text) => {
            let listener = config.controller_listener_names.first().cloned().unwrap_or_default();
            let voters: Vec<Voter> =
                text.split(',').map(|one| parse_voter(one, &listener)).collect::<Result<_, _>>()?;
            let own_voter_entry = voters.iter().find(|voter| voter.key.id == NodeId(config.node_id));
            let own_voter_entry = own_voter_entry.filter(|_| config.roles.controller).ok_or_else(|| {
                format!(
                    "The controllers of --initial-controllers do not include this node, {}.",
                    config.node_id
                )
            })?;
            if let Some(own) = own {
                *own = own_voter_entry.key.directory_id;
            }
            Ok(InitialVoters::Dynamic(voters))
        }
    }
}

/// Parses a voter in the form `id@host:port:directory-id`.
fn parse_voter(text: &str, listener: &str) -> Result<Voter, String> {
    let (id, rest) = text.trim().split_once('@').ok_or("No @ found in dynamic voter string.")?;
    let id: i32 = id.parse().map_err(|_| format!("Failed to parse node id in dynamic voter string: {id}"))?;
    let (rest, directory) = rest.rsplit_once(':').ok_or("No colon following hostname could be found.")?;
    let (host, port) = rest.rsplit_once(':').ok_or("No colon following port could be found.")?;
    let port = port.parse().map_err(|_| format!("Failed to parse port in dynamic voter string: {port}"))?;
    let directory_id: Uuid = directory
        .parse()
        .map_err(|_| format!("Failed to parse directory ID in dynamic voter string: {directory}"))?;
    let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
    Ok(Voter {
        key: ReplicaKey { id: NodeId(id), directory_id },
        endpoints: vec![Endpoint { listener: listener.to_owned(), host, port }],
        supported: VersionRange::OURS,
    })
}

/// Renders metadata records as text, the way Kafka prints them.
fn format_records(records: &[MetadataRecord], version: MetadataVersion) -> String {
    let features = records.iter().filter_map(|record| match record {
        MetadataRecord::FeatureLevel(one) => Some(format!(
            "ApiMessageAndVersion(FeatureLevelRecord(name='{}', featureLevel={}) at version 0)",
            one.name, one.feature_level
        )),
        _ => None,
    });
    let features: Vec<String> = features.collect();
    format!(
        "Bootstrap metadata: BootstrapMetadata(records=[{}], metadataVersionLevel={}, source=format command)",
        features.join(", "),
        version.0
    )
}

/// Returns a message for each log directory that is about to be formatted while its disk is not mounted.
pub fn unmounted_disks(config: &StaticConfig) -> Vec<String> {
    let mounts = MountFiles::of_system();
    let unformatted = paths(config).into_iter().filter(|path| !is_formatted(&OsFileSystem, path));
    let missing = unformatted.filter_map(|path| Some((mounts.missing(&path)?, path)));
    missing.map(|(missing, path)| format!("{}: {missing}", path.display())).collect()
}

/// Returns the output lines of `kafka-storage info`, and a flag that is true if no problem was found.
pub fn info(config: &StaticConfig) -> (Vec<String>, bool) {
    let file_system = OsFileSystem;
    let (mut directories, mut problems, mut found) = (Vec::new(), Vec::new(), None);
    for path in paths(config) {
        if !file_system.exists(&path) {
            problems.push(format!("{} does not exist", path.display()));
            continue;
        }
        directories.push(path.display().to_string());
        match MetaProperties::read(&file_system, &path) {
            Ok(Some(meta)) => found = found.or(Some(meta)),
            Ok(None) => problems.push(format!("{} is not formatted.", path.display())),
            Err(error) => problems.push(error.to_string()),
        }
    }
    let mut lines = section(&directories, "Found log directory:", "Found log directories:");
    if let Some(meta) = found {
        let directory = meta.directory_id.map_or_else(String::new, |id| format!("directory.id={id}, "));
        lines.push(format!(
            "Found metadata: {{cluster.id={}, {directory}node.id={}, version=1}}\n",
            meta.cluster_id, meta.node_id
        ));
    }
    lines.extend(section(&problems, "Found problem:", "Found problems:"));
    (lines, problems.is_empty())
}

/// Renders one section of output: a title (`one` or `several`, depending on the row count), the rows and a blank line.
/// Returns nothing if there are no rows.
fn section(rows: &[String], one: &str, several: &str) -> Vec<String> {
    if rows.is_empty() {
        return Vec::new();
    }
    let mut lines = vec![if rows.len() == 1 { one } else { several }.to_owned()];
    lines.extend(rows.iter().map(|row| format!("  {row}")));
    lines.push(String::new());
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn voters_are_id_address_and_directory() {
        let found = parse_voter("3@[::1]:9093:MkU3OEVBNTcwNTJENDM2Qg", "CONTROLLER").unwrap();
        assert_eq!((found.key.id, found.endpoints[0].host.as_str()), (NodeId(3), "::1"));
        assert_eq!(parse_voter("bad", "C").unwrap_err(), "No @ found in dynamic voter string.");
    }

    #[test]
    fn formatted_directories_are_printed_with_the_text_of_kafka() {
        let folder = tempfile::tempdir().unwrap();
        let given = configuration::ConfigurationValues::standard(folder.path());
        let config = StaticConfig::parse(&given.values()).unwrap();
        let wanted = Wanted {
            cluster_id: random_id(),
            ignore_formatted: false,
            release: None,
            features: Vec::new(),
            first: FirstVoters::Standalone,
            scram: Vec::new(),
        };
        let lines = format(&config, &wanted, 0).unwrap();
        let path = folder.path().display();
        let expected =
            format!("Formatting dynamic metadata voter directory {path} with metadata.version 4.3-IV0.");
        assert_eq!(lines.last(), Some(&expected));
    }

    #[test]
    fn unknown_features_and_levels_are_refused() {
        let one = |text: &str| levels(&[text.to_owned()]);
        assert_eq!(one("group.version=0"), Ok(vec![("group.version".to_owned(), 0)]));
        assert_eq!(one("group.version=99").unwrap_err(), "No feature:group.version with feature level 99");
        let unknown = "No MetadataVersion with feature level 34. Valid feature levels are from 7 to 33.";
        assert_eq!(one("metadata.version=34").unwrap_err(), unknown);
        assert!(one("bogus=1").unwrap_err().starts_with("Unsupported feature: bogus."));
    }

    #[test]
    fn a_release_or_a_level_selects_the_metadata_version() {
        let ask = |release: Option<&str>, features: &[&str]| {
            let wanted = Wanted {
                cluster_id: String::new(),
                ignore_formatted: false,
                release: release.map(str::to_owned),
                features: features.iter().map(ToString::to_string).collect(),
                first: FirstVoters::NotGiven,
                scram: Vec::new(),
            };
            requested_levels(&wanted, false).map(|(_, version)| version.0)
        };
        let twice =
            "Use --release-version instead of --feature metadata.version=X to avoid ambiguity.".to_owned();
        assert_eq!(ask(None, &[]), Ok(30));
        assert_eq!(ask(Some("4.4"), &[]), Ok(33));
        assert_eq!(ask(Some("4.4-IV0"), &[]), Ok(31));
        assert_eq!(ask(None, &["metadata.version=32"]), Ok(32));
        assert_eq!(ask(None, &["metadata.version=29"]), Ok(29));
        assert_eq!(ask(Some("4.2"), &["metadata.version=29"]), Err(twice));
        assert!(ask(Some("4.5"), &[]).is_err_and(|why| why.ends_with("4.4-IV1, 4.4-IV2")));
    }
}
