//! Opens a node's log directories at its start: formats new ones if that is allowed, locks them, and reads the
//! identity of the node.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use actor::config::LogDirectoryConfig;
use anyhow::{Context, Result, bail};
use broker::{LostDirectory, Start, open_directories, start_directories};
use configuration::log_directories::{metadata_log_directory, paths};
use metadata::configs::StaticConfig;
use metadata::features::MetadataVersion;
use platform::{FileSystem, Random, Time};
use quorum::format::{self, FormatOptions, InitialVoters};
use raft::{Endpoint, ReplicaKey, VersionRange, Voter};
use storage::{LogDirectory, MetaProperties};
use types::{NodeId, Uuid};

/// The identity of a node. Formatting writes it to `meta.properties` in each log directory.
#[derive(Clone, Debug)]
pub struct Identity {
    pub cluster_id: String,
    /// The usable directories of `log.dirs`, in their order.
    pub log_directories: Vec<LogDirectoryConfig>,
    pub unusable_log_directories: Vec<PathBuf>,
}

/// The usable log directories, now locked, and the node identity read from them.
pub struct Opened {
    /// The opened `log.dirs` directories, in configuration order.
    pub starts: Vec<Start>,
    /// The directory of `metadata.log.dir`, if it is not in `log.dirs`.
    pub metadata_only: Option<LogDirectory>,
    pub identity: Identity,
    /// Whether the directories were formatted during this startup.
    pub formatted: bool,
}

/// Opens the log directories. Call this only after `first_start::require_formatting` has succeeded.
pub fn open(
    config: &StaticConfig,
    file_system: &Arc<dyn FileSystem>,
    random: &mut Random,
    now: Time,
) -> Result<Opened> {
    let paths = paths(config);
    let (mut directories, mut lost) = open_all(config, file_system, &paths)?;
    let mut known = cluster_id_of(config, &directories, &lost)?;
    let formatted = known.is_none();
    if formatted {
        format_single_node(config, file_system, &paths, random, now)?;
        // Reopen the directories to read the files that formatting has just written.
        drop(directories);
        (directories, lost) = open_all(config, file_system, &paths)?;
        known = cluster_id_of(config, &directories, &lost)?;
    }
    let cluster_id = known.context("No readable meta.properties files found.")?;
    for directory in &mut directories {
        ensure_directory_id(directory, random)?;
    }
    let is_metadata_only = |directory: &mut LogDirectory| !is_log_dir(config, directory.path());
    let metadata_only = directories.extract_if(.., is_metadata_only).next();
    let (starts, unreadable) = start_directories(directories);
    report_lost(config, &unreadable)?;
    lost.extend(unreadable);
    require_one_directory(config, starts.len())?;
    let identity = identity(cluster_id, &starts, lost);
    Ok(Opened { starts, metadata_only, identity, formatted })
}

fn identity(cluster_id: String, starts: &[Start], lost: Vec<LostDirectory>) -> Identity {
    let directory = |start: &Start| {
        let directory = &start.started.directory;
        LogDirectoryConfig { path: directory.path().to_owned(), id: directory.id() }
    };
    Identity {
        cluster_id,
        log_directories: starts.iter().map(directory).collect(),
        unusable_log_directories: lost.into_iter().map(|one| one.path).collect(),
    }
}

/// Fails if this node is a broker and none of its log directories is usable.
pub fn require_one_directory(config: &StaticConfig, usable: usize) -> Result<()> {
    if usable == 0 && config.roles.broker {
        bail!("none of the log directories can be used: {}", config.log_dirs.join(", "));
    }
    Ok(())
}

pub fn is_log_dir(config: &StaticConfig, path: &Path) -> bool {
    config.log_dirs.iter().any(|directory| Path::new(directory) == path)
}

fn open_all(
    config: &StaticConfig,
    file_system: &Arc<dyn FileSystem>,
    paths: &[PathBuf],
) -> Result<(Vec<LogDirectory>, Vec<LostDirectory>)> {
    let (directories, lost) = open_directories(file_system, paths)?;
    report_lost(config, &lost)?;
    Ok((directories, lost))
}

/// Writes error messages about the log directories that cannot be used.
fn report_lost(config: &StaticConfig, lost: &[LostDirectory]) -> Result<()> {
    lost_replicas(config, lost)?.iter().for_each(|text| tracing::error!("{text}"));
    Ok(())
}

