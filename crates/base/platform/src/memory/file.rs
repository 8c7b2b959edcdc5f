//! An open file of the in-memory file system. It implements reads, writes, resizing and syncs, with fault injection for
//! each.

use std::io::{self, IoSlice};
use std::os::fd::RawFd;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

use super::BadByte;
use super::fault::{Fault, input_output_error, no_space};
use super::file_system::{MemoryFileSystem, State};
use super::trace::{Call, Operation};
use super::tree::{FileNode, NodeId, Unsynced};
use crate::File;

#[derive(Debug)]
pub(super) struct MemoryFile {
    pub(super) system: MemoryFileSystem,
    pub(super) path: PathBuf,
    pub(super) node: NodeId,
    pub(super) generation: u64,
    pub(super) writable: bool,
    pub(super) has_failed_sync: AtomicBool,
}

impl MemoryFile {
    fn begin_call(
        &self,
        state: &mut State,
        operation: Operation,
        position: u64,
        size: u64,
    ) -> io::Result<Option<Fault>> {
        if state.generation != self.generation {
            return Err(io::Error::other("opened before the machine stopped"));
        }
        if operation.changes() && operation != Operation::Sync && !self.writable {
            return Err(rustix::io::Errno::BADF.into());
        }
        state.begin_call(Call { operation, path: self.path.clone(), position, size })
    }
}

impl Drop for MemoryFile {
    fn drop(&mut self) {
        let state = &mut *self.system.state();
        // A file opened before a simulated restart is no longer counted in `open_files`, so do not subtract it.
        if state.generation == self.generation {
            state.open_files = state.open_files.saturating_sub(1);
            state.handles.entry(self.node).and_modify(|count| *count -= 1);
        }
    }
}

impl File for MemoryFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        let state = &mut *self.system.state();
        if self.begin_call(state, Operation::Read, position, buffer.len() as u64)?.is_some() {
            return Err(input_output_error());
        }
        let FileNode { content, bad_byte, .. } = state.tree.file(self.node)?;
        let start = usize::try_from(position).unwrap_or(usize::MAX).min(content.len());
        let read = buffer.len().min(content.len() - start);
        buffer[..read].copy_from_slice(&content[start..start + read]);
        match *bad_byte {
            Some((at, _)) if !(position..position + read as u64).contains(&at) => {}
            Some((at, BadByte::Flipped)) => buffer[(at - position) as usize] ^= 1,
            Some((_, BadByte::Unreadable)) => return Err(input_output_error()),
            None => {}
        }
        Ok(read)
    }

    fn write_at(&self, buffers: &mut [IoSlice<'_>], position: u64) -> io::Result<()> {
        let state = &mut *self.system.state();
        let size: usize = buffers.iter().map(|buffer| buffer.len()).sum();
        state.writes += 1;
        let fault = self.begin_call(state, Operation::Write, position, size as u64)?;
        let mut bytes = Vec::with_capacity(size);
        buffers.iter().for_each(|buffer| bytes.extend_from_slice(buffer));

        let replaced = match state.is_copy_on_write {
            true => position,
            false => state.tree.file(self.node)?.content.len() as u64,
        };
        let growth = position.saturating_add(size as u64).saturating_sub(replaced);
        let full = state.capacity != u64::MAX
            && growth > 0
            && state.tree.used(0).saturating_add(growth) > state.capacity;
        let fault = if full && fault.is_none() { Some(Fault::Full) } else { fault };
        let (at, part) = match fault {
            None => (position, size),
            Some(Fault::Misdirected) => (position.saturating_sub(1 + state.random.below(4096)), size),
            Some(_) => (position, state.random.below(size as u64 + 1) as usize),
        };
        let now_ms = state.now_ms;
        write(state.tree.file_mut(self.node)?, at, &bytes[..part], now_ms);
        match fault {
            None | Some(Fault::Misdirected) => Ok(()),
            Some(Fault::Full) => Err(no_space()),
            Some(_) => Err(input_output_error()),
        }
    }

    fn size(&self) -> io::Result<u64> {
        let state = &mut *self.system.state();
        self.begin_call(state, Operation::Open, 0, 0)?;
        Ok(state.tree.file(self.node)?.content.len() as u64)
    }

    fn set_size(&self, size: u64) -> io::Result<()> {
        let state = &mut *self.system.state();
        let fault = self.begin_call(state, Operation::SetSize, 0, size)?;
        if fault.is_none() || (fault == Some(Fault::Halt) && state.random.one_in(2)) {
            let now_ms = state.now_ms;
            let file = state.tree.file_mut(self.node)?;
            let replaced = file.content.get(size as usize..).unwrap_or(&[]).to_vec();
            let size_before = file.content.len() as u64;
            file.unsynced.push(Unsynced {
                position: size,
                written: None,
                size_before,
                replaced,
                is_repeated: false,
            });
            file.content.resize(size as usize, 0);
            file.bad_byte.take_if(|(at, _)| *at >= size);
            file.modified_ms = now_ms;
        }
        fault.map_or(Ok(()), |_| Err(input_output_error()))
    }

    fn sync(&self) -> io::Result<()> {
        let state = &mut *self.system.state();
        if self.has_failed_sync.load(Ordering::Relaxed) {
            return Err(input_output_error());
        }
        let fault = self.begin_call(state, Operation::Sync, 0, 0)?;
        self.has_failed_sync.store(fault.is_some(), Ordering::Relaxed);
        let kept = fault.is_none() || (fault == Some(Fault::Halt) && state.random.one_in(2));
        let file = state.tree.file_mut(self.node)?;
        if kept {
            file.sync();
        } else if fault != Some(Fault::Halt) {
            file.fail_sync();
        }
        fault.map_or(Ok(()), |_| Err(input_output_error()))
    }

    fn raw_fd(&self) -> Option<RawFd> {
        None
    }
}

fn write(file: &mut FileNode, position: u64, bytes: &[u8], now_ms: i64) {
    if bytes.is_empty() {
        return;
    }
    let (start, size_before) = (position as usize, file.content.len() as u64);
    let end = start + bytes.len();
    let replaced = file.content.get(start..end.min(file.content.len())).unwrap_or(&[]).to_vec();
    if file.content.len() < end {
        file.content.resize(end, 0);
    }
    file.content[start..end].copy_from_slice(bytes);
    let (written, is_repeated) = (Some(bytes.len() as u64), replaced == bytes);
    file.unsynced.push(Unsynced { position, written, size_before, replaced, is_repeated });
    file.modified_ms = now_ms;
}
