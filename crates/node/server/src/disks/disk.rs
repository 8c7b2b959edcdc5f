//! Threads for disk operations that may block: syncs, atomic writes of small files, and reads that fill the page
//! cache. The threads that serve clients never wait for a disk. Writes and syncs of one actor run in order on one
//! thread, apart from the commits of journals.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs;
use std::io;
use std::num::NonZeroU64;
use std::os::fd::BorrowedFd;
use std::path::PathBuf;
use std::sync::{Arc, LazyLock, Mutex, PoisonError, mpsc};
use std::thread;

use actor::event::{ConnectionId, DirectoryIndex, DiskFailure, DiskToken, Event};
use actor::integrity::IntegrityJob;
use bytes::Bytes;
use metadata::controller::Planning;
use platform::{File, FileSlice, FileSystem};
use rustix::io::Errno;
use storage::{Cleaning, Commit};

use crate::network::mailboxes::Mail;
use crate::system::mailbox::Sender;

/// Stack size of a thread that only makes system calls.
const STACK: usize = 192 << 10;
/// Stack size of the log cleaner's thread. It is larger because the thread also runs the compression codecs.
const CLEANER_STACK: usize = 2 << 20;
/// How much higher the nice value of the cleaner's thread is than that of the other threads, so that requests take
/// priority when the processor is busy.
const CLEANER_NICENESS: i32 = 10;
/// The same for the thread that reads. A busy shard leaves it a quarter of its processor, because followers wait for it.
const READER_NICENESS: i32 = 5;
/// How much is loaded after a range. The shard looks for the reader's next batch there.
const LOOKAHEAD_BYTES: u64 = 64 << 10;

/// Identifies a disk job and its log directory. The job's result is sent to the mailbox `to`.
pub struct JobContext {
    pub token: DiskToken,
    pub directory: DirectoryIndex,
    pub file_system: Arc<dyn FileSystem>,
    pub to: Sender<Mail>,
}

impl JobContext {
    fn finish(self, result: io::Result<()>) {
        let JobContext { token, directory, .. } = self;
        // These errors are temporary: nothing was written, and the disk is not broken.
        let exhausted = [Errno::NOSPC, Errno::DQUOT, Errno::MFILE, Errno::NFILE, Errno::NOMEM];
        let result = result.map_err(|error| DiskFailure {
            directory,
            is_out_of_resources: Errno::from_io_error(&error).is_some_and(|errno| exhausted.contains(&errno)),
            reason: error.to_string(),
        });
        self.to.send(Mail::Event(Event::DiskDone { token, result }));
    }
}

enum Job {
    Sync { context: JobContext, files: Vec<Arc<dyn File>>, directories: Vec<PathBuf> },
    Commit { context: JobContext, commit: Commit },
    Write { context: JobContext, path: PathBuf, content: Bytes },
    Warm { slice: FileSlice, connection: ConnectionId, to: Sender<Mail> },
    Prefetch { slice: FileSlice, token: DiskToken, to: Sender<Mail> },
    Clean { cleaning: Box<Cleaning>, bytes: u64, to: Sender<Mail> },
    Integrity { job: Box<IntegrityJob>, to: Sender<Mail> },
    Uncache(FileSlice),
    WriteBack(FileSlice),
    Plan { planning: Box<Planning>, to: Sender<Mail> },
}

/// The threads that commit the journals, one for each log directory, which start with their first job. All shards share
/// them, so that one commit serves all shards that wait.
#[derive(Clone, Default)]
pub struct JournalThreads(Arc<Mutex<BTreeMap<DirectoryIndex, mpsc::Sender<Job>>>>);

/// The disk threads of one actor: one for syncs and writes, one for reads, and one for the log cleaner.
#[derive(Clone)]
pub struct Disk {
    writes: mpsc::Sender<Job>,
    reads: mpsc::Sender<Job>,
    /// The job queue of the cleaner's thread. The thread is started when its first job is submitted.
    cleaner: Option<mpsc::Sender<Job>>,
    journals: JournalThreads,
    name: String,
}

