//! Power failures, which undo truncations, renames and rolls that were not synced. Afterwards every file has only
//! whole batches, and all synced records are there.

use platform::memory::Fault;
use platform::{FileSystem, MemoryFileSystem};
use records::Batches;
use storage::{AppendContext, Log, LogConfig, Marker};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Uuid};

use crate::support::*;

const SEEDS: u64 = 300;

/// A file system with a log directory that survives a crash.
fn system_with_directory(seed: u64) -> MemoryFileSystem {
    let system = MemoryFileSystem::new(seed);
    system.create_directory_all("/data".as_ref()).unwrap();
    system.sync_directory("/".as_ref()).unwrap();
    system
}

/// Every `.log` file consists of whole batches.
fn check_files(system: &MemoryFileSystem, context: &str) {
    for name in names(system).into_iter().filter(|name| name.ends_with(".log")) {
        let bytes = system.read(format!("/data/t-0/{name}").as_ref()).unwrap();
        let whole: usize = Batches::new(&bytes).flatten().map(|batch| batch.bytes().len()).sum();
        assert_eq!(whole, bytes.len(), "{context}: {name}");
    }
}

fn check(system: &MemoryFileSystem, recovery_point: Offset, clean: bool, synced: i64, context: &str) -> Log {
    let (mut log, _) = reopen(system, &config(), recovery_point, clean);
    check_files(system, context);
    assert!(log.end_offset() >= Offset(synced), "{context}: {}", log.end_offset());
    let start = log.start_offset();
    let offsets: Vec<i64> = read_all(&mut log, start).iter().map(|(at, _)| *at).collect();
    let expected: Vec<i64> = (start.0..log.end_offset().0).collect();
    assert_eq!(offsets, expected, "{context}");
    log
}

/// Fails a write half-way, which leaves some of its bytes after the log's end.
fn fail_a_write(system: &MemoryFileSystem, log: &mut Log, fault: Fault) {
    system.plan_fault(0, fault);
    let bytes = batch(&["a value that is lost half-way ......................................."], 0);
    let context = AppendContext { now_ms: 0, api_version: 13 };
    log.append_as_leader(&bytes, EPOCH, &context).unwrap_err();
}

#[test]
fn an_undone_deletion_leaves_no_torn_segment() {
    for seed in 0..SEEDS {
        let system = system_with_directory(seed);
        let config = LogConfig { retention_ms: 10, ..config() };
        let mut log = create(&system, &config);
        log.flush(0).unwrap();
        for time in 0..4 {
            append_records(&mut log, 2, time);
        }
        let deleted = log.apply_retention(1000, log.end_offset()).unwrap().deleted_segments;
        assert_eq!((deleted, log.start_offset()), (1, Offset(8)));
        // Use the recovery point from after the deletion, as if it had been checkpointed before any flush synced the
        // deletion.
        let recovery_point = log.recovery_point();
        system.crash();
        check(&system, recovery_point, false, 0, &format!("seed {seed}"));
    }
}

#[test]
fn a_lasting_deletion_keeps_the_producers() {
    let system = system_with_directory(1);
    let config = LogConfig { retention_ms: 10, ..config() };
    let mut log = create(&system, &config);
    append(&mut log, &batch_with(&["x", "y"], 0, Some((7, 0, 0, false)), records::Compression::NONE));
    let recovery_point = log.recovery_point();
    assert!(log.apply_retention(1000, log.end_offset()).unwrap().awaits_flush);
    log.flush(1000).unwrap();
    log.apply_retention(1000, log.end_offset()).unwrap();
    system.kill();
    let (mut log, _) = reopen(&system, &config, recovery_point, false);
    assert_eq!((log.start_offset(), log.end_offset()), (Offset(2), Offset(2)));
    // The producer's next batch continues its sequence.
    append(&mut log, &batch_with(&["z"], 0, Some((7, 0, 2, false)), records::Compression::NONE));
}

