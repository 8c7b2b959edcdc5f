//! Seeded runs of members, timers, failing writes and crashes. The model follows each offset, and knows nothing of
//! spans. At the end every record must be complete.

use std::collections::BTreeMap;

use platform::Random;
use protocol::records::share::share_update_value::StateBatch;

use super::{TestLog, demand};
use crate::AcknowledgeType::{Accept, Reject, Release, Renew};
use crate::unwritten::AVAILABLE;
use crate::{Acknowledgement, Settings, SharePartition, StateWrite, Version};

const MEMBERS: [&str; 3] = ["a", "b", "c"];

#[derive(Clone, Copy, Debug, Default)]
struct Record {
    delivery_count: i16,
    /// The member that holds the record, and the end of its lock.
    lock: Option<(&'static str, u64)>,
    not_before_us: u64,
    is_finished: bool,
}

struct Run {
    random: Random,
    settings: Settings,
    log: TestLog,
    partition: SharePartition,
    records: BTreeMap<i64, Record>,
    /// The coordinator's start offset, and its delivery count and state of each offset.
    stored: (i64, BTreeMap<i64, (i16, i8)>),
    in_flight: Option<StateWrite>,
    /// Each accepted or rejected offset with the version that makes this final.
    finished: Vec<(Version, i64)>,
}

impl Run {
    fn new(seed: u64) -> Run {
        let mut random = Random::new(seed);
        let settings = Settings {
            lock_duration_ms: 20,
            delivery_limit: 2 + random.below(5) as i16,
            locks_max: 5 + random.below(30) as i64,
            has_dead_letters: seed % 4 < 2,
            retries_for_ever: seed % 4 == 3,
            retry_delay_ms_max: 1_000,
            orders_keys: random.one_in(2),
            retry_delay_ms: random.below(2) as i64 * 3,
            has_delivery_times: random.one_in(3),
            ..Settings::default()
        };
        let partition = SharePartition::load(settings, 0, &[], 0);
        let (log, records, stored) = Default::default();
        Run { random, settings, log, partition, records, stored, in_flight: None, finished: Vec::new() }
    }

    fn step(&mut self) {
        let member = MEMBERS[self.random.below(3) as usize];
        match self.random.below(40) {
            0..4 => self.append(),
            4..14 => self.acquire(member),
            14..27 => self.acknowledge(member),
            27..31 => self.pass(),
            31..37 => self.write(),
            37 => self.partition.archive(0..self.random.below(100) as i64),
            38 => {
                self.partition.release_all(member, self.log.now_us);
                self.end_locks(|holder, _| holder == member);
            }
            _ => self.crash(),
        }
        let held = self.records.values().filter(|record| record.lock.is_some()).count();
        assert_eq!(self.partition.sizes().acquired, held as i64);
    }

    fn append(&mut self) {
        let (first, is_hidden) = (self.log.end(), self.random.one_in(6));
        self.log.append(1 + self.random.below(6) as i64, is_hidden);
        for offset in first..self.log.end() {
            if self.settings.has_delivery_times && self.random.one_in(3) {
                self.log.due_us.insert(offset, self.log.now_us + self.random.below(50_000));
            }
            if !is_hidden && !self.random.one_in(4) {
                self.log.keys.insert(offset, self.random.below(8));
            }
            self.records.insert(offset, Record { is_finished: is_hidden, ..Record::default() });
        }
    }

    fn acquire(&mut self, member: &'static str) {
        let (wanted, now_us) =
            (demand(1 + self.random.below(9) as i64, self.random.one_in(2)), self.log.now_us);
        self.log.included.clear();
        let ranges = self.partition.acquire(&member.into(), &mut { wanted }, &mut self.log, now_us);
        let offsets: Vec<(i64, i16)> = (ranges.iter())
            .flat_map(|range| (range.first_offset..=range.last_offset).map(|at| (at, range.delivery_count)))
            .collect();
        assert!(offsets.is_sorted() && (!wanted.is_strict || offsets.len() as i64 <= wanted.records));
        assert!(self.log.included.is_sorted_by(|one, next| one.end <= next.start));
        assert!(
            self.log.included.iter().all(|batch| offsets.iter().any(|(offset, _)| batch.contains(offset)))
        );
        for (offset, count) in offsets {
            assert!(self.log.included.iter().any(|batch| batch.contains(&offset)));
            assert!(self.log.due_us.get(&offset).is_none_or(|due_us| *due_us <= now_us));
            if self.settings.orders_keys {
                self.check_key_order(offset);
            }
            let record = self.records.get_mut(&offset).expect("a record");
            assert!(
                !record.is_finished && record.lock.is_none() && record.not_before_us <= now_us,
                "{record:?}"
            );
            assert_eq!(count, record.delivery_count + 1);
            assert!(count <= self.settings.delivery_limit || self.settings.retries_for_ever);
            (record.delivery_count, record.lock) = (count, Some((member, now_us + 20_000)));
        }
    }

