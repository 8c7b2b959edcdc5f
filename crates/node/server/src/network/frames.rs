//! Splits the byte stream of a socket into frames. Small frames that arrive in the same read are copied into one shared
//! buffer. The remainder of a large frame is read directly into a buffer of its own, and a large Produce request is
//! read as a series of parts (see `parts`). A frame's length is checked before memory is allocated for it, and a buffer
//! never grows far beyond the bytes that have arrived. Produce requests never share a buffer with other kinds of
//! request, because they count against the node's request memory until their buffer is dropped.

use bytes::{Buf, Bytes, BytesMut};
use protocol::ApiKey;

use crate::network::parts::{Frame, Malformed, Sizes, SplitDecision, Splitter};
use crate::network::request_memory::{RequestKind, count_until_dropped};

/// The reason why an incoming frame is rejected. The connection must be closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    #[error("a frame of {size} bytes exceeds the limit of {max} bytes")]
    TooLarge { size: usize, max: usize },
    #[error("a frame has the invalid size {0}")]
    NegativeSize(i32),
    #[error(transparent)]
    Malformed(#[from] Malformed),
}

const LENGTH: usize = 4;
const API_KEY: usize = 2;
const PRODUCE: [u8; API_KEY] = (ApiKey::Produce as i16).to_be_bytes();
/// The maximum size of the buffer that is allocated up front for a frame. It is large enough for the requests of a busy
/// producer, so these never have to be copied to a larger buffer. Preallocating is cheap, because untouched memory only
/// uses address space. Once a peer has actually sent this many bytes, the buffer grows to the full size of the frame in
/// one step, so even the largest frame is copied only once.
const PREALLOCATED_MAX: usize = 7 << 20;

#[derive(Debug, Default)]
pub struct FrameReader {
    /// The bytes received so far of the current frame. The length prefix is kept here only until it has arrived
    /// completely.
    partial: BytesMut,
    /// The length of the frame in `partial`, once it is known. If the request is being split, this is the length that
    /// the current part will have if it turns out to be the last part.
    expected: Option<usize>,
    /// The size thresholds for splitting large requests into parts. `None` when reading responses, which are never
    /// split.
    sizes: Option<Sizes>,
    splitting: Splitting,
}

/// Whether the frame that is arriving is delivered in parts.
#[derive(Debug, Default)]
enum Splitting {
    #[default]
    Never,
    /// The frame is large, but too little of it has arrived to decide whether to split it.
    Undecided(Sizes),
    Active(Box<Splitter>),
}

impl FrameReader {
    /// Creates a reader for requests.
    pub fn of_requests(sizes: Sizes) -> FrameReader {
        FrameReader { sizes: Some(sizes), ..FrameReader::default() }
    }

    /// Consumes bytes read from the socket. Appends each completed frame to `frames`, without its length prefix.
    pub fn push(&mut self, mut data: &[u8], limit: usize, frames: &mut Vec<Frame>) -> Result<(), FrameError> {
        while !self.is_empty() {
            if data.is_empty() {
                return Ok(());
            }
            let wanted = self.missing().min(data.len());
            self.partial.extend_from_slice(&data[..wanted]);
            data = &data[wanted..];
            self.advance(limit, frames)?;
        }
        self.whole_frames(data, limit, frames)
    }

    fn whole_frames(&mut self, data: &[u8], limit: usize, frames: &mut Vec<Frame>) -> Result<(), FrameError> {
        let (mut begin, mut end) = (0, 0);
        let mut run = RequestKind::Other;
        while let Some(length) = data[end..].first_chunk::<LENGTH>() {
            let length = check_size(i32::from_be_bytes(*length), limit)?;
            let body = end + LENGTH;
            if data.len() - body < length {
                break;
            }
            let kind = self.kind_of(&data[body..body + length]);
            if kind != run {
                push_shared(&data[begin..end], run, frames);
                (begin, run) = (end, kind);
            }
            end = body + length;
        }
        push_shared(&data[begin..end], run, frames);
        let rest = &data[end..];
        if let Some((length, body)) = rest.split_first_chunk::<LENGTH>() {
            let length = check_size(i32::from_be_bytes(*length), limit)?;
            self.begin(length, body.len());
            self.partial.extend_from_slice(body);
            self.advance(limit, frames)?;
        } else {
            self.partial.extend_from_slice(rest);
        }
        Ok(())
    }

    /// Starts a frame of this length, of which `arrived` bytes are already available.
    fn begin(&mut self, length: usize, arrived: usize) {
        self.expected = Some(length);
        let large = self.sizes.filter(|sizes| length > sizes.frame_min);
        self.splitting = large.map_or(Splitting::Never, Splitting::Undecided);
        let preallocated = large.map_or(arrived + PREALLOCATED_MAX, |sizes| arrived.max(sizes.part));
        self.partial = BytesMut::with_capacity(length.min(preallocated));
    }

