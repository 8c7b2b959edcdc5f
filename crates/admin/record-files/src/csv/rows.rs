//! Splits a text into rows and cells. Unlike the crate `csv`, it tells which cells had quotes, by which PostgreSQL and
//! DuckDB distinguish an empty string from null, and it refuses misplaced quotes, which would merge rows.

use crate::Error;
use crate::text_reader::TextReader;

const CELLS_MAX: usize = 100_000;

#[derive(Clone, Copy)]
pub struct Dialect {
    pub delimiter: u8,
    /// A backslash escapes the next character. With tabs as delimiters, quotes have no meaning.
    pub is_mysql: bool,
}

pub struct Cell {
    pub text: String,
    pub is_quoted: bool,
    /// Whether a space follows the delimiter.
    pub is_padded: bool,
}

pub struct Row {
    /// The line on which the row begins.
    pub line: usize,
    /// There is at least one.
    pub cells: Vec<Cell>,
}

impl Row {
    /// The number of cells, without the empty ones at the end.
    pub fn width(&self) -> usize {
        self.cells.iter().rposition(|cell| !text::trim(&cell.text).is_empty()).map_or(0, |last| last + 1)
    }

    /// The trimmed cells, without the empty ones at the end.
    pub fn texts(&self) -> impl Iterator<Item = &str> {
        self.cells[..self.width()].iter().map(|cell| text::trim(&cell.text))
    }
}

impl Dialect {
    pub fn next_row(self, text: &mut TextReader<'_>) -> Result<Option<Row>, Error> {
        if text.peek()?.is_none() {
            return Ok(None);
        }
        let mut row = Row { line: text.line, cells: Vec::new() };
        let mut bytes_left = text.record_bytes_max;
        while row.cells.len() < CELLS_MAX {
            let (cell, is_last) = self.next_cell(text, bytes_left)?;
            bytes_left -= cell.text.len();
            row.cells.push(cell);
            if is_last {
                return Ok(Some(row));
            }
        }
        Err(Error::TooLarge(format!("line {}: the row has more than {CELLS_MAX} cells", row.line)))
    }

    /// A cell, and whether it ends its row.
    fn next_cell(self, text: &mut TextReader<'_>, bytes_max: usize) -> Result<(Cell, bool), Error> {
        let line = text.line;
        let has_quotes = !self.is_mysql || self.delimiter != b'\t';
        let mut bytes = Vec::new();
        while !self.is_mysql && self.delimiter != b' ' && bytes.len() < bytes_max && text.accept(b' ')? {
            bytes.push(b' ');
        }
        let is_padded = !bytes.is_empty();
        let is_quoted = has_quotes && text.accept(b'"')?;
        let mut is_open = is_quoted;
        // Spaces around quotes are no part of the cell.
        if is_quoted {
            bytes.clear();
        }
        let is_last = loop {
            match text.next_byte()? {
                None if is_open => return Err(quote_error(line, "a quote is not closed")),
                None => break true,
                Some(b'\\') if self.is_mysql => unescape(text.next_byte()?, &mut bytes),
                Some(b'"') if is_open && !text.accept(b'"')? => is_open = false,
                Some(byte) if is_open => bytes.push(byte),
                Some(byte) if byte == self.delimiter => break false,
                // MySQL does not escape a carriage return.
                Some(b'\r') if self.is_mysql && text.peek()? != Some(b'\n') => bytes.push(b'\r'),
                Some(byte) if text.ends_line(byte)? => break true,
                Some(byte) if !is_quoted => bytes.push(byte),
                Some(byte) if byte.is_ascii_whitespace() => {}
                Some(_) => return Err(quote_error(line, "a cell goes on after its closing quote")),
            }
            if bytes.len() > bytes_max {
                return Err(text.too_long(line));
            }
        };
        Ok((Cell { text: String::from_utf8(bytes).map_err(Error::input)?, is_quoted, is_padded }, is_last))
    }
}

fn unescape(escaped: Option<u8>, bytes: &mut Vec<u8>) {
    match escaped {
        Some(b'n') => bytes.push(b'\n'),
        Some(b'r') => bytes.push(b'\r'),
        Some(b't') => bytes.push(b'\t'),
        Some(b'0') => bytes.push(0),
        // `INTO OUTFILE` writes this where the client writes `NULL`.
        Some(b'N') => bytes.extend(b"NULL"),
        other => bytes.push(other.unwrap_or(b'\\')),
    }
}

fn quote_error(line: usize, reason: &str) -> Error {
    Error::Input(format!(
        "line {line}: {reason}. Inside quotes, write a quote twice. The output of MySQL and MariaDB needs --format mysql"
    ))
}
