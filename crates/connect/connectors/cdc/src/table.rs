//! A table as a source describes it, and the key and the value that the settings make of its rows.

use std::sync::{Arc, OnceLock};

use connect_api::{
    Bytes, Data, Decimal, Error, Logical, Map, Result, Schema, SchemaBuilder, Struct, Type, Value,
};

use crate::columns::Edit;
use crate::{Modes, Settings, TableId, key_sizes, logical};

/// One value for each column of a [`TableDefinition`].
pub type Row = Vec<Value>;

/// A column.
#[derive(Clone, Debug, PartialEq)]
pub struct Column {
    /// The name in the database.
    pub name: String,
    /// The schema of its values, with their default and whether they may be null.
    pub schema: Schema,
    /// The database's name of the type, such as `VARCHAR`.
    pub type_name: String,
    /// The length or the precision.
    pub length: Option<u32>,
    /// The digits after the point.
    pub scale: Option<i32>,
    /// The comment in the database.
    pub comment: Option<String>,
}

impl Column {
    /// A column without further facts.
    pub fn new(name: impl Into<String>, schema: impl Into<Schema>) -> Column {
        let (name, schema) = (name.into(), schema.into());
        Column { name, schema, type_name: String::new(), length: None, scale: None, comment: None }
    }
}

/// A table as the database has it.
#[derive(Clone, Debug, PartialEq)]
pub struct TableDefinition {
    /// The name.
    pub id: TableId,
    /// All columns, also those that the filters leave out.
    pub columns: Vec<Column>,
    /// The names of the primary key's columns, in its order.
    pub primary_key: Vec<String>,
    /// A number that the table keeps when it is renamed, and that no later table of its name has. It is 0 for a source
    /// that has none, and follows the DDL instead.
    pub origin: u32,
}

impl TableDefinition {
    pub(crate) fn index_of(&self, column: &str) -> Option<usize> {
        self.columns.iter().position(|other| other.name == column)
    }

    pub(crate) fn primary_key_indexes(&self) -> Vec<usize> {
        self.primary_key.iter().filter_map(|name| self.index_of(name)).collect()
    }
}

/// A struct that is made of some columns.
struct Projection {
    schema: Schema,
    origins: Vec<Origin>,
}

/// Where a field gets its values.
struct Origin {
    column: usize,
    /// Stands in for null.
    missing: Value,
    edits: Vec<Edit>,
}

impl Origin {
    fn fit(&self, value: Option<Value>, schema: &Schema) -> Value {
        value
            .filter(|value| !value.is_null())
            .map_or_else(|| self.missing.clone(), |value| relabel(value, schema))
    }
}

/// A table with its topic and schemas. A change of the definition needs a new one.
pub struct Table {
    definition: TableDefinition,
    topic: Arc<str>,
    key: Option<Projection>,
    value: Projection,
    is_needed: Vec<bool>,
    /// The columns of the key that may be null, unless the user has chosen them.
    nullable_key: Vec<usize>,
    /// It depends on the source's layout, so the emitter makes it for the first record.
    pub(crate) envelope: OnceLock<Schema>,
    /// The earlier schemas of the key, the oldest first. They are set before the first record.
    pub(crate) earlier_keys: OnceLock<Vec<Schema>>,
}

