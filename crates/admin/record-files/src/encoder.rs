//! Encodes the JSON of keys and values with their schemas.

use barnabas_schema_client::{self as registry, Format, Registered, Registry, Schema, SchemaId, Strategy};
use serde_json::{Number, Value};

use crate::error::excerpt;
use crate::json_text::{members, without_zero_fractions};
use crate::rounding::{self, changes_whole_part, is_rounded};
use crate::warnings::warn_once;
use crate::{Error, Warnings};

/// The schemas of an import. With the default, all bytes are written as they are.
#[derive(Default)]
pub struct Schemas {
    /// Where the schemas of a dump are looked for.
    pub registry: Option<Registry>,
    pub key: Option<Encoder>,
    pub value: Option<Encoder>,
}

/// The schema of the keys or of the values. The constructors block.
pub struct Encoder {
    pub(crate) registered: Registered,
    /// The indexes of the Protobuf message.
    pub(crate) message: Vec<u32>,
    /// Whether the user has chosen the schema. Only then does it replace those of a dump.
    pub(crate) is_chosen: bool,
    /// Whether logical types are written as people write them, and not in the format's JSON encoding.
    pub is_readable: bool,
}

impl Encoder {
    /// A version of a subject, by default its latest. `message` is the full name of a Protobuf message.
    pub fn chosen(
        registry: &Registry,
        subject: &str,
        version: Option<i32>,
        message: Option<&str>,
    ) -> Result<Encoder, registry::Error> {
        let registered = registry.version(subject, version)?;
        let message = registered.stored.message_indexes(message)?;
        Ok(Encoder { registered, message, is_chosen: true, is_readable: true })
    }

    /// The latest version of `TOPIC-key` or `TOPIC-value`, if that subject exists.
    pub fn of_topic(
        registry: &Registry,
        topic: &str,
        is_key: bool,
    ) -> Result<Option<Encoder>, registry::Error> {
        match Encoder::chosen(registry, &Strategy::Topic.subject(topic, is_key, None)?, None, None) {
            Err(error) if error.is_not_found() => Ok(None),
            found => Ok(Some(Encoder { is_chosen: false, ..found? })),
        }
    }

    /// The other versions of a subject that the user has not chosen. It blocks.
    pub(crate) fn other_versions(&self, registry: &Registry) -> Result<Vec<Encoder>, registry::Error> {
        let Registered { subject, version, .. } = &self.registered;
        if self.is_chosen || *version == Some(1) {
            return Ok(Vec::new());
        }
        let all = registry.call("GET", &format!("/subjects/{}/versions", registry::escape(subject)), None)?;
        let numbers =
            all.as_array().into_iter().flatten().filter_map(|number| number.as_i64()?.try_into().ok());
        let encoder = |number| {
            let other = Encoder::chosen(registry, subject, Some(number), None)?;
            Ok(Encoder { is_readable: self.is_readable, ..other })
        };
        numbers.filter(|number| Some(*number) != *version).map(encoder).collect()
    }

    pub(crate) fn describe(&self) -> Option<String> {
        Some(format!("version {} of {}", self.registered.version?, self.registered.subject))
    }

    /// The schema id, and the encoded JSON.
    pub(crate) fn encode(&self, json: &[u8], rounding: Rounding<'_>) -> Result<Vec<u8>, Error> {
        let json = text::decode(json)
            .map_err(|_| Error::Schema("the text is not UTF-8. Name its --encoding".to_owned()))?;
        let schema = &self.registered.stored.schema;
        let payload = if self.is_readable {
            encode_readable(schema, &self.message, &json, rounding)
        } else {
            let value = json.parse().map_err(|error| Error::Schema(format!("invalid JSON: {error}")))?;
            schema.encode(&value, &self.message).map_err(|error| Error::Schema(error.to_string()))
        };
        let mut bytes = Vec::new();
        self.registered.write_prefix(SchemaId::Id(self.registered.id), &self.message, &mut bytes);
        bytes.extend(
            payload.map_err(|error| error.within(&format!("does not fit {}", self.registered.subject)))?,
        );
        Ok(bytes)
    }
}

/// What happens to a number with more digits than its `float` or `double` can hold.
#[derive(Clone, Copy)]
pub(crate) enum Rounding<'a> {
    Allowed,
    /// A warning. If `is_strict`, losing more than decimal places is an error.
    Reported {
        line: usize,
        warnings: &'a Warnings,
        is_strict: bool,
    },
}

/// The format's bytes, without a schema id.
pub(crate) fn encode_readable(
    schema: &Schema,
    message: &[u32],
    json: &str,
    rounding: Rounding<'_>,
) -> Result<Vec<u8>, Error> {
    let encoded = schema.encode_readable(json, message).or_else(|_| {
        // For a schema that is just a string, people write no quotes.
        let is_string = schema.example(message).is_some_and(|example| example.is_string());
        let json = if is_string { Value::from(json).to_string() } else { without_zero_fractions(json) };
        schema.encode_readable(&json, message)
    });
    let bytes = encoded.map_err(|error| Error::Schema(error.to_string()))?;
    if let Rounding::Reported { line, warnings, is_strict } = rounding
        && schema.format() != Format::Json
        && rounding::may_round(json)
        && let Ok(decoded) = schema.decode_readable(&bytes, message)
    {
        warn_of_epoch_unit(json, &decoded, line, warnings);
        let Some((given, stored)) = rounding::find(json, &decoded, is_rounded) else { return Ok(bytes) };
        let is_wrong = |given: &str, stored: &Number| {
            is_rounded(given, stored) && (changes_whole_part(given, stored) || stored.as_f64() == Some(0.0))
        };
        if is_strict && let Some((given, stored)) = rounding::find(json, &decoded, is_wrong) {
            return Err(Error::Schema(format!(
                "{} would be rounded to {stored}. Give its field a wider type, or add --allow-rounding",
                excerpt(given)
            )));
        }
        warn_once!(
            warnings,
            "Line {line}: {} is stored as {stored}, the nearest number of its floating-point type, and later lines \
             may lose decimal places too.{}",
            excerpt(given),
            if is_strict { " --allow-rounding turns this warning off." } else { "" }
        );
    }
    Ok(bytes)
}

/// Seconds in a field of milliseconds, or pandas' milliseconds in one of microseconds, give a time in January 1970.
fn warn_of_epoch_unit(json: &str, decoded: &Value, line: usize, warnings: &Warnings) {
    let is_early = |value: &Value| value.as_str().is_some_and(|text| text.starts_with("1970-01-"));
    if !decoded.as_object().is_some_and(|fields| fields.values().any(is_early)) {
        return;
    }
    for (name, given) in members(json.as_bytes()).unwrap_or_default() {
        let stored = &decoded[&name];
        if is_early(stored) && given.get().parse::<u64>().is_ok_and(|number| number >= 1_000_000_000) {
            warn_once!(
                warnings,
                "Line {line}: in the unit of the field {name}, {given} is {stored}. If it has another unit, write the time as text."
            );
        }
    }
}
