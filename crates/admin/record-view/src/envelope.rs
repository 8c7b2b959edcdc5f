//! The decimals of Connect's `JsonConverter`, in a record that carries its schema: `{"schema": ..., "payload": ...}`.
//!
//! Base64 becomes a JSON number with all its digits, and all other text stays. The converter reads such a number too, so
//! a user who sends a copy of the text does not change the value.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde::Deserialize;
use serde_json::value::RawValue;

const DECIMAL: &str = "org.apache.kafka.connect.data.Decimal";
/// Debezium's struct of `scale` and `value`.
const VARIABLE_SCALE_DECIMAL: &str = "io.debezium.data.VariableScaleDecimal";
/// The schema is read into a tree, and a short decimal can have a long text.
const TEXT_BYTES_MAX: usize = 2 << 20;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Envelope<'a> {
    schema: Schema,
    #[serde(borrow)]
    payload: &'a RawValue,
}

#[derive(Deserialize)]
struct Schema {
    #[serde(rename = "type")]
    kind: String,
    name: Option<String>,
    /// The name of the field that has this schema.
    field: Option<String>,
    parameters: Option<Parameters>,
    #[serde(default, deserialize_with = "by_name")]
    fields: BTreeMap<String, Schema>,
    items: Option<Box<Schema>>,
    keys: Option<Box<Schema>>,
    values: Option<Box<Schema>>,
}

#[derive(Deserialize)]
struct Parameters {
    scale: Option<String>,
}

#[derive(Deserialize)]
struct VariableScaleDecimal {
    scale: i32,
    value: String,
}

fn by_name<'de, D: serde::Deserializer<'de>>(input: D) -> Result<BTreeMap<String, Schema>, D::Error> {
    let fields = Vec::<Schema>::deserialize(input)?;
    Ok(fields.into_iter().filter_map(|mut schema| Some((schema.field.take()?, schema))).collect())
}

/// `None` if the bytes are no envelope, or have no decimal in Base64.
pub fn with_readable_decimals(bytes: &[u8]) -> Option<String> {
    if bytes.len() > TEXT_BYTES_MAX || memchr::memmem::find(bytes, b"Decimal\"").is_none() {
        return None;
    }
    let text = str::from_utf8(bytes).ok()?;
    let envelope: Envelope<'_> = serde_json::from_str(text).ok()?;
    let mut decimals = Vec::new();
    envelope.schema.find_decimals(envelope.payload.get(), &mut decimals);
    if decimals.is_empty() {
        return None;
    }
    decimals.sort_by_key(|(stored, _)| stored.as_ptr());
    let mut readable = String::with_capacity(text.len());
    let mut copied = 0;
    for (stored, number) in decimals {
        let start = stored.as_ptr().addr() - text.as_ptr().addr();
        readable.push_str(text.get(copied..start)?);
        readable.push_str(&number);
        copied = start + stored.len();
    }
    Some(readable + text.get(copied..)?)
}

