//! The files that may have unread lines. The list is stored as one offset, because a task cannot list the offsets of
//! files, and so could not tell that a file went away while it was stopped.
//!
//! A rotated file that was read to its end is not listed, so it may be deleted or compressed without a warning.

use std::collections::{BTreeSet, HashMap};
use std::fs::{File, Metadata};
use std::path::{Path, PathBuf};

use connect_api::{SourceOffset, SourcePartition};

use super::followed::HEAD;
use crate::head::read_head;

const FILES: &str = "files";
/// The offset must fit into a record.
const BYTES_MAX: usize = 128 << 10;
const BYTES_BESIDE_PATH: usize = 50;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Listed {
    /// `None` for a file that is still written. Those sort first, so the limit drops them last.
    pub final_size: Option<u64>,
    pub path: String,
    pub inode: u64,
    /// Lines of the file were sent. If it has no offset all the same, an operator has deleted that.
    pub has_offset: bool,
}

impl Listed {
    /// Whether the file at `path`, which has the inode, is this one. File systems use the inodes of deleted files again.
    pub fn is_at(&self, path: &Path, offset: Option<&SourceOffset>) -> bool {
        // The kubelet rotates the target of a link, which has another name.
        let target_stem = |path: &Path| stem(std::fs::read_link(path).as_deref().unwrap_or(path));
        let Some(offset) = offset else { return target_stem(path) == target_stem(Path::new(&self.path)) };
        let head = File::open(path).and_then(|file| read_head(&file));
        head.is_ok_and(|head| HEAD.matches(offset, &head) == Some(true))
    }
}

pub type Inventory = BTreeSet<Listed>;

/// The REST API hides it because of the prefix.
pub fn partition() -> SourcePartition {
    SourcePartition::new([("barnabas.inventory", FILES)])
}

pub fn to_offset(inventory: &Inventory) -> SourceOffset {
    let mut rows = Vec::new();
    let mut bytes = 0;
    for file in inventory {
        bytes += file.path.len() + BYTES_BESIDE_PATH;
        if bytes > BYTES_MAX {
            break;
        }
        rows.push(serde_json::json!([file.path, file.inode, file.final_size, file.has_offset]));
    }
    // The members of an offset cannot be arrays.
    SourceOffset::new([(FILES, serde_json::Value::Array(rows).to_string())])
}

pub fn parse(offset: &SourceOffset) -> Option<Inventory> {
    let rows: Vec<(String, u64, Option<u64>, bool)> =
        serde_json::from_str(offset.get(FILES)?.as_str()?).ok()?;
    Some(
        rows.into_iter()
            .map(|(path, inode, final_size, has_offset)| Listed { final_size, path, inode, has_offset })
            .collect(),
    )
}

/// For each file, whether its writer has moved on to another file of the same stem.
pub fn find_rotated(files: &[(PathBuf, Metadata)]) -> Vec<bool> {
    let mut families: HashMap<_, Vec<usize>> = HashMap::new();
    for (index, (path, _)) in files.iter().enumerate() {
        families.entry((path.parent(), stem(path))).or_default().push(index);
    }
    let name = |index: usize| files[index].0.as_os_str().as_encoded_bytes();
    let modified = |index: usize| files[index].1.modified().ok();
    let mut rotated = vec![false; files.len()];
    for family in families.into_values() {
        let by_age = |index: &usize| (modified(*index), std::cmp::Reverse(name(*index).len()));
        let Some(newest) = family.iter().copied().max_by_key(by_age) else { continue };
        let created = files[newest].1.created().ok().or(modified(newest));
        for index in family.into_iter().filter(|index| *index != newest) {
            // Files such as worker1.log and worker2.log are written side by side.
            rotated[index] = name(index).starts_with(name(newest)) || modified(index) <= created;
        }
    }
    rotated
}

/// The letters of a file's name. Rotation adds only numbers and dates.
fn stem(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .chars()
        .filter(|letter| letter.is_alphabetic())
        .collect()
}
