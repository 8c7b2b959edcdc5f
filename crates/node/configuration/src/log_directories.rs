//! The directories that a configuration names, and what can be learned about them without changing them.

use std::io;
use std::path::{Path, PathBuf};

use metadata::configs::StaticConfig;
use platform::FileSystem;
use rustix::fs::Access;

pub const FORMAT_ON_START: &str = "barnabas.format.on.start";

/// The absolute path of a directory, which may be relative to the current one.
pub fn absolute(folder: &str) -> PathBuf {
    std::path::absolute(folder).unwrap_or_else(|_| PathBuf::from(folder))
}

/// `metadata.log.dir`, or the first log directory if it is not set.
pub fn metadata_log_directory(config: &StaticConfig) -> PathBuf {
    let first = config.log_dirs.first().map(String::as_str).unwrap_or_default();
    absolute(config.str("metadata.log.dir").unwrap_or(first))
}

/// The directories of `log.dirs`, and `metadata.log.dir` if it is not one of them.
pub fn paths(config: &StaticConfig) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = config.log_dirs.iter().map(PathBuf::from).collect();
    let metadata = metadata_log_directory(config);
    if !paths.contains(&metadata) {
        paths.push(metadata);
    }
    paths
}

/// Whether the directory has a `meta.properties` file. An unreadable file counts as present, and the error is reported
/// later, when the directory is opened.
pub fn is_formatted(file_system: &dyn FileSystem, path: &Path) -> bool {
    let meta = file_system.read(&path.join("meta.properties"));
    !matches!(meta, Err(error) if error.kind() == io::ErrorKind::NotFound)
}

/// Checks that files can be created in the directory or, if it does not exist, that the directory itself can be
/// created.
pub fn check_writable(path: &Path) -> io::Result<()> {
    let exists = |path: &&Path| path.symlink_metadata().is_ok();
    let existing = path.ancestors().find(exists).unwrap_or(path);
    if !existing.metadata()?.is_dir() {
        return Err(io::ErrorKind::NotADirectory.into());
    }
    Ok(rustix::fs::access(existing, Access::WRITE_OK | Access::EXEC_OK)?)
}
