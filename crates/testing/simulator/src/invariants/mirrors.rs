//! Invariants of a mirror. An offset is *deleted* if a leader of the source has had its log start above it.
//!
//! - What any replica of the copy counts as committed never changes, and is still there at the end, unless it is deleted.
//! - Each copied batch was committed in the source with the same bytes, and after the same batch. So a copy is a prefix
//!   of one history, and never continues past a divergence. Only deleted offsets may be missing, or have an abort marker
//!   or an empty batch instead. No transaction stays open across missing offsets.
//! - A divergence is stored only if the source has lost committed records, or if its leader again has a deleted
//!   record whose offset the copy has filled. A crash or a change of leader can undo a deletion.
//! - Other batches follow all copied ones, `ENDING_EPOCH_GAP` epochs later: abort markers once the topic is stopping,
//!   and anything else once it is stopped and no copied transaction is open.
//! - When a promotion is decided, the copy has all that the source had committed before the last look at it, and no
//!   transaction was open there. The group repeats no record below the offsets that it had committed by then. The one
//!   exception is an older offset from a second coordinator, or from a commit that got no response (decision 0031).
//! - No coordinator commits an offset once the brokers know of the ending.
//! - After either ending, the group gets every record that is not deleted. If the source has lost records, that holds
//!   only for those of the new producers.
//! - A new idempotent producer is never refused, and each acknowledged record of a new producer is in the log once.
//! - After the faults the topic stops, the new producers finish, the group reaches the end, and no transaction is open.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use broker::shard::inspection::ReplicaStatus;
use bytes::Bytes;
use mirror_rules::ENDING_EPOCH_GAP;
use mirror_rules::state::Phase;
use protocol::ErrorCode;
use records::Batch;
use records::control::ControlRecord;

use crate::mirrors::{PARTITIONS, Side};
use crate::world::MachineIndex;

/// The values of the destination's producers begin here.
const NEW_VALUES: u64 = 1 << 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Empty,
    Plain,
    Transactional,
    Commit,
    Abort,
}

#[derive(Clone, PartialEq, Eq)]
pub struct Stored {
    pub offsets: Range<i64>,
    epoch: i32,
    producer_id: i64,
    kind: Kind,
    values: Vec<(i64, u64)>,
    bytes: Bytes,
}

impl Stored {
    pub fn new(batch: &Batch<'_>) -> Stored {
        let is_abort = || {
            let record = batch.records(batch.payload()).next()?.ok()?;
            let marker = ControlRecord::decode(record.key?, record.value?).ok()??;
            matches!(marker, ControlRecord::Abort(_)).then_some(())
        };
        let kind = match batch.is_control() {
            true if is_abort().is_some() => Kind::Abort,
            true => Kind::Commit,
            false if batch.record_count() == 0 => Kind::Empty,
            false if batch.is_transactional() => Kind::Transactional,
            false => Kind::Plain,
        };
        Stored {
            offsets: batch.base_offset().0..batch.next_offset().0,
            epoch: batch.leader_epoch().0,
            producer_id: batch.producer_id().0,
            kind,
            values: values(batch),
            bytes: Bytes::copy_from_slice(batch.bytes()),
        }
    }
}

impl std::fmt::Display for Stored {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Stored { offsets, epoch, producer_id, kind, .. } = self;
        write!(f, "the batch {offsets:?} ({kind:?}, epoch {epoch}, producer {producer_id})")
    }
}

/// The offset and the value of each record. No producer compresses.
pub fn values(batch: &Batch<'_>) -> Vec<(i64, u64)> {
    if batch.is_control() {
        return Vec::new();
    }
    let records = batch.records(batch.payload()).map_while(Result::ok);
    records.filter_map(|one| Some((one.offset.0, u64::from_be_bytes(one.value?.try_into().ok()?)))).collect()
}

/// Batches by their base offset.
type History = BTreeMap<i64, Stored>;

fn end_of(history: &History) -> i64 {
    history.last_key_value().map_or(0, |(_, batch)| batch.offsets.end)
}

/// The last batch of a transaction that has no marker. Of several, the latest.
fn open_transaction(history: &History) -> Option<&Stored> {
    let mut ended = BTreeSet::new();
    history.values().rev().find(|batch| {
        if matches!(batch.kind, Kind::Commit | Kind::Abort) {
            ended.insert(batch.producer_id);
        }
        batch.kind == Kind::Transactional && !ended.contains(&batch.producer_id)
    })
}

