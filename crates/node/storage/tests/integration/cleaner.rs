//! Tests the cleaner in three ways: each rule on its own, random logs compared with a model, and a fault injected at
//! each file system call of a pass.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use platform::memory::Fault;
use platform::{FileSystem, MemoryFileSystem, Random};
use records::{Batch, BatchBuilder, BatchOptions, Batches, Codec, Compression};
use storage::{CleaningOptions, CleaningStep, Error, Log, LogConfig, Marker};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId};

use crate::support::{self, EPOCH, append, clean, cleaning_options, names, reopen, system};

/// The key and the value of each offset.
type Content = BTreeMap<i64, (String, Option<String>)>;

fn config() -> LogConfig {
    LogConfig { compact: true, delete: false, ..support::config() }
}

/// Creates a log, and syncs the root so that the log directory survives a crash.
fn create(system: &MemoryFileSystem, config: &LogConfig) -> Log {
    let log = support::create(system, config);
    system.sync_directory(Path::new("/")).unwrap();
    log
}

/// Builds a batch from text such as `a=1 b`. A key without a value (`b`) is a tombstone.
fn keyed(text: &str, timestamp: i64, options: BatchOptions) -> Vec<u8> {
    let mut builder = BatchBuilder::new(options);
    for record in text.split(' ') {
        let mut parts = record.split('=').map(str::as_bytes);
        builder.append(timestamp, parts.next(), parts.next(), &[]).unwrap();
    }
    builder.build_vec().unwrap()
}

/// Appends the batches and closes the segment.
fn segment(log: &mut Log, batches: &[&str]) {
    for text in batches {
        append(log, &keyed(text, 1, BatchOptions::default()));
    }
    log.roll(0).unwrap();
}

fn of_producer(log: &Log, id: i64, transactional: bool) -> BatchOptions {
    let producer_id = ProducerId(id);
    let base_sequence = log.producers().get(producer_id).map_or(0, |entry| entry.last_sequence() + 1);
    BatchOptions {
        producer_id,
        producer_epoch: ProducerEpoch(0),
        base_sequence,
        transactional,
        ..Default::default()
    }
}

fn end_transaction(log: &mut Log, id: i64, commit: bool) {
    let (producer_id, producer_epoch) = (ProducerId(id), ProducerEpoch(0));
    let marker = Marker { producer_id, producer_epoch, coordinator_epoch: 0, commit, raises_epoch: false };
    log.append_marker(&marker, EPOCH, 1).unwrap();
}

fn bytes_from(log: &mut Log, offset: Offset, bytes_max: u64) -> Vec<u8> {
    log.read(offset, bytes_max, log.end_offset(), true).unwrap().slice.unwrap().read().unwrap()
}

/// Returns the records that a read_committed consumer would get if all open transactions were aborted, and the number
/// of markers in the log.
fn read(log: &mut Log) -> (Content, usize) {
    let (mut content, mut markers, mut at) = (Content::new(), 0, log.start_offset());
    let mut aborted: Vec<_> = log.open_transactions().collect();
    let ended = log.aborted_transactions(at, log.end_offset()).unwrap();
    aborted.extend(ended.iter().map(|one| (one.producer_id, one.first_offset)));
    while at < log.end_offset() {
        for batch in Batches::new(&bytes_from(log, at, 300)).map(Result::unwrap) {
            batch.verify_crc().unwrap();
            at = batch.next_offset();
            let has_begun = |(id, first): &(ProducerId, Offset)| *id == batch.producer_id() && *first < at;
            if batch.is_control() {
                markers += 1;
                aborted.retain(|one| !has_begun(one));
            } else if !aborted.iter().any(has_begun) {
                let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
                for record in batch.records(&batch.data(1 << 20).unwrap()).map(Result::unwrap) {
                    content.insert(record.offset.0, (text(record.key.unwrap()), record.value.map(text)));
                }
            }
        }
    }
    (content, markers)
}

fn offsets(log: &mut Log) -> Vec<i64> {
    read(log).0.into_keys().collect()
}

/// The newest value of each key that is not deleted.
fn table(content: &Content) -> BTreeMap<String, Option<String>> {
    let mut table = BTreeMap::new();
    table.extend(content.values().cloned());
    table.retain(|_, value| value.is_some());
    table
}