impl Disk {
    /// Starts the threads. Their names begin with `name`.
    pub fn start(name: &str, journals: JournalThreads) -> io::Result<Disk> {
        Ok(Disk {
            writes: start_thread(format!("{name}-sync"), STACK, 0)?,
            reads: start_thread(format!("{name}-read"), STACK, READER_NICENESS)?,
            cleaner: None,
            journals,
            name: name.to_owned(),
        })
    }

    pub fn sync(&self, context: JobContext, files: Vec<Arc<dyn File>>, directories: Vec<PathBuf>) {
        submit(&self.writes, Job::Sync { context, files, directories });
    }

    pub fn commit(&self, context: JobContext, commit: Commit) -> io::Result<()> {
        let mut threads = self.journals.0.lock().unwrap_or_else(PoisonError::into_inner);
        let thread = match threads.entry(context.directory) {
            Entry::Occupied(thread) => thread.into_mut(),
            Entry::Vacant(place) => {
                place.insert(start_thread(format!("journal-{}", context.directory.0), STACK, 0)?)
            }
        };
        submit(thread, Job::Commit { context, commit });
        Ok(())
    }

    pub fn write(&self, context: JobContext, path: PathBuf, content: Bytes) {
        submit(&self.writes, Job::Write { context, path, content });
    }

    pub fn clean(&mut self, cleaning: Box<Cleaning>, bytes: u64, to: Sender<Mail>) -> io::Result<()> {
        self.submit_long_job(Job::Clean { cleaning, bytes, to })
    }

    pub fn check_integrity(&mut self, job: Box<IntegrityJob>, to: Sender<Mail>) -> io::Result<()> {
        if job.is_urgent() {
            submit(&self.reads, Job::Integrity { job, to });
            return Ok(());
        }
        self.submit_long_job(Job::Integrity { job, to })
    }

    /// Only the quorum plans, and it cleans no logs, so the two never wait for each other.
    pub fn plan(&mut self, planning: Box<Planning>, to: Sender<Mail>) -> io::Result<()> {
        self.submit_long_job(Job::Plan { planning, to })
    }

    fn submit_long_job(&mut self, job: Job) -> io::Result<()> {
        let thread = match self.cleaner.take() {
            Some(thread) => thread,
            None => start_thread(format!("{}-clean", self.name), CLEANER_STACK, CLEANER_NICENESS)?,
        };
        submit(self.cleaner.insert(thread), job);
        Ok(())
    }

    /// Starting the writes can block, so it happens on the thread of the syncs, not on that of consumers' reads.
    pub fn uncache(&self, slice: FileSlice) {
        submit(&self.writes, Job::Uncache(slice));
    }

    pub fn write_back(&self, slice: FileSlice) {
        submit(&self.writes, Job::WriteBack(slice));
    }

    pub fn prefetch(&self, slice: FileSlice, token: DiskToken, to: Sender<Mail>) {
        submit(&self.reads, Job::Prefetch { slice, token, to });
    }

    pub fn warm(&self, slice: FileSlice, connection: ConnectionId, to: Sender<Mail>) {
        submit(&self.reads, Job::Warm { slice, connection, to });
    }
}

/// Queues a job on a disk thread. If that thread has exited, the process is shutting down and the job is dropped.
fn submit(to: &mpsc::Sender<Job>, job: Job) {
    let _ = to.send(job);
}

fn start_thread(name: String, stack: usize, niceness: i32) -> io::Result<mpsc::Sender<Job>> {
    let (jobs, queue) = mpsc::channel::<Job>();
    thread::Builder::new().name(name).stack_size(stack).spawn(move || {
        // After an error, the thread keeps its priority.
        let _ = crate::system::priority::lower(niceness);
        queue.into_iter().for_each(run_job);
    })?;
    Ok(jobs)
}

