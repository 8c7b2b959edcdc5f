//! The manifest: a log's own checksummed account of what its directory must have (decision 0045). Kafka's files cannot
//! tell that a segment is gone or cut off, and two of them have no checksum.
//!
//! Its name ends with `.deleted`, so Kafka and older releases remove it before they change the log. The name also has
//! the offsets for which the content still counts, because a rename needs neither space nor a sync.
//!
//! | Part | Fields, each a big-endian i64 |
//! |---|---|
//! | overwritten in place, and never synced | synced offset, its complement |
//! | written once | CRC-32C up to the last segment, topic id (two fields), start offset, lost end or -1, epoch count or -1, segment count |
//! | for each epoch | epoch, start offset |
//! | for each segment | base offset, size |
//! | appended for each later roll | size of the closed segment, next base offset, CRC-32C of both |

use std::io::{self, IoSlice};
use std::path::Path;
use std::sync::Arc;

use platform::{File, FileSystem, OpenMode};
use records::crc32c;
use types::{LeaderEpoch, Offset, Uuid};

use crate::error::{Result, read_existing};
use crate::names::DELETED;

const PREFIX: &str = "barnabas-manifest-";
/// The name of the next manifest while it is written.
pub(crate) const TEMPORARY: &str = "barnabas-manifest.new.deleted";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Name {
    /// The segments below this offset may have been deleted or replaced since the content was written.
    pub(crate) from: Offset,
    /// The records from this offset on may have been truncated since.
    pub(crate) limit: Offset,
}

impl Name {
    pub(crate) const NO_LIMIT: Offset = Offset(i64::MAX);

    pub(crate) fn file_name(&self) -> String {
        format!("{PREFIX}{:020}-{:020}{DELETED}", self.from.0.max(0), self.limit.0.max(0))
    }

    pub(crate) fn parse(name: &str) -> Option<Name> {
        let (from, limit) = name.strip_prefix(PREFIX)?.strip_suffix(DELETED)?.split_once('-')?;
        let parsed = Name { from: Offset(from.parse().ok()?), limit: Offset(limit.parse().ok()?) };
        (parsed.file_name() == name).then_some(parsed)
    }

    /// Finds the manifest among the files of a log. If one directory was copied over another, there may be two, and
    /// neither counts.
    pub(crate) fn among(names: &[String]) -> Option<Name> {
        let mut found = names.iter().filter_map(|name| Name::parse(name));
        let first = found.next()?;
        found.next().is_none().then_some(first)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Manifest {
    pub(crate) name: Name,
    /// The records below it were synced. After a power failure it can be older than the last flush.
    pub(crate) synced_offset: Offset,
    pub(crate) topic_id: Option<Uuid>,
    pub(crate) start_offset: Offset,
    /// See `Log::lost_end`.
    pub(crate) lost_end: Option<Offset>,
    /// A copy of the leader epoch checkpoint, which is never older than that file.
    pub(crate) epochs: Option<Vec<(LeaderEpoch, Offset)>>,
    /// The last one was active, and its size does not count.
    pub(crate) segments: Vec<(Offset, u32)>,
}

/// Appended, so that a roll costs the same with any number of segments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Roll {
    pub(crate) closed_size: u32,
    pub(crate) next_base: Offset,
}

impl Roll {
    pub(crate) fn encode(self) -> [u8; 24] {
        let mut bytes = [0; 24];
        bytes[4..8].copy_from_slice(&self.closed_size.to_be_bytes());
        bytes[8..16].copy_from_slice(&self.next_base.0.to_be_bytes());
        let checksum = crc32c(&bytes[..16]);
        bytes[20..].copy_from_slice(&checksum.to_be_bytes());
        bytes
    }

    fn decode(bytes: &[u8; 24]) -> Option<Roll> {
        let closed_size = u32::from_be_bytes(*bytes[4..].first_chunk()?);
        let next_base = Offset(i64::from_be_bytes(*bytes[8..].first_chunk()?));
        Some(Roll { closed_size, next_base }).filter(|roll| roll.encode() == *bytes)
    }
}

/// A segment that a log must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ListedSegment {
    pub(crate) base: Offset,
    /// Its size is at least this.
    pub(crate) size: u32,
}

