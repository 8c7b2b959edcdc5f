//! Prints `.index`, `.timeindex`, `.txnindex` and `.snapshot` files.

use std::path::Path;

use records::Batch;

use internal_records::Source;

use super::{base_offset, read};
use crate::ToolExit;
use crate::options::Parsed;
use crate::output::say;

const NO_LIMIT: u64 = u64::MAX;
const OFFSET_ENTRY_BYTES: usize = 8;
const TIME_ENTRY_BYTES: usize = 12;

/// Prints offsets and positions, and compares them with the log file next to the index.
pub fn offsets(path: &Path, parsed: &Parsed) -> Result<(), ToolExit> {
    let bytes = read(path, NO_LIMIT)?;
    if bytes.len() < OFFSET_ENTRY_BYTES {
        say!("{} is empty.", path.display());
        return Ok(());
    }
    if parsed.has("index-sanity-check") {
        return check_size(path, bytes.len(), OFFSET_ENTRY_BYTES);
    }
    let log = read(&path.with_extension("log"), NO_LIMIT)?;
    let batch_bytes_max: i64 = parsed.number("max-message-size")?.unwrap_or(i64::MAX);
    let base = base_offset(path);
    let mut mismatches = Vec::new();
    let mut source = Source(&bytes);
    let mut first = true;
    while let (Some(relative), Some(position)) = (source.int32(), source.int32()) {
        let offset = base.saturating_add(i64::from(relative));
        // Only the first entry can have the segment's base offset. In a later entry, that offset marks the start of
        // unused, preallocated space.
        if offset == base && !first {
            break;
        }
        first = false;
        let rest = usize::try_from(position).ok().and_then(|position| log.get(position..));
        if let Some(Ok(Some(batch))) = rest.map(Batch::first) {
            let size = batch.header().size();
            if size as i64 > batch_bytes_max {
                return Err(ToolExit::error(format!(
                    "The batch at position {position} has {size} bytes, more than --max-message-size {batch_bytes_max}"
                )));
            }
            let last = batch.header().last_offset().0;
            if last != offset {
                mismatches.push((offset, last));
            }
        }
        if !parsed.has("verify-index-only") {
            say!("offset: {offset} position: {position}");
        }
    }
    if !mismatches.is_empty() {
        crate::tool_exit::note_failure();
        eprintln!("Mismatches in :{}", path.display());
    }
    for (indexed, found) in mismatches {
        eprintln!("  Index offset: {indexed}, log offset: {found}");
    }
    Ok(())
}

pub fn times(path: &Path, parsed: &Parsed) -> Result<(), ToolExit> {
    let bytes = read(path, NO_LIMIT)?;
    if parsed.has("index-sanity-check") {
        return check_size(path, bytes.len(), TIME_ENTRY_BYTES);
    }
    let base = base_offset(path);
    let mut source = Source(&bytes);
    let mut first = true;
    while let (Some(timestamp), Some(relative)) = (source.int64(), source.int32()) {
        let offset = base.saturating_add(i64::from(relative));
        if offset == base && !first {
            break;
        }
        first = false;
        if !parsed.has("verify-index-only") {
            say!("timestamp: {timestamp} offset: {offset}");
        }
    }
    Ok(())
}

fn check_size(path: &Path, length: usize, entry: usize) -> Result<(), ToolExit> {
    if !length.is_multiple_of(entry) {
        return Err(ToolExit::error(format!(
            "Index file {} is corrupt, found {length} bytes which is neither positive nor a multiple of {entry}.",
            path.display()
        )));
    }
    say!("{} passed sanity check.", path.display());
    Ok(())
}

/// Prints aborted transactions.
pub fn transactions(path: &Path) -> Result<(), ToolExit> {
    let bytes = read(path, NO_LIMIT)?;
    let mut source = Source(&bytes);
    while let Some(version) = source.int16() {
        let mut number = || source.int64();
        let (Some(producer), Some(first), Some(last), Some(stable)) =
            (number(), number(), number(), number())
        else {
            break;
        };
        say!(
            "version: {version} producerId: {producer} firstOffset: {first} lastOffset: {last} lastStableOffset: {stable}"
        );
    }
    Ok(())
}

/// Prints the state of producers.
pub fn producers(path: &Path) -> Result<(), ToolExit> {
    let bytes = read(path, NO_LIMIT)?;
    let mut source = Source(&bytes);
    // Skip the file header: version, checksum and entry count.
    source.take(10);
    while let Some(line) = producer(&mut source) {
        say!("{line}");
    }
    Ok(())
}

fn producer(source: &mut Source<'_>) -> Option<String> {
    let (id, epoch, last_sequence) = (source.int64()?, source.int16()?, source.int32()?);
    let (last_offset, delta, timestamp) = (source.int64()?, source.int32()?, source.int64()?);
    let (coordinator_epoch, transaction) = (source.int32()?, source.int64()?);
    let transaction = match transaction {
        ..0 => "OptionalLong.empty".to_owned(),
        offset => format!("OptionalLong[{offset}]"),
    };
    let mut line = format!(
        "producerId: {id} producerEpoch: {epoch} coordinatorEpoch: {coordinator_epoch} currentTxnFirstOffset: {transaction} \
         lastTimestamp: {timestamp} "
    );
    if last_sequence >= 0 {
        let first = last_sequence.saturating_sub(delta);
        line.push_str(&format!(
            "firstSequence: {first} lastSequence: {last_sequence} lastOffset: {last_offset} offsetDelta: {delta} timestamp: \
             {timestamp}"
        ));
    }
    Some(line)
}

#[cfg(test)]
mod tests {
    use records::{BatchBuilder, BatchOptions};

    use super::*;

    #[test]
    fn batch_above_the_maximum_size_is_an_error() {
        let folder = std::env::temp_dir().join(format!("dump-log-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let index = folder.join("00000000000000000000.index");
        let mut batch = BatchBuilder::new(BatchOptions::default());
        batch.append(0, None, Some(b"value"), &[]).unwrap();
        let batch = batch.build_vec().unwrap();
        std::fs::write(&index, [0; OFFSET_ENTRY_BYTES]).unwrap();
        std::fs::write(index.with_extension("log"), &batch).unwrap();
        for (size_max, is_dumped) in [(batch.len(), true), (batch.len() - 1, false)] {
            let arguments = ["--max-message-size".to_owned(), size_max.to_string()];
            let parsed = Parsed::parse(crate::dump_log::OPTIONS, &arguments).unwrap();
            assert_eq!(offsets(&index, &parsed).is_ok(), is_dumped, "{size_max}");
        }
        std::fs::remove_dir_all(&folder).unwrap();
    }
}
