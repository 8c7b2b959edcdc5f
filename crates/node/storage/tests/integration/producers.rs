//! Idempotent and transactional producers: retries, sequences, epochs, markers, snapshots.

use platform::FileSystem;
use platform::memory::Fault;
use records::Compression;
use storage::{
    AppendContext, Appended, DirectoryKind, Log, LogConfig, LogDirectory, Marker, partition_directory,
};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use crate::support::*;

const CONTEXT: AppendContext = AppendContext { now_ms: 0, api_version: 13 };

/// Appends `count` records. Returns the base offset and whether it was a duplicate, or Kafka's error code.
fn send(log: &mut Log, producer: Producer, count: usize) -> Result<(i64, bool), i16> {
    let bytes = batch_with(&vec!["v"; count], 77, Some(producer), Compression::NONE);
    match log.append_as_leader(&bytes, EPOCH, &CONTEXT) {
        Ok(Appended { base_offset, duplicate, .. }) => Ok((base_offset.0, duplicate)),
        Err(error) => Err(error.error_code().code()),
    }
}

fn end(log: &mut Log, id: i64, epoch: i16, coordinator_epoch: i32, commit: bool) -> Result<i64, i16> {
    let marker = Marker {
        producer_id: ProducerId(id),
        producer_epoch: ProducerEpoch(epoch),
        coordinator_epoch,
        commit,
        raises_epoch: false,
    };
    log.append_marker(&marker, EPOCH, 0).map(|a| a.base_offset.0).map_err(|error| error.error_code().code())
}

#[test]
fn a_read_looks_only_at_the_aborted_transactions_near_it() {
    let system = system();
    let mut log = create(&system, &LogConfig::default());
    for sequence in 0..5000 {
        send(&mut log, (1, 0, sequence, true), 1).unwrap();
        end(&mut log, 1, 0, 0, false).unwrap();
        log.on_high_watermark(log.end_offset());
    }
    let pair_bytes = log.size() / 5000;
    for (from, count) in [(0, 1), (2000, 128), (2000, 129), (2000, 500), (9990, 5)] {
        system.start_trace();
        let aborted = log.aborted_in_read(Offset(from), count * pair_bytes, log.end_offset()).unwrap();
        let expected = (from..).step_by(2).take(count as usize);
        assert!(aborted.iter().map(|one| one.first_offset.0).eq(expected), "{from}, {count}");
        let calls = system.take_trace();
        let of_index = calls.iter().filter(|call| call.path.extension().is_some_and(|it| it == "txnindex"));
        let bytes: u64 = of_index.map(|call| call.size).sum();
        assert!((1..1000 * 34).contains(&bytes), "{from}, {count}: {bytes} bytes");
    }
}

#[test]
fn sequences() {
    let system = system();
    let mut log = create(&system, &LogConfig::default());
    // A producer that the log does not know may begin with any sequence number, because its state may have expired.
    for (row, (producer, count, expected)) in [
        ((1, 0, 40, false), 2, Ok((0, false))),
        ((1, 0, 42, false), 1, Ok((2, false))),
        ((1, 0, 42, false), 1, Ok((2, true))),
        ((1, 0, 40, false), 2, Ok((0, true))),
        ((1, 0, 40, false), 1, Err(45)),
        ((1, 0, 44, false), 1, Err(45)),
        ((1, 0, 43, false), 1, Ok((3, false))),
        ((1, 0, 44, false), 1, Ok((4, false))),
        ((1, 0, 45, false), 1, Ok((5, false))),
        ((1, 0, 46, false), 1, Ok((6, false))),
        // Only the last five of the six batches are remembered. A retry of the first batch is still recognized as a
        // duplicate, but its offset is unknown.
        ((1, 0, 40, false), 2, Err(46)),
        ((1, 0, 42, false), 1, Ok((2, true))),
        ((1, 0, 41, false), 1, Err(46)),
        // A retry is refused if its sequence numbers were never sent, or if its length differs from that of the
        // original batch.
        ((1, 0, 39, false), 2, Err(45)),
        ((1, 0, 41, false), 2, Err(45)),
        ((1, 0, 43, false), 2, Err(45)),
        ((1, 1, 47, false), 1, Err(45)),
        ((1, 1, 0, false), 1, Ok((7, false))),
        ((1, 0, 46, false), 1, Err(47)),
        ((1, 1, 0, false), 1, Ok((7, true))),
        ((2, 0, i32::MAX, false), 1, Ok((8, false))),
        ((2, 0, 0, false), 1, Ok((9, false))),
        ((2, 0, i32::MAX, false), 1, Ok((8, true))),
        // Sequence numbers wrap within a batch.
        ((3, 0, i32::MAX - 1, false), 4, Ok((10, false))),
        ((3, 0, i32::MAX - 1, false), 4, Ok((10, true))),
        ((3, 0, 2, false), 1, Ok((14, false))),
    ]
    .into_iter()
    .enumerate()
    {
        assert_eq!(send(&mut log, producer, count), expected, "row {row}");
    }
}