#[derive(Default)]
struct Partition {
    /// What the source's newest leader has committed.
    source: History,
    source_epoch: i32,
    /// Each batch that the source has ever committed, with the batch before it.
    predecessors: BTreeMap<Bytes, Option<Bytes>>,
    has_source_lost: bool,
    /// The offsets that a power loss has taken from the middle of a leader's log.
    source_gaps: Vec<Range<i64>>,
    deleted_below: i64,
    /// The log start offset of the source's newest leader.
    source_start: i64,
    /// The end of the last abort marker or empty batch that the copy has in place of deleted records.
    filled_below: i64,
    has_filled_offset_returned: bool,
    copy: History,
    /// The offset of the first batch that the ending or a new producer has written.
    own_from: Option<i64>,
    first_new_record: Option<i64>,
    acknowledged: Vec<u64>,
    source_commit: i64,
    /// The group's position in each cluster.
    positions: [i64; 2],
    /// The offset below which a promotion lets the group repeat nothing.
    promised: Option<i64>,
    /// Offsets that a coordinator has sent, and that may still take effect.
    offsets_in_flight: Vec<(MachineIndex, i64)>,
    /// The last offset that each coordinator has sent.
    last_sent: BTreeMap<MachineIndex, i64>,
    /// Offsets that took effect although another coordinator had sent a higher one.
    late_offsets: BTreeSet<i64>,
}

/// The source's last batch, and that of an open transaction.
pub struct SourceEnd {
    last: Option<Stored>,
    open: Option<Stored>,
}

pub struct Mirrors {
    may_source_lose: bool,
    partitions: [Partition; PARTITIONS],
    phase: Option<Phase>,
    is_failover: bool,
    last_value: u64,
    delivered: BTreeSet<u64>,
}

impl Mirrors {
    pub fn new(may_source_lose: bool) -> Mirrors {
        Mirrors {
            may_source_lose,
            partitions: Default::default(),
            phase: None,
            is_failover: false,
            last_value: 0,
            delivered: BTreeSet::new(),
        }
    }

    pub fn new_value(&mut self, side: Side) -> u64 {
        self.last_value += 1;
        self.last_value + if side == Side::Destination { NEW_VALUES } else { 0 }
    }

    pub fn deleted_below(&self, index: usize) -> i64 {
        self.partitions[index].deleted_below
    }

    pub fn has_source_gap(&self, index: usize) -> bool {
        !self.partitions[index].source_gaps.is_empty()
    }

    pub fn has_source_lost(&self) -> bool {
        self.partitions.iter().any(|partition| partition.has_source_lost)
    }

    /// Returns whether no leader has a later epoch.
    pub fn on_source_leader(&mut self, index: usize, status: &ReplicaStatus<'_>) -> Result<bool, String> {
        let partition = &mut self.partitions[index];
        partition.deleted_below = partition.deleted_below.max(status.log_start_offset.0);
        if status.leader_epoch.0 < partition.source_epoch {
            return Ok(false);
        }
        partition.source_start = status.log_start_offset.0;
        partition.has_filled_offset_returned |= partition.source_start < partition.filled_below;
        partition.source_epoch = status.leader_epoch.0;
        if status.log_end_offset.0 < end_of(&partition.source) {
            self.lose_from(index, status.log_end_offset.0)?;
        }
        Ok(true)
    }

    pub fn on_source_batch(
        &mut self,
        index: usize,
        batch: &Stored,
        before: Option<&Stored>,
        is_newest_leader: bool,
    ) -> Result<(), String> {
        let partition = &mut self.partitions[index];
        partition
            .predecessors
            .entry(batch.bytes.clone())
            .or_insert(before.map(|before| before.bytes.clone()));
        if let Some(gap) = before.map(|before| before.offsets.end..batch.offsets.start)
            && self.may_source_lose
            && gap.end > gap.start.max(partition.deleted_below)
        {
            partition.has_source_lost = true;
            partition.source_gaps.push(gap);
        }
        if !is_newest_leader || partition.source.get(&batch.offsets.start) == Some(batch) {
            return Ok(());
        }
        if batch.offsets.start < end_of(&partition.source) {
            self.lose_from(index, batch.offsets.start)?;
        }
        self.partitions[index].source.insert(batch.offsets.start, batch.clone());
        Ok(())
    }

    fn lose_from(&mut self, index: usize, offset: i64) -> Result<(), String> {
        let partition = &mut self.partitions[index];
        partition.source.retain(|_, batch| batch.offsets.end <= offset);
        partition.has_source_lost = true;
        match self.may_source_lose {
            true => Ok(()),
            false => Err(format!("the source has lost its committed records from {offset} on")),
        }
    }

    pub fn on_phase(&mut self, phase: Option<Phase>) {
        self.phase = self.phase.max(phase);
    }

