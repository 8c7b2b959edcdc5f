//! Reads a partition of `__remote_log_metadata` for the partitions of this shard whose records it has.
//!
//! A feed works in rounds: it asks for the end of the partition, and reads up to there. So a round that begins after a
//! record was committed ends with that record replayed. A new member needs a round from the start of the partition.

use std::collections::{BTreeMap, BTreeSet};

use actor::event::Level;
use protocol::{ErrorCode, Str};
use records::Batches;
use tiering::{Change, METADATA_TOPIC, MetadataRecord};
use types::TopicIdPartition;

use super::Remote;
use super::deleted_topics::DELETION_FINISHED;
use super::rpcs::{Ask, Purpose, Rpc, describe_error};
use crate::partitions::{EARLIEST, LATEST};
use crate::runtime::Turn;
use crate::subsystems::logs::TieredLogs;

const BACKOFF_MS_MIN: i64 = 20;
const BACKOFF_MS_MAX: i64 = 1_000;
/// About ten seconds of failures. A change of leader is over by then.
const QUIET_FAILURES: u32 = 15;
/// The first byte of each record, as in Kafka's other metadata logs.
const FRAME_VERSION: u8 = 1;
const BATCH_BYTES_MAX: usize = 16 << 20;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Idle,
    AskingEnd,
    AskingStart,
    Reading,
    /// No round begins before this time, in monotonic microseconds.
    Backoff(u64),
}

#[derive(Debug, Default)]
pub(super) struct Feed {
    /// Tells this feed's RPCs from those of an earlier feed of the same partition.
    id: u64,
    /// The members have all records below `replayed_end`, and the loading ones all below `next_offset`. The joining ones
    /// wait until the loading ones are done, so that a stream of new partitions cannot starve them.
    members: BTreeSet<TopicIdPartition>,
    loading: BTreeSet<TopicIdPartition>,
    joining: BTreeSet<TopicIdPartition>,
    next_offset: i64,
    replayed_end: i64,
    /// Where the current round ends.
    end_offset: i64,
    started_round: u64,
    completed_round: u64,
    is_wanted: bool,
    stage: Stage,
    failures: u32,
    pub problem: Option<String>,
    /// The partitions of deleted topics whose objects are not all removed, with the names of the topics.
    pub deleted: BTreeMap<TopicIdPartition, Str>,
}

impl Feed {
    pub fn completed_round(&self) -> u64 {
        self.completed_round
    }

    pub fn is_failing(&self) -> bool {
        self.failures > 0
    }

    pub fn next_deadline(&self) -> Option<u64> {
        match self.stage {
            Stage::Backoff(until_us) => Some(until_us),
            Stage::Idle if self.is_wanted => Some(0),
            _ => None,
        }
    }

    /// Returns the round after which everything that is committed now has been read.
    pub fn read_to_end(&mut self) -> u64 {
        self.is_wanted = true;
        self.started_round + 1
    }

    pub fn join(&mut self, id: TopicIdPartition) {
        self.joining.insert(id);
        self.is_wanted = true;
    }

    pub fn leave(&mut self, id: &TopicIdPartition) {
        self.members.remove(id);
        self.loading.remove(id);
        self.joining.remove(id);
    }

    pub fn is_unused(&self) -> bool {
        self.all_members().next().is_none()
    }

    pub fn all_members(&self) -> impl Iterator<Item = TopicIdPartition> {
        self.members.iter().chain(&self.loading).chain(&self.joining).copied()
    }

    fn begin_round(&mut self) {
        if self.loading.is_empty() && !self.joining.is_empty() {
            self.loading = std::mem::take(&mut self.joining);
            self.next_offset = 0;
        }
        self.is_wanted = false;
        self.started_round += 1;
        self.stage = Stage::AskingEnd;
    }
}

impl Remote {
    pub(super) fn feed(&mut self, partition: i32) -> &mut Feed {
        let id = self.new_id();
        self.feeds.entry(partition).or_insert_with(|| Feed { id, ..Feed::default() })
    }

    /// `Feed::read_to_end` for the feed of a partition.
    pub(super) fn read_to_end(&mut self, id: &TopicIdPartition) -> u64 {
        let feed = self.partitions.get(id).and_then(|tracked| self.feeds.get_mut(&tracked.feed?));
        feed.map_or(0, Feed::read_to_end)
    }

    pub(super) fn poll_feeds(&mut self, now_us: u64) {
        let mut begun = Vec::new();
        for (&partition, feed) in &mut self.feeds {
            if feed.next_deadline().is_some_and(|deadline| deadline <= now_us) {
                feed.begin_round();
                begun.push((partition, feed.id));
            }
        }
        for (partition, id) in begun {
            self.send_rpc(partition, Ask::Offset(LATEST), Purpose::Feed(id));
        }
    }

