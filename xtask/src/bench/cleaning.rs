//! The benchmark of the log cleaner. It uses one partition with 1 KiB records, half of which overwrite a random earlier
//! key. The log is written while the broker is stopped, and cleaning is triggered by setting `cleanup.policy=compact`
//! on the topic.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use platform::{OsFileSystem, Random};
use records::compression::{compress, decompress};
use records::{BatchBuilder, BatchOptions, Codec, Compression, HEADER_SIZE};
use storage::{CLEANER_OFFSET, LogDirectory, PartitionOffset, read_offsets};
use types::{LeaderEpoch, TopicPartition};

use super::MeasuredSystem;
use super::run::{Bench, Figure, less, measured, thread_cpu_time};
use crate::subject::Settings;

const VALUE_BYTES: usize = 1024;
const RECORDS_PER_BATCH: usize = 64;
const CLEANING_MAX: Duration = Duration::from_secs(1800);

pub fn clean(bench: &Bench, party: MeasuredSystem, codec: Codec) -> Result<Vec<Figure>> {
    let bytes = bench.sizes.cleaning_bytes;
    let per_gib = |cpu: f64| less("broker CPU", cpu * f64::from(1 << 30) / bytes as f64, "s/GiB");
    let Some(settings) = bench.settings(party)? else {
        return Ok(if codec == Codec::None {
            Vec::new()
        } else {
            vec![per_gib(codec_seconds(bytes, codec)?)]
        });
    };
    // Give the cleaner enough memory to handle all keys of a 10 GiB log in one pass.
    let settings = settings
        .property("log.cleaner.dedupe.buffer.size", 256 << 20)
        .property("log.cleaner.min.cleanable.ratio", 0)
        .property("log.cleaner.backoff.ms", 100)
        .property("log.retention.ms", -1);
    let address = settings.bootstrap();
    let on_topic = |load, topic: &str| {
        bench.load(&address, load, &[("topic", topic.into()), ("partitions", "1".into())])
    };
    let subject = settings.start()?;
    for topic in ["bench", "beside", "alone"] {
        on_topic("create", topic)?;
    }
    subject.stop()?;
    let beside = write_log(&settings, "beside", bytes, codec)?;
    let alone = write_log(&settings, "alone", bytes, codec)?;
    let subject = settings.start()?;
    let p99 = |seconds: u64| {
        bench
            .load(&address, "endtoend", &[("rate", "3000".into()), ("seconds", seconds.to_string())])?
            .number("p99")
    };
    // The first run and the first cleaner pass also warm up the JIT compiler of Kafka's JVM.
    p99(bench.sizes.seconds)?;
    let without = [p99(1)?, p99(1)?, p99(1)?];
    let mut during = Vec::new();
    on_topic("compact", "beside")?;
    until_cleaned(&settings, &beside, || p99(1).map(|us| during.push(us)))?;
    let ((), cpu) = measured(&subject, || {
        on_topic("compact", "alone")?;
        until_cleaned(&settings, &alone, || Ok(()))
    })?;
    subject.stop()?;
    let mean_ms = |us: &[f64]| us.iter().sum::<f64>() / us.len() as f64 / 1000.0;
    Ok(vec![
        per_gib(cpu),
        less("end-to-end p99 before", mean_ms(&without), "ms"),
        less("end-to-end p99 beside", mean_ms(&during), "ms"),
    ])
}

/// Generates batches whose record values total `bytes` bytes. The values are random digits, which compress to about
/// half their size.
fn batches(bytes: u64, codec: Codec) -> impl Iterator<Item = Result<Vec<u8>>> {
    let (mut random, mut keys) = (Random::new(1), 0);
    let digits: Vec<u8> = (0..4 << 20).map(|_| b'0' + random.below(10) as u8).collect();
    (0..bytes / (RECORDS_PER_BATCH * VALUE_BYTES) as u64).map(move |_| {
        let mut batch =
            BatchBuilder::new(BatchOptions { compression: Compression::new(codec), ..Default::default() });
        for _ in 0..RECORDS_PER_BATCH {
            let key = if random.one_in(2) { random.below(keys) } else { keys };
            keys = keys.max(key + 1);
            let value = &digits[random.below((digits.len() - VALUE_BYTES) as u64) as usize..][..VALUE_BYTES];
            batch.append(1, Some(format!("key-{key:012}").as_bytes()), Some(value), &[])?;
        }
        Ok(batch.build_vec()?)
    })
}

/// Fills the log of a topic. Returns the entry that the cleaner's checkpoint will contain once this log has been
/// cleaned.
fn write_log(settings: &Settings, topic: &str, bytes: u64, codec: Codec) -> Result<PartitionOffset> {
    let directory = LogDirectory::open(Arc::new(OsFileSystem), &settings.data())?;
    let partition = TopicPartition { topic: topic.into(), partition: 0 };
    let mut log = directory.create_log(&partition, None, Arc::default(), 0)?;
    for batch in batches(bytes, codec) {
        log.append_trusted(&batch?, LeaderEpoch(0), 0)?;
    }
    log.roll(0)?;
    log.close(0)?;
    Ok(PartitionOffset { partition, offset: log.end_offset() })
}

fn until_cleaned(
    settings: &Settings,
    entry: &PartitionOffset,
    mut meanwhile: impl FnMut() -> Result<()>,
) -> Result<()> {
    let began = Instant::now();
    while !read_offsets(&OsFileSystem, &settings.data().join(CLEANER_OFFSET))?.contains(entry) {
        ensure!(began.elapsed() < CLEANING_MAX, "{} is not cleaned after {CLEANING_MAX:?}", entry.partition);
        meanwhile()?;
        thread::sleep(Duration::from_millis(50));
    }
    Ok(())
}

/// Measures the lower bound for cleaning: the CPU seconds needed to decompress every batch once and to recompress half
/// of its data.
fn codec_seconds(bytes: u64, codec: Codec) -> Result<f64> {
    let mut total = Duration::ZERO;
    for batch in batches(bytes, codec) {
        let began = thread_cpu_time()?;
        let data = decompress(codec, &batch?[HEADER_SIZE..], usize::MAX)?;
        compress(Compression::new(codec), &data[..data.len() / 2], &mut Vec::new())?;
        total += thread_cpu_time()? - began;
    }
    Ok(total.as_secs_f64())
}