fn assert_cleaned_from(log: &mut Log, original: &Content, case: &str) {
    let (content, _) = read(log);
    assert_eq!(table(&content), table(original), "{case}");
    assert!(content.iter().all(|(offset, record)| original.get(offset) == Some(record)), "{case}");
}

fn has_leftovers(system: &MemoryFileSystem) -> bool {
    names(system).iter().any(|name| name.ends_with(".cleaned") || name.ends_with(".swap"))
}

fn follower_of(log: &mut Log) -> Log {
    let mut follower = create(&system(), &config());
    while follower.end_offset() < log.end_offset() {
        let bytes = bytes_from(log, follower.end_offset(), 1 << 20);
        follower.append_as_follower(&bytes, LeaderEpoch(i32::MAX), 0).unwrap();
    }
    follower
}

#[test]
fn older_records_go_and_segments_are_merged() {
    let mut log = create(&system(), &config());
    segment(&mut log, &["a=1 b=1", "c=1"]);
    segment(&mut log, &["a=2", "c=2 c=3"]);
    append(&mut log, &keyed("b=2", 1, BatchOptions::default()));
    let in_flight = log.read(Offset(0), 1000, Offset(7), true).unwrap().slice.unwrap();
    let before = in_flight.read().unwrap();
    clean(&mut log, &cleaning_options(0)).unwrap();
    assert_eq!(offsets(&mut log), [1, 3, 5, 6]);
    assert_eq!(
        (log.segment_count(), log.start_offset(), log.first_dirty_offset()),
        (2, Offset(0), Offset(6))
    );
    assert_eq!(in_flight.read().unwrap(), before);
    assert_eq!(log.offset_for_timestamp(1).unwrap().unwrap().offset, Offset(1));
}

/// The base offset and the number of records of each batch, for each read of a consumer up to `end`.
fn consumer_reads(log: &mut Log, bytes_max: u64, end: i64) -> Vec<Vec<(i64, i32)>> {
    let mut reads = Vec::new();
    let mut at = Offset(0);
    while at.0 < end {
        let read = log.read(at, bytes_max, Offset(end), true).unwrap();
        let slices = match read.may_have_empty_batches {
            true => log.skip_empty_batches(read, bytes_max, Offset(end), true).unwrap().slices,
            false => Vec::from_iter(read.slice),
        };
        let bytes: Vec<u8> = slices.iter().flat_map(|slice| slice.read().unwrap()).collect();
        let batches: Vec<_> = Batches::new(&bytes).map(Result::unwrap).collect();
        at = batches.last().unwrap().next_offset();
        reads.push(batches.iter().map(|batch| (batch.base_offset().0, batch.record_count())).collect());
    }
    reads
}

#[test]
fn a_consumer_gets_an_empty_batch_only_at_the_end() {
    let system = system();
    let mut log = create(&system, &config());
    for (producer, text) in [(1, "a=1"), (1, "a=2"), (2, "b=1"), (3, "a=3"), (3, "a=4"), (4, "a=5")] {
        let batch = keyed(text, 1, of_producer(&log, producer, false));
        append(&mut log, &batch);
    }
    log.roll(0).unwrap();
    clean(&mut log, &cleaning_options(0)).unwrap();
    let stored = bytes_from(&mut log, Offset(0), 1 << 20);
    let counts: Vec<i32> = Batches::new(&stored).flatten().map(|batch| batch.record_count()).collect();
    assert_eq!(counts, [0, 0, 1, 0, 0, 1], "replicas still get the headers");

    let check = |log: &mut Log| {
        assert_eq!(consumer_reads(log, 1 << 20, 6), [[(2, 1), (5, 1)]]);
        assert_eq!(consumer_reads(log, 1, 6), [[(2, 1)], [(5, 1)]]);
        assert_eq!(consumer_reads(log, 1 << 20, 5), [[(2, 1)], [(4, 0)]]);
        assert_eq!(consumer_reads(log, 1, 2), [[(1, 0)]]);
        // The next batch with records does not fit, so an empty one must not take its place.
        let read = log.read(Offset(0), 65, Offset(6), false).unwrap();
        assert_eq!(log.skip_empty_batches(read, 65, Offset(6), false).unwrap().size(), 0);
    };
    check(&mut log);
    check(&mut follower_of(&mut log));
    log.close(0).unwrap();
    drop(log);
    check(&mut reopen(&system, &config(), Offset(6), true).0);
}