/// A log can lose a producer's state. After that, it must not report retries of batches from before the loss as
/// duplicates.
#[test]
fn an_old_duplicate_is_only_reported_if_the_log_is_known_to_have_had_it() {
    let system = system();
    let mut log = create(&system, &LogConfig { producer_id_expiration_ms: 100, ..config() });
    let send_each = |log: &mut Log, sequences: std::ops::Range<i32>| {
        for sequence in sequences {
            send(log, (1, 0, sequence, false), 1).unwrap();
        }
    };
    send_each(&mut log, 0..20);
    assert_eq!(send(&mut log, (1, 0, 0, false), 1), Err(46));
    // Batches are truncated and then appended again, as after a change of leader. The log recognizes them as before.
    log.truncate_to(Offset(12), 0).unwrap();
    assert_eq!(send(&mut log, (1, 0, 13, false), 1), Err(45));
    send_each(&mut log, 12..20);
    assert_eq!(send(&mut log, (1, 0, 13, false), 1), Err(46));
    log.close(0).unwrap();
    drop(log);
    // The snapshot has only the producer's last batch, so older retries are not recognized.
    let (mut log, _) = reopen(&system, &config(), Offset(20), true);
    assert_eq!(send(&mut log, (1, 0, 13, false), 1), Err(45));
    send_each(&mut log, 20..26);
    assert_eq!(send(&mut log, (1, 0, 18, false), 1), Err(45));
    assert_eq!(send(&mut log, (1, 0, 19, false), 1), Err(46));
    assert_eq!(send(&mut log, (1, 0, 19, false), 2), Err(46));
    // The producer starts again after a gap in its sequence numbers.
    log.expire_producers(i64::MAX);
    send_each(&mut log, 30..37);
    assert_eq!(send(&mut log, (1, 0, 25, false), 1), Err(45));
    assert_eq!(send(&mut log, (1, 0, 30, false), 1), Err(46));
    // Sequence numbers wrap to 0.
    assert_eq!(send(&mut log, (2, 0, i32::MAX - 3, false), 2), Ok((33, false)));
    for sequence in [i32::MAX - 1, i32::MAX, 0, 1, 2, 3] {
        send(&mut log, (2, 0, sequence, false), 1).unwrap();
    }
    assert_eq!(send(&mut log, (2, 0, i32::MAX - 3, false), 2), Err(46));
    assert_eq!(send(&mut log, (2, 0, i32::MAX - 1, false), 1), Err(46));
    assert_eq!(send(&mut log, (2, 0, i32::MAX - 4, false), 1), Err(45));
}

