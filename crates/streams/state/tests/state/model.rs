//! Random calls on each kind of store, in memory and on disk, compared with a map. Commits, aborts and restores come between.

use std::collections::BTreeMap;
use std::ops::{Bound, RangeBounds};

use client::ConsumerRecord;
use platform::Random;
use streams_state::{
    ChangelogRecord, Key, OpenStore, Put, RecordContext, Scan, State, StateOptions, StoreKind, StoreSpec,
};

use crate::{TASK, consumed, open, scan};
use testkit::fuzzing::{each_seed, random_bytes};

/// Times are multiples of this, so that they collide, and a run passes several segments.
const TICK: i64 = 10_000;
const RETENTION_MS: i64 = 15 * TICK;

/// The key, the time by which the row expires, and a session's start or a duplicate's number.
type Address = (Vec<u8>, i64, i64);

#[derive(Clone, Default)]
struct Model {
    /// The value and the timestamp. A versioned store also has its deletions here.
    rows: BTreeMap<Address, Option<(Vec<u8>, i64)>>,
    time: i64,
}

struct Run<'a> {
    random: &'a mut Random,
    state: &'a State,
    spec: StoreSpec,
    store: Option<OpenStore>,
    model: Model,
    changelog: Vec<ConsumerRecord>,
    committed: (Model, usize),
    step: i64,
}

