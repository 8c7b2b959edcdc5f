//! Logs in memory, and batches to append to them.

use std::path::PathBuf;
use std::sync::Arc;

use platform::{FileSystem, MemoryFileSystem};
use records::{Batch, BatchBuilder, BatchOptions, Batches, Compression};
use storage::{
    AppendContext, Appended, CleaningOptions, CleaningStatistics, CleaningStep, Log, LogConfig, LogOptions,
    Opened,
};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, TopicPartition};

pub const EPOCH: LeaderEpoch = LeaderEpoch(0);

pub fn config() -> LogConfig {
    LogConfig { segment_bytes: 1000, index_interval_bytes: 100, ..LogConfig::default() }
}

pub fn options(system: &MemoryFileSystem, config: &LogConfig) -> LogOptions {
    LogOptions {
        file_system: Arc::new(system.clone()),
        directory: PathBuf::from("/data/t-0"),
        partition: TopicPartition { topic: Arc::from("t"), partition: 0 },
        config: Arc::new(config.clone()),
        topic_id: None,
        recovery_point: Some(Offset::ZERO),
        start_offset: Offset::ZERO,
        clean: false,
        now_ms: 0,
        seed: 1,
    }
}

pub fn create(system: &MemoryFileSystem, config: &LogConfig) -> Log {
    Log::create(options(system, config), None).unwrap()
}

pub fn reopen(
    system: &MemoryFileSystem,
    config: &LogConfig,
    recovery_point: Offset,
    clean: bool,
) -> (Log, Opened) {
    Log::open(LogOptions { recovery_point: Some(recovery_point), clean, ..options(system, config) }).unwrap()
}

pub fn system() -> MemoryFileSystem {
    MemoryFileSystem::new(1)
}

/// The producer of a batch: id, epoch, first sequence number, and whether the batch is in a transaction.
pub type Producer = (i64, i16, i32, bool);

pub fn batch_with(
    values: &[&str],
    timestamp: i64,
    producer: Option<Producer>,
    compression: Compression,
) -> Vec<u8> {
    let mut options = BatchOptions { compression, ..BatchOptions::default() };
    if let Some((id, epoch, sequence, transactional)) = producer {
        options.producer_id = ProducerId(id);
        options.producer_epoch = ProducerEpoch(epoch);
        options.base_sequence = sequence;
        options.transactional = transactional;
    }
    let mut builder = BatchBuilder::new(options);
    for value in values {
        builder.append(timestamp, Some(b"k"), Some(value.as_bytes()), &[]).unwrap();
    }
    builder.build().unwrap().to_vec()
}

pub fn batch(values: &[&str], timestamp: i64) -> Vec<u8> {
    batch_with(values, timestamp, None, Compression::NONE)
}

pub fn append(log: &mut Log, bytes: &[u8]) -> Appended {
    log.append_as_leader(bytes, EPOCH, &AppendContext { now_ms: 0, api_version: 13 }).unwrap()
}

/// Appends a batch of `count` records with the given timestamp. A batch of one record has about 100 bytes.
pub fn append_records(log: &mut Log, count: usize, timestamp: i64) -> Appended {
    append(log, &batch(&vec!["a value of some thirty bytes ..."; count], timestamp))
}

/// The offsets and values of all records from an offset to the end.
pub fn read_all(log: &mut Log, from: Offset) -> Vec<(i64, String)> {
    let (mut found, mut at) = (Vec::new(), from);
    while at < log.end_offset() {
        let read = log.read(at, u64::MAX, log.end_offset(), true).unwrap();
        let bytes = read.slice.expect("there is more").read().unwrap();
        for batch in Batches::new(&bytes) {
            let batch: Batch<'_> = batch.unwrap();
            batch.verify_crc().unwrap();
            at = batch.next_offset();
            if batch.is_control() {
                continue;
            }
            let data = batch.data(1 << 20).unwrap();
            for record in batch.records(&data) {
                let record = record.unwrap();
                if record.offset >= from {
                    let value = String::from_utf8_lossy(record.value.unwrap_or_default()).into_owned();
                    found.push((record.offset.0, value));
                }
            }
        }
    }
    found
}

/// Scans the whole log, and surveys what has failed.
pub fn survey(log: &mut Log) {
    let mut next = Offset::ZERO;
    while let Some(mut job) = log.begin_survey().unwrap().or_else(|| log.begin_scan(next).unwrap()) {
        while !job.is_done() {
            job.run(200);
        }
        next = next.max(job.end_offset());
        log.end_verification(job);
    }
}

pub fn assert_intact(log: &mut Log) {
    survey(log);
    assert_eq!(log.damage(), []);
}

/// A crash alone must not look like damage.
pub fn assert_no_loss(log: &mut Log, opened: &Opened, context: &str) {
    assert_eq!((log.lost_end(), &opened.missing_segments[..]), (None, &[][..]), "{context}");
    assert_eq!(log.take_restored_files(), [], "{context}");
}

pub fn names(system: &MemoryFileSystem) -> Vec<String> {
    let entries = system.read_directory("/data/t-0".as_ref()).unwrap();
    entries.into_iter().map(|entry| entry.name).collect()
}

/// As Kafka and older releases do when they open the log.
pub fn remove_manifest(system: &MemoryFileSystem) {
    for name in names(system).iter().filter(|name| name.starts_with("barnabas-manifest")) {
        system.remove_file(format!("/data/t-0/{name}").as_ref()).unwrap();
    }
}

/// Options for a cleaner pass that keeps tombstones for 100 ms.
pub fn cleaning_options(now_ms: i64) -> CleaningOptions {
    CleaningOptions {
        now_ms,
        delete_retention_ms: 100,
        removes_expired: true,
        map_bytes: 1 << 16,
        map_load_factor: 0.9,
        buffer_bytes: 300,
        hash_key: [7; 16],
    }
}

/// Runs one pass of the cleaner with all records committed. `None` if nothing is cleanable.
pub fn clean(log: &mut Log, options: &CleaningOptions) -> storage::Result<Option<CleaningStatistics>> {
    log.on_high_watermark(log.end_offset());
    let Some(cleanable) = log.cleanable(log.end_offset(), 0, options.now_ms)? else { return Ok(None) };
    let mut pass = log.begin_cleaning(&cleanable, options)?;
    loop {
        match log.continue_cleaning(&mut pass)? {
            CleaningStep::Run => pass.run(700),
            CleaningStep::Flush => log.flush(options.now_ms)?,
            CleaningStep::Done | CleaningStep::Abandoned => return Ok(Some(pass.statistics())),
        }
    }
}
