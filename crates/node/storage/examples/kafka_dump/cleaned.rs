//! Lets Apache Kafka read a log that the cleaner has compacted. Kafka must find exactly the newest committed record of
//! each key, with its offset and its timestamp.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use platform::{OsFileSystem, Random};
use records::{BatchBuilder, BatchOptions, Codec, Compression};
use storage::{CleaningOptions, CleaningStep, Log, LogConfig, LogDirectory, Marker};
use types::{LeaderEpoch, ProducerEpoch, ProducerId, TopicPartition};

use super::{START, check_indexes, dump, files, of_kind};

pub fn check(root: &Path, class_path: &str) -> Result<()> {
    let expected = write(root)?;
    let mut files = files(root)?;
    // Skip empty files. The active segment is empty, and the tool does not check an empty index.
    files.retain(|path| path.metadata().is_ok_and(|about| about.len() > 0));
    let (text, _) = super::dump_with_gaps(class_path, &["--print-data-log"], &of_kind(&files, "log"))?;
    let records =
        text.lines().filter(|line| line.starts_with("| offset: ") && !line.contains("endTxnMarker"));
    let without_sizes = |line: &str| {
        Some(format!("{} key: {}", line.split_once(" keySize")?.0, line.split_once(" key: ")?.1))
    };
    let found: BTreeSet<String> = records.filter_map(without_sizes).collect();
    let difference = found.symmetric_difference(&expected).next();
    ensure!(difference.is_none(), "the cleaned log differs in {difference:?}");
    for part in [" count: 0 ", "deleteHorizonMs: OptionalLong["] {
        ensure!(text.contains(part), "no batch of the cleaned log has {part:?}");
    }
    let aborted = dump(class_path, &[], &of_kind(&files, "txnindex"))?.matches("producerId: ").count();
    let markers = text.matches("endTxnMarker: ABORT").count();
    ensure!(aborted == markers, "{aborted} aborted transactions for {markers} markers");
    check_indexes(class_path, &files, true)?;
    println!("{}: {} records in {} files are correct", root.display(), found.len(), files.len());
    Ok(())
}

/// Writes transactions with all codecs and compacts them in three passes. Returns the lines that Kafka's dump of the
/// log must contain.
fn write(root: &Path) -> Result<BTreeSet<String>> {
    let config =
        LogConfig { compact: true, segment_bytes: 20_000, index_interval_bytes: 300, ..Default::default() };
    let partition = TopicPartition { topic: "cleaned".into(), partition: 0 };
    let mut log = LogDirectory::open(Arc::new(OsFileSystem), root)?.create_log(
        &partition,
        None,
        Arc::new(config),
        START,
    )?;
    let (mut random, mut newest) = (Random::new(1), BTreeMap::new());
    for turn in 0..600 {
        let (producer_id, producer_epoch, commit) = (ProducerId(7), ProducerEpoch(turn), !random.one_in(4));
        let compression = Compression::new(Codec::ALL[random.below(5) as usize]);
        let options = BatchOptions {
            compression,
            producer_id,
            producer_epoch,
            base_sequence: 0,
            transactional: true,
            ..Default::default()
        };
        let mut batch = BatchBuilder::new(options);
        for offset in (log.end_offset().0..).take(1 + random.below(5) as usize) {
            let (key, timestamp) = (format!("k{}", random.below(400)), START + offset);
            let value = (!random.one_in(8)).then(|| format!("v{offset}"));
            batch.append(timestamp, Some(key.as_bytes()), value.as_deref().map(str::as_bytes), &[])?;
            let payload = value.map(|value| format!(" payload: {value}")).unwrap_or_default();
            let line = format!("| offset: {offset} CreateTime: {timestamp} key: {key}{payload}");
            newest.extend(commit.then_some((key, line)));
        }
        let epoch = LeaderEpoch(i32::from(turn) / 50);
        log.append_trusted(&batch.build()?, epoch, START)?;
        let marker =
            Marker { producer_id, producer_epoch, coordinator_epoch: 0, commit, raises_epoch: false };
        log.append_marker(&marker, epoch, START)?;
        if turn % 200 == 199 {
            clean(&mut log)?;
        }
    }
    log.close(START)?;
    Ok(newest.into_values().collect())
}

fn clean(log: &mut Log) -> Result<()> {
    log.roll(START)?;
    log.flush(START)?;
    log.on_high_watermark(log.end_offset());
    let options = CleaningOptions {
        now_ms: START,
        delete_retention_ms: 86_400_000,
        removes_expired: true,
        map_bytes: 1 << 20,
        map_load_factor: 0.9,
        buffer_bytes: 4096,
        hash_key: [1; 16],
    };
    let cleanable = log.cleanable(log.end_offset(), 0, START)?.context("nothing is cleanable")?;
    let mut pass = log.begin_cleaning(&cleanable, &options)?;
    while log.continue_cleaning(&mut pass)? == CleaningStep::Run {
        pass.run(u64::MAX);
    }
    Ok(())
}
