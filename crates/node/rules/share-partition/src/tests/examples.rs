//! One example for each rule. An acquired range is written as first offset, last offset and delivery count.

use protocol::ErrorCode;
use protocol::messages::share_acknowledge_request::AcknowledgementBatch;

use super::{TestLog, demand};
use crate::AcknowledgeType::{self, Accept, Reject, Release, Renew};
use crate::{Acknowledgement, Demand, LOOK_AHEAD, Settings, SharePartition, SlowestKey};

const SECOND: u64 = 1_000_000;

struct Case {
    partition: SharePartition,
    log: TestLog,
}

impl Case {
    fn new(settings: Settings, batches: &[i64]) -> Case {
        Case { partition: SharePartition::load(settings, 0, &[], 0), log: TestLog::of(batches) }
    }

    fn acquire(&mut self, mut demand: Demand) -> Vec<(i64, i64, i16)> {
        let now_us = self.log.now_us;
        let ranges = self.partition.acquire(&"m".into(), &mut demand, &mut self.log, now_us);
        ranges.iter().map(|range| (range.first_offset, range.last_offset, range.delivery_count)).collect()
    }

    fn acknowledge(&mut self, first: i64, last: i64, kind: AcknowledgeType) -> ErrorCode {
        let one = Acknowledgement { offsets: first..last + 1, kind };
        self.partition
            .acknowledge("m", &[one], self.log.now_us)
            .err()
            .map_or(ErrorCode::None, |(error, _)| error)
    }

    fn ordered(batches: &[i64], key_of: fn(i64) -> Option<u64>) -> Case {
        let mut case = Case::new(Settings { orders_keys: true, ..Settings::default() }, batches);
        case.log.keys = (0..case.log.end()).filter_map(|offset| Some((offset, key_of(offset)?))).collect();
        case
    }

    fn store(&mut self) {
        self.partition.begin_write().expect("a change");
        self.partition.end_write(true);
    }

    fn at(&mut self, now_us: u64) -> &mut Case {
        self.log.now_us = now_us;
        self.partition.on_timer(now_us);
        self
    }
}

#[test]
fn the_demand_shapes_the_acquired_ranges() {
    for (wanted, expected) in [
        (demand(500, false), vec![(0, 29, 1)]),
        (demand(11, false), vec![(0, 19, 1)]),
        (demand(11, true), vec![(0, 10, 1)]),
        (Demand { range_size: 15, ..demand(500, false) }, vec![(0, 19, 1), (20, 29, 1)]),
        (Demand { range_size: 1, ..demand(500, true) }, vec![(0, 29, 1)]),
        (Demand { bytes: 1, ..demand(500, false) }, vec![(0, 9, 1)]),
        (Demand { bytes: 25, ..demand(500, false) }, vec![(0, 19, 1)]),
        (Demand { bytes: 9, has_records: true, ..demand(500, false) }, vec![]),
    ] {
        assert_eq!(Case::new(Settings::default(), &[10, 10, 10]).acquire(wanted), expected, "{wanted:?}");
    }
}

#[test]
fn the_oldest_record_limits_the_window() {
    let mut case = Case::new(Settings { locks_max: 100, ..Settings::default() }, &[60, 60, 60]);
    assert_eq!(case.acquire(demand(500, true)), [(0, 99, 1)]);
    case.acknowledge(1, 99, Accept);
    assert_eq!(case.partition.next_offset(), None);
    case.acknowledge(0, 0, Release);
    assert_eq!(case.acquire(demand(500, true)), [(0, 0, 2)]);
    case.acknowledge(0, 0, Reject);
    assert_eq!(case.acquire(demand(500, true)), [(100, 179, 1)]);
}

#[test]
fn suspect_records_come_in_halves_and_at_last_alone() {
    let mut case = Case::new(Settings::default(), &[10]);
    for expected in [(0, 9, 1), (0, 9, 2), (0, 9, 3), (0, 4, 4), (0, 0, 5), (1, 1, 5)] {
        assert_eq!(case.acquire(demand(500, false)), [expected]);
        case.acknowledge(expected.0, expected.1, Release);
    }
    assert_eq!(case.partition.start_offset(), 2);
}

