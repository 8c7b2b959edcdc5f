//! A Protobuf message as a Connect schema. A struct has one field for each `oneof`, and then the other fields.

use connect_api::{Result, Schema, SchemaBuilder, Type};
use prost_reflect::{EnumDescriptor, FieldDescriptor, Kind, MapKey, MessageDescriptor, OneofDescriptor};

use super::{
    DATE, DECIMAL, ENUM, Settings, TAG, TIME, TIME_TEXT, TIMESTAMP, TIMESTAMP_TEXT, TYPE, UNION, WRAPPERS,
};
use crate::avro::PRECISION;
use crate::budget::Expansion;

struct Reader {
    settings: Settings,
    expansion: Expansion,
}

pub(super) fn read(message: &MessageDescriptor, settings: Settings, version: Option<i32>) -> Result<Schema> {
    let mut reader = Reader { settings, expansion: Expansion::default() };
    let builder = match wrapped(message).filter(|_| settings.unwraps_root) {
        Some(value) => SchemaBuilder::new(scalar(&value.kind()).0),
        None => reader.structure(message)?,
    };
    Ok(version.into_iter().fold(builder, SchemaBuilder::version).build())
}

/// The `oneof`s that are written in the file. An `optional` field has one of its own.
pub(super) fn oneofs(message: &MessageDescriptor) -> impl Iterator<Item = OneofDescriptor> {
    message.oneofs().filter(|oneof| !oneof.is_synthetic())
}

/// The fields outside those `oneof`s, in the order of the file.
pub(super) fn plain_fields(message: &MessageDescriptor) -> impl Iterator<Item = FieldDescriptor> {
    let fields = message
        .descriptor_proto()
        .field
        .iter()
        .filter(|field| field.oneof_index.is_none() || field.proto3_optional());
    fields.filter_map(|field| message.get_field(field.number() as u32))
}

/// Whether the field has proto2's label `optional`.
pub(super) fn is_proto2_optional(field: &FieldDescriptor) -> bool {
    field.parent_file().syntax() == prost_reflect::Syntax::Proto2
        && !field.is_required()
        && !field.is_list()
        && !field.is_map()
}

impl Reader {
    fn name<'a>(&self, full_name: &'a str) -> &'a str {
        if self.settings.has_full_names { full_name } else { crate::names::split(full_name).1 }
    }

    fn structure(&mut self, message: &MessageDescriptor) -> Result<SchemaBuilder> {
        self.expansion.enter(Some(message.full_name()))?;
        let mut builder = SchemaBuilder::structure().name(self.name(message.full_name()));
        for (index, oneof) in oneofs(message).enumerate() {
            let mut union = SchemaBuilder::structure()
                .name(format!("{UNION}{}", self.name(oneof.full_name())))
                .optional();
            for field in oneof.fields() {
                union = union.try_field(field.name(), self.field(&field)?.optional())?;
            }
            builder = builder.try_field(format!("{}_{index}", oneof.name()), union)?;
        }
        for field in plain_fields(message) {
            builder = builder.try_field(field.name(), self.field(&field)?)?;
        }
        self.expansion.leave();
        Ok(builder)
    }

    fn field(&mut self, field: &FieldDescriptor) -> Result<SchemaBuilder> {
        self.expansion.count(1)?;
        let kind = field.kind();
        let entry = kind.as_message().filter(|_| field.is_map() || field.is_list()).and_then(entry_fields);
        let mut builder = match (&kind, &entry) {
            (Kind::Message(message), Some((key, value))) => {
                self.expansion.enter(Some(message.full_name()))?;
                let map = SchemaBuilder::map(self.field(key)?.build(), self.field(value)?.build());
                self.expansion.leave();
                map.name(snake_case(self.name(message.full_name()).trim_end_matches("Entry"))).optional()
            }
            (Kind::Message(message), None) => self.message(field, message)?.optional(),
            (Kind::Enum(symbols), _) => self.enumeration(symbols)?.optional(),
            _ => primitive(field, &kind),
        };
        if field.is_list() && entry.is_none() {
            builder = SchemaBuilder::array(builder.optional().build()).optional();
        }
        let has_label = field.field_descriptor_proto().proto3_optional() || is_proto2_optional(field);
        if has_label || !(self.settings.labels_nullables || self.settings.wraps_nullables) {
            builder = builder.optional();
        }
        Ok(builder.parameter(TAG, field.number().to_string()))
    }

    fn message(&mut self, field: &FieldDescriptor, message: &MessageDescriptor) -> Result<SchemaBuilder> {
        Ok(match message.full_name() {
            DECIMAL => {
                let decimal = SchemaBuilder::decimal(
                    meta(field, "scale").and_then(|text| text.parse().ok()).unwrap_or(0),
                );
                meta(field, "precision")
                    .into_iter()
                    .fold(decimal, |decimal, digits| decimal.parameter(PRECISION, digits))
            }
            DATE => SchemaBuilder::date(),
            TIME if self.settings.has_text_times => {
                SchemaBuilder::new(Type::String).name(TIME_TEXT).version(1)
            }
            TIMESTAMP if self.settings.has_text_timestamps => {
                SchemaBuilder::new(Type::String).name(TIMESTAMP_TEXT).version(1)
            }
            TIME => SchemaBuilder::time(),
            TIMESTAMP => SchemaBuilder::timestamp(),
            _ => match wrapped(message).filter(|_| self.settings.wraps_nullables) {
                Some(value) => primitive(field, &value.kind()),
                None => self.structure(message)?,
            },
        })
    }

    fn enumeration(&mut self, symbols: &EnumDescriptor) -> Result<SchemaBuilder> {
        self.expansion.count(symbols.values().len() / 8)?;
        let builder =
            SchemaBuilder::new(if self.settings.has_integer_enums { Type::Int32 } else { Type::String });
        let builder = builder.name(self.name(symbols.full_name())).parameter(ENUM, symbols.name());
        let values = symbols.enum_descriptor_proto().value.iter();
        Ok(values.fold(builder, |builder, value| {
            builder.parameter(format!("{ENUM}.{}", value.name()), value.number().to_string())
        }))
    }
}

