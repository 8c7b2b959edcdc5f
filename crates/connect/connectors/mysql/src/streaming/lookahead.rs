//! Removes the rows that their transaction rolls back later.
//!
//! A server logs such rows, and then `ROLLBACK` or `ROLLBACK TO`, if the transaction has also done something that cannot be
//! undone, such as creating a temporary table. So captured rows wait here for the end of their transaction. A transaction
//! that is too large for that is read twice if it may be rolled back, and is otherwise let through in parts.
//! All events keep their order and their number, so offsets do not depend on any of this.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use connect_cdc::TableId;

use crate::binlog::{Body, Event};

const HELD_BYTES_MAX: usize = 8 << 20;

/// The server, the time and the position of a transaction's first event.
type Start = (u32, i64, u64);

#[derive(Default)]
enum Mode {
    #[default]
    Holding,
    /// The first of two readings. It drops the events, and only notes the rollbacks.
    Scanning,
    /// The second reading.
    Informed,
}

#[derive(Default)]
struct Transaction {
    start: Start,
    mode: Mode,
    may_roll_back: bool,
    /// The number of the next event.
    count: u64,
    /// The last events, from a captured row on.
    held: Vec<Event>,
    held_bytes: usize,
    /// The numbers of the tables that are not captured.
    ignored: BTreeSet<u64>,
    savepoints: BTreeMap<String, u64>,
    /// The numbers of the events that are rolled back. The ranges are in order and do not overlap.
    undone: Vec<Range<u64>>,
}

#[derive(Debug, PartialEq)]
pub enum Then {
    GoOn,
    /// The caller must connect again at its position.
    ReadAgain,
}

pub struct Lookahead {
    held_bytes_max: usize,
    ready: VecDeque<Event>,
    transaction: Transaction,
    /// The result of the last scan.
    scanned: Option<(Start, Vec<Range<u64>>)>,
}

impl Default for Lookahead {
    fn default() -> Lookahead {
        Lookahead {
            held_bytes_max: HELD_BYTES_MAX,
            ready: VecDeque::new(),
            transaction: Transaction::default(),
            scanned: None,
        }
    }
}

impl Lookahead {
    /// Forgets the events of the last connection.
    pub fn on_connect(&mut self) {
        self.ready.clear();
        self.transaction = Transaction::default();
    }

    /// Whether the rows of the table with this number are not needed.
    pub fn ignores(&self, table_number: u64) -> bool {
        matches!(self.transaction.mode, Mode::Scanning) || self.transaction.ignored.contains(&table_number)
    }

    pub fn pop(&mut self) -> Option<Event> {
        self.ready.pop_front()
    }

    pub fn push(&mut self, mut event: Event, size: usize, is_captured: impl Fn(&TableId) -> bool) -> Then {
        if matches!(event.body, Ok(Body::Heartbeat)) {
            return Then::GoOn;
        }
        if begins(&event) {
            // A scan that misses the end of its transaction must not lose the events that it has dropped.
            if matches!(self.transaction.mode, Mode::Scanning) {
                return self.end_scan();
            }
            self.begin(&event);
        }
        let transaction = &mut self.transaction;
        let is_last = transaction.note(&event, is_captured);
        let is_wanted =
            matches!(&event.body, Ok(Body::Rows(rows)) if !transaction.ignored.contains(&rows.table_number));
        match transaction.mode {
            Mode::Scanning if is_last => return self.end_scan(),
            Mode::Scanning => {}
            Mode::Holding if is_wanted || !transaction.held.is_empty() => self.hold(event, size, is_last),
            Mode::Holding => self.ready.push_back(event),
            Mode::Informed => {
                transaction.blank_if_undone(&mut event, transaction.count - 1);
                self.ready.push_back(event);
            }
        }
        Then::GoOn
    }

    fn begin(&mut self, event: &Event) {
        self.release();
        let start = (event.server_id, event.time_s, event.start);
        // MariaDB's binlog does not show that a transaction has created a temporary table.
        let may_roll_back = matches!(event.body, Ok(Body::Begin { .. }));
        self.transaction = Transaction { start, may_roll_back, ..Transaction::default() };
        if let Some((_, undone)) = self.scanned.as_ref().filter(|(scanned, _)| *scanned == start) {
            self.transaction.undone.clone_from(undone);
            self.transaction.mode = Mode::Informed;
        }
    }

    fn hold(&mut self, event: Event, size: usize, is_last: bool) {
        let transaction = &mut self.transaction;
        let kept_bytes = if matches!(event.body, Ok(Body::SkippedRows)) { 0 } else { size };
        transaction.held_bytes += kept_bytes + size_of::<Event>();
        transaction.held.push(event);
        let is_full = transaction.held_bytes > self.held_bytes_max;
        if is_last || is_full && !transaction.may_roll_back {
            self.release();
        } else if is_full {
            transaction.held = Vec::new();
            transaction.mode = Mode::Scanning;
        }
    }

    fn release(&mut self) {
        let transaction = &mut self.transaction;
        let held = std::mem::take(&mut transaction.held);
        let first = transaction.count - held.len() as u64;
        transaction.held_bytes = 0;
        for (mut event, number) in held.into_iter().zip(first..) {
            transaction.blank_if_undone(&mut event, number);
            self.ready.push_back(event);
        }
    }

    fn end_scan(&mut self) -> Then {
        let Transaction { start, undone, .. } = std::mem::take(&mut self.transaction);
        self.scanned = Some((start, undone));
        Then::ReadAgain
    }
}