/// Returns a warning for each log directory that cannot be used. If one of them holds the metadata log, the node cannot
/// start, and this fails with Kafka's error message.
pub fn lost_replicas(config: &StaticConfig, lost: &[LostDirectory]) -> Result<Vec<String>> {
    let describe = |LostDirectory { path, error }: &LostDirectory| {
        let is_metadata_log = *path == metadata_log_directory(config);
        let path = path.display();
        if is_metadata_log {
            bail!("Encountered I/O error in metadata log directory {path}. Cannot continue. ({error})");
        }
        Ok(format!("log directory {path} cannot be used, so its replicas are offline: {error}"))
    };
    lost.iter().map(describe).collect()
}

/// Formats the directories of a node that is the only controller of a new cluster.
fn format_single_node(
    config: &StaticConfig,
    file_system: &Arc<dyn FileSystem>,
    paths: &[PathBuf],
    random: &mut Random,
    now: Time,
) -> Result<()> {
    let version = MetadataVersion::LATEST_PRODUCTION;
    let ids: Vec<(PathBuf, Uuid)> = paths.iter().map(|path| (path.clone(), random.uuid())).collect();
    let metadata_directory = metadata_log_directory(config);
    let own = ids.iter().find(|(path, _)| *path == metadata_directory).map_or(Uuid::ZERO, |(_, id)| *id);
    let voters = match config.voters.is_empty() {
        true => InitialVoters::Dynamic(vec![own_voter(config, own)?]),
        false => InitialVoters::None,
    };
    let options = FormatOptions {
        node_id: NodeId(config.node_id),
        cluster_id: random.uuid().to_string(),
        directories: ids,
        metadata_directory,
        voters,
        records: format::bootstrap(version, &[]),
        metadata_version: version,
        wall_ms: now.wall_ms,
    };
    format::format(&**file_system, &options).context("the log directories cannot be formatted")
}

/// Builds this node's voter entry for a new dynamic quorum in which it is the only voter.
pub fn own_voter(config: &StaticConfig, directory_id: Uuid) -> Result<Voter> {
    let listener =
        config.advertised_controller_listeners.first().context("no controller listener is configured")?;
    let host = if listener.host.is_empty() { "localhost" } else { listener.host.as_str() };
    Ok(Voter {
        key: ReplicaKey { id: NodeId(config.node_id), directory_id },
        endpoints: vec![Endpoint {
            listener: listener.name.clone(),
            host: host.to_owned(),
            port: listener.port,
        }],
        supported: VersionRange::OURS,
    })
}

/// Returns the cluster id, which must be the same in all directories, or `None` if no directory is formatted. It is an
/// error if only some directories are formatted. An unformatted directory is then either new, and the operator must
/// format it, or its disk is not mounted, and the node would start without the replicas and votes stored there. The
/// error messages are the same as Kafka's.
pub fn cluster_id(
    config: &StaticConfig,
    directories: &[(&Path, Option<&MetaProperties>)],
    lost: &[LostDirectory],
) -> Result<Option<String>> {
    let mut found: Option<(&Path, &str)> = None;
    for (path, meta) in directories {
        let Some(meta) = meta else { continue };
        let node_id = meta.node_id;
        if node_id != NodeId(config.node_id) {
            bail!(
                "Stored node id {node_id} doesn't match previous node id {} in {}. If you moved your data, make sure \
                 your configured node id matches. If you intend to create a new node, you should remove all data in \
                 your data directories.",
                config.node_id,
                path.join("meta.properties").display()
            );
        }
        match found {
            Some((other, cluster_id)) if cluster_id != meta.cluster_id => bail!(
                "Invalid cluster.id in: {}. Expected {cluster_id} as in {}, but read {}",
                path.join("meta.properties").display(),
                other.display(),
                meta.cluster_id
            ),
            _ => found = Some((path, &meta.cluster_id)),
        }
    }
    let unformatted = directories.iter().find(|(_, meta)| meta.is_none());
    match (found, unformatted, lost.first()) {
        (Some(_), Some((path, _)), _) => bail!(
            "No `meta.properties` found in {} (have you run `kafka-storage.sh` to format the directory?). \
             If its disk is new, run: barnabas broker replace FILE --bootstrap-server HOST:PORT",
            path.display()
        ),
        (None, _, Some(lost)) => bail!("No readable meta.properties files found: {}", lost.error),
        (found, ..) => Ok(found.map(|(_, cluster_id)| cluster_id.to_owned())),
    }
}

fn cluster_id_of(
    config: &StaticConfig,
    directories: &[LogDirectory],
    lost: &[LostDirectory],
) -> Result<Option<String>> {
    let found: Vec<_> = directories.iter().map(|one| (one.path(), one.meta())).collect();
    cluster_id(config, &found, lost)
}