    /// Replays the batches of a response. Nothing after a broker's record that cannot be decoded is replayed, because it may be
    /// one that changes what may be deleted.
    fn replay(&mut self, turn: &mut Turn, partition: i32, bytes: &[u8]) -> Result<(), String> {
        let Some(feed) = self.feeds.get_mut(&partition) else {
            debug_assert!(false, "the response has found its feed");
            return Ok(());
        };
        let at = |offset: i64, error: &dyn std::fmt::Display| {
            format!("cannot decode offset {offset} of {METADATA_TOPIC}-{partition}: {error}")
        };
        for batch in Batches::new(bytes) {
            let batch = batch.map_err(|error| at(feed.next_offset, &error))?;
            batch.verify_crc().map_err(|error| at(feed.next_offset, &error))?;
            let data = batch.data(BATCH_BYTES_MAX).map_err(|error| at(feed.next_offset, &error))?;
            for record in batch.records(&data).take_while(|_| !batch.is_control()) {
                let record = record.map_err(|error| at(feed.next_offset, &error))?;
                let offset = record.offset.0;
                if offset < feed.next_offset {
                    continue;
                }
                let Some(value @ [FRAME_VERSION, ..]) = record.value else {
                    let text = format!(
                        "offset {offset} of {METADATA_TOPIC}-{partition} is skipped: no broker wrote it"
                    );
                    self.warnings.warn(turn, text);
                    continue;
                };
                let decoded = MetadataRecord::decode(value);
                let MetadataRecord { topic, partition: id, change, event_ms, .. } =
                    decoded.map_err(|error| at(offset, &error))?;
                let is_new = offset >= feed.replayed_end;
                match change {
                    Change::PartitionDeletion { .. } if !is_new => {}
                    Change::PartitionDeletion { state: DELETION_FINISHED } => drop(feed.deleted.remove(&id)),
                    Change::PartitionDeletion { .. } => drop(feed.deleted.insert(id, topic.into())),
                    change if feed.loading.contains(&id) || is_new && feed.members.contains(&id) => {
                        if let Some(tracked) = self.partitions.get_mut(&id) {
                            tracked.apply(change, event_ms);
                        }
                    }
                    _ => {}
                }
                feed.next_offset = offset + 1;
                feed.replayed_end = feed.replayed_end.max(feed.next_offset);
            }
            feed.next_offset = feed.next_offset.max(batch.next_offset().0);
        }
        Ok(())
    }

    pub(super) fn on_feed_response(&mut self, turn: &mut Turn, logs: &mut TieredLogs, id: u64, rpc: Rpc) {
        let partition = rpc.partition.partition;
        let Some(feed) = self.feeds.get_mut(&partition).filter(|feed| feed.id == id) else { return };
        match (feed.stage, rpc.error) {
            (Stage::AskingEnd, ErrorCode::None) if rpc.offset < feed.replayed_end => {
                return self.reload_feed(turn, partition);
            }
            (Stage::AskingEnd, ErrorCode::None) => feed.end_offset = rpc.offset,
            (Stage::AskingStart, ErrorCode::None) if rpc.offset > feed.next_offset => {
                feed.next_offset = rpc.offset;
                let text = format!(
                    "{METADATA_TOPIC}-{partition} has lost its records below offset {}, so the remote segments that \
                     they listed cannot be read. Set retention.ms=-1 and retention.bytes=-1 on that topic",
                    rpc.offset
                );
                self.warnings.warn(turn, text);
            }
            (Stage::Reading, ErrorCode::None) => {
                let before = feed.next_offset;
                if let Err(text) = self.replay(turn, partition, &rpc.records) {
                    return self.fail_feed(turn, partition, text);
                }
                if self.feed(partition).next_offset == before {
                    let text = format!("{METADATA_TOPIC}-{partition} returns no record at offset {before}");
                    return self.fail_feed(turn, partition, text);
                }
            }
            (Stage::Reading, ErrorCode::OffsetOutOfRange) => {
                feed.stage = Stage::AskingStart;
                return self.send_rpc(partition, Ask::Offset(EARLIEST), Purpose::Feed(id));
            }
            (_, ErrorCode::None) => {
                return self.fail_feed(turn, partition, describe_error("read", ErrorCode::OffsetOutOfRange));
            }
            (_, error) => return self.fail_feed(turn, partition, describe_error("read", error)),
        }
        let feed = self.feed(partition);
        if feed.next_offset >= feed.end_offset {
            return self.complete_round(turn, logs, partition);
        }
        feed.stage = Stage::Reading;
        let offset = feed.next_offset;
        self.send_rpc(partition, Ask::Read(offset), Purpose::Feed(id));
    }

    fn complete_round(&mut self, turn: &Turn, logs: &mut TieredLogs, partition: i32) {
        let feed = self.feed(partition);
        feed.stage = Stage::Idle;
        feed.completed_round = feed.started_round;
        feed.failures = 0;
        feed.problem = None;
        feed.is_wanted |= !feed.joining.is_empty();
        let loaded = std::mem::take(&mut feed.loading);
        feed.members.extend(&loaded);
        let members = feed.members.clone();
        self.due.extend(members);
        for id in loaded {
            if let Some(tracked) = self.partitions.get_mut(&id) {
                tracked.is_loaded = true;
            }
            self.wake_readers(logs, id);
        }
        self.adopt_deleted_partitions(turn, logs.cluster(), partition);
    }

    fn fail_feed(&mut self, turn: &mut Turn, partition: i32, problem: String) {
        let feed = self.feed(partition);
        let backoff_ms = backoff::exponential(BACKOFF_MS_MIN, BACKOFF_MS_MAX, feed.failures);
        feed.stage = Stage::Backoff(turn.after_ms(backoff_ms));
        feed.failures = feed.failures.saturating_add(1);
        let is_lasting = feed.failures > QUIET_FAILURES;
        feed.problem = is_lasting.then(|| problem.clone());
        // Uploads that wait for this feed give up their permits.
        let members = feed.members.clone();
        self.due.extend(members);
        if is_lasting {
            self.warnings.warn(turn, problem);
        }
    }

    /// Begins again, because the partition has become shorter than what was read from it.
    fn reload_feed(&mut self, turn: &mut Turn, partition: i32) {
        let Some(feed) = self.feeds.remove(&partition) else {
            debug_assert!(false, "the response has found its feed");
            return;
        };
        let text = format!(
            "{METADATA_TOPIC}-{partition} has lost committed records, so it is read again. Remote segments that they \
             listed stay in the object store, but cannot be read"
        );
        turn.log(Level::Error, text);
        for id in feed.all_members() {
            self.attach_to_feed(turn, id);
        }
    }
}
