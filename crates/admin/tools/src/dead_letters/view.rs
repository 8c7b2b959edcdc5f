//! `list` and `show`, as text and as JSON. Text from records is printed with its control characters escaped.

use base64::prelude::{BASE64_STANDARD, Engine};
use client::{
    Admin, ConsumerRecord, DeadLetter, DeadLetters, Header, LetterFilter, LetterId, Original, TimestampType,
};
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Value, json};

use crate::consume::topics::Topics;
use crate::consume::view::{Content, View};
use crate::options::Parsed;
use crate::output::say;
use crate::{ToolExit, dates, services};

pub async fn list(letters: &DeadLetters, filter: &LetterFilter, as_json: bool) -> Result<(), ToolExit> {
    let page = letters.list(filter).await?;
    if as_json {
        let shown: Vec<Value> = page.letters.iter().map(letter_json).collect();
        say!("{:#}", json!({ "topic": letters.topic(), "total": page.total, "letters": shown }));
        return Ok(());
    }
    if page.letters.is_empty() {
        say!("The topic {} has no such dead letters.", letters.topic());
        eprintln!("If you expect some: `barnabas cluster status` says why a topic takes no letters.");
        return Ok(());
    }
    let titles = ["LETTER", "TIME", "GROUP", "TOPIC", "PARTITION", "OFFSET", "DELIVERIES", "STATE", "REASON"];
    let rows: Vec<[String; 9]> =
        [titles.map(String::from)].into_iter().chain(page.letters.iter().map(cells)).collect();
    let widths: [usize; 9] = std::array::from_fn(|column| {
        rows.iter().map(|row| row[column].chars().count()).fold(0, usize::max).min(80)
    });
    for row in &rows {
        let line: String = row.iter().zip(widths).map(|(cell, width)| format!("{cell:width$}  ")).collect();
        say!("{}", line.trim_end());
    }
    if let Some(last) = page.letters.last().filter(|_| page.total > page.letters.len() as u64) {
        let next = if filter.newest_first {
            String::new()
        } else {
            format!(", or continue with --after {}", last.id)
        };
        eprintln!("These are {} of {} letters. Raise --limit{next}.", page.letters.len(), page.total);
    }
    Ok(())
}

fn cells(letter: &DeadLetter) -> [String; 9] {
    [
        letter.id.to_string(),
        time(letter.timestamp),
        printable(letter.group.as_bytes()),
        printable(letter.source.topic.as_bytes()),
        letter.source.partition.to_string(),
        letter.source_offset.to_string(),
        letter.delivery_count.map_or_else(|| "-".to_owned(), |count| count.to_string()),
        state(letter).to_owned(),
        printable(letter.reason.as_bytes()),
    ]
}

fn state(letter: &DeadLetter) -> &'static str {
    match letter.is_original_deleted {
        _ if letter.resent_at.is_some() => "resent",
        Some(true) if letter.has_copy() => "copy-only",
        Some(true) => "deleted",
        Some(false) => "open",
        None => "unknown",
    }
}

fn letter_json(letter: &DeadLetter) -> Value {
    json!({
        "letter": letter.id.to_string(),
        "timestamp": letter.timestamp,
        "group": letter.group,
        "topic": &*letter.source.topic,
        "partition": letter.source.partition,
        "offset": letter.source_offset,
        "deliveries": letter.delivery_count,
        "reason": letter.reason,
        "state": state(letter),
        "resent_at": letter.resent_at,
    })
}

#[derive(Serialize)]
struct ShownLetter {
    #[serde(flatten)]
    letter: Value,
    original: Option<ShownRecord>,
    copy: Option<ShownRecord>,
}

/// A `Value` would round the long numbers of a decoded record.
#[derive(Serialize)]
struct ShownRecord {
    #[serde(skip_serializing_if = "Option::is_none")]
    timestamp: Option<i64>,
    key: Option<Box<RawValue>>,
    value: Option<Box<RawValue>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    headers: Option<Value>,
}

