//! The directory tree of the in-memory file system. Each tree node is a directory or a file, and stores what is needed
//! to restore its last synced state.

use std::collections::BTreeMap;
use std::io;
use std::path::{Component, Path};

use super::BadByte;

/// Index into `Tree::nodes`. It is never reused.
pub(super) type NodeId = usize;

#[derive(Debug)]
pub(super) enum Node {
    File(FileNode),
    Directory(DirectoryNode),
}

/// A write or a change of size since the last sync, with the content that it replaced.
#[derive(Debug)]
pub(super) struct Unsynced {
    pub(super) position: u64,
    /// The number of bytes written, or `None` if this change resized the file to `position`.
    pub(super) written: Option<u64>,
    pub(super) size_before: u64,
    /// The bytes that this change overwrote or truncated, starting at `position`.
    pub(super) replaced: Vec<u8>,
    /// True if the write stored the same bytes that were already there, as happens when recovery writes back the data
    /// it has read.
    pub(super) is_repeated: bool,
}

#[derive(Debug, Default)]
pub(super) struct FileNode {
    pub(super) content: Vec<u8>,
    pub(super) unsynced: Vec<Unsynced>,
    /// The ranges that never reached the disk because a sync failed, in order. Reads still return the data from memory
    /// until the next crash.
    pub(super) lost: Vec<Lost>,
    pub(super) modified_ms: i64,
    pub(super) bad_byte: Option<(u64, BadByte)>,
}

/// A range whose data exists only in memory and will not be written by any later sync. `on_disk` is what the disk
/// actually contains in that range.
#[derive(Debug)]
pub(super) struct Lost {
    pub(super) position: u64,
    pub(super) on_disk: Vec<u8>,
}

impl FileNode {
    /// Makes the content durable. Data that was dropped by an earlier failed sync is still not made durable, unless it
    /// has been written again since.
    pub(super) fn sync(&mut self) {
        for write in std::mem::take(&mut self.unsynced) {
            match write.written {
                Some(size) => self.remove_lost(write.position, write.position.saturating_add(size)),
                None => self.remove_lost(write.position, u64::MAX),
            }
        }
    }

    /// Fails a sync as Linux does: the pages are marked as clean although the disk never got them, and the next sync
    /// succeeds.
    pub(super) fn fail_sync(&mut self) {
        // Skip writes that changed no bytes, because they have nothing to lose. Their data is either already on disk or
        // recorded as lost through an earlier write.
        let unsynced = std::mem::take(&mut self.unsynced);
        for write in unsynced.into_iter().filter(|write| !write.is_repeated) {
            let mut on_disk = write.replaced;
            on_disk.resize(usize::try_from(write.written.unwrap_or(0)).unwrap_or(0), 0);
            if !on_disk.is_empty() {
                self.lost.push(Lost { position: write.position, on_disk });
            }
        }
    }

    /// Stops tracking `start..end` as lost by a failed sync, because that range has been rewritten or truncated.
    fn remove_lost(&mut self, start: u64, end: u64) {
        for lost in std::mem::take(&mut self.lost) {
            let (from, to) = (lost.position, lost.position.saturating_add(lost.on_disk.len() as u64));
            for (position, stop) in [(from, to.min(start)), (from.max(end), to)] {
                if position < stop {
                    let kept = lost.on_disk.get((position - from) as usize..(stop - from) as usize);
                    self.lost.push(Lost { position, on_disk: kept.unwrap_or_default().to_vec() });
                }
            }
        }
    }
}

/// An unsynced change to a directory's entries, with the previous state needed to undo it.
#[derive(Debug)]
pub(super) enum NameChange {
    Link { name: String, replaced: Option<NodeId> },
    Unlink { name: String, node: NodeId },
    Rename { from: String, to: String, replaced: Option<NodeId> },
}