    /// Processes the bytes that were just added to `partial`. They may complete the length prefix, the whole frame, or
    /// parts of a split frame.
    fn advance(&mut self, limit: usize, frames: &mut Vec<Frame>) -> Result<(), FrameError> {
        let Some(length) = self.expected else {
            if let Some(length) = self.partial.first_chunk::<LENGTH>() {
                let length = check_size(i32::from_be_bytes(*length), limit)?;
                self.begin(length, 0);
                if length == 0 {
                    self.advance(limit, frames)?;
                }
            }
            return Ok(());
        };
        if let Splitting::Undecided(sizes) = self.splitting {
            match Splitter::begin(&self.partial, length, sizes) {
                SplitDecision::NeedsMore => {}
                SplitDecision::Whole => self.splitting = Splitting::Never,
                SplitDecision::Split(splitter) => self.splitting = Splitting::Active(splitter),
            }
        }
        if matches!(self.splitting, Splitting::Active(_)) {
            self.take_parts(length, frames)?;
        }
        if self.expected == Some(self.partial.len()) {
            self.expected = None;
            let whole = std::mem::take(&mut self.partial);
            frames.push(match std::mem::take(&mut self.splitting) {
                Splitting::Active(splitter) => splitter.last(whole),
                _ if self.kind_of(&whole) == RequestKind::Produce => Frame::whole(count_until_dropped(whole)),
                _ => Frame::whole(whole.freeze()),
            });
        }
        Ok(())
    }

    /// Splits off each completed part of the Produce request being received, and appends it to `frames`.
    fn take_parts(&mut self, mut length: usize, frames: &mut Vec<Frame>) -> Result<(), FrameError> {
        let Splitting::Active(splitter) = &mut self.splitting else {
            unreachable!("only a request that is being split has parts")
        };
        while splitter.scan(&mut self.partial, length)? {
            let missing = length.saturating_sub(self.partial.len());
            frames.extend(splitter.take_part(&mut self.partial, missing));
            length = self.partial.len() + missing;
        }
        self.expected = Some(length);
        // Reserve capacity for the rest of the field being received. The buffered part is copied to a larger buffer
        // only if that field does not fit.
        let arrived = self.partial.len();
        let wanted = splitter.wanted(arrived).min(length.saturating_sub(arrived));
        if self.partial.capacity() - arrived < wanted {
            self.partial.reserve(if arrived < PREALLOCATED_MAX {
                wanted.min(PREALLOCATED_MAX)
            } else {
                wanted
            });
        }
        Ok(())
    }

    /// Returns the unfilled space in a large frame's buffer, so that the socket can be read directly into it. The space
    /// never extends past the end of the frame. Returns `None` between frames.
    pub fn direct_read(&mut self) -> Option<DirectRead<'_>> {
        let missing = self.expected?.checked_sub(self.partial.len())?;
        if missing == 0 {
            return None;
        }
        if self.partial.capacity() == self.partial.len() {
            let enough =
                if self.partial.len() < PREALLOCATED_MAX { missing.min(PREALLOCATED_MAX) } else { missing };
            self.partial.reserve(enough);
        }
        Some(DirectRead { reader: self, missing })
    }

    /// The kind of request in `frame`. Always `Other` if this reader reads responses (`sizes` is `None`).
    fn kind_of(&self, frame: &[u8]) -> RequestKind {
        if self.sizes.is_some() { kind_of_request(frame) } else { RequestKind::Other }
    }

    /// The kind and the length of the request that is arriving, once its first bytes are available.
    pub fn arriving(&self) -> Option<(RequestKind, usize)> {
        let length = self.expected?;
        (self.partial.len() >= API_KEY).then(|| (self.kind_of(&self.partial), length))
    }

    fn missing(&self) -> usize {
        self.expected.unwrap_or(LENGTH) - self.partial.len()
    }

    /// How many bytes can be read without running into the next frame. While the kind of the request is still unknown,
    /// only the bytes up to the end of its API key are counted.
    pub fn missing_of_piece(&self) -> usize {
        match self.expected {
            Some(length) if self.partial.len() < API_KEY => length.min(API_KEY) - self.partial.len(),
            _ => self.missing(),
        }
    }

    /// How many bytes of the current frame have yet to arrive, if its length is known.
    pub fn missing_of_frame(&self) -> Option<usize> {
        self.expected?.checked_sub(self.partial.len())
    }

    pub fn is_empty(&self) -> bool {
        self.partial.is_empty() && self.expected.is_none()
    }

    /// How many bytes of the current frame have arrived.
    pub fn arrived(&self) -> usize {
        self.partial.len()
    }

    /// The size of the buffer of the current frame.
    #[cfg(test)]
    pub fn held(&self) -> usize {
        self.partial.capacity()
    }
}

/// The unfilled space in a frame's buffer, for reading into directly from the socket.
pub struct DirectRead<'a> {
    reader: &'a mut FrameReader,
    missing: usize,
}