    pub fn check_copy_start(&self, index: usize, status: &ReplicaStatus<'_>) -> Result<(), String> {
        let start = status.log_start_offset.0;
        let deleted_below = self.partitions[index].deleted_below;
        if start > deleted_below {
            return Err(format!("the copy starts at {start}, but the source at {deleted_below}"));
        }
        Ok(())
    }

    /// Takes a batch that a replica of the copy counts as committed.
    pub fn on_copy_batch(&mut self, index: usize, batch: &Stored) -> Result<(), String> {
        let partition = &mut self.partitions[index];
        let offset = batch.offsets.start;
        let end = end_of(&partition.copy);
        if offset < end {
            let is_known = partition.copy.get(&offset) == Some(batch);
            return if is_known { Ok(()) } else { Err(format!("{batch} replaces what was committed")) };
        }
        let is_gap_of_source = partition.source_gaps.contains(&(end..offset));
        if offset > end && !is_gap_of_source {
            if offset > partition.deleted_below {
                return Err(format!("the copy lacks {end}..{offset}, which the source has not deleted"));
            }
            if let Some(open) = open_transaction(&partition.copy) {
                return Err(format!("the transaction of {open} stays open across the gap {end}..{offset}"));
            }
        }
        let is_filler =
            matches!(batch.kind, Kind::Abort | Kind::Empty) && batch.offsets.end <= partition.deleted_below;
        if let Some(predecessor) = partition.predecessors.get(&batch.bytes) {
            if let Some(own) = partition.own_from {
                return Err(format!("{batch} is copied after the ending at {own}"));
            }
            let last = partition.copy.values().next_back().map(|last| &last.bytes);
            if offset > partition.deleted_below && !is_gap_of_source && predecessor.as_ref() != last {
                return Err(format!("{batch} follows another batch than in the source"));
            }
        } else if is_filler {
            partition.filled_below = batch.offsets.end;
            partition.has_filled_offset_returned |= partition.source_start < partition.filled_below;
        } else {
            partition.check_own(batch, self.phase)?;
        }
        partition.copy.insert(offset, batch.clone());
        Ok(())
    }

    pub fn on_divergence(&self, index: usize) -> Result<(), String> {
        let partition = &self.partitions[index];
        match partition.has_source_lost || partition.has_filled_offset_returned {
            true => Ok(()),
            false => Err(format!("partition {index} counts as diverged, but the source has lost nothing")),
        }
    }

    pub fn source_commits(&self) -> [i64; PARTITIONS] {
        self.partitions.each_ref().map(|partition| partition.source_commit)
    }

    pub fn source_ends(&self) -> [SourceEnd; PARTITIONS] {
        self.partitions.each_ref().map(|partition| SourceEnd {
            last: partition.source.values().next_back().cloned(),
            open: open_transaction(&partition.source).cloned(),
        })
    }

    /// Takes the state of the source from before the promotion's last requests to it.
    pub fn on_promotion(
        &mut self,
        ends: &[SourceEnd; PARTITIONS],
        commits: [i64; PARTITIONS],
    ) -> Result<(), String> {
        for (index, partition) in self.partitions.iter_mut().enumerate() {
            // Any of several decisions may take effect, and the first promises least.
            partition.promised.get_or_insert(commits[index]);
            let is_kept = |batch: &Stored| batch.offsets.end > partition.deleted_below;
            if let Some(open) = ends[index].open.as_ref().filter(|open| is_kept(open)) {
                return Err(format!("partition {index} is promoted during the transaction of {open}"));
            }
            let Some(last) = &ends[index].last else { continue };
            let is_copied = match is_kept(last) {
                true => partition.copy.get(&last.offsets.start) == Some(last),
                false => end_of(&partition.copy) >= last.offsets.end,
            };
            if !is_copied {
                return Err(format!("partition {index} is promoted without {last}"));
            }
        }
        Ok(())
    }

    pub fn on_failover(&mut self) {
        self.is_failover = true;
    }

    pub fn on_offset_sent(&mut self, index: usize, coordinator: MachineIndex, offset: i64) {
        self.partitions[index].offsets_in_flight.push((coordinator, offset));
        self.partitions[index].last_sent.insert(coordinator, offset);
    }

    pub fn on_offset_copied(&mut self, index: usize, coordinator: MachineIndex, offset: i64) {
        let partition = &mut self.partitions[index];
        if let Some(at) = partition.offsets_in_flight.iter().rposition(|sent| *sent == (coordinator, offset))
        {
            partition.offsets_in_flight.remove(at);
        }
        if partition.last_sent.iter().any(|(other, sent)| *other != coordinator && *sent > offset) {
            partition.late_offsets.insert(offset);
        }
    }

    pub fn on_source_commit(&mut self, index: usize, offset: i64) {
        self.partitions[index].source_commit = offset;
    }

