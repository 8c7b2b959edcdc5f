//! The thread that writes a queue to its destination. After a failure it keeps the lines and tries again, while the
//! queue fills up behind it.

use std::collections::VecDeque;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;
use std::{io, thread};

use backoff::Backoff;

use super::line;
use super::queue::{Batch, Queue};

/// The rest between two batches. It limits the rate of syncs and of Produce requests.
const REST: Duration = Duration::from_millis(100);
/// The backoff doubles after each failure, up to this. Only this timer starts a retry, so the refusals and failed
/// logins that a retry causes never cause more retries.
const BACKOFF_MAX: Duration = Duration::from_secs(30);

/// A file or a topic. It displays as its name in a warning.
pub trait Destination: Display + Send + 'static {
    /// Writes the lines in their order, and removes those that are written. Only an error leaves lines behind.
    fn write(&mut self, lines: &mut VecDeque<String>) -> anyhow::Result<()>;
}

/// Starts the thread, and returns its queue.
pub fn start(destination: impl Destination, node_id: i32, bytes_max: usize) -> io::Result<Arc<Queue>> {
    let queue = Arc::new(Queue::new(bytes_max));
    let mut writer = Writer { queue: Arc::clone(&queue), destination, node_id };
    thread::Builder::new().name("audit".to_owned()).spawn(move || {
        loop {
            let batch = writer.queue.take();
            writer.write(batch);
            writer.queue.rest(REST);
        }
    })?;
    Ok(queue)
}

struct Writer<D> {
    queue: Arc<Queue>,
    destination: D,
    node_id: i32,
}

impl<D: Destination> Writer<D> {
    fn write(&mut self, Batch { entries, lost, .. }: Batch) {
        let count = entries.len() as u64;
        let mut lines: VecDeque<String> = entries
            .into_iter()
            .map(|(time_ms, entry)| line::of_entry(time_ms, self.node_id, &entry))
            .collect();
        if lost > 0 {
            lines.push_back(line::of_loss(super::now_ms(), self.node_id, lost));
        }
        let mut backoff = Backoff::new(2 * REST, BACKOFF_MAX);
        let mut last_reason = String::new();
        while let Err(error) = self.destination.write(&mut lines) {
            self.queue.on_failure();
            let reason = format!("{error:#}");
            if reason != last_reason {
                tracing::error!(
                    "cannot write the audit log to {}, and will try again: {reason}",
                    self.destination
                );
            }
            last_reason = reason;
            self.queue.rest(backoff.next_delay());
        }
        if !last_reason.is_empty() {
            tracing::warn!("the audit log is written to {} again", self.destination);
        }
        self.queue.on_written(count);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Receiver, Sender, channel};

    use actor::audit::{AuditEntry, AuditKind};

    use super::super::Counts;
    use super::*;

    const LONG: Duration = Duration::from_secs(120);

    /// Shows the test the lines of each write, and then waits for the test to say how many of them are written.
    struct Scripted(Sender<Vec<String>>, Receiver<usize>);

    impl Display for Scripted {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str("the test")
        }
    }

    impl Destination for Scripted {
        fn write(&mut self, lines: &mut VecDeque<String>) -> anyhow::Result<()> {
            self.0.send(lines.iter().cloned().collect())?;
            lines.drain(..self.1.recv()?);
            anyhow::ensure!(lines.is_empty(), "full");
            Ok(())
        }
    }

    fn scripted(bytes_max: usize) -> (Arc<Queue>, Receiver<Vec<String>>, Sender<usize>) {
        let ((show, writes), (verdicts, await_verdict)) = (channel(), channel());
        (start(Scripted(show, await_verdict), 1, bytes_max).unwrap(), writes, verdicts)
    }

    fn push(queue: &Queue, kind: AuditKind, principal: &str) {
        let address = [127, 0, 0, 1].into();
        queue.push(
            0,
            &Arc::new(AuditEntry { kind, principal: principal.into(), address, details: Vec::new() }),
        );
    }

    /// The principal of each line, or the count of a loss.
    fn summary(lines: Vec<String>) -> Vec<String> {
        let parse = |line: &String| serde_json::from_str::<serde_json::Value>(line).unwrap();
        let text = |line: serde_json::Value| {
            line["principal"].as_str().map_or_else(|| format!("lost {}", line["count"]), str::to_owned)
        };
        lines.iter().map(parse).map(text).collect()
    }

    #[test]
    fn a_stalled_destination_loses_entries_and_tells_how_many() {
        // The queue has capacity for three entries of any kind, and for one more change.
        let (queue, writes, verdicts) = scripted(4 * 260);
        push(&queue, AuditKind::Login, "a");
        assert_eq!(summary(writes.recv().unwrap()), ["a"]);
        ["b", "c", "d", "e", "f"].iter().for_each(|name| push(&queue, AuditKind::FailedLogin, name));
        ["g", "h"].iter().for_each(|name| push(&queue, AuditKind::Change, name));
        assert_eq!(queue.counts(), Counts { written: 0, lost: 3, waiting: 5 });
        assert_eq!(queue.drain(Duration::ZERO), 5);
        verdicts.send(1).unwrap();
        assert_eq!(summary(writes.recv().unwrap()), ["b", "c", "d", "g", "lost 3"]);
        verdicts.send(2).unwrap();
        assert_eq!(summary(writes.recv().unwrap()), ["d", "g", "lost 3"], "the retry");
        verdicts.send(3).unwrap();
        assert_eq!(queue.drain(LONG), 0);
        assert_eq!(queue.counts(), Counts { written: 5, lost: 3, waiting: 0 });
    }

    #[test]
    fn a_drain_ends_when_the_destination_fails() {
        let (queue, writes, verdicts) = scripted(1 << 20);
        thread::spawn(move || writes.iter().try_for_each(|_| verdicts.send(0)));
        push(&queue, AuditKind::Login, "a");
        assert_eq!(queue.drain(Duration::MAX), 1);
    }
}
