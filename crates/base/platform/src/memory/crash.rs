//! Simulates the effect of a crash on files and directories. Each unsynced write is kept, lost or torn. In a torn
//! write, only some 512-byte blocks survive, and the rest contain their previous bytes or zeros. For each directory, a
//! random-length prefix of its unsynced entry changes survives.

use super::tree::{DirectoryNode, FileNode, NameChange, Node, Tree, Unsynced};
use crate::Random;

const BLOCK: usize = 512;

/// How much of a file's unsynced data survives a simulated crash.
#[derive(Clone, Copy)]
enum Kept {
    Nothing,
    All,
    /// The writes up to some point survive. The last surviving write may be incomplete.
    Prefix,
    /// An arbitrary subset of the written blocks survives.
    Blocks,
}

pub(super) fn crash(tree: &mut Tree, random: &mut Random) {
    for node in &mut tree.nodes {
        match node {
            Node::File(file) => crash_file(file, random),
            Node::Directory(directory) => crash_directory(directory, random),
        }
    }
}

/// Discards everything that has not been synced. This is the most that a file system is allowed to lose.
pub(super) fn crash_keeping_nothing(tree: &mut Tree) {
    for node in &mut tree.nodes {
        match node {
            Node::File(file) => {
                let _ = take_unsynced(file);
                restore_lost_bytes(file);
            }
            Node::Directory(directory) => undo_names(directory, 0),
        }
    }
}

fn crash_file(file: &mut FileNode, random: &mut Random) {
    if file.unsynced.is_empty() && file.lost.is_empty() {
        return;
    }
    let writes = take_unsynced(file);
    restore_lost_bytes(file);
    let kept = match random.below(4) {
        0 => Kept::Nothing,
        1 => Kept::All,
        2 => Kept::Prefix,
        _ => Kept::Blocks,
    };
    let whole = match kept {
        Kept::Nothing => 0,
        Kept::All | Kept::Blocks => writes.len(),
        Kept::Prefix => random.below(writes.len() as u64 + 1) as usize,
    };
    for (index, (write, bytes)) in writes.iter().enumerate() {
        if index > whole || matches!(kept, Kept::Nothing) {
            break;
        }
        let Some(bytes) = bytes else {
            file.content.resize(write.position as usize, 0);
            continue;
        };
        match kept {
            Kept::Blocks => redo_blocks(file, write.position as usize, bytes, random),
            _ if index == whole => {
                let part = random.below(bytes.len() as u64 + 1) as usize;
                redo(file, write.position as usize, &bytes[..part]);
            }
            _ => redo(file, write.position as usize, bytes),
        }
    }
}

/// Rolls the file back to its content at the last sync. Returns the writes made since that sync, with their data.
fn take_unsynced(file: &mut FileNode) -> Vec<(Unsynced, Option<Vec<u8>>)> {
    let mut writes = Vec::new();
    for write in std::mem::take(&mut file.unsynced).into_iter().rev() {
        let start = write.position as usize;
        let bytes = write.written.map(|size| {
            let end = (start + size as usize).min(file.content.len());
            file.content.get(start..end).unwrap_or(&[]).to_vec()
        });
        file.content.resize(write.size_before as usize, 0);
        let end = (start + write.replaced.len()).min(file.content.len());
        if let Some(target) = file.content.get_mut(start..end) {
            target.copy_from_slice(&write.replaced[..target.len()]);
        }
        writes.push((write, bytes));
    }
    writes.reverse();
    writes
}

fn redo(file: &mut FileNode, position: usize, bytes: &[u8]) {
    let end = position + bytes.len();
    if file.content.len() < end {
        file.content.resize(end, 0);
    }
    file.content[position..end].copy_from_slice(bytes);
}

fn redo_blocks(file: &mut FileNode, position: usize, bytes: &[u8], random: &mut Random) {
    let mut at = 0;
    while at < bytes.len() {
        // Block boundaries are aligned to the disk, not to the write, so a write may begin and end in the middle of a
        // block.
        let size = (BLOCK - (position + at) % BLOCK).min(bytes.len() - at);
        if random.one_in(2) {
            redo(file, position + at, &bytes[at..at + size]);
        }
        at += size;
    }
}

/// Reverts the ranges that a failed sync never wrote to the bytes that are actually on disk.
fn restore_lost_bytes(file: &mut FileNode) {
    for lost in std::mem::take(&mut file.lost).into_iter().rev() {
        let start = usize::try_from(lost.position).unwrap_or(usize::MAX).min(file.content.len());
        for (byte, on_disk) in file.content[start..].iter_mut().zip(lost.on_disk) {
            *byte = on_disk;
        }
    }
}

fn crash_directory(directory: &mut DirectoryNode, random: &mut Random) {
    let kept = random.below(directory.unsynced.len() as u64 + 1) as usize;
    undo_names(directory, kept);
}

fn undo_names(directory: &mut DirectoryNode, kept: usize) {
    for change in directory.unsynced.drain(..).skip(kept).collect::<Vec<_>>().into_iter().rev() {
        match change {
            NameChange::Link { name, replaced } => restore(directory, name, replaced),
            NameChange::Unlink { name, node } => restore(directory, name, Some(node)),
            NameChange::Rename { from, to, replaced } => {
                let node = directory.names.remove(&to);
                restore(directory, from, node);
                restore(directory, to, replaced);
            }
        }
    }
}

fn restore(directory: &mut DirectoryNode, name: String, node: Option<usize>) {
    match node {
        Some(node) => directory.names.insert(name, node),
        None => directory.names.remove(&name),
    };
}