#[test]
fn producers_are_restored_from_snapshots_and_by_replay() {
    for (clean, lose_snapshots) in [(true, false), (false, false), (true, true), (false, true)] {
        let system = system();
        let mut log = create(&system, &config());
        for sequence in 0..20 {
            send(&mut log, (1, 0, sequence, false), 1).unwrap();
            send(&mut log, (2, 3, 2 * sequence, false), 2).unwrap();
        }
        if clean {
            log.close(0).unwrap();
        }
        drop(log);
        if lose_snapshots {
            let all = names(&system);
            let snapshots: Vec<_> = all.iter().filter(|name| name.ends_with(".snapshot")).collect();
            assert!(!snapshots.is_empty());
            // Corrupt the snapshots instead of removing them. After a clean shutdown, a log without any snapshot is
            // assumed to have no producers.
            for name in snapshots {
                let path = std::path::PathBuf::from(format!("/data/t-0/{name}"));
                platform::FileSystem::open(&system, &path, platform::OpenMode::ReadWrite)
                    .unwrap()
                    .set_size(9)
                    .unwrap();
            }
        }
        let (mut log, _) = reopen(&system, &config(), Offset(0), clean);
        assert_eq!(send(&mut log, (1, 0, 19, false), 1), Ok((57, true)), "{clean} {lose_snapshots}");
        assert_eq!(send(&mut log, (1, 0, 20, false), 1), Ok((60, false)));
        assert_eq!(send(&mut log, (2, 3, 41, false), 2), Err(45));
        assert_eq!(send(&mut log, (2, 3, 40, false), 2), Ok((61, false)));
    }
}

#[test]
fn idle_producers_expire() {
    let system = system();
    let mut log = create(&system, &LogConfig { producer_id_expiration_ms: 100, ..LogConfig::default() });
    send(&mut log, (1, 0, 5, false), 1).unwrap();
    send(&mut log, (2, 0, 5, true), 1).unwrap();
    log.expire_producers(176);
    assert_eq!(send(&mut log, (1, 0, 9, false), 1), Err(45));
    log.expire_producers(177);
    assert_eq!(send(&mut log, (1, 0, 9, false), 1), Ok((2, false)));
    // A producer with an open transaction never expires.
    assert_eq!(send(&mut log, (2, 0, 9, true), 1), Err(45));
}

#[test]
fn transactions() {
    let system = system();
    let config = config();
    let mut log = create(&system, &config);
    let stable = |log: &Log, high_watermark| log.last_stable_offset(Offset(high_watermark)).0;
    assert_eq!(send(&mut log, (1, 0, 0, true), 2), Ok((0, false)));
    assert_eq!(send(&mut log, (2, 0, 0, true), 1), Ok((2, false)));
    assert_eq!(send(&mut log, (1, 0, 2, false), 1), Err(48));
    assert_eq!(stable(&log, 3), 0);
    assert_eq!(end(&mut log, 1, 0, 5, true), Ok(3));
    // The transaction has ended, but its marker is not below the high watermark.
    assert_eq!(stable(&log, 3), 0);
    log.on_high_watermark(Offset(3));
    assert_eq!(stable(&log, 3), 0);
    log.on_high_watermark(Offset(4));
    assert_eq!(stable(&log, 4), 2);
    assert_eq!(end(&mut log, 2, 0, 4, false), Ok(4));
    assert_eq!(end(&mut log, 1, 0, 4, false), Err(52));
    assert_eq!(end(&mut log, 1, -1, 9, false), Err(47));
    log.on_high_watermark(Offset(5));
    assert_eq!((log.first_unstable_offset(), stable(&log, 5)), (None, 5));
    // A marker is appended even if its producer has no open transaction. It then changes nothing.
    assert_eq!(end(&mut log, 7, 0, 0, false), Ok(5));
    assert_eq!(log.first_unstable_offset(), None);

    // Overlapping transactions over several segments.
    for turn in 0..10i32 {
        send(&mut log, (1, 0, 2 + turn, true), 1).unwrap();
        send(&mut log, (2, 0, 1 + turn, true), 1).unwrap();
        end(&mut log, 2, 0, 4, turn % 2 == 0).unwrap();
    }
    end(&mut log, 1, 0, 9, false).unwrap();
    assert!(log.segment_count() > 2);
    let aborted = |log: &mut Log, from, to| {
        let found = log.aborted_transactions(Offset(from), Offset(to)).unwrap();
        found.into_iter().map(|a| (a.producer_id.0, a.first_offset.0, a.last_offset.0)).collect::<Vec<_>>()
    };
    let all = vec![(2, 2, 4), (1, 6, 36), (2, 10, 11), (2, 16, 17), (2, 22, 23), (2, 28, 29), (2, 34, 35)];
    for reopened in [false, true] {
        if reopened {
            drop(log);
            log = reopen(&system, &config, Offset(0), false).0;
        }
        assert_eq!(aborted(&mut log, 0, 37), all);
        assert_eq!(aborted(&mut log, 5, 7), [(1, 6, 36)]);
        assert_eq!(aborted(&mut log, 12, 17), [(1, 6, 36), (2, 16, 17)]);
        assert_eq!(aborted(&mut log, 0, 2), []);
        assert_eq!(aborted(&mut log, 37, 99), []);
    }
    // A truncation removes the marker of producer 1, so its transaction is open again.
    log.truncate_to(Offset(24), 0).unwrap();
    log.on_high_watermark(Offset(24));
    assert_eq!(log.first_unstable_offset(), Some(Offset(6)));
    assert_eq!(aborted(&mut log, 0, 37), [(2, 2, 4), (2, 10, 11), (2, 16, 17), (2, 22, 23)]);
}