#[test]
fn a_long_run_of_empty_batches_takes_several_reads() {
    const RUN: i64 = 40_000;
    let mut log = create(&system(), &LogConfig { segment_bytes: 1 << 20, ..config() });
    let full = keyed("a=1", 1, BatchOptions::default());
    let empty = records::retain(&Batch::exact(&full).unwrap(), &[], Compression::NONE, None).unwrap();
    while log.end_offset().0 < RUN {
        log.append_trusted(&empty.repeat(10_000), EPOCH, 0).unwrap();
    }
    append(&mut log, &full);
    for (bytes_max, skips_max) in [(1 << 30, 16_384), (1, 1024)] {
        let mut reads = consumer_reads(&mut log, bytes_max, RUN + 1);
        assert_eq!(reads.pop(), Some(vec![(RUN, 1)]));
        let mut at = 0;
        for read in reads {
            let [(offset, 0)] = read[..] else { panic!("{read:?}") };
            assert!(offset - at <= skips_max, "from {at} to {offset}");
            at = offset;
        }
        assert!(RUN - at <= skips_max, "from {at} to the record");
    }
}

#[test]
fn the_largest_timestamp_is_that_of_a_record_that_stays() {
    let mut log = create(&system(), &config());
    append(&mut log, &keyed("a=1", 9, BatchOptions::default()));
    segment(&mut log, &["a=2"]);
    clean(&mut log, &cleaning_options(0)).unwrap();
    assert_eq!(
        log.max_timestamp().unwrap().map(|found| (found.timestamp, found.offset)),
        Some((1, Offset(1)))
    );
}

#[test]
fn a_segment_without_changes_is_not_written() {
    let mut log = create(&system(), &config());
    segment(&mut log, &["a=1 b=1", "c=1"]);
    assert_eq!(clean(&mut log, &cleaning_options(0)).unwrap().unwrap().written_bytes, 0);
}

#[test]
fn tombstones_and_markers_stay_until_their_horizon() {
    let mut log = create(&system(), &config());
    segment(&mut log, &["a=1", "a"]);
    let aborted = keyed("a=2", 1, of_producer(&log, 1, true));
    append(&mut log, &aborted);
    end_transaction(&mut log, 1, false);
    log.expire_producers(i64::MAX);
    // The first pass removes the aborted batch, and the second pass sets a delete horizon on its marker.
    for (now_ms, removes_expired, expected) in [
        (0, true, (true, 1)),
        (99, true, (true, 1)),
        (900, false, (true, 1)),
        (100, true, (false, 1)),
        (199, true, (false, 0)),
    ] {
        segment(&mut log, &["z=1"]);
        clean(&mut log, &CleaningOptions { removes_expired, ..cleaning_options(now_ms) }).unwrap();
        let (content, markers) = read(&mut log);
        assert_eq!((content.contains_key(&1), markers), expected, "at {now_ms}");
    }
    assert_eq!(log.aborted_transactions(Offset(0), log.end_offset()).unwrap(), []);
}

#[test]
fn removing_a_marker_keeps_the_producers_of_deleted_records() {
    let system = system();
    let mut log = create(&system, &config());
    for (id, transactional) in [(1, false), (2, true)] {
        let batch = keyed("a=1", 1, of_producer(&log, id, transactional));
        append(&mut log, &batch);
    }
    log.roll(0).unwrap();
    append(&mut log, &keyed("b=1", 1, BatchOptions::default()));
    end_transaction(&mut log, 2, false);
    log.delete_records(Offset(2), log.end_offset()).unwrap();
    log.flush(0).unwrap();
    assert_eq!(log.apply_retention(0, log.end_offset()).unwrap().deleted_segments, 1);
    // The cleaner keeps the last marker of a producer that it still knows.
    log.expire_producers(i64::MAX);
    for now_ms in [0, 1000, 2000] {
        segment(&mut log, &["z=1"]);
        clean(&mut log, &cleaning_options(now_ms)).unwrap();
    }
    assert_eq!(read(&mut log).1, 0);
    drop(log);

    let (log, _) = reopen(&system, &config(), Offset::ZERO, false);
    assert!(log.producers().get(ProducerId(1)).is_some());
    assert_eq!(log.open_transactions().count(), 0);
}