impl Manifest {
    /// `None` if the file is missing, torn or damaged.
    pub(crate) fn read(
        file_system: &dyn FileSystem,
        directory: &Path,
        name: Option<Name>,
    ) -> Result<Option<Manifest>> {
        let Some(name) = name else { return Ok(None) };
        let bytes = read_existing(file_system, &directory.join(name.file_name()))?;
        Ok(bytes.and_then(|bytes| Manifest::decode(name, &bytes)))
    }

    /// The offset that the log must reach. A checkpointed recovery point may be from before a truncation.
    pub(crate) fn expected_end(&self, recovery_point: Offset) -> Offset {
        self.synced_offset.max(recovery_point).min(self.name.limit)
    }

    /// A flush writes the manifest before it has synced the segments, so a crash can take those above `synced_offset`.
    pub(crate) fn segments_below(&self, synced_offset: Offset) -> impl Iterator<Item = ListedSegment> {
        let bound = synced_offset.min(self.name.limit);
        let listed = self.segments.iter().enumerate().map(move |(index, &(base, size))| {
            let is_closed = self.segments.get(index + 1).is_some_and(|(next, _)| *next <= bound);
            ListedSegment { base, size: if is_closed { size } else { 0 } }
        });
        listed.filter(move |segment| (self.name.from..=bound).contains(&segment.base))
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut fields = vec![
            self.start_offset.0,
            self.lost_end.map_or(-1, |end| end.0),
            self.epochs.as_ref().map_or(-1, |epochs| epochs.len() as i64),
            self.segments.len() as i64,
        ];
        fields.extend(self.epochs.iter().flatten().flat_map(|(epoch, start)| [epoch.0.into(), start.0]));
        fields.extend(self.segments.iter().flat_map(|(base, size)| [base.0, (*size).into()]));
        let mut content = self.topic_id.unwrap_or(Uuid::ZERO).0.to_vec();
        content.extend(fields.into_iter().flat_map(i64::to_be_bytes));
        let checksum = i64::from(crc32c(&content)).to_be_bytes();
        [&encode_synced_offset(self.synced_offset)[..], &checksum, &content].concat()
    }

    fn decode(name: Name, bytes: &[u8]) -> Option<Manifest> {
        let (synced, rest) = bytes.split_first_chunk()?;
        let (checksum, content) = rest.split_first_chunk()?;
        let (topic_id, fields) = content.split_first_chunk()?;
        let fields = Vec::from_iter(fields.as_chunks().0.iter().map(|field| i64::from_be_bytes(*field)));
        let (&[start_offset, lost_end, epoch_count, segment_count], rest) = fields.split_first_chunk()?;
        let epoch_count = usize::try_from(epoch_count).ok();
        let (epochs, segments) = rest.as_chunks().0.split_at_checked(epoch_count.unwrap_or(0))?;
        let segments = segments.get(..usize::try_from(segment_count).ok()?)?;
        let (content, rolls) = content.split_at(3 * 16 + (epochs.len() + segments.len()) * 16);
        if i64::from_be_bytes(*checksum) != i64::from(crc32c(content)) {
            return None;
        }
        let epochs = epochs.iter().map(|&[epoch, start]| (LeaderEpoch(epoch as i32), Offset(start)));
        let mut segments = Vec::from_iter(segments.iter().map(|&[base, size]| (Offset(base), size as u32)));
        for roll in rolls.as_chunks().0.iter().map_while(Roll::decode) {
            segments.last_mut()?.1 = roll.closed_size;
            segments.push((roll.next_base, 0));
        }
        Some(Manifest {
            name,
            synced_offset: decode_synced_offset(synced).unwrap_or(Offset::ZERO),
            topic_id: Some(Uuid(*topic_id)).filter(|id| *id != Uuid::ZERO),
            start_offset: Offset(start_offset),
            lost_end: (lost_end >= 0).then_some(Offset(lost_end)),
            epochs: epoch_count.map(|_| epochs.collect()),
            segments,
        })
    }
}

