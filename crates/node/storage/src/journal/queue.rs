//! What the shards share of a journal: the entries that wait for the next commit, and the holds on its files. Adding an
//! entry never waits for the disk.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use platform::{FileSystem, Random};
use types::TopicIdPartition;

use super::frame::{BLOCK, Entry, FRAME_HEADER};
use super::writer::{FILES, Writer};
use crate::error::Result;

/// A log that has flushed this often in a row is alone, and syncing its segment costs no more than a commit.
const FLUSHES_UNTIL_ALONE: u32 = 64;
/// After a commit has found no space, this many flushes sync their segments, which also releases their holds.
const BACKOFF_FLUSHES: u32 = 256;

/// Set when the commit of an entry has ended, to whether the entry is durable.
pub(crate) type Outcome = Arc<OnceLock<bool>>;

#[derive(Debug)]
pub struct Journal {
    file_bytes: usize,
    queue: Mutex<Queue>,
    /// Locked first, and for a whole commit.
    writer: Mutex<Writer>,
}

#[derive(Debug, Default)]
struct Queue {
    frame: Vec<u8>,
    outcome: Outcome,
    /// The bytes of all generations so far.
    position: u64,
    /// What erasures have added to `Journal::position`, so that every log is due for a flush.
    skipped_bytes: u64,
    /// Records were deleted since the last erasure began.
    has_deleted_records: bool,
    is_erasing: bool,
    /// The number of holds on each generation.
    holds: BTreeMap<u64, usize>,
    last_partition: Option<TopicIdPartition>,
    flushes_until_alone: u32,
    backoff_flushes: u32,
}

/// Keeps the entries from a generation on. Dropping it releases nothing, because the log of a failed directory needs
/// its entries at the next start.
#[derive(Debug)]
pub(crate) struct Hold {
    journal: Arc<Journal>,
    generation: u64,
}

impl Hold {
    pub(crate) fn release(self) {
        let holds = &mut lock(&self.journal.queue).holds;
        match holds.get_mut(&self.generation) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(holds.remove(&self.generation)),
        }
    }
}

/// The commit of the entries that a journal had at one moment.
#[derive(Debug)]
pub struct Commit {
    journal: Arc<Journal>,
    outcome: Outcome,
    erases: bool,
}

impl Commit {
    /// This blocks, so it must run on a disk worker. It returns at once if another shard's commit has covered the entries.
    /// A lack of space is no error, and shows in `Log::on_committed`. After an error the log directory has failed.
    pub fn run(&self) -> io::Result<()> {
        if self.outcome.get().is_none() {
            self.journal.write_queue()?;
        }
        if self.erases { self.journal.erase() } else { Ok(()) }
    }
}

impl Journal {
    /// Each file has one block for entries.
    pub const BYTES_MIN: u64 = FILES * 2 * BLOCK as u64;

    /// Touches no file. `None` if `bytes_max` leaves no space for entries.
    pub(crate) fn new(
        file_system: Arc<dyn FileSystem>,
        directory: PathBuf,
        bytes_max: u64,
        random: &mut Random,
    ) -> Option<Journal> {
        if bytes_max < Journal::BYTES_MIN {
            return None;
        }
        let file_bytes = (bytes_max / FILES).min(i32::MAX as u64) as usize / BLOCK * BLOCK;
        let writer = Writer::new(file_system, directory, file_bytes as u64, random.next_u64());
        Some(Journal { file_bytes, queue: Mutex::default(), writer: Mutex::new(writer) })
    }

    /// How many bytes the journal has used so far. It only grows.
    pub fn position(&self) -> u64 {
        let queue = lock(&self.queue);
        queue.position + queue.skipped_bytes
    }

    /// The `position` at which a log that adds its first entry now should be flushed. It is random, so that the logs
    /// are not all flushed at once, and leaves a quarter of the journal for the time that the flush takes.
    pub fn flush_position(&self, random: &mut Random) -> u64 {
        let eighth = self.file_bytes as u64 * FILES / 8;
        self.position() + 2 * eighth + random.below(3 * eighth)
    }

    /// Queues the entry for the next commit, and takes a hold if the log has none. `None` if the log had better sync
    /// its segment.
    pub(crate) fn add(self: &Arc<Self>, entry: Entry<'_>, hold: &mut Option<Hold>) -> Option<Outcome> {
        let queue = &mut *lock(&self.queue);
        let frame_size = queue.frame.len().max(FRAME_HEADER);
        queue.count_flush(entry.partition);
        let is_wanted = queue.flushes_until_alone > 0 && queue.backoff_flushes == 0;
        if !is_wanted || frame_size + entry.encoded_size() > self.file_bytes - BLOCK {
            return None;
        }
        queue.frame.resize(frame_size, 0);
        entry.encode(&mut queue.frame);
        if hold.is_none() {
            let generation = queue.position / self.file_bytes as u64;
            *queue.holds.entry(generation).or_default() += 1;
            *hold = Some(Hold { journal: Arc::clone(self), generation });
        }
        Some(Arc::clone(&queue.outcome))
    }

    /// With `erases`, the commit is followed by the next steps of an erasure.
    pub fn plan_commit(self: &Arc<Self>, erases: bool) -> Commit {
        Commit { journal: Arc::clone(self), outcome: Arc::clone(&lock(&self.queue).outcome), erases }
    }

    /// Called when a log has deleted records that the journal may have.
    pub fn on_records_deleted(&self) {
        lock(&self.queue).has_deleted_records = true;
    }

    pub fn needs_erasure(&self) -> bool {
        let queue = lock(&self.queue);
        queue.has_deleted_records || queue.is_erasing
    }

    fn erase(&self) -> io::Result<()> {
        let writer = &mut *lock(&self.writer);
        let mut queue = lock(&self.queue);
        let begins = std::mem::take(&mut queue.has_deleted_records);
        let oldest_hold = queue.holds.keys().next().copied();
        drop(queue);

        let is_erasing = writer.erase(begins, oldest_hold)?;
        let mut queue = lock(&self.queue);
        queue.position = writer.position();
        queue.is_erasing = is_erasing;
        if is_erasing {
            queue.skipped_bytes += self.file_bytes as u64 * FILES;
        }
        Ok(())
    }

    /// Writes and syncs the entries of all shards. After an error, every later call fails too.
    fn write_queue(&self) -> io::Result<()> {
        let writer = &mut *lock(&self.writer);
        let mut queue = lock(&self.queue);
        if queue.frame.is_empty() {
            return writer.check_not_failed();
        }
        writer.swap_frame(&mut queue.frame);
        let outcome = std::mem::take(&mut queue.outcome);
        let oldest_hold = queue.holds.keys().next().copied();
        drop(queue);

        let is_durable = writer.write_frame(oldest_hold)?;
        outcome.get_or_init(|| is_durable);
        let mut queue = lock(&self.queue);
        queue.position = writer.position();
        if !is_durable {
            queue.backoff_flushes = BACKOFF_FLUSHES;
        }
        Ok(())
    }

    /// Removes the files. Must be called only when all logs of the directory are closed and synced.
    pub(crate) fn close(&self) -> Result<()> {
        lock(&self.writer).close()
    }
}

impl Queue {
    fn count_flush(&mut self, partition: TopicIdPartition) {
        let previous = self.last_partition.replace(partition);
        self.flushes_until_alone = match previous {
            Some(previous) if previous != partition => FLUSHES_UNTIL_ALONE,
            _ => self.flushes_until_alone.saturating_sub(1),
        };
        self.backoff_flushes = self.backoff_flushes.saturating_sub(1);
    }
}

/// A panic aborts the node, so no lock is found poisoned.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