/// The abort of a transaction is truncated away, and the transaction is then committed. Its records must not be skipped
/// as aborted.
#[test]
fn a_truncated_transaction_index_stays_truncated_after_a_power_failure() {
    for earlier_aborted in [0, 1] {
        let system = system();
        system.create_directory_all("/data".as_ref()).unwrap();
        system.sync_directory("/".as_ref()).unwrap();
        let config = LogConfig::default();
        let mut log = create(&system, &config);
        let checkpoint = |log: &mut Log| {
            let plan = log.checkpoint_plan(0).unwrap();
            plan.run(&system).unwrap();
            log.flushed(plan.to);
        };
        for _ in 0..earlier_aborted {
            send(&mut log, (1, 0, 0, true), 1).unwrap();
            end(&mut log, 1, 0, 0, false).unwrap();
        }
        send(&mut log, (2, 0, 0, true), 1).unwrap();
        let marker = end(&mut log, 2, 0, 0, false).unwrap();
        checkpoint(&mut log);
        log.truncate_to(Offset(marker), 0).unwrap();
        assert_eq!(end(&mut log, 2, 0, 0, true), Ok(marker));
        checkpoint(&mut log);
        let recovery_point = log.recovery_point();
        system.crash_keeping_nothing();
        let mut log = reopen(&system, &config, recovery_point, false).0;
        assert_eq!(log.end_offset(), Offset(marker + 1));
        assert_eq!(log.aborted_transactions(Offset(0), Offset(99)).unwrap().len(), earlier_aborted);
    }
}

/// The power fails before the lowered recovery point is checkpointed.
#[test]
fn the_transaction_index_matches_the_log_after_a_half_undone_truncation() {
    let mut mismatches = std::collections::BTreeSet::new();
    for seed in 0..300 {
        let system = platform::MemoryFileSystem::new(seed);
        system.create_directory_all("/data".as_ref()).unwrap();
        system.sync_directory("/".as_ref()).unwrap();
        let config = LogConfig::default();
        let mut log = create(&system, &config);
        for producer in 1..=3 {
            if producer == 3 && seed % 2 == 0 {
                log.roll(0).unwrap();
            }
            send(&mut log, (producer, 0, 0, true), 1).unwrap();
            end(&mut log, producer, 0, 0, false).unwrap();
        }
        let plan = log.checkpoint_plan(0).unwrap();
        plan.run(&system).unwrap();
        log.flushed(plan.to);
        let recovery_point = log.recovery_point();
        log.truncate_to(Offset(seed as i64 / 2 % 6), 0).unwrap();
        system.crash();
        let mut log = reopen(&system, &config, recovery_point, false).0;
        let markers = log.end_offset().0 / 2;
        let aborts = log.aborted_transactions(Offset(0), Offset(99)).unwrap().len() as i64;
        if aborts != markers {
            mismatches.insert((markers, aborts));
        }
    }
    assert!(mismatches.is_empty(), "markers in the log and aborts in the index: {mismatches:?}");
}