impl Schema {
    /// Adds each decimal, as a slice of `json` and as a number. A part that does not fit its schema is skipped.
    fn find_decimals<'a>(&self, json: &'a str, found: &mut Vec<(&'a str, String)>) {
        if let Some(number) = self.decimal(json) {
            return found.push((json, number));
        }
        let mut visit = |schema: Option<&Schema>, part: &'a RawValue| {
            if let Some(schema) = schema {
                schema.find_decimals(part.get(), found);
            }
        };
        match (self.kind.as_str(), json.starts_with('{')) {
            ("struct", true) => {
                for (name, member) in parse::<BTreeMap<String, &RawValue>>(json) {
                    visit(self.fields.get(&name), member);
                }
            }
            ("array", false) => {
                for item in parse::<Vec<&RawValue>>(json) {
                    visit(self.items.as_deref(), item);
                }
            }
            ("map", true) => {
                for value in parse::<BTreeMap<String, &RawValue>>(json).into_values() {
                    visit(self.values.as_deref(), value);
                }
            }
            // A map whose keys are not strings is an array of pairs.
            ("map", false) => {
                for (key, value) in parse::<Vec<(&RawValue, &RawValue)>>(json) {
                    visit(self.keys.as_deref(), key);
                    visit(self.values.as_deref(), value);
                }
            }
            _ => {}
        }
    }

    fn decimal(&self, json: &str) -> Option<String> {
        let VariableScaleDecimal { scale, value } = match self.name.as_deref()? {
            DECIMAL => VariableScaleDecimal {
                scale: self.parameters.as_ref()?.scale.as_ref()?.parse().ok()?,
                value: serde_json::from_str(json).ok()?,
            },
            VARIABLE_SCALE_DECIMAL => serde_json::from_str(json).ok()?,
            _ => return None,
        };
        let unscaled = BASE64_STANDARD.decode(value).ok().filter(|bytes| !bytes.is_empty())?;
        schemas::decimal_text(&unscaled, scale).ok()
    }
}

fn parse<'a, T: Deserialize<'a> + Default>(json: &'a str) -> T {
    serde_json::from_str(json).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde::de::IgnoredAny;
    use testkit::fuzzing::{each_seed, mutate, pick};

    use super::*;

    /// A schema, a payload, and the payload to show. `$` stands for the members of a decimal's schema.
    const ROWS: [(&str, &str, Option<&str>); 9] = [
        ("{$}", r#""BOI=""#, Some("12.50")),
        (
            r#"{"type":"struct","fields":[{"field":"z",$},{"field":"s","type":"string"},{"field":"a",$}]}"#,
            r#"{"z": "+w==", "s": "BOI=", "n": 0.10000000000000000001, "a": "AA=="}"#,
            Some(r#"{"z": -0.05, "s": "BOI=", "n": 0.10000000000000000001, "a": 0.00}"#),
        ),
        (
            r#"{"type":"array","items":{$}}"#,
            r#"["BOI=",null,1.5,"?",""]"#,
            Some(r#"[12.50,null,1.5,"?",""]"#),
        ),
        (r#"{"type":"map","values":{$}}"#, r#"{"BOI=":"BOI="}"#, Some(r#"{"BOI=":12.50}"#)),
        (r#"{"type":"map","keys":{$},"values":{$}}"#, r#"[["AQ==","Ag=="]]"#, Some("[[0.01,0.02]]")),
        (
            r#"{"type":"struct","name":"io.debezium.data.VariableScaleDecimal"}"#,
            r#"{"scale":3,"value":"AQAAAAAAAAAB"}"#,
            Some("18446744073709551.617"),
        ),
        ("{$}", "12.5", None),
        (r#"{"type":"bytes","name":"my.Decimal"}"#, r#""BOI=""#, None),
        ("{$}", r#""BOI=", "other": 1"#, None),
    ];

    fn envelope(schema: &str, payload: &str) -> String {
        let decimal = format!(r#""type":"bytes","name":"{DECIMAL}","parameters":{{"scale":"2"}}"#);
        format!(r#"{{"schema":{}, "payload": {payload}}}"#, schema.replace('$', &decimal))
    }

    #[test]
    fn only_decimals_change() {
        for (schema, payload, expected) in ROWS {
            let found = with_readable_decimals(envelope(schema, payload).as_bytes());
            assert_eq!(found, expected.map(|payload| envelope(schema, payload)), "{payload}");
        }
    }

    #[test]
    fn fuzz_changed_envelopes_stay_json() {
        each_seed(2000, |random| {
            let (schema, payload, _) = pick(&ROWS, random);
            if let Some(text) = with_readable_decimals(&mutate(envelope(schema, payload).as_bytes(), random))
            {
                assert!(serde_json::from_str::<IgnoredAny>(&text).is_ok(), "{text}");
            }
        });
    }
}