#[test]
fn an_undone_truncation_before_a_roll_leaves_no_surplus_bytes() {
    for (seed, fault) in (0..SEEDS).flat_map(|seed| [(seed, Fault::Torn), (seed, Fault::Full)]) {
        let context = format!("{fault:?} seed {seed}");
        let system = system_with_directory(seed);
        let mut log = create(&system, &config());
        let values = 1 + seed as usize % 5;
        append_records(&mut log, values, 0);
        let plan = log.checkpoint_plan(0).unwrap();
        plan.run(&system).unwrap();
        log.flushed(plan.to);
        fail_a_write(&system, &mut log, fault);
        log.roll(0).unwrap();
        append_records(&mut log, 1, 0);
        let (synced, recovery_point) = (values as i64, log.recovery_point());
        assert_eq!(recovery_point, Offset(synced));
        match seed % 3 {
            0 => {}
            // The process is killed before the power fails, and the next process flushes the records that it finds.
            1 => {
                system.kill();
                let mut log = check(&system, recovery_point, false, synced + 1, &context);
                log.flush(0).unwrap();
                append_records(&mut log, 1, 0);
                let (end, recovery_point) = (log.flushed_offset().0, log.recovery_point());
                system.crash();
                check(&system, recovery_point, false, end, &context);
                continue;
            }
            // A flush was planned but not run before the log is closed, and the shutdown is clean.
            _ => {
                let _not_run = log.flush_plan(0).unwrap();
                log.close(0).unwrap();
                let end = log.end_offset();
                system.crash();
                check(&system, end, true, end.0, &context);
                continue;
            }
        }
        system.crash();
        check(&system, recovery_point, false, synced, &context);
    }
}

/// After a restart from a clean shutdown, the next roll rewrites the last index entries of the old segment. A power
/// failure at that point must not lose them.
#[test]
fn records_are_found_by_time_after_a_clean_start_a_roll_and_a_power_failure() {
    for seed in 0..SEEDS {
        let system = system_with_directory(seed);
        let mut log = create(&system, &config());
        for time in 1..8 {
            append_records(&mut log, 1, time);
        }
        log.close(0).unwrap();
        let end = log.end_offset();
        system.crash();
        let (mut log, _) = reopen(&system, &config(), end, true);
        log.roll(0).unwrap();
        append_records(&mut log, 1, 9);
        system.crash();
        let mut log = check(&system, end, false, end.0, &format!("seed {seed}"));
        let found = log.offset_for_timestamp(7).unwrap().map(|found| found.offset);
        assert_eq!(found, Some(Offset(6)), "seed {seed}");
    }
}

/// The disk is full at a roll and at the next flush, so a later flush creates the index files of the old segment. A power
/// failure then must not lose them.
#[test]
fn records_are_found_by_time_after_a_full_disk_and_a_power_failure() {
    for seed in 0..SEEDS {
        let system = system_with_directory(seed);
        let mut log = create(&system, &config());
        for time in 1..8 {
            append_records(&mut log, 1, time);
        }
        system.set_capacity(system.used() + seed % 100);
        log.roll(0).unwrap();
        log.flush(0).unwrap();
        system.set_capacity(u64::MAX);
        log.flush(0).unwrap();
        let recovery_point = log.recovery_point();
        system.crash();
        let mut log = check(&system, recovery_point, false, 7, &format!("seed {seed}"));
        for time in 1..8 {
            let found = log.offset_for_timestamp(time).unwrap().map(|found| found.offset);
            assert_eq!(found, Some(Offset(time - 1)), "seed {seed}");
        }
    }
}

/// The disk is full when a transaction is aborted, so the transaction index is only created by a later flush. A power
/// failure after that flush must not lose the index, or read_committed consumers would receive aborted records.
#[test]
fn aborted_transactions_survive_a_full_disk_and_a_power_failure() {
    let system = system_with_directory(0);
    let config = LogConfig { segment_bytes: 10_000, ..config() };
    let mut log = create(&system, &config);
    for time in 0..20 {
        append_records(&mut log, 1, time);
    }
    let plan = log.checkpoint_plan(0).unwrap();
    plan.run(&system).unwrap();
    log.flushed(plan.to);
    append(&mut log, &batch_with(&["x"], 20, Some((1, 0, 0, true)), records::Compression::NONE));
    system.set_capacity(system.used() + 100);
    let marker = Marker {
        producer_id: ProducerId(1),
        producer_epoch: ProducerEpoch(0),
        coordinator_epoch: 0,
        commit: false,
        raises_epoch: false,
    };
    log.append_marker(&marker, EPOCH, 0).unwrap();
    log.roll(0).unwrap();
    log.flush(0).unwrap();
    system.set_capacity(u64::MAX);
    log.flush(0).unwrap();
    let recovery_point = log.recovery_point();
    assert_eq!(recovery_point, Offset(22));
    system.crash_keeping_nothing();
    let (mut log, _) = reopen(&system, &config, recovery_point, false);
    assert_eq!(log.aborted_transactions(Offset(0), Offset(22)).unwrap().len(), 1);
}

