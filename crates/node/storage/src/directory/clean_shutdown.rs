//! The `.kafka_cleanshutdown` file. Its presence means that the last shutdown was clean and no log needs recovery. It
//! is removed before the first log is opened.

use std::path::Path;

use platform::{FileSystem, OpenMode};

use crate::error::{AtPath, Result};

pub const FILE: &str = ".kafka_cleanshutdown";

/// The content of the clean shutdown file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CleanShutdown {
    /// The epoch of the broker that was shut down (KIP-966); -1 if unknown.
    pub broker_epoch: i64,
}

/// Reads and removes the file. `None` if the last shutdown was not clean.
pub fn take(file_system: &dyn FileSystem, directory: &Path) -> Result<Option<CleanShutdown>> {
    let path = directory.join(FILE);
    if !file_system.exists(&path) {
        // The previous start may have been killed between the removal and the sync below.
        file_system.sync_directory(directory).at_path(|| directory.to_owned())?;
        return Ok(None);
    }
    let bytes = file_system.read(&path).at_path(|| path.clone())?;
    file_system.remove_file(&path).at_path(|| path.clone())?;
    // Sync the removal before anything else is written. Otherwise a power failure could bring the file back, and the
    // next start would mistake the crash for a clean shutdown.
    file_system.sync_directory(directory).at_path(|| directory.to_owned())?;
    Ok(Some(CleanShutdown { broker_epoch: parse(&String::from_utf8_lossy(&bytes)).unwrap_or(-1) }))
}

/// Writes the clean shutdown file. Must be called last, after everything else in the directory is synced.
pub fn write(file_system: &dyn FileSystem, directory: &Path, broker_epoch: i64) -> Result<()> {
    let path = directory.join(FILE);
    let text = format!("{{\"version\":0,\"brokerEpoch\":{broker_epoch}}}");
    let written = file_system.open(&path, OpenMode::CreateOrOpen).and_then(|file| {
        file.set_size(0)?;
        file.write_at(&mut [std::io::IoSlice::new(text.as_bytes())], 0)?;
        file.sync()?;
        file_system.sync_directory(directory)
    });
    written.at_path(|| path)
}

/// Finds the broker epoch in the content of the file. As in Kafka, content that cannot be parsed only means that the
/// epoch is unknown: the shutdown still counts as clean.
fn parse(text: &str) -> Option<i64> {
    let (_, rest) = text.split_once("\"brokerEpoch\"")?;
    let rest = rest.trim_start().strip_prefix(':')?.trim_start();
    let end = rest.find(|c: char| c != '-' && !c.is_ascii_digit()).unwrap_or(rest.len());
    rest.get(..end)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use platform::MemoryFileSystem;

    #[test]
    fn clean_shutdown_is_taken_once() {
        let (system, root) = (MemoryFileSystem::new(0), Path::new("/"));
        assert_eq!(take(&system, root).unwrap(), None);
        write(&system, root, 42).unwrap();
        system.crash_keeping_nothing();
        assert_eq!(take(&system, root).unwrap(), Some(CleanShutdown { broker_epoch: 42 }));
        system.crash_keeping_nothing();
        assert_eq!(take(&system, root).unwrap(), None);
    }

    #[test]
    fn a_removal_that_a_killed_start_has_left_is_synced() {
        let (system, root) = (MemoryFileSystem::new(0), Path::new("/"));
        write(&system, root, 42).unwrap();
        system.remove_file(&root.join(FILE)).unwrap();
        system.kill();
        assert_eq!(take(&system, root).unwrap(), None);
        system.crash_keeping_nothing();
        assert!(!system.exists(&root.join(FILE)));
    }

    #[test]
    fn broker_epoch_is_parsed() {
        for (text, expected) in [
            ("{\"version\":0,\"brokerEpoch\":17}", Some(17)),
            ("{ \"brokerEpoch\" : -1 , \"version\" : 0 }", Some(-1)),
            ("", None),
            ("{\"brokerEpoch\":\"x\"}", None),
        ] {
            assert_eq!(parse(text), expected, "{text}");
        }
    }
}
