//! Chooses a container's log directory, and protects the data that is already there.
//!
//! Releases up to 0.3.0 ignored Bitnami's variables, and made each such container a single node on this image's volume.
//! That data keeps its directory and its identity, because it would be lost in any other quorum.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use metadata::configs::{StaticConfig, Voter};
use platform::OsFileSystem;
use raft::QuorumState;

use super::Container;
use super::zookeeper::{SINGLE, VARIABLE};
use crate::Invalid;
use crate::log_directories::{check_writable, is_formatted, metadata_log_directory, paths};
use crate::values::defaults::{ADVERTISED, CONTROLLER_NAMES, LISTENERS, ROLES, VOTERS};

const VOLUME: &str = "var/lib/kafka/data";
const OF_KAFKA: &str = "tmp/kafka-logs";
const OF_KAFKA_WITHOUT_SETTINGS: &str = "tmp/kraft-combined-logs";
const OF_BITNAMI: &str = "bitnami/kafka/data";
const OF_WURSTMEISTER: &str = "kafka";
/// The directories in which a node without `log.dirs` may have data.
pub(super) const DEFAULT_DIRECTORIES: [&str; 4] = [VOLUME, OF_KAFKA, OF_KAFKA_WITHOUT_SETTINGS, OF_BITNAMI];
const LOG_DIRS: &str = "log.dirs";
const METADATA_DIR: &str = "metadata.log.dir";
const METADATA_LOG: &str = "__cluster_metadata-0";

impl Container {
    /// The default directory of Apache Kafka's image.
    fn apache_directory(&self) -> PathBuf {
        self.root.join(if self.apache_keys.contains(ROLES) { OF_KAFKA } else { OF_KAFKA_WITHOUT_SETTINGS })
    }

    /// Keeps the directory that earlier releases would use, if it has data. Returns the id in a single node's data, if
    /// Bitnami's variables may contradict it.
    pub(super) fn keep_earlier_data(&mut self) -> Option<i32> {
        if !self.apache_keys.contains(LOG_DIRS) && !self.apache_keys.contains("log.dir") {
            let defaults = [self.apache_directory(), self.root.join(VOLUME)];
            let stored = defaults.into_iter().find(|path| is_formatted(&OsFileSystem, path))?;
            if !self.names_directory(&stored) {
                self.keep_directory(&stored);
            }
        }
        let first = PathBuf::from(self.given.existing(LOG_DIRS)?.0.split(',').next()?.trim());
        if !self.apache_keys.contains(METADATA_DIR)
            && first.join(METADATA_LOG).exists()
            && self.given.values.remove(METADATA_DIR).is_some()
        {
            self.given.warn_of_unused(
                [METADATA_DIR.to_owned()],
                &format!("the metadata is in {}", first.display()),
            );
        }
        let has_list = self.replacement.as_deref().is_some_and(|value| value != SINGLE);
        if !self.is_bitnami || has_list || self.apache_keys.contains(VOTERS) {
            return None;
        }
        let voters = stored_voters(&self.given.filled(METADATA_DIR).map_or(first.clone(), PathBuf::from))?;
        // A broker beside a single controller also stores one voter.
        let id = storage::MetaProperties::read(&OsFileSystem, &first).ok()??.node_id.0;
        (voters == BTreeSet::from([id])).then_some(id)
    }

    /// Whether the settings themselves lead to the data in this directory.
    fn names_directory(&self, directory: &Path) -> bool {
        let logs: Vec<PathBuf> = match self.given.existing(LOG_DIRS) {
            Some((list, _)) => list.split(',').map(|path| self.in_root(path)).collect(),
            None => Vec::from_iter(self.mounted_directory()),
        };
        let is_for_metadata =
            self.given.filled(METADATA_DIR).is_some_and(|path| self.in_root(path) == directory);
        // Without another formatted directory, the partitions are beside the metadata.
        logs.iter().any(|path| path == directory || is_for_metadata && is_formatted(&OsFileSystem, path))
    }

    fn in_root(&self, path: &str) -> PathBuf {
        self.root.join(path.trim().trim_start_matches('/'))
    }

    fn keep_directory(&mut self, stored: &Path) {
        let wanted = self.given.existing(LOG_DIRS).map(|(path, _)| PathBuf::from(path));
        if let Some(wanted) = wanted.or(self.mounted_directory()) {
            self.given.read_warnings.push(format!(
                "the data is in {0} from an earlier start, so {1} is not used. Mount a volume at {0} to keep it",
                stored.display(),
                wanted.display()
            ));
        }
        self.given.replace(LOG_DIRS, stored.display().to_string());
    }