impl NameChange {
    fn touches(&self, name: &str) -> bool {
        match self {
            NameChange::Link { name: other, .. } | NameChange::Unlink { name: other, .. } => other == name,
            NameChange::Rename { from, to, .. } => from == name || to == name,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct DirectoryNode {
    pub(super) names: BTreeMap<String, NodeId>,
    pub(super) unsynced: Vec<NameChange>,
}

#[derive(Debug)]
pub(super) struct Tree {
    pub(super) nodes: Vec<Node>,
}

impl Tree {
    pub(super) fn new() -> Tree {
        Tree { nodes: vec![Node::Directory(DirectoryNode::default())] }
    }

    pub(super) fn find(&self, path: &Path) -> io::Result<NodeId> {
        let mut at = 0;
        for name in names(path) {
            let names = &self.directory(at)?.names;
            at = *names.get(name).ok_or(io::ErrorKind::NotFound)?;
        }
        Ok(at)
    }

    /// Returns the path's parent directory and its last component.
    pub(super) fn parent<'a>(&self, path: &'a Path) -> io::Result<(NodeId, &'a str)> {
        let name = path.file_name().and_then(|name| name.to_str()).ok_or(io::ErrorKind::InvalidInput)?;
        let parent = self.find(path.parent().unwrap_or(Path::new("/")))?;
        self.directory(parent)?;
        Ok((parent, name))
    }

    pub(super) fn directory(&self, id: NodeId) -> io::Result<&DirectoryNode> {
        match self.nodes.get(id) {
            Some(Node::Directory(directory)) => Ok(directory),
            _ => Err(io::ErrorKind::NotADirectory.into()),
        }
    }

    pub(super) fn directory_mut(&mut self, id: NodeId) -> io::Result<&mut DirectoryNode> {
        match self.nodes.get_mut(id) {
            Some(Node::Directory(directory)) => Ok(directory),
            _ => Err(io::ErrorKind::NotADirectory.into()),
        }
    }

    pub(super) fn file(&self, id: NodeId) -> io::Result<&FileNode> {
        match self.nodes.get(id) {
            Some(Node::File(file)) => Ok(file),
            _ => Err(io::ErrorKind::IsADirectory.into()),
        }
    }

    pub(super) fn file_mut(&mut self, id: NodeId) -> io::Result<&mut FileNode> {
        match self.nodes.get_mut(id) {
            Some(Node::File(file)) => Ok(file),
            _ => Err(io::ErrorKind::IsADirectory.into()),
        }
    }

    pub(super) fn link(&mut self, parent: NodeId, name: &str, node: Node) -> io::Result<NodeId> {
        let id = self.nodes.len();
        self.nodes.push(node);
        let directory = self.directory_mut(parent)?;
        let replaced = directory.names.insert(name.to_owned(), id);
        directory.unsynced.push(NameChange::Link { name: name.to_owned(), replaced });
        Ok(id)
    }

    pub(super) fn unlink(&mut self, parent: NodeId, name: &str) -> io::Result<()> {
        let directory = self.directory_mut(parent)?;
        let node = directory.names.remove(name).ok_or(io::ErrorKind::NotFound)?;
        directory.unsynced.push(NameChange::Unlink { name: name.to_owned(), node });
        Ok(())
    }

    /// A rename within one directory is durable after that directory's sync. A rename between two directories is
    /// durable at once.
    pub(super) fn rename(&mut self, from: (NodeId, &str), to: (NodeId, &str)) -> io::Result<()> {
        let node = *self.directory(from.0)?.names.get(from.1).ok_or(io::ErrorKind::NotFound)?;
        if let Some(&replaced) = self.directory(to.0)?.names.get(to.1)
            && matches!(self.nodes.get(replaced), Some(Node::Directory(d)) if !d.names.is_empty())
        {
            return Err(io::ErrorKind::DirectoryNotEmpty.into());
        }
        self.directory_mut(from.0)?.names.remove(from.1);
        let target = self.directory_mut(to.0)?;
        let replaced = target.names.insert(to.1.to_owned(), node);
        if from.0 == to.0 {
            let change = NameChange::Rename { from: from.1.to_owned(), to: to.1.to_owned(), replaced };
            target.unsynced.push(change);
        } else {
            target.unsynced.clear();
            self.directory_mut(from.0)?.unsynced.clear();
        }
        Ok(())
    }

    /// The length of the file's prefix that is guaranteed to survive a crash, or `None` if a crash could lose its
    /// directory entry. `MemoryFileSystem::durable_size` has the details.
    pub(super) fn durable_size(&self, path: &Path) -> Option<u64> {
        let mut at = 0;
        for name in names(path) {
            let directory = self.directory(at).ok()?;
            let mut changes = directory.unsynced.iter().filter(|change| change.touches(name));
            let is_durable = match (changes.next(), changes.next_back()) {
                (None, _) => true,
                (Some(NameChange::Unlink { .. }), Some(NameChange::Rename { from, .. })) => {
                    from.strip_suffix(".swap") == Some(name)
                }
                // Recovery finishes a swap whose original is already gone.
                (Some(NameChange::Rename { from, .. }), None) => {
                    let source_changes = directory.unsynced.iter().filter(|change| change.touches(from));
                    from.strip_suffix(".swap") == Some(name) && source_changes.count() == 1
                }
                _ => false,
            };
            if !is_durable {
                return None;
            }
            at = *directory.names.get(name)?;
        }
        let file = self.file(at).ok()?;
        // A replay of the journal writes synced bytes again, together with the lost ones after them.
        let first_change = |write: &Unsynced| {
            let now = file.content.get(write.position as usize..).unwrap_or_default();
            write.position + write.replaced.iter().zip(now).take_while(|(old, new)| old == new).count() as u64
        };
        let unsynced = file.unsynced.iter().filter(|write| !write.is_repeated).map(first_change);
        let lost = file.lost.iter().map(|lost| lost.position);
        Some(unsynced.chain(lost).min().unwrap_or(u64::MAX).min(file.content.len() as u64))
    }

    /// Whether the entry has been removed from its directory, but a crash could bring it back.
    pub(super) fn has_unsynced_removal(&self, path: &Path) -> bool {
        let Ok((parent, name)) = self.parent(path) else { return false };
        let Ok(directory) = self.directory(parent) else { return false };
        !directory.names.contains_key(name) && directory.unsynced.iter().any(|change| change.touches(name))
    }

    /// The size of each file that is linked into a directory.
    pub(super) fn file_sizes(&self, from: NodeId) -> Vec<(NodeId, u64)> {
        match self.nodes.get(from) {
            Some(Node::File(file)) => vec![(from, file.content.len() as u64)],
            Some(Node::Directory(directory)) => {
                directory.names.values().flat_map(|&id| self.file_sizes(id)).collect()
            }
            None => Vec::new(),
        }
    }

    /// The total size of all files that are still linked into a directory.
    pub(super) fn used(&self, from: NodeId) -> u64 {
        match self.nodes.get(from) {
            Some(Node::File(file)) => file.content.len() as u64,
            Some(Node::Directory(directory)) => directory.names.values().map(|&id| self.used(id)).sum(),
            None => 0,
        }
    }
}

/// The components of a path, starting from the root. The root itself and `.` are skipped.
fn names(path: &Path) -> impl Iterator<Item = &str> {
    path.components().filter_map(|component| match component {
        Component::Normal(name) => name.to_str(),
        _ => None,
    })
}
