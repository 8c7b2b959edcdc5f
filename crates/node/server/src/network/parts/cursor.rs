//! Parses a request that has only partly arrived. Each read either returns a value, reports that more bytes are needed,
//! or reports that the request is malformed. No length field may reach beyond the end of the frame. The parsing rules
//! are the same as in `protocol::Reader`.

/// The largest number of tagged fields in one section, which is more than any client sends. An incomplete section is
/// parsed again from its start when more bytes arrive, and this limit keeps that cheap.
const TAGS_MAX: u32 = 128;

/// The reason why a field cannot be parsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadError {
    /// More bytes must arrive first. The field being parsed ends at or after this position.
    Incomplete(usize),
    Malformed,
}

/// A parsing position in a partially received frame.
#[derive(Debug)]
pub struct Cursor<'a> {
    arrived: &'a [u8],
    pub at: usize,
    /// The position at which the frame will end once it has fully arrived.
    end: usize,
    pub flexible: bool,
}

impl Cursor<'_> {
    pub fn new(arrived: &[u8], at: usize, end: usize, flexible: bool) -> Cursor<'_> {
        Cursor { arrived, at, end, flexible }
    }

    pub fn skip(&mut self, count: usize) -> Result<(), ReadError> {
        let to = self.at.checked_add(count).filter(|to| *to <= self.end).ok_or(ReadError::Malformed)?;
        if to > self.arrived.len() {
            return Err(ReadError::Incomplete(to));
        }
        self.at = to;
        Ok(())
    }

    fn fixed<const N: usize>(&mut self) -> Result<[u8; N], ReadError> {
        let from = self.at;
        self.skip(N)?;
        let bytes = self.arrived.get(from..).and_then(|bytes| bytes.first_chunk::<N>());
        bytes.copied().ok_or(ReadError::Malformed)
    }

    pub fn i16(&mut self) -> Result<i16, ReadError> {
        self.fixed().map(i16::from_be_bytes)
    }

    fn i32(&mut self) -> Result<i32, ReadError> {
        self.fixed().map(i32::from_be_bytes)
    }

    fn uvarint(&mut self) -> Result<u32, ReadError> {
        let mut value = 0;
        for shift in [0, 7, 14, 21, 28] {
            let [byte] = self.fixed::<1>()?;
            if shift == 28 && byte > 0x0f {
                break;
            }
            value |= u32::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(ReadError::Malformed)
    }

    /// Reads a length, which cannot exceed the rest of the frame. `None` stands for null.
    fn length(&mut self, short: bool) -> Result<Option<usize>, ReadError> {
        let length = match (self.flexible, short) {
            (true, _) => i64::from(self.uvarint()?) - 1,
            (false, true) => i64::from(self.i16()?),
            (false, false) => i64::from(self.i32()?),
        };
        match usize::try_from(length) {
            Ok(length) if length <= self.end.saturating_sub(self.at) => Ok(Some(length)),
            Err(_) if length == -1 => Ok(None),
            _ => Err(ReadError::Malformed),
        }
    }

    /// Reads the number of elements of an array that cannot be null.
    pub fn count(&mut self) -> Result<usize, ReadError> {
        self.length(false)?.ok_or(ReadError::Malformed)
    }

    /// Skips a string. Kafka does not accept strings of more than 32,767 bytes, in either encoding.
    pub fn string(&mut self) -> Result<(), ReadError> {
        match self.length(true)? {
            Some(length) if length <= i16::MAX as usize => self.skip(length),
            _ => Err(ReadError::Malformed),
        }
    }

    pub fn nullable_string(&mut self) -> Result<(), ReadError> {
        let length = self.length(true)?;
        self.skip(length.unwrap_or(0))
    }

    pub fn nullable_bytes(&mut self) -> Result<(), ReadError> {
        let length = self.length(false)?;
        self.skip(length.unwrap_or(0))
    }

    pub fn tags(&mut self) -> Result<(), ReadError> {
        if !self.flexible {
            return Ok(());
        }
        let count = self.uvarint()?;
        if count > TAGS_MAX {
            return Err(ReadError::Malformed);
        }
        for _ in 0..count {
            self.uvarint()?;
            let size = self.uvarint()?;
            self.skip(size as usize)?;
        }
        Ok(())
    }
}
