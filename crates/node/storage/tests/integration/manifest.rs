//! With its manifest, a log notices the damage or loss of any one of its files.

use std::path::{Path, PathBuf};

use platform::{FileSystem, Random};
use records::{BatchBuilder, BatchOptions, Compression};
use storage::{AppendContext, Log, LogConfig, LogOptions, Marker, Opened};
use testkit::fuzzing::{each_seed, pick};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Uuid};

use crate::repair::Replica;
use crate::support::{
    append, append_records, batch, batch_with, clean, cleaning_options, config, names, options, read_all,
    remove_manifest, system,
};

const TOPIC_ID: Uuid = Uuid([3; 16]);

/// No checkpoint of the directory covers the records yet.
fn synced(config: LogConfig, fill: impl Fn(&mut Log)) -> Replica {
    let system = system();
    let mut log = Log::create(options(&system, &config), Some(TOPIC_ID)).unwrap();
    system.sync_directory(Path::new("/")).unwrap();
    fill(&mut log);
    log.flush(0).unwrap();
    Replica { system, config, log }
}

fn append_transactions(log: &mut Log) {
    for turn in 0..30 {
        let epoch = LeaderEpoch(turn / 8);
        log.begin_epoch(epoch);
        let bytes = batch_with(&[&format!("value {turn}")], 5, Some((1, 0, turn, true)), Compression::NONE);
        log.append_as_leader(&bytes, epoch, &AppendContext { now_ms: 0, api_version: 13 }).unwrap();
        let marker = Marker {
            producer_id: ProducerId(1),
            producer_epoch: ProducerEpoch(0),
            coordinator_epoch: 1,
            commit: turn % 3 == 0,
            raises_epoch: false,
        };
        log.append_marker(&marker, epoch, 0).unwrap();
        log.flush(0).unwrap();
    }
}

fn start(replica: &mut Replica, is_clean: bool) -> Opened {
    let recovery_point = Some(if is_clean { replica.log.end_offset() } else { Offset::ZERO });
    let options = LogOptions { recovery_point, clean: is_clean, ..options(&replica.system, &replica.config) };
    let (log, opened) = Log::open(options).unwrap();
    replica.log = log;
    opened
}

fn path_of(name: &str) -> PathBuf {
    Path::new("/data/t-0").join(name)
}

fn content(log: &mut Log) -> impl PartialEq + std::fmt::Debug + use<> {
    let end = log.end_offset();
    let aborted = log.aborted_transactions(Offset::ZERO, end).unwrap();
    (
        log.topic_id(),
        log.start_offset(),
        read_all(log, Offset::ZERO),
        log.epochs().entries().to_vec(),
        aborted,
    )
}

fn damage(replica: &Replica, path: &Path, random: &mut Random) -> String {
    let bytes = replica.system.read(path).unwrap();
    let position = random.below(bytes.len().max(1) as u64) as usize;
    match random.below(4) {
        0 if !bytes.is_empty() => {
            let bit = random.below(8);
            replica.flip(path, position, bit);
            format!("bit {bit} of byte {position}")
        }
        1 => {
            replica.system.write_atomically(path, &bytes[..position]).unwrap();
            format!("cut at {position}")
        }
        2 => {
            replica.system.write_atomically(path, &vec![0; bytes.len()]).unwrap();
            "zeroed".to_owned()
        }
        _ => {
            replica.system.remove_file(path).unwrap();
            "removed".to_owned()
        }
    }
}

#[test]
fn the_damage_of_any_file_is_repaired_or_known_as_a_lost_end() {
    let mut intact = synced(config(), append_transactions);
    let end = intact.log.end_offset();
    let active = intact.log.active_segment_base();
    each_seed(1500, |random| {
        let mut replica = synced(config(), append_transactions);
        let is_clean = random.one_in(2);
        if is_clean {
            replica.log.close(0).unwrap();
        }
        replica.system.kill();
        let name = pick(&names(&replica.system), random).clone();
        let context = format!("{name}: {}, clean: {is_clean}", damage(&replica, &path_of(&name), random));
        start(&mut replica, is_clean);
        replica.survey();
        replica.repair_from(&mut intact);
        if replica.log.end_offset() == end {
            assert_eq!(replica.log.lost_end(), None, "{context}");
            assert_eq!(content(&mut replica.log), content(&mut intact.log), "{context}");
            return;
        }
        assert_eq!(name, format!("{:020}.log", active.0), "{context}");
        let left = read_all(&mut replica.log, Offset::ZERO);
        assert!(read_all(&mut intact.log, Offset::ZERO).starts_with(&left), "{context}");
        // The evidence outlives the checkpoints, which are lowered now.
        for _ in 0..2 {
            assert_eq!(replica.log.lost_end(), Some(end), "{context}");
            replica.log.flush(0).unwrap();
            replica.system.crash();
            start(&mut replica, false);
        }
    });
}

