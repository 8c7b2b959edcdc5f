//! `list` and `show`, as text and as JSON. Text from records is printed with its control characters escaped.

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use client::{DeadLetter, DeadLetters, LetterFilter, LetterId, Original};
use serde_json::{Value, json};

use crate::output::say;
use crate::{ToolExit, dates};

pub async fn list(letters: &DeadLetters, filter: &LetterFilter, as_json: bool) -> Result<(), ToolExit> {
    let page = letters.list(filter).await?;
    if as_json {
        let shown: Vec<Value> = page.letters.iter().map(letter_json).collect();
        say!("{:#}", json!({ "topic": letters.topic(), "total": page.total, "letters": shown }));
        return Ok(());
    }
    if page.letters.is_empty() {
        say!("The topic {} has no such dead letters.", letters.topic());
        eprintln!(
            "If you expect some: they need share.version=2, and the log of the brokers says why a topic gets none."
        );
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

pub async fn show(letters: &DeadLetters, ids: &[LetterId], as_json: bool) -> Result<(), ToolExit> {
    let mut found = Vec::new();
    for id in ids {
        let missing = || ToolExit::error(format!("The topic {} has no dead letter {id}.", letters.topic()));
        found.push(letters.get(*id).await?.ok_or_else(missing)?);
    }
    let pairs = found.iter().zip(letters.originals(&found).await?);
    if as_json {
        say!("{:#}", pairs.map(|(letter, original)| with_original(letter, &original)).collect::<Value>());
    } else {
        pairs.for_each(|(letter, original)| print_letter(letter, &original));
    }
    Ok(())
}

fn with_original(letter: &DeadLetter, original: &Original) -> Value {
    let mut shown = letter_json(letter);
    shown["original"] = match original {
        Original::Found(record) => {
            let headers = record
                .headers
                .iter()
                .map(|header| json!({ "key": header.key, "value": bytes_json(&header.value) }));
            let (key, value) = (bytes_json(&record.key), bytes_json(&record.value));
            json!({ "timestamp": record.timestamp, "key": key, "value": value, "headers": headers.collect::<Value>() })
        }
        Original::Deleted | Original::Withdrawn => Value::Null,
    };
    shown["copy"] = letter
        .has_copy()
        .then(|| json!({ "key": bytes_json(&letter.key), "value": bytes_json(&letter.value) }))
        .into();
    shown
}

/// Text if the bytes are UTF-8, and otherwise an object with their Base64.
fn bytes_json(bytes: &Option<Bytes>) -> Value {
    let Some(bytes) = bytes else { return Value::Null };
    std::str::from_utf8(bytes)
        .map_or_else(|_| json!({ "base64": BASE64_STANDARD.encode(bytes) }), Value::from)
}

fn print_letter(letter: &DeadLetter, original: &Original) {
    let line = |name: &str, text: &str| say!("{:12}{text}", format!("{name}:"));
    let bytes = |bytes: &Option<Bytes>| bytes.as_deref().map_or_else(|| "null".to_owned(), printable);
    let names = ["Letter", "Time", "Group", "Topic", "Partition", "Offset", "Deliveries", "State", "Reason"];
    names.iter().zip(cells(letter)).for_each(|(name, cell)| line(name, &cell));
    letter.resent_at.iter().for_each(|ms| line("Resent", &time(*ms)));
    let content = match original {
        Original::Found(record) => {
            line("Original", &format!("written at {}", time(record.timestamp)));
            for header in &record.headers {
                line("Header", &format!("{}={}", printable(header.key.as_bytes()), bytes(&header.value)));
            }
            Some((&record.key, &record.value))
        }
        Original::Deleted | Original::Withdrawn => {
            line("Original", if matches!(original, Original::Deleted) { DELETED } else { WITHDRAWN });
            letter.has_copy().then_some((&letter.key, &letter.value))
        }
    };
    if let Some((key, value)) = content {
        line("Key", &bytes(key));
        line("Value", &bytes(value));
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
        assert_eq!(bytes_json(&Some(Bytes::from_static(b"\xff"))), json!({ "base64": "/w==" }));
    }
}
