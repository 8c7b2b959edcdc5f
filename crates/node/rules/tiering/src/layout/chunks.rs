//! Compressed `.log` objects. The segment is cut into chunks of one size, each chunk becomes one zstd frame, and the
//! manifest lists the sizes of the frames. So a range is read by getting the frames that cover it.

use std::ops::Range;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use records::Codec;
use records::compression;

use crate::FormatError;

/// The most that one call of [`decompress`] returns. The plugin's manual advises chunks of 4 MiB.
pub const DECOMPRESSED_BYTES_MAX: usize = 256 << 20;

/// Bounds the memory of a manifest. It allows chunks of 2 KiB in the largest segment.
const CHUNKS_MAX: u64 = 1 << 20;

/// Returns the content of consecutive whole zstd frames, or an error if it exceeds [`DECOMPRESSED_BYTES_MAX`].
pub fn decompress(frames: &[u8]) -> Result<Vec<u8>, FormatError> {
    compression::decompress(Codec::Zstd, frames, DECOMPRESSED_BYTES_MAX)
        .map_err(|error| FormatError::invalid("compressed chunk", error))
}

/// The bytes to get from a `.log` object, and the bytes of the segment that they give.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredRange {
    pub stored: Range<u64>,
    pub plain: Range<u64>,
}

/// Where the frames of a compressed object lie.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Frames {
    /// The position of each frame, and then the size of the object.
    bounds: Box<[u64]>,
}

impl Frames {
    /// Reads the manifest's `transformedChunks`, which must list `count` frames.
    pub fn decode(text: &str, count: u64) -> Result<Frames, FormatError> {
        let invalid = |cause: String| FormatError::invalid("manifest's list of chunks", cause);
        if count > CHUNKS_MAX {
            return Err(invalid(format!("it has {count} chunks, and the limit is {CHUNKS_MAX}")));
        }
        let compressed = STANDARD.decode(text).map_err(|error| invalid(error.to_string()))?;
        let bytes_max = 9 + 4 * count as usize;
        let bytes = compression::decompress(Codec::Zstd, &compressed, bytes_max)
            .map_err(|error| invalid(error.to_string()))?;
        let bounds =
            bounds(&bytes, count).ok_or_else(|| invalid(format!("it does not have {count} sizes")))?;
        Ok(Frames { bounds: bounds.into() })
    }

    /// The position of frame `index`. After the last frame it is the size of the object.
    pub fn position(&self, index: u64) -> u64 {
        let bound = usize::try_from(index).ok().and_then(|index| self.bounds.get(index));
        bound.or(self.bounds.last()).copied().unwrap_or(0)
    }

    pub fn memory_size(&self) -> usize {
        size_of_val(&*self.bounds)
    }
}

/// The list is the count; then, unless there is only one size, the smallest size, a width in bytes and the difference
/// of each size but the last; and then the last size. All numbers are big-endian.
fn bounds(mut bytes: &[u8], count: u64) -> Option<Vec<u64>> {
    let mut number = |width: usize| {
        let digits = bytes.split_off(..width)?;
        Some(digits.iter().fold(0, |number, digit| number << 8 | u64::from(*digit)))
    };
    if number(4)? != count {
        return None;
    }
    let mut bounds = vec![0];
    let mut position = 0;
    if count > 1 {
        let base = number(4)?;
        let width = number(1)? as usize;
        if !(1..=4).contains(&width) {
            return None;
        }
        for _ in 1..count {
            position += base + number(width)?;
            bounds.push(position);
        }
    }
    if count > 0 {
        bounds.push(position + number(4)?);
    }
    let has_empty_frame = !bounds.is_sorted_by(|left, right| left < right);
    (bytes.is_empty() && !has_empty_frame).then_some(bounds)
}