    /// Makes the node the only member of its cluster, with the stored id.
    pub(super) fn keep_single_node(&mut self, id: i32) {
        let Ok(config) = StaticConfig::parse(&self.given.values()) else { return };
        if config.node_id == id && matches!(&config.voters[..], [only] if only.id == id) {
            return;
        }
        self.given.read_warnings.push(format!(
            "{} holds a cluster of the single node {id}, as releases up to 0.3.0 made it from Bitnami's variables. The \
             node keeps this id and stays alone. For the configured id and quorum, start with empty volumes, and copy \
             the topics with `barnabas mirror`",
            config.log_dirs.join(", ")
        ));
        let needs_others = |key: &str| key.ends_with("replication.factor") || key == "min.insync.replicas";
        self.given.values.retain(|key, _| !needs_others(key) || self.apache_keys.contains(key));
        if let (false, Some(port)) = (config.roles.broker, self.controller_port()) {
            return self.set_quorum(id, &[Voter { id, host: "localhost".to_owned(), port }]);
        }
        // The configured quorum must not reach this controller, which may have the same cluster id.
        for key in [LISTENERS, ADVERTISED] {
            let mut kept = self.given.addresses(key);
            kept.retain(|it| !config.controller_listener_names.contains(&it.name.to_ascii_uppercase()));
            let kept: Vec<String> =
                kept.iter().map(|it| format!("{}://{}:{}", it.name, it.host, it.port)).collect();
            if !kept.is_empty() {
                self.given.replace(key, kept.join(","));
            }
        }
        self.given.values.remove(CONTROLLER_NAMES);
        self.add_only_controller(id);
    }

    /// The directory in a volume that is mounted where Bitnami's or wurstmeister's image has its data.
    fn mounted_directory(&self) -> Option<PathBuf> {
        if self.is_mounted(OF_BITNAMI) && !self.is_for_apache() {
            return Some(self.root.join(OF_BITNAMI));
        }
        // That image names the directory after the host name, which changes with each new container by default.
        let named = |name: &str| format!("{OF_WURSTMEISTER}/kafka-logs-{name}");
        let of_host = self.variable("HOSTNAME").map(named).filter(|path| self.root.join(path).exists());
        let path = of_host.unwrap_or_else(|| named(&self.node_id().unwrap_or(1).to_string()));
        let directory = self.root.join(&path);
        // The data stays in use when the file is rewritten for KRaft.
        let is_used = self.replacement.is_some() || directory.join(METADATA_LOG).exists();
        (is_used && self.is_mounted(&path)).then_some(directory)
    }

    /// Bitnami's and wurstmeister's images replace the `log.dirs` of Kafka's example file with their volume.
    pub(super) fn is_example_directory(&self, key: &str, value: &str) -> bool {
        key == LOG_DIRS
            && value.starts_with("/tmp/")
            && !self.is_mounted(value)
            && !self.in_root(value).exists()
    }

    /// wurstmeister's image leaves a directory for each host name that its containers had.
    fn warn_of_other_hosts(&mut self, config: &StaticConfig) {
        let Ok(entries) = fs::read_dir(self.root.join(OF_WURSTMEISTER)) else { return };
        for entry in entries.flatten() {
            let path = entry.path();
            let is_used =
                config.log_dirs.iter().any(|used| path == Path::new(used) || path == self.in_root(used));
            // A directory with a metadata log belongs to another node that shares the volume.
            let is_old = entry.file_name().to_string_lossy().starts_with("kafka-logs-")
                && !path.join(METADATA_LOG).exists();
            if is_old && !is_used {
                self.given.read_warnings.push(format!(
                    "the records in {} are not used, because the data is in {}. To take them over, run the old \
                     cluster and copy its topics with `barnabas mirror`",
                    path.display(),
                    config.log_dirs.join(", ")
                ));
            }
        }
    }

    pub(super) fn warn_of_unused_volumes(&mut self, config: &StaticConfig) {
        self.warn_of_other_hosts(config);
        if config
            .log_dirs
            .iter()
            .any(|path| self.is_mounted(path) && self.in_root(path) != self.root.join(VOLUME))
        {
            return;
        }
        for volume in [OF_BITNAMI, OF_WURSTMEISTER] {
            if self.is_mounted(volume) {
                let reason = format!("the data is in {}", config.log_dirs.join(", "));
                self.given.warn_of_unused([format!("the volume at /{volume}")], &reason);
            }
        }
    }

    pub(super) fn add_log_directory(&mut self) {
        if self.given.existing(LOG_DIRS).is_some() {
            return self.move_example_directory();
        }
        // Kafka's directories are not part of this image, so the user has mounted one that exists.
        let mut of_kafka = vec![self.apache_directory()];
        of_kafka.extend(self.replacement.is_some().then(|| self.root.join(OF_KAFKA)));
        let mounted = self.mounted_directory().or(of_kafka.into_iter().find(|path| path.exists()));
        let directory = mounted.unwrap_or_else(|| self.volume_or_fallback());
        self.given.add_missing(LOG_DIRS, &directory.to_string_lossy());
    }