    pub fn on_position(&mut self, side: Side, index: usize, position: i64) {
        self.partitions[index].positions[side as usize] = position;
    }

    pub fn on_delivered(&mut self, values: impl Iterator<Item = u64>) {
        self.delivered.extend(values);
    }

    /// Takes the offset at which the group continues in the destination. Returns true if it is the exception.
    pub fn on_group_moved(&mut self, index: usize, offset: i64) -> Result<bool, String> {
        let partition = &mut self.partitions[index];
        partition.positions[Side::Destination as usize] = offset;
        let continues = format!("the group continues partition {index} at {offset}");
        let copied_end = partition.first_new_record.unwrap_or(end_of(&partition.copy));
        if offset > copied_end {
            return Err(format!("{continues}, and skips the new records from {copied_end} on"));
        }
        let reached = partition.positions[Side::Source as usize];
        if offset > reached {
            return Err(format!("{continues}, but has read the source only up to {reached}"));
        }
        // The group may have read records that the source has lost before they were copied.
        let promised = partition.promised.filter(|_| !self.is_failover && !partition.has_source_lost);
        let Some(promised) = promised.filter(|promised| offset < *promised) else { return Ok(false) };
        let is_late = partition.offsets_in_flight.iter().any(|(_, sent)| *sent == offset)
            || partition.late_offsets.contains(&offset);
        if is_late { Ok(true) } else { Err(format!("{continues}, and repeats the records up to {promised}")) }
    }

    /// Takes the final response to a batch of a new producer.
    pub fn on_produced(
        &mut self,
        index: usize,
        values: &[u64],
        error: ErrorCode,
        is_transactional: bool,
    ) -> Result<(), String> {
        match error {
            ErrorCode::None => self.partitions[index].acknowledged.extend(values),
            // Its transaction may have timed out.
            _ if is_transactional => {}
            _ => return Err(format!("partition {index} refuses a new producer with {error}")),
        }
        Ok(())
    }

    /// The end of the copy, or why the run cannot end yet.
    pub fn read_end(&self, index: usize) -> Result<i64, String> {
        let partition = &self.partitions[index];
        let end = end_of(&partition.copy);
        let position = partition.positions[Side::Destination as usize];
        match open_transaction(&partition.copy) {
            Some(open) => Err(format!("has the open transaction of {open}")),
            None if position < end => Err(format!("ends at {end}, and the group is at {position}")),
            None => Ok(end),
        }
    }

    /// Takes the batches of a replica of the copy, from its log start on.
    pub fn check_end(&self, index: usize, start: i64, batches: &[Stored]) -> Result<(), String> {
        let partition = &self.partitions[index];
        if !partition.copy.values().filter(|batch| batch.offsets.end > start).eq(batches) {
            return Err(format!("a replica that starts at {start} lacks batches that were committed"));
        }
        let mut logged = BTreeSet::new();
        for &(offset, value) in batches.iter().flat_map(|batch| &batch.values) {
            if !logged.insert(value) && (value >= NEW_VALUES || !partition.has_source_lost) {
                return Err(format!("the record at {offset} is in the log twice"));
            }
            let is_due =
                value >= NEW_VALUES || offset >= partition.deleted_below && !partition.has_source_lost;
            if is_due && !self.delivered.contains(&value) {
                return Err(format!("the group has skipped the record at {offset}"));
            }
        }
        match partition.acknowledged.iter().find(|value| !logged.contains(value)) {
            Some(value) => Err(format!("the acknowledged record {value} of a new producer is missing")),
            None => Ok(()),
        }
    }
}

impl Partition {
    /// Checks a batch that is not from the source.
    fn check_own(&mut self, batch: &Stored, phase: Option<Phase>) -> Result<(), String> {
        let needed = if batch.kind == Kind::Abort { Phase::Stopping } else { Phase::Stopped };
        if phase < Some(needed) || batch.values.iter().any(|(_, value)| *value < NEW_VALUES) {
            return Err(format!("the source has not committed {batch}, and the topic is {phase:?}"));
        }
        if self.own_from.is_none() {
            self.own_from = Some(batch.offsets.start);
            // An abort marker at a deleted offset may be one of the ending.
            let copied = self.copy.values().rev().find(|last| self.predecessors.contains_key(&last.bytes));
            if let Some(last) = copied.filter(|last| batch.epoch < last.epoch + ENDING_EPOCH_GAP) {
                return Err(format!("{batch} has an epoch that the source may use after {last}"));
            }
        }
        if !batch.values.is_empty() && self.first_new_record.is_none() {
            self.first_new_record = Some(batch.offsets.start);
            if let Some(open) = open_transaction(&self.copy) {
                return Err(format!("a new producer writes while the transaction of {open} is open"));
            }
        }
        Ok(())
    }
}
