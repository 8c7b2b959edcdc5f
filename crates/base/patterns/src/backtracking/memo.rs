//! The positions at which a search has already passed each join. A second visit would fail as the first one has, so it is
//! cut off. That makes `(a+)+b` linear. A search builds the memo only when it has done more work than the memo costs.

use std::ops::Range;

const WORDS_MAX: usize = 2 << 20;

pub struct Memo {
    words: Vec<u64>,
    words_per_row: usize,
}

impl Memo {
    /// The size of the memo for a text, or `None` if it would be too large.
    pub fn words(rows: usize, text_bytes: usize) -> Option<usize> {
        rows.checked_mul(text_bytes / 64 + 1).filter(|words| *words <= WORDS_MAX)
    }

    pub fn new(rows: usize, text_bytes: usize) -> Memo {
        let words_per_row = text_bytes / 64 + 1;
        Memo { words: vec![0; rows * words_per_row], words_per_row }
    }

    pub fn contains(&self, row: usize, position: usize) -> bool {
        (self.words[row * self.words_per_row + position / 64] >> (position % 64)) & 1 == 1
    }

    /// Returns whether the position is new.
    pub fn insert(&mut self, row: usize, position: usize) -> bool {
        let is_new = !self.contains(row, position);
        self.words[row * self.words_per_row + position / 64] |= 1 << (position % 64);
        is_new
    }

    /// Returns the number of words that it has written.
    pub fn clear(&mut self, rows: &Range<usize>) -> usize {
        self.words[rows.start * self.words_per_row..rows.end * self.words_per_row].fill(0);
        rows.len() * self.words_per_row
    }
}
