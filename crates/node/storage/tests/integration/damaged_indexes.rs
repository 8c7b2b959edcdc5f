//! A damaged index is found by the scan and rebuilt, and meanwhile makes neither retention nor the cleaner lose records.

use std::path::PathBuf;

use platform::memory::BadByte;
use platform::{FileSystem, Random};
use records::Compression;
use storage::{AbortedTransaction, Log, LogConfig, Marker, ReadError, Verify};
use testkit::fuzzing::each_seed;
use types::{Offset, ProducerEpoch, ProducerId};

use crate::repair::Replica;
use crate::support::{EPOCH, append, assert_intact, batch_with, clean, cleaning_options, config, names};

const START_MS: i64 = 1_000_000;
const BATCHES: i64 = 80;

/// Three producers commit and abort transactions, which cross segments. Each batch is 10 ms later than the one before.
fn filled(seed: u64, config: LogConfig) -> Replica {
    Replica::new(config, |log| {
        let random = &mut Random::new(seed);
        let mut sequences = [0; 3];
        for number in 0..BATCHES {
            let id = random.below(3) as usize;
            let time_ms = START_MS + 10 * number;
            let producer_id = ProducerId(id as i64);
            if random.one_in(2) && log.open_transactions().any(|(open, _)| open == producer_id) {
                let marker = Marker {
                    producer_id,
                    producer_epoch: ProducerEpoch(0),
                    coordinator_epoch: 0,
                    commit: random.one_in(3),
                    raises_epoch: false,
                };
                log.append_marker(&marker, EPOCH, time_ms).unwrap();
            } else {
                let producer = Some((producer_id.0, 0, sequences[id], true));
                append(log, &batch_with(&["value"], time_ms, producer, Compression::NONE));
                sequences[id] += 1;
            }
        }
    })
}

fn files(replica: &Replica, suffix: &str) -> Vec<(PathBuf, usize)> {
    let names = names(&replica.system).into_iter().filter(|name| name.ends_with(suffix));
    let paths = names.map(|name| replica.log.directory().join(name));
    let sized = paths.map(|path| (path.clone(), replica.system.read(&path).unwrap().len()));
    sized.filter(|(_, size)| *size > 0).collect()
}

/// What the indexes tell clients about each offset.
fn answers(log: &mut Log) -> Vec<impl PartialEq + std::fmt::Debug + use<>> {
    let answer = |offset| {
        let aborted = log.aborted_transactions(Offset(offset), Offset(offset + 1)).unwrap();
        let producers = Vec::from_iter(aborted.iter().map(|it| (it.producer_id, it.first_offset)));
        (producers, log.offset_for_timestamp(START_MS + 10 * offset).unwrap())
    };
    (0..BATCHES).map(answer).collect()
}

#[test]
fn the_scan_finds_every_index_that_would_mislead_a_client() {
    let mut found = 0;
    each_seed(600, |random| {
        let seed = random.next_u64();
        let mut intact = filled(seed, config());
        assert_intact(&mut intact.log);
        intact.fetch(Offset(random.below(BATCHES as u64) as i64), Verify::Now).unwrap();
        let mut replica = filled(seed, config());
        let files = files(&replica, [".index", ".timeindex", ".txnindex"][random.below(3) as usize]);
        let (path, size) = &files[random.below(files.len() as u64) as usize];
        let position = random.below(*size as u64);
        match random.below(4) {
            0 => replica.system.rot(path, position, &[0; 64]).unwrap(),
            1 => drop(replica.system.set_bad_byte(path, Some((position, BadByte::Unreadable)))),
            _ => replica.flip(path, position as usize, random.below(8)),
        }
        replica.survey();
        found += usize::from(replica.log.has_damage());
        assert!(replica.log.damage().iter().all(|damage| damage.file == *path && damage.position.is_none()));
        replica.repair_from(&mut intact);
        assert_intact(&mut replica.log);
        assert_eq!(answers(&mut replica.log), answers(&mut intact.log), "{} at {position}", path.display());
    });
    assert!(found > 0);
}

/// Sets the byte at `position` of the last entry to zero, in the first segment's time index.
fn lower_last_timestamp(replica: &mut Replica, position: usize) {
    let (path, size) = &files(replica, ".timeindex")[0];
    replica.system.rot(path, (size - 12 + position) as u64, &[0]).unwrap();
    replica.restart();
}

