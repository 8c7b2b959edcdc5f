//! Splits input into lines as Java's `BufferedReader` does: a line ends with `\n`, `\r` or `\r\n`.

use std::io::{self, BufRead, ErrorKind};

/// The lines of an input, without their ends.
pub struct Lines<R> {
    input: R,
    /// A line is returned at its `\r`, because the next byte may be a long time coming.
    follows_carriage_return: bool,
}

impl<R: BufRead> Lines<R> {
    pub fn new(input: R) -> Lines<R> {
        Lines { input, follows_carriage_return: false }
    }

    fn read(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut line = Vec::new();
        loop {
            let bytes = match self.input.fill_buf() {
                Ok([]) => return Ok(Some(line).filter(|line| !line.is_empty())),
                Ok(bytes) => bytes,
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            };
            if std::mem::take(&mut self.follows_carriage_return) && bytes.starts_with(b"\n") {
                self.input.consume(1);
                continue;
            }
            let end = bytes.iter().position(|byte| matches!(byte, b'\n' | b'\r'));
            let length = end.unwrap_or(bytes.len());
            line.extend_from_slice(&bytes[..length]);
            self.follows_carriage_return = bytes.get(length) == Some(&b'\r');
            self.input.consume(length + usize::from(end.is_some()));
            if end.is_some() {
                return Ok(Some(line));
            }
        }
    }
}

impl<R: BufRead> Iterator for Lines<R> {
    type Item = io::Result<Vec<u8>>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().transpose()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_line_ends_count_wherever_a_read_ends() {
        for (input, expected) in [
            ("", &[][..]),
            ("a\nb", &["a", "b"]),
            ("a\r\n\r\nb\r\n", &["a", "", "b"]),
            ("a\rb\r\r\n\n", &["a", "b", "", ""]),
        ] {
            for capacity in 1..8 {
                let lines = Lines::new(io::BufReader::with_capacity(capacity, input.as_bytes()));
                let found: Vec<String> =
                    lines.map(|line| String::from_utf8(line.unwrap()).unwrap()).collect();
                assert_eq!(found, expected, "{input:?} {capacity}");
            }
        }
    }
}