/// With transaction.version 2, the producer epoch is bumped for each transaction. A delayed marker of the previous
/// transaction therefore has the same epoch as the transaction that is now open.
#[test]
fn a_late_marker_does_not_end_the_next_transaction() {
    let system = system();
    let mut log = create(&system, &LogConfig::default());
    let send_marker = |log: &mut Log, epoch| {
        let marker = Marker {
            producer_id: ProducerId(1),
            producer_epoch: ProducerEpoch(epoch),
            coordinator_epoch: 3,
            commit: false,
            raises_epoch: true,
        };
        log.append_marker(&marker, EPOCH, 0)
            .map(|a| a.base_offset.0)
            .map_err(|error| error.error_code().code())
    };
    send(&mut log, (1, 0, 0, true), 1).unwrap();
    assert_eq!(send_marker(&mut log, 0), Err(47));
    assert_eq!(send_marker(&mut log, 1), Ok(1));
    // The same marker again, without an open transaction, is a retry.
    assert_eq!(send_marker(&mut log, 1), Ok(2));
    send(&mut log, (1, 1, 0, true), 1).unwrap();
    assert_eq!(send_marker(&mut log, 1), Err(47));
    assert_eq!(log.open_transactions().collect::<Vec<_>>(), [(ProducerId(1), Offset(3))]);
    assert_eq!(send_marker(&mut log, 2), Ok(4));
    assert_eq!(log.open_transactions().count(), 0);
}

#[test]
fn a_transaction_with_a_deleted_beginning_begins_at_the_log_start() {
    let system = system();
    let mut log = create(&system, &LogConfig::default());
    send(&mut log, (1, 0, 0, true), 2).unwrap();
    send(&mut log, (2, 0, 0, false), 2).unwrap();
    log.delete_records(Offset(3), Offset(4)).unwrap();
    assert_eq!(log.last_stable_offset(Offset(4)), Offset(3));
}