/// The leader's log has gaps, so the follower's log has them too. When the process is killed, the batches after the
/// gaps stay.
#[test]
fn a_follower_keeps_batches_after_a_gap() {
    let system = system_with_directory(1);
    let mut log = create(&system, &config());
    let mut bytes = batch(&[&"v".repeat(400)], 0);
    for base in [0i64, 1, 7, 8, 20] {
        bytes[..8].copy_from_slice(&base.to_be_bytes());
        log.append_as_follower(&bytes, LeaderEpoch(0), 0).unwrap();
    }
    assert_eq!((log.segment_count(), log.end_offset()), (3, Offset(21)));
    for recovery_point in [0, 1, 2, 8, 21] {
        system.kill();
        let (mut log, opened) = reopen(&system, &config(), Offset(recovery_point), false);
        let offsets: Vec<i64> = read_all(&mut log, Offset(0)).iter().map(|(at, _)| *at).collect();
        assert_eq!(offsets, [0, 1, 7, 8, 20], "{recovery_point}");
        assert_eq!((opened.truncated_bytes, opened.removed_segments), (0, 0), "{recovery_point}");
    }
}

/// Recovery must keep a gap between segments that were synced long ago, for example by another program.
#[test]
fn a_gap_below_the_recovery_point_stays() {
    let system = system_with_directory(1);
    let mut log = create(&system, &config());
    append_records(&mut log, 2, 0);
    log.close(0).unwrap();
    let mut bytes = system.read("/data/t-0/00000000000000000000.log".as_ref()).unwrap();
    bytes[..8].copy_from_slice(&5i64.to_be_bytes());
    let directory = std::path::Path::new("/data/t-0");
    for (name, content) in [("log", bytes), ("index", vec![]), ("timeindex", vec![])] {
        let path = directory.join(format!("00000000000000000005.{name}"));
        system.write_atomically(&path, &content).unwrap();
    }
    for recovery_point in [5, 6, 7] {
        let (mut log, opened) = reopen(&system, &config(), Offset(recovery_point), false);
        assert_eq!((log.end_offset(), opened.removed_segments), (Offset(7), 0), "{recovery_point}");
        assert_eq!(read_all(&mut log, Offset(0)).len(), 4);
        system.kill();
    }
}

/// A flush fails and the process exits, but the machine keeps running, so the restarted process finds all records in
/// the page cache. Once that process has flushed them, they must survive a crash, even though the kernel had already
/// marked their pages as clean.
#[test]
fn records_of_a_failed_flush_survive_after_the_next_process_has_flushed() {
    for seed in 0..SEEDS {
        let context = format!("seed {seed}");
        let system = system_with_directory(seed);
        let mut log = create(&system, &config());
        let values = 1 + seed as usize % 7;
        append_records(&mut log, values, 0);
        log.flush(0).unwrap();
        append_records(&mut log, 1 + seed as usize % 5, 0);
        let recovery_point = log.recovery_point();
        system.plan_fault(seed % 2, Fault::Error);
        let by_stop = seed % 3 == 0;
        let failed = if by_stop { log.close(0) } else { log.flush(0) };
        assert!(by_stop || seed % 2 == 1 || failed.is_err(), "{context}");
        let end = log.end_offset();
        system.kill();

        let mut log = check(&system, recovery_point, false, end.0, &context);
        log.flush(0).unwrap();
        append_records(&mut log, 1, 0);
        log.flush(0).unwrap();
        let (end, recovery_point) = (log.flushed_offset().0, log.recovery_point());
        system.crash_keeping_nothing();
        check(&system, recovery_point, false, end, &context);
    }
}

