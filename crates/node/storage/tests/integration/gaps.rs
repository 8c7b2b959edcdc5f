//! Tests how recovery handles gaps between segments. A gap left by compaction is kept. At a gap left by a crash, the
//! log is truncated. If recovery cannot tell what caused a gap, it marks the later records as uncertain.

use platform::{FileSystem, MemoryFileSystem};
use records::Batches;
use storage::{Log, LogConfig, LogOptions};
use types::Offset;

use crate::support::*;

const RECORDS: i64 = 5_500;

/// A configuration in which a segment holds about 500 batches of one record each.
fn sizes() -> LogConfig {
    LogConfig { segment_bytes: 50_000, index_interval_bytes: 4096, ..LogConfig::default() }
}

/// Builds a log in which all segments but the last have been compacted. `keeps` is called with a record's offset and
/// its distance from the segment's base offset, and decides whether the record is kept. Also returns the offsets of the
/// kept records.
fn compacted(keeps: impl Fn(i64, i64) -> bool) -> (MemoryFileSystem, Vec<i64>) {
    let system = system();
    let mut log = create(&system, &sizes());
    for time in 0..RECORDS {
        append_records(&mut log, 1, time);
    }
    log.close(0).unwrap();
    let last = log.active_segment_base().0;
    let mut kept = Vec::new();
    for name in names(&system).into_iter().filter(|name| name.ends_with(".log")) {
        let path = format!("/data/t-0/{name}");
        let (bytes, base) = (system.read(path.as_ref()).unwrap(), name[..20].parse::<i64>().unwrap());
        let mut left = Vec::new();
        for batch in Batches::new(&bytes).flatten() {
            let offset = batch.base_offset().0;
            if base == last || keeps(offset, offset - base) {
                kept.push(offset);
                left.extend_from_slice(batch.bytes());
            }
        }
        system.write_atomically(path.as_ref(), &left).unwrap();
        for suffix in ["index", "timeindex"] {
            system.remove_file(path.replace("log", suffix).as_ref()).unwrap();
        }
    }
    remove_manifest(&system);
    (system, kept)
}

fn open(system: &MemoryFileSystem, recovery_point: Option<i64>) -> Log {
    let recovery_point = recovery_point.map(Offset);
    Log::open(LogOptions { recovery_point, ..options(system, &sizes()) }).unwrap().0
}

fn offsets(log: &mut Log) -> Vec<i64> {
    let (mut found, mut at) = (Vec::new(), Offset(0));
    // If only an empty segment follows a gap, the read returns nothing and the loop ends.
    while let Some(slice) = log.read(at, u64::MAX, log.end_offset(), true).unwrap().slice {
        for batch in Batches::new(&slice.read().unwrap()) {
            let batch = batch.unwrap();
            found.extend(batch.base_offset().0..batch.next_offset().0);
            at = batch.next_offset();
        }
    }
    found
}

#[test]
fn gaps_of_compaction_stay() {
    // In the first log, compaction has removed records in the middle of segments and at their ends. In the second one,
    // it has removed the ends of segments and one whole segment.
    let (everywhere, expected) = compacted(|offset, place| offset % 7 == 0 && place < 400);
    let (ends, expected_ends) = compacted(|offset, place| place < 400 && !(900..1500).contains(&offset));
    assert!(expected.len() > 500 && expected_ends.len() > 3_000);
    for (system, recovery_point, expected) in [
        (&everywhere, None, &expected),
        (&everywhere, Some(0), &expected),
        (&everywhere, Some(2_000), &expected),
        (&ends, None, &expected_ends),
    ] {
        let mut log = open(system, recovery_point);
        assert!(offsets(&mut log) == *expected, "{recovery_point:?}: {} records", offsets(&mut log).len());
        assert_eq!(log.end_offset(), Offset(RECORDS));
        system.kill();
    }
}

#[test]
fn a_mirror_ends_before_a_gap_above_the_recovery_point() {
    let config = LogConfig { is_mirror: true, ..sizes() };
    for (recovery_point, end) in [(None, 400), (Some(RECORDS), RECORDS)] {
        let (system, _) = compacted(|_, place| place < 400);
        let recovery_point = recovery_point.map(Offset);
        let (log, _) = Log::open(LogOptions { recovery_point, ..options(&system, &config) }).unwrap();
        assert_eq!((log.end_offset(), log.first_uncertain_offset()), (Offset(end), None));
    }
}

