//! Looks at the segments in a node's log directory. Unlike a request, this costs the node nothing and covers followers.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

/// The directories of the topic's partitions.
pub fn replicas(log_directory: &Path, topic: &str) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(log_directory)? {
        let entry = entry?;
        let name = entry.file_name();
        if name.to_string_lossy().rsplit_once('-').is_some_and(|(name, _)| name == topic) {
            found.push(entry.path());
        }
    }
    Ok(found)
}

/// The `.log` files of a replica, in the order of their offsets.
pub fn segments(replica: &Path) -> Result<Vec<PathBuf>> {
    let mut segments = Vec::new();
    for entry in fs::read_dir(replica)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "log") {
            segments.push(path);
        }
    }
    segments.sort();
    Ok(segments)
}

pub fn bytes(replica: &Path) -> Result<u64> {
    segments(replica)?.iter().map(|segment| Ok(fs::metadata(segment)?.len())).sum()
}

/// The base offset of a replica's first local segment.
pub fn start_offset(replica: &Path) -> Result<u64> {
    let segments = segments(replica)?;
    let name = segments.first().and_then(|first| first.file_stem()).context("the replica has no segment")?;
    Ok(name.to_string_lossy().parse()?)
}