/// A power failure may undo a truncation but keep the leader epoch checkpoint that was written after it. The log must
/// not attribute the restored old records to the new leader's epoch.
#[test]
fn leader_epochs_are_those_of_the_records_after_an_undone_truncation() {
    let mut undone = 0;
    for seed in 0..SEEDS {
        let system = system_with_directory(seed);
        let mut log = create(&system, &config());
        append_records(&mut log, 2, 0);
        append_records(&mut log, 1, 0);
        log.flush(0).unwrap();
        log.truncate_to(Offset(2), 0).unwrap();
        let recovery_point = log.recovery_point();
        let context = AppendContext { now_ms: 0, api_version: 13 };
        log.append_as_leader(&batch(&["a", "b"], 0), LeaderEpoch(1), &context).unwrap();
        let _not_run = log.flush_plan(0).unwrap();
        system.crash();
        let log = check(&system, recovery_point, false, 2, &format!("seed {seed}"));
        let bytes = system.read("/data/t-0/00000000000000000000.log".as_ref()).unwrap();
        for batch in Batches::new(&bytes).flatten() {
            let epoch = log.epochs().epoch_of(batch.base_offset());
            assert_eq!(epoch, Some(batch.leader_epoch()), "seed {seed}: {}", batch.base_offset());
            undone += u64::from(batch.base_offset() == Offset(2) && batch.leader_epoch() == EPOCH);
        }
    }
    assert!(undone > 0);
}

#[test]
fn a_flush_of_the_previous_log_does_not_count_for_its_replacement() {
    let [mut previous, mut log] = [1, 2].map(|seed| create(&system_with_directory(seed), &config()));
    append_records(&mut previous, 2, 0);
    append_records(&mut log, 2, 0);
    let (late, own) = (previous.flush_plan(0).unwrap(), log.flush_plan(0).unwrap());
    log.flushed(late.to);
    assert_eq!(log.flushed_offset(), Offset(0));
    log.flushed(own.to);
    assert_eq!(log.flushed_offset(), Offset(2));
}

#[test]
fn a_denser_index_that_was_not_synced_hides_no_timestamp() {
    let sparse = LogConfig { index_interval_bytes: 4096, ..config() };
    for seed in 0..SEEDS {
        let system = system_with_directory(seed);
        let mut log = create(&system, &sparse);
        for time in [50, 10, 20, 30] {
            append_records(&mut log, 1, time);
        }
        let plan = log.checkpoint_plan(0).unwrap();
        plan.run(&system).unwrap();
        log.flushed(plan.to);
        let recovery_point = log.recovery_point();
        // A start drops the time index entry that only the checkpoint has added.
        system.kill();
        let (mut log, _) = reopen(&system, &sparse, recovery_point, false);
        append_records(&mut log, 1, 60);
        log.roll(0).unwrap();
        append_records(&mut log, 1, 70);
        log.flush(0).unwrap();
        system.kill();
        // This recovery adds index entries below the recovery point.
        reopen(&system, &config(), recovery_point, false);
        system.crash();
        let mut log = check(&system, recovery_point, false, 4, &format!("seed {seed}"));
        let found = log.offset_for_timestamp(40).unwrap();
        assert_eq!(found.map(|found| found.offset), Some(Offset(0)), "seed {seed}");
    }
}

#[test]
fn a_segment_that_recovery_has_removed_never_follows_newer_records() {
    for seed in 0..SEEDS {
        let system = system_with_directory(seed);
        let mut log = create(&system, &config());
        append(&mut log, &batch(&["lost"], 0));
        log.roll(0).unwrap();
        append(&mut log, &batch(&["removed"], 0));
        log.flush(0).unwrap();
        system.write_atomically("/data/t-0/00000000000000000000.log".as_ref(), b"").unwrap();
        remove_manifest(&system);
        let (mut log, opened) = reopen(&system, &config(), Offset(0), false);
        assert_eq!(opened.removed_segments, 1);
        append(&mut log, &batch(&["new"], 0));
        system.crash();
        let (mut log, _) = reopen(&system, &config(), Offset(0), false);
        let records = read_all(&mut log, Offset(0));
        assert!(records.iter().all(|(_, value)| value == "new"), "seed {seed}: {records:?}");
    }
}

