//! Finds files that were rotated to a name that `paths` does not match, while the task did not have them open. Their last
//! lines would be lost otherwise.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::os::unix::fs::DirEntryExt;
use std::path::{Path, PathBuf};

use connect_api::{Error, OffsetReader, Result, SourceOffset};
use glob::Pattern;

use super::followed;

/// The search looks at no more entries of one folder.
const ENTRIES_MAX: usize = 100_000;

/// A file under its new name, and the offset that it had under the former one.
pub struct Renamed {
    pub path: PathBuf,
    pub offset: SourceOffset,
}

/// The regular files of a folder and of its direct subfolders, such as logrotate's `olddir`, with their inodes.
fn neighbours(folder: &Path) -> impl Iterator<Item = (u64, PathBuf)> + use<> {
    let list = |folder: &Path| std::fs::read_dir(folder).into_iter().flatten().flatten();
    let subfolders = list(folder).filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    let entries = list(folder).chain(subfolders.flat_map(move |entry| list(&entry.path()))).take(ENTRIES_MAX);
    let files = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_file()));
    files.map(|entry| (entry.ino(), entry.path()))
}

/// Looks for files by their inodes, and lists each folder only once.
#[derive(Default)]
pub struct Search(HashMap<PathBuf, HashMap<u64, PathBuf>>);

impl Search {
    pub fn find(&mut self, former: &Path, inode: u64) -> Option<PathBuf> {
        let files =
            self.0.entry(rotation_folder(former)).or_insert_with_key(|folder| neighbours(folder).collect());
        files.get(&inode).cloned()
    }
}

/// The folder in which the file at `path` is rotated. Behind a symbolic link, as Kubernetes has them, that is another one.
fn rotation_folder(path: &Path) -> PathBuf {
    match std::fs::read_link(path) {
        Ok(target) => folder_of(&folder_of(path).join(target)).to_owned(),
        Err(_) => folder_of(path).to_owned(),
    }
}

fn folder_of(path: &Path) -> &Path {
    path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// The files that do not match `patterns`, and whose stored offsets have another name that does.
pub async fn while_down(
    patterns: &[String],
    matching: &HashSet<&Path>,
    offsets: &OffsetReader,
) -> Result<Vec<Renamed>> {
    // The successor of a file may not exist yet, so the folders of the patterns count too.
    let places = matching.iter().copied().chain(patterns.iter().map(Path::new));
    let folders: BTreeSet<(&Path, PathBuf)> =
        places.map(|path| (folder_of(path), rotation_folder(path))).collect();
    let mut paths = Vec::new();
    let mut partitions = Vec::new();
    for (named_folder, rotation_folder) in folders {
        for (inode, path) in neighbours(&rotation_folder) {
            if !matching.contains(&*path) && !matching.contains(path.strip_prefix(".").unwrap_or(&path)) {
                let name = named_folder.join(path.file_name().unwrap_or_default());
                partitions.push(followed::partition(&name, inode)?);
                paths.push(path);
            }
        }
    }
    if paths.is_empty() {
        return Ok(Vec::new());
    }
    // As for any other offset, the task starts again after an error.
    let stored = offsets.get_all(&partitions).await.map_err(Error::failed)?;
    let patterns: Vec<Pattern> = patterns.iter().flat_map(|pattern| Pattern::new(pattern)).collect();
    let mut renamed = Vec::new();
    for (path, offset) in paths.into_iter().zip(stored) {
        let Some(offset) = offset else { continue };
        let former = PathBuf::from(followed::path_of(&offset));
        // A file that still has its name does not match because it is excluded.
        let is_moved = former.canonicalize().ok() != path.canonicalize().ok();
        if is_moved && patterns.iter().any(|pattern| pattern.matches_path(&former)) {
            renamed.push(Renamed { path, offset });
        }
    }
    Ok(renamed)
}
