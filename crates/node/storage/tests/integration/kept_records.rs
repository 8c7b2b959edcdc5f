//! Truncations that keep the removed records aside.

use std::path::{Path, PathBuf};

use platform::memory::Fault;
use platform::{FileSystem, MemoryFileSystem};
use records::Batches;
use storage::{KEPT_DIRECTORY_PREFIX, KeepLimits, Kept, Log, LogConfig, Truncation};
use types::Offset;

use crate::support::*;

const LIMITS: KeepLimits = KeepLimits { retention_ms: 1000, bytes_max: 1 << 30 };
const END: i64 = 30;

/// A synced log with the segments 0, 9, 18 and 27.
fn filled(system: &MemoryFileSystem) -> Log {
    let mut log = create(system, &config());
    for _ in 0..END {
        append_records(&mut log, 1, 0);
    }
    log.flush(0).unwrap();
    assert_eq!(log.active_segment_base(), Offset(27));
    log
}

fn truncate(log: &mut Log, offset: i64, limits: KeepLimits, now_ms: i64) -> Result<Kept, String> {
    loop {
        match log.truncate_keeping(Offset(offset), limits, now_ms).map_err(|error| error.to_string())? {
            Truncation::Done(kept) => return Ok(kept),
            Truncation::AwaitsFlush => log.flush(now_ms).map_err(|error| error.to_string())?,
        }
    }
}

fn kept_paths(system: &MemoryFileSystem) -> Vec<PathBuf> {
    let directories = names(system).into_iter().filter(|name| name.starts_with(KEPT_DIRECTORY_PREFIX));
    let directories = directories.map(|name| Path::new("/data/t-0").join(name));
    directories.flat_map(|path| system.names(&path).into_iter().map(move |name| path.join(name))).collect()
}

fn kept_offsets(system: &MemoryFileSystem) -> Vec<i64> {
    let mut offsets = Vec::new();
    for path in kept_paths(system) {
        let bytes = system.read(&path).unwrap();
        let valid = Batches::new(&bytes).flatten().filter(|batch| batch.verify_crc().is_ok());
        offsets.extend(valid.map(|batch| batch.base_offset().0));
    }
    offsets
}

#[test]
fn removed_records_are_kept_and_only_a_part_of_a_segment_is_copied() {
    for (offset, copied_batches) in [(0, 0), (4, 5), (9, 0), (26, 1), (27, 0), (29, 1)] {
        let system = system();
        let mut log = filled(&system);
        let batch_bytes = log.size() / END as u64;
        system.start_trace();
        let kept = truncate(&mut log, offset, LIMITS, 0).unwrap();
        let is_copy = |call: &platform::memory::Call| {
            call.operation == platform::memory::Operation::Write
                && call.path.to_string_lossy().contains(KEPT_DIRECTORY_PREFIX)
        };
        let copied: u64 = system.take_trace().iter().filter(|call| is_copy(call)).map(|call| call.size).sum();
        assert_eq!(copied, copied_batches * batch_bytes, "{offset}");
        assert_eq!(kept.failure, None);
        assert_eq!(kept.files.unwrap().first_offset, Offset(offset));
        assert_eq!(append_records(&mut log, 1, 0).base_offset, Offset(offset));
        assert_eq!(read_all(&mut log, Offset(0)).len() as i64, offset + 1);
        assert_eq!(kept_offsets(&system), Vec::from_iter(offset..END));
    }
}

#[test]
fn a_large_part_of_a_segment_is_copied_in_steps() {
    let system = system();
    let mut log = create(&system, &LogConfig { segment_bytes: 1 << 30, ..config() });
    let large = batch(&[&"x".repeat(900_000)], 0);
    for _ in 0..12 {
        append(&mut log, &large);
    }
    for _ in 0..2 {
        // Only a flush lets it go on.
        for _ in 0..2 {
            assert_eq!(log.truncate_keeping(Offset(1), LIMITS, 0).unwrap(), Truncation::AwaitsFlush);
        }
        log.flush(0).unwrap();
    }
    assert!(matches!(log.truncate_keeping(Offset(1), LIMITS, 0), Ok(Truncation::Done(_))));
    assert_eq!(kept_offsets(&system), Vec::from_iter(1..12));
}