fn run_job(job: Job) {
    match job {
        Job::Sync { context, files, directories } => {
            let files = files.iter().try_for_each(|file| file.sync());
            let all = files.and_then(|()| {
                directories
                    .iter()
                    .try_for_each(|directory| context.file_system.sync_directory_if_exists(directory))
            });
            context.finish(all);
        }
        Job::Commit { context, commit } => context.finish(commit.run()),
        Job::Write { context, path, content } => {
            let result = context.file_system.write_atomically(&path, &content);
            context.finish(result);
        }
        Job::Clean { mut cleaning, bytes, to } => {
            cleaning.run(bytes);
            to.send(Mail::Event(Event::Cleaned(cleaning)));
        }
        Job::Integrity { mut job, to } => {
            job.run();
            to.send(Mail::Event(Event::IntegrityDone(job)));
        }
        Job::Uncache(slice) => uncache(&slice),
        Job::WriteBack(slice) => write_back(&slice),
        Job::Plan { mut planning, to } => {
            planning.run();
            to.send(Mail::Event(Event::Planned(planning)));
        }
        Job::Warm { slice, connection, to } => {
            let before = blocks_read();
            warm(&slice);
            to.send(Mail::Warmed { id: connection, has_read_disk: blocks_read() != before });
        }
        Job::Prefetch { slice, token, to } => {
            warm(&slice);
            to.send(Mail::Event(Event::DiskDone { token, result: Ok(()) }));
        }
    }
}

fn uncache(slice: &FileSlice) {
    let (Some(file), Some(size)) = (slice.file.raw_fd(), NonZeroU64::new(slice.size)) else { return };
    // SAFETY: the slice keeps its file open
    let file = unsafe { BorrowedFd::borrow_raw(file) };
    // A failed write is reported by the next sync.
    let _ = rustix::fs::fadvise(file, slice.position, Some(size), rustix::fs::Advice::DontNeed);
}

fn write_back(slice: &FileSlice) {
    let Some(file) = slice.file.raw_fd() else { return };
    let (Ok(position), Ok(size)) = (slice.position.try_into(), slice.size.try_into()) else { return };
    // Without a flag to wait, the call leaves a failed write for the next sync to report.
    // SAFETY: the slice keeps its file open, and the call takes no pointer
    unsafe { libc::sync_file_range(file, position, size, libc::SYNC_FILE_RANGE_WRITE) };
}

/// Reads the range into the page cache. An error is ignored here: it occurs again when the range is sent, and is
/// handled there.
fn warm(slice: &FileSlice) {
    // Sending to this device waits for the pages without copying them.
    static NULL: LazyLock<io::Result<fs::File>> =
        LazyLock::new(|| fs::File::options().write(true).open("/dev/null"));
    let end = slice.position + slice.size + LOOKAHEAD_BYTES;
    let mut position = slice.position;
    if let (Ok(null), Some(file)) = (&*NULL, slice.file.raw_fd()) {
        // SAFETY: the slice keeps its file open
        let file = unsafe { BorrowedFd::borrow_raw(file) };
        let count = (end - position) as usize;
        // The loop reads whatever this call leaves.
        let _ = rustix::fs::sendfile(null, file, Some(&mut position), count);
    }
    let mut buffer = [0u8; 64 << 10];
    while position < end {
        let wanted = (end - position).min(buffer.len() as u64) as usize;
        match slice.file.read_at(&mut buffer[..wanted], position) {
            Ok(0) | Err(_) => return,
            Ok(count) => position += count as u64,
        }
    }
}

/// How many blocks the calling thread has requested from disks. It stays 0 if the kernel does not count them.
fn blocks_read() -> libc::c_long {
    // SAFETY: all fields are numbers
    let mut usage: libc::rusage = unsafe { std::mem::zeroed() };
    // SAFETY: the call only writes `usage`
    unsafe { libc::getrusage(libc::RUSAGE_THREAD, &raw mut usage) };
    usage.ru_inblock
}
