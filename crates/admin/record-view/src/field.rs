//! A field of the key or the value, as conditions, columns and groups name it.

use std::borrow::Cow;
use std::cell::OnceCell;

use crate::decode::Decoder;
use crate::json_field::FieldPath;
use crate::record::Record;

#[derive(Debug, PartialEq)]
pub struct Field {
    pub(crate) is_of_key: bool,
    pub(crate) path: FieldPath,
}

impl Field {
    /// Reads `to.city`, `_key`, `_key.id` or `_value["US Gross"]`. A name that stands alone needs no quotes: `US Gross`.
    pub fn parse(text: &str) -> Result<Field, String> {
        let below = |root: &str| {
            text.strip_prefix(root).filter(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
        };
        let of_key = below("_key");
        let path = FieldPath::parse(of_key.or(below("_value")).unwrap_or(text))?;
        if text.is_empty() || path.steps().iter().any(|step| step == "*") {
            return Err(format!("'{text}' does not name one field. Write it like items[0].id"));
        }
        Ok(Field { is_of_key: of_key.is_some(), path })
    }

    /// The heading of the field's column.
    pub fn label(&self) -> String {
        let path = self.path.steps().join(".");
        match (self.is_of_key, self.path.is_empty()) {
            (true, true) => "key".to_owned(),
            (true, false) => format!("key.{path}"),
            (false, true) => "value".to_owned(),
            (false, false) => path,
        }
    }
}

/// The fields of one record. Its key and its value are each decoded once, if a field needs them.
pub struct Fields<'a> {
    record: Record<'a>,
    decoder: &'a Decoder,
    key: OnceCell<String>,
    value: OnceCell<String>,
}

impl<'a> Fields<'a> {
    pub fn new(record: Record<'a>, decoder: &'a Decoder) -> Fields<'a> {
        Fields { record, decoder, key: OnceCell::new(), value: OnceCell::new() }
    }

    /// The field as one line of JSON. A missing field is `null`.
    pub fn json(&self, field: &Field) -> String {
        let [of_key, of_value] = self.record.places();
        let (decoded, bytes, place) = match field.is_of_key {
            true => (&self.key, self.record.key, of_key),
            false => (&self.value, self.record.value, of_value),
        };
        let found = bytes.and_then(|bytes| {
            if field.path.is_empty() {
                return Some(self.decoder.decode(bytes, place, usize::MAX).json());
            }
            let text =
                decoded.get_or_init(|| self.decoder.decode(bytes, place, usize::MAX).text.into_owned());
            field.path.first(text.as_bytes())
        });
        match found {
            None => "null".to_owned(),
            // Writers differ in the letters that they escape, and equal strings must fall into one group.
            Some(json) if json.starts_with('"') => serde_json::json!(unquoted(&json)).to_string(),
            Some(json) => record_files::compact(&json),
        }
    }
}

/// A JSON string without its quotes, and any other JSON as it is.
pub fn unquoted(json: &str) -> Cow<'_, str> {
    serde_json::from_str::<String>(json).map_or(Cow::Borrowed(json), Cow::Owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_have_labels_and_exact_values() {
        let mut record = Record::default();
        record.key = Some(b"007");
        record.value = Some(br#"{"US Gross": 9007199254740993, "to": {"a\"]": "\u5317"}, "_keys": [1, 2]}"#);
        let decoder = Decoder::new("t", Default::default(), Default::default());
        for (text, label, json) in [
            (r#"_value["US Gross"]"#, "US Gross", "9007199254740993"),
            ("US Gross", "US Gross", "9007199254740993"),
            (r#"to["a\"]"]"#, "to.a\"]", "\"北\""),
            ("_keys", "_keys", "[1,2]"),
            ("_key", "key", "\"007\""),
            ("_key.id", "key.id", "null"),
        ] {
            let field = Field::parse(text).unwrap();
            assert_eq!([field.label(), Fields::new(record, &decoder).json(&field)], [label, json]);
        }
        assert!(Field::parse("items.*.id").is_err());
    }
}
