//! Writes the log for the cleaner's benchmark. `cargo xtask bench` runs it.
//! The log has 1 KiB records, half of which overwrite a random earlier key.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Result, bail};
use platform::{OsFileSystem, Random};
use records::{BatchBuilder, BatchOptions, Codec, Compression};
use storage::{LogDirectory, PartitionOffset};
use types::{LeaderEpoch, TopicPartition};

const VALUE_BYTES: usize = 1024;
const RECORDS_PER_BATCH: usize = 64;

fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let [codec, bytes, directory, topic] = arguments[..] else {
        bail!("usage: cleaner_load CODEC BYTES LOG_DIRECTORY TOPIC")
    };
    let entry = write_log(Path::new(directory), topic, bytes.parse()?, codec.parse()?)?;
    println!("{topic} {} {}", entry.partition.partition, entry.offset);
    Ok(())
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
fn write_log(directory: &Path, topic: &str, bytes: u64, codec: Codec) -> Result<PartitionOffset> {
    let directory = LogDirectory::open(Arc::new(OsFileSystem), directory)?;
    let partition = TopicPartition { topic: topic.into(), partition: 0 };
    let mut log = directory.create_log(&partition, None, Arc::default(), 0)?;
    for batch in batches(bytes, codec) {
        log.append_trusted(&batch?, LeaderEpoch(0), 0)?;
    }
    log.roll(0)?;
    log.close(0)?;
    Ok(PartitionOffset { partition, offset: log.end_offset() })
}