#[test]
fn a_log_that_another_program_has_changed_has_no_damage() {
    let mut replica = synced(config(), append_transactions);
    replica.log.close(0).unwrap();
    remove_manifest(&replica.system);
    for (path, _) in [&replica.segments()[0], replica.segments().last().unwrap()] {
        replica.system.remove_file(path).unwrap();
    }
    let opened = start(&mut replica, false);
    replica.survey();
    assert_eq!(
        (replica.log.lost_end(), replica.log.damage(), opened.missing_segments),
        (None, vec![], vec![])
    );
    assert!(replica.log.start_offset() > Offset::ZERO);
}

#[test]
fn a_damaged_last_batch_is_kept_aside() {
    let mut replica = synced(config(), |log| {
        append_records(log, 1, 5);
        append_records(log, 1, 5);
    });
    let (path, bytes) = replica.segments().remove(0);
    replica.flip(&path, bytes.len() - 3, 0);
    let damaged = replica.system.read(&path).unwrap();
    let opened = start(&mut replica, false);
    replica.system.crash_keeping_nothing();
    assert_eq!(replica.log.lost_end(), Some(Offset(2)));
    assert_eq!(
        replica.system.read(&opened.kept.files.unwrap().first_path).unwrap(),
        damaged[bytes.len() / 2..]
    );
}

#[test]
fn a_batch_inside_a_value_is_not_taken_for_the_next_one() {
    let config = LogConfig { segment_bytes: 1 << 20, index_interval_bytes: 4096, ..config() };
    let mut inner = batch(&["forged"], 5);
    inner[..8].copy_from_slice(&1i64.to_be_bytes());
    let mut outer = BatchBuilder::new(BatchOptions::default());
    outer.append(5, None, Some(&inner), &[]).unwrap();
    let outer = outer.build().unwrap();
    let mut replica = synced(config, |log| {
        for bytes in [&outer[..], &batch(&["a"], 5), &batch(&["b"], 5)] {
            append(log, bytes);
        }
    });
    replica.system.rot(&replica.segments()[0].0, 0, &[0; 40]).unwrap();
    start(&mut replica, false);
    replica.survey();
    assert_eq!(read_all(&mut replica.log, Offset(1)), [(1, "a".to_owned()), (2, "b".to_owned())]);
}

#[test]
fn a_zeroed_transaction_index_of_a_compacted_log_is_rebuilt() {
    let compacted = || {
        let mut replica = synced(LogConfig { compact: true, ..config() }, append_transactions);
        replica.log.roll(0).unwrap();
        clean(&mut replica.log, &cleaning_options(0)).unwrap().unwrap();
        replica.log.close(0).unwrap();
        replica
    };
    let mut replica = compacted();
    let indexes =
        Vec::from_iter(names(&replica.system).into_iter().filter(|name| name.ends_with(".txnindex")));
    assert!(!indexes.is_empty());
    for path in indexes.iter().map(|name| path_of(name)) {
        replica.system.write_atomically(&path, &vec![0; replica.system.read(&path).unwrap().len()]).unwrap();
    }
    start(&mut replica, true);
    replica.survey();
    let mut intact = compacted();
    replica.repair_from(&mut intact);
    // An abort whose batches the cleaner has removed needs no entry.
    let [rebuilt, all] = [&mut replica.log, &mut intact.log]
        .map(|log| log.aborted_transactions(Offset::ZERO, Offset(60)).unwrap());
    assert!(!rebuilt.is_empty() && rebuilt.iter().all(|aborted| all.contains(aborted)), "{rebuilt:?}");
}

#[test]
fn a_log_that_has_lost_everything_forgets_that_once_it_is_in_sync() {
    let mut replica = synced(config(), |log| {
        append_records(log, 1, 5);
    });
    replica.system.write_atomically(&replica.segments()[0].0, &[]).unwrap();
    start(&mut replica, false);
    assert_eq!(replica.log.take_lost_end(), Some(Offset(1)));
    replica.log.close(0).unwrap();
    start(&mut replica, true);
    assert_eq!(replica.log.lost_end(), None);
}

#[test]
fn segments_that_a_power_failure_took_before_their_first_sync_do_not_come_back() {
    let mut replica = synced(config(), |_| {});
    for _ in 0..20 {
        append_records(&mut replica.log, 1, 5);
    }
    // The plan has written the manifest, and is never run.
    replica.log.flush_plan(0).unwrap();
    replica.system.write_atomically(&replica.segments()[0].0, &[]).unwrap();
    start(&mut replica, false);
    replica.log.close(0).unwrap();
    let opened = start(&mut replica, true);
    assert_eq!((replica.log.end_offset(), opened.missing_segments), (Offset::ZERO, vec![]));
}
