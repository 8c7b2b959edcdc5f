//! The format of a journal file. It has a frame for each commit, after an empty one that begins the file's generation.
//! Behind them lie the remains of earlier generations.
//!
//! | Part | Fields, big-endian |
//! |---|---|
//! | frame | CRC-32C of the rest (4), `MAGIC` (2), version (2), size of the entries (4), generation (8), end of the previous generation (4), entries |
//! | entry | link id (8), topic id (16), partition (4), position in the segment (4), size (4), bytes |

use records::crc32c;
use types::{TopicIdPartition, Uuid};

/// Frames are padded to whole blocks, so a write neither reads a block first nor can tear an earlier frame.
pub(super) const BLOCK: usize = 4096;
pub(super) const FRAME_HEADER: usize = 24;
const ENTRY_HEADER: usize = 36;
const MAGIC: [u8; 2] = *b"BJ";
const VERSION: u16 = 1;

/// Bytes that a log has appended to a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Entry<'a> {
    pub(crate) link_id: u64,
    pub(crate) partition: TopicIdPartition,
    pub(crate) position: u32,
    pub(crate) bytes: &'a [u8],
}

impl Entry<'_> {
    pub(super) fn encoded_size(&self) -> usize {
        ENTRY_HEADER + self.bytes.len()
    }

    /// Appends the entry to a frame, which begins with `FRAME_HEADER` bytes for `seal`.
    pub(super) fn encode(&self, frame: &mut Vec<u8>) {
        frame.extend_from_slice(&self.link_id.to_be_bytes());
        frame.extend_from_slice(&self.partition.topic_id.0);
        frame.extend_from_slice(&self.partition.partition.to_be_bytes());
        frame.extend_from_slice(&self.position.to_be_bytes());
        frame.extend_from_slice(&(self.bytes.len() as u32).to_be_bytes());
        frame.extend_from_slice(self.bytes);
    }
}

/// One use of a journal file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Generation {
    /// It counts up from a random number.
    pub(super) id: u64,
    /// Where the frames of the previous generation end in their file, or 0 if that file need not exist.
    pub(super) previous_end: u32,
}

/// Fills in the header of a frame, and pads the frame.
pub(super) fn seal(frame: &mut Vec<u8>, generation: Generation) {
    let size = (frame.len() - FRAME_HEADER) as u32;
    frame[4..6].copy_from_slice(&MAGIC);
    frame[6..8].copy_from_slice(&VERSION.to_be_bytes());
    frame[8..12].copy_from_slice(&size.to_be_bytes());
    frame[12..20].copy_from_slice(&generation.id.to_be_bytes());
    frame[20..FRAME_HEADER].copy_from_slice(&generation.previous_end.to_be_bytes());
    let checksum = crc32c(&frame[4..]);
    frame[..4].copy_from_slice(&checksum.to_be_bytes());
    frame.resize(frame.len().next_multiple_of(BLOCK), 0);
}

/// The entries of a journal file's current generation.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Content<'a> {
    pub(super) generation: Option<Generation>,
    pub(super) entries: Vec<Entry<'a>>,
    /// Where the last intact frame ends.
    pub(super) end: usize,
    /// An intact frame follows a bad one. That is no torn write, because each frame is synced before the next.
    pub(super) is_damaged: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct UnknownVersion(pub(super) u16);

pub(super) fn parse(file: &[u8]) -> Result<Content<'_>, UnknownVersion> {
    let mut content = Content::default();
    let mut position = 0;
    while let Some(rest) = file.get(position..).filter(|rest| !rest.is_empty()) {
        let Some(frame) = Frame::parse(rest, content.generation) else {
            position += BLOCK;
            continue;
        };
        if frame.version != VERSION {
            return Err(UnknownVersion(frame.version));
        }
        content.generation = Some(frame.generation);
        // A crash may have torn the first frame while the file was being reused.
        content.is_damaged |= position > content.end.max(BLOCK);
        position += (FRAME_HEADER + frame.entries.len()).next_multiple_of(BLOCK);
        content.end = position;
        let mut entries = frame.entries;
        content.entries.extend(std::iter::from_fn(|| take_entry(&mut entries)));
    }
    Ok(content)
}

