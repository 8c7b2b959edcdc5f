//! A Connect schema as a Parquet schema, with the lists and maps of three levels that Parquet's standard asks for.

use std::ops::Range;
use std::sync::Arc;

use connect_api::{Error, Logical, Result, Schema, Type};
use connect_converters::avro::DecimalType;
use connect_converters::times::MILLI_NANOS;
use parquet::basic::{LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::schema::types::{Type as Parquet, TypePtr};

use crate::format::real_types::{RealType, RealTypes, VARIABLE_DECIMAL};

const DEPTH_MAX: usize = 100;

/// A field, an item of a list, or the key or the value of a map.
pub struct Node {
    pub name: String,
    pub schema: Schema,
    pub is_optional: bool,
    /// The leaves below it, in the order of the file's columns.
    pub columns: Range<usize>,
    pub children: Vec<Node>,
    pub decimal: Option<DecimalType>,
    /// The column's type if it is not the schema's own, and what converts the values.
    pub real_type: Option<(RealType, RealTypes)>,
}

/// The file's schema and the nodes of its fields.
pub fn translate(root: &Schema, real_types: Option<RealTypes>) -> Result<(TypePtr, Vec<Node>)> {
    let (types, nodes) = Translator { columns: 0, real_types }.children(root, 0)?;
    let name = root.name().unwrap_or("io.confluent.connect.avro.ConnectDefault");
    Ok((Arc::new(Parquet::group_type_builder(name).with_fields(types).build().map_err(Error::data)?), nodes))
}

struct Translator {
    columns: usize,
    real_types: Option<RealTypes>,
}

impl Translator {
    fn children(&mut self, schema: &Schema, depth: usize) -> Result<(Vec<TypePtr>, Vec<Node>)> {
        let children: Vec<(&str, Option<&Schema>)> = match schema.kind() {
            Type::Array => vec![("element", schema.value_schema())],
            Type::Map => vec![("key", schema.key_schema()), ("value", schema.value_schema())],
            _ => schema.fields().iter().map(|field| (&*field.name, Some(&field.schema))).collect(),
        };
        if children.is_empty() || depth > DEPTH_MAX {
            return Err(Error::data("Parquet cannot hold a struct without fields, or more than 100 levels."));
        }
        let translate = |(name, child): (&str, Option<&Schema>)| {
            let child = child
                .ok_or_else(|| Error::data("Parquet needs a schema for the items of lists and maps."))?;
            let is_map_key = schema.kind() == Type::Map && name == "key";
            self.node(name, child, child.is_optional() && !is_map_key, depth + 1)
        };
        children.into_iter().map(translate).collect()
    }

    fn node(
        &mut self,
        name: &str,
        schema: &Schema,
        is_optional: bool,
        depth: usize,
    ) -> Result<(TypePtr, Node)> {
        check_logical_type(name, schema)?;
        let repetition = if is_optional { Repetition::OPTIONAL } else { Repetition::REQUIRED };
        let (first, mut children) = (self.columns, Vec::new());
        let real_type = self.real_types.and_then(|types| Some((types.of(schema)?, types)));
        let real = real_type.map(|(kind, _)| kind);
        let decimal = match (real, schema.logical()) {
            (Some(RealType::Decimal), _) => Some(VARIABLE_DECIMAL),
            (_, Some(Logical::Decimal)) => Some(DecimalType::of(schema)?),
            _ => None,
        };
        let parquet = if schema.kind().is_primitive() || real.is_some() {
            self.columns += 1;
            leaf(name, schema, repetition, decimal, real)?
        } else {
            let types;
            (types, children) = self.children(schema, depth)?;
            group(name, schema.kind(), repetition, types).map_err(Error::data)?
        };
        let (name, schema, columns) = (name.to_owned(), schema.clone(), first..self.columns);
        Ok((Arc::new(parquet), Node { name, schema, is_optional, columns, children, decimal, real_type }))
    }
}

/// A schema can give any type the name of a logical type. Its values then do not fit the column.
fn check_logical_type(name: &str, schema: &Schema) -> Result<()> {
    let (Some(logical), kind) = (schema.logical(), schema.kind()) else { return Ok(()) };
    let needed = match logical {
        Logical::Decimal => Type::Bytes,
        Logical::Date | Logical::Time => Type::Int32,
        Logical::Timestamp => Type::Int64,
    };
    if kind == needed {
        return Ok(());
    }
    Err(Error::data(format_args!(
        "The field {name} is a {}, so its type must be {needed}, not {kind}.",
        logical.name()
    )))
}

fn group(
    name: &str,
    kind: Type,
    repetition: Repetition,
    fields: Vec<TypePtr>,
) -> parquet::errors::Result<Parquet> {
    let outer = Parquet::group_type_builder(name).with_repetition(repetition);
    let (logical, entry) = match kind {
        Type::Array => (LogicalType::List, "list"),
        Type::Map => (LogicalType::Map, "key_value"),
        _ => return outer.with_fields(fields).build(),
    };
    let entry = Parquet::group_type_builder(entry).with_repetition(Repetition::REPEATED).with_fields(fields);
    outer.with_logical_type(Some(logical)).with_fields(vec![Arc::new(entry.build()?)]).build()
}

fn leaf(
    name: &str,
    schema: &Schema,
    repetition: Repetition,
    decimal: Option<DecimalType>,
    real: Option<RealType>,
) -> Result<Parquet> {
    let kind = match real {
        Some(RealType::Date) => Type::Int32,
        Some(RealType::Timestamp { .. }) => Type::Int64,
        _ => schema.kind(),
    };
    let physical = match kind {
        Type::Boolean => Physical::BOOLEAN,
        Type::Int8 | Type::Int16 | Type::Int32 => Physical::INT32,
        Type::Int64 => Physical::INT64,
        Type::Float32 => Physical::FLOAT,
        Type::Float64 => Physical::DOUBLE,
        _ => Physical::BYTE_ARRAY,
    };
    let mut builder = Parquet::primitive_type_builder(name, physical).with_repetition(repetition);
    if let Some(DecimalType { precision, scale }) = decimal {
        builder = builder.with_precision(precision).with_scale(scale);
    }
    let logical = match (real, schema.logical()) {
        (Some(RealType::Decimal), _) | (_, Some(Logical::Decimal)) => {
            decimal.map(|decimal| LogicalType::decimal(decimal.scale, decimal.precision))
        }
        (Some(RealType::DecimalText), _) => Some(LogicalType::String),
        (Some(RealType::Date), _) | (_, Some(Logical::Date)) => Some(LogicalType::Date),
        (Some(RealType::Timestamp { unit_nanos, is_utc }), _) => {
            let unit = match unit_nanos {
                MILLI_NANOS => TimeUnit::MILLIS,
                1 => TimeUnit::NANOS,
                _ => TimeUnit::MICROS,
            };
            Some(LogicalType::timestamp(is_utc, unit))
        }
        (_, Some(Logical::Time)) => Some(LogicalType::time(true, TimeUnit::MILLIS)),
        (_, Some(Logical::Timestamp)) => Some(LogicalType::timestamp(true, TimeUnit::MILLIS)),
        (None, None) => (kind == Type::String).then_some(LogicalType::String),
    };
    let built = builder.with_logical_type(logical).build();
    built.map_err(|error| Error::data(format_args!("Parquet cannot hold the field {name}: {error}")))
}
