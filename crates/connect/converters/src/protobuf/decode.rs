//! Protobuf messages to values of the schema that `schema::read` has made for them.

use connect_api::java::DAY_MS;
use connect_api::{Decimal, Error, Logical, Map, Result, Schema, Struct, Type, Value, refusal};
use jiff::Timestamp;
use jiff::civil::{Date, Time};
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, ReflectMessage, Value as Proto};

use super::schema::{is_proto2_optional, oneofs, plain_fields};
use super::{Settings, TIME, TIME_MODE, TIME_TEXT, TIMESTAMP, TIMESTAMP_TEXT};
use crate::budget::Budget;
use crate::losses::{Change, Losses};

pub(super) const EPOCH: Date = Date::constant(1970, 1, 1);

pub(super) struct Decoder<'a> {
    pub losses: &'a Losses,
    pub settings: Settings,
    pub budget: Budget,
}

impl Decoder<'_> {
    /// A message is a struct, a logical value, or a wrapper of a primitive.
    pub fn message(&mut self, schema: &Schema, message: &DynamicMessage) -> Result<Value> {
        match (schema.logical(), schema.kind()) {
            (Some(logical), _) => read_logical(logical, schema, message),
            (None, Type::Struct) => self.structure(schema, message),
            _ if matches!(schema.name(), Some(TIME_TEXT | TIMESTAMP_TEXT)) => {
                time_text(message).map(Value::from).ok_or_else(|| out_of_range(message))
            }
            _ => self.named(Some(schema), message, "value"),
        }
    }

    fn structure(&mut self, schema: &Schema, message: &DynamicMessage) -> Result<Value> {
        let descriptor = message.descriptor();
        self.budget.spend_values(descriptor.fields().len())?;
        self.budget.spend_names(schema)?;
        if message.unknown_fields().next().is_some() || message.extensions().next().is_some() {
            self.losses.check(Change::UnknownField, None)?;
        }
        let (mut fields, mut values) = (schema.fields().iter(), Vec::with_capacity(schema.fields().len()));
        for (oneof, union) in oneofs(&descriptor).zip(&mut fields) {
            let branches = oneof.fields().zip(union.schema.fields());
            let branches = branches
                .map(|(field, branch)| self.if_set(&branch.schema, message, &field))
                .collect::<Result<Vec<_>>>()?;
            let is_set = branches.iter().any(|branch| !branch.is_null());
            values.push(is_set.then(|| Struct::from_values(union.schema.clone(), branches)).into());
        }
        for (field, target) in plain_fields(&descriptor).zip(fields) {
            let may_be_unset = field.field_descriptor_proto().proto3_optional()
                || (field.supports_presence() && field.kind().as_message().is_some())
                || (self.settings.has_proto2_optionals && is_proto2_optional(&field));
            let read = if may_be_unset { Decoder::if_set } else { Decoder::field };
            values.push(read(self, &target.schema, message, &field)?);
        }
        Ok(Struct::from_values(schema.clone(), values).into())
    }

    fn if_set(
        &mut self,
        schema: &Schema,
        message: &DynamicMessage,
        field: &FieldDescriptor,
    ) -> Result<Value> {
        if message.has_field(field) { self.field(schema, message, field) } else { Ok(Value::Null) }
    }

    fn field(&mut self, schema: &Schema, message: &DynamicMessage, field: &FieldDescriptor) -> Result<Value> {
        let value = message.get_field(field);
        self.check_losses(&value, field)?;
        self.value(Some(schema), &field.kind(), &value)
    }

    /// Refuses the values of a field that its Connect type cannot hold.
    fn check_losses(&self, value: &Proto, field: &FieldDescriptor) -> Result<()> {
        let is_coarse = |name: &str| match name {
            TIME => !self.settings.has_text_times,
            TIMESTAMP => !self.settings.has_text_timestamps,
            _ => false,
        };
        match value {
            Proto::U64(number) if i64::try_from(*number).is_err() => {
                self.losses.check(Change::UnsignedInteger, Some(field.name()))
            }
            Proto::Message(time) if !self.settings.cuts_times && is_coarse(time.descriptor().full_name()) => {
                let nanos = time.get_field_by_name("nanos").and_then(|nanos| nanos.as_i32());
                if nanos.is_none_or(|nanos| nanos % 1_000_000 == 0) {
                    return Ok(());
                }
                Err(refusal(
                    format_args!(
                        "The converter would cut a time to milliseconds, in the field {}",
                        field.name()
                    ),
                    format_args!("set its key {TIME_MODE}=isostring"),
                    format_args!("its key {TIME_MODE}=connect"),
                ))
            }
            Proto::List(items) => items.iter().try_for_each(|item| self.check_losses(item, field)),
            Proto::Map(entries) => entries.iter().try_for_each(|(key, item)| {
                if let Some(number) = key.as_u64() {
                    self.check_losses(&Proto::U64(number), field)?;
                }
                self.check_losses(item, field)
            }),
            _ => Ok(()),
        }
    }

    fn named(&mut self, schema: Option<&Schema>, message: &DynamicMessage, name: &str) -> Result<Value> {
        let (schema, field) =
            schema.zip(message.descriptor().get_field_by_name(name)).ok_or_else(malformed)?;
        if field.supports_presence() {
            self.if_set(schema, message, &field)
        } else {
            self.field(schema, message, &field)
        }
    }

    fn value(&mut self, schema: Option<&Schema>, kind: &Kind, value: &Proto) -> Result<Value> {
        let schema = schema.ok_or_else(malformed)?;
        self.budget.spend_values(1)?;
        Ok(match (value, schema.kind()) {
            (Proto::Bool(value), _) => (*value).into(),
            (Proto::I32(number), Type::Int8) => i8::try_from(*number).map_err(|_| malformed())?.into(),
            (Proto::I32(number), Type::Int16) => i16::try_from(*number).map_err(|_| malformed())?.into(),
            (Proto::I32(number), _) | (Proto::EnumNumber(number), Type::Int32) => (*number).into(),
            (Proto::I64(number), _) => (*number).into(),
            (Proto::U32(number), _) => i64::from(*number).into(),
            (Proto::U64(number), _) => (*number as i64).into(),
            (Proto::F32(number), _) => (*number).into(),
            (Proto::F64(number), _) => (*number).into(),
            // An unset field of proto2 has a default, which may be long.
            (Proto::String(text), _) => self.budget.copy(&text.as_str().into())?,
            (Proto::Bytes(bytes), _) => bytes.clone().into(),
            (Proto::EnumNumber(number), _) => {
                match kind.as_enum().and_then(|symbols| symbols.get_value(*number)) {
                    Some(symbol) => self.budget.copy(&symbol.name().into())?,
                    None => format!(
                        "UNKNOWN_ENUM_VALUE_{}_{number}",
                        kind.as_enum().map_or("", |symbols| symbols.name())
                    )
                    .into(),
                }
            }
            (Proto::Message(message), _) => self.message(schema, message)?,
            (Proto::List(items), Type::Array) => Value::Array(
                items
                    .iter()
                    .map(|item| self.value(schema.value_schema(), kind, item))
                    .collect::<Result<_>>()?,
            ),
            (Proto::List(_) | Proto::Map(_), _) => self.map(schema, kind, value)?,
        })
    }

    fn map(&mut self, schema: &Schema, kind: &Kind, value: &Proto) -> Result<Value> {
        let mut map = Map::new();
        for entry in value.as_list().into_iter().flatten().filter_map(Proto::as_message) {
            map.put(
                self.named(schema.key_schema(), entry, "key")?,
                self.named(schema.value_schema(), entry, "value")?,
            );
        }
        // A repeated message that only looks like the entry of a map may repeat its key.
        if value.as_list().is_some_and(|entries| entries.len() > map.len()) {
            self.losses.check(Change::DuplicateKey, None)?;
        }
        let mut entries: Vec<_> = value.as_map().into_iter().flatten().collect();
        entries.sort_by_key(|(key, _)| *key);
        for (key, value) in entries {
            let values = kind.as_message().ok_or_else(malformed)?.map_entry_value_field().kind();
            map.put(
                self.value(schema.key_schema(), kind, &key.clone().into())?,
                self.value(schema.value_schema(), &values, value)?,
            );
        }
        map.sort_as_java();
        Ok(map.into())
    }
}

