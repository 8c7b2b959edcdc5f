//! Checks whether a node could start with its log directories, for `barnabas check-config`. It calls the same functions
//! as a real startup, but changes nothing on disk and takes no locks, because the node may be running.

use std::io;
use std::path::Path;

use anyhow::Result;
use broker::LostDirectory;
use configuration::log_directories::{check_writable, paths};
use metadata::configs::StaticConfig;
use platform::OsFileSystem;
use storage::{Error, MetaProperties, OpenError};

use crate::disks::directories::{cluster_id, is_log_dir, lost_replicas, require_one_directory};
use crate::disks::first_start::{Formatting, formatting, unmounted_but_formatted};
use crate::disks::mounts::MountFiles;
use crate::network::sasl_listeners::Logins;
use crate::network::transport::KeyRing;

/// The result of a successful check: the node can start, although the operator may have to format its directories
/// first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Startable {
    /// Warnings about log directories that the node would skip at startup, or that have some other problem.
    pub warnings: Vec<String>,
    /// The command that formats the log directories, if the operator must run it before the first start.
    pub command: Option<String>,
}

/// Checks whether a node could start with `config`, and fails with the error that startup would report. `file` is the
/// name of the configuration file.
pub fn check(config: &StaticConfig, file: &str) -> Result<Startable> {
    let (_, key_warnings) = KeyRing::load(config)?;
    let logins = Logins::load(config)?;
    crate::runtime::http::try_security(config, &logins)?;
    let mut startable = check_with(config, file, &MountFiles::of_system())?;
    startable.warnings.extend(crate::observability::audit::file_warning(config));
    if let Some(location) = configuration::remote_store::location(config)? {
        startable.warnings.extend(object_stores::Store::open(&location).err().map(|error| error.to_string()));
    }
    startable.warnings.extend(key_warnings.into_iter().chain(logins.warnings()));
    startable.warnings.extend(logins.mechanism_warnings(config));
    Ok(startable)
}

fn check_with(config: &StaticConfig, file: &str, mounts: &MountFiles) -> Result<Startable> {
    let paths = paths(config);
    if let Some(path) = paths.iter().find(|path| is_unreadable(path)) {
        let text = format!("{} cannot be checked, because this user may not read it", path.display());
        return Ok(Startable { warnings: vec![text], command: None });
    }
    let formatting = formatting(config, file, &OsFileSystem, mounts)?;
    let (mut found, mut lost) = (Vec::new(), Vec::new());
    let mut warnings = unmounted_but_formatted(config, &OsFileSystem, mounts);
    for path in &paths {
        let meta = MetaProperties::read(&OsFileSystem, path);
        let writable = check_writable(path).or_else(|error| {
            if error.kind() != io::ErrorKind::PermissionDenied {
                return Err(Error::DirectoryFailed { path: path.clone(), error });
            }
            let text = "this user may not write to it; the user who starts the node has to";
            warnings.push(format!("{}: {text}", path.display()));
            Ok(())
        });
        match (meta, writable) {
            (Ok(None), Err(error)) => return Err(OpenError::NotFormatted { error }.into()),
            (Err(error), _) | (_, Err(error)) => lost.push(LostDirectory { path: path.clone(), error }),
            (Ok(meta), Ok(())) => found.push((path.as_path(), meta)),
        }
    }
    warnings.extend(lost_replicas(config, &lost)?);
    let directories: Vec<_> = found.iter().map(|(path, meta)| (*path, meta.as_ref())).collect();
    cluster_id(config, &directories, &lost)?;
    require_one_directory(config, found.iter().filter(|(path, _)| is_log_dir(config, path)).count())?;
    let command = match formatting {
        Formatting::ByOperator { command, .. } => Some(command),
        Formatting::Done | Formatting::ByNode => None,
    };
    Ok(Startable { warnings, command })
}