#[test]
fn a_log_directory_is_created_closed_and_opened_again() {
    use std::sync::Arc;
    let system: Arc<dyn platform::FileSystem> = Arc::new(system());
    let root = std::path::Path::new("/logs");
    let mut directory = LogDirectory::open(Arc::clone(&system), root).unwrap();
    assert!(LogDirectory::open(Arc::clone(&system), root).is_err());
    assert_eq!(directory.meta(), None);
    let id = types::Uuid([7; 16]);
    let meta =
        storage::MetaProperties { cluster_id: "c".into(), node_id: types::NodeId(1), directory_id: Some(id) };
    directory.write_meta(meta).unwrap();
    let config = Arc::new(config());
    let partition = |topic: &str| types::TopicPartition { topic: Arc::from(topic), partition: 3 };
    let (a, b) = (partition("a"), partition("b"));
    let mut first = directory.create_log(&a, Some(types::Uuid([9; 16])), Arc::clone(&config), 0).unwrap();
    let second = directory.create_log(&b, None, Arc::clone(&config), 0).unwrap();
    append_records(&mut first, 5, 0);
    first.append_trusted(&batch(&["x"], 0), LeaderEpoch(1), 0).unwrap();
    first.close(0).unwrap();
    let entry = |offset| [storage::PartitionOffset { partition: a.clone(), offset: Offset(offset) }];
    directory.write_recovery_points(&entry(6)).unwrap();
    directory.write_start_offsets(&entry(2)).unwrap();
    directory.write_high_watermarks(&entry(5)).unwrap();
    let unique = types::Uuid([0xcd; 16]);
    let gone = directory.rename_partition(second, DirectoryKind::Delete, unique).unwrap();
    assert_eq!(gone, root.join(partition_directory(&b, DirectoryKind::Delete, unique)));
    directory.write_clean_shutdown(12).unwrap();
    drop(directory);

    let directory = LogDirectory::open(Arc::clone(&system), root).unwrap();
    assert_eq!(directory.id(), id);
    assert_eq!(directory.take_clean_shutdown().unwrap().map(|stop| stop.broker_epoch), Some(12));
    assert_eq!(directory.take_clean_shutdown().unwrap(), None);
    let partitions = directory.partitions().unwrap();
    let found: Vec<_> = partitions.iter().map(|p| (p.partition.clone(), p.kind, p.topic_id)).collect();
    let current = (a.clone(), DirectoryKind::Current, Some(types::Uuid([9; 16])));
    assert_eq!(found, [current, (b, DirectoryKind::Delete, None)]);
    assert_eq!(directory.remove_directory(&gone).unwrap(), storage::Removal::Done);
    let points = directory.read_checkpoints().unwrap();
    assert_eq!((points.high_watermarks[&a], points.unreadable.len()), (Offset(5), 0));
    let (log, _) = directory.open_log(&partitions[0], config, &points, true, 0).unwrap();
    assert_eq!(
        (log.start_offset(), log.end_offset(), log.recovery_point()),
        (Offset(2), Offset(6), Offset(6))
    );
    assert_eq!(log.topic_id(), Some(types::Uuid([9; 16])));
}

/// A replica moves to another log directory after retention has deleted the records of a producer.
#[test]
fn a_copy_has_the_producers_of_deleted_records() {
    let (system, elsewhere) = (system(), system());
    let mut log = create(&system, &config());
    for sequence in 0..3 {
        send(&mut log, (1, 0, sequence, false), 1).unwrap();
    }
    log.roll(0).unwrap();
    send(&mut log, (2, 0, 0, false), 1).unwrap();
    log.delete_records(Offset(2), Offset(4)).unwrap();

    let mut copy = create(&elsewhere, &config());
    copy.reset_as_copy(&log, Offset(2), 0).unwrap();
    while copy.end_offset() < log.end_offset() {
        let read = log.read(copy.end_offset(), u64::MAX, log.end_offset(), true).unwrap();
        copy.append_as_follower(&read.slice.unwrap().read().unwrap(), EPOCH, 0).unwrap();
    }
    for reopened in [false, true] {
        if reopened {
            drop(copy);
            copy = reopen(&elsewhere, &config(), Offset(0), false).0;
        }
        assert_eq!(copy.start_offset(), Offset(2));
        assert_eq!(send(&mut copy, (1, 0, 2, false), 1), Ok((2, true)), "{reopened}");
        assert_eq!(send(&mut copy, (2, 0, 0, false), 1), Ok((3, true)), "{reopened}");
        // A snapshot has only the last batch of a producer.
        let first = if reopened { Err(45) } else { Ok((0, true)) };
        assert_eq!(send(&mut copy, (1, 0, 0, false), 1), first);
    }
}

/// After the first crash, recovery can still read the producer's records. By the time of the second crash they have
/// been deleted, so the producer's state can only come from a snapshot.
#[test]
fn a_producer_of_deleted_records_survives_two_crashes() {
    let system = system();
    let mut log = create(&system, &config());
    send(&mut log, (1, 0, 0, false), 1).unwrap();
    log.roll(0).unwrap();
    send(&mut log, (2, 0, 0, false), 1).unwrap();
    drop(log);
    let (mut log, _) = reopen(&system, &config(), Offset(0), false);
    log.delete_records(Offset(1), Offset(2)).unwrap();
    log.flush(0).unwrap();
    assert_eq!(log.apply_retention(0, Offset(2)).unwrap().deleted_segments, 1);
    drop(log);
    let (mut log, _) = reopen(&system, &config(), Offset(0), false);
    assert_eq!(log.start_offset(), Offset(1));
    assert_eq!(send(&mut log, (1, 0, 0, false), 1), Ok((0, true)));
}

