//! The ids and entries of a Redis stream.

use std::fmt;

use connect_api::Map;
use redis::Value;

use super::client::{items, text};

/// An entry's id: milliseconds and a sequence number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Id(pub u64, pub u64);

impl Id {
    pub fn parse(text: &str) -> Option<Id> {
        let (time, sequence) = text.split_once('-').unwrap_or((text, "0"));
        Some(Id(time.parse().ok()?, sequence.parse().ok()?))
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.0, self.1)
    }
}

/// Runs of entries that follow each other in the stream, as the first and the last id of each.
pub fn runs_text(runs: &[(Id, Id)]) -> String {
    runs.iter().map(|(first, last)| format!("{first}:{last}")).collect::<Vec<_>>().join(",")
}

pub fn parse_runs(text: &str) -> Option<Vec<(Id, Id)>> {
    let run = |run: &str| run.split_once(':').and_then(|(first, last)| Id::parse(first).zip(Id::parse(last)));
    text.split_terminator(',').map(run).collect()
}

pub struct Entry {
    pub id: Id,
    /// `None` if the entry was deleted after its delivery.
    pub body: Option<Map>,
}

/// The entries in an answer of `XREADGROUP` for one stream.
pub fn entries(answer: Value) -> Vec<Entry> {
    let entry = |entry: Value| {
        let mut parts = items(entry);
        let id = Id::parse(&text(parts.next()?)?)?;
        let body = parts.next().filter(|body| *body != Value::Nil).map(|body| {
            let mut texts = items(body).map(|item| text(item).unwrap_or_default());
            std::iter::from_fn(|| texts.next().zip(texts.next())).collect()
        });
        Some(Entry { id, body })
    };
    items(answer).filter_map(|stream| items(stream).nth(1)).flat_map(items).filter_map(entry).collect()
}

/// How many entries a consumer has not acknowledged, from the summary of `XPENDING`.
pub fn pending_count(summary: Value, consumer: &str) -> usize {
    let count = |row: Value| {
        let mut row = items(row).filter_map(text);
        row.next().filter(|name| name == consumer).and(row.next())?.parse().ok()
    };
    items(summary).nth(3).into_iter().flat_map(items).find_map(count).unwrap_or(0)
}