#[test]
fn a_half_undone_truncation_leaves_no_gap_below_the_recovery_point() {
    for seed in 0..SEEDS {
        let system = system_with_directory(seed);
        let mut log = create(&system, &config());
        for _ in 0..3 {
            append_records(&mut log, 1, 0);
            append_records(&mut log, 1, 0);
            log.roll(0).unwrap();
        }
        log.flush(0).unwrap();
        let recovery_point = log.recovery_point();
        let kept = seed as i64 % 6;
        log.truncate_to(Offset(kept), 0).unwrap();
        system.crash();
        check(&system, recovery_point, false, kept, &format!("seed {seed}"));
    }
}

#[test]
fn an_interrupted_truncation_or_reset_leaves_no_gap() {
    type Change = fn(&mut Log, Offset) -> bool;
    let changes: [(&str, Change); 2] = [
        ("truncation", |log, offset| log.truncate_to(offset, 0).is_ok()),
        ("reset", |log, offset| log.truncate_fully_and_start_at(offset, 0).is_ok()),
    ];
    for (name, change) in changes {
        for seed in 0..SEEDS / 10 {
            // Below the first segment, at a segment's base, and inside a segment.
            let offset = Offset(9 + seed as i64 % 5);
            for call in 0.. {
                let system = system_with_directory(seed);
                let mut log = create(&system, &config());
                log.truncate_fully_and_start_at(Offset(10), 0).unwrap();
                for _ in 0..3 {
                    append_records(&mut log, 1, 0);
                    append_records(&mut log, 1, 0);
                    log.roll(0).unwrap();
                }
                log.flush(0).unwrap();
                let recovery_point = log.recovery_point();
                system.plan_fault(call, Fault::Halt);
                let is_done = change(&mut log, offset);
                system.crash();
                check(&system, recovery_point, false, 0, &format!("{name}, seed {seed}, call {call}"));
                if is_done {
                    break;
                }
            }
        }
    }
}

#[test]
fn a_half_undone_truncation_leaves_no_records_without_their_epoch() {
    for seed in 0..SEEDS {
        let system = system_with_directory(seed);
        let config = LogConfig { index_interval_bytes: 1, ..LogConfig::default() };
        let mut log = create(&system, &config);
        let context = AppendContext { now_ms: 0, api_version: 13 };
        let epochs = [1, 1, 2, 2, 2, 2].map(LeaderEpoch);
        for epoch in epochs {
            log.append_as_leader(&batch(&["x"], 0), epoch, &context).unwrap();
        }
        let plan = log.checkpoint_plan(0).unwrap();
        plan.run(&system).unwrap();
        log.flushed(plan.to);
        let recovery_point = log.recovery_point();
        log.truncate_to(Offset(2), 0).unwrap();
        let _not_run = log.flush_plan(0).unwrap();
        system.crash();
        let (log, _) = reopen(&system, &config, recovery_point, false);
        for (offset, epoch) in (0..log.end_offset().0).zip(epochs) {
            assert_eq!(log.epochs().epoch_of(Offset(offset)), Some(epoch), "seed {seed}, offset {offset}");
        }
    }
}

#[test]
fn a_clean_shutdown_syncs_a_truncation_whose_flush_never_ran() {
    let system = system_with_directory(1);
    let mut log = create(&system, &config());
    append_records(&mut log, 2, 0);
    append_records(&mut log, 2, 0);
    log.flush(0).unwrap();
    log.truncate_to(Offset(2), 0).unwrap();
    log.flush_plan(0).unwrap();
    log.close(0).unwrap();
    system.crash_keeping_nothing();
    let (log, _) = reopen(&system, &config(), Offset(2), true);
    assert_eq!(log.end_offset(), Offset(2));
}

#[test]
fn a_segment_that_ends_at_the_recovery_point_keeps_its_largest_timestamp() {
    let system = system_with_directory(1);
    let mut log = create(&system, &config());
    append(&mut log, &batch(&["a"], 10));
    append(&mut log, &batch(&["b"], 20));
    log.roll(0).unwrap();
    log.flush(0).unwrap();
    system.write_atomically("/data/t-0/00000000000000000000.timeindex".as_ref(), &time_entry(10, 0)).unwrap();
    for clean in [false, true] {
        let (mut log, _) = reopen(&system, &config(), Offset(2), clean);
        assert_eq!(log.segment_summaries().unwrap()[0].max_timestamp_ms, 20, "clean: {clean}");
        log.close(0).unwrap();
    }
}

