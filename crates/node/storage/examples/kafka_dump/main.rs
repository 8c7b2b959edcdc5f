//! Checks that Apache Kafka can read Barnabas' log files. Kafka's DumpLogSegments tool reads logs that cover every
//! codec, record headers, transactions and several segments. This is done once after a clean shutdown and once with the
//! files as a kill leaves them. The tool also reads a compacted log. `cargo xtask interop storage` runs this program.

mod cleaned;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use anyhow::{Context, Result, bail, ensure};
use platform::OsFileSystem;
use records::{BatchBuilder, BatchOptions, Codec, Compression, RecordHeader};
use storage::{AppendContext, Log, LogConfig, LogDirectory, Marker};
use types::{LeaderEpoch, ProducerEpoch, ProducerId, TopicPartition, Uuid};

const START: i64 = 1_700_000_000_000;
/// Messages that Kafka's dump tool prints when it finds a problem in a file.
const COMPLAINTS: [&str; 8] = [
    "isvalid: false",
    "corrupt",
    "Corrupt",
    "Mismatches in",
    "Found timestamp mismatch",
    "Found out of order timestamp",
    "Indexed offset:",
    "Exception",
];

fn main() -> Result<()> {
    let class_path = std::env::args().nth(1).context("usage: kafka_dump CLASS_PATH_OF_KAFKA")?;
    let root = std::env::temp_dir().join(format!("kafka-dump-{}", std::process::id()));
    let outcome = check(&root, &class_path);
    fs::remove_dir_all(&root)?;
    outcome
}

fn check(root: &Path, class_path: &str) -> Result<()> {
    for clean in [true, false] {
        let directory = root.join(if clean { "clean" } else { "killed" });
        let written = write(&directory, clean)?;
        let files = files(&directory)?;
        check_dump(class_path, &files, &written)?;
        check_indexes(class_path, &files, clean)?;
        println!("{}: {} records in {} files are correct", directory.display(), written.records, files.len());
    }
    cleaned::check(&root.join("cleaned"), class_path)
}

/// The numbers of records, markers, batches and aborted transactions written, for comparison with the output of Kafka's
/// dump tool.
#[derive(Default)]
struct Written {
    records: usize,
    markers: usize,
    batches_of: [usize; 5],
    aborted: usize,
}

fn write(root: &Path, clean: bool) -> Result<Written> {
    let directory = LogDirectory::open(Arc::new(OsFileSystem), root)?;
    let config = Arc::new(LogConfig {
        segment_bytes: 20_000,
        index_interval_bytes: 500,
        message_timestamp_after_max_ms: i64::MAX,
        ..LogConfig::default()
    });
    let mut written = Written::default();
    let partition = |topic: &str| TopicPartition { topic: Arc::from(topic), partition: 0 };
    for (topic, fill) in [
        ("codecs", fill_codecs as fn(&mut Log, &mut Written) -> Result<()>),
        ("transactions", fill_transactions),
    ] {
        let mut log =
            directory.create_log(&partition(topic), Some(Uuid([7; 16])), Arc::clone(&config), START)?;
        fill(&mut log, &mut written)?;
        ensure!(log.segment_count() > 2, "{topic} has {} segments", log.segment_count());
        if clean {
            log.close(START)?;
        }
    }
    Ok(written)
}

fn append(log: &mut Log, options: BatchOptions, count: usize, written: &mut Written) -> Result<()> {
    let codec = options.compression.codec();
    let mut builder = BatchBuilder::new(options);
    for i in 0..count {
        let number = written.records + i;
        let value = format!("value {number} {}", "v".repeat(number % 90));
        let headers = [
            RecordHeader { key: b"name", value: Some(b"\xe2\x9c\x93") },
            RecordHeader { key: b"name", value: None },
        ];
        let key = (!number.is_multiple_of(3)).then(|| format!("key {}", number % 17));
        let value = (number % 10 != 9).then_some(value.as_bytes());
        let timestamp = START + (number as i64 / 7) * 50 - (number as i64 % 5) * 20;
        builder.append(timestamp, key.as_deref().map(str::as_bytes), value, &headers[..number % 3])?;
    }
    let context = AppendContext { now_ms: START, api_version: 13 };
    log.append_as_leader(&builder.build()?, LeaderEpoch(written.records as i32 / 500), &context)?;
    written.records += count;
    written.batches_of[usize::from(codec.id())] += 1;
    Ok(())
}

fn fill_codecs(log: &mut Log, written: &mut Written) -> Result<()> {
    for turn in 0..400 {
        let compression = Compression::new(Codec::ALL[turn / 3 % 5]);
        append(log, BatchOptions { compression, ..BatchOptions::default() }, 1 + turn % 9, written)?;
        if turn % 100 == 50 {
            log.flush(START)?;
        }
    }
    Ok(())
}

