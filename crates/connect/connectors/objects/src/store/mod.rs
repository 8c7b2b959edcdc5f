//! What the sink needs of S3 or a folder: files that appear in two steps, and a small object that is replaced only if
//! it has not changed. Every call blocks, so it runs outside the task's thread.

mod folder;

use connect_api::{Health, Result};

pub use folder::Folder;

use crate::format::Body;

/// A closed file that is not in the store yet.
pub struct Finished {
    pub name: String,
    pub body: Body,
    pub first_offset: i64,
    pub last_offset: i64,
    pub records: u64,
    /// Otherwise a file is meant to replace the earlier one of its name.
    pub has_offset_in_name: bool,
}

/// A file that is durable in the store, and that readers do not see yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Staged {
    pub name: String,
    /// The id of a multipart upload, or the path of a hidden file.
    pub id: String,
    /// The ETags of the upload's parts.
    pub parts: Vec<String>,
    pub bytes: u64,
    /// Tells the published file from an older one of its name. Markers of earlier releases have none.
    pub token: Option<String>,
}

/// The content of a marker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stored {
    pub bytes: Vec<u8>,
    pub etag: String,
}

pub trait Store: Send + Sync {
    fn read(&self, marker: &str) -> Result<Option<Stored>>;

    /// Returns false, and writes nothing, if the marker is no longer `expected`.
    fn replace(&self, marker: &str, expected: Option<&Stored>, bytes: &[u8]) -> Result<bool>;

    /// Stages a file of the partition that has this marker.
    fn stage(&self, marker: &str, file: &Finished) -> Result<Staged>;

    /// Makes the file visible, unless it already is. Returns false if it is neither staged nor visible.
    fn publish(&self, file: &Staged) -> Result<bool>;

    /// Whether readers see a file of this name.
    fn has(&self, name: &str) -> Result<bool>;

    /// Tries to remove a staged file. A published file stays.
    fn discard(&self, file: &Staged);

    /// The partition's staged files, if the store has no rule of its own that removes them.
    fn leftovers(&self, _marker: &str) -> Vec<Staged> {
        Vec::new()
    }

    /// Checks that a file of this name could be written, and leaves none. `None` if the store has no connection to test.
    fn test_connection(&self, _name: &str) -> Result<Option<String>> {
        Ok(None)
    }

    /// The most bytes between two slashes of a name.
    fn segment_bytes_max(&self) -> usize {
        usize::MAX
    }

    /// Names the place for the store's warnings and retries.
    fn report_to(&self, _health: &Health) {}

    /// Makes calls on other threads give up soon.
    fn interrupt(&self) {}
}