#[test]
fn after_a_crash_at_any_call_each_record_is_in_the_log_or_kept() {
    for offset in [0, 4, 9] {
        for calls in 0.. {
            let mut is_done = false;
            for seed in 0..8 {
                let system = MemoryFileSystem::new(seed);
                let mut log = filled(&system);
                system.sync_everything("/".as_ref()).unwrap();
                system.plan_fault(calls, Fault::Halt);
                let truncated = truncate(&mut log, offset, LIMITS, 0);
                is_done = truncated.is_ok() && !system.is_halted();
                drop(log);
                system.crash();
                let (mut log, _) = reopen(&system, &config(), Offset(27), false);
                let end = log.end_offset().0;
                assert!(end >= offset, "{offset} {calls} {seed}");
                assert_eq!(read_all(&mut log, Offset(0)).len() as i64, end, "{offset} {calls} {seed}");
                let kept = kept_offsets(&system);
                assert!((end..END).all(|at| kept.contains(&at)), "{offset} {calls} {seed}: {end}, {kept:?}");
            }
            if is_done {
                break;
            }
        }
    }
}

#[test]
fn a_full_disk_or_an_error_does_not_stop_the_truncation() {
    let full = |system: &MemoryFileSystem| system.set_capacity(system.used());
    let broken = |system: &MemoryFileSystem| system.break_path("/data/t-0/truncated-0".as_ref());
    for fault in [full, broken] {
        let system = system();
        let mut log = filled(&system);
        fault(&system);
        assert!(truncate(&mut log, 4, LIMITS, 0).unwrap().failure.is_some());
        assert_eq!(append_records(&mut log, 1, 0).base_offset, Offset(4));
    }
}

#[test]
fn kept_records_go_by_size_space_and_age() {
    let system = system();
    let mut log = filled(&system);
    let limits = KeepLimits { bytes_max: log.size() / 2, ..LIMITS };
    let kept = truncate(&mut log, 4, limits, 0).unwrap();
    assert!(kept.failure.unwrap().contains("exceed the limit"));
    assert_eq!(kept_offsets(&system), Vec::from_iter(18..END));
    log.close(0).unwrap();
    drop(log);

    let (mut log, _) = reopen(&system, &config(), Offset(4), true);
    assert_eq!(log.remove_kept_records(limits, 999).unwrap().bytes, 0);
    system.set_capacity(system.used());
    assert!(log.remove_kept_records(limits, 999).unwrap().for_space);
    assert_eq!(kept_offsets(&system), Vec::from_iter(27..END));
    assert!(!log.remove_kept_records(limits, 1000).unwrap().for_space);
    assert!(names(&system).iter().all(|name| !name.starts_with(KEPT_DIRECTORY_PREFIX)));
}

#[test]
fn the_copy_of_a_truncation_that_is_not_continued_goes() {
    let system = system();
    let mut log = filled(&system);
    let limits = KeepLimits { retention_ms: i64::MAX, ..LIMITS };
    assert_eq!(log.truncate_keeping(Offset(4), limits, 0).unwrap(), Truncation::AwaitsFlush);
    assert_eq!(log.truncate_keeping(Offset(7), limits, 0).unwrap(), Truncation::AwaitsFlush);
    assert_eq!(kept_offsets(&system), [7, 8]);
    log.remove_kept_records(limits, 61_000).unwrap();
    assert_eq!(kept_offsets(&system), [0; 0]);
    assert_eq!(log.end_offset(), Offset(END));
}

#[test]
fn a_directory_that_keeps_an_open_file_is_removed_later() {
    let system = system();
    system.set_remote(true);
    let mut log = filled(&system);
    truncate(&mut log, 4, LIMITS, 0).unwrap();
    let stalled_response = system.open(&kept_paths(&system)[1], platform::OpenMode::Read).unwrap();
    assert!(log.remove_kept_records(LIMITS, 1000).unwrap().bytes > 0);
    assert_eq!(log.remove_kept_records(LIMITS, 1000).unwrap().bytes, 0);
    drop(stalled_response);
    log.remove_kept_records(LIMITS, 1000).unwrap();
    assert!(names(&system).iter().all(|name| !name.starts_with(KEPT_DIRECTORY_PREFIX)));
}
