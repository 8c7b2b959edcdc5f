//! Splits a TCP stream into syslog messages (RFC 6587). A message that starts with its size and a `<` has that size.
//! Every other one ends at a line feed or a NUL.

use bytes::{Buf, Bytes, BytesMut};

/// A longer message comes in pieces. A record holds the text three times, and JSON can make six bytes of one. With this
/// size, it still fits into a request of 1 MiB.
pub const MESSAGE_BYTES_MAX: usize = 48 << 10;
const DIGITS_MAX: usize = 9;

#[derive(Default)]
pub struct Frames {
    pub buffer: BytesMut,
    /// The bytes that a counted message still lacks.
    counted: usize,
    /// This many bytes of the buffer are known to hold no end of a message.
    searched: usize,
}

impl Frames {
    /// The next whole message in the buffer. It may be empty.
    pub fn next(&mut self) -> Option<Bytes> {
        if self.counted == 0 && self.searched == 0 {
            self.read_size()?;
        }
        if self.counted > 0 {
            let size = self.counted.min(MESSAGE_BYTES_MAX);
            self.buffer.get(..size)?;
            self.counted -= size;
            return Some(self.buffer.split_to(size).freeze());
        }
        let window = self.buffer.len().min(MESSAGE_BYTES_MAX);
        let end =
            memchr::memchr2(b'\n', 0, &self.buffer[self.searched..window]).map(|at| self.searched + at + 1);
        let size = end.or((window == MESSAGE_BYTES_MAX).then_some(window));
        self.searched = if size.is_some() { 0 } else { window };
        Some(self.buffer.split_to(size?).freeze())
    }

    /// `None`: it takes more bytes to tell whether the message starts with its size.
    fn read_size(&mut self) -> Option<()> {
        let digits = self.buffer.iter().take(DIGITS_MAX + 1).take_while(|byte| byte.is_ascii_digit()).count();
        match self.buffer[digits..] {
            _ if digits > DIGITS_MAX => {}
            [] | [b' '] => return None,
            [b' ', b'<', ..] if digits > 0 => {
                self.counted =
                    self.buffer[..digits].iter().fold(0, |size, digit| size * 10 + usize::from(digit - b'0'));
                self.buffer.advance(digits + 1);
            }
            _ => {}
        }
        Some(())
    }
}