impl Transaction {
    /// Counts an event. Returns whether it ends the transaction.
    fn note(&mut self, event: &Event, is_captured: impl Fn(&TableId) -> bool) -> bool {
        self.count += 1;
        match &event.body {
            Ok(Body::Commit) => true,
            Ok(Body::Query(query)) => self.note_statement(&query.sql),
            Ok(Body::TableMap(map)) => {
                if is_captured(&map.id) {
                    self.ignored.remove(&map.number);
                } else {
                    self.ignored.insert(map.number);
                }
                false
            }
            _ => false,
        }
    }

    /// The servers write these statements themselves, always in this form.
    fn note_statement(&mut self, sql: &[u8]) -> bool {
        let name = |bytes: &[u8]| String::from_utf8_lossy(bytes).to_lowercase();
        if let Some(savepoint) = sql.strip_prefix(b"SAVEPOINT ") {
            self.savepoints.insert(name(savepoint), self.count);
            self.may_roll_back = true;
        } else if let Some(savepoint) = sql.strip_prefix(b"ROLLBACK TO ") {
            if let Some(&first) = self.savepoints.get(&name(savepoint)) {
                self.undo_from(first);
            }
        } else if sql == b"ROLLBACK" {
            self.undo_from(0);
        }
        sql == b"COMMIT" || sql == b"ROLLBACK"
    }

    fn undo_from(&mut self, mut first: u64) {
        if matches!(self.mode, Mode::Informed) {
            return;
        }
        while let Some(inner) = self.undone.pop_if(|range| range.end > first) {
            first = first.min(inner.start);
        }
        self.undone.push(first..self.count);
    }

    fn blank_if_undone(&self, event: &mut Event, number: u64) {
        let range = self.undone.get(self.undone.partition_point(|range| range.end <= number));
        if matches!(event.body, Ok(Body::Rows(_))) && range.is_some_and(|range| range.contains(&number)) {
            event.body = Ok(Body::SkippedRows);
        }
    }
}

fn begins(event: &Event) -> bool {
    match &event.body {
        Ok(Body::Gtid { .. } | Body::Begin { .. }) => true,
        // Inside a compressed transaction, `BEGIN` has no position.
        Ok(Body::Query(query)) => event.end != 0 && query.sql == "BEGIN",
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use platform::Random;
    use testkit::fuzzing::each_seed;

    use super::*;
    use crate::binlog::Query;
    use crate::gtids::Gtid;
    use crate::tests::events;

    /// Each step is a statement or `rows`. Also returns the indexes of the rows that are committed.
    fn transaction(random: &mut Random) -> (Vec<String>, Vec<u64>) {
        let mut steps = vec!["begin".to_owned()];
        let mut rows = Vec::new();
        let mut savepoints: Vec<(u64, usize)> = Vec::new();
        for index in 1..random.below(30) {
            match random.below(5) {
                0 => {
                    let name = random.below(3);
                    savepoints.retain(|(other, _)| *other != name);
                    savepoints.push((name, rows.len()));
                    steps.push(format!("SAVEPOINT `s{name}`"));
                }
                1 if !savepoints.is_empty() => {
                    savepoints.truncate(1 + random.below(savepoints.len() as u64) as usize);
                    let (name, count) = savepoints[savepoints.len() - 1];
                    rows.truncate(count);
                    steps.push(format!("ROLLBACK TO `S{name}`"));
                }
                _ => {
                    rows.push(index);
                    steps.push("rows".to_owned());
                }
            }
        }
        let commits = !random.one_in(4);
        steps.push(if commits { "COMMIT" } else { "ROLLBACK" }.to_owned());
        (steps, if commits { rows } else { Vec::new() })
    }

    fn event(step: &str, index: u64) -> Event {
        let gtid = Gtid::MariaDb { domain: 0, server: 1, number: 1 };
        let body = match step {
            "begin" => Ok(Body::Begin { gtid, is_standalone: false }),
            "rows" => Body::parse(23, 1, events(&[1], &[7]).1.into()),
            sql => Ok(Body::Query(Query { sql: sql.to_owned().into(), ..Query::default() })),
        };
        Event { time_s: 0, server_id: 1, start: index, end: index + 1, body }
    }

    #[test]
    fn only_committed_rows_pass_whatever_the_size_of_the_buffer() {
        each_seed(500, |random| {
            let (steps, committed) = transaction(random);
            let mut lookahead =
                Lookahead { held_bytes_max: random.below(30_000) as usize, ..Lookahead::default() };
            let mut passed = Vec::new();
            for _ in 0..2 {
                lookahead.on_connect();
                passed.clear();
                let mut then = Then::GoOn;
                for (step, index) in steps.iter().zip(0..) {
                    then = lookahead.push(event(step, index), 1000, |_| true);
                    assert!(lookahead.transaction.held.len() * 1000 <= lookahead.held_bytes_max);
                    passed.extend(std::iter::from_fn(|| lookahead.pop()));
                }
                if then == Then::GoOn {
                    break;
                }
                assert!(!passed.iter().any(|event| matches!(event.body, Ok(Body::Rows(_)))));
            }
            assert!(passed.iter().map(|event| event.start).eq(0..steps.len() as u64), "{steps:?}");
            passed.retain(|event| matches!(event.body, Ok(Body::Rows(_))));
            assert_eq!(passed.iter().map(|event| event.start).collect::<Vec<_>>(), committed, "{steps:?}");
        });
    }
}