#[test]
fn a_renewal_starts_the_lock_again() {
    let mut case = Case::new(Settings::default(), &[2]);
    case.acquire(demand(2, true));
    assert_eq!(case.at(20 * SECOND).acknowledge(1, 1, Renew), ErrorCode::None);
    assert_eq!(case.at(30 * SECOND).acquire(demand(2, true)), [(0, 0, 2)]);
    assert_eq!(case.at(50 * SECOND).acknowledge(1, 1, Accept), ErrorCode::InvalidRecordState);
    assert_eq!(case.acknowledge(0, 2, Accept), ErrorCode::InvalidRequest);
    case.partition.settings.allows_renewal = false;
    assert_eq!(case.acknowledge(0, 0, Renew), ErrorCode::InvalidRecordState);
}

#[test]
fn the_delay_doubles_up_to_its_limit() {
    let settings = Settings { retry_delay_ms: 1_000, retry_delay_ms_max: 3_000, ..Settings::default() };
    let mut case = Case::new(settings, &[1]);
    for due in [1, 3, 6, 9] {
        assert_eq!(case.acquire(demand(1, true)).len(), 1);
        case.acknowledge(0, 0, Release);
        assert_eq!(case.at(due * SECOND - 1).acquire(demand(1, true)), []);
        case.at(due * SECOND);
    }
}

#[test]
fn many_delayed_records_do_not_hold_up_one_that_is_due() {
    let mut case = Case::new(Settings { has_delivery_times: true, ..Settings::default() }, &[1_000; 101]);
    case.log.due_us.extend((0..100_000).map(|offset| (offset, SECOND + offset as u64 / 10)));
    assert_eq!(case.acquire(demand(1, true)), [(100_000, 100_000, 1)]);
    assert_eq!(case.log.included, vec![100_000..101_000; 1]);
    assert_eq!(case.at(SECOND).acquire(demand(11, true)), [(0, 9, 1), (100_001, 100_001, 1)]);
}

#[test]
fn acknowledgements_in_order_write_only_the_start_offset() {
    let mut case = Case::new(Settings::default(), &[3]);
    case.acquire(demand(3, true));
    case.acknowledge(0, 0, Accept);
    case.acknowledge(1, 1, Accept);
    let write = case.partition.begin_write().expect("a write");
    assert_eq!((write.start_offset, write.batches.len()), (2, 0));
}

#[test]
fn malformed_batches_are_refused() {
    let parse = |batches: &[(i64, i64, &[i8])], may_renew| {
        let batch = |&(first_offset, last_offset, types): &(i64, i64, &[i8])| AcknowledgementBatch {
            first_offset,
            last_offset,
            acknowledge_types: types.to_vec(),
        };
        Acknowledgement::parse(&batches.iter().map(batch).collect::<Vec<_>>(), may_renew)
            .ok()
            .map(|all| all.len())
    };
    assert_eq!(parse(&[(0, 2, &[1, 1, 2]), (3, 9, &[2]), (10, 10, &[4])], true), Some(3));
    assert_eq!(parse(&[(0, i64::MAX, &[1])], false), Some(1));
    for batches in [
        &[(1, 0, &[1i8][..])][..],
        &[(i64::MIN, i64::MAX, &[1])],
        &[(0, 5, &[1]), (5, 6, &[1])],
        &[(0, 0, &[])],
        &[(0, 2, &[1, 1])],
        &[(0, 0, &[5])],
        &[(0, 0, &[4])],
    ] {
        assert_eq!(parse(batches, false), None, "{batches:?}");
    }
}

#[test]
fn an_abort_marker_is_delivered_once() {
    let mut case = Case::new(Settings { has_dead_letters: true, ..Settings::default() }, &[]);
    [3, 1].into_iter().for_each(|count| case.log.append(count, true));
    case.log.batches[1].is_abort_marker = true;
    assert_eq!(case.acquire(demand(500, false)), [(3, 3, 1)]);
    case.acknowledge(3, 3, Release);
    assert_eq!((case.acquire(demand(500, false)), case.partition.start_offset()), (vec![], 4));
}

#[test]
fn a_record_at_the_limit_waits_and_holds_up_no_others() {
    let settings = Settings { retries_for_ever: true, locks_max: 2, ..Settings::default() };
    let mut case = Case::new(settings, &[1]);
    for (delivery, due) in (1..).zip([0, 0, 0, 0, 1, 3, 7]) {
        assert_eq!(case.acquire(demand(1, true)), [(0, 0, delivery)]);
        case.acknowledge(0, 0, Release);
        if due > 0 {
            assert_eq!(case.at(due * SECOND - 1).acquire(demand(1, true)), []);
            case.at(due * SECOND);
        }
    }
    assert_eq!(case.acquire(demand(1, true)), [(0, 0, 8)]);
    for offset in 1..10 {
        case.log.append(1, false);
        assert_eq!(case.acquire(demand(1, true)), [(offset, offset, 1)]);
        case.acknowledge(offset, offset, Accept);
    }
    case.acknowledge(0, 0, Reject);
    assert_eq!(case.partition.start_offset(), 10);
}