    /// Whether the user has mounted a named volume or a host directory for the data, and so wants to keep it.
    fn has_own_volume(&self) -> bool {
        self.is_mounted(VOLUME) && !self.anonymous_volumes.contains(&Path::new("/").join(VOLUME))
    }

    /// Many files copy Kafka's example directory, and also mount the image's volume. The data belongs in the volume.
    fn move_example_directory(&mut self) {
        let Some(path) = self.given.filled(LOG_DIRS).map(str::to_owned) else { return };
        let is_example = [OF_KAFKA, OF_KAFKA_WITHOUT_SETTINGS].contains(&path.trim_matches('/'));
        if !is_example
            || !self.has_own_volume()
            || self.mounts.contains(Path::new(&path))
            || is_formatted(&OsFileSystem, &self.in_root(&path))
        {
            return;
        }
        // Several nodes may share one host directory.
        let directory = self.root.join(VOLUME).join(format!("node.{}", self.node_id().unwrap_or(1)));
        if !directory.exists() && check_writable(&self.root.join(VOLUME)).is_err() {
            let warning =
                format!("{path} is deleted with the container, and the volume at /{VOLUME} is not writable");
            return self.given.read_warnings.push(warning);
        }
        self.given.read_warnings.push(format!(
            "the data is in {}, because {path} would be deleted with the container",
            directory.display()
        ));
        self.given.replace(LOG_DIRS, directory.display().to_string());
    }

    /// An anonymous volume belongs to the image's user. A container that runs as another one starts with Kafka, which
    /// never uses the volume, so warn and fall back instead of failing.
    fn volume_or_fallback(&mut self) -> PathBuf {
        let volume = self.root.join(VOLUME);
        let is_empty = fs::read_dir(&volume).is_ok_and(|mut entries| entries.next().is_none());
        // Files with ZooKeeper are for images that do use the volume.
        if self.replacement.is_some() || self.has_own_volume() || !is_empty || check_writable(&volume).is_ok()
        {
            return volume;
        }
        let fallback = self.apache_directory();
        self.given.read_warnings.push(format!(
            "cannot write to {}, so the data is in {} and is deleted with the container. To keep data, give the volume \
             to user {}",
            volume.display(),
            fallback.display(),
            rustix::process::geteuid().as_raw()
        ));
        fallback
    }

    /// Refuses data whose partitions the node would not find in its cluster's metadata.
    pub(super) fn check_stored_data(&self, config: &StaticConfig) -> Result<(), Invalid> {
        let metadata = metadata_log_directory(config);
        let refuse =
            |path: &Path, message: String| Err(Invalid { place: path.display().to_string(), message });
        if config.roles.controller
            && !metadata.join(METADATA_LOG).exists()
            && let Some(path) = paths(config).iter().find(|path| is_from_zookeeper(path))
        {
            let message = "a broker with ZooKeeper wrote this data, and only ZooKeeper knows its topics. Nothing was \
                           changed. Start with an empty volume. To keep the records, run the old cluster beside the new \
                           one and copy them with `barnabas mirror`, or migrate it to KRaft with Kafka 3.9 first";
            return refuse(path, message.to_owned());
        }
        // New voters with empty logs could outvote the old ones.
        let listed: BTreeSet<i32> = config.voters.iter().map(|voter| voter.id).collect();
        match stored_voters(&metadata) {
            Some(stored) if self.replacement.is_some() && stored != listed => {
                let message = format!(
                    "this data belongs to a cluster of the brokers {stored:?}, but {VARIABLE} now gives {listed:?}. \
                     Restore the earlier value, or start all brokers with empty volumes"
                );
                refuse(&metadata, message)
            }
            _ => Ok(()),
        }
    }
}

fn stored_voters(directory: &Path) -> Option<BTreeSet<i32>> {
    let bytes = fs::read(directory.join(METADATA_LOG).join("quorum-state")).ok()?;
    let voters: BTreeSet<i32> = QuorumState::static_voters(&bytes)?.iter().map(|id| id.0).collect();
    (!voters.is_empty()).then_some(voters)
}

fn is_from_zookeeper(directory: &Path) -> bool {
    let bytes = fs::read(directory.join("meta.properties")).unwrap_or_default();
    let entries = text::properties::parse(&bytes).unwrap_or_default();
    entries.iter().any(|entry| entry.key == "version" && entry.value.trim() == "0")
}