impl DirectRead<'_> {
    pub fn spare(&mut self) -> &mut [std::mem::MaybeUninit<u8>] {
        let spare = self.reader.partial.spare_capacity_mut();
        let length = spare.len().min(self.missing);
        &mut spare[..length]
    }

    /// # Safety
    /// `count` bytes of `spare` have been written.
    pub unsafe fn filled(
        self,
        count: usize,
        limit: usize,
        frames: &mut Vec<Frame>,
    ) -> Result<(), FrameError> {
        let length = self.reader.partial.len() + count;
        // SAFETY: the caller has written `count` bytes of the spare capacity.
        unsafe { self.reader.partial.set_len(length) };
        self.reader.advance(limit, frames)
    }
}

/// Appends the frames in `data` to `frames`. The data is copied once, into a single allocation that all these frames
/// share.
fn push_shared(data: &[u8], kind: RequestKind, frames: &mut Vec<Frame>) {
    if data.is_empty() {
        return;
    }
    let mut shared = match kind {
        RequestKind::Produce => count_until_dropped(BytesMut::from(data)),
        RequestKind::Other => Bytes::copy_from_slice(data),
    };
    while let Some(length) = shared.first_chunk::<LENGTH>() {
        let mut frame = shared.split_to(LENGTH + i32::from_be_bytes(*length) as usize);
        frame.advance(LENGTH);
        frames.push(Frame::whole(frame));
    }
}

/// The kind of a request, which depends on the API key in its first two bytes.
pub fn kind_of_request(frame: &[u8]) -> RequestKind {
    if frame.starts_with(&PRODUCE) { RequestKind::Produce } else { RequestKind::Other }
}

fn check_size(length: i32, limit: usize) -> Result<usize, FrameError> {
    let size = usize::try_from(length).map_err(|_| FrameError::NegativeSize(length))?;
    if size <= limit { Ok(size) } else { Err(FrameError::TooLarge { size, max: limit }) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stream(frames: &[&[u8]]) -> Vec<u8> {
        frames.iter().flat_map(|f| [&(f.len() as i32).to_be_bytes(), *f].concat()).collect()
    }

    fn bodies(frames: Vec<Frame>) -> Vec<Bytes> {
        frames.into_iter().map(|frame| frame.bytes).collect()
    }

    #[test]
    fn frames_do_not_depend_on_how_their_bytes_arrive() {
        let frames: Vec<&[u8]> = vec![b"one", b"", b"three three three", b"4"];
        let bytes = stream(&frames);
        for piece in 1..=bytes.len() {
            let mut reader = FrameReader::default();
            let mut found = Vec::new();
            for chunk in bytes.chunks(piece) {
                reader.push(chunk, 100, &mut found).unwrap();
            }
            assert_eq!(bodies(found), frames, "pieces of {piece}");
            assert!(reader.is_empty());
        }
    }

    #[test]
    fn a_large_frame_is_read_into_its_own_buffer() {
        let body = vec![7u8; 3 * PREALLOCATED_MAX + 5];
        let bytes = stream(&[&body, b"next"]);
        let mut reader = FrameReader::default();
        let mut found = Vec::new();
        reader.push(&bytes[..100], usize::MAX, &mut found).unwrap();
        let mut at = 100;
        while let Some(mut direct_read) = reader.direct_read() {
            let spare = direct_read.spare();
            let count = spare.len().min(1000);
            for (to, from) in spare.iter_mut().zip(&bytes[at..at + count]) {
                to.write(*from);
            }
            at += count;
            // SAFETY: `count` bytes of the buffer were written just above.
            unsafe { direct_read.filled(count, usize::MAX, &mut found).unwrap() };
        }
        reader.push(&bytes[at..], usize::MAX, &mut found).unwrap();
        assert_eq!(bodies(found), [&body[..], b"next"]);
    }

    #[test]
    fn a_length_is_checked_before_memory_is_allocated() {
        for (length, max) in [(-1, 100), (101, 100), (i32::MAX, 100 << 20), (i32::MIN, 100)] {
            let refused = match usize::try_from(length) {
                Ok(size) => FrameError::TooLarge { size, max },
                Err(_) => FrameError::NegativeSize(length),
            };
            let mut reader = FrameReader::default();
            assert_eq!(reader.push(&length.to_be_bytes(), max, &mut Vec::new()), Err(refused));
            let mut slowly = FrameReader::default();
            let bytes = length.to_be_bytes();
            slowly.push(&bytes[..3], max, &mut Vec::new()).unwrap();
            assert_eq!(slowly.push(&bytes[3..], max, &mut Vec::new()), Err(refused));
        }
        let mut reader = FrameReader::default();
        reader.push(&(100i32 << 20).to_be_bytes(), 100 << 20, &mut Vec::new()).unwrap();
        assert!(reader.held() <= PREALLOCATED_MAX, "100 MiB were announced, but none have arrived");
    }
}