#[test]
fn a_lowered_timestamp_deletes_no_segment_and_hides_no_record() {
    let mut replica = filled(1, LogConfig { retention_ms: 5000, ..config() });
    lower_last_timestamp(&mut replica, 5);
    let result = replica.log.apply_retention(START_MS + 1000, Offset(BATCHES)).unwrap();
    assert!(result.deleted_segments == 0 && replica.log.is_suspect());

    replica.restart();
    assert_eq!(replica.log.offset_for_timestamp(START_MS + 30).unwrap().unwrap().offset, Offset(3));
}

#[test]
fn an_unreadable_time_index_does_not_fail_retention() {
    let mut replica = filled(1, config());
    let (path, size) = &files(&replica, ".timeindex")[0];
    replica.system.set_bad_byte(path, Some((*size as u64 - 1, BadByte::Unreadable)));
    assert_eq!(replica.log.apply_retention(i64::MAX, Offset(BATCHES)).unwrap().deleted_segments, 0);
    assert!(replica.log.is_suspect());
}

#[test]
fn a_lookup_by_time_passes_no_damaged_batch() {
    let mut replica = filled(1, config());
    let (path, _) = replica.segments().remove(0);
    // In the largest timestamp of the first batch.
    replica.system.rot(&path, 40, &[0]).unwrap();
    assert!(matches!(replica.log.offset_for_timestamp(START_MS), Err(ReadError::Damaged { .. })));
}

#[test]
fn a_malformed_abort_entry_stops_the_readers_of_committed_records() {
    let mut replica = filled(1, config());
    replica.flip(&files(&replica, ".txnindex")[0].0, 0, 0);
    let aborted = replica.log.aborted_transactions(Offset::ZERO, Offset(BATCHES));
    assert!(matches!(aborted, Err(ReadError::Damaged { .. })) && replica.log.is_suspect());
}

#[test]
fn a_reader_notices_an_abort_marker_without_an_entry() {
    let mut replica = filled(1, LogConfig { segment_bytes: 1 << 20, ..config() });
    replica.system.remove_file(&files(&replica, ".txnindex")[0].0).unwrap();
    assert!(matches!(replica.fetch(Offset::ZERO, Verify::Now), Err(ReadError::Damaged { .. })));
    replica.survey();
    replica.repair_from(&mut filled(1, config()));
    assert_eq!(answers(&mut replica.log), answers(&mut filled(1, config()).log));
}

#[test]
fn a_truncation_does_not_hide_a_malformed_abort_entry() {
    let mut replica = filled(1, LogConfig { segment_bytes: 1 << 20, ..config() });
    replica.flip(&files(&replica, ".txnindex")[0].0, 34, 0);
    replica.log.truncate_to(Offset(BATCHES - 1), 0).unwrap();
    assert!(replica.log.aborted_transactions(Offset::ZERO, Offset(BATCHES)).is_err());
}

/// A follower of Kafka writes such entries.
#[test]
fn a_last_stable_offset_after_the_marker_is_legal() {
    let mut replica = filled(1, config());
    let expected = answers(&mut replica.log);
    let mut raised = 0;
    for (path, _) in files(&replica, ".txnindex") {
        let entries = AbortedTransaction::decode_all(&replica.system.read(&path).unwrap()).unwrap();
        for (index, mut entry) in entries.into_iter().enumerate() {
            if entry.last_stable_offset > entry.last_offset {
                entry.last_stable_offset = entry.last_offset.plus(3);
                replica.system.rot(&path, 34 * index as u64, &entry.encode()).unwrap();
                raised += 1;
            }
        }
    }
    assert_intact(&mut replica.log);
    assert!(raised > 0 && answers(&mut replica.log) == expected);
}

#[test]
fn the_cleaner_stops_at_a_wrong_abort_entry_and_at_a_bad_block() {
    for suffix in [".txnindex", ".log"] {
        let mut replica = filled(1, LogConfig { compact: true, ..config() });
        let kind = if suffix == ".log" { BadByte::Unreadable } else { BadByte::Flipped };
        // In an entry, this is the producer id.
        replica.system.set_bad_byte(&files(&replica, suffix)[0].0, Some((9, kind)));
        let before = replica.segments();
        let error = clean(&mut replica.log, &cleaning_options(2 * START_MS)).unwrap_err();
        assert!(!error.is_directory_failed() && replica.log.is_suspect(), "{error}");
        assert!(replica.segments() == before);
    }
}
