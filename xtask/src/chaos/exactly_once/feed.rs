//! Generates the input for a program under test, by writing numbered lines to a topic or a file at a steady rate.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};

use crate::support::process::Process;
use crate::support::program::command;
use crate::support::subject::binary;
use crate::support::topic::Topic;

/// Together, these constants give a rate of about 200 lines per second.
const INTERVAL: Duration = Duration::from_millis(50);
const LINES_PER_INTERVAL: usize = 10;

pub const WORDS_PER_LINE: usize = 3;

/// Generates the input line with this number. Its first word is the number, which is also the key of its record.
pub fn line(number: usize) -> String {
    format!("{number} w{} w{}", number % 7, number % 31)
}

pub struct Feed {
    count: Arc<AtomicUsize>,
    /// The thread that writes the input lines, and a sender that stops the thread when dropped.
    writing: Option<(Sender<()>, JoinHandle<io::Result<()>>)>,
    producer: Option<Process>,
}

impl Feed {
    pub fn to_topic(topic: &Topic, folder: &Path) -> Result<Feed> {
        let mut command = command(&binary()?, &folder.join("feed.log"))?;
        command.args([
            "kafka-console-producer",
            "--bootstrap-server",
            &topic.bootstrap,
            "--topic",
            &topic.name,
        ]);
        command.args(["--reader-property", "parse.key=true"]);
        for property in
            ["enable.idempotence=true", "retries=2147483647", "linger.ms=5", "request.timeout.ms=30000"]
        {
            command.args(["--command-property", property]);
        }
        let mut producer = Process::spawn("the producer of the input", command.stdin(Stdio::piped()))?;
        let input = producer.take_stdin().context("standard input is not a pipe")?;
        Ok(Feed {
            producer: Some(producer),
            ..Feed::start(input, |number| format!("{number}\t{}", line(number)))
        })
    }

    pub fn to_file(path: &Path) -> Result<Feed> {
        Ok(Feed::start(File::create(path)?, line))
    }

    fn start(mut sink: impl Write + Send + 'static, text: fn(usize) -> String) -> Feed {
        let (count, (stop, stopped)) = (Arc::new(AtomicUsize::new(0)), mpsc::channel());
        let shared = Arc::clone(&count);
        let thread = thread::spawn(move || {
            while stopped.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let first = shared.fetch_add(LINES_PER_INTERVAL, Ordering::Relaxed);
                let lines: String =
                    (first..first + LINES_PER_INTERVAL).map(|number| text(number) + "\n").collect();
                sink.write_all(lines.as_bytes())?;
            }
            Ok(())
        });
        Feed { count, writing: Some((stop, thread)), producer: None }
    }

    /// The number of input lines written so far.
    pub fn count(&self) -> usize {
        self.count.load(Ordering::Relaxed)
    }

    /// Stops generating input, and waits until all lines have been written.
    pub fn end(&mut self) -> Result<()> {
        if let Some((stop, thread)) = self.writing.take() {
            drop(stop);
            thread.join().map_err(|_| anyhow!("the thread of the input panicked"))?.context("the input")?;
        }
        if let Some(producer) = &mut self.producer {
            let status = producer.wait(Duration::from_secs(180))?;
            ensure!(status.success(), "{} ended with {status}", producer.name);
        }
        Ok(())
    }
}