#[test]
fn a_wrong_checkpoint_brings_no_deleted_key_back() {
    let mut log = create(&system(), &config());
    segment(&mut log, &["a=1", "a"]);
    log.set_first_dirty_offset(Offset(2));
    for now_ms in [0, 1000, 2000] {
        segment(&mut log, &["z=1"]);
        clean(&mut log, &cleaning_options(now_ms)).unwrap();
    }
    assert_eq!(offsets(&mut log), [4]);
}

#[test]
fn only_old_stable_and_closed_segments_are_cleanable() {
    let mut log = create(&system(), &LogConfig { max_compaction_lag_ms: 1000, ..config() });
    for timestamp in [100, 200, 300, 400] {
        log.roll(0).unwrap();
        let batch = keyed("a=1", timestamp, of_producer(&log, timestamp, timestamp == 300));
        append(&mut log, &batch);
    }
    for (high_watermark, min_lag_ms, now_ms, expected) in [
        (0, 0, 0, None),
        (1, 0, 0, Some((1, 0))),
        (4, 0, 0, Some((2, 0))),
        (4, 50, 249, Some((1, 0))),
        (4, 50, 1107, Some((2, 7))),
    ] {
        let found = log.cleanable(Offset(high_watermark), min_lag_ms, now_ms).unwrap();
        assert_eq!(found.map(|found| (found.offsets.end.0, found.overdue_ms)), expected);
    }
    assert_eq!([1400, 1401, 9000].map(|now_ms| log.roll_if_overdue(now_ms).unwrap()), [false, true, false]);
}

#[test]
fn emptied_batches_with_a_file_time_in_the_future_do_not_stop_the_cleaner() {
    let system = system();
    let mut log = create(&system, &config());
    let full = keyed("a=1", 1, BatchOptions::default());
    let empty = records::retain(&Batch::exact(&full).unwrap(), &[], Compression::NONE, None).unwrap();
    log.append_trusted(&empty, EPOCH, 0).unwrap();
    log.roll(0).unwrap();
    segment(&mut log, &["a=2"]);
    system.set_modified_ms(Path::new("/data/t-0/00000000000000000000.log"), 9000).unwrap();
    let found = log.cleanable(Offset(2), 50, 1000).unwrap();
    assert_eq!(found.map(|found| found.offsets), Some(Offset(0)..Offset(2)));
}

#[test]
fn a_new_replica_learns_where_each_leader_epoch_began() {
    let mut log = create(&system(), &config());
    for epoch in [0, 0, 1, 1, 4, 4] {
        log.append_trusted(&keyed("a=1", 1, BatchOptions::default()), LeaderEpoch(epoch), 0).unwrap();
    }
    log.roll(0).unwrap();
    clean(&mut log, &cleaning_options(0)).unwrap();
    assert_eq!(offsets(&mut log), [5]);
    assert_eq!(follower_of(&mut log).epochs().entries(), log.epochs().entries());
}

/// The log remembers only five batches of the producer, and a truncation removes them all after the pass.
#[test]
fn a_new_replica_learns_the_last_committed_batch_of_a_producer() {
    let mut log = create(&system(), &config());
    let send = |log: &mut Log, text: &str| {
        let batch = keyed(text, 1, of_producer(log, 7, false));
        append(log, &batch);
    };
    for text in ["b=1", "a=1", "a=2"] {
        send(&mut log, text);
    }
    segment(&mut log, &["a=3"]);
    for _ in 0..5 {
        send(&mut log, "c=1");
    }
    log.flush(0).unwrap();
    let cleanable = log.cleanable(Offset(4), 0, 0).unwrap().unwrap();
    let mut pass = log.begin_cleaning(&cleanable, &cleaning_options(0)).unwrap();
    while log.continue_cleaning(&mut pass).unwrap() == CleaningStep::Run {
        pass.run(1000);
    }
    assert!(log.truncate_to(Offset(4), 0).unwrap());
    assert_eq!(offsets(&mut log), [0, 3]);
    let follower = follower_of(&mut log);
    let batches = follower.producers().get(ProducerId(7)).unwrap().batches();
    assert_eq!(Vec::from_iter(batches.iter().map(|batch| batch.last_sequence)), [0, 2]);
}