pub(crate) fn append(
    file_system: &dyn FileSystem,
    directory: &Path,
    name: Name,
    rolls: &[Roll],
) -> io::Result<Arc<dyn File>> {
    let file = file_system.open(&directory.join(name.file_name()), OpenMode::ReadWrite)?;
    let bytes = Vec::from_iter(rolls.iter().flat_map(|roll| roll.encode()));
    file.write_at(&mut [IoSlice::new(&bytes)], file.size()?)?;
    Ok(file)
}

/// Any lower value is true too, so the write needs no sync.
pub(crate) fn write_synced_offset(
    file_system: &dyn FileSystem,
    directory: &Path,
    name: Name,
    offset: Offset,
) -> io::Result<()> {
    let file = file_system.open(&directory.join(name.file_name()), OpenMode::ReadWrite)?;
    file.write_at(&mut [IoSlice::new(&encode_synced_offset(offset))], 0)
}

fn encode_synced_offset(offset: Offset) -> [u8; 16] {
    let both = u128::from(offset.0.cast_unsigned()) << 64 | u128::from(!offset.0.cast_unsigned());
    both.to_be_bytes()
}

fn decode_synced_offset(bytes: &[u8; 16]) -> Option<Offset> {
    let offset = Offset(i64::from_be_bytes(*bytes.first_chunk()?));
    (encode_synced_offset(offset) == *bytes).then_some(offset)
}

#[cfg(test)]
mod tests {
    use platform::Random;

    use super::*;

    fn draw(random: &mut Random) -> Manifest {
        let mut offset = || Offset(random.below(1 << 40) as i64);
        let name = Name { from: offset(), limit: offset() };
        let epochs = Vec::from_iter((0..offset().0 % 4).map(|epoch| (LeaderEpoch(epoch as i32), offset())));
        Manifest {
            name,
            synced_offset: offset(),
            start_offset: offset(),
            lost_end: Some(offset()).filter(|end| end.0 % 2 == 0),
            epochs: (offset().0 % 3 > 0).then_some(epochs),
            segments: (0..=offset().0 % 5).map(|_| (offset(), offset().0 as u32)).collect(),
            topic_id: random.one_in(2).then(|| random.uuid()),
        }
    }

    #[test]
    fn rolls_count_up_to_the_first_bad_one() {
        let manifest = Manifest { segments: vec![(Offset(0), 5)], ..draw(&mut Random::new(1)) };
        let roll = |closed_size, base| Roll { closed_size, next_base: Offset(base) }.encode();
        let bytes = [&manifest.encode()[..], &roll(70, 3), &roll(80, 6), &[0; 24], &roll(90, 12)].concat();
        let segments = Manifest::decode(manifest.name, &bytes).unwrap().segments;
        assert_eq!(segments, [(Offset(0), 70), (Offset(3), 80), (Offset(6), 0)]);
    }

    #[test]
    fn a_flipped_bit_never_gives_other_content() {
        for seed in 0..50 {
            let manifest = draw(&mut Random::new(seed));
            let bytes = manifest.encode();
            assert_eq!(Name::parse(&manifest.name.file_name()), Some(manifest.name));
            assert_eq!(Manifest::decode(manifest.name, &bytes).as_ref(), Some(&manifest));
            for bit in 0..bytes.len() * 8 {
                let mut damaged = bytes.clone();
                damaged[bit / 8] ^= 1 << (bit % 8);
                let expected =
                    (bit < 128).then(|| Manifest { synced_offset: Offset::ZERO, ..manifest.clone() });
                assert_eq!(Manifest::decode(manifest.name, &damaged), expected, "seed {seed}, bit {bit}");
                assert_eq!(Manifest::decode(manifest.name, &bytes[..bit / 8]), None);
            }
        }
    }
}
