//! The in-memory file system: paths, locks, injected faults and call tracing. One mutex guards all its state, and it
//! starts no threads.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use super::BadByte;
use super::crash;
use super::fault::{Fault, FaultRates, Faults, input_output_error};
use super::file::MemoryFile;
use super::trace::{Call, Operation};
use super::tree::{DirectoryNode, FileNode, Node, NodeId, Tree};
use crate::FileSlice;
use crate::file_system::sync_below;
use crate::{DirEntry, File, FileSystem, Lock, OpenMode, Random};

/// A handle to an in-memory file system. Clones share the same file system.
#[derive(Clone, Debug)]
pub struct MemoryFileSystem(pub(super) Arc<Mutex<State>>);

#[derive(Debug)]
pub(super) struct State {
    pub(super) tree: Tree,
    pub(super) random: Random,
    pub(super) faults: Faults,
    trace: Option<Vec<Call>>,
    /// The maximum total size of all files.
    pub(super) capacity: u64,
    /// Whether overwrites need free space too, as on btrfs and ZFS. Set by `MemoryFileSystem::set_copy_on_write`.
    pub(super) is_copy_on_write: bool,
    /// Number of restarts. Files that were opened before a restart cannot be used after it.
    pub(super) generation: u64,
    /// The simulated wall-clock time. A file that is changed gets this as its modification time.
    pub(super) now_ms: i64,
    locks: BTreeSet<PathBuf>,
    /// Number of `sync_everything` calls so far.
    sync_everything_calls: u64,
    /// Number of calls so far that wrote to a file.
    pub(super) writes: u64,
    pub(super) open_files: usize,
    /// The number of handles of each open file.
    pub(super) handles: BTreeMap<NodeId, usize>,
    open_files_max: usize,
    refuses_discards: bool,
    is_remote: bool,
}

impl State {
    /// Records the call in the trace and returns the fault to inject into it, if any.
    pub(super) fn begin_call(&mut self, call: Call) -> io::Result<Option<Fault>> {
        let fault = self.faults.next(call.operation, &call.path, &mut self.random);
        if let Some(trace) = &mut self.trace {
            trace.push(call);
        }
        fault
    }

    /// Begins a call that takes effect either completely or not at all. Returns true if it takes effect. If the machine
    /// halts during the call, this is decided at random.
    fn begin_atomic_call(&mut self, operation: Operation, path: &Path) -> io::Result<bool> {
        match self.begin_call(Call { operation, path: path.to_owned(), position: 0, size: 0 })? {
            Some(Fault::Halt) => Ok(self.random.one_in(2)),
            Some(_) => Err(input_output_error()),
            None => Ok(true),
        }
    }

    fn check_open_files(&self) -> io::Result<()> {
        if self.open_files >= self.open_files_max { Err(rustix::io::Errno::MFILE.into()) } else { Ok(()) }
    }

    fn check_discard(&self) -> io::Result<()> {
        if self.refuses_discards { Err(io::ErrorKind::WouldBlock.into()) } else { Ok(()) }
    }

    fn check_halted(&self) -> io::Result<()> {
        if self.faults.halted { Err(io::Error::other("the machine has stopped")) } else { Ok(()) }
    }
}

impl MemoryFileSystem {
    pub fn new(seed: u64) -> MemoryFileSystem {
        MemoryFileSystem(Arc::new(Mutex::new(State {
            tree: Tree::new(),
            random: Random::new(seed),
            faults: Faults::new(),
            trace: None,
            capacity: u64::MAX,
            is_copy_on_write: false,
            generation: 0,
            now_ms: 0,
            locks: BTreeSet::new(),
            sync_everything_calls: 0,
            writes: 0,
            open_files: 0,
            handles: BTreeMap::new(),
            open_files_max: usize::MAX,
            refuses_discards: false,
            is_remote: false,
        })))
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no panic while it is held")
    }

    /// Simulates a machine crash and reboot. Unsynced data and directory entries are lost, kept, or partially kept.
    /// Locks are released, open file handles become unusable, and scheduled faults are cleared.
    pub fn crash(&self) {
        self.crash_with(|state| crash::crash(&mut state.tree, &mut state.random));
    }

    /// As `crash`, but everything unsynced is lost.
    pub fn crash_keeping_nothing(&self) {
        self.crash_with(|state| crash::crash_keeping_nothing(&mut state.tree));
    }

    fn crash_with(&self, lose: impl FnOnce(&mut State)) {
        let state = &mut *self.state();
        let before = BTreeMap::from_iter(state.tree.file_sizes(0));
        // A write that failed for lack of space may have left bytes beyond the capacity.
        state.capacity = state.capacity.max(state.tree.used(0));
        lose(state);
        // A real file system reuses space only when its release is durable, so files that come back have their own.
        for (id, size) in state.tree.file_sizes(0) {
            let returned = size.saturating_sub(before.get(&id).copied().unwrap_or(0));
            state.capacity = state.capacity.saturating_add(returned);
        }
        restart(state);
    }