/// The abort marker is already in the log when writing the index fails. Without the index entry, read_committed
/// consumers would receive aborted records.
#[test]
fn an_aborted_transaction_is_kept_if_its_index_cannot_be_written() {
    let out_of_files = |system: &platform::MemoryFileSystem| system.set_open_files_max(system.open_files());
    let full = |system: &platform::MemoryFileSystem| system.set_capacity(system.used() + 100);
    for (row, exhaust) in [&out_of_files as &dyn Fn(&_), &full].into_iter().enumerate() {
        for restart in ["none", "killed", "closed"] {
            let system = system();
            let mut log = create(&system, &LogConfig::default());
            send(&mut log, (1, 0, 0, true), 2).unwrap();
            exhaust(&system);
            end(&mut log, 1, 0, 0, false).unwrap();
            let aborted = |log: &mut Log| {
                let found = log.aborted_transactions(Offset(0), log.end_offset()).unwrap();
                found.iter().map(|one| (one.first_offset.0, one.last_offset.0)).collect::<Vec<_>>()
            };
            system.set_open_files_max(usize::MAX);
            assert_eq!(aborted(&mut log), [(0, 2)], "row {row}");
            system.set_capacity(u64::MAX);
            send(&mut log, (1, 0, 2, true), 1).unwrap();
            end(&mut log, 1, 0, 0, false).unwrap();
            match restart {
                "killed" => {
                    log.flush(0).unwrap();
                    system.kill();
                }
                "closed" => log.close(0).unwrap(),
                _ => {}
            }
            if restart != "none" {
                log = reopen(&system, &LogConfig::default(), Offset(0), restart == "closed").0;
            }
            assert_eq!(aborted(&mut log), [(0, 2), (3, 4)], "row {row}, {restart}");
        }
    }
}

#[test]
fn a_power_loss_after_retention_forgets_no_producer() {
    let config = LogConfig { retention_ms: 10, ..config() };
    let retried = batch_with(&["a"], 0, Some((5, 0, 0, false)), Compression::NONE);
    for (seed, flushes) in (0..50).zip([false, true].into_iter().cycle()) {
        let system = platform::MemoryFileSystem::new(seed);
        let mut log = create(&system, &config);
        append(&mut log, &retried);
        log.flush(0).unwrap();
        system.sync_everything("/".as_ref()).unwrap();
        log.apply_retention(100, Offset(1)).unwrap();
        if flushes {
            log.flush(100).unwrap();
            assert_eq!(log.apply_retention(100, Offset(1)).unwrap().deleted_segments, 1);
        }
        drop(log);
        system.crash();
        let (mut log, _) = reopen(&system, &config, Offset(0), false);
        assert!(append(&mut log, &retried).duplicate, "seed {seed}");
    }
}

#[test]
fn retention_on_a_full_disk_forgets_no_producer() {
    // Only the indexes of the larger segment make room for the snapshot.
    for (batches, deleted_segments) in [(0, 0), (100, 1)] {
        let config = LogConfig { retention_ms: 10, segment_bytes: 1 << 20, ..config() };
        let system = system();
        let mut log = create(&system, &config);
        send(&mut log, (1, 0, 0, false), 1).unwrap();
        for _ in 0..batches {
            append_records(&mut log, 5, 0);
        }
        log.roll(0).unwrap();
        let end = log.end_offset();
        log.flush(0).unwrap();
        // This is what a write to a full disk leaves.
        system.write_atomically(&log.directory().join(format!("{:020}.snapshot", end.0)), &[]).unwrap();
        system.set_capacity(system.used());
        let result = log.apply_retention(1000, end).unwrap();
        assert_eq!((result.deleted_segments, result.lacks_space), (deleted_segments, deleted_segments == 0));
        drop(log);
        system.set_capacity(u64::MAX);
        let (mut log, _) = reopen(&system, &config, end, false);
        assert_eq!(send(&mut log, (1, 0, 0, false), 1), Ok((0, true)), "{batches}");
    }
}

