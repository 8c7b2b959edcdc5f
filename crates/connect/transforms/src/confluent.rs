//! Four of Confluent's transforms, after their documentation: `Drop`, `ExtractTopic`, `MessageTimestampRouter` and
//! `TombstoneHandler`.

use connect_api::{
    BARNABAS_VERSION, Config, ConfigDef, ConfigError, Error, Key, Origin, Outcome, Plugins, Record, Result,
    Schema, Transform, Value,
};
use connect_converters::times;

use crate::Made;
use crate::dates::DateFormat;
use crate::shape::{self, Cache, Part};

const PACKAGE: &str = "io.confluent.connect.transforms";
const MESSAGE_FORMAT: &str = "message.timestamp.format";
const MESSAGE_KEYS: &str = "message.timestamp.keys";
const TOPIC_FORMAT: &str = "topic.timestamp.format";

pub fn register(plugins: &mut Plugins) {
    let class = |name: &str| format!("{PACKAGE}.{name}");
    for part in [Part::Key, Part::Value] {
        let name = class(&format!("Drop${part:?}"));
        plugins.add_transform(&name, BARNABAS_VERSION, drop_keys, move |config| make_drop(config, part));
        let name = class(&format!("ExtractTopic${part:?}"));
        plugins
            .add_transform(&name, BARNABAS_VERSION, topic_keys, move |config| make_topic(config, Some(part)));
    }
    let name = class("ExtractTopic$Header");
    plugins.add_transform(&name, BARNABAS_VERSION, topic_keys, |config| make_topic(config, None));
    plugins.add_transform(&class("MessageTimestampRouter"), BARNABAS_VERSION, router_keys, make_router);
    plugins.add_transform(&class("TombstoneHandler"), BARNABAS_VERSION, tombstone_keys, make_tombstone);
}

fn drop_keys() -> ConfigDef {
    let behaviors = &["nullify", "retain", "validate", "force_optional"];
    ConfigDef::new().key(Key::string("schema.behavior").default("nullify").one_of_ignoring_case(behaviors).doc(
        "The schema is removed (`nullify`), stays (`retain`), must be optional (`validate`), or is made so (`force_optional`).",
    ))
}

fn make_drop(config: &Config, part: Part) -> Made {
    let behavior = config.string("schema.behavior").to_lowercase();
    let mut optional: Cache<Schema> = Cache::default();
    part.transform(move |data, _| {
        data.value = Value::Null;
        match (behavior.as_str(), &data.schema) {
            ("nullify", _) => data.schema = None,
            ("validate", Some(schema)) if !schema.is_optional() => {
                return Err(Error::data(
                    "The schema is not optional, which schema.behavior=validate demands",
                ));
            }
            ("force_optional", Some(schema)) => {
                data.schema =
                    Some(optional.get(schema, || Ok(schema.to_builder().optional().build()))?.clone());
            }
            _ => {}
        }
        Ok(())
    })
}

fn topic_keys() -> ConfigDef {
    let skips = Key::boolean("skip.missing.or.null").default(false).low();
    ConfigDef::new()
        .key(
            Key::string("field")
                .default("")
                .doc("The field or the header. Empty means the whole key or value."),
        )
        .key(skips.doc("Whether a record without that text keeps its topic. Otherwise it is an error."))
        .refuse_unless(
            "field.format",
            &["PLAIN", ""],
            "Bring a nested field to the top with `Flatten` first.",
        )
}

/// Without a `part`, the topic comes from a header.
fn make_topic(config: &Config, part: Option<Part>) -> Made {
    let name = config.string("field").to_owned();
    if part.is_none() && name.is_empty() {
        return Err(ConfigError::about("field", "The configuration field must name the header.").into());
    }
    let skips = config.boolean("skip.missing.or.null");
    shape::transform(move |record, _| {
        let found = match part {
            None => {
                record.headers.iter().rfind(|header| *header.key == name).map(|header| &header.data.value)
            }
            Some(part) if name.is_empty() => Some(&part.of(record).value),
            Some(part) => shape::field_of(&part.of(record).value, &name, "extracting the topic")?,
        };
        record.topic = match found {
            Some(Value::String(topic)) => topic.as_str().into(),
            None | Some(Value::Null) if skips => return Ok(()),
            None | Some(Value::Null) => {
                return Err(Error::data(
                    "The text for the topic is missing or null. With skip.missing.or.null=true such a record keeps its topic",
                ));
            }
            Some(other) => {
                return Err(Error::data(format_args!(
                    "A topic must be a string, found: {}",
                    other.java_class()
                )));
            }
        };
        Ok(())
    })
}