    /// No crash can bring an earlier record of the key back, and none still waits for its dead letter.
    fn check_key_order(&self, offset: i64) {
        let Some(key) = self.log.keys.get(&offset) else { return };
        let (start, states) = &self.stored;
        for (earlier, _) in
            self.log.keys.range(*start.min(&offset)..offset).filter(|(_, other)| *other == key)
        {
            let is_stored = states.get(earlier).is_some_and(|(_, state)| *state != AVAILABLE);
            let lacks_letter = self.partition.dead_letters().any(|letter| letter.offset == *earlier);
            assert!(is_stored && !lacks_letter, "{offset} comes before {earlier} is finished");
        }
    }

    fn acknowledge(&mut self, member: &'static str) {
        let holds = |record: &Record| record.lock.is_some_and(|(holder, _)| holder == member);
        let held: Vec<i64> =
            self.records.iter().filter(|(_, record)| holds(record)).map(|(at, _)| *at).collect();
        let Some(&first) = held.get(self.random.below(held.len() as u64 + 1) as usize) else { return };
        let offsets = first..first + 1 + self.random.below(3) as i64;
        let kind = [Accept, Accept, Release, Release, Reject, Renew][self.random.below(6) as usize];
        let (one, now_us) = (Acknowledgement { offsets: offsets.clone(), kind }, self.log.now_us);
        let result = self.partition.acknowledge(member, &[one], now_us);
        assert_eq!(result.is_ok(), offsets.clone().all(|offset| held.contains(&offset)));
        for offset in offsets.filter(|_| result.is_ok()) {
            let record = self.records.get_mut(&offset).expect("a record");
            match kind {
                Renew => record.lock = Some((member, now_us + 20_000)),
                Release => release(record, &self.settings, now_us),
                _ => {
                    (record.lock, record.is_finished) = (None, true);
                    self.finished.push((self.partition.version(), offset));
                }
            }
        }
    }

    fn pass(&mut self) {
        self.log.now_us += self.random.below(12_000);
        let now_us = self.log.now_us;
        self.partition.on_timer(now_us);
        self.end_locks(|_, until_us| until_us <= now_us);
    }

    fn end_locks(&mut self, ends: impl Fn(&str, u64) -> bool) {
        for record in self.records.values_mut() {
            if record.lock.is_some_and(|(holder, until_us)| ends(holder, until_us)) {
                release(record, &self.settings, self.log.now_us);
            }
        }
    }

    /// Begins or ends a write. A write that fails may have been stored all the same.
    fn write(&mut self) {
        let Some(write) = self.in_flight.take() else {
            self.in_flight = self.partition.begin_write();
            return;
        };
        let succeeds = !self.random.one_in(4);
        if succeeds || self.random.one_in(2) {
            self.stored.0 = self.stored.0.max(write.start_offset);
            for batch in write.batches {
                for offset in batch.first_offset..=batch.last_offset {
                    let stored = self.stored.1.entry(offset).or_default();
                    *stored = (batch.delivery_count, batch.delivery_state).max(*stored);
                }
            }
        }
        self.partition.end_write(succeeds);
    }

    fn crash(&mut self) {
        let (start, states) = &self.stored;
        let is_final =
            |offset: i64| offset < *start || states.get(&offset).is_some_and(|(_, state)| *state > 0);
        for (version, offset) in self.finished.drain(..) {
            assert!(is_final(offset) || !self.partition.is_stored(version), "offset {offset} is lost");
        }
        for (offset, record) in &mut self.records {
            let is_hidden = self.log.batches.iter().any(|one| one.is_hidden && one.offsets.contains(offset));
            assert!(record.is_finished || !is_final(*offset), "offset {offset} is skipped");
            let delivery_count = states.get(offset).map_or(0, |(count, _)| *count);
            let not_before_us = self.settings.retry_at_us(delivery_count, self.log.now_us).unwrap_or(0);
            *record = Record {
                delivery_count,
                lock: None,
                not_before_us,
                is_finished: is_final(*offset) || is_hidden,
            };
        }
        let batch = |(&offset, &(delivery_count, delivery_state)): (&i64, &(i16, i8))| StateBatch {
            first_offset: offset,
            last_offset: offset,
            delivery_state,
            delivery_count,
        };
        let batches: Vec<StateBatch> = states.iter().map(batch).collect();
        self.partition = SharePartition::load(self.settings, *start, &batches, self.log.now_us);
        self.in_flight = None;
    }
}

fn release(record: &mut Record, settings: &Settings, now_us: u64) {
    record.lock = None;
    record.is_finished = record.delivery_count >= settings.delivery_limit && !settings.retries_for_ever;
    let delay_ms = match settings.retry_delay_ms as u64 {
        0 if settings.retries_for_ever && record.delivery_count >= settings.delivery_limit => 1_000,
        first_ms => (first_ms << (record.delivery_count - 1).min(20)).min(1_000),
    };
    record.not_before_us = now_us + delay_ms * 1000;
}

#[test]
fn every_record_is_delivered_by_the_rules_until_it_is_complete() {
    for seed in 0..150 {
        let mut run = Run::new(seed);
        (0..400).for_each(|_| run.step());
        for round in 0.. {
            assert!(round < 20_000, "seed {seed} is stuck: {:?}", run.partition);
            if run.partition.start_offset() == run.log.end() {
                break;
            }
            run.acquire("a");
            run.acknowledge("a");
            run.pass();
            run.write();
            run.partition.archive(0..i64::MAX);
        }
        assert!(run.records.values().all(|record| record.is_finished), "seed {seed}");
    }
}
