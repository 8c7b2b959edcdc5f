//! Kafka's checkpoint files: a version, the number of entries, then one entry on each line. A write replaces the whole
//! file.

use std::io::IoSlice;
use std::path::Path;
use std::sync::Arc;

use platform::{File, FileSystem, OpenMode};
use records::crc32c;
use types::{LeaderEpoch, Offset, TopicPartition};

use crate::error::{AtPath, Error, Result, read_existing};

pub const RECOVERY_POINT: &str = "recovery-point-offset-checkpoint";
pub const LOG_START_OFFSET: &str = "log-start-offset-checkpoint";
pub const HIGH_WATERMARK: &str = "replication-offset-checkpoint";
pub const CLEANER_OFFSET: &str = "cleaner-offset-checkpoint";
pub const LEADER_EPOCH: &str = "leader-epoch-checkpoint";
/// No topic can have this name.
const CHECKSUM_TOPIC: &str = "#crc32c";

/// One line of an offset checkpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionOffset {
    pub partition: TopicPartition,
    pub offset: Offset,
}

/// Reads an offset checkpoint. A missing file has no entries.
pub fn read_offsets(file_system: &dyn FileSystem, path: &Path) -> Result<Vec<PartitionOffset>> {
    let mut entries = read(file_system, path, parse_offset)?;
    if let Some(stored) = entries.pop_if(|last| &*last.partition.topic == CHECKSUM_TOPIC)
        && stored != checksum(&entries)
    {
        return Err(Error::unreadable(path, "its checksum is wrong"));
    }
    Ok(entries)
}

/// Adds a checksum, because a disk that raises an offset would make records count as synced, deleted, committed or
/// compacted. Kafka and older releases take it for the entry of an unknown partition.
pub fn with_checksum(entries: &[PartitionOffset]) -> Vec<PartitionOffset> {
    let last = (!entries.is_empty()).then(|| checksum(entries));
    entries.iter().cloned().chain(last).collect()
}

/// Its offset is 0, because release 0.4 expects a log for each recovery point above that.
fn checksum(entries: &[PartitionOffset]) -> PartitionOffset {
    let checksum = crc32c(format_offsets(entries).as_bytes()) >> 1;
    let partition = TopicPartition { topic: Arc::from(CHECKSUM_TOPIC), partition: checksum.cast_signed() };
    PartitionOffset { partition, offset: Offset::ZERO }
}

pub fn write_offsets(file_system: &dyn FileSystem, path: &Path, entries: &[PartitionOffset]) -> Result<()> {
    file_system.write_atomically(path, format_offsets(entries).as_bytes()).at_path(|| path.to_owned())
}

/// Formats the entries as the text of an offset checkpoint file.
pub fn format_offsets(entries: &[PartitionOffset]) -> String {
    let lines = entries
        .iter()
        .map(|entry| format!("{} {} {}\n", entry.partition.topic, entry.partition.partition, entry.offset));
    format_checkpoint(entries.len(), lines)
}

/// Reads a leader epoch checkpoint: each epoch with its start offset. A missing file has no entries.
pub fn read_epochs(file_system: &dyn FileSystem, path: &Path) -> Result<Vec<(LeaderEpoch, Offset)>> {
    let Some(bytes) = read_existing(file_system, path)? else { return Ok(Vec::new()) };
    // A flush renames the file before it is synced, so a crash may cut off the end of the file. A file without
    // its last line break is refused, because its last number may have lost digits.
    if bytes.last().is_some_and(|last| *last != b'\n') {
        return Err(Error::unreadable(path, "the file is cut off"));
    }
    parse_epochs(&bytes).map_err(|reason| Error::unreadable(path, reason))
}

/// Parses the text of a leader epoch checkpoint.
pub fn parse_epochs(bytes: &[u8]) -> std::result::Result<Vec<(LeaderEpoch, Offset)>, String> {
    parse(bytes, parse_epoch)
}

pub fn format_epochs(epochs: &[(LeaderEpoch, Offset)]) -> String {
    format_checkpoint(epochs.len(), epochs.iter().map(|(epoch, start)| format!("{epoch} {start}\n")))
}

/// Replaces a small file by way of `temporary`. The caller must have the returned files synced, and then the directory.
/// Unless it `syncs_first`, a crash before that can leave a torn file.
///
/// The old file is among them, so that the thread that syncs is the last to close it. Otherwise the rename would free
/// its block, which can wait for the disk.
pub(crate) fn replace_file(
    file_system: &dyn FileSystem,
    temporary: &Path,
    path: &Path,
    bytes: &[u8],
    syncs_first: bool,
) -> Result<Vec<Arc<dyn File>>> {
    let written = file_system.open(temporary, OpenMode::CreateOrOpen).and_then(|file| {
        file.set_size(0)?;
        file.write_at(&mut [IoSlice::new(bytes)], 0)?;
        if syncs_first {
            file.sync()?;
        }
        // It may be missing, and the rename also works without a free descriptor.
        let old = file_system.open(path, OpenMode::ReadWrite).ok();
        file_system.rename(temporary, path)?;
        Ok(std::iter::once(file).chain(old).collect())
    });
    written.at_path(|| path.to_owned())
}