#[test]
fn records_past_the_limit_come_alone_until_they_succeed() {
    use protocol::records::share::share_update_value::StateBatch;

    let settings = Settings { retries_for_ever: true, ..Settings::default() };
    let stored = [StateBatch { first_offset: 0, last_offset: 19, delivery_state: 0, delivery_count: 5 }];
    let mut case = Case { partition: SharePartition::load(settings, 0, &stored, 0), log: TestLog::of(&[20]) };
    for (first, last, kind) in [(0, 0, Accept), (1, 2, Accept), (3, 6, Release), (7, 7, Accept)] {
        assert_eq!(case.at(SECOND).acquire(demand(500, false)), [(first, last, 6)]);
        case.acknowledge(first, last, kind);
    }
}

#[test]
fn a_record_waits_until_the_end_of_its_predecessor_is_stored() {
    let mut case =
        Case::ordered(&[3, 3], |offset| [Some(7), Some(7), None, None, Some(8), Some(7)][offset as usize]);
    assert_eq!(case.acquire(demand(500, false)), [(0, 0, 1), (2, 4, 1)]);
    assert_eq!(
        case.partition.slowest_key(),
        Some(SlowestKey { offset: 0, waiting: 2, delays_others: false })
    );
    case.acknowledge(0, 0, Release);
    assert_eq!(case.acquire(demand(500, false)), [(0, 0, 2)]);
    case.acknowledge(0, 0, Accept);
    assert_eq!(case.acquire(demand(500, false)), []);
    case.store();
    assert_eq!(case.acquire(demand(500, false)), [(1, 1, 1)]);
    case.partition.reconfigure(Settings::default());
    assert_eq!(case.acquire(demand(500, false)), [(5, 5, 1)]);
}

#[test]
fn order_that_is_switched_on_waits_for_the_held_records() {
    let mut case = Case::ordered(&[1, 1, 1], |_| Some(7));
    let ordered = case.partition.settings;
    case.partition.reconfigure(Settings::default());
    assert_eq!(case.acquire(demand(2, true)), [(0, 1, 1)]);
    case.partition.reconfigure(ordered);
    case.acknowledge(1, 1, Release);
    assert_eq!(case.acquire(demand(500, false)), []);
    case.acknowledge(0, 0, Accept);
    case.store();
    assert_eq!(case.acquire(demand(500, false)), [(1, 1, 2)]);
}

#[test]
fn a_stuck_key_delays_others_only_beyond_the_look_ahead() {
    const END: i64 = LOOK_AHEAD as i64;
    let mut case = Case::ordered(&[END - 1, 1, 1], |offset| Some((offset - END + 2).max(0) as u64));
    assert_eq!(case.acquire(demand(500, false)), [(0, 0, 1), (END - 1, END - 1, 1)]);
    assert_eq!(case.partition.next_offset(), None);
    assert!(case.partition.slowest_key().is_some_and(|key| key.offset == 0 && key.delays_others));
    case.acknowledge(END - 1, END - 1, Accept);
    case.store();
    assert_eq!(case.acquire(demand(500, false)), [(END, END, 1)]);

    // Delayed records fill it too, each with a key of its own.
    let mut case = Case::ordered(&[END, 1], |offset| Some(offset as u64));
    case.partition.settings.has_delivery_times = true;
    case.log.due_us = (0..END).map(|offset| (offset, SECOND)).collect();
    assert_eq!(case.acquire(demand(500, false)), []);
    assert_eq!(case.partition.slowest_key(), Some(SlowestKey { offset: 0, waiting: 0, delays_others: true }));

    // One batch does not take more memory than that either.
    let mut case = Case::ordered(&[5 * END], |_| Some(7));
    assert_eq!(case.acquire(demand(500, false)), [(0, 0, 1)]);
    assert_eq!(case.partition.sizes().in_flight, 2 * END);
    case.partition.on_log_start(3 * END);
    case.store();
    assert_eq!(case.acquire(demand(500, false)), [(3 * END, 3 * END, 1)]);
}
