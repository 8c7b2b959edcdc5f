//! A start keeps the batches after a damaged one that is below the recovery point.

use records::Compression;
use storage::{Log, LogConfig};
use testkit::fuzzing::each_seed;
use types::{Offset, ProducerId};

use crate::repair::Replica;
use crate::support::{
    EPOCH, append, append_records, assert_intact, batch_with, config, remove_manifest, reopen,
};

const BATCHES: usize = 8;

/// One segment without index entries, so a start reads all of its headers.
fn filled() -> Replica {
    let config = LogConfig { segment_bytes: 1 << 20, index_interval_bytes: 4096, ..config() };
    let mut replica = Replica::new(config, |log| {
        for _ in 0..BATCHES {
            append_records(log, 1, 5);
        }
    });
    replica.log.close(0).unwrap();
    replica
}

fn start(replica: &mut Replica, recovery_point: usize, is_clean: bool) -> &mut Log {
    replica.log = reopen(&replica.system, &replica.config, Offset(recovery_point as i64), is_clean).0;
    &mut replica.log
}

#[test]
fn only_a_damaged_last_batch_is_cut_off() {
    each_seed(500, |random| {
        let mut replica = filled();
        let (path, content) = replica.segments().remove(0);
        let size = content.len() / BATCHES;
        let batch = random.below(BATCHES as u64) as usize;
        let range = if random.one_in(2) { 27 } else { size as u64 };
        let within = random.below(range) as usize;

        if (12..16).contains(&within) {
            return;
        }
        replica.flip(&path, batch * size + within, random.below(8));
        let is_clean = random.one_in(2);
        let end = start(&mut replica, BATCHES, is_clean).end_offset().0 as usize;
        if batch + 1 == BATCHES {
            assert!(end == batch || end == BATCHES, "{batch} {within}: {end}");
        } else {
            assert_eq!(end, BATCHES, "{batch} {within}");
        }
        replica.survey();
        replica.repair_from(&mut filled());
        assert_intact(&mut replica.log);
        assert!(replica.segments()[0].1 == content[..end * size], "{batch} {within}");
    });
}

#[test]
fn a_torn_write_above_the_recovery_point_is_cut_off() {
    let mut replica = filled();
    let (path, content) = replica.segments().remove(0);
    for batch in [1, 5] {
        replica.flip(&path, content.len() / BATCHES * batch + 70, 0);
    }
    remove_manifest(&replica.system);
    let log = start(&mut replica, 5, false);
    assert!(log.end_offset() == Offset(5) && log.is_suspect());
}

#[test]
fn a_torn_write_does_not_take_the_batch_after_a_gap_with_it() {
    let mut replica = Replica::new(filled().config, |log| {
        for offset in [0_i64, 5, 6] {
            let mut bytes = batch_with(&["value"], 5, None, Compression::NONE);
            bytes[..8].copy_from_slice(&offset.to_be_bytes());
            log.append_as_follower(&bytes, EPOCH, 0).unwrap();
        }
    });
    let (path, content) = replica.segments().remove(0);
    replica.system.rot(&path, content.len() as u64 / 3 * 2, &[0; 100]).unwrap();
    for recovery_point in 0..=6 {
        assert_eq!(start(&mut replica, recovery_point, false).end_offset(), Offset(6));
    }
}

#[test]
fn a_replay_of_the_producers_goes_on_after_a_damaged_header_and_is_repeated_after_the_repair() {
    let filled = || {
        Replica::new(LogConfig { segment_bytes: 1 << 20, ..config() }, |log| {
            for offset in 0..20 {
                let producer = if offset == 3 {
                    (8, 0, 0, false)
                } else {
                    (7, 0, offset - i32::from(offset > 3), false)
                };
                append(log, &batch_with(&["value"], 5, Some(producer), Compression::NONE));
            }
        })
    };
    let last_sequences =
        |log: &Log| [7, 8].map(|id| Some(log.producers().get(ProducerId(id))?.last_sequence()));
    let mut replica = filled();
    let (path, content) = replica.segments().remove(0);
    replica.flip(&path, content.len() / 20 * 3 + 16, 5);
    replica.log.truncate_to(Offset(15), 0).unwrap();
    assert!(replica.log.is_suspect() && last_sequences(&replica.log) == [Some(13), None]);
    replica.survey();
    replica.repair_from(&mut filled());
    assert_eq!(last_sequences(&replica.log), [Some(13), Some(0)]);
    replica.restart();
    assert_eq!(last_sequences(&replica.log), [Some(13), Some(0)]);
}