fn fill_transactions(log: &mut Log, written: &mut Written) -> Result<()> {
    let mut sequences = [0; 4];
    for turn in 0..300usize {
        let id = turn % 4;
        let count = 1 + turn % 5;
        let options = BatchOptions {
            compression: Compression::new(Codec::ALL[turn % 5]),
            producer_id: ProducerId(1000 + id as i64),
            producer_epoch: ProducerEpoch(2),
            base_sequence: sequences[id],
            transactional: id != 0,
            ..BatchOptions::default()
        };
        sequences[id] += count as i32;
        append(log, options, count, written)?;
        if turn % 7 == 6 && id != 0 {
            let marker = Marker {
                producer_id: ProducerId(1000 + id as i64),
                producer_epoch: ProducerEpoch(2),
                coordinator_epoch: 3,
                commit: turn % 2 == 0,
                raises_epoch: false,
            };
            log.append_marker(&marker, LeaderEpoch(written.records as i32 / 500), START + turn as i64)?;
            written.markers += 1;
            written.aborted += usize::from(!marker.commit);
        }
    }
    Ok(())
}

fn files(root: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(root)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(files(&path)?);
        } else if path.extension().is_some_and(|extension| {
            ["log", "index", "timeindex", "txnindex", "snapshot"].iter().any(|known| extension == *known)
        }) {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

fn dump(class_path: &str, flags: &[&str], files: &[&PathBuf]) -> Result<String> {
    let (text, gap) = dump_with_gaps(class_path, flags, files)?;
    ensure!(gap.is_none(), "DumpLogSegments found a gap: {gap:?}");
    Ok(text)
}

/// Runs Kafka's dump tool. Returns its output, and the first line in which it reports a gap in the offsets, if there is
/// one.
fn dump_with_gaps(class_path: &str, flags: &[&str], files: &[&PathBuf]) -> Result<(String, Option<String>)> {
    let names: Vec<String> = files.iter().map(|path| path.display().to_string()).collect();
    let output = Command::new("java")
        .args(["-Xmx256m", "-cp", class_path, "org.apache.kafka.tools.DumpLogSegments"])
        .args(flags)
        .args(["--files", &names.join(",")])
        .output()
        .context("java could not be started")?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "DumpLogSegments ended with {}: {errors}", output.status);
    let mut gap = None;
    for line in text.lines().chain(errors.lines()) {
        // Ignore the payload part of the line, because a record's value may happen to contain one of the error texts.
        let line = line.split(" payload: ").next().unwrap_or_default();
        // The tool wrongly reports a gap from offset -1 before the first record of every later segment. Ignore these
        // reports.
        let is_gap = line.contains(" is followed by ") && !line.trim().starts_with("-1 ");
        gap = gap.or_else(|| is_gap.then(|| line.to_owned()));
        if let Some(complaint) = COMPLAINTS.iter().find(|complaint| line.contains(*complaint)) {
            bail!("DumpLogSegments reports {complaint:?}: {line}");
        }
    }
    Ok((text, gap))
}

fn of_kind<'a>(files: &'a [PathBuf], extension: &str) -> Vec<&'a PathBuf> {
    files.iter().filter(|path| path.extension().is_some_and(|found| found == extension)).collect()
}

fn check_dump(class_path: &str, files: &[PathBuf], written: &Written) -> Result<()> {
    let text = dump(class_path, &["--deep-iteration", "--print-data-log"], &of_kind(files, "log"))?;
    let count = |what: &str| text.lines().filter(|line| line.contains(what)).count();
    let markers = count("endTxnMarker:");
    let records = text.lines().filter(|line| line.starts_with("| offset: ")).count() - markers;
    let expected = (written.records, written.markers);
    ensure!(
        (records, markers) == expected,
        "{records} records and {markers} markers instead of {expected:?}"
    );
    for codec in Codec::ALL {
        let mut expected = written.batches_of[usize::from(codec.id())];
        expected += if codec == Codec::None { written.markers } else { 0 };
        let found = count(&format!("compresscodec: {codec} "));
        ensure!(found == expected, "{found} batches of {codec} instead of {expected}");
    }
    let aborted = dump(class_path, &[], &of_kind(files, "txnindex"))?;
    let aborted = aborted.lines().filter(|line| line.starts_with("version: 0 producerId: ")).count();
    let most = written.aborted;
    ensure!(aborted > 0 && aborted <= most, "{aborted} aborted transactions instead of 1 to {most}");
    let producers = dump(class_path, &[], &of_kind(files, "snapshot"))?;
    let has_producer = producers.contains("producerId: 1003 producerEpoch: 2 coordinatorEpoch: 3");
    ensure!(has_producer, "producer 1003 is missing in the snapshots: {producers}");
    Ok(())
}

/// Checks that index entries point to the right batches. Kafka's dump tool needs the `.log` file to be next to the
/// index.
fn check_indexes(class_path: &str, files: &[PathBuf], clean: bool) -> Result<()> {
    let indexes = of_kind(files, "index");
    ensure!(indexes.len() == of_kind(files, "log").len() || !clean, "a log file has no index");
    let sane = dump(class_path, &["--index-sanity-check"], &indexes)?;
    let passed = sane.lines().filter(|line| line.ends_with("passed sanity check.")).count();
    ensure!(passed == indexes.len(), "only {passed} of {} indexes passed the sanity check", indexes.len());
    dump(class_path, &["--verify-index-only"], &indexes)?;
    dump(class_path, &["--verify-index-only"], &of_kind(files, "timeindex"))?;
    let entries = dump(class_path, &[], &indexes)?;
    let entries = entries.lines().filter(|line| line.starts_with("offset: ")).count();
    ensure!(entries > 50, "the indexes have only {entries} entries");
    Ok(())
}