struct Frame<'a> {
    version: u16,
    generation: Generation,
    entries: &'a [u8],
}

impl Frame<'_> {
    /// Old records could look like a frame, but their producer cannot guess the generation.
    fn parse(bytes: &[u8], expected_generation: Option<Generation>) -> Option<Frame<'_>> {
        let mut rest = bytes;
        let checksum = u32::from_be_bytes(take(&mut rest)?);
        let magic: [u8; 2] = take(&mut rest)?;
        let version = u16::from_be_bytes(take(&mut rest)?);
        let size = u32::from_be_bytes(take(&mut rest)?) as usize;
        let id = u64::from_be_bytes(take(&mut rest)?);
        let previous_end = u32::from_be_bytes(take(&mut rest)?);
        let generation = Generation { id, previous_end };
        if magic != MAGIC || expected_generation.is_some_and(|expected| expected.id != id) {
            return None;
        }
        let entries = rest.get(..size)?;
        let is_intact = crc32c(bytes.get(4..FRAME_HEADER + size)?) == checksum;
        is_intact.then_some(Frame { version, generation, entries })
    }
}

fn take_entry<'a>(rest: &mut &'a [u8]) -> Option<Entry<'a>> {
    let link_id = u64::from_be_bytes(take(rest)?);
    let topic_id = Uuid(take(rest)?);
    let partition = i32::from_be_bytes(take(rest)?);
    let position = u32::from_be_bytes(take(rest)?);
    let size = u32::from_be_bytes(take(rest)?) as usize;
    let bytes = rest.split_off(..size)?;
    Some(Entry { link_id, partition: TopicIdPartition { topic_id, partition }, position, bytes })
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use platform::Random;

    use super::*;

    static BYTES: [u8; 3 * BLOCK] = [7; 3 * BLOCK];

    fn random_entries(random: &mut Random) -> Vec<Entry<'static>> {
        let count = 1 + random.below(4);
        let entry = |_| Entry {
            link_id: random.next_u64(),
            partition: TopicIdPartition { topic_id: random.uuid(), partition: random.below(9) as i32 },
            position: random.next_u64() as u32,
            bytes: &BYTES[..random.below(BYTES.len() as u64) as usize],
        };
        (0..count).map(entry).collect()
    }

    fn frame_of(entries: &[Entry<'_>], id: u64) -> Vec<u8> {
        let mut frame = vec![0; FRAME_HEADER];
        entries.iter().for_each(|entry| entry.encode(&mut frame));
        seal(&mut frame, Generation { id, previous_end: 0 });
        frame
    }

    fn check(file: &[u8], entries: &[Entry<'_>], is_damaged: bool, seed: u64) {
        let content = parse(file).unwrap();
        assert_eq!((&content.entries[..], content.is_damaged), (entries, is_damaged), "seed {seed}");
    }

    #[test]
    fn a_bad_byte_loses_only_its_frame_and_is_reported_unless_no_frame_follows() {
        for seed in 0..500 {
            let random = &mut Random::new(seed);
            let mut commits = vec![Vec::new()];
            commits.extend((0..=random.below(5)).map(|_| random_entries(random)));
            let mut frames = Vec::from_iter(commits.iter().map(|entries| frame_of(entries, 8)));
            frames.push(frame_of(&random_entries(random), 0));
            check(&frames.concat(), &commits.concat(), false, seed);

            let bad = random.below(commits.len() as u64) as usize;
            let size = FRAME_HEADER + commits[bad].iter().map(Entry::encoded_size).sum::<usize>();
            frames[bad][random.below(size as u64) as usize] ^= 1 << random.below(8);
            commits.remove(bad);
            check(&frames.concat(), &commits.concat(), 0 < bad && bad < commits.len(), seed);
        }
    }

    #[test]
    fn a_later_version_is_refused() {
        let mut frame = frame_of(&[], 1);
        frame[7] = 2;
        let checksum = crc32c(&frame[4..FRAME_HEADER]);
        frame[..4].copy_from_slice(&checksum.to_be_bytes());
        assert_eq!(parse(&frame), Err(UnknownVersion(2)));
    }
}