    /// Simulates killing the process while the machine keeps running: all written data survives, synced or not.
    pub fn kill(&self) {
        restart(&mut self.state());
    }

    /// Schedules a fault for a future mutating call. A `calls_from_now` of 0 means the next such call.
    pub fn plan_fault(&self, calls_from_now: u64, fault: Fault) {
        self.state().faults.plan(calls_from_now, fault);
    }

    pub fn fault_rates(&self) -> FaultRates {
        self.state().faults.rates()
    }

    pub fn set_fault_rates(&self, rates: FaultRates) {
        self.state().faults.set_rates(rates);
    }

    /// Makes every call on this path and below it fail, as on a dead disk.
    pub fn break_path(&self, path: &Path) {
        self.state().faults.break_path(path);
    }

    /// Stops injecting faults: clears the scheduled faults, the fault rates and the paths broken by `break_path`.
    pub fn heal(&self) {
        self.state().faults.heal();
    }

    /// Sets the size of the volume. Writes that exceed it fail with ENOSPC.
    pub fn set_capacity(&self, bytes: u64) {
        self.state().capacity = bytes;
    }

    /// Makes overwrites need free space too, as they do on btrfs and ZFS, so that they fail with ENOSPC on a full
    /// volume.
    pub fn set_copy_on_write(&self, is_copy_on_write: bool) {
        self.state().is_copy_on_write = is_copy_on_write;
    }

    /// Sets the limit of open files. Opening one more fails with EMFILE.
    pub fn set_open_files_max(&self, files: usize) {
        self.state().open_files_max = files;
    }

    pub fn open_files(&self) -> usize {
        self.state().open_files
    }

    /// Makes `discard_file` and `discard_directory` fail with `WouldBlock`, as on a disk that frees files slowly.
    pub fn set_refuses_discards(&self, refuses: bool) {
        self.state().refuses_discards = refuses;
    }

    /// Imitates NFS and FUSE: a removed file that is open stays in its directory under a hidden name, and no single
    /// call syncs the volume.
    pub fn set_remote(&self, is_remote: bool) {
        self.state().is_remote = is_remote;
    }

    /// Changes bytes of a file on the disk without a write, as bit rot does.
    pub fn rot(&self, path: &Path, position: u64, bytes: &[u8]) -> io::Result<()> {
        let state = &mut *self.state();
        let node = state.tree.find(path)?;
        let content = &mut state.tree.file_mut(node)?.content;
        let start = usize::try_from(position).unwrap_or(usize::MAX);
        for (target, byte) in content.iter_mut().skip(start).zip(bytes) {
            *target = *byte;
        }
        Ok(())
    }

    /// Spoils the reads of one byte of a file, and returns the byte that was bad so far. `FileSystem::read` still gives
    /// the true content, so that a test can check it.
    pub fn set_bad_byte(&self, path: &Path, bad_byte: Option<(u64, BadByte)>) -> Option<(u64, BadByte)> {
        let state = &mut *self.state();
        let node = state.tree.find(path).ok()?;
        std::mem::replace(&mut state.tree.file_mut(node).ok()?.bad_byte, bad_byte)
    }

    /// Sets the simulated wall-clock time. Files changed from now on get it as their modification time.
    pub fn set_time(&self, wall_ms: i64) {
        self.state().now_ms = wall_ms;
    }

    /// Whether an injected `Fault::Halt` has stopped the simulated machine. If so, all file system calls fail until
    /// `crash` or `kill` is called.
    pub fn is_halted(&self) -> bool {
        self.state().faults.halted
    }

    /// Size of all files together.
    pub fn used(&self) -> u64 {
        self.state().tree.used(0)
    }

    /// Returns the length of the file's prefix that is guaranteed to survive a crash, or `None` if a crash could lose
    /// the file's directory entry. An entry still counts as durable after a `.swap` file has been renamed into its
    /// place, because one of the two files survives any crash.
    pub fn durable_size(&self, path: &Path) -> Option<u64> {
        self.state().tree.durable_size(path)
    }

    /// If a crash could change this file, returns the first position that could change and the file's current content.
    /// Returns `None` if the file does not exist or is fully durable. Also works while the machine is halted.
    pub fn unsynced_content(&self, path: &Path) -> Option<(u64, Vec<u8>)> {
        let state = &*self.state();
        let content = &state.tree.file(state.tree.find(path).ok()?).ok()?.content;
        let from = state.tree.durable_size(path).unwrap_or(0);
        (from < content.len() as u64).then(|| (from, content.clone()))
    }

