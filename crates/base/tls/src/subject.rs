//! Prints a distinguished name as Java's `X500Principal.getName()` does. ACLs and `super.users` contain this text, so
//! every character counts. Chains and name constraints compare another form, which ignores spelling.

use std::fmt::Write;

use crate::ber::{Malformed, SEQUENCE, SET, Value};

const UTF8_STRING: u8 = 12;
const PRINTABLE_STRING: u8 = 19;
const TELETEX_STRING: u8 = 20;
const IA5_STRING: u8 = 22;
const GENERAL_STRING: u8 = 27;
const BMP_STRING: u8 = 30;

const EMAIL_ADDRESS: &str = "1.2.840.113549.1.9.1";

/// The parts of a distinguished name, the most general first. Each has its attributes, sorted.
pub(crate) type Canonical = Vec<Vec<String>>;

/// The keywords of RFC 2253. Other attributes, such as the e-mail address, are printed as numbers.
pub(crate) const KEYWORDS: &[(&str, &str)] = &[
    ("CN", "2.5.4.3"),
    ("C", "2.5.4.6"),
    ("L", "2.5.4.7"),
    ("ST", "2.5.4.8"),
    ("STREET", "2.5.4.9"),
    ("O", "2.5.4.10"),
    ("OU", "2.5.4.11"),
    ("DC", "0.9.2342.19200300.100.1.25"),
    ("UID", "0.9.2342.19200300.100.1.1"),
];

/// Prints the last part of the encoded name first.
pub(crate) fn print(der: &[u8]) -> Result<String, Malformed> {
    let mut parts = Vec::new();
    for part in Value::whole(der)?.items(SEQUENCE)?.into_iter().rev() {
        parts
            .push(part.items(SET)?.into_iter().map(attribute_text).collect::<Result<Vec<_>, _>>()?.join("+"));
    }
    Ok(parts.join(","))
}

/// Equal for names that differ only in case, in runs of spaces, or in the types of their strings (RFC 5280, 7.1).
pub(crate) fn canonical(der: &[u8]) -> Result<Canonical, Malformed> {
    let mut parts = Vec::new();
    for part in Value::whole(der)?.items(SEQUENCE)? {
        let mut attributes = Vec::new();
        for attribute in part.items(SET)? {
            let ([oid, value], _) = attribute.fields()?;
            let oid = oid.oid()?;
            attributes.push(match string(value) {
                Some(text) => {
                    let words: Vec<&str> = text.split_whitespace().collect();
                    format!("{oid}={}", words.join(" ").to_lowercase())
                }
                None => format!("{oid}#{:x?}", value.encoded),
            });
        }
        attributes.sort();
        parts.push(attributes);
    }
    Ok(parts)
}

/// The values of the attribute `emailAddress`, in a name that [`print`] has accepted. One that is no string is empty.
pub(crate) fn email_addresses(der: &[u8]) -> Vec<String> {
    let parts = Value::whole(der).and_then(|name| name.items(SEQUENCE)).unwrap_or_default();
    let mut addresses = Vec::new();
    for attribute in parts.into_iter().flat_map(|part| part.items(SET).unwrap_or_default()) {
        if let Ok(([oid, value], _)) = attribute.fields()
            && oid.oid().is_ok_and(|oid| oid == EMAIL_ADDRESS)
        {
            addresses.push(string(value).unwrap_or_default());
        }
    }
    addresses
}

fn attribute_text(attribute: Value<'_>) -> Result<String, Malformed> {
    let ([oid, value], _) = attribute.fields()?;
    let oid = oid.oid()?;
    let keyword = KEYWORDS.iter().find(|(_, known)| oid == *known).map(|(keyword, _)| *keyword);
    if let (Some(keyword), Some(text)) = (keyword, string(value)) {
        return Ok(format!("{keyword}={}", escape(&text)));
    }
    let mut text = format!("{}=#", keyword.unwrap_or(&oid));
    for byte in value.encoded {
        let _ = write!(text, "{byte:02x}");
    }
    Ok(text)
}

/// Java 17 reads Teletex and BMP strings as UTF-8 too, which makes different names equal. This function decodes them.
fn string(value: Value<'_>) -> Option<String> {
    let bytes = value.content;
    match value.tag {
        UTF8_STRING | PRINTABLE_STRING | IA5_STRING | GENERAL_STRING => {
            Some(String::from_utf8_lossy(bytes).into_owned())
        }
        TELETEX_STRING => Some(bytes.iter().copied().map(char::from).collect()),
        BMP_STRING => {
            let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(u16::from_be_bytes).collect();
            Some(String::from_utf16_lossy(&units))
        }
        _ => None,
    }
}

fn escape(value: &str) -> String {
    let is_padding = |character| character == ' ' || character == '\r';
    let start = value.len() - value.trim_start_matches(is_padding).len();
    let end = value.trim_end_matches(is_padding).len();
    let mut escaped = String::with_capacity(value.len());
    for (at, character) in value.char_indices() {
        if character == '\0' {
            escaped.push_str("\\00");
            continue;
        }
        if at < start || at >= end || ",=+<>#;\"\\".contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

#[cfg(test)]
mod tests {
    #[test]
    fn subjects_are_printed_as_by_java() {
        for row in include_str!("../testdata/subjects.txt").lines().filter(|row| !row.starts_with('#')) {
            let (hex, expected) = row.split_once('\t').unwrap();
            let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
            let der: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();
            assert_eq!(format!("[{}]", super::print(&der).unwrap().replace('\r', "<CR>")), expected);
        }
    }

    #[test]
    fn old_types_of_strings_are_decoded() {
        let teletex = b"\x30\x0d\x31\x0b\x30\x09\x06\x03\x55\x04\x03\x14\x02M\xfc";
        let bmp = b"\x30\x0f\x31\x0d\x30\x0b\x06\x03\x55\x04\x03\x1e\x04\0M\0\xfc";
        assert_eq!([super::print(teletex).unwrap(), super::print(bmp).unwrap()], ["CN=Mü"; 2]);
    }

    /// Java 17 does the same. Java 25 reads these invalid strings as Latin-1.
    #[test]
    fn utf_8_in_a_string_for_ascii_is_decoded() {
        let printable = b"\x30\x0d\x31\x0b\x30\x09\x06\x03\x55\x04\x03\x13\x02\xc3\xa9";
        let ia5 = b"\x30\x0d\x31\x0b\x30\x09\x06\x03\x55\x04\x03\x16\x02\xc3\xa9";
        assert_eq!([super::print(printable).unwrap(), super::print(ia5).unwrap()], ["CN=é"; 2]);
    }
}