#[test]
fn a_truncation_or_a_stop_abandons_the_pass() {
    for (steps, stops) in (0..9).flat_map(|steps| [(steps, false), (steps, true)]) {
        let system = system();
        let mut log = create(&system, &config());
        segment(&mut log, &["a=1"]);
        segment(&mut log, &["a=2"]);
        log.flush(0).unwrap();
        let cleanable = log.cleanable(Offset(2), 0, 0).unwrap().unwrap();
        let mut pass = log.begin_cleaning(&cleanable, &cleaning_options(0)).unwrap();
        for _ in 0..steps {
            pass.run(1);
            assert_eq!(log.continue_cleaning(&mut pass).unwrap(), CleaningStep::Run);
        }
        match stops {
            true => log.close(0).unwrap(),
            false => assert!(log.truncate_to(Offset(1), 0).unwrap()),
        }
        pass.run(1000);
        assert_eq!(log.continue_cleaning(&mut pass).unwrap(), CleaningStep::Abandoned);
        assert!(offsets(&mut log).contains(&0) && !has_leftovers(&system));
    }
}

#[test]
fn a_damaged_batch_replaces_nothing() {
    // Damage the batch's base offset, its length and the record's value in turn.
    for position in [7, 11, 68] {
        let system = system();
        let mut log = create(&system, &config());
        segment(&mut log, &["a=1"]);
        segment(&mut log, &["a=2"]);
        system.rot(Path::new("/data/t-0/00000000000000000001.log"), position, &[99]).unwrap();
        assert!(matches!(clean(&mut log, &cleaning_options(0)), Err(Error::Unreadable { .. })));
        assert_eq!(log.segment_count(), 3);
    }
}

#[test]
fn an_empty_swap_of_kafka_replaces_the_index_of_aborted_transactions() {
    let system = system();
    let mut log = create(&system, &config());
    for commit in [false, true] {
        let batch = keyed("a=1", 1, of_producer(&log, 1, true));
        append(&mut log, &batch);
        end_transaction(&mut log, 1, commit);
        log.roll(0).unwrap();
    }
    log.close(0).unwrap();
    system.write_atomically(Path::new("/data/t-0/00000000000000000000.log.swap"), b"").unwrap();
    assert_eq!(offsets(&mut reopen(&system, &config(), Offset(4), false).0), [2]);
}

/// Appends the same random batches and markers to each log. Producers 1 and 2 use transactions.
fn append_random(logs: &mut [&mut Log], count: u64, random: &mut Random) {
    for _ in 0..count {
        let producer = random.below(5) as i64;
        let is_transactional = matches!(producer, 1 | 2);
        if is_transactional && random.one_in(2) {
            let commit = random.one_in(2);
            logs.iter_mut().for_each(|log| end_transaction(log, producer, commit));
            continue;
        }
        let size_max = if random.one_in(20) { 50 } else { 4 };
        let records = (0..=random.below(size_max)).map(|_| match (random.below(30), random.below(40)) {
            (key, 0..10) => format!("{key}"),
            (key, value) => format!("{key}={value}"),
        });
        let text = records.collect::<Vec<_>>().join(" ");
        let options =
            if producer < 3 { of_producer(logs[0], producer, is_transactional) } else { Default::default() };
        let compression = Compression::new(Codec::from_id(random.below(20) as u8).unwrap_or_default());
        let batch = keyed(&text, 1, BatchOptions { compression, ..options });
        for log in logs.iter_mut() {
            append(log, &batch);
        }
    }
}

