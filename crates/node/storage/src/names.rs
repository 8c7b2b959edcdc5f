//! Names of files and directories, in Kafka's format.

use std::fmt;
use std::sync::Arc;

use types::{Offset, TopicPartition, Uuid};

pub const LOG: &str = ".log";
pub const OFFSET_INDEX: &str = ".index";
pub const TIME_INDEX: &str = ".timeindex";
pub const TRANSACTION_INDEX: &str = ".txnindex";
/// The suffixes of a segment's files. `.log` comes first.
pub const SEGMENT_FILES: [&str; 4] = [LOG, OFFSET_INDEX, TIME_INDEX, TRANSACTION_INDEX];
pub const SNAPSHOT: &str = ".snapshot";
pub const DELETED: &str = ".deleted";
pub const CLEANED: &str = ".cleaned";
pub const SWAP: &str = ".swap";
/// An empty file in a log's directory: some segments may still have messages of format 0 or 1.
pub(crate) const CONVERSION_PENDING: &str = "message-conversion-pending";
/// An empty file in a log's directory: the cleaner must begin at the start of the log, whatever its checkpoint says.
pub(crate) const CLEANING_RESTART: &str = "cleaning-restart";

/// The longest file name that common file systems accept.
const NAME_MAX: usize = 255;

/// The name of a segment file, such as `00000000000000000042.log`.
pub fn segment_file(base: Offset, suffix: &str) -> String {
    format!("{:020}{suffix}", base.0)
}

/// The base offset in a name like `00000000000000000042.log`; `None` if the name does not end with `suffix`.
pub fn parse_segment_file(name: &str, suffix: &str) -> Option<Offset> {
    let digits = name.strip_suffix(suffix)?;
    let numeric = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    numeric.then(|| digits.parse().ok().map(Offset)).flatten()
}

/// The role of a partition directory, as indicated by the suffix of its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DirectoryKind {
    Current,
    /// The copy of a replica that is moving here from another log directory.
    Future,
    /// A directory that is marked for deletion.
    Delete,
    /// A replica that is no longer assigned to this broker. Its records are kept.
    Stray,
}

impl DirectoryKind {
    fn suffix(self) -> &'static str {
        match self {
            DirectoryKind::Current => "",
            DirectoryKind::Future => "-future",
            DirectoryKind::Delete => "-delete",
            DirectoryKind::Stray => "-stray",
        }
    }
}

/// Builds the name of a partition directory. The directory of a current replica is simply named after its partition.
/// The names of all other kinds include `unique`, so that they do not collide when a topic is deleted and recreated. If
/// such a name would be too long, the topic name is shortened, as in Kafka.
pub fn partition_directory(partition: &TopicPartition, kind: DirectoryKind, unique: Uuid) -> String {
    if kind == DirectoryKind::Current {
        return partition.to_string();
    }
    let suffix = format!("-{}.{}{}", partition.partition, Hex(unique), kind.suffix());
    let topic = &partition.topic;
    let mut length = NAME_MAX.saturating_sub(suffix.len()).min(topic.len());
    while !topic.is_char_boundary(length) {
        length -= 1;
    }
    format!("{}{suffix}", &topic[..length])
}

struct Hex(Uuid);

impl fmt::Display for Hex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

/// Parses the name of a partition directory; `None` for other entries of a log directory.
pub fn parse_partition_directory(name: &str) -> Option<(TopicPartition, DirectoryKind)> {
    let kinds = [DirectoryKind::Future, DirectoryKind::Delete, DirectoryKind::Stray];
    let suffixed = kinds.into_iter().find_map(|kind| {
        let (plain, unique) = name.strip_suffix(kind.suffix())?.rsplit_once('.')?;
        let is_unique = unique.len() == 32 && unique.bytes().all(|byte| byte.is_ascii_hexdigit());
        is_unique.then_some((plain, kind))
    });
    let (plain, kind) = suffixed.unwrap_or((name, DirectoryKind::Current));
    let (topic, partition) = plain.rsplit_once('-').filter(|(topic, _)| !topic.is_empty())?;
    let partition = partition.parse().ok().filter(|partition: &i32| *partition >= 0)?;
    Some((TopicPartition { topic: Arc::from(topic), partition }, kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segment_files() {
        assert_eq!(segment_file(Offset(42), LOG), "00000000000000000042.log");
        for (name, suffix, expected) in [
            ("00000000000000000042.log", LOG, Some(42)),
            ("09223372036854775807.index", OFFSET_INDEX, Some(i64::MAX)),
            ("99999999999999999999.log", LOG, None),
            ("00000000000000000042.log.deleted", LOG, None),
            (".log", LOG, None),
            ("+0000000000000000042.log", LOG, None),
            ("00000000000000000042.timeindex", OFFSET_INDEX, None),
        ] {
            assert_eq!(parse_segment_file(name, suffix), expected.map(Offset), "{name}");
        }
    }

    #[test]
    fn partition_directories() {
        let partition = |topic: &str, partition| TopicPartition { topic: Arc::from(topic), partition };
        let unique = Uuid([0xab; 16]);
        for (topic, kind, expected) in [
            ("a", DirectoryKind::Current, "a-7".to_owned()),
            ("a-b.c", DirectoryKind::Delete, format!("a-b.c-7.{}-delete", "ab".repeat(16))),
            ("a", DirectoryKind::Stray, format!("a-7.{}-stray", "ab".repeat(16))),
            ("a", DirectoryKind::Future, format!("a-7.{}-future", "ab".repeat(16))),
        ] {
            let name = partition_directory(&partition(topic, 7), kind, unique);
            assert_eq!(name, expected);
            assert_eq!(parse_partition_directory(&name), Some((partition(topic, 7), kind)));
        }
        let long = partition_directory(&partition(&"x".repeat(249), 7), DirectoryKind::Delete, unique);
        assert_eq!(long.len(), 255);
        let shortened = partition(&"x".repeat(213), 7);
        assert_eq!(parse_partition_directory(&long), Some((shortened, DirectoryKind::Delete)));
        for name in ["lost+found", "a", "-1", "a-", "a-x", "remote-log-index-cache", "meta.properties"] {
            assert_eq!(parse_partition_directory(name), None, "{name}");
        }
    }
}
