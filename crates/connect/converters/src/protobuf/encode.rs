//! Values to the Protobuf messages that `text::write` has defined for their schema.

use connect_api::{Error, Logical, Result, Schema, Struct, Value, refusal};
use jiff::SignedDuration;
use prost_reflect::{DynamicMessage, Kind, MessageDescriptor, ReflectMessage, Value as Proto};

use super::decode::EPOCH;
use super::{LABELS, Settings, is_union};
use crate::json::write::{time_number, wrong_type};
use crate::losses::{Change, Losses};
use crate::{names, nulls};

pub(super) struct Encoder {
    pub settings: Settings,
    pub losses: Losses,
}

impl Encoder {
    /// A message is a struct, a logical value, or a wrapper of a primitive.
    pub fn message(
        &self,
        descriptor: &MessageDescriptor,
        schema: &Schema,
        value: &Value,
    ) -> Result<DynamicMessage> {
        let mut message = DynamicMessage::new(descriptor.clone());
        match (schema.logical(), value) {
            (Some(logical), _) => {
                for (name, part) in logical_parts(logical, schema, value)? {
                    message.try_set_field_by_name(name, part).map_err(|_| wrong_type(schema, value))?;
                }
            }
            (None, Value::Struct(value)) if value.schema() == schema => {
                self.set_fields(&mut message, value)?
            }
            _ => self.set(&mut message, "value", Some(schema), value)?,
        }
        Ok(message)
    }

    fn set_fields(&self, message: &mut DynamicMessage, value: &Struct) -> Result<()> {
        // The `source` of a change event, schema changes and transactions have nulls that are no data of the user's.
        let is_metadata =
            value.schema().name().is_some_and(|name| name.starts_with("io.debezium.connector."));
        value.iter().try_for_each(|(field, value)| {
            let schema = &field.schema;
            let set = match nulls::written(schema, value, self.settings.replaces_null) {
                Value::Null if is_metadata => schema.validate(&Value::Null),
                Value::Struct(union) if is_union(schema) => self.set_fields(message, union),
                value => self.set(
                    message,
                    &names::valid(&field.name, self.settings.scrubs_names)?,
                    Some(schema),
                    value,
                ),
            };
            set.map_err(|error| error.context(format_args!("field {}", field.name)))
        })
    }

    fn set(
        &self,
        message: &mut DynamicMessage,
        name: &str,
        schema: Option<&Schema>,
        value: &Value,
    ) -> Result<()> {
        let mismatch = || Error::data("Mismatching schema.");
        let schema = schema.ok_or_else(mismatch)?;
        if value.is_null() {
            schema.validate(value)?;
            return match message.descriptor().get_field_by_name(name) {
                Some(field) if field.supports_presence() || self.settings.drops_nulls => Ok(()),
                Some(field) if field.is_list() => self.losses.check(Change::NullCollection, None),
                Some(_) => Err(lost_null()),
                None => Ok(()),
            };
        }
        let field = message.descriptor().get_field_by_name(name).ok_or_else(mismatch)?;
        let kind = field.kind();
        let proto = match (value, &kind, schema.value_schema()) {
            (Value::Array(items), _, Some(schema)) => Proto::List(
                items
                    .iter()
                    .map(|item| {
                        self.single(&kind, schema, nulls::written(schema, item, self.settings.replaces_null))
                    })
                    .collect::<Result<_>>()?,
            ),
            (Value::Map(map), Kind::Message(descriptor), _) => {
                let entry = |(key, value)| {
                    let mut entry = DynamicMessage::new(descriptor.clone());
                    self.set(&mut entry, "key", schema.key_schema(), key)?;
                    self.set(&mut entry, "value", schema.value_schema(), value)
                        .map(|()| Proto::Message(entry))
                };
                Proto::List(map.iter().map(entry).collect::<Result<_>>()?)
            }
            _ => self.single(&kind, schema, value)?,
        };
        message.try_set_field(&field, proto).map_err(|_| wrong_type(schema, value))
    }