/// Whether the current user lacks the permission to check if the directory is formatted. The node may still be able to
/// start, because it usually runs as a different user.
fn is_unreadable(path: &Path) -> bool {
    let opened = std::fs::File::open(path.join("meta.properties"));
    opened.is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::PathBuf;
    use std::sync::Arc;

    use platform::{FileSystem, Random, Time};

    use super::*;
    use crate::disks::directories;
    use crate::disks::first_start::require_formatting;
    use configuration::ConfigurationValues;

    /// All files below the directory, with their lengths.
    fn files(folder: &Path) -> Vec<(PathBuf, u64)> {
        let mut all = Vec::new();
        for entry in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
            let is_directory = entry.is_dir();
            all.push((entry.clone(), if is_directory { 0 } else { entry.metadata().unwrap().len() }));
            if is_directory {
                all.extend(files(&entry));
            }
        }
        all.sort();
        all
    }

    /// `check` must give the same result as actually starting the node, and must not change any files.
    #[test]
    fn the_check_refuses_what_the_start_refuses() {
        const OTHERS: &str = "controller.quorum.voters=1@localhost:9093,2@localhost:9095";
        const SAME_ID: &str = "kafka-storage format -t \"$ID\" -c f. The ID is the same for all nodes";
        let mounts = MountFiles { fstab: PathBuf::new(), units: Vec::new(), mounted: PathBuf::new() };
        for (log_dirs, overrides, refusal, command) in [
            ("new", &[][..], None, None),
            ("new/below", &[], None, None),
            ("formatted", &[], None, None),
            ("new", &["barnabas.format.on.start=false"], None, Some("-c f --standalone")),
            ("new", &[OTHERS], None, Some(SAME_ID)),
            (
                "new",
                &["controller.quorum.bootstrap.servers=localhost:9093,localhost:9095"],
                None,
                Some("-c f --no-initial-controllers."),
            ),
            ("formatted", &[OTHERS], None, None),
            (
                "formatted",
                &["node.id=7"],
                Some("Stored node id 1 doesn't match previous node id 7 in "),
                None,
            ),
            ("file", &[], Some("Encountered I/O error in metadata log directory "), None),
            ("file/below", &[], Some("Encountered I/O error in metadata log directory "), None),
            ("formatted,new", &[], Some("No `meta.properties` found in "), None),
            ("full", &[], Some("No readable meta.properties files found. "), None),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let path = |name: &str| folder.path().join(name);
            fs::write(path("file"), "x").unwrap();
            fs::create_dir(path("full")).unwrap();
            fs::write(path("full/letters"), "x").unwrap();
            let file_system: Arc<dyn FileSystem> = Arc::new(OsFileSystem);
            let start = |config: &StaticConfig| {
                let now = Time { monotonic_us: 1, wall_ms: 1 };
                require_formatting(config, "f", &OsFileSystem, &mounts)?;
                directories::open(config, &file_system, &mut Random::new(1), now).map(drop)
            };
            start(&ConfigurationValues::standard(&path("formatted")).check().unwrap()).unwrap();
            let mut given = ConfigurationValues::standard(folder.path());
            let log_dirs: Vec<String> =
                log_dirs.split(',').map(|name| path(name).display().to_string()).collect();
            given.add_override(&format!("log.dirs={}", log_dirs.join(","))).unwrap();
            overrides.iter().for_each(|text| given.add_override(text).unwrap());
            let config = given.check().unwrap();
            let before = files(folder.path());
            let checked = check_with(&config, "f", &mounts).map_err(|error| error.to_string());
            assert_eq!(files(folder.path()), before, "{log_dirs:?}");
            let started = start(&config).map_err(|error| error.to_string());
            match (&checked, refusal, command) {
                (Ok(startable), None, None) => {
                    assert_eq!((startable, started), (&Startable::default(), Ok(())), "{log_dirs:?}");
                }
                (Ok(Startable { command: Some(found), .. }), None, Some(command)) => {
                    assert!(found.contains(command), "{found}");
                    assert!(started.unwrap_err().contains(&format!("{found}\n")), "{found}");
                }
                (Err(error), Some(refusal), _) => {
                    assert!(error.starts_with(refusal), "{error}");
                    assert_eq!(started.as_ref(), Err(error));
                }
                _ => panic!("{log_dirs:?}, {overrides:?}: {checked:?}"),
            }
        }
    }
}
