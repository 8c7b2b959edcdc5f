//! Splits a JSON file into records: the items of its one array, or else its values, as in JSON Lines. A record keeps the
//! file's text, so that no number is rounded.

use serde::de::IgnoredAny;
use serde_json::Deserializer;

/// Each record without its white space, and the line on which it begins.
pub fn split(text: &str) -> Result<Vec<(usize, String)>, String> {
    // Errors count lines by `\n`. Inside a string, a carriage return is as invalid as a line feed.
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let count = Deserializer::from_str(&text)
        .into_iter::<IgnoredAny>()
        .try_fold(0, |count, value| value.map(|_| count + 1));
    let count = count.map_err(|error| format!("invalid JSON: {error}"))?;
    let is_array = count == 1 && text.trim_start().starts_with('[');
    let mut rest = if is_array { text.trim_end().strip_suffix(']').unwrap_or_default() } else { &text };
    let mut line = 1;
    let mut records = Vec::new();
    loop {
        let mut start = rest.trim_start();
        if is_array {
            // The text is valid, so a bracket or a comma comes before each item.
            start = start.get(1..).unwrap_or_default().trim_start();
        }
        let mut values = Deserializer::from_str(start).into_iter::<IgnoredAny>();
        if values.next().transpose().map_err(|error| format!("invalid JSON: {error}"))?.is_none() {
            return Ok(records);
        }
        let (value, after) = start.split_at(values.byte_offset());
        line += rest[..rest.len() - start.len()].matches('\n').count();
        records.push((line, compact(value)));
        line += value.matches('\n').count();
        rest = after;
    }
}

/// Valid JSON without its white space.
pub fn compact(json: &str) -> String {
    let mut is_in_string = false;
    let mut is_escaped = false;
    let is_kept = |&character: &char| {
        is_in_string ^= character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        is_in_string || !character.is_ascii_whitespace()
    };
    json.chars().filter(is_kept).collect()
}

#[cfg(test)]
mod tests {
    use testkit::fuzzing::{STRANGE, each_seed, mutate_text};

    use super::*;

    #[test]
    fn arrays_and_lines_give_the_same_records() {
        let first = r#"{"a":"\\\" ,]","b":0.10000000000000000001}"#;
        let spaced = first.replace("\":", "\" :\n ");
        for (text, lines) in [
            (format!("[{first},[1]]"), [1, 1]),
            (format!("\n[\n {spaced} ,\n [ 1 ]\n]\n"), [3, 6]),
            (format!("{first}\r\n\r\n[1]\r\n"), [1, 3]),
            (format!("{first}\r[1]"), [1, 2]),
        ] {
            assert_eq!(split(&text), Ok(vec![(lines[0], first.to_owned()), (lines[1], "[1]".to_owned())]));
        }
        assert_eq!(split(" [ ] "), Ok(Vec::new()));
        assert_eq!(split("[1,2]").unwrap().len(), 2);
        assert!(split("{}\n{\"a\":1,}").unwrap_err().contains("line 2"));
    }

    #[test]
    fn damaged_files_give_an_error_or_the_values_of_the_file() {
        each_seed(200, |random| {
            let bytes = mutate_text("[{\"a\": \"é \\\" b\"}, 1,\n [true, null]]", STRANGE, random);
            let text = String::from_utf8_lossy(&bytes);
            let records = split(&text);
            if let Ok(serde_json::Value::Array(items)) = text.parse() {
                let found: Vec<serde_json::Value> =
                    records.unwrap().iter().map(|(_, json)| json.parse().unwrap()).collect();
                assert_eq!(found, items, "{text}");
            }
        });
    }
}