impl Run<'_> {
    fn number(&mut self, end: i64) -> i64 {
        self.random.below(end as u64) as i64
    }

    fn key(&mut self) -> Vec<u8> {
        let most = if self.spec.kind == StoreKind::KeyValue { 5 } else { 3 };
        (0..self.number(most)).map(|_| [0, 1, 255][self.number(3) as usize]).collect()
    }

    fn time(&mut self) -> i64 {
        (self.step / 8 + self.number(20)) * TICK
    }

    fn address(&mut self) -> Address {
        let (key, time) = (self.key(), self.time());
        match self.spec.kind {
            StoreKind::KeyValue => (key, 0, 0),
            StoreKind::Session { .. } => (key, time, time - self.number(3) * TICK),
            _ => (key, time, 0),
        }
    }

    fn store_key<'k>(&self, (key, time, extra): &'k Address) -> Key<'k> {
        match self.spec.kind {
            StoreKind::Window { .. } => Key::window(key, *time),
            StoreKind::Session { .. } => Key::session(key, *extra, *time),
            _ => Key::plain(key),
        }
    }

    fn has_duplicates(&self) -> bool {
        matches!(self.spec.kind, StoreKind::Window { keeps_duplicates: true, .. })
    }

    fn is_live(&self, time: i64) -> bool {
        time > self.model.time - RETENTION_MS
    }

    fn put(&mut self) {
        let address = self.address();
        let row =
            (self.number(4) > 0).then(|| (vec![self.step as u8; self.number(30) as usize], self.time()));
        self.write(address, row);
    }

    fn write(&mut self, mut address: Address, row: Option<(Vec<u8>, i64)>) {
        let (key, changelog) = (self.store_key(&address), &mut self.changelog);
        let log = &mut |record: ChangelogRecord| changelog.push(consumed(changelog.len(), record));
        let bytes = row.as_ref().map(|(value, timestamp)| (&value[..], *timestamp));
        self.store.as_ref().unwrap().lock().put(key, bytes, &RecordContext::default(), log).unwrap();
        if self.has_duplicates() {
            address.2 = self.step;
        }
        if row.is_some() || !self.has_duplicates() {
            self.model.time = self.model.time.max(address.1);
            self.model.rows.insert(address, row);
        }
    }

    fn get(&mut self) {
        let address = self.address();
        let row = self.store.as_ref().unwrap().lock().get(self.store_key(&address)).unwrap();
        let expected = self.model.rows.get(&address).cloned().flatten().filter(|_| self.is_live(address.1));
        if !self.has_duplicates() {
            assert_eq!(row.map(|row| (row.value().to_vec(), row.timestamp())), expected);
        }
    }

    fn scan(&mut self) {
        let mut bound = || match (self.number(3), self.key()) {
            (0, key) => Bound::Included(key),
            (1, key) => Bound::Excluded(key),
            _ => Bound::Unbounded,
        };
        let (bounds, key, choice) = ((bound(), bound()), self.key(), self.number(4) as usize);
        let scans = [
            Scan::all(),
            Scan::key(key.clone()),
            Scan::prefix(&key),
            Scan::keys(bounds.0.clone(), bounds.1.clone()),
        ];
        let has_key =
            |other: &Vec<u8>| [true, *other == key, other.starts_with(&key), bounds.contains(other)][choice];
        let is_timed = self.spec.kind != StoreKind::KeyValue && self.number(2) == 0;
        let times = if is_timed { self.time()..=self.time() + 5 * TICK } else { i64::MIN..=i64::MAX };
        let forward = scans[choice].clone().times(times.clone());

        let rows = self
            .model
            .rows
            .iter()
            .filter(|((key, time, _), _)| has_key(key) && times.contains(time) && self.is_live(*time));
        let expected: Vec<_> =
            rows.filter_map(|((key, time, _), row)| Some((key.clone(), *time, row.clone()?))).collect();
        let read = |asked| -> Vec<_> {
            let found = scan(&mut self.store.as_ref().unwrap().lock(), asked).into_iter();
            let time = |key: Key| match self.spec.kind {
                StoreKind::Window { .. } => key.times(self.spec.kind).0,
                _ => key.times(self.spec.kind).1,
            };
            found
                .map(|one| {
                    (
                        one.key().bytes().to_vec(),
                        time(one.key()),
                        (one.row.value().to_vec(), one.row.timestamp()),
                    )
                })
                .collect()
        };
        let mut found = read(forward.clone());
        assert!(read(forward.backward()).iter().rev().eq(&found));
        if choice == 0 && format!("{:?}", self.spec.kind).contains("is_indexed_by_time: true") {
            assert!(found.is_sorted_by_key(|row| (row.1, &row.0)));
        }
        if self.spec.kind != StoreKind::KeyValue {
            found.sort_by(|left, right| left.0.cmp(&right.0));
        }
        assert_eq!(found, expected);
    }

    fn put_version(&mut self) {
        let address @ (_, time, _) = self.address();
        let value = (self.number(4) > 0).then(|| vec![self.step as u8]);
        let changelog = &mut self.changelog;
        let log = &mut |record: ChangelogRecord| changelog.push(consumed(changelog.len(), record));
        let put =
            self.store.as_ref().unwrap().lock().put_version(&address.0, value.as_deref(), time, log).unwrap();
        if time < self.model.time - RETENTION_MS {
            return assert_eq!(put, Put::Refused);
        }
        assert_eq!(put, self.next_version(&address.0, time).map_or(Put::Latest, Put::ValidTo));
        self.model.time = self.model.time.max(time);
        self.model.rows.insert(address, value.map(|value| (value, time)));
    }

    fn next_version(&self, key: &[u8], time: i64) -> Option<i64> {
        self.model.rows.keys().find(|other| other.0 == key && other.1 > time).map(|other| other.1)
    }

    fn get_version(&mut self) {
        let (key, time, _) = self.address();
        let valid_to = self.next_version(&key, time);
        let row = self
            .model
            .rows
            .iter()
            .rfind(|(other, _)| other.0 == key && other.1 <= time)
            .and_then(|(_, row)| row.clone());
        let expected = row
            .filter(|_| valid_to.is_none() || time >= self.model.time - RETENTION_MS)
            .map(|row| (row, valid_to));
        let found = self.store.as_ref().unwrap().lock().version_at(&key, time).unwrap();
        assert_eq!(
            found.map(|found| ((found.value.value().to_vec(), found.timestamp), found.valid_to)),
            expected
        );
    }

    fn commit(&mut self) {
        // A cache does not log a row that came and went. This row tells a restored store the time all the same.
        if matches!(self.spec.kind, StoreKind::Window { .. } | StoreKind::Session { .. })
            && !self.has_duplicates()
        {
            self.write((vec![9], self.model.time, 0), Some((Vec::new(), 0)));
        }
        let (mut store, changelog) = (self.store.as_ref().unwrap().lock(), &mut self.changelog);
        store.flush(true, &mut |record| changelog.push(consumed(changelog.len(), record))).unwrap();
        store.advance_offset(0, changelog.len() as i64);
        // Without the save, this is a crash just after Kafka has committed.
        if self.random.below(4) > 0 {
            store.save().unwrap();
        }
        self.committed = (self.model.clone(), changelog.len());
    }

    fn abort(&mut self) {
        self.store = None;
        self.model = self.committed.0.clone();
        self.changelog.truncate(self.committed.1);
        if self.number(3) == 0 {
            self.state.remove_task(TASK).unwrap();
        }
        let store = open(self.state, &self.spec);
        store.lock().restore(0, &self.changelog, self.changelog.len() as i64).unwrap();
        store.lock().save().unwrap();
        store.lock().set_active(true);
        self.store = Some(store);
    }
}