#[test]
fn a_lost_time_index_does_not_make_a_segment_as_old_as_its_last_batches() {
    let system = system_with_directory(1);
    let mut log = create(&system, &config());
    for timestamp in [90, 10, 10, 10, 10, 10] {
        append(&mut log, &batch(&["a"], timestamp));
    }
    log.roll(0).unwrap();
    log.flush(0).unwrap();
    system.remove_file("/data/t-0/00000000000000000000.timeindex".as_ref()).unwrap();
    let (mut log, _) = reopen(&system, &config(), Offset(6), false);
    assert_eq!(log.segment_summaries().unwrap()[0].max_timestamp_ms, 90);
}

fn time_entry(timestamp: i64, relative_offset: u32) -> Vec<u8> {
    [&timestamp.to_be_bytes()[..], &relative_offset.to_be_bytes()].concat()
}

#[test]
fn a_first_segment_without_records_or_epochs_is_skipped_once_the_loss_is_certain() {
    let system = system_with_directory(1);
    // Recovery keeps the records after a gap in a compacted log.
    let compacted = LogConfig { compact: true, ..config() };
    let mut log = create(&system, &config());
    append(&mut log, &batch(&["lost"], 0));
    log.roll(0).unwrap();
    append(&mut log, &batch(&["kept"], 0));
    system.write_atomically("/data/t-0/00000000000000000000.log".as_ref(), b"").unwrap();
    let (mut log, _) = reopen(&system, &compacted, Offset(0), false);
    log.flush(0).unwrap();
    assert_eq!(log.start_after_lost_segment(Offset(2)), Offset(0));
    log.clear_uncertain_offset();
    assert_eq!(log.start_after_lost_segment(Offset(2)), Offset(1));
}

#[test]
fn the_first_flush_after_a_kill_syncs_the_topic_id() {
    let system = system_with_directory(1);
    let topic_id = Some(Uuid([7; 16]));
    let mut log = Log::create(options(&system, &config()), topic_id).unwrap();
    append_records(&mut log, 1, 0);
    system.kill();
    let (mut log, _) = reopen(&system, &config(), Offset(0), false);
    log.flush(0).unwrap();
    system.crash_keeping_nothing();
    let (log, _) = reopen(&system, &config(), Offset(0), false);
    assert_eq!(log.topic_id(), topic_id);
}

#[test]
fn a_torn_end_that_recovery_has_truncated_does_not_come_back() {
    let system = system_with_directory(1);
    let mut log = create(&system, &config());
    append_records(&mut log, 1, 0);
    log.close(0).unwrap();
    let path = "/data/t-0/00000000000000000000.log";
    let mut bytes = system.read(path.as_ref()).unwrap();
    bytes.extend_from_within(..70);
    system.write_atomically(path.as_ref(), &bytes).unwrap();
    let (mut log, opened) = reopen(&system, &config(), Offset(1), false);
    assert_eq!(opened.truncated_bytes, 70);
    // It takes two rolls, because recovery also repairs the segment that ends at the recovery point.
    log.roll(0).unwrap();
    append_records(&mut log, 1, 0);
    log.roll(0).unwrap();
    log.flush(0).unwrap();
    system.crash_keeping_nothing();
    check(&system, log.recovery_point(), false, 2, "after the second crash");
}

#[test]
fn a_copy_that_keeps_its_first_segment_keeps_the_producers_of_deleted_records() {
    let mut original = create(&system_with_directory(1), &config());
    append(&mut original, &batch_with(&["x"], 0, Some((7, 0, 0, false)), records::Compression::NONE));
    original.delete_records(Offset(1), Offset(1)).unwrap();
    let system = system_with_directory(2);
    let mut copy = create(&system, &config());
    copy.flush(0).unwrap();
    copy.reset_as_copy(&original, Offset(1), 0).unwrap();
    // The names of new files can reach the disk before their content.
    system.sync_directory(copy.directory()).unwrap();
    system.crash_keeping_nothing();
    let (copy, _) = reopen(&system, &config(), Offset(0), false);
    assert_eq!(copy.start_offset(), Offset(1));
    assert!(copy.producers().get(ProducerId(7)).is_some());
}