#[test]
fn a_new_replica_learns_of_thousands_of_deleted_producers() {
    let mut log = create(&system(), &LogConfig::default());
    for id in 0..5000 {
        send(&mut log, (id, 0, 0, false), 1).unwrap();
    }
    log.delete_records(Offset(5000), Offset(5000)).unwrap();
    let producers = storage::decode_deleted_producers(&log.encode_deleted_producers().unwrap()).unwrap();
    assert_eq!(producers.entries().len(), 5000);
}

#[test]
fn a_new_replica_that_is_truncated_to_its_start_knows_a_producer_that_wrote_on() {
    let mut log = create(&system(), &LogConfig::default());
    send(&mut log, (1, 0, 0, false), 1).unwrap();
    log.roll(0).unwrap();
    for sequence in 1..=5 {
        send(&mut log, (1, 0, sequence, false), 1).unwrap();
    }
    log.delete_records(Offset(1), Offset(6)).unwrap();

    let mut moved = create(&system(), &LogConfig::default());
    moved.reset_as_copy(&log, Offset(1), 0).unwrap();
    let mut follower = create(&system(), &LogConfig::default());
    let sent = storage::decode_deleted_producers(&log.encode_deleted_producers().unwrap()).unwrap();
    follower.reset_with_producers(Offset(1), sent, 0).unwrap();

    let read = log.read(Offset(1), u64::MAX, log.end_offset(), true).unwrap();
    let bytes = read.slice.unwrap().read().unwrap();
    for mut replica in [moved, follower] {
        replica.append_as_follower(&bytes, EPOCH, 0).unwrap();
        replica.truncate_to(Offset(1), 0).unwrap();
        assert_eq!(send(&mut replica, (1, 0, 0, false), 1), Ok((0, true)));
    }
}

#[test]
fn a_reset_that_fails_keeps_the_old_records_or_the_new_producers() {
    let config = LogConfig::default();
    let mut leader = create(&system(), &config);
    send(&mut leader, (1, 0, 0, false), 10).unwrap();
    leader.delete_records(Offset(10), Offset(10)).unwrap();
    let encoded = leader.encode_deleted_producers().unwrap();
    let mut resets_after_failure = 0;
    for call in 0.. {
        let system = system();
        let mut log = create(&system, &config);
        append_records(&mut log, 1, 0);
        log.roll(0).unwrap();
        log.flush(0).unwrap();
        system.plan_fault(call, Fault::Error);
        let producers = storage::decode_deleted_producers(&encoded).unwrap();
        if log.reset_with_producers(Offset(10), producers, 0).is_ok() {
            break;
        }
        drop(log);
        let (mut log, _) = reopen(&system, &config, Offset(0), false);
        if log.start_offset() == Offset(10) {
            assert_eq!(send(&mut log, (1, 0, 0, false), 10), Ok((0, true)), "call {call}");
            resets_after_failure += 1;
        }
    }
    assert!(resets_after_failure > 0, "the faults must reach the removals");
}

#[test]
fn after_a_restart_a_transaction_is_not_cleanable_before_its_marker_is_committed() {
    let system = system();
    let config = LogConfig { compact: true, ..LogConfig::default() };
    let mut log = create(&system, &LogConfig::default());
    send(&mut log, (1, 0, 0, true), 1).unwrap();
    log.roll(0).unwrap();
    assert_eq!(end(&mut log, 1, 0, 0, false), Ok(1));
    log.close(0).unwrap();
    drop(log);

    let (mut log, _) = reopen(&system, &config, Offset(2), true);
    assert!(log.cleanable(Offset(1), 0, 0).unwrap().is_none());
    assert!(log.cleanable(Offset(2), 0, 0).unwrap().is_some());
}