    /// The content of a file. No injected fault applies.
    pub fn peek(&self, path: &Path) -> Option<Vec<u8>> {
        let tree = &self.state().tree;
        Some(tree.file(tree.find(path).ok()?).ok()?.content.clone())
    }

    /// Whether the file has been removed, but a crash could bring it back.
    pub fn has_unsynced_removal(&self, path: &Path) -> bool {
        self.state().tree.has_unsynced_removal(path)
    }

    /// Lists the entry names of a directory. Works even after an injected `Fault::Halt`.
    pub fn names(&self, path: &Path) -> Vec<String> {
        let tree = &self.state().tree;
        let directory = tree.find(path).and_then(|found| tree.directory(found));
        directory.map(|directory| directory.names.keys().cloned().collect()).unwrap_or_default()
    }

    /// The number of mutating calls so far. Each of them is a point at which a test scenario can inject a crash.
    pub fn changes(&self) -> u64 {
        self.state().faults.changes
    }

    /// Number of `sync_everything` calls so far.
    pub fn sync_everything_calls(&self) -> u64 {
        self.state().sync_everything_calls
    }

    /// Number of calls so far that wrote to a file.
    pub fn writes(&self) -> u64 {
        self.state().writes
    }

    pub fn start_trace(&self) {
        self.state().trace = Some(Vec::new());
    }

    /// Returns the file system calls recorded since `start_trace` or the last `take_trace`.
    pub fn take_trace(&self) -> Vec<Call> {
        self.state().trace.as_mut().map(std::mem::take).unwrap_or_default()
    }

    fn all_entries(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        let state = &mut *self.state();
        state.check_open_files()?;
        state.begin_atomic_call(Operation::Open, path)?;
        let node = state.tree.find(path)?;
        let names = &state.tree.directory(node)?.names;
        let is_directory = |id: usize| matches!(state.tree.nodes.get(id), Some(Node::Directory(_)));
        Ok(names
            .iter()
            .map(|(n, &id)| DirEntry { name: n.clone(), is_directory: is_directory(id) })
            .collect())
    }
}

fn restart(state: &mut State) {
    state.faults.heal();
    state.faults.halted = false;
    state.generation += 1;
    state.locks.clear();
    state.open_files = 0;
    state.handles.clear();
}