    fn single(&self, kind: &Kind, schema: &Schema, value: &Value) -> Result<Proto> {
        let proto = match (kind, value) {
            (_, Value::Null) => return Err(Error::data("An array in Protobuf cannot hold a null")),
            _ if !schema.is_type_of(value) => None,
            (Kind::Message(descriptor), _) => Some(Proto::Message(self.message(descriptor, schema, value)?)),
            (Kind::Enum(symbols), Value::String(name)) => {
                let unknown =
                    || Error::data(format_args!("The value is no symbol of the enum {}", symbols.name()));
                Some(Proto::EnumNumber(symbols.get_value_by_name(name).ok_or_else(unknown)?.number()))
            }
            (Kind::Enum(_), Value::Int32(number)) => Some(Proto::EnumNumber(*number)),
            (Kind::Int32 | Kind::Sint32 | Kind::Sfixed32, _) => {
                value.as_i64().and_then(|number| number.try_into().ok()).map(Proto::I32)
            }
            (Kind::Uint32 | Kind::Fixed32, _) => {
                value.as_i64().and_then(|number| number.try_into().ok()).map(Proto::U32)
            }
            (Kind::Uint64 | Kind::Fixed64, _) => value.as_i64().map(|number| Proto::U64(number as u64)),
            (_, Value::Boolean(value)) => Some(Proto::Bool(*value)),
            (_, Value::Float32(number)) => Some(Proto::F32(*number)),
            (_, Value::Float64(number)) => Some(Proto::F64(*number)),
            (_, Value::String(text)) => Some(Proto::String(text.to_string())),
            (_, Value::Bytes(bytes)) => Some(Proto::Bytes(bytes.clone())),
            _ => value.as_i64().map(Proto::I64),
        };
        proto.ok_or_else(|| wrong_type(schema, value))
    }
}

fn lost_null() -> Error {
    refusal(
        "Protobuf would read a null as 0 or empty, because its field lacks the label optional",
        format_args!("set the converter's key {LABELS}=true, and give the registry a schema with that label"),
        format_args!("the converter's key {LABELS}=false"),
    )
}

/// Refuses a null whose field in a chosen schema has no way to be unset.
pub(super) fn check_nulls(message: &DynamicMessage, target: &MessageDescriptor) -> Result<()> {
    let descriptor = message.descriptor();
    if descriptor.name() == "Source" && descriptor.get_field_by_name("connector").is_some() {
        return Ok(());
    }
    for field in descriptor.fields() {
        let Some(other) = target.get_field_by_name(field.name()) else { continue };
        if !message.has_field(&field) {
            if field.supports_presence() && !other.supports_presence() {
                return Err(lost_null().context(format_args!("field {}", field.name())));
            }
        } else if let Kind::Message(inner) = other.kind() {
            let value = message.get_field(&field);
            let items = value.as_list().unwrap_or(std::slice::from_ref(&*value));
            items.iter().filter_map(Proto::as_message).try_for_each(|item| check_nulls(item, &inner))?;
        }
    }
    Ok(())
}

fn logical_parts(logical: Logical, schema: &Schema, value: &Value) -> Result<Vec<(&'static str, Proto)>> {
    if let Value::Decimal(decimal) = value {
        let precision = Proto::U32(decimal.to_big().digits() as u32);
        return Ok(vec![
            ("value", Proto::Bytes(decimal.to_bytes().into())),
            ("precision", precision),
            ("scale", Proto::I32(decimal.scale())),
        ]);
    }
    let number = time_number(schema, value)?;
    let (seconds, nanos) =
        (number.div_euclid(1000), ("nanos", Proto::I32(number.rem_euclid(1000) as i32 * 1_000_000)));
    let part = |name, number: i64| (name, Proto::I32(number as i32));
    Ok(match logical {
        Logical::Date => {
            let date = EPOCH.checked_add(SignedDuration::from_hours(number * 24)).map_err(Error::data)?;
            vec![
                part("year", date.year().into()),
                part("month", date.month().into()),
                part("day", date.day().into()),
            ]
        }
        Logical::Time => vec![
            part("hours", seconds / 3600),
            part("minutes", seconds / 60 % 60),
            part("seconds", seconds % 60),
            nanos,
        ],
        _ => vec![("seconds", Proto::I64(seconds)), nanos],
    })
}
