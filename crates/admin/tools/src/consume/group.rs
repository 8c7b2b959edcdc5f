//! Reads as a member of a consumer group.
//!
//! Whenever this module waits, the consumer's positions lie just behind the records that are printed or filtered out.
//! So they can be committed at any time, also after a signal or an error. With a pipe, its reader must have them first.
//! The last record of `--max` goes into a pipe alone, so that a reader that ends after it differs from one that ends earlier.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use client::{Committed, Consumer, ConsumerRecord, Error, ErrorCode, Rebalance, TopicPartition};

use super::pipe;
use super::printer::{self, Printer};
use super::reader::{METADATA_INTERVAL, POLL_TIMEOUT, Ranges, Reader, STALL_TIMEOUT, partition_of};
use crate::interrupted::{interrupted, interrupted_later};
use crate::output::{SIGPIPE_EXIT_CODE, note};
use crate::{ToolExit, connecting, tool_exit};

/// A join normally takes some seconds.
const STALL_WARNING: Duration = Duration::from_secs(10);
/// In a cooperative group, a new member gets its partitions only in a second rebalance.
const SECOND_REBALANCE_TIME: Duration = Duration::from_secs(7);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// A commit waits for the reader of a pipe, so a steady stream has few of them.
const PIPE_COMMIT_INTERVAL: Duration = Duration::from_secs(5);
/// How long the reader of a pipe may take after a signal or an error.
const PIPE_CLOSE_TIMEOUT: Duration = Duration::from_secs(3);

struct Member<'a> {
    group: &'a str,
    reader: &'a Reader,
    consumer: Consumer,
    ranges: Ranges,
    follows: bool,
    has_pipe: bool,
    /// Whether the last record of `--max` is printed.
    has_printed_last: bool,
    /// The offset of each partition that needs no commit: the last committed one, or the one at which reading began.
    committed: BTreeMap<TopicPartition, i64>,
    /// Why the last commit has failed, if a later one may succeed.
    commit_error: Option<Error>,
    /// `None` during a join.
    assigned_at: Option<Instant>,
}

/// Prints from the group's offsets to the ends of `ranges`, or with `follows` until a signal.
pub async fn print(
    reader: &Reader,
    group: &str,
    ranges: Ranges,
    follows: bool,
    printer: &mut Printer,
) -> Result<(), ToolExit> {
    let mut properties = reader.properties.clone();
    properties.insert("group.id".to_owned(), group.to_owned());
    properties.insert("enable.auto.commit".to_owned(), "false".to_owned());
    properties.entry("client.id".to_owned()).or_insert_with(|| "barnabas-consume".to_owned());
    let options = connecting::consumer_options(&properties)?;
    let consumer = Consumer::new(connecting::logging_cluster(&properties)?, options);
    let mut member = Member {
        group,
        reader,
        consumer,
        ranges,
        follows,
        has_pipe: pipe::is_output(),
        has_printed_last: false,
        committed: BTreeMap::new(),
        commit_error: None,
        assigned_at: None,
    };
    let outcome = tokio::select! {
        biased;
        stop = interrupted() => Err(stop),
        outcome = member.run(printer) => outcome,
    };
    let is_pipe_closed = matches!(outcome, Err(ToolExit::Code(SIGPIPE_EXIT_CODE)));
    let closed = tokio::select! {
        closed = tokio::time::timeout(CLOSE_TIMEOUT, member.close(is_pipe_closed)) => closed.ok(),
        _ = interrupted_later() => None,
    };
    let unconfirmed = "The brokers have not confirmed the end, so the group may get the last records again.";
    let closed = closed.unwrap_or_else(|| Err(ToolExit::error(unconfirmed)));
    // The exit code of a signal or of a closed pipe must not hide a failed commit.
    if matches!(outcome, Err(ToolExit::Code(_))) { closed.and(outcome) } else { outcome.and(closed) }
}

