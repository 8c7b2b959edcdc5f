//! Records that share an offset in the mode `CHAINING`, such as a time. A page may end among them, and a request for the
//! records after that offset would skip the others. So the task asks for them again, with the offset before them.

use std::collections::BTreeSet;

/// Smaller pages have the same size too often by chance.
const GUESSED_PAGE_SIZE_MIN: usize = 10;
/// Parts of the names that APIs give to the size of a page.
const LIMIT_WORDS: [&str; 10] =
    ["limit", "size", "count", "per_page", "perpage", "max", "top", "take", "first", "rows"];

/// What the pages of one entity have shown.
#[derive(Default)]
pub struct Ties {
    /// A full page had a single offset, so no request reaches the other records of that offset.
    pub has_filled_page: bool,
    /// The numbers in the request whose names suggest the size of a page.
    limits: BTreeSet<usize>,
    largest_page: usize,
    /// Among the pages that had several offsets.
    largest_mixed_page: usize,
}

impl Ties {
    /// `request` has the query and the body.
    pub fn new(request: &str) -> Ties {
        let request = request.to_ascii_lowercase();
        let words: Vec<&str> = request
            .split(['=', '&', ':', ',', '}', '"', ' ', '\n'])
            .filter(|word| !word.is_empty())
            .collect();
        let is_limit =
            |name: &str| !name.contains("account") && LIMIT_WORDS.iter().any(|word| name.contains(word));
        let limits =
            words.windows(2).filter(|pair| is_limit(pair[0])).flat_map(|pair| pair[1].parse()).collect();
        Ties { limits, ..Ties::default() }
    }

    /// Whether the request seems to ask for pages of this size.
    pub fn is_limit(&self, size: usize) -> bool {
        self.limits.contains(&size)
    }

    /// Whether the request names the size of the page that was filled. Otherwise that size is only a guess.
    pub fn has_reached_limit(&self) -> bool {
        self.has_filled_page && self.is_limit(self.largest_page)
    }

    /// Takes the offsets in the response for `asked`. Returns the index of the first record to ask for again, never 0.
    pub fn on_page(&mut self, asked: &str, offsets: &[String]) -> Option<usize> {
        let last = offsets.last()?;
        let size = offsets.len();
        if size > self.largest_page {
            self.largest_page = size;
            self.has_filled_page = false;
        }
        let Some(before) = offsets.iter().rposition(|offset| offset != last) else {
            let is_limit =
                self.is_limit(size) || (size == self.largest_mixed_page && size >= GUESSED_PAGE_SIZE_MIN);
            self.has_filled_page |= size > 1 && size == self.largest_page && is_limit;
            return None;
        };
        self.largest_mixed_page = self.largest_mixed_page.max(size);
        // An API that includes the offset of the request sends these records again by itself.
        let is_inclusive = offsets.iter().any(|offset| offset == asked);
        (!is_inclusive).then_some(before + 1)
    }
}
