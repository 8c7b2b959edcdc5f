//! Where a search has matched in a text, with the text around that place.

use std::ops::Range;

use serde::Serialize;
use utoipa::ToSchema;

const BEFORE_BYTES: usize = 32;
const MATCH_BYTES_MAX: usize = 200;
const AFTER_BYTES: usize = 200;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = MessageExcerptPart)]
pub enum Part {
    Key,
    Value,
    /// The text is `name=value`.
    Header,
}

/// The first match in a part of a record.
#[derive(Clone, Debug, Serialize, ToSchema)]
#[schema(as = MessageExcerpt)]
pub struct Excerpt {
    pub part: Part,
    pub before: String,
    /// The match, or the start of a long one.
    pub text: String,
    pub after: String,
    /// Whether the part has more text before `before`.
    pub is_cut_before: bool,
    pub is_cut_after: bool,
}

impl Excerpt {
    pub(crate) fn new(part: Part, text: &[u8], found: Range<usize>) -> Excerpt {
        // A cut moves behind the rest of a character of UTF-8.
        let boundary = |at: usize| {
            let rest = text.get(at..).unwrap_or_default().iter().take(3);
            (at + rest.take_while(|byte| **byte & 0xc0 == 0x80).count()).min(text.len())
        };
        let start = boundary(found.start.saturating_sub(BEFORE_BYTES)).min(found.start);
        let match_end = boundary(found.start + MATCH_BYTES_MAX).min(found.end);
        let end = boundary(match_end + AFTER_BYTES);
        let piece =
            |range: Range<usize>| String::from_utf8_lossy(text.get(range).unwrap_or_default()).into_owned();
        Excerpt {
            part,
            before: piece(start..found.start),
            text: piece(found.start..match_end),
            after: piece(match_end..end),
            is_cut_before: start > 0,
            is_cut_after: end < text.len(),
        }
    }
}