fn malformed() -> Error {
    Error::data("The Protobuf data does not fit the schema that it names")
}

fn out_of_range(message: &DynamicMessage) -> Error {
    Error::data(format_args!("A {} is out of range", message.descriptor().full_name()))
}

/// A timestamp or a time of day in ISO 8601 and UTC, as Debezium writes it.
fn time_text(message: &DynamicMessage) -> Option<String> {
    let number = |name| message.get_field_by_name(name)?.as_i32();
    if message.descriptor().full_name() == TIMESTAMP {
        let seconds = message.get_field_by_name("seconds")?.as_i64()?;
        return Some(Timestamp::new(seconds, number("nanos")?).ok()?.to_string());
    }
    let part = |name| i8::try_from(number(name)?).ok();
    Some(format!(
        "{}Z",
        Time::new(part("hours")?, part("minutes")?, part("seconds")?, number("nanos")?).ok()?
    ))
}

fn read_logical(logical: Logical, schema: &Schema, message: &DynamicMessage) -> Result<Value> {
    let field = |name| message.get_field_by_name(name).ok_or_else(malformed);
    let number = |name| field(name).and_then(|value| value.as_i32().map(i64::from).ok_or_else(malformed));
    let out_of_range = || out_of_range(message);
    match logical {
        Logical::Decimal => {
            let bytes = field("value")?.as_bytes().cloned().ok_or_else(malformed)?;
            let decimal =
                Decimal::from_bytes(if bytes.is_empty() { &[0] } else { &bytes }, number("scale")? as i32)?;
            Ok(schema.scale().and_then(|scale| decimal.with_scale(scale)).unwrap_or(decimal).into())
        }
        Logical::Date => {
            let (year, month, day) = (number("year")?, number("month")?, number("day")?);
            let date = || Date::new(year.try_into().ok()?, month.try_into().ok()?, day.try_into().ok()?).ok();
            Ok(Value::Date(
                (date().ok_or_else(out_of_range)?.duration_since(EPOCH).as_millis() / i128::from(DAY_MS))
                    as i32,
            ))
        }
        Logical::Time => {
            let seconds = (number("hours")? * 60 + number("minutes")?) * 60 + number("seconds")?;
            Value::time(
                (seconds * 1000 + number("nanos")? / 1_000_000).try_into().map_err(|_| out_of_range())?,
            )
        }
        Logical::Timestamp => {
            let millis = i128::from(field("seconds")?.as_i64().ok_or_else(malformed)?) * 1000
                + i128::from(number("nanos")? / 1_000_000);
            millis.try_into().map(Value::Timestamp).map_err(|_| out_of_range())
        }
    }
}
