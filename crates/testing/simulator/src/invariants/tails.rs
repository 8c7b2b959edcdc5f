//! Invariant: the recent batches that a log serves from memory are those of its active segment, also after a truncation,
//! a move or a pass of the cleaner.

use storage::Log;

/// Checks a log against its segment files, each given with its base offset.
pub fn check(log: &Log, files: &[(i64, Vec<u8>)]) -> Result<(), String> {
    let Some((start, tail)) = log.tail() else { return Ok(()) };
    let active = files.iter().rfind(|(base, _)| *base == log.active_segment_base().0);
    let in_file = active.and_then(|(_, bytes)| bytes.get(start as usize..)?.get(..tail.len()));
    if in_file.is_some_and(|bytes| tail.iter().eq(bytes)) {
        return Ok(());
    }
    Err(format!("the batches in memory differ from the file, from position {start} on"))
}