#[test]
fn the_uncertain_offset_is_stored_until_a_leader_appends() {
    let (system, expected) = compacted(|_, place| place < 400);
    let unsure = open(&system, None).first_uncertain_offset();
    assert_eq!(unsure, Some(Offset(400)));
    // The records stay uncertain even after a new recovery point checkpoint has been written.
    for recovery_point in [Some(0), Some(400), None] {
        system.kill();
        let mut log = open(&system, recovery_point);
        log.flush(0).unwrap();
        assert_eq!(
            (log.first_uncertain_offset(), log.recovery_point()),
            (unsure, Offset(400)),
            "{recovery_point:?}"
        );
        assert!(offsets(&mut log) == expected);
    }
    let mut log = open(&system, Some(400));
    log.close(0).unwrap();
    let (mut log, _) = reopen(&system, &sizes(), log.recovery_point(), true);
    assert_eq!((log.first_uncertain_offset(), log.end_offset()), (unsure, Offset(RECORDS)));

    append_records(&mut log, 1, 0);
    assert_eq!(log.first_uncertain_offset(), None);
    log.flush(0).unwrap();
    let recovery_point = log.recovery_point();
    assert!(recovery_point > Offset(RECORDS - 600));
    system.crash();
    let mut log = open(&system, Some(recovery_point.0));
    assert_eq!((log.first_uncertain_offset(), offsets(&mut log).len()), (None, expected.len() + 1));
    assert!(names(&system).iter().all(|name| !name.contains("unsure")));
}

#[test]
fn a_follower_truncates_at_the_uncertain_offset() {
    let (system, _) = compacted(|_, place| place < 400);
    let mut log = open(&system, None);
    log.truncate_to(Offset(400), 0).unwrap();
    assert_eq!((log.first_uncertain_offset(), log.end_offset()), (None, Offset(400)));
    log.flush(0).unwrap();
    system.kill();
    let mut log = open(&system, Some(0));
    assert_eq!((log.first_uncertain_offset(), offsets(&mut log).len()), (None, 400));
}

/// After a power failure, recovery truncates the log at the first gap if the recovery point is known. If the recovery
/// point is unknown, recovery keeps all readable records, and no record may be missing below the first uncertain
/// offset.
#[test]
fn no_record_is_missing_below_the_uncertain_offset() {
    let mut unsure = 0;
    for seed in 0..400 {
        let run = || {
            let system = MemoryFileSystem::new(seed);
            system.create_directory_all("/data".as_ref()).unwrap();
            system.sync_directory("/".as_ref()).unwrap();
            let mut log = create(&system, &config());
            log.flush(0).unwrap();
            for time in 0..60 {
                append_records(&mut log, 1, time);
            }
            system.crash();
            system
        };
        let known = Log::open(options(&run(), &config())).unwrap().0.end_offset();
        let lost = LogOptions { recovery_point: None, ..options(&run(), &config()) };
        let mut log = Log::open(lost).unwrap().0;
        let found: Vec<i64> = offsets(&mut log);
        assert_eq!(
            log.end_offset().0,
            found.last().map_or(0, |last| last + 1),
            "seed {seed} ends with a gap"
        );
        assert!(log.end_offset() >= known);
        let sure = log.first_uncertain_offset().unwrap_or(log.end_offset());
        assert!(found.iter().copied().take_while(|offset| *offset < sure.0).eq(0..sure.0), "seed {seed}");
        assert_eq!(sure, known, "seed {seed}");
        unsure += i32::from(sure < log.end_offset());
    }
    assert!(unsure > 10, "{unsure}");
}

#[test]
fn a_segment_that_was_deleted_from_the_middle_is_reported() {
    for (clean, compact, is_reported) in [(true, true, true), (false, false, true), (false, true, false)] {
        let system = system();
        let config = LogConfig { compact, ..sizes() };
        let mut log = create(&system, &sizes());
        for time in 0..RECORDS {
            append_records(&mut log, 1, time);
        }
        log.close(0).unwrap();
        let logs: Vec<_> = names(&system).into_iter().filter(|name| name.ends_with(".log")).collect();
        for name in [&logs[0], &logs[2]] {
            system.remove_file(format!("/data/t-0/{name}").as_ref()).unwrap();
        }
        remove_manifest(&system);
        let recovery_point = Some(Offset(RECORDS));
        let (_, opened) =
            Log::open(LogOptions { clean, recovery_point, ..options(&system, &config) }).unwrap();
        let middle = Offset(logs[2][..20].parse().unwrap());
        assert_eq!(opened.missing_segments, Vec::from_iter(is_reported.then_some(middle)));
    }
}