impl FileSystem for MemoryFileSystem {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let state = &mut *self.state();
        let found = match state.tree.find(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            other => Some(other?),
        };
        let operation = match (mode, found) {
            (OpenMode::Read | OpenMode::Uncached | OpenMode::ReadWrite, None) => {
                return Err(io::ErrorKind::NotFound.into());
            }
            (OpenMode::CreateNew, Some(_)) => return Err(io::ErrorKind::AlreadyExists.into()),
            (_, Some(_)) => Operation::Open,
            (_, None) => Operation::Create,
        };
        state.check_open_files()?;
        let happens = state.begin_atomic_call(operation, path)?;
        let node = match found {
            Some(node) => node,
            None if happens => {
                let (parent, name) = state.tree.parent(path)?;
                let file = FileNode { modified_ms: state.now_ms, ..FileNode::default() };
                state.tree.link(parent, name, Node::File(file))?
            }
            None => return Err(input_output_error()),
        };
        state.check_halted()?;
        state.tree.file(node)?;
        let generation = state.generation;
        state.open_files += 1;
        *state.handles.entry(node).or_default() += 1;
        let (system, path) = (self.clone(), path.to_owned());
        Ok(Arc::new(MemoryFile {
            system,
            path,
            node,
            generation,
            writable: !matches!(mode, OpenMode::Read | OpenMode::Uncached),
            has_failed_sync: false.into(),
        }))
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        let file = self.open(path, OpenMode::Read)?;
        let size = file.size()?;
        if size == 0 {
            return Ok(Vec::new());
        }
        let bad_byte = self.set_bad_byte(path, None);
        let content = FileSlice { file, position: 0, size }.read();
        self.set_bad_byte(path, bad_byte);
        content
    }

    fn read_directory(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        let mut entries = self.all_entries(path)?;
        entries.retain(|entry| !crate::belongs_to_file_system(&entry.name));
        Ok(entries)
    }

    fn create_directory_all(&self, path: &Path) -> io::Result<()> {
        let mut ancestors: Vec<&Path> = path.ancestors().collect();
        ancestors.reverse();
        let state = &mut *self.state();
        for path in ancestors {
            match state.tree.find(path) {
                Ok(found) => {
                    state.tree.directory(found)?;
                }
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                Err(_) => {
                    if state.begin_atomic_call(Operation::Create, path)? {
                        let (parent, name) = state.tree.parent(path)?;
                        state.tree.link(parent, name, Node::Directory(DirectoryNode::default()))?;
                    }
                    state.check_halted()?;
                }
            }
        }
        Ok(())
    }

    fn exists(&self, path: &Path) -> bool {
        self.state().tree.find(path).is_ok()
    }

    fn file_size(&self, path: &Path) -> io::Result<u64> {
        let state = &mut *self.state();
        state.begin_atomic_call(Operation::Open, path)?;
        let node = state.tree.find(path)?;
        Ok(state.tree.file(node)?.content.len() as u64)
    }

    fn modified_ms(&self, path: &Path) -> io::Result<i64> {
        let state = &mut *self.state();
        state.begin_atomic_call(Operation::Open, path)?;
        let node = state.tree.find(path)?;
        Ok(state.tree.file(node)?.modified_ms)
    }

    fn set_modified_ms(&self, path: &Path, wall_ms: i64) -> io::Result<()> {
        let state = &mut *self.state();
        if state.begin_atomic_call(Operation::SetModified, path)? {
            let node = state.tree.find(path)?;
            state.tree.file_mut(node)?.modified_ms = wall_ms;
        }
        state.check_halted()
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let state = &mut *self.state();
        state.tree.find(from)?;
        if state.begin_atomic_call(Operation::Rename, from)? {
            let (from, to) = (state.tree.parent(from)?, state.tree.parent(to)?);
            state.tree.rename(from, to)?;
        }
        state.check_halted()
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let state = &mut *self.state();
        let node = state.tree.find(path)?;
        state.tree.file(node)?;
        if state.begin_atomic_call(Operation::Remove, path)? {
            let (parent, name) = state.tree.parent(path)?;
            let is_open = state.handles.get(&node).is_some_and(|count| *count > 0);
            if state.is_remote && is_open {
                let hidden = format!(".nfs{node:024x}");
                if name == hidden {
                    return Err(io::ErrorKind::ResourceBusy.into());
                }
                state.tree.rename((parent, name), (parent, &hidden))?;
            } else {
                state.tree.unlink(parent, name)?;
            }
        }
        state.check_halted()
    }

    fn discard_file(&self, path: &Path) -> io::Result<()> {
        self.state().check_discard()?;
        self.remove_file(path)
    }

    fn discard_directory(&self, path: &Path) -> io::Result<()> {
        self.state().check_discard()?;
        self.remove_directory_all(path)
    }

    fn remove_directory_all(&self, path: &Path) -> io::Result<()> {
        for entry in self.all_entries(path)? {
            let inner = path.join(&entry.name);
            if entry.is_directory { self.remove_directory_all(&inner)? } else { self.remove_file(&inner)? }
        }
        let state = &mut *self.state();
        if !state.tree.directory(state.tree.find(path)?)?.names.is_empty() {
            return Err(io::ErrorKind::DirectoryNotEmpty.into());
        }
        if state.begin_atomic_call(Operation::Remove, path)? {
            let (parent, name) = state.tree.parent(path)?;
            state.tree.unlink(parent, name)?;
        }
        state.check_halted()
    }

    fn sync_directory(&self, path: &Path) -> io::Result<()> {
        let state = &mut *self.state();
        if state.begin_atomic_call(Operation::SyncDirectory, path)? {
            let node = state.tree.find(path)?;
            state.tree.directory_mut(node)?.unsynced.clear();
        }
        state.check_halted()
    }

    fn can_sync_volume(&self, _: &Path) -> bool {
        !self.state().is_remote
    }

    fn sync_everything(&self, path: &Path) -> io::Result<()> {
        self.state().sync_everything_calls += 1;
        sync_below(self, path, &|_| false)
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Lock>> {
        drop(self.open(path, OpenMode::CreateOrOpen)?);
        let state = &mut *self.state();
        if !state.locks.insert(path.to_owned()) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let generation = state.generation;
        Ok(Box::new(MemoryLock { system: self.clone(), path: path.to_owned(), generation }))
    }

    fn space(&self, path: &Path) -> io::Result<(u64, u64)> {
        let state = &mut *self.state();
        state.begin_atomic_call(Operation::Open, path)?;
        Ok((state.capacity, state.capacity.saturating_sub(state.tree.used(0))))
    }
}

#[derive(Debug)]
struct MemoryLock {
    system: MemoryFileSystem,
    path: PathBuf,
    generation: u64,
}

impl Lock for MemoryLock {}

impl Drop for MemoryLock {
    fn drop(&mut self) {
        let state = &mut *self.system.state();
        // Only release the lock if there has been no restart since it was taken, because it may have a new owner after
        // a crash.
        if state.generation == self.generation {
            state.locks.remove(&self.path);
        }
    }
}
