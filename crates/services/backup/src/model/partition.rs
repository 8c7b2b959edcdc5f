//! A simulated partition, which remembers every record that it ever had.

use std::collections::BTreeMap;
use std::ops::Range;

use platform::Random;
use records::{Batch, BatchBuilder, BatchOptions, Compression, retain};
use types::{LeaderEpoch, Offset};

use crate::source::Fetched;

/// Offset, key and value. The value is unique, and `None` in a tombstone.
pub type Entry = (i64, u8, Option<u64>);

#[derive(Default)]
pub struct Partition {
    pub leader: i32,
    pub epoch: i32,
    pub start_offset: i64,
    batches: Vec<Vec<u8>>,
    /// The record at each offset, with the time of its append.
    pub history: Vec<(Entry, i64)>,
    /// The histories before unclean elections.
    pub lost_histories: Vec<Vec<(Entry, i64)>>,
    pub epochs: Vec<i32>,
    /// The offsets at the time of a backup's pin.
    pub pin: Option<Range<i64>>,
    /// Of a coordinator: the token of a hold, and the end of its lease.
    pub hold: Option<(i64, i64)>,
    /// Whole batches that no replica can read.
    pub damaged: Range<i64>,
    cleaned_to: i64,
}

pub fn entries(batch: &Batch<'_>) -> Vec<Entry> {
    let value = |bytes: &[u8]| u64::from_be_bytes(bytes.try_into().unwrap());
    let records = batch.records(batch.payload()).map(Result::unwrap);
    records.map(|record| (record.offset.0, record.key.unwrap()[0], record.value.map(value))).collect()
}

impl Partition {
    pub fn led_by(leader: i32) -> Partition {
        Partition { leader, ..Partition::default() }
    }

    pub fn end_offset(&self) -> i64 {
        self.history.len() as i64
    }

    pub fn append(&mut self, now_ms: i64, random: &mut Random) {
        let base_offset = Offset(self.end_offset());
        let options =
            BatchOptions { base_offset, leader_epoch: LeaderEpoch(self.epoch), ..Default::default() };
        let mut builder = BatchBuilder::new(options);
        for _ in 0..=random.below(3) {
            let key = random.below(12) as u8;
            let value = (!random.one_in(4)).then(|| random.next_u64());
            builder
                .append(now_ms, Some(&[key]), value.map(u64::to_be_bytes).as_ref().map(|it| &it[..]), &[])
                .unwrap();
            self.history.push(((self.end_offset(), key, value), now_ms));
            self.epochs.push(self.epoch);
        }
        self.batches.push(builder.build_vec().unwrap());
    }

    pub fn elect(&mut self, leader: i32) {
        self.leader = leader;
        self.pin = None;
        self.hold = None;
        self.epoch += 1;
    }

    /// Loses the last batches, as an unclean election does.
    pub fn lose(&mut self, count: u64) {
        self.lost_histories.push(self.history.clone());
        self.elect(self.leader);
        for _ in 0..count {
            let base = self.batches.last().map(|last| Batch::exact(last).unwrap().base_offset().0);
            let Some(base) = base.filter(|base| *base >= self.start_offset.max(self.cleaned_to)) else {
                return;
            };
            self.batches.pop();
            self.history.truncate(base as usize);
            self.epochs.truncate(base as usize);
        }
    }

    pub fn delete_before(&mut self, offset: i64) {
        self.start_offset = self.start_offset.max(offset);
        let offset = self.pin.as_ref().map_or(offset, |pin| pin.start);
        self.batches.retain(|batch| Batch::exact(batch).unwrap().next_offset().0 > offset);
    }

    /// Cleans all batches but the last, which stands for the active segment.
    pub fn compact(&mut self, removes_tombstones: bool) {
        if self.pin.as_ref().is_some_and(|pin| pin.end < self.end_offset()) {
            return;
        }
        let Some(active) = self.batches.pop() else { return };
        self.cleaned_to = self.cleaned_to.max(Batch::exact(&active).unwrap().base_offset().0);
        let clean = &self.history[..self.cleaned_to as usize];
        let latest: BTreeMap<u8, i64> = clean.iter().map(|((offset, key, _), _)| (*key, *offset)).collect();
        for bytes in std::mem::take(&mut self.batches) {
            let batch = Batch::exact(&bytes).unwrap();
            let mut kept: Vec<_> = batch.records(batch.payload()).map(Result::unwrap).collect();
            kept.retain(|one| {
                latest[&one.key.unwrap()[0]] == one.offset.0 && (one.value.is_some() || !removes_tombstones)
            });
            if !kept.is_empty() || batch.next_offset().0 == self.cleaned_to {
                self.batches.push(retain(&batch, &kept, Compression::NONE, None).unwrap());
            }
        }
        self.batches.push(active);
    }

    pub fn fetch(&self, offset: i64, last_epoch: i32, count: usize, is_pinned: bool) -> Fetched {
        let kept = match &self.pin {
            Some(pin) if is_pinned => pin.clone(),
            _ => self.start_offset..self.end_offset(),
        };
        let end_offset = self.epochs.partition_point(|epoch| *epoch <= last_epoch) as i64;
        let epoch = self.epochs[..end_offset as usize].last().map_or(last_epoch, |epoch| *epoch);
        let has_diverged = last_epoch >= 0 && (epoch < last_epoch || end_offset < offset);
        if offset >= kept.start && has_diverged {
            return Fetched::Diverged { epoch, end_offset };
        }
        if offset < kept.start || offset > self.end_offset() {
            return Fetched::OutOfRange;
        }
        let later = self.batches.iter().filter(|batch| Batch::exact(batch).unwrap().next_offset().0 > offset);
        if self.damaged.contains(&offset) {
            return Fetched::Lost { end_offset: self.damaged.end };
        }
        let later =
            later.take_while(|batch| !self.damaged.contains(&Batch::exact(batch).unwrap().base_offset().0));
        let mut bytes: Vec<u8> = later.take(count).flatten().copied().collect();
        // A response may end within a batch.
        bytes.extend([0; 5]);
        Fetched::Batches {
            bytes: bytes.into(),
            log_start_offset: kept.start,
            last_stable_offset: kept.end,
            high_watermark: self.end_offset(),
        }
    }
}
