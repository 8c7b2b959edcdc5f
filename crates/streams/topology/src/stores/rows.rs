//! The iterator over a store's rows.

use streams_state::{Found, Scan};

use super::Attached;
use crate::{Error, Result};

type Decode<T> = Box<dyn Fn(&Attached, &Found) -> Result<T> + Send>;

/// Rows of a store. It borrows nothing, so a processor may write and forward while it iterates.
///
/// It reads some rows ahead. A write to a row that it has not returned yet may or may not be seen. A query over several
/// partitions returns one partition after another.
pub struct Rows<T> {
    cursor: Cursor,
    decode: Decode<T>,
}

struct Cursor {
    error: Option<Error>,
    /// The stores that are left, each with its scan. The last one is being read.
    parts: Vec<(Attached, Scan)>,
    page: std::vec::IntoIter<Found>,
}

impl<T> Rows<T> {
    pub(super) fn new(
        start: Result<(Scan, Vec<Attached>)>,
        decode: impl Fn(&Attached, &Found) -> Result<T> + Send + 'static,
    ) -> Rows<T> {
        Rows { cursor: Cursor::new(start), decode: Box::new(decode) }
    }

    /// Reverses the order. Call it before the first row is read.
    pub fn backward(mut self) -> Rows<T> {
        self.cursor.parts =
            self.cursor.parts.into_iter().map(|(part, scan)| (part, scan.backward())).collect();
        self
    }
}

impl<T> Iterator for Rows<T> {
    type Item = Result<T>;

    fn next(&mut self) -> Option<Result<T>> {
        Some(self.cursor.next()?.and_then(|(part, found)| (self.decode)(part, &found)))
    }
}

impl Cursor {
    fn new(start: Result<(Scan, Vec<Attached>)>) -> Cursor {
        let (parts, error) = match start {
            Ok((scan, parts)) => {
                let scans = std::iter::repeat_n(scan, parts.len());
                (parts.into_iter().rev().zip(scans).collect(), None)
            }
            Err(error) => (Vec::new(), Some(error)),
        };
        Cursor { error, parts, page: Vec::new().into_iter() }
    }

    fn next(&mut self) -> Option<Result<(&Attached, Found)>> {
        loop {
            if let Some(error) = self.error.take() {
                self.parts.clear();
                return Some(Err(error));
            }
            if let Some(found) = self.page.next() {
                return Some(Ok((&self.parts.last()?.0, found)));
            }
            let (part, scan) = self.parts.last_mut()?;
            let page = part.store.lock().next_page(scan);
            match page {
                Ok(page) if page.is_empty() => drop(self.parts.pop()),
                Ok(page) => self.page = page.into_iter(),
                Err(error) => self.error = Some(error.into()),
            }
        }
    }
}