impl Member<'_> {
    async fn run(&mut self, printer: &mut Printer) -> Result<(), ToolExit> {
        // After this call, a poll returns before it gives partitions to another member.
        self.consumer.take_rebalances();
        let mut progress_at = Instant::now();
        let mut metadata_at = Instant::now();
        let mut committed_at = Instant::now();
        let mut has_warned = false;
        while printer.wants_more() {
            if self.follows && metadata_at.elapsed() > METADATA_INTERVAL {
                self.reader.update_followed(&mut self.ranges).await?;
                metadata_at = Instant::now();
            }
            // This changes nothing while the topics stay the same.
            let topics: BTreeSet<&str> = self.ranges.keys().map(|partition| &*partition.topic).collect();
            if topics.is_empty() {
                tokio::time::sleep(POLL_TIMEOUT).await;
                continue;
            }
            self.consumer.subscribe(topics.into_iter().map(String::from).collect())?;
            let records = self.consumer.poll(POLL_TIMEOUT).await?;
            let has_records = !records.is_empty();
            let is_before_last = self.print(records, printer)?;
            self.take_resets();
            // A poll that precedes a rebalance has no records.
            let is_busy = has_records && !is_before_last && !self.has_reached_ends();
            if !self.has_pipe || !is_busy || committed_at.elapsed() > PIPE_COMMIT_INTERVAL {
                self.wait_for_reader().await?;
                self.commit().await?;
                committed_at = Instant::now();
            }
            if self.take_rebalances() || has_records {
                progress_at = Instant::now();
            }
            if self.has_printed_last {
                break;
            }
            if self.follows {
                printer::check_output()?;
                continue;
            }
            if self.has_reached_ends() && self.commit_error.is_none() {
                break;
            }
            let advice = || format!("To see why, use: barnabas groups describe {}", self.group);
            if progress_at.elapsed() > STALL_TIMEOUT {
                return Err(ToolExit::error(format!("The group gets no further records. {}", advice())));
            }
            if progress_at.elapsed() > STALL_WARNING && !std::mem::replace(&mut has_warned, true) {
                note!("WARN Still waiting for the group or its partitions. {}", advice());
            }
        }
        self.warn_of_other_members();
        self.wait_for_reader().await?;
        self.commit().await
    }

    async fn wait_for_reader(&mut self) -> Result<(), ToolExit> {
        if self.has_pipe && !self.moved().is_empty() {
            pipe::wait_until_read(self.has_printed_last).await
        } else {
            Ok(())
        }
    }

    /// Prints records, and moves the consumer back to those that are not printed. Returns whether it has stopped before
    /// the last record of `--max`.
    fn print(&mut self, records: Vec<ConsumerRecord>, printer: &mut Printer) -> Result<bool, ToolExit> {
        for record in &records {
            self.committed.entry(partition_of(record)).or_insert(record.offset);
        }
        let (wanted, beyond): (Vec<_>, Vec<_>) =
            records.into_iter().partition(|record| record.offset < self.end(&partition_of(record)));
        let holds_last = self.has_pipe && !printer.wants_only_one();
        let (done, outcome) = printer.print_some(&wanted, holds_last);
        let is_before_last = holds_last && printer.wants_only_one();
        self.has_printed_last = !printer.wants_more();
        let mut first_unprinted = BTreeMap::new();
        for record in wanted.iter().skip(done).chain(&beyond) {
            first_unprinted.entry(partition_of(record)).or_insert(record.offset);
        }
        for (partition, offset) in first_unprinted {
            self.consumer.seek(&partition, offset);
            self.consumer.pause(&partition, !is_before_last);
        }
        outcome.map(|()| is_before_last)
    }

    /// A partition that was added after the start has no records to read, unless it is followed.
    fn end(&self, partition: &TopicPartition) -> i64 {
        if self.follows { i64::MAX } else { self.ranges.get(partition).map_or(0, |range| range.end) }
    }

    fn has_reached_ends(&self) -> bool {
        if self.consumer.assignment().next().is_none() {
            return self.assigned_at.is_some_and(|time| time.elapsed() > SECOND_REBALANCE_TIME);
        }
        let is_done = |partition| {
            let Some(position) = self.consumer.position(partition) else { return false };
            let end = self.end(partition);
            // A position beyond the end may be out of range, which only a fetch shows.
            position == end || (position > end && self.consumer.lag(partition).is_some())
        };
        self.consumer.assignment().all(is_done)
    }

    /// The positions that need a commit.
    fn moved(&mut self) -> BTreeMap<TopicPartition, Committed> {
        let mut moved = self.consumer.positions();
        moved.retain(|partition, position| {
            *self.committed.entry(partition.clone()).or_insert(position.offset) != position.offset
        });
        moved
    }

    async fn commit(&mut self) -> Result<(), ToolExit> {
        let moved = self.moved();
        if moved.is_empty() {
            return Ok(());
        }
        match self.consumer.commit(&moved).await {
            Ok(()) => {
                self.commit_error = None;
                self.committed
                    .extend(moved.into_iter().map(|(partition, position)| (partition, position.offset)));
            }
            Err(error) if is_of_rebalance(&error) => self.commit_error = Some(error),
            Err(error) => {
                let cause = ToolExit::from(error).into_message();
                return Err(ToolExit::error(format!("The last printed records are not committed: {cause}")));
            }
        }
        Ok(())
    }

    /// Returns whether the assignment has changed.
    fn take_rebalances(&mut self) -> bool {
        let rebalances = self.consumer.take_rebalances();
        for rebalance in &rebalances {
            match rebalance {
                Rebalance::Assigned(_) => self.assigned_at = Some(Instant::now()),
                Rebalance::Revoked(partitions) | Rebalance::Lost(partitions) => {
                    self.assigned_at = None;
                    for partition in partitions {
                        self.committed.remove(partition);
                    }
                    self.report_commit_error();
                }
            }
        }
        !rebalances.is_empty()
    }

    fn report_commit_error(&mut self) {
        if let Some(error) = self.commit_error.take() {
            tool_exit::note_failure();
            note!(
                "WARN The last printed records are not committed, so the group may get them again: {error}"
            );
        }
    }

    fn take_resets(&mut self) {
        for (partition, reset) in self.consumer.take_resets() {
            // The new position needs a commit. The old offset would skip records once the partition has grown to it.
            self.committed.insert(partition.clone(), reset.from);
            let partition = self.reader.topics.label(&partition);
            note!(
                "WARN Partition {partition} does not have the group's offset {}. It is read from offset {}.",
                reset.from,
                reset.to
            );
        }
    }

    /// Without this, the output would seem to be all that the group has not read.
    fn warn_of_other_members(&self) {
        let own = self.consumer.assignment().count();
        if self.assigned_at.is_some() && own < self.ranges.len() {
            let all = text::plural(self.ranges.len(), "partition");
            note!("WARN The group has other members. This one has ended with {own} of {all}.");
        }
    }

    /// Commits, and leaves the group so that other members need not wait for this one.
    async fn close(mut self, is_pipe_closed: bool) -> Result<(), ToolExit> {
        let mut outcome = Ok(());
        if !is_pipe_closed
            && matches!(tokio::time::timeout(PIPE_CLOSE_TIMEOUT, self.wait_for_reader()).await, Ok(Ok(())))
        {
            outcome = self.commit().await;
        } else {
            note!(
                "WARN The pipe's reader may not have taken all records, so the last ones are not committed, and the group \
                 gets them again. To take only some records, give their number with --max."
            );
        }
        self.report_commit_error();
        crate::connecting::close_consumer(self.consumer).await;
        outcome
    }
}

/// Whether the next poll joins the group again.
fn is_of_rebalance(error: &Error) -> bool {
    matches!(
        error.code(),
        Some(ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration | ErrorCode::UnknownMemberId)
    )
}
