//! Writes to standard error and standard output without waiting for their reader. The log driver of a container stops
//! reading when its destination is down, and a thread that waited for it would serve no requests.
//!
//! Text for a pipe, a socket or a terminal goes through a bounded queue to a thread, which ends when it is idle. A full
//! queue drops its oldest text, so that the last lines before an exit remain. A regular file has no reader to wait for. It
//! is written at once, so that not even SIGKILL loses a line.

use std::collections::VecDeque;
use std::io;
use std::os::fd::BorrowedFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags};
use rustix::fs::FileType;
use rustix::io::Errno;

const QUEUED_BYTES_MAX: usize = 1 << 20;
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// What a slow reader can still take before an exit.
const LAST_BYTES_MAX: usize = 32 << 10;
const IDLE_TIMEOUT: Duration = Duration::from_secs(1);

pub static STDERR: Output = Output::new(rustix::stdio::stderr());
pub static STDOUT: Output = Output::new(rustix::stdio::stdout());

static IS_QUEUED: AtomicBool = AtomicBool::new(false);

/// Turns the queues on. The process must then call `flush` before it exits. Tools do not, and wait for their reader.
pub fn never_block() {
    IS_QUEUED.store(true, Ordering::Relaxed);
}

/// Waits until all text is written, but not long.
pub fn flush() {
    STDERR.flush_before_exit();
    STDOUT.flush();
}

/// Prints to standard output. A terminal or a script gets the text after the earlier warnings, and before the later ones.
pub(crate) fn announce(text: &str) {
    STDERR.flush();
    STDOUT.print(text.as_bytes());
    STDOUT.flush();
}

pub struct Output {
    descriptor: BorrowedFd<'static>,
    queue: Mutex<Queue>,
    changed: Condvar,
}

struct Queue {
    texts: VecDeque<Vec<u8>>,
    /// With the text that is being written.
    bytes: usize,
    has_thread: bool,
    dropped_lines: u64,
    unreported_lines: u64,
}

impl Queue {
    fn drop_oldest(&mut self, bytes_max: usize) {
        while self.bytes > bytes_max
            && let Some(oldest) = self.texts.pop_front()
        {
            self.bytes -= oldest.len();
            self.dropped_lines += count_lines(&oldest);
            self.unreported_lines += count_lines(&oldest);
        }
    }
}

impl Output {
    const fn new(descriptor: BorrowedFd<'static>) -> Output {
        let queue = Queue {
            texts: VecDeque::new(),
            bytes: 0,
            has_thread: false,
            dropped_lines: 0,
            unreported_lines: 0,
        };
        Output { descriptor, queue: Mutex::new(queue), changed: Condvar::new() }
    }

    /// `text` consists of whole lines.
    pub fn print(&'static self, text: &[u8]) {
        let is_file = || {
            rustix::fs::fstat(self.descriptor)
                .is_ok_and(|stat| FileType::from_raw_mode(stat.st_mode).is_file())
        };
        if IS_QUEUED.load(Ordering::Relaxed) && !is_file() {
            self.enqueue(text);
        } else {
            self.write_now(text);
        }
    }

    /// Also counts the lines whose write has failed.
    pub(crate) fn dropped_lines(&self) -> u64 {
        self.lock().dropped_lines
    }

    fn enqueue(&'static self, text: &[u8]) {
        let mut queue = self.lock();
        queue.drop_oldest(QUEUED_BYTES_MAX.saturating_sub(text.len()));
        queue.bytes += text.len();
        queue.texts.push_back(text.to_vec());
        if !queue.has_thread {
            // If no thread can be started, the next line tries again.
            let thread = std::thread::Builder::new().name("log-writer".to_owned()).stack_size(256 << 10);
            queue.has_thread = thread.spawn(|| self.write_queued()).is_ok();
        }
        self.changed.notify_all();
    }

    fn write_queued(&self) {
        let mut bytes_since_report = QUEUED_BYTES_MAX;
        while let Some(text) = self.next_text() {
            let is_written = self.write_now(&text);
            bytes_since_report += text.len();
            // The report goes through the queue too. A reader that stays too slow gets one for each full queue.
            let mut queue = self.lock();
            if is_written
                && queue.unreported_lines > 0
                && (bytes_since_report >= QUEUED_BYTES_MAX || queue.texts.is_empty())
            {
                let lines = text::plural(std::mem::take(&mut queue.unreported_lines), "log line");
                drop(queue);
                tracing::warn!("dropped {lines}, because the reader of standard error did not keep up");
                bytes_since_report = 0;
                queue = self.lock();
            }
            queue.bytes -= text.len();
            self.changed.notify_all();
        }
    }

    fn next_text(&self) -> Option<Vec<u8>> {
        let waited =
            self.changed.wait_timeout_while(self.lock(), IDLE_TIMEOUT, |queue| queue.texts.is_empty());
        let (mut queue, _) = waited.unwrap_or_else(PoisonError::into_inner);
        let text = queue.texts.pop_front();
        queue.has_thread = text.is_some();
        text
    }

    /// Takes no lock while it waits, unlike the standard library. Returns false if the write has failed.
    fn write_now(&self, mut text: &[u8]) -> bool {
        while !text.is_empty() {
            match rustix::io::write(self.descriptor, text) {
                Ok(count @ 1..) => text = &text[count..],
                Err(Errno::INTR) => {}
                // Another process that shares the pipe has made it non-blocking.
                Err(Errno::AGAIN) => {
                    let _ = rustix::event::poll(&mut [PollFd::new(&self.descriptor, PollFlags::OUT)], None);
                }
                Ok(0) | Err(_) => {
                    self.lock().dropped_lines += count_lines(text);
                    return false;
                }
            }
        }
        true
    }

    fn flush(&self) {
        drop(self.changed.wait_timeout_while(self.lock(), FLUSH_TIMEOUT, |queue| queue.bytes > 0));
    }

    /// The last lines say why the process ends, so a slow reader skips to them.
    fn flush_before_exit(&self) {
        self.flush();
        let mut queue = self.lock();
        if queue.bytes > LAST_BYTES_MAX {
            queue.drop_oldest(LAST_BYTES_MAX);
            drop(queue);
            self.flush();
        }
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn count_lines(text: &[u8]) -> u64 {
    text.split_inclusive(|byte| *byte == b'\n').count() as u64
}

/// `tracing` passes each line in one call.
impl io::Write for &'static Output {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        self.print(text);
        Ok(text.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader};
    use std::os::fd::AsFd;

    use super::*;

    #[test]
    fn a_blocked_reader_loses_the_oldest_lines_and_gets_the_last() {
        const LINES: u64 = 20_000;
        let (reader, writer) = io::pipe().unwrap();
        let writer: &'static io::PipeWriter = Box::leak(Box::new(writer));
        let output: &'static Output = Box::leak(Box::new(Output::new(writer.as_fd())));
        for number in 1..=LINES {
            output.enqueue(format!("{number:0199}\n").as_bytes());
            assert!(output.lock().bytes <= QUEUED_BYTES_MAX);
        }
        output.flush_before_exit();
        assert!(output.lock().bytes <= LAST_BYTES_MAX);
        let mut read = Vec::new();
        for line in BufReader::new(reader).lines() {
            read.push(line.unwrap().parse::<u64>().unwrap());
            if read.last() == Some(&LINES) {
                break;
            }
        }
        assert!(read.is_sorted() && output.dropped_lines() > 0);
        assert_eq!(read.len() as u64 + output.dropped_lines(), LINES);
    }
}
