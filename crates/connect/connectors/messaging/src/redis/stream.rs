//! The ids and entries of a Redis stream.

use std::fmt;

use connect_api::{Loss, Map};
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
    /// What the body lacks of the entry.
    pub losses: Vec<(Loss, &'static str)>,
}

/// The entries in an answer of `XREADGROUP` for one stream.
pub fn entries(answer: Value) -> Vec<Entry> {
    let entry = |entry: Value| {
        let mut parts = items(entry);
        let id = Id::parse(&text(parts.next()?)?)?;
        let Some(Value::Array(fields)) = parts.next() else {
            return Some(Entry { id, body: None, losses: Vec::new() });
        };
        let count = fields.len() / 2;
        let is_binary =
            |item: &Value| matches!(item, Value::BulkString(bytes) if str::from_utf8(bytes).is_err());
        let has_binary = fields.iter().any(is_binary);
        let mut texts = fields.into_iter().map(|item| text(item).unwrap_or_default());
        let body: Map = std::iter::from_fn(|| texts.next().zip(texts.next())).collect();
        let losses = [
            has_binary.then_some((Loss::InvalidText, "bytes that are not UTF-8")),
            (body.len() < count).then_some((Loss::OverwrittenField, "two fields with one name")),
        ];
        Some(Entry { id, body: Some(body), losses: losses.into_iter().flatten().collect() })
    };
    items(answer).filter_map(|stream| items(stream).nth(1)).flat_map(items).filter_map(entry).collect()
}

/// How many entries each consumer has not acknowledged, from the summary of `XPENDING`.
pub fn pending_counts(summary: Value) -> impl Iterator<Item = (String, usize)> {
    let count = |row: Value| {
        let mut row = items(row).filter_map(text);
        Some((row.next()?, row.next()?.parse().ok()?))
    };
    items(summary).nth(3).into_iter().flat_map(items).filter_map(count)
}

pub fn pending_count(summary: Value, consumer: &str) -> usize {
    pending_counts(summary).find(|(name, _)| name == consumer).map_or(0, |(_, count)| count)
}

/// The ids in the long form of `XPENDING`.
pub fn pending_ids(rows: Value) -> impl Iterator<Item = Id> {
    items(rows).filter_map(|row| Id::parse(&text(items(row).next()?)?))
}

/// The task to which `redis.stream.consumer.name` gives this name.
pub fn task_of(consumer: &str, pattern: &str) -> Option<u32> {
    let rest = consumer.get(pattern.find("${task}")?..)?;
    let mut numbers = (1..).map_while(|digits| rest.get(..digits)?.parse::<u32>().ok());
    numbers.find(|task| pattern.replace("${task}", &task.to_string()) == consumer)
}

/// How many entries the group has never got, from `XINFO STREAM` and `XINFO GROUPS`. It is known only at the stream's end.
pub fn skipped_count(stream: &Value, groups: Value, group: &str) -> Option<i64> {
    let group = find_group(groups, group)?;
    if field(&group, "last-delivered-id")? != field(stream, "last-generated-id")? {
        return None;
    }
    number(stream, "entries-added")?.checked_sub(number(&group, "entries-read")?)
}

fn find_group(groups: Value, name: &str) -> Option<Value> {
    items(groups).find(|row| field(row, "name").and_then(text).as_deref() == Some(name))
}

/// Whether the stream has lost entries that the group has not read, from `XINFO STREAM` and `XINFO GROUPS`. Redis has
/// the counts since version 7. The group's count is known to be too low by `skipped`.
pub fn is_trimmed_past(stream: &Value, groups: Value, group: &str, skipped: i64) -> bool {
    let compare = || {
        let group = find_group(groups, group)?;
        let removed = number(stream, "entries-added")?.checked_sub(number(stream, "length")?)?;
        let id = |info, name| Id::parse(&text(field(info, name)?)?);
        let delivered = id(&group, "last-delivered-id")?;
        // The count of the group stays too low after a loss, so the ids must show a gap too.
        let has_gap = match number(stream, "length")? {
            0 => delivered < id(stream, "last-generated-id")?,
            _ => delivered < id(stream, "recorded-first-entry-id")?,
        };
        Some(has_gap && number(&group, "entries-read")?.checked_add(skipped)? < removed)
    };
    compare().unwrap_or(false)
}

/// A value in a flat list of names and values.
fn field(info: &Value, name: &str) -> Option<Value> {
    let Value::Array(all) = info else { return None };
    let is_named = |pair: &&[Value]| matches!(&pair[0], Value::BulkString(own) if own == name.as_bytes());
    Some(all.as_chunks::<2>().0.iter().map(|pair| pair.as_slice()).find(is_named)?[1].clone())
}

fn number(info: &Value, name: &str) -> Option<i64> {
    match field(info, name)? {
        Value::Int(number) => Some(number),
        _ => None,
    }
}
