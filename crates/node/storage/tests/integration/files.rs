//! Open files: which ones a log keeps open, that closing them loses nothing, and what happens at the limit of open
//! files.

use platform::memory::Fault;
use platform::{FileSystem, MemoryFileSystem};
use storage::{AppendContext, AppendError, Log, ReadError};
use types::{Offset, Uuid};

use crate::support::*;

const CONTEXT: AppendContext = AppendContext { now_ms: 0, api_version: 13 };

/// A file system with a log directory that survives a crash.
fn system_with_directory() -> MemoryFileSystem {
    let system = system();
    system.create_directory_all("/data".as_ref()).unwrap();
    system.sync_directory("/".as_ref()).unwrap();
    system
}

/// Closes all files of the log. This takes more than one call, because the first call may only clear the files'
/// "recently used" flags.
fn free(log: &mut Log) {
    log.free_files().unwrap();
    log.free_files().unwrap();
    assert_eq!(log.open_files(), 0);
}

#[test]
fn an_unused_log_keeps_no_file_open() {
    let system = system();
    let logs: Vec<Log> = (0..20)
        .map(|number| {
            let directory = format!("/data/t-{number}").into();
            let open = storage::LogOptions { directory, ..options(&system, &config()) };
            let mut log = Log::create(open, Some(Uuid([7; 16]))).unwrap();
            assert!(log.take_opened() && !log.take_opened());
            log.close_idle_files();
            assert!(!log.close_idle_files(), "there is nothing to flush");
            log
        })
        .collect();
    assert_eq!((logs.iter().map(Log::open_files).sum::<usize>(), system.open_files()), (0, 0));
}

#[test]
fn unsynced_files_stay_open_or_are_synced() {
    let system = system_with_directory();
    let mut log = create(&system, &config());
    log.flush(0).unwrap();
    append_records(&mut log, 1, 0);
    log.close_idle_files();
    assert!(log.close_idle_files() && log.open_files() == 1, "a flush is needed");
    log.flush(0).unwrap();
    assert!(!log.close_idle_files() && log.open_files() == 0);

    append_records(&mut log, 1, 0);
    free(&mut log);
    system.crash_keeping_nothing();
    let (mut log, _) = reopen(&system, &config(), Offset(0), false);
    assert_eq!(read_all(&mut log, Offset(0)).len(), 2);

    append_records(&mut log, 1, 0);
    log.free_files().unwrap();
    system.plan_fault(0, Fault::Error);
    assert!(log.free_files().is_err_and(|error| error.is_directory_failed()), "the error is returned");
}

#[test]
fn a_file_in_use_is_not_closed() {
    let system = system();
    let mut log = create(&system, &config());
    append_records(&mut log, 1, 0);
    let plan = log.flush_plan(0).unwrap();
    let read = log.read(Offset(0), 1000, Offset(1), true).unwrap();
    for _ in 0..3 {
        log.free_files().unwrap();
        assert_eq!(log.open_files(), 1);
    }
    plan.run(&system).unwrap();
    drop((plan, read));
    free(&mut log);
}

/// Runs every log operation under each possible limit of open files. The log may refuse some operations, but it must
/// lose nothing, and must work again once the limit is raised.
#[test]
fn nothing_is_lost_at_the_limit_of_open_files() {
    for limit in 0..4 {
        let system = system_with_directory();
        let mut log = create(&system, &config());
        let (mut appended, mut refused) = (0, 0);
        for turn in 0..200 {
            free(&mut log);
            system.set_open_files_max(if turn % 2 == 0 { limit as usize } else { usize::MAX });
            let bytes = batch(&[&format!("{appended} and some thirty bytes ...")], turn);
            match log.append_as_leader(&bytes, EPOCH, &CONTEXT) {
                Ok(_) => appended += 1,
                Err(AppendError::Storage(error)) => {
                    assert!(error.is_out_of_files() && log.take_out_of_files(), "{error}");
                    refused += 1;
                }
                Err(other) => panic!("{other}"),
            }
            match log.read(Offset(turn % appended.max(1)), 1000, log.end_offset(), true) {
                Ok(_) => {}
                Err(ReadError::Storage(error)) => assert!(error.is_out_of_files(), "{error}"),
                Err(other) => panic!("{other}"),
            }
            let flushed = if turn % 7 == 0 { log.checkpoint_plan(0) } else { log.flush_plan(0) };
            match flushed {
                Ok(plan) => {
                    // Lift the limit on open files before running the flush plan, because syncing a directory needs a
                    // descriptor too.
                    system.set_open_files_max(usize::MAX);
                    plan.run(&system).unwrap();
                    log.flushed(plan.to);
                    assert_eq!(log.flushed_offset(), Offset(appended));
                }
                Err(error) => assert!(error.is_out_of_files(), "{error}"),
            }
            system.set_open_files_max(usize::MAX);
            log.flush(0).unwrap();
            if turn % 20 == 19 {
                system.crash_keeping_nothing();
                log = reopen(&system, &config(), log.recovery_point(), false).0;
                assert_eq!(log.end_offset(), Offset(appended), "{limit} {turn}");
            }
        }
        assert!(appended > 90 && (limit > 0 || refused > 90), "{limit}: {appended} and {refused}");
        let expected = |at: i64| (at, format!("{at} and some thirty bytes ..."));
        assert_eq!(read_all(&mut log, Offset(0)), (0..appended).map(expected).collect::<Vec<_>>());
    }
}

#[test]
fn a_failed_reset_leaves_the_log_unchanged() {
    let system = system();
    let mut log = create(&system, &config());
    for time in 0..20 {
        append_records(&mut log, 1, time);
    }
    free(&mut log);
    system.set_open_files_max(0);
    assert!(log.truncate_fully_and_start_at(Offset(50), 0).is_err_and(|error| error.is_out_of_files()));
    system.set_open_files_max(usize::MAX);
    assert_eq!(read_all(&mut log, Offset(0)).len(), 20);
    log.truncate_fully_and_start_at(Offset(50), 0).unwrap();
    assert_eq!((log.start_offset(), log.end_offset(), log.segment_count()), (Offset(50), Offset(50), 1));
    assert!(system.exists("/data/t-0/00000000000000000050.log".as_ref()));
}
