//! Notices when the file of a key store or trust store changes. It polls the files, because that also works through the
//! symbolic links that Kubernetes swaps, and on network file systems.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::Duration;

use metadata::configs::{Properties, StaticConfig};

use super::Transport;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// What tells two versions of a file apart: its inode, size and time of change. `None` if the file is missing.
type Version = Option<(u64, u64, i64, i64)>;

fn version(path: &Path) -> Version {
    let file = path.metadata().ok()?;
    Some((file.ino(), file.size(), file.ctime(), file.ctime_nsec()))
}

/// The versions of the files of one listener.
pub struct FileVersions {
    paths: Vec<PathBuf>,
    /// The versions that were last loaded, with or without success.
    loaded: Vec<Version>,
    seen: Vec<Version>,
}

impl FileVersions {
    pub fn read(paths: Vec<PathBuf>) -> FileVersions {
        let loaded: Vec<Version> = paths.iter().map(|path| version(path)).collect();
        FileVersions { paths, seen: loaded.clone(), loaded }
    }

    /// Returns true once for each change, at the first call that finds the files as the call before did. A file that is
    /// still being written is not loaded.
    pub fn has_settled_change(&mut self) -> bool {
        let current: Vec<Version> = self.paths.iter().map(|path| version(path)).collect();
        let is_due = current == self.seen && current != self.loaded;
        if is_due {
            self.loaded.clone_from(&current);
        }
        self.seen = current;
        is_due
    }
}

impl Transport {
    /// Starts the thread that reloads changed stores, unless it runs already or no listener has a store in a file.
    pub fn watch_files(self: &Arc<Self>) {
        if !self.keys.has_files() || self.is_watching_files.swap(true, Ordering::Relaxed) {
            return;
        }
        let transport = Arc::downgrade(self);
        let watch = move || {
            while let Some(transport) = transport.upgrade() {
                thread::sleep(POLL_INTERVAL);
                transport.keys.reload_changed_files();
            }
        };
        if let Err(error) = thread::Builder::new().name("key-stores".to_owned()).spawn(watch) {
            tracing::error!("changed key stores are not loaded, because their thread cannot start: {error}");
        }
    }

    /// Loads the keys that the node's new effective configuration names.
    pub fn apply(self: &Arc<Self>, properties: &Properties) {
        // `DynamicListeners::apply` logs an invalid configuration.
        if let Ok(config) = StaticConfig::parse(properties) {
            self.keys.apply(&config);
            self.watch_files();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_counts_once_after_the_file_has_settled() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("store");
        std::fs::write(&path, "old").unwrap();
        let mut files = FileVersions::read(vec![path.clone()]);
        assert!(!files.has_settled_change());
        for content in ["half", "half and the rest"] {
            std::fs::write(&path, content).unwrap();
            assert!(!files.has_settled_change(), "{content}");
        }
        assert!(files.has_settled_change());
        assert!(!files.has_settled_change());
    }
}