fn check(kinds: &[StoreKind]) {
    let directory = tempfile::tempdir().unwrap();
    let options = StateOptions { read_cache_bytes: 16 << 10, ..StateOptions::default() };
    let state = &State::open(directory.path(), "app", options).unwrap();
    each_seed(2, |random| {
        for (kind, is_persistent) in kinds.iter().flat_map(|kind| [(*kind, false), (*kind, true)]) {
            let spec =
                StoreSpec { is_persistent, is_cached: random.below(2) == 0, ..StoreSpec::new("s", kind) };
            let (model, changelog, committed) = Default::default();
            state.remove_task(TASK).unwrap();
            let mut run = Run { random, state, spec, store: None, model, changelog, committed, step: 0 };
            run.abort();
            for step in 1..500 {
                run.step = step;
                match (run.number(100), matches!(kind, StoreKind::Versioned { .. })) {
                    (0, _) => run.abort(),
                    (1..5, _) => run.commit(),
                    (5..60, false) => run.put(),
                    (5..60, true) => run.put_version(),
                    (60..85, false) => run.get(),
                    (_, false) => run.scan(),
                    (_, true) => run.get_version(),
                }
            }
        }
    });
}

#[test]
fn key_value_stores_follow_the_model() {
    check(&[StoreKind::KeyValue]);
}

#[test]
fn versioned_stores_follow_the_model() {
    check(&[StoreKind::Versioned { history_ms: RETENTION_MS }]);
}

#[test]
fn window_stores_follow_the_model() {
    check(&[(false, false), (true, false), (false, true)].map(|(keeps_duplicates, is_indexed_by_time)| {
        StoreKind::Window { size_ms: TICK, retention_ms: RETENTION_MS, keeps_duplicates, is_indexed_by_time }
    }));
}

#[test]
fn session_stores_follow_the_model() {
    check(
        &[false, true]
            .map(|is_indexed_by_time| StoreKind::Session { retention_ms: RETENTION_MS, is_indexed_by_time }),
    );
}

#[test]
fn any_changelog_is_restored_or_refused() {
    each_seed(200, |random| {
        let time = |random: &mut Random| [0, 1, 60_000, i64::MAX, i64::MAX - 1][random.below(5) as usize];
        let (retention_ms, is_indexed_by_time) = (time(random), random.below(2) == 0);
        let kind = [
            StoreKind::KeyValue,
            StoreKind::Versioned { history_ms: retention_ms },
            StoreKind::Window {
                size_ms: retention_ms,
                retention_ms,
                keeps_duplicates: true,
                is_indexed_by_time,
            },
            StoreKind::Session { retention_ms, is_indexed_by_time },
        ][random.below(4) as usize];
        let store = open(&State::in_memory(StateOptions::default()), &StoreSpec::new("s", kind));
        let mut store = store.lock();
        for offset in 0..20 {
            let key = random_bytes(24, random);
            let timestamp = Some(time(random).wrapping_add(random.below(3) as i64 - 1));
            let record = ChangelogRecord { key: &key, value: key.get(3..), timestamp, headers: &[] };
            if let Err(error) = store.restore(0, &[consumed(offset, record)], 0) {
                assert!(key.len() < 16 && error.to_string().contains("was not written by"), "{error}");
            }
            scan(&mut store, Scan::all().backward());
        }
    });
}