impl Table {
    /// Applies the settings to a table. It is an error if two columns get the same field name, or if a mask leaks.
    pub fn new(settings: &Settings, mut definition: TableDefinition) -> Result<Table> {
        if !settings.includes_comments {
            definition.columns.iter_mut().for_each(|column| column.comment = None);
        }
        let (id, rules) = (&definition.id, &settings.columns);
        let topic = settings.table_topic(id);
        let primary_key = definition.primary_key_indexes();
        let key =
            Some(rules.custom_key(&definition)).filter(|key| !key.is_empty()).unwrap_or(primary_key.clone());
        let included: Vec<usize> = (0..definition.columns.len())
            .filter(|index| rules.includes(id, &definition.columns[*index]))
            .collect();
        settings.check_masks(&definition, &key)?;
        let is_signal_table = settings.signal_table.as_ref() == Some(id);
        let is_needed = |index| {
            is_signal_table || [&key, &included, &primary_key].iter().any(|part| part.contains(&index))
        };
        let structure = |suffix: &str| {
            SchemaBuilder::structure().name(settings.schema_name(&format!("{topic}.{suffix}")))
        };
        let project = |schema: SchemaBuilder, indexes: &[usize], is_edited: bool| {
            Projection::new(schema, indexes, &definition, settings, is_edited)
        };
        let is_nullable = |index: &usize| {
            let column = &definition.columns[*index];
            column.schema.is_optional() && !rules.is_custom_key(id, &column.name)
        };
        Ok(Table {
            nullable_key: key.iter().copied().filter(is_nullable).collect(),
            is_needed: (0..definition.columns.len()).map(is_needed).collect(),
            key: (!key.is_empty()).then(|| project(structure("Key"), &key, false)).transpose()?,
            value: project(structure("Value").optional(), &included, true)?,
            topic,
            definition,
            envelope: OnceLock::new(),
            earlier_keys: OnceLock::new(),
        })
    }

    /// The table as the source has described it.
    pub fn definition(&self) -> &TableDefinition {
        &self.definition
    }

    /// The name.
    pub fn id(&self) -> &TableId {
        &self.definition.id
    }

    /// The topic of its records.
    pub fn topic(&self) -> &Arc<str> {
        &self.topic
    }

    /// Whether the column's values are used. If not, a row may have null in their place.
    pub fn needs(&self, column: usize) -> bool {
        self.is_needed.get(column).copied().unwrap_or(false)
    }

    /// The first column of the key that is null in the row, unless the user has chosen the key.
    pub(crate) fn null_in_key(&self, row: &Row) -> Option<&str> {
        let index = self.nullable_key.iter().find(|index| row.get(**index).is_some_and(Value::is_null))?;
        Some(&self.definition.columns[*index].name)
    }

    pub(crate) fn key_schema(&self) -> Option<&Schema> {
        self.key.as_ref().map(|key| &key.schema)
    }

    pub(crate) fn value_schema(&self) -> &Schema {
        &self.value.schema
    }

    /// The indexes of the columns in the records' key.
    pub fn key_columns(&self) -> Vec<usize> {
        self.key.iter().flat_map(|key| &key.origins).map(|origin| origin.column).collect()
    }

    /// Keys are not masked, as in Debezium: different rows must keep different keys.
    pub(crate) fn key(&self, row: &Row) -> Data {
        let Some(key) = &self.key else { return Data::NULL };
        let fields = key.origins.iter().zip(key.schema.fields());
        let values = fields.map(|(origin, field)| origin.fit(row.get(origin.column).cloned(), &field.schema));
        let values: Vec<Value> = values.collect();
        let earlier =
            self.earlier_keys.get().into_iter().flatten().find_map(|schema| key_sizes::fit(&values, schema));
        earlier.unwrap_or_else(|| Struct::from_values(key.schema.clone(), values)).into()
    }

    pub(crate) fn value(&self, mut row: Row, modes: &Modes) -> Value {
        let fields = self.value.origins.iter().zip(self.value.schema.fields());
        let values = fields.map(|(origin, field)| {
            let value = origin.fit(
                row.get_mut(origin.column).map(|value| std::mem::replace(value, Value::Null)),
                &field.schema,
            );
            match origin.edits.first() {
                // A hash or a part of the placeholder would look like a new value.
                Some(Edit::Hash(_) | Edit::Truncate(_)) if modes.is_unavailable(&field.schema, &value) => {
                    value
                }
                _ => origin.edits.iter().fold(value, |value, edit| edit.apply(value)),
            }
        });
        Struct::from_values(self.value.schema.clone(), values.collect()).into()
    }
}

