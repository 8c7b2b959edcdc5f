//! The values of all series at one time, and their bytes.
//!
//! A frame is a checksum (4 bytes), its time in milliseconds (8), the number of entries (2), a format number (1), a
//! byte that is 1 if no series was left out, and the entries: a key (8) and two values (4 each). All is little-endian.

use std::collections::BTreeMap;

pub const HEAD_BYTES: usize = 16;
pub const ENTRY_BYTES: usize = 16;
pub const ENTRIES_MAX: usize = 3400;
const FORMAT: u8 = 1;

/// Two values. When frames are joined, the first is averaged and the largest of the second is kept. Not a number
/// stands for a value that is not known.
pub type Values = [f32; 2];

/// What a pair of values is about.
#[derive(Clone, Copy, Debug)]
pub enum Series<'a> {
    /// Records a second and bytes, of all topics.
    Traffic,
    /// Online brokers, and the lag of all groups.
    Consumers,
    /// Under-replicated and offline partitions.
    Health,
    /// Records a second and bytes.
    Topic(&'a str),
    /// The average and the largest lag.
    Group(&'a str),
    /// Records per second in the partitions that a broker leads, and the bytes of its replicas.
    BrokerTraffic(i32),
    /// The used share of its fullest disk.
    BrokerDisk(i32),
    /// Busy processors and resident bytes.
    BrokerProcess(i32),
}

impl Series<'_> {
    /// The key is stored, so it never changes: the kind in the first byte, and the name's FNV-1a hash in the others.
    /// Smaller kinds are kept when a frame is full.
    pub fn key(self) -> u64 {
        let of_broker;
        let (kind, name) = match self {
            Series::Traffic => (0, ""),
            Series::Consumers => (1, ""),
            Series::Health => (2, ""),
            // They share the kind of the health, so that a full frame keeps them.
            Series::BrokerTraffic(id) | Series::BrokerDisk(id) | Series::BrokerProcess(id) => {
                let part = match self {
                    Series::BrokerTraffic(_) => "traffic",
                    Series::BrokerDisk(_) => "disk",
                    _ => "process",
                };
                of_broker = format!("{part} {id}");
                (2, of_broker.as_str())
            }
            Series::Group(name) => (3, name),
            Series::Topic(name) => (4, name),
        };
        let step = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
        let hash = name.bytes().fold(0xcbf2_9ce4_8422_2325, step);
        kind << 56 | (hash ^ hash >> 56) & u64::MAX >> 8
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Frame {
    pub time_ms: i64,
    /// Whether a series without an entry is zero. Otherwise it is not known.
    pub is_whole: bool,
    /// Ordered by key.
    entries: Vec<(u64, Values)>,
}

impl Frame {
    /// Leaves out zeros. If there are too many entries, each kind of series keeps its largest values.
    pub fn new(time_ms: i64, entries: impl IntoIterator<Item = (u64, Values)>) -> Frame {
        let mut entries: Vec<_> = entries.into_iter().filter(|(_, values)| *values != [0.0; 2]).collect();
        let is_whole = entries.len() <= ENTRIES_MAX;
        if !is_whole {
            let size = |values: &Values| values.map(|value| value.max(0.0).to_bits());
            entries.sort_by_key(|(key, values)| (key >> 56, std::cmp::Reverse(size(values))));
            // Groups get half of the places at most, unless topics leave more.
            let topics = entries.partition_point(|(key, _)| key >> 56 < Series::Topic("").key() >> 56);
            let for_others = (ENTRIES_MAX / 2).max(ENTRIES_MAX.saturating_sub(entries.len() - topics));
            entries.drain(for_others.min(topics)..topics);
            entries.truncate(ENTRIES_MAX);
        }
        entries.sort_by_key(|(key, _)| *key);
        Frame { time_ms, is_whole, entries }
    }

    pub fn get(&self, key: u64) -> Values {
        match self.entries.binary_search_by_key(&key, |(key, _)| *key) {
            Ok(index) => self.entries[index].1,
            Err(_) => [if self.is_whole { 0.0 } else { f32::NAN }; 2],
        }
    }

    /// One frame for the time that several cover.
    pub fn join(time_ms: i64, frames: &[Frame]) -> Frame {
        let keys = frames.iter().flat_map(|frame| &frame.entries).map(|(key, _)| (*key, ()));
        let joined = keys.collect::<BTreeMap<u64, ()>>().into_keys().map(|key| {
            let values = || frames.iter().map(|frame| frame.get(key));
            let known = || values().map(|[first, _]| first).filter(|first| !first.is_nan());
            let average = known().sum::<f32>() / known().count() as f32;
            (key, [average, values().map(|[_, second]| second).fold(f32::NAN, f32::max)])
        });
        let mut frame = Frame::new(time_ms, joined);
        frame.is_whole &= frames.iter().all(|frame| frame.is_whole);
        frame
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = vec![0; 4];
        bytes.extend(self.time_ms.to_le_bytes());
        bytes.extend((self.entries.len() as u16).to_le_bytes());
        bytes.extend([FORMAT, u8::from(self.is_whole)]);
        for (key, values) in &self.entries {
            bytes.extend(key.to_le_bytes());
            bytes.extend(values.iter().flat_map(|value| value.to_le_bytes()));
        }
        let checksum = records::crc32c(&bytes[4..]);
        bytes[..4].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }

    /// The length of the frame that has this head.
    pub fn length(head: &[u8; HEAD_BYTES]) -> usize {
        HEAD_BYTES + ENTRY_BYTES * usize::from(u16::from_le_bytes([head[12], head[13]])).min(ENTRIES_MAX)
    }

    /// `None` for an empty slot, for a write that a crash has torn, and for another format.
    pub fn from_bytes(bytes: &[u8]) -> Option<Frame> {
        let (checksum, checked) = bytes.split_first_chunk::<4>()?;
        let (time, rest) = checked.split_first_chunk::<8>()?;
        let (&[_, _, format, is_whole], entries) = rest.split_first_chunk::<4>()?;
        if format != FORMAT || u32::from_le_bytes(*checksum) != records::crc32c(checked) {
            return None;
        }
        let entries = entries.as_chunks::<ENTRY_BYTES>().0.iter().map(|entry| {
            let all = u128::from_le_bytes(*entry);
            (all as u64, [f32::from_bits((all >> 64) as u32), f32::from_bits((all >> 96) as u32)])
        });
        Some(Frame {
            time_ms: i64::from_le_bytes(*time),
            is_whole: is_whole == 1,
            entries: entries.collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_those_of_stored_files() {
        assert_eq!(Series::Topic("a").key(), 0x0463_dc4c_8601_ec23);
        assert_ne!(Series::Topic("a").key(), Series::Group("a").key());
    }

    #[test]
    fn a_frame_with_any_changed_or_missing_byte_is_refused() {
        let frame = Frame::new(60_000, [(7, [1.5, 2.0]), (3, [0.0, 9.0])]);
        let bytes = frame.to_bytes();
        assert_eq!(Frame::from_bytes(&bytes), Some(frame));
        for index in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[index] ^= 1;
            assert_eq!(
                (Frame::from_bytes(&changed), Frame::from_bytes(&bytes[..index])),
                (None, None),
                "{index}"
            );
        }
    }

    #[test]
    fn a_full_frame_keeps_the_cluster_and_the_busiest_of_each_kind() {
        let names: Vec<String> = (0..5000).map(|index| index.to_string()).collect();
        let of_name = |name: &String| {
            let values = [name.parse::<f32>().unwrap(), 1.0];
            [(Series::Topic(name).key(), values), (Series::Group(name).key(), values)]
        };
        let frame = Frame::new(0, names.iter().flat_map(of_name).chain([(Series::Health.key(), [1.0, 0.0])]));
        assert_eq!(frame.entries.len(), ENTRIES_MAX);
        assert_eq!(frame.get(Series::Health.key()), [1.0, 0.0]);
        for series in [Series::Topic, Series::Group] {
            assert_eq!(frame.get(series("4000").key()), [4000.0, 1.0]);
            assert!(frame.get(series("10").key())[0].is_nan());
        }
    }

    #[test]
    fn joining_averages_the_known_first_values_and_keeps_the_largest_second() {
        let frames = [[f32::NAN, 5.0], [3.0, 7.0], [0.0, 0.0]].map(|values| Frame::new(0, [(1, values)]));
        assert_eq!(Frame::join(0, &frames).get(1), [1.5, 7.0]);
    }
}
