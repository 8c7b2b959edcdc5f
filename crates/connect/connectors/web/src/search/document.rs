//! A record's value as one line of JSON. It differs from the JSON converter in decimals and in maps, which a mapping
//! must be able to describe, and in dates, which the server reads by its mapping.

use std::io::Write;
use std::ops::RangeInclusive;

use connect_api::java::{Civil, DAY_MS};
use connect_api::{Data, Error, Map, Result, Schema, Type, Value};
use connect_converters::times;
use serde_json::Value as Json;

/// From 1582-10-15 to 9999-12-31, the server's calendar is Java's, and its default format has the year.
const DAYS_WITH_TEXT: RangeInclusive<i32> = -141_427..=2_932_896;

/// The name, the schema and the value of one member of an object.
pub type Member<'a> = (&'a str, Option<&'a Schema>, &'a Value);

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Style {
    /// `schema.ignore=true`: as the JSON converter writes it.
    Converter,
    CompactMaps,
    MapsAsEntries,
}

impl Style {
    /// Whether a map of this schema is an object.
    pub fn is_object(self, map: &Schema) -> bool {
        self != Style::MapsAsEntries && map.key_schema().is_some_and(|keys| keys.kind() == Type::String)
    }
}

pub struct Document<'a> {
    pub out: &'a mut Vec<u8>,
    pub style: Style,
    /// Whether a date is text in a field without a mapping, so that the server maps it as a date.
    pub maps_new_dates: bool,
}

/// The members of a struct, or of a map with string keys. Other values are no objects.
pub fn members(Data { schema, value }: &Data) -> Option<Vec<Member<'_>>> {
    match value {
        Value::Struct(fields) => {
            Some(fields.iter().map(|(field, value)| (&*field.name, Some(&field.schema), value)).collect())
        }
        Value::Map(map) => entries(schema.as_ref(), map),
        _ => None,
    }
}

fn entries<'a>(schema: Option<&'a Schema>, map: &'a Map) -> Option<Vec<Member<'a>>> {
    map.iter()
        .map(|(key, value)| Some((key.as_str()?, schema.and_then(Schema::value_schema), value)))
        .collect()
}

fn is_date(mapping: &Json) -> bool {
    matches!(mapping["type"].as_str(), Some("date" | "date_nanos"))
}

impl Document<'_> {
    /// `mapping` is that of the index or of the field, and null if it is unknown.
    pub fn object<'v>(
        &mut self,
        members: impl IntoIterator<Item = Member<'v>>,
        mapping: &Json,
    ) -> Result<()> {
        self.out.push(b'{');
        for (index, (name, schema, value)) in members.into_iter().enumerate() {
            self.comma(index);
            self.string(name)?;
            self.out.push(b':');
            self.value(
                schema,
                value,
                name.split('.').fold(mapping, |outer, part| &outer["properties"][part]),
            )?;
        }
        self.out.push(b'}');
        Ok(())
    }

    fn value(&mut self, schema: Option<&Schema>, value: &Value, mapping: &Json) -> Result<()> {
        let value = schema.map_or(value, |schema| schema.or_default_if_required(value));
        match value {
            // The server has no infinite dates, so they get the numbers that Connect's Timestamp has for them.
            Value::String(text) if text.ends_with("infinity") && is_date(mapping) => {
                match schema.and_then(|schema| times::coarse_value(schema, value)) {
                    Some((number, _)) => self.value(None, &number, mapping)?,
                    None => self.string(text)?,
                }
            }
            Value::String(text) => self.string(text)?,
            Value::Bytes(_) => self.string(&value.to_string())?,
            Value::Float32(number) if !number.is_finite() => self.string(&value.to_string())?,
            Value::Float64(number) if !number.is_finite() => self.string(&value.to_string())?,
            // Without a schema, it is a long number from JSON.
            Value::Decimal(decimal) if self.style == Style::Converter && schema.is_some() => {
                self.value(None, &Value::Bytes(decimal.to_bytes().into()), mapping)?;
            }
            Value::Date(days) if is_date(mapping) || (mapping.is_null() && self.maps_new_dates) => {
                self.date(*days, mapping)?
            }
            Value::Int32(days)
                if schema.and_then(Schema::name) == Some("io.debezium.time.Date") && is_date(mapping) =>
            {
                self.date(*days, mapping)?
            }
            Value::Date(number) | Value::Time(number) => write!(self.out, "{number}")?,
            Value::Timestamp(millis) => write!(self.out, "{millis}")?,
            Value::Array(items) => {
                self.array(items.iter().map(|item| (schema.and_then(Schema::value_schema), item)), mapping)?
            }
            Value::Map(map) => self.map(schema, map, mapping)?,
            Value::Struct(fields) => {
                self.object(
                    fields.iter().map(|(field, value)| (&*field.name, Some(&field.schema), value)),
                    mapping,
                )?;
            }
            _ => write!(self.out, "{value}")?,
        }
        Ok(())
    }

    /// The server would read the days as milliseconds.
    fn date(&mut self, days: i32, mapping: &Json) -> Result<()> {
        let millis = i64::from(days) * DAY_MS;
        match mapping["format"].as_str().unwrap_or_default() {
            "epoch_second" => write!(self.out, "{}", millis / 1000)?,
            format if format.contains("epoch_millis") || !DAYS_WITH_TEXT.contains(&days) => {
                write!(self.out, "{millis}")?
            }
            _ => self.string(&Civil::at(millis).date_text())?,
        }
        Ok(())
    }

    fn array<'v>(
        &mut self,
        items: impl IntoIterator<Item = (Option<&'v Schema>, &'v Value)>,
        mapping: &Json,
    ) -> Result<()> {
        self.out.push(b'[');
        for (index, (schema, item)) in items.into_iter().enumerate() {
            self.comma(index);
            self.value(schema, item, mapping)?;
        }
        self.out.push(b']');
        Ok(())
    }

    fn map(&mut self, schema: Option<&Schema>, map: &Map, mapping: &Json) -> Result<()> {
        if let Some(members) =
            entries(schema, map).filter(|_| schema.is_none_or(|map| self.style.is_object(map)))
        {
            return self.object(members, mapping);
        }
        let (keys, values) = (schema.and_then(Schema::key_schema), schema.and_then(Schema::value_schema));
        self.out.push(b'[');
        for (index, (key, value)) in map.iter().enumerate() {
            self.comma(index);
            match self.style {
                Style::Converter => self.array([(keys, key), (values, value)], mapping)?,
                _ => self.object([("key", keys, key), ("value", values, value)], mapping)?,
            }
        }
        self.out.push(b']');
        Ok(())
    }

    fn string(&mut self, text: &str) -> Result<()> {
        serde_json::to_writer(&mut *self.out, text).map_err(Error::data)
    }

    fn comma(&mut self, index: usize) {
        self.out.extend((index > 0).then_some(b','));
    }
}
