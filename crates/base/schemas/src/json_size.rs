//! The size of JSON after parsing, found without parsing it. Two bytes of text can take 300 bytes of memory.

/// About the memory of one counted value.
pub const VALUE_BYTES: usize = 72;
/// The most values in the body of a request, and in a record.
pub const VALUES_MAX: usize = 2_000_000;
/// An array or an object allocates memory for several values at once.
const CONTAINER_VALUES: usize = 4;

/// Counts the values and the names of members. An array or an object counts as four. For invalid JSON, the count
/// covers all that a parser builds before it fails.
pub fn count(text: &[u8]) -> usize {
    let mut values = 1;
    let mut bytes = text.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b',' | b':' => values += 1,
            b'[' | b'{' => values += CONTAINER_VALUES,
            b'"' => skip_string(&mut bytes),
            _ => {}
        }
    }
    values
}

fn skip_string(bytes: &mut std::slice::Iter<'_, u8>) {
    while bytes.find(|byte| matches!(byte, b'"' | b'\\')) == Some(&b'\\') {
        bytes.next();
    }
}

/// Whether JSON of this length is within the limit whatever it contains, so that it need not be counted.
pub fn always_fits(text_bytes: usize, values_max: usize) -> bool {
    text_bytes < values_max / CONTAINER_VALUES
}

/// The end of the sentence that refuses a text.
pub fn refusal(values_max: usize) -> String {
    format!("has more than {values_max} JSON values, of which an array or an object counts as four")
}

/// Like `count`, for a parsed value, and with one more for each 64 bytes of a string or a name.
pub(crate) fn weight(value: &serde_json::Value) -> usize {
    use serde_json::Value;
    match value {
        Value::Array(items) => CONTAINER_VALUES + items.iter().map(weight).sum::<usize>(),
        Value::Object(members) => {
            let members = members.iter().map(|(name, member)| 1 + name.len() / 64 + weight(member));
            CONTAINER_VALUES + members.sum::<usize>()
        }
        Value::String(text) => 1 + text.len() / 64,
        _ => 1,
    }
}