impl ShownRecord {
    fn new(contents: &[Content<'_>; 2]) -> ShownRecord {
        let [key, value] = contents.each_ref().map(|content| match content {
            Content::Null => None,
            Content::Json(json) => RawValue::from_string(json.clone()).ok(),
            Content::Bytes(_) | Content::Text(_) => to_raw_value(&bytes_json(content.bytes())).ok(),
        });
        ShownRecord { timestamp: None, key, value, headers: None }
    }
}

pub async fn find(letters: &DeadLetters, id: LetterId) -> Result<DeadLetter, ToolExit> {
    let missing = || ToolExit::error(format!("The topic {} has no dead letter {id}.", letters.topic()));
    letters.get(id).await?.ok_or_else(missing)
}

pub async fn show(
    admin: &Admin,
    letters: &DeadLetters,
    ids: &[LetterId],
    parsed: &Parsed,
) -> Result<(), ToolExit> {
    let mut found = Vec::new();
    for id in ids {
        found.push(find(letters, *id).await?);
    }
    let originals = letters.originals(&found).await?;
    let mut view = View::new(parsed, Topics::Named(Vec::new()))?;
    view.set_schemas(parsed, services::registry_of_cluster(parsed, admin).await?)?;
    let mut rows = Vec::new();
    for (letter, original) in found.iter().zip(&originals) {
        let copy = letter.has_copy().then(|| copy_of(letter, original));
        let copy = copy.as_ref().map(|record| view.key_and_value(record)).transpose()?;
        let record = if let Original::Found(record) = original { Some(record) } else { None };
        let contents = record.map(|record| view.key_and_value(record)).transpose()?;
        if !parsed.has("json") {
            print_letter(letter, original, contents.or(copy));
            continue;
        }
        let original = record.zip(contents).map(|(record, contents)| ShownRecord {
            timestamp: Some(record.timestamp),
            headers: Some(record.headers.iter().map(header_json).collect()),
            ..ShownRecord::new(&contents)
        });
        rows.push(ShownLetter {
            letter: letter_json(letter),
            original,
            copy: copy.as_ref().map(ShownRecord::new),
        });
    }
    if parsed.has("json") {
        say!("{}", serde_json::to_string_pretty(&rows).map_err(|error| ToolExit::error(error.to_string()))?);
    }
    Ok(())
}

/// The copy in the place of its original, whose topic and headers can name its schema.
fn copy_of(letter: &DeadLetter, original: &Original) -> ConsumerRecord {
    if let Original::Found(record) = original {
        return record.clone();
    }
    ConsumerRecord {
        topic: letter.source.topic.clone(),
        partition: letter.source.partition,
        offset: letter.source_offset,
        key: letter.key.clone(),
        value: letter.value.clone(),
        timestamp: letter.timestamp,
        timestamp_type: TimestampType::CreateTime,
        leader_epoch: None,
        headers: Vec::new(),
    }
}

fn header_json(header: &Header) -> Value {
    json!({ "key": header.key, "value": header.value.as_deref().map(bytes_json) })
}

/// Text if the bytes are UTF-8, and otherwise an object with their Base64.
fn bytes_json(bytes: &[u8]) -> Value {
    str::from_utf8(bytes).map_or_else(|_| json!({ "base64": BASE64_STANDARD.encode(bytes) }), Value::from)
}

fn print_letter(letter: &DeadLetter, original: &Original, contents: Option<[Content<'_>; 2]>) {
    let line = |name: &str, text: &str| say!("{:12}{text}", format!("{name}:"));
    let names = ["Letter", "Time", "Group", "Topic", "Partition", "Offset", "Deliveries", "State", "Reason"];
    names.iter().zip(cells(letter)).for_each(|(name, cell)| line(name, &cell));
    letter.resent_at.iter().for_each(|ms| line("Resent", &time(*ms)));
    match original {
        Original::Found(record) => {
            line("Original", &format!("written at {}", time(record.timestamp)));
            for header in &record.headers {
                let value = printable(header.value.as_deref().unwrap_or(b"null"));
                line("Header", &format!("{}={value}", printable(header.key.as_bytes())));
            }
        }
        Original::Deleted => line("Original", DELETED),
        Original::Withdrawn => line("Original", WITHDRAWN),
    }
    if let Some([key, value]) = contents {
        line("Key", &printable(key.bytes()));
        line("Value", &printable(value.bytes()));
    }
    say!("");
}

pub const DELETED: &str = "deleted by retention, or with its topic";
pub const WITHDRAWN: &str = "replaced by compaction, or its transaction was aborted";

fn time(ms: i64) -> String {
    dates::format(ms, "yyyy-MM-dd'T'HH:mm:ss'Z'")
}

fn printable(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            match letter.is_control() {
                true => text.extend(letter.escape_default()),
                false => text.push(letter),
            }
        }
        text.extend(chunk.invalid().iter().map(|byte| format!("\\x{byte:02x}")));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_cannot_control_the_terminal() {
        assert_eq!(printable(b"\xc3\xa4\n\x1b[2J\xff"), "ä\\n\\u{1b}[2J\\xff");
        assert_eq!(bytes_json(b"\xff"), json!({ "base64": "/w==" }));
    }
}