#[test]
fn a_cleaned_log_means_the_same_as_one_that_is_never_cleaned() {
    for seed in 0..40 {
        let (random, files) = (&mut Random::new(seed), MemoryFileSystem::new(seed));
        let (mut log, mut model) = (create(&files, &config()), create(&system(), &config()));
        let (map_bytes, buffer_bytes) = (24 * (2 + random.below(50)), random.below(500) as usize);
        let options = |now_ms| CleaningOptions { map_bytes, buffer_bytes, ..cleaning_options(now_ms) };
        for round in 0..10 {
            let case = format!("seed {seed}, round {round}");
            append_random(&mut [&mut model, &mut log], random.below(30), random);
            clean(&mut log, &options(round * 60)).unwrap();
            if random.one_in(3) {
                log.flush(0).unwrap();
                files.crash();
                let [recovery_point, first_dirty] = [log.recovery_point(), log.first_dirty_offset()]
                    .map(|newest| Offset(random.below(newest.0 as u64 + 1) as i64));
                log = reopen(&files, &config(), recovery_point, false).0;
                log.set_first_dirty_offset(first_dirty);
            }
            let (original, _) = read(&mut model);
            for log in [&mut follower_of(&mut log), &mut log] {
                assert_cleaned_from(log, &original, &case);
                assert!(log.open_transactions().eq(model.open_transactions()), "{case}");
                let sequences = |log: &Log| [0, 1, 2].map(|id| of_producer(log, id, false).base_sequence);
                assert_eq!(
                    (sequences(log), log.first_uncertain_offset()),
                    (sequences(&model), None),
                    "{case}"
                );
            }
        }
        while clean(&mut log, &CleaningOptions { map_bytes: map_bytes + 400, ..options(0) })
            .unwrap()
            .is_some()
        {}
        let (mut keys, (content, _)) = (BTreeSet::new(), read(&mut log));
        assert!(
            content.range(..log.first_dirty_offset().0).all(|(_, (key, _))| keys.insert(key)),
            "seed {seed}"
        );
    }
}

/// Builds a log that has a clean part, whose delete horizons expire at time 100, and an unsynced dirty part.
fn half_cleaned(seed: u64) -> (MemoryFileSystem, Log) {
    let (random, system) = (&mut Random::new(seed % 3), MemoryFileSystem::new(seed));
    let mut log = create(&system, &config());
    append_random(&mut [&mut log], 30, random);
    clean(&mut log, &cleaning_options(0)).unwrap();
    append_random(&mut [&mut log], 25, random);
    (system, log)
}

#[test]
fn a_crash_at_any_call_of_a_pass_and_of_the_next_start_loses_nothing() {
    for seed in 0.. {
        let (system, mut log) = half_cleaned(seed);
        system.plan_fault(seed / 6, Fault::Halt);
        if clean(&mut log, &cleaning_options(100)).is_ok() && seed > 6 * 120 {
            break;
        }
        let recovery_point = if seed % 5 == 0 { Offset::ZERO } else { log.recovery_point() };
        if seed % 2 == 0 {
            system.crash()
        } else {
            system.kill()
        }
        // Crash repeatedly during startup. Each attempt gets one file system call further than the previous one.
        for _ in 0..30 {
            system.plan_fault(1, Fault::Halt);
            let options = storage::LogOptions {
                recovery_point: Some(recovery_point),
                ..support::options(&system, &config())
            };
            drop(has_leftovers(&system).then(|| Log::open(options)));
            system.kill();
        }
        let mut recovered = reopen(&system, &config(), recovery_point, false).0;
        let end = recovered.first_uncertain_offset().unwrap_or(recovered.end_offset());
        assert!(end >= log.flushed_offset() && !has_leftovers(&system), "seed {seed}");
        let (_, mut original) = half_cleaned(seed);
        original.truncate_to(end, 0).unwrap();
        recovered.truncate_to(end, 0).unwrap();
        assert_cleaned_from(&mut recovered, &read(&mut original).0, &format!("seed {seed}"));
    }
}

#[test]
fn a_full_disk_at_any_call_of_a_pass_loses_nothing() {
    let mut continued = 0;
    for call in 0..120 {
        let (system, mut log) = half_cleaned(0);
        log.flush(0).unwrap();
        let (original, _) = read(&mut log);
        system.plan_fault(call, Fault::Full);
        match clean(&mut log, &cleaning_options(100)) {
            Err(error) if error.is_directory_failed() => {
                log = reopen(&system, &config(), log.recovery_point(), false).0
            }
            result => continued += usize::from(result.is_err()),
        }
        system.heal();
        assert!(!has_leftovers(&system), "call {call}");
        clean(&mut log, &cleaning_options(100)).unwrap();
        assert_cleaned_from(&mut log, &original, &format!("call {call}"));
    }
    assert!(continued > 5, "{continued}");
}
