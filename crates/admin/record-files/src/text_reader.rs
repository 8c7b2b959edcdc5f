//! Reads a file of any encoding as UTF-8, one byte at a time, and counts its lines. A line ends with `\n`, `\r` or `\r\n`.

use std::io::Read;

use encoding_rs::{Decoder, DecoderResult, Encoding};

use crate::{Error, Input};

const CHUNK_BYTES: u64 = 16 << 10;

pub struct TextReader<'a> {
    input: &'a mut dyn Input,
    encoding: Option<&'static Encoding>,
    state: State,
    chunk: Vec<u8>,
    position: usize,
    follows_carriage_return: bool,
    /// The line of the next byte.
    pub line: usize,
    /// The longest text of one record. A quote that is never closed would otherwise read the whole file into memory.
    pub record_bytes_max: usize,
}

/// What follows the current chunk.
enum State {
    Start,
    Text(Decoder),
    Malformed(&'static Encoding),
    End,
}

impl<'a> TextReader<'a> {
    pub fn new(
        input: &'a mut dyn Input,
        encoding: Option<&'static Encoding>,
        record_bytes_max: usize,
    ) -> TextReader<'a> {
        TextReader {
            input,
            encoding,
            state: State::Start,
            chunk: Vec::new(),
            position: 0,
            follows_carriage_return: false,
            line: 1,
            record_bytes_max,
        }
    }

    pub fn rewind(&mut self) {
        self.state = State::Start;
        self.position = self.chunk.len();
        self.follows_carriage_return = false;
        self.line = 1;
    }

    /// The next bytes. They are empty only at the end.
    pub fn ahead(&mut self) -> Result<&[u8], Error> {
        self.peek()?;
        Ok(&self.chunk[self.position..])
    }

    pub fn peek(&mut self) -> Result<Option<u8>, Error> {
        while self.position == self.chunk.len() {
            if matches!(self.state, State::End) {
                return Ok(None);
            }
            self.decode_chunk()?;
        }
        Ok(Some(self.chunk[self.position]))
    }

    pub fn next_byte(&mut self) -> Result<Option<u8>, Error> {
        let Some(byte) = self.peek()? else { return Ok(None) };
        self.position += 1;
        if byte == b'\r' || byte == b'\n' && !self.follows_carriage_return {
            self.line += 1;
        }
        self.follows_carriage_return = byte == b'\r';
        Ok(Some(byte))
    }

    /// Consumes the next byte if it is this one.
    pub fn accept(&mut self, byte: u8) -> Result<bool, Error> {
        Ok(self.peek()? == Some(byte) && self.next_byte()?.is_some())
    }

    /// Whether the byte that was just read ends a line. Consumes the rest of that end.
    pub fn ends_line(&mut self, byte: u8) -> Result<bool, Error> {
        if byte == b'\r' {
            self.accept(b'\n')?;
        }
        Ok(matches!(byte, b'\r' | b'\n'))
    }

    /// The next line without its end, and its number.
    pub fn next_line(&mut self) -> Result<Option<(usize, Vec<u8>)>, Error> {
        if self.peek()?.is_none() {
            return Ok(None);
        }
        let line = self.line;
        let mut bytes = Vec::new();
        while let Some(byte) = self.next_byte()?
            && !self.ends_line(byte)?
        {
            bytes.push(byte);
            if bytes.len() > self.record_bytes_max {
                return Err(self.too_long(line));
            }
        }
        Ok(Some((line, bytes)))
    }

    pub fn too_long(&self, line: usize) -> Error {
        let mebibytes = self.record_bytes_max >> 20;
        Error::TooLarge(format!(
            "line {line}: the record does not end within {mebibytes} MiB. It is too large for the topic's \
             max.message.bytes, or a quote or a bracket is not closed"
        ))
    }

    fn decode_chunk(&mut self) -> Result<(), Error> {
        let is_start = matches!(self.state, State::Start);
        if is_start {
            self.input.rewind().map_err(Error::input)?;
        }
        let mut bytes = Vec::with_capacity(CHUNK_BYTES as usize);
        (&mut *self.input).take(CHUNK_BYTES).read_to_end(&mut bytes).map_err(Error::input)?;
        if is_start {
            refuse_archive(&bytes)?;
            let refuse =
                |reason| Error::Input(format!("{reason}. For UTF-16, you can instead name its --encoding"));
            let (encoding, _) = text::encoding_of(&bytes, self.encoding).map_err(refuse)?;
            self.state = State::Text(encoding.new_decoder_with_bom_removal());
        }
        let decoder = match &mut self.state {
            State::Text(decoder) => decoder,
            State::Malformed(encoding) => {
                return Err(Error::Input(format!(
                    "line {}: a character is not {}. Save the file as UTF-8, or name its --encoding. For one record \
                     of any bytes, use --format binary",
                    self.line,
                    encoding.name()
                )));
            }
            State::Start | State::End => return Ok(()),
        };
        self.chunk = vec![0; decoder.max_utf8_buffer_length(bytes.len()).expect("a chunk is small")];
        let (result, _, written) =
            decoder.decode_to_utf8_without_replacement(&bytes, &mut self.chunk, bytes.is_empty());
        self.chunk.truncate(written);
        self.position = 0;
        if result != DecoderResult::InputEmpty {
            // The error waits until the text before it is read, so that it names the right line.
            self.state = State::Malformed(decoder.encoding());
        } else if bytes.is_empty() {
            self.state = State::End;
        }
        Ok(())
    }
}

fn refuse_archive(start: &[u8]) -> Result<(), Error> {
    match start {
        [b'P', b'K', 3, 4, ..] => {
            Err(Error::input("this is a workbook or an archive. Save the sheet as CSV"))
        }
        [0x1f, 0x8b, ..] => Err(Error::input("this is compressed with gzip. Decompress it first")),
        _ => Ok(()),
    }
}
