//! Where a node keeps its data if its configuration does not say: in the user's home, and never below `/tmp`, unless it
//! is there already.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use metadata::configs::StaticConfig;
use platform::OsFileSystem;
use storage::MetaProperties;

use crate::log_directories::is_formatted;

/// The directory of a node without a file: `$XDG_DATA_HOME/barnabas`, or else `~/.local/share/barnabas`, or else
/// `barnabas-data` in the current directory.
pub fn data_folder() -> PathBuf {
    let folder = |name: &str| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let home = folder("HOME").map(|home| home.join(".local/share"));
    let data = folder("XDG_DATA_HOME").or(home);
    data.map_or_else(|| PathBuf::from("barnabas-data"), |data| data.join("barnabas"))
}

/// The log directory of a node whose file names none. `None` if it does.
pub fn default_log_directory(config: &StaticConfig) -> Option<PathBuf> {
    let is_named = config.is_given("log.dirs") || config.is_given("log.dir");
    (!is_named).then(|| choose(config, Path::new("/tmp"), &data_folder()))
}

fn choose(config: &StaticConfig, temporary: &Path, data: &Path) -> PathBuf {
    let id = config.node_id;
    // The examples share their ids, so each kind of node has names of its own.
    let (kind, of_example) = match (config.roles.broker, config.roles.controller) {
        (true, false) => ("broker", "kraft-broker-logs".to_owned()),
        (false, true) => ("controller", "kraft-controller-logs".to_owned()),
        _ if config.voters.len() > 1 => ("voter", format!("kraft-combined-logs-{id}")),
        _ => ("node", "kraft-combined-logs".to_owned()),
    };
    let own = data.with_file_name(format!("barnabas-{kind}-{id}"));
    // Anybody can make a directory there.
    let may_use = |path: &Path| {
        let user = rustix::process::geteuid();
        path.metadata().is_ok_and(|found| {
            user.is_root()
                || found.uid() == user.as_raw()
                || found.gid() == rustix::process::getegid().as_raw()
        })
    };
    let has_data = |path: &PathBuf| match MetaProperties::read(&OsFileSystem, path) {
        _ if *path == own => is_formatted(&OsFileSystem, path),
        Ok(meta) => meta.is_some_and(|meta| meta.node_id.0 == id) && may_use(path),
        Err(_) => is_formatted(&OsFileSystem, path) && may_use(path),
    };
    // In a container, an empty volume may be mounted at an old path.
    let device = |path: &Path| path.metadata().ok().map(|found| found.dev());
    let is_mounted = |path: &PathBuf| device(path).is_some() && device(path) != device(temporary);
    let old = [temporary.join("kafka-logs"), temporary.join(of_example)];
    let found = [&own].into_iter().chain(&old).find(|path| has_data(path));
    found.or_else(|| old.iter().find(|path| is_mounted(path) && !path.is_symlink())).unwrap_or(&own).clone()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ConfigurationValues;

    #[test]
    fn data_at_an_old_default_path_stays_in_use() {
        let config = ConfigurationValues::standard(Path::new("/d")).check().unwrap();
        for (formatted, expected) in [
            (&[][..], "barnabas-node-1"),
            (&[("kafka-logs", 1)], "kafka-logs"),
            (&[("kafka-logs", 2)], "barnabas-node-1"),
            (&[("kraft-combined-logs", 1)], "kraft-combined-logs"),
            (&[("kraft-controller-logs", 1)], "barnabas-node-1"),
            (&[("kafka-logs", 1), ("barnabas-node-1", 1)], "barnabas-node-1"),
        ] {
            let root = tempfile::tempdir().unwrap();
            for (name, id) in formatted {
                let directory = root.path().join(name);
                std::fs::create_dir(&directory).unwrap();
                let text = format!("version=1\nnode.id={id}\ncluster.id=a");
                std::fs::write(directory.join("meta.properties"), text).unwrap();
            }
            let chosen = choose(&config, root.path(), &root.path().join("barnabas"));
            assert_eq!(chosen, root.path().join(expected), "{formatted:?}");
        }
    }
}
