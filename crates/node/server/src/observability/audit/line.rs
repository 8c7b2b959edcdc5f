//! Formats the lines of the audit log. Each is one JSON object.
//!
//! Clients choose much of the text: user names, topic names, client ids. That text is only ever the content of a JSON
//! string. Characters that a terminal or an editor would act on are escaped too, although JSON allows them.

use std::fmt::Write;

use actor::audit::{AuditEntry, AuditKind};
use time::OffsetDateTime;

/// The longest text of one field. A longer text is cut, and ends with `…`.
const TEXT_BYTES_MAX: usize = 4096;

/// Cuts the texts of an entry to their limit.
pub fn shorten(entry: &mut AuditEntry) {
    if let Some(short) = shortened(&entry.principal) {
        entry.principal = short.into();
    }
    for (_, text) in &mut entry.details {
        if let Some(short) = shortened(text) {
            *text = short;
        }
    }
}

fn shortened(text: &str) -> Option<String> {
    (text.len() > TEXT_BYTES_MAX).then(|| format!("{}…", &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]))
}

/// The line of an entry, without a line end.
pub fn of_entry(time_ms: i64, node_id: i32, entry: &AuditEntry) -> String {
    let event = match entry.kind {
        AuditKind::Login => "login",
        AuditKind::FailedLogin => "failed_login",
        AuditKind::Refusal => "refusal",
        AuditKind::Change => "change",
    };
    let mut line = beginning(time_ms, node_id, event);
    push_field(&mut line, "principal", &entry.principal);
    push_field(&mut line, "address", &entry.address.to_canonical().to_string());
    entry.details.iter().for_each(|(name, text)| push_field(&mut line, name, text));
    line + "}"
}

/// The line that stands for entries that were lost.
pub fn of_loss(time_ms: i64, node_id: i32, count: u64) -> String {
    format!("{},\"count\":{count}}}", beginning(time_ms, node_id, "lost"))
}

fn beginning(time_ms: i64, node_id: i32, event: &str) -> String {
    let time = OffsetDateTime::from_unix_timestamp_nanos(i128::from(time_ms) * 1_000_000);
    let time = time.unwrap_or(OffsetDateTime::UNIX_EPOCH);
    let (year, month, day) = (time.year(), u8::from(time.month()), time.day());
    let (hour, minute, second, ms) = time.to_hms_milli();
    format!(
        "{{\"time\":\"{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{ms:03}Z\",\
         \"node\":{node_id},\"event\":\"{event}\""
    )
}

fn push_field(line: &mut String, name: &str, text: &str) {
    let _ = write!(line, ",\"{name}\":\"");
    for character in text.chars() {
        match character {
            '"' | '\\' => line.extend(['\\', character]),
            _ if changes_layout(character) => _ = write!(line, "\\u{:04x}", u32::from(character)),
            _ => line.push(character),
        }
    }
    line.push('"');
}

/// Control characters, Unicode's line separators, and the marks that change the direction of text.
fn changes_layout(character: char) -> bool {
    character.is_control()
        || matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use platform::Random;

    use super::*;

    fn refusal(principal: &str, resource: &str) -> AuditEntry {
        AuditEntry {
            kind: AuditKind::Refusal,
            principal: principal.into(),
            address: "::ffff:10.0.0.7".parse().unwrap(),
            details: vec![("resource", resource.to_owned())],
        }
    }

    #[test]
    fn a_line_is_one_object() {
        assert_eq!(
            of_entry(1_709_210_096_007, 3, &refusal("User:é", "a\"\n\u{202e}")),
            r#"{"time":"2024-02-29T12:34:56.007Z","node":3,"event":"refusal","principal":"User:é","address":"10.0.0.7","resource":"a\"\u000a\u202e"}"#
        );
        assert_eq!(
            of_loss(0, 1, 9),
            r#"{"time":"1970-01-01T00:00:00.000Z","node":1,"event":"lost","count":9}"#
        );
    }

    #[test]
    fn any_text_is_read_back_as_it_was() {
        const PIECES: [&str; 10] = [
            "\"",
            "\\",
            "\r\n",
            "\u{1b}[2J",
            "\u{85}",
            "\u{2028}",
            "\",\"event\":\"login",
            "}",
            "\\u00",
            "😀",
        ];
        for seed in 0..300 {
            let mut random = Random::new(seed);
            let piece = |_| match random.one_in(2) {
                true => PIECES[random.below(PIECES.len() as u64) as usize].to_owned(),
                false => char::from_u32(random.below(0x2100) as u32).unwrap().to_string(),
            };
            let text: String = (0..seed % 20).map(piece).collect();
            let line = of_entry(0, 1, &refusal(&text, &text));
            assert!(!line.contains(changes_layout), "{line}");
            let object: serde_json::Map<_, _> = serde_json::from_str(&line).unwrap();
            let field = |name: &str| object[name].as_str().unwrap();
            assert_eq!((field("event"), field("principal"), field("resource")), ("refusal", &*text, &*text));
            assert_eq!(object.len(), 6);
        }
    }

    #[test]
    fn long_texts_are_cut_between_characters() {
        let mut entry = refusal(&"€".repeat(TEXT_BYTES_MAX), &"x".repeat(TEXT_BYTES_MAX + 1));
        shorten(&mut entry);
        assert_eq!(*entry.principal, "€".repeat(TEXT_BYTES_MAX / 3) + "…");
        assert_eq!(entry.details[0].1, "x".repeat(TEXT_BYTES_MAX) + "…");
    }
}
