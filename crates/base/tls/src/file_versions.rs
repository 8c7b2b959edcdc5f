//! Notices when the file of a key store or trust store changes. The caller polls, because that also works through the
//! symbolic links that Kubernetes swaps, and on network file systems.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use crate::Properties;
use crate::settings::value;

/// What tells two versions of a file apart: its inode, size and time of change. `None` if the file is missing.
type Version = Option<(u64, u64, i64, i64)>;

fn version(path: &Path) -> Version {
    let file = path.metadata().ok()?;
    Some((file.ino(), file.size(), file.ctime(), file.ctime_nsec()))
}

/// The versions of the files of one listener.
#[derive(Clone)]
pub struct FileVersions {
    paths: Vec<PathBuf>,
    /// The versions that were last loaded, with or without success.
    loaded: Vec<Version>,
    seen: Vec<Version>,
}

impl FileVersions {
    /// Notes the versions of the stores that the `ssl.*` settings name. Call this before the stores are loaded, so that
    /// a change in between causes another load.
    pub fn of_stores(properties: &Properties) -> FileVersions {
        let keys = ["ssl.keystore.location", "ssl.truststore.location"];
        let paths: Vec<PathBuf> =
            keys.iter().filter_map(|key| value(properties, key)).map(PathBuf::from).collect();
        let loaded: Vec<Version> = paths.iter().map(|path| version(path)).collect();
        FileVersions { paths, seen: loaded.clone(), loaded }
    }

    pub fn is_empty(&self) -> bool {
        self.paths.is_empty()
    }

    /// Returns true once for each change.
    pub fn has_changed(&mut self) -> bool {
        self.seen = self.paths.iter().map(|path| version(path)).collect();
        std::mem::replace(&mut self.loaded, self.seen.clone()) != self.seen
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_counts_once_after_the_file_has_settled() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("store");
        std::fs::write(&path, "old").unwrap();
        let mut files = FileVersions::of_stores(
            &[("ssl.keystore.location".to_owned(), path.display().to_string())].into(),
        );
        assert!(!files.has_settled_change());
        for content in ["half", "half and the rest"] {
            std::fs::write(&path, content).unwrap();
            assert!(!files.has_settled_change(), "{content}");
        }
        assert!(files.has_settled_change());
        assert!(!files.has_settled_change());
    }
}