fn router_keys() -> ConfigDef {
    let pattern = |name, default, doc| {
        Key::string(name).default(default).doc(doc).validator(|name, value| {
            let pattern = value.and_then(|value| value.as_str()).unwrap_or_default();
            DateFormat::of_java_time(pattern)
                .map(drop)
                .map_err(|why| ConfigError::invalid(name, pattern, why))
        })
    };
    let fields = Key::list(MESSAGE_KEYS).items(&[], false).high();
    ConfigDef::new()
        .key(fields.doc("The fields that may have the time. The first that is not null counts."))
        .key(pattern(
            MESSAGE_FORMAT,
            "",
            "The date pattern of that field. Empty means ISO 8601, with or without a time.",
        ))
        .key(Key::string("topic.format").default("${topic}-${timestamp}").high().doc("The new topic."))
        .key(pattern(TOPIC_FORMAT, "yyyy.MM.dd", "The date pattern for `${timestamp}`."))
}

fn make_router(config: &Config) -> Made {
    let config = config.clone();
    let written = DateFormat::of_java_time(config.string(TOPIC_FORMAT)).map_err(Error::config)?;
    let read = match config.string(MESSAGE_FORMAT) {
        "" => None,
        pattern => Some(DateFormat::of_java_time(pattern).map_err(Error::config)?),
    };
    shape::transform(move |record, _| {
        let time =
            written.format(message_time(&record.value.value, config.list(MESSAGE_KEYS), read.as_ref())?);
        let topic = config.string("topic.format").replace("${topic}", &record.topic);
        record.topic = topic.replace("${timestamp}", &time).into();
        Ok(())
    })
}

/// Milliseconds since 1970.
fn message_time(message: &Value, fields: &[String], format: Option<&DateFormat>) -> Result<i64> {
    for name in fields {
        let value = shape::field_of(message, name, "appending message's timestamp field to topic")?;
        let time = match (value, format) {
            (None | Some(Value::Null), _) => continue,
            (Some(Value::String(text)), Some(format)) => format.parse(text),
            (Some(value), _) => {
                times::epoch_millis(shape::field_schema(message, name), value).or_else(|| {
                    let text = value.to_string();
                    format.map_or_else(|| times::iso_millis(&text), |format| format.parse(&text))
                })
            }
        };
        return time
            .ok_or_else(|| Error::data(format_args!("The field {name} does not match {MESSAGE_FORMAT}")));
    }
    Err(Error::data(format_args!("The value has no time in any field of {MESSAGE_KEYS}")))
}

fn tombstone_keys() -> ConfigDef {
    let behavior = Key::string("behavior").default("warn").one_of_ignoring_case(&["ignore", "warn", "fail"]);
    ConfigDef::new()
        .key(behavior.doc("A tombstone is dropped (`ignore`), also logged (`warn`), or an error (`fail`)."))
}

/// It holds the `behavior`.
struct TombstoneHandler(String);

fn make_tombstone(config: &Config) -> Made {
    Ok(Box::new(TombstoneHandler(config.string("behavior").to_lowercase())))
}

impl Transform for TombstoneHandler {
    fn apply(&mut self, record: &mut Record, _: Option<&Origin>) -> Result<Outcome> {
        if !record.value.value.is_null() {
            return Ok(Outcome::Keep);
        }
        match self.0.as_str() {
            "fail" => {
                return Err(Error::data("The record is a tombstone, and TombstoneHandler has behavior=fail"));
            }
            "warn" => tracing::warn!("TombstoneHandler drops a tombstone of the topic {}", record.topic),
            _ => {}
        }
        Ok(Outcome::Drop)
    }
}
