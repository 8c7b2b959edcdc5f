//! Logs that Kafka has written in message formats 0 and 1.

use std::path::PathBuf;

use platform::memory::Fault;
use platform::{FileSystem, MemoryFileSystem};
use records::legacy::DownConverter;
use records::{BatchBuilder, BatchOptions};
use storage::{Log, LogOptions};
use types::Offset;

use crate::support::{EPOCH, append_records, config, names, options, read_all, reopen};

const PER_SEGMENT: i64 = 24;
const WRITTEN_MS: i64 = 5000;

fn path(base: i64) -> PathBuf {
    format!("/data/t-0/{base:020}.log").into()
}

/// Each segment has one format in its first half, and one in its second.
fn log_of(seed: u64, formats: &[[i8; 2]]) -> MemoryFileSystem {
    let system = MemoryFileSystem::new(seed);
    system.set_time(WRITTEN_MS);
    system.create_directory_all("/data/t-0".as_ref()).unwrap();
    for (base, halves) in (0..).step_by(PER_SEGMENT as usize).zip(formats) {
        let mut segment = Vec::new();
        for offset in base..base + PER_SEGMENT {
            let options =
                BatchOptions { base_offset: Offset(offset), leader_epoch: EPOCH, ..Default::default() };
            let mut builder = BatchBuilder::new(options);
            builder.append(offset, None, Some(offset.to_string().as_bytes()), &[]).unwrap();
            let batch = builder.build_vec().unwrap();
            let magic = halves[usize::from(offset - base >= PER_SEGMENT / 2)];
            let mut converter = DownConverter::new(magic, Offset::ZERO, 1000);
            converter.push(&batch, 1000).unwrap();
            segment.extend(if magic == 2 { batch } else { converter.messages });
        }
        system.write_atomically(&path(base), &segment).unwrap();
        system.write_atomically(&path(base).with_extension("index"), &[]).unwrap();
    }
    for directory in ["/", "/data", "/data/t-0"] {
        system.sync_directory(directory.as_ref()).unwrap();
    }
    system.set_time(10 * WRITTEN_MS);
    system
}

fn values(offsets: std::ops::Range<i64>) -> Vec<(i64, String)> {
    offsets.map(|offset| (offset, offset.to_string())).collect()
}

#[test]
fn segments_are_converted_once_and_keep_their_age() {
    let system = log_of(1, &[[0, 0], [1, 2], [2, 2], [2, 1]]);
    let (mut log, opened) = reopen(&system, &config(), Offset(96), true);
    assert_eq!((opened.converted_segments, opened.conversion_error), (3, None));
    assert_eq!(read_all(&mut log, Offset::ZERO), values(0..96));
    assert_eq!(log.offset_for_timestamp(30).unwrap().unwrap().offset, Offset(30));
    assert_eq!(log.offset_written_before(WRITTEN_MS).unwrap(), Offset::ZERO);
    assert_eq!(log.offset_written_before(WRITTEN_MS + 1).unwrap(), Offset(96));
    assert_eq!(append_records(&mut log, 1, 100).base_offset, Offset(96));
    log.close(0).unwrap();
    assert!(names(&system).iter().all(|name| !name.contains("pending")));
    assert_eq!(reopen(&system, &config(), Offset(97), true).1.converted_segments, 0);
}

#[test]
fn a_fault_at_any_step_loses_nothing() {
    // A tiered log starts with its first leader epoch, and Kafka has none for old messages.
    let local_retention = Some(storage::Retention { ms: -1, bytes: -1 });
    let tiered = storage::LogConfig { local_retention, ..config() };
    for fault in [Fault::Halt, Fault::Full] {
        for call in 0..150 {
            let system = log_of(call, &[[0, 1], [1, 2]]);
            system.write_atomically("/data/t-0/leader-epoch-checkpoint".as_ref(), b"0\n1\n0 36\n").unwrap();
            system.plan_fault(call, fault);
            let first = Log::open(LogOptions { clean: true, ..options(&system, &config()) });
            assert!(call < 149 || first.is_ok(), "the faults must reach the last step");
            drop(first);
            system.heal();
            system.crash();
            let (mut log, _) = reopen(&system, &tiered, Offset(48), false);
            assert_eq!(read_all(&mut log, Offset::ZERO), values(0..48), "{fault:?} at call {call}");
        }
    }
}

#[test]
fn only_an_unsynced_end_is_cut_off() {
    let system = log_of(1, &[[1, 1]]);
    system.rot(&path(0), system.file_size(&path(0)).unwrap() - 1, b"x").unwrap();
    let (mut log, opened) = reopen(&system, &config(), Offset(10), false);
    assert_eq!((read_all(&mut log, Offset::ZERO), opened.truncated_bytes), (values(0..23), 36));

    let system = log_of(1, &[[1, 1], [1, 2]]);
    system.rot(&path(0), 100, b"x").unwrap();
    let damaged = system.peek(&path(0));
    let (mut log, opened) = reopen(&system, &config(), Offset(48), true);
    assert!(opened.conversion_error.unwrap().contains("near offset 2"));
    assert_eq!(system.peek(&path(0)), damaged);
    assert_eq!(read_all(&mut log, Offset(24)), values(24..48));
}

#[test]
fn messages_after_batches_are_converted_after_a_read_has_met_them() {
    let system = log_of(1, &[[2, 1], [2, 2]]);
    let (mut log, _) = reopen(&system, &config(), Offset(48), true);
    assert!(log.read(Offset(20), 1000, Offset(48), true).is_err());
    let (mut log, _) = reopen(&system, &config(), Offset(48), true);
    assert_eq!(read_all(&mut log, Offset::ZERO), values(0..48));
}