impl Projection {
    fn new(
        mut schema: SchemaBuilder,
        indexes: &[usize],
        table: &TableDefinition,
        settings: &Settings,
        is_edited: bool,
    ) -> Result<Projection> {
        let mut origins = Vec::new();
        for (index, column) in indexes.iter().filter_map(|index| Some((*index, table.columns.get(*index)?))) {
            let (mut field, edits) = match is_edited {
                true => settings.columns.apply(&table.id, column, settings),
                false => (column.schema.to_builder(), Vec::new()),
            };
            if let Some(comment) = &column.comment {
                field = field.doc(comment);
            }
            let (name, field) = (settings.field_names.field(&column.name), field.build());
            origins.push(Origin { column: index, missing: missing(column, &field), edits });
            schema = schema.try_field(&name, field).map_err(|_| {
                Error::config(format_args!(
                    "Two columns of {} get the field name {name}. Set field.name.adjustment.mode=avro_unicode, or exclude one.",
                    table.id
                ))
            })?;
        }
        Ok(Projection { schema: schema.build(), origins })
    }
}

/// Converters compare a struct's schema with that of its field, which may be optional or have parameters.
fn relabel(value: Value, schema: &Schema) -> Value {
    match (value, schema.value_schema()) {
        (Value::Struct(value), _) if value.schema() != schema => {
            Struct::from_values(schema.clone(), value.into_values()).into()
        }
        (Value::Array(items), Some(schema)) if schema.kind() == Type::Struct => {
            Value::Array(items.into_iter().map(|item| relabel(item, schema)).collect())
        }
        (value, _) => value,
    }
}

/// The log may lack the value of a required column, as in the old row of a delete.
fn missing(column: &Column, schema: &Schema) -> Value {
    let is_decimal =
        ["NUMERIC", "DECIMAL", "MONEY"].iter().any(|name| column.type_name.eq_ignore_ascii_case(name));
    match schema.default_value() {
        _ if schema.is_optional() => Value::Null,
        Some(default) => default.clone(),
        None if is_decimal && schema.kind() == Type::String => {
            format!("{:.*}", column.scale.unwrap_or(0).clamp(0, 1000) as usize, 0.0).into()
        }
        None => zero(schema),
    }
}

fn zero(schema: &Schema) -> Value {
    match (schema.logical(), schema.kind()) {
        (Some(Logical::Decimal), _) => schema.scale().and_then(|scale| Decimal::new(0, scale)).ok().into(),
        (Some(Logical::Date), _) => Value::Date(0),
        (Some(Logical::Time), _) => Value::Time(0),
        (Some(Logical::Timestamp), _) => Value::Timestamp(0),
        (_, Type::Int8) => Value::Int8(0),
        (_, Type::Int16) => Value::Int16(0),
        (_, Type::Int32) => Value::Int32(0),
        (_, Type::Int64) => Value::Int64(0),
        (_, Type::Float32) => Value::Float32(0.0),
        (_, Type::Float64) => Value::Float64(0.0),
        (_, Type::Boolean) => Value::Boolean(false),
        (_, Type::String) => zero_text(schema.name().unwrap_or_default()).into(),
        (_, Type::Bytes) => Bytes::new().into(),
        (_, Type::Array) => Value::Array(Vec::new()),
        (_, Type::Map) => Map::new().into(),
        (_, Type::Struct) => {
            // The bytes of a decimal with a variable scale must not be empty.
            let value = |field: &connect_api::Field| match (&*field.name, field.schema.kind()) {
                ("value", Type::Bytes) => Bytes::from_static(&[0]).into(),
                _ if field.schema.is_optional() => Value::Null,
                _ => zero(&field.schema),
            };
            Struct::from_values(schema.clone(), schema.fields().iter().map(value).collect()).into()
        }
    }
}

fn zero_text(schema_name: &str) -> &'static str {
    match schema_name {
        logical::ZONED_TIMESTAMP | "io.debezium.time.IsoTimestamp" => "1970-01-01T00:00:00Z",
        logical::ZONED_TIME | "io.debezium.time.IsoTime" => "00:00:00Z",
        "io.debezium.time.IsoDate" => "1970-01-01Z",
        _ => "",
    }
}
