//! Cuts a body that arrives in pieces into its JSON objects. It looks at each byte once, and leaves the grammar inside an
//! object to the JSON parser.

use bytes::{Buf, Bytes, BytesMut};
use gateway::ApiError;

use crate::errors::{BAD_REQUEST, TOO_LARGE};

const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

pub struct Objects {
    bytes_max: usize,
    /// The bytes after the last complete object.
    buffer: BytesMut,
    /// How many bytes of the first object in `buffer` have been looked at. After a backslash, it may be past the end.
    scanned: usize,
    depth: usize,
    is_in_string: bool,
}

impl Objects {
    /// `bytes_max` is the size of the largest object.
    pub fn new(bytes_max: usize) -> Objects {
        Objects { bytes_max, buffer: BytesMut::new(), scanned: 0, depth: 0, is_in_string: false }
    }

    pub fn push(&mut self, piece: &[u8]) {
        self.buffer.extend_from_slice(piece);
    }

    /// The bytes after the last complete object.
    pub fn unfinished_bytes(&self) -> usize {
        self.buffer.len()
    }

    /// The next complete object. The body cannot be read further after an error.
    pub fn pop(&mut self) -> Result<Option<Bytes>, ApiError> {
        if self.depth == 0 && !self.find_start()? {
            return Ok(None);
        }
        let end = self.find_end();
        if end.unwrap_or(self.buffer.len()) > self.bytes_max {
            return Err(ApiError::new(
                TOO_LARGE,
                format!("A record may have {} bytes of JSON at most.", self.bytes_max),
            ));
        }
        Ok(end.map(|end| self.buffer.split_to(end).freeze()))
    }

    /// Fails if the body has ended inside an object.
    pub fn finish(&self) -> Result<(), ApiError> {
        if self.buffer.is_empty() {
            Ok(())
        } else {
            Err(ApiError::new(BAD_REQUEST, "The body ends inside a JSON object."))
        }
    }

    /// Skips spaces, and the byte order marks of concatenated files. Returns whether an object starts.
    fn find_start(&mut self) -> Result<bool, ApiError> {
        loop {
            match self.buffer.first() {
                Some(b'{') => break,
                Some(byte) if byte.is_ascii_whitespace() => self.buffer.advance(1),
                _ if self.buffer.starts_with(BYTE_ORDER_MARK) => self.buffer.advance(BYTE_ORDER_MARK.len()),
                _ if BYTE_ORDER_MARK.starts_with(&self.buffer) => return Ok(false),
                _ => {
                    let text =
                        "The body must be JSON objects, one after the other, without brackets or commas.";
                    return Err(ApiError::new(BAD_REQUEST, text));
                }
            }
        }
        (self.depth, self.scanned) = (1, 1);
        Ok(true)
    }

    fn find_end(&mut self) -> Option<usize> {
        loop {
            let rest = self.buffer.get(self.scanned..)?;
            let found = match self.is_in_string {
                true => find_in_string(rest),
                false => rest.iter().position(|byte| matches!(byte, b'"' | b'{' | b'}')),
            };
            self.scanned += found.map_or(rest.len(), |at| at + 1);
            match rest.get(found?)? {
                b'\\' => self.scanned += 1,
                b'"' => self.is_in_string = !self.is_in_string,
                b'{' => self.depth += 1,
                _ => self.depth -= 1,
            }
            if self.depth == 0 {
                return Some(self.scanned);
            }
        }
    }
}

/// The position of the next quote or backslash. Most strings are short names, for which `memchr` starts too slowly.
fn find_in_string(bytes: &[u8]) -> Option<usize> {
    let (start, rest) = bytes.split_at(bytes.len().min(8));
    let in_start = start.iter().position(|byte| matches!(byte, b'"' | b'\\'));
    in_start.or_else(|| Some(start.len() + memchr::memchr2(b'"', b'\\', rest)?))
}