fn read<T>(file_system: &dyn FileSystem, path: &Path, entry: impl Fn(&str) -> Option<T>) -> Result<Vec<T>> {
    let Some(bytes) = read_existing(file_system, path)? else { return Ok(Vec::new()) };
    parse(&bytes, entry).map_err(|reason| Error::unreadable(path, reason))
}

fn parse<T>(bytes: &[u8], entry: impl Fn(&str) -> Option<T>) -> std::result::Result<Vec<T>, String> {
    let text = std::str::from_utf8(bytes).map_err(|_| "the file is not valid UTF-8".to_owned())?;
    if text.is_empty() {
        return Ok(Vec::new());
    }
    let mut lines = text.lines();
    let version = lines.next().unwrap_or_default();
    if version.trim() != "0" {
        return Err(format!("checkpoint version {version:?} is not supported"));
    }
    let count = lines.next().and_then(|line| line.trim().parse::<usize>().ok());
    let count = count.ok_or("the number of entries is missing")?;
    let entries: Vec<T> = lines
        .map(|line| entry(line).ok_or_else(|| format!("malformed line {line:?}")))
        .collect::<std::result::Result<_, _>>()?;
    match entries.len() == count {
        true => Ok(entries),
        false => Err(format!("expected {count} entries, found {}", entries.len())),
    }
}

fn parse_offset(line: &str) -> Option<PartitionOffset> {
    let mut words = line.split_whitespace();
    let (topic, partition, offset) =
        (words.next()?, words.next()?.parse().ok()?, words.next()?.parse().ok()?);
    let partition = TopicPartition { topic: Arc::from(topic), partition };
    words.next().is_none().then_some(PartitionOffset { partition, offset: Offset(offset) })
}

fn parse_epoch(line: &str) -> Option<(LeaderEpoch, Offset)> {
    let mut words = line.split_whitespace();
    let (epoch, start) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
    words.next().is_none().then_some((LeaderEpoch(epoch), Offset(start)))
}

fn format_checkpoint(count: usize, lines: impl Iterator<Item = String>) -> String {
    let mut text = format!("0\n{count}\n");
    lines.for_each(|line| text.push_str(&line));
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use platform::MemoryFileSystem;

    fn offset(topic: &str, partition: i32, offset: i64) -> PartitionOffset {
        let partition = TopicPartition { topic: Arc::from(topic), partition };
        PartitionOffset { partition, offset: Offset(offset) }
    }

    #[test]
    fn offset_checkpoints_are_parsed() {
        for (text, expected) in [
            ("", Some(vec![])),
            ("0\n0\n", Some(vec![])),
            (
                "0\n2\na-b 0 5\nc 11 9223372036854775807\n",
                Some(vec![offset("a-b", 0, 5), offset("c", 11, i64::MAX)]),
            ),
            ("0\n1\na  0   5", Some(vec![offset("a", 0, 5)])),
            ("1\n0\n", None),
            ("0\n", None),
            ("0\nx\n", None),
            ("0\n2\na 0 5\n", None),
            ("0\n1\na 0\n", None),
            ("0\n1\na 0 5 6\n", None),
            ("0\n1\na 0 x\n", None),
            ("0\n99999999999999999999\n", None),
        ] {
            assert_eq!(parse(text.as_bytes(), parse_offset).ok(), expected, "{text:?}");
        }
    }

    #[test]
    fn no_flipped_bit_changes_an_offset_that_has_a_checksum() {
        let system = MemoryFileSystem::new(0);
        let path = Path::new("/checkpoint");
        let entries = [offset("a", 1, 1000), offset("b", 0, 7)];
        write_offsets(&system, path, &with_checksum(&entries)).unwrap();
        assert_eq!(read_offsets(&system, path).unwrap(), entries);
        for (position, byte) in system.read(path).unwrap().into_iter().enumerate() {
            for bit in 0..8 {
                system.rot(path, position as u64, &[byte ^ 1 << bit]).unwrap();
                assert!(read_offsets(&system, path).ok().is_none_or(|read| read.starts_with(&entries)));
            }
            system.rot(path, position as u64, &[byte]).unwrap();
        }
    }

    #[test]
    fn checkpoints_are_written_in_kafkas_format_and_read_back() {
        let system = MemoryFileSystem::new(0);
        let path = Path::new("/checkpoint");
        assert_eq!(read_offsets(&system, path).unwrap(), []);
        let entries = [offset("a", 1, 2), offset("b", 0, 0)];
        write_offsets(&system, path, &entries).unwrap();
        assert_eq!(system.read(path).unwrap(), b"0\n2\na 1 2\nb 0 0\n");
        assert_eq!(read_offsets(&system, path).unwrap(), entries);
        let epochs = [(LeaderEpoch(3), Offset(0)), (LeaderEpoch(5), Offset(77))];
        replace_file(&system, Path::new("/new"), path, format_epochs(&epochs).as_bytes(), false).unwrap();
        assert_eq!(system.read(path).unwrap(), b"0\n2\n3 0\n5 77\n");
        assert_eq!(read_epochs(&system, path).unwrap(), epochs);
    }
}
