//! Chooses the parts of a record that become columns.

use std::borrow::Cow;

use connect_api::{Error, Result, Schema, Type, Value};

use super::event::{Action, Event};
use super::form::Form;
use super::settings::{KeyMode, Settings};
use super::shapes;

const COORDINATES: [&str; 3] = ["__connect_topic", "__connect_partition", "__connect_offset"];

#[derive(Clone, Copy)]
enum Origin {
    Topic,
    Partition,
    Offset,
    Key,
    KeyField(usize),
    Header,
    Row,
    RowField(usize),
}

#[derive(Clone)]
pub struct Field {
    pub name: String,
    pub schema: Schema,
    pub form: Form,
    pub is_key: bool,
    /// The type in PostgreSQL of a box, a segment, a path or a polygon. Only a value tells it, and not the schema.
    pub shape: Option<&'static str>,
    /// See [`Event::feeder`].
    pub feeder: Option<String>,
    origin: Origin,
    replaces_null: bool,
}

impl Field {
    pub fn value<'a>(&'a self, event: &Event<'a>) -> Cow<'a, Value> {
        let value = self.in_record(event);
        match self.schema.default_value() {
            Some(default) if self.replaces_null && value.is_null() => Cow::Borrowed(default),
            _ => value,
        }
    }

    /// Whether `value` gives a null although the field has a default.
    pub fn keeps_null(&self, event: &Event<'_>) -> bool {
        self.schema.default_value().is_some() && self.value(event).is_null()
    }

    fn in_record<'a>(&'a self, event: &Event<'a>) -> Cow<'a, Value> {
        let (record, origin) = (&event.record.record, &event.record.origin);
        let at =
            |value: &'a Value, index: usize| value.as_struct().and_then(|fields| fields.values().get(index));
        let value = match self.origin {
            Origin::Topic => return Cow::Owned((*origin.partition.topic).into()),
            Origin::Partition => return Cow::Owned(origin.partition.partition.into()),
            Origin::Offset => return Cow::Owned(origin.offset.into()),
            Origin::Key => Some(&record.key.value),
            Origin::KeyField(index) => at(&record.key.value, index),
            Origin::Header => record.header(&self.name).map(|header| &header.value),
            Origin::Row => Some(event.row),
            Origin::RowField(index) => at(event.row, index),
        };
        Cow::Borrowed(value.unwrap_or(&Value::Null))
    }
}

/// The fields of the primary key, and then the others.
pub fn choose(settings: &Settings, event: &Event<'_>) -> Result<Vec<Field>> {
    let mut parts = if event.action == Action::Truncate { Vec::new() } else { key_parts(settings, event)? };
    let key_count = parts.len();
    match event.row {
        Value::Struct(row) => {
            let topic = &event.record.record.topic;
            for field in
                row.schema().fields().iter().filter(|field| settings.writes_field(topic, &field.name))
            {
                if !parts[..key_count].iter().any(|key| key.0 == *field.name) {
                    parts.push((field.name.to_string(), field.schema.clone(), Origin::RowField(field.index)));
                }
            }
        }
        Value::String(_) => {
            let name = settings.config.string("string.output.value.column.name");
            parts.push((name.to_owned(), Schema::optional(Type::String), Origin::Row));
        }
        _ => {}
    }
    let feeder = event.feeder(settings);
    let field = |(place, (name, schema, origin)): (usize, Part)| Field {
        form: form(settings, &name, &schema),
        is_key: place < key_count,
        shape: None,
        feeder: feeder.clone(),
        replaces_null: settings.replaces_null || !schema.is_optional(),
        name,
        schema,
        origin,
    };
    let mut fields: Vec<Field> = parts.into_iter().enumerate().map(field).collect();
    for field in &mut fields {
        field.shape = shapes::outline_type(&field.value(event));
    }
    Ok(fields)
}

type Part = (String, Schema, Origin);

fn key_parts(settings: &Settings, event: &Event<'_>) -> Result<Vec<Part>> {
    let (record, names) = (&event.record.record, &settings.key_fields);
    let of_struct = |schema: &Schema, origin: fn(usize) -> Origin| {
        let part =
            |field: &connect_api::Field| (field.name.to_string(), field.schema.clone(), origin(field.index));
        listed(schema.fields().iter().map(part).collect(), names)
    };
    match (settings.key_mode, &record.key.schema, event.row_schema) {
        (KeyMode::None, ..) => Ok(Vec::new()),
        (KeyMode::Kafka, ..) => {
            let types = [
                (Type::String, Origin::Topic),
                (Type::Int32, Origin::Partition),
                (Type::Int64, Origin::Offset),
            ];
            let name = |place: usize| {
                names.get(place).filter(|_| !settings.is_debezium).map_or(COORDINATES[place], String::as_str)
            };
            Ok(types
                .into_iter()
                .enumerate()
                .map(|(place, (kind, origin))| (name(place).to_owned(), kind.into(), origin))
                .collect())
        }
        (KeyMode::RecordKey, Some(schema), _) if schema.kind() == Type::Struct => {
            of_struct(schema, Origin::KeyField)
        }
        (KeyMode::RecordKey, Some(schema), _) => match names.as_slice() {
            [name] => Ok(vec![(name.clone(), schema.clone(), Origin::Key)]),
            _ => Err(Error::data(
                "the record's key is not a struct, so the configuration must name exactly one key field",
            )),
        },
        (KeyMode::RecordKey, None, _) => {
            Err(Error::data("the primary key comes from the record's key, which is missing or has no schema"))
        }
        (KeyMode::RecordValue, _, Some(schema)) => of_struct(schema, Origin::RowField),
        (KeyMode::RecordValue, _, None) => listed(Vec::new(), names),
        (KeyMode::RecordHeader, ..) => {
            let schema = |data: &connect_api::Data| data.schema.clone().unwrap_or(Type::String.into());
            listed(
                record
                    .headers
                    .iter()
                    .map(|header| (header.key.to_string(), schema(&header.data), Origin::Header))
                    .collect(),
                names,
            )
        }
    }
}

/// The parts with these names, or all if there are no names.
fn listed(all: Vec<Part>, names: &[String]) -> Result<Vec<Part>> {
    let named = |name: &String| {
        let part = all.iter().find(|part| part.0 == *name).cloned();
        let is_change = || ["after", "op"].iter().all(|field| all.iter().any(|part| part.0 == *field));
        part.ok_or_else(|| {
            let advice = match is_change() {
                true => ". It is a change event: use io.debezium.connector.jdbc.JdbcSinkConnector",
                false => "",
            };
            Error::data(format_args!("the record lacks the field {name} of the primary key{advice}"))
        })
    };
    match names {
        [] if all.is_empty() => Err(Error::data("the record has no fields for the primary key")),
        [] => Ok(all),
        _ => names.iter().map(named).collect(),
    }
}

fn form(settings: &Settings, name: &str, schema: &Schema) -> Form {
    let config = &settings.config;
    if settings.is_debezium || !config.list("timestamp.fields.list").iter().any(|listed| listed == name) {
        return Form::of(schema);
    }
    let is_nanos = config.string("timestamp.precision.mode").eq_ignore_ascii_case("nanoseconds");
    Form::Timestamp { unit_nanos: if is_nanos { 1 } else { 1000 }, is_wall: false }
}