/// The field of a message such as `google.protobuf.StringValue`.
fn wrapped(message: &MessageDescriptor) -> Option<FieldDescriptor> {
    let is_wrapper = message.package_name() == "google.protobuf"
        && WRAPPERS.iter().any(|(name, _)| *name == message.name());
    message.get_field(1).filter(|_| is_wrapper)
}

/// The key and the value of a map's entry, also of one that is written out as a message.
fn entry_fields(message: &MessageDescriptor) -> Option<(FieldDescriptor, FieldDescriptor)> {
    let single = |name| message.get_field_by_name(name).filter(|field| !field.is_list() && !field.is_map());
    single("key")
        .zip(single("value"))
        .filter(|_| message.name().ends_with("Entry") && message.fields().len() == 2)
}

fn primitive(field: &FieldDescriptor, kind: &Kind) -> SchemaBuilder {
    let (kind, encoding) = scalar(kind);
    match (kind, meta(field, "connect.type").as_deref()) {
        (Type::Int32, Some("int8")) => SchemaBuilder::new(Type::Int8),
        (Type::Int32, Some("int16")) => SchemaBuilder::new(Type::Int16),
        _ => {
            encoding.into_iter().fold(SchemaBuilder::new(kind), |builder, name| builder.parameter(TYPE, name))
        }
    }
}

/// The Connect type, and the name of an encoding that is not the type's usual one.
fn scalar(kind: &Kind) -> (Type, Option<&'static str>) {
    match kind {
        Kind::Int32 => (Type::Int32, None),
        Kind::Sint32 => (Type::Int32, Some("sint32")),
        Kind::Sfixed32 => (Type::Int32, Some("sfixed32")),
        Kind::Int64 => (Type::Int64, None),
        Kind::Uint32 => (Type::Int64, Some("uint32")),
        Kind::Fixed32 => (Type::Int64, Some("fixed32")),
        Kind::Uint64 => (Type::Int64, Some("uint64")),
        Kind::Sint64 => (Type::Int64, Some("sint64")),
        Kind::Fixed64 => (Type::Int64, Some("fixed64")),
        Kind::Sfixed64 => (Type::Int64, Some("sfixed64")),
        Kind::Float => (Type::Float32, None),
        Kind::Double => (Type::Float64, None),
        Kind::Bool => (Type::Boolean, None),
        Kind::String => (Type::String, None),
        _ => (Type::Bytes, None),
    }
}

/// A parameter in the field's option `confluent.field_meta`.
fn meta(field: &FieldDescriptor, name: &str) -> Option<String> {
    let options = field.options();
    let (_, meta) =
        options.extensions().find(|(extension, _)| extension.full_name() == "confluent.field_meta")?;
    let parameters = meta.as_message()?.get_field_by_name("params")?;
    parameters.as_map()?.get(&MapKey::String(name.to_owned()))?.as_str().map(str::to_owned)
}

fn snake_case(full_name: &str) -> String {
    let start = full_name.rfind('.').map_or(0, |dot| dot + 1);
    let mut name = full_name[..start].to_owned();
    for (index, letter) in full_name[start..].char_indices() {
        name.extend((index > 0 && letter.is_ascii_uppercase()).then_some('_'));
        name.push(letter.to_ascii_lowercase());
    }
    name
}