/// Adds a directory id to `meta.properties` if it has none, as when an older Kafka version formatted the directory.
fn ensure_directory_id(directory: &mut LogDirectory, random: &mut Random) -> Result<()> {
    match directory.meta().cloned() {
        Some(known) if known.directory_id.is_none() => {
            Ok(directory.write_meta(MetaProperties { directory_id: Some(random.uuid()), ..known })?)
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use broker::Directories;
    use platform::{MemoryFileSystem, OpenMode};

    use super::*;
    use crate::disks::first_start::require_formatting;
    use crate::disks::mounts::MountFiles;
    use configuration::ConfigurationValues;

    fn config() -> StaticConfig {
        let mut values: BTreeMap<String, String> = ConfigurationValues::standard(Path::new("/a,/b")).values();
        values.remove("barnabas.metrics.listener");
        StaticConfig::parse(&values).expect("a good configuration")
    }

    fn start(file_system: &Arc<dyn FileSystem>) -> Result<Opened> {
        start_with(&config(), file_system, &no_mounts())
    }

    fn start_with(
        config: &StaticConfig,
        file_system: &Arc<dyn FileSystem>,
        mounts: &MountFiles,
    ) -> Result<Opened> {
        require_formatting(config, "f", &**file_system, mounts)?;
        open(config, file_system, &mut Random::new(1), Time { monotonic_us: 1, wall_ms: 1 })
    }

    fn no_mounts() -> MountFiles {
        MountFiles { fstab: PathBuf::new(), units: Vec::new(), mounted: PathBuf::new() }
    }

    fn ids(opened: &Opened) -> Vec<Uuid> {
        opened.identity.log_directories.iter().map(|directory| directory.id).collect()
    }

    /// Each row damages the log directory `/b` in a different way after a clean shutdown.
    #[test]
    fn a_node_starts_without_a_directory_that_cannot_be_used() {
        type Damage = fn(&MemoryFileSystem);
        let rows: [(&str, Damage); 5] = [
            ("it is a file", |files| {
                files.remove_directory_all(Path::new("/b")).expect("it was there");
                files.open(Path::new("/b"), OpenMode::CreateOrOpen).expect("a file");
            }),
            ("nothing in it can be read", |files| files.break_path(Path::new("/b"))),
            ("it cannot be locked", |files| files.break_path(Path::new("/b/.lock"))),
            ("its meta.properties is not one", |files| {
                files.write_atomically(Path::new("/b/meta.properties"), b"version=9").expect("written");
            }),
            ("a replica's directory cannot be read", |files| files.break_path(Path::new("/b/t-0"))),
        ];
        for (what, damage) in rows {
            let files = MemoryFileSystem::new(1);
            let file_system: Arc<dyn FileSystem> = Arc::new(files.clone());
            let opened = start(&file_system).expect("empty ones are formatted");
            for start in &opened.starts {
                start.started.directory.write_clean_shutdown(7).expect("written");
            }
            let before = ids(&opened);
            drop(opened);
            files.create_directory_all(Path::new("/b/t-0")).expect("made");
            damage(&files);
            let opened = start(&file_system).expect(what);
            assert_eq!(ids(&opened), before[..1], "{what}");
            assert_eq!(opened.identity.unusable_log_directories, [PathBuf::from("/b")], "{what}");
            assert_eq!(opened.starts.len(), 1, "{what}");
            let (started, _) = Directories::of(opened.starts, 1);
            let epoch = started.previous_broker_epoch(&opened.identity.unusable_log_directories);
            assert_eq!(epoch, -1, "{what}: it cannot say how it was left");
        }
    }

    #[test]
    fn a_node_does_not_start_without_its_metadata_log_or_a_log_directory() {
        let files = MemoryFileSystem::new(1);
        let file_system: Arc<dyn FileSystem> = Arc::new(files.clone());
        files.create_directory_all(Path::new("/b")).expect("made");
        files.write_atomically(Path::new("/b/meta.properties"), b"version=9").expect("written");
        let error = start(&file_system).err().map(|error| error.to_string()).expect("it is new");
        assert!(error.starts_with("No readable meta.properties files found"), "{error}");
        files.remove_directory_all(Path::new("/b")).expect("it was there");
        assert!(start(&file_system).expect("empty ones are formatted").formatted);
        files.break_path(Path::new("/a"));
        let error =
            start(&file_system).err().map(|error| error.to_string()).expect("it has the metadata log");
        assert!(
            error.starts_with("Encountered I/O error in metadata log directory /a. Cannot continue."),
            "{error}"
        );
    }

    #[test]
    fn a_node_with_an_unmounted_disk_is_not_formatted() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = |name: &str, text: &str| {
            std::fs::write(folder.path().join(name), text).expect("written");
            folder.path().join(name)
        };
        let mounts = MountFiles {
            fstab: file("fstab", "/dev/sdb /b ext4 defaults 0 2\n"),
            units: Vec::new(),
            mounted: file("mounted", "30 1 8:1 / / rw - ext4 /dev/sda rw\n"),
        };
        let files = MemoryFileSystem::new(1);
        let file_system: Arc<dyn FileSystem> = Arc::new(files.clone());
        let start = |mounts: &MountFiles| start_with(&config(), &file_system, mounts);
        let error = start(&mounts).err().expect("a disk is missing").to_string();
        assert!(
            error.starts_with("No `meta.properties` found in /b: the disk /dev/sdb is not mounted at /b"),
            "{error}"
        );
        assert!(error.contains("Mount it: mount /b."), "{error}");
        assert!(!files.exists(Path::new("/b")), "nothing is made where the disk belongs");
        // The missing mount for `/b` must also prevent startup when `/a` is already formatted.
        assert!(start(&no_mounts()).expect("the disk came").formatted);
        files.remove_directory_all(Path::new("/b")).expect("it was there");
        assert!(start(&mounts).is_err_and(|error| error.to_string().contains("Mount it: mount /b.")));
    }

    #[test]
    fn a_node_that_must_not_format_says_how_to_format() {
        let mut values: BTreeMap<String, String> = ConfigurationValues::standard(Path::new("/a")).values();
        values.insert("barnabas.format.on.start".to_owned(), "false".to_owned());
        let mut with_voters = values.clone();
        with_voters.remove("controller.quorum.bootstrap.servers");
        with_voters.insert("controller.quorum.voters".to_owned(), "1@localhost:9093".to_owned());
        for (values, end) in [(values, "-c f --standalone"), (with_voters, "-c f")] {
            let config = StaticConfig::parse(&values).expect("a good configuration");
            let file_system: Arc<dyn FileSystem> = Arc::new(MemoryFileSystem::new(1));
            let opened = start_with(&config, &file_system, &no_mounts());
            let error = opened.err().expect("it is not formatted").to_string();
            assert!(error.starts_with("No readable meta.properties files found in /a, and"), "{error}");
            assert!(error.contains(&format!("{end}\nIf this node has lost its disk")), "{error}");
            assert!(!file_system.exists(Path::new("/a")));
        }
    }

    /// A directory may look unformatted only because its disk is not mounted, so the node must neither format it nor
    /// start without it.
    #[test]
    fn a_node_does_not_start_with_a_directory_that_is_not_formatted() {
        for lost in ["/a", "/b"] {
            let file_system: Arc<dyn FileSystem> = Arc::new(MemoryFileSystem::new(1));
            assert!(start(&file_system).expect("empty ones are formatted").formatted);
            assert!(!start(&file_system).expect("formatted").formatted);
            file_system.remove_directory_all(Path::new(lost)).expect("it was there");
            let error = start(&file_system).err().map(|error| error.to_string());
            let expected = format!(
                "No `meta.properties` found in {lost} (have you run `kafka-storage.sh` to format the directory?). \
                 If its disk is new, run: barnabas broker replace FILE --bootstrap-server HOST:PORT"
            );
            assert_eq!(error, Some(expected));
        }
    }

    #[test]
    fn a_directory_of_an_older_kafka_is_given_an_id() {
        let file_system: Arc<dyn FileSystem> = Arc::new(MemoryFileSystem::new(1));
        let before = ids(&start(&file_system).expect("empty ones are formatted"));
        let mut directory = LogDirectory::open(Arc::clone(&file_system), Path::new("/b")).expect("formatted");
        let meta = directory.meta().cloned().expect("formatted");
        directory.write_meta(MetaProperties { directory_id: None, ..meta }).expect("written");
        drop(directory);
        let now = ids(&start(&file_system).expect("formatted"));
        assert_eq!((now[0], now[1] != before[1] && now[1] != Uuid::ZERO), (before[0], true));
    }

    #[test]
    fn a_directory_that_cannot_be_listed_is_not_taken_for_empty() {
        let files = MemoryFileSystem::new(1);
        files.create_directory_all(Path::new("/b/t-0")).unwrap();
        files.break_path(Path::new("/b"));
        let error = require_formatting(&config(), "f", &files, &no_mounts()).unwrap_err();
        assert!(format!("{error:#}").starts_with("cannot list /b: "), "{error:#}");
    }
}
