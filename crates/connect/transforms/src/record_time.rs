//! Two transforms of `kafka-connect-transform-common`: `TimestampNowField` puts the current time into fields, and
//! `ExtractTimestamp` makes a field the record's timestamp.

use connect_api::{
    BARNABAS_VERSION, Config, ConfigDef, Error, Key, Logical, Plugins, Result, Schema, SchemaBuilder, Value,
};
use connect_converters::times;

use crate::Made;
use crate::shape::{self, Cache, Part};

const PACKAGE: &str = "com.github.jcustenborder.kafka.connect.transform.common";
const PURPOSE: &str = "inserting the current time";

pub fn register(plugins: &mut Plugins) {
    for part in [Part::Key, Part::Value] {
        let class = format!("{PACKAGE}.TimestampNowField${part:?}");
        plugins.add_transform(&class, BARNABAS_VERSION, now_keys, move |config| make_now(config, part));
    }
    let class = format!("{PACKAGE}.ExtractTimestamp$Value");
    plugins.add_transform(&class, BARNABAS_VERSION, extract_keys, make_extract);
}

fn now_keys() -> ConfigDef {
    ConfigDef::new().key(Key::list("fields").items(&[], false).high().doc("The fields that get the time."))
}

fn make_now(config: &Config, part: Part) -> Made {
    let names = config.list("fields").to_vec();
    let mut schemas = Cache::default();
    part.transform(move |data, _| {
        let now = Value::Timestamp(jiff::Timestamp::now().as_millisecond());
        if data.value.is_null() {
            return Ok(());
        }
        if data.schema.is_none() {
            let map = shape::as_map(&mut data.value, PURPOSE)?;
            for name in &names {
                // JSON without a schema has no timestamps, and its converter would refuse one.
                map.put(name.as_str(), Value::from(now.as_millis()));
            }
            return Ok(());
        }
        let row = shape::take_struct(&mut data.value, PURPOSE)?;
        let (schema, sources) = schemas.get(row.schema(), || with_timestamps(row.schema(), &names))?;
        let mut values = row.into_values();
        let value = |source: &Option<usize>| match source {
            Some(index) => std::mem::take(&mut values[*index]),
            None => now.clone(),
        };
        *data = shape::close(schema, sources.iter().map(value).collect())?.into();
        Ok(())
    })
}

/// The new schema, and for each of its fields the index of the old value, or `None` for the time. A named field that is a
/// timestamp already keeps its place. The others come last.
fn with_timestamps(original: &Schema, names: &[String]) -> Result<(Schema, Vec<Option<usize>>)> {
    let is_timestamp = |schema: &Schema| schema.logical() == Some(Logical::Timestamp);
    let mut builder = shape::struct_like(original).optional_if(original.is_optional());
    let mut sources = Vec::new();
    for field in original.fields() {
        let is_named = names.iter().any(|name| *name == *field.name);
        if !is_named || is_timestamp(&field.schema) {
            builder = builder.try_field(field.name.clone(), field.schema.clone())?;
            sources.push((!is_named).then_some(field.index));
        }
    }
    for name in names {
        if !original.field(name).is_some_and(|field| is_timestamp(&field.schema)) {
            builder = builder.try_field(name.as_str(), SchemaBuilder::timestamp().build())?;
            sources.push(None);
        }
    }
    Ok((builder.build(), sources))
}

fn extract_keys() -> ConfigDef {
    let doc = "The field. It must hold a date, a timestamp, or milliseconds since 1970 as an int64.";
    ConfigDef::new().key(Key::string("field.name").non_empty().high().doc(doc))
}

fn make_extract(config: &Config) -> Made {
    let name = config.string("field.name").to_owned();
    shape::transform(move |record, _| {
        if record.value.value.is_null() {
            return Ok(());
        }
        let schema = shape::field_schema(&record.value.value, &name);
        let value =
            shape::field_of(&record.value.value, &name, "extracting the timestamp")?.unwrap_or(&Value::Null);
        match (times::epoch_millis(schema, value), value) {
            (Some(time), _) | (None, &Value::Int64(time)) => record.timestamp = Some(time),
            _ => {
                return Err(Error::data(format_args!(
                    "The field {name} holds neither a Timestamp nor an int64"
                )));
            }
        }
        Ok(())
    })
}
