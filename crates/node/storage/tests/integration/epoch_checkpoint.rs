//! When and how the leader epoch checkpoint is replaced.

use std::sync::Arc;

use platform::{FileSystem, MemoryFileSystem};
use storage::{LEADER_EPOCH, Log, LogConfig, LogDirectory, ProducerState, Retention, parse_epochs};
use types::{LeaderEpoch, Offset};

use crate::support::*;

fn local() -> LogConfig {
    LogConfig { retention_ms: -1, retention_bytes: 2000, ..config() }
}

fn tiered() -> LogConfig {
    LogConfig { local_retention: Some(Retention { ms: -1, bytes: 2000 }), ..config() }
}

/// A flushed log whose first segments retention has deleted.
fn retained(system: &MemoryFileSystem, config: &LogConfig) -> Log {
    let mut log = create(system, config);
    for time in 0..100 {
        append_records(&mut log, 1, time);
    }
    log.flush(0).unwrap();
    log.set_uploaded_end(log.end_offset());
    log.apply_retention(0, log.end_offset()).unwrap();
    assert!(log.local_start_offset() > Offset(10));
    log.flush(0).unwrap();
    log
}

fn written_start(system: &MemoryFileSystem) -> Offset {
    let bytes = system.read(format!("/data/t-0/{LEADER_EPOCH}").as_ref()).unwrap();
    parse_epochs(&bytes).unwrap()[0].1
}

#[test]
fn a_local_log_writes_its_start_only_when_it_is_closed() {
    let system = system();
    let log = retained(&system, &local());
    let start = log.start_offset();
    assert_eq!(written_start(&system), Offset::ZERO);

    let (mut recovered, _) = reopen(&system, &local(), log.recovery_point(), false);
    assert_eq!(recovered.epochs().entries(), log.epochs().entries());
    recovered.close(0).unwrap();
    assert_eq!(written_start(&system), start);
}

#[test]
fn a_log_that_becomes_tiered_writes_its_start_before_it_deletes_local_records() {
    let system = system();
    let mut log = retained(&system, &local());
    let start = log.start_offset();
    log.set_config(Arc::new(LogConfig { local_retention: Some(Retention { ms: -1, bytes: 1 }), ..config() }));
    log.set_uploaded_end(log.end_offset());
    let result = log.apply_retention(0, log.end_offset()).unwrap();
    assert_eq!((result.deleted_segments, result.awaits_flush), (0, true));
    log.flush(0).unwrap();
    assert_eq!(written_start(&system), start);
}

#[test]
fn a_log_that_is_no_longer_tiered_writes_its_start() {
    let system = system();
    let mut log = retained(&system, &tiered());
    log.set_config(Arc::new(local()));
    log.flush(0).unwrap();
    assert_eq!(written_start(&system), log.local_start_offset());
}

#[test]
fn a_tiered_log_writes_its_start_once_that_reaches_the_local_records() {
    let system = system();
    let mut log = retained(&system, &tiered());
    let local_start = log.local_start_offset();
    for (start, written) in [(Offset(10), Offset::ZERO), (local_start, local_start)] {
        log.delete_records(start, log.end_offset()).unwrap();
        log.flush(0).unwrap();
        assert_eq!(written_start(&system), written);
    }
}

#[test]
fn an_emptied_tiered_log_keeps_its_start_after_a_crash() {
    let system = system();
    let mut log = retained(&system, &tiered());
    let end = log.end_offset();
    log.delete_records(end, end).unwrap();
    log.flush(0).unwrap();
    log.apply_retention(0, end).unwrap();
    log.flush(0).unwrap();
    assert_eq!(log.size(), 0);
    system.kill();

    // The checkpoint of start offsets still has 0, so only the epoch checkpoint tells of the deletion.
    let (recovered, _) = reopen(&system, &tiered(), log.recovery_point(), false);
    assert_eq!(recovered.start_offset(), end);
}

#[test]
fn the_flush_plan_closes_the_replaced_checkpoint() {
    let system = system();
    let mut log = retained(&system, &local());
    let open_before = system.open_files();
    log.begin_epoch(LeaderEpoch(99));
    let plan = log.flush_plan(0).unwrap();
    assert_eq!(system.open_files(), open_before + 4, "the old and the new checkpoint and manifest");
    drop(plan);
    assert_eq!(system.open_files(), open_before);
}

/// A reset leaves no epochs, so only the checkpoint of start offsets can tell the next start where the log begins.
#[test]
fn a_reset_settles_a_start_offset_that_has_no_checkpoint() {
    let system = system();
    drop(retained(&system, &tiered()));
    let directory = LogDirectory::open(Arc::new(system.clone()), "/data".as_ref()).unwrap();
    let found = &directory.partitions().unwrap()[0];
    let (mut log, _) = directory.open_log(found, Arc::new(tiered()), &Default::default(), false, 0).unwrap();
    assert!(log.is_start_unrecorded());

    let mut copy = create(&crate::support::system(), &tiered());
    copy.reset_as_copy(&log, log.local_start_offset(), 0).unwrap();
    assert!(copy.is_start_unrecorded(), "a move to another directory settles nothing");

    log.reset_with_producers(Offset(173), ProducerState::default(), 0).unwrap();
    assert!(!log.is_start_unrecorded());
}
