//! A captured table with one set of columns, and the conversion of its rows.

use connect_api::{Result, Schema, Value};
use connect_cdc::{Column, Row, Table, TableDefinition};

use crate::catalog::{Attribute, Description};
use crate::pgoutput::Cell;
use crate::setup::Setup;
use crate::types::Kind;

/// A column that has a field.
struct Field {
    /// The column's place in a tuple.
    index: usize,
    kind: Kind,
    schema: Schema,
    /// False if the filters leave the column out.
    is_needed: bool,
}

pub struct Captured {
    pub description: Description,
    pub table: Table,
    /// The places of the key's columns in a tuple. Empty unless the key tells all rows apart.
    pub key: Vec<usize>,
    /// Whether a warning has said that a large value is missing.
    pub has_warned: std::cell::Cell<bool>,
    fields: Vec<Field>,
}

impl Captured {
    pub fn new(setup: &Setup, description: Description) -> Result<Captured> {
        let (mut fields, mut columns) = (Vec::new(), Vec::new());
        for (index, attribute) in description.attributes.iter().enumerate() {
            let kind = description.types.kind(attribute.type_oid, attribute.modifier);
            // Without a part of their key, different rows would replace each other in a compacted topic.
            if kind.is_known() || setup.mapping.includes_unknown || description.key.contains(&attribute.name)
            {
                let column = column(setup, &description, attribute, &kind);
                fields.push(Field { index, kind, schema: column.schema.clone(), is_needed: true });
                columns.push(column);
            } else {
                let (table, name) = (&description.id, &attribute.name);
                tracing::warn!(
                    "The column {name} of {table} has an unknown type and is left out. Set \
                     include.unknown.datatypes=true to get its text."
                );
            }
        }
        let definition =
            TableDefinition { id: description.id.clone(), columns, primary_key: description.key.clone() };
        let table = Table::new(&setup.shared, definition)?;
        for (place, (field, column)) in fields.iter_mut().zip(&table.definition().columns).enumerate() {
            field.is_needed = table.needs(place) || description.key.contains(&column.name);
        }
        let required = |name: &String| {
            description
                .attributes
                .iter()
                .position(|attribute| attribute.name == *name && attribute.is_required)
        };
        let key = description.key.iter().map(required).collect::<Option<_>>().unwrap_or_default();
        Ok(Captured { description, table, key, has_warned: false.into(), fields })
    }

    /// The places of the columns that records need.
    pub fn needed(&self) -> impl Iterator<Item = usize> {
        self.fields.iter().filter(|field| field.is_needed).map(|field| field.index)
    }

    pub fn row(&self, setup: &Setup, tuple: &[Cell]) -> Result<Row> {
        let value =
            |(field, column): (&Field, &Column)| match tuple.get(field.index).filter(|_| field.is_needed) {
                None | Some(Cell::Null) => Ok(Value::Null),
                Some(Cell::Unchanged) => Ok(setup.mapping.modes.unavailable(&field.schema)),
                Some(Cell::Text(text)) => (setup.mapping.value(&field.kind, &field.schema, text.clone()))
                    .map_err(|error| {
                        error.context(format_args!("The column {} of {}", column.name, self.description.id))
                    }),
            };
        self.fields.iter().zip(&self.table.definition().columns).map(value).collect()
    }

    /// The places of the needed values that the tuple lacks, and for each whether its type has a placeholder.
    pub fn unchanged(&self, setup: &Setup, tuple: &[Cell]) -> Vec<(usize, bool)> {
        let is_unchanged =
            |field: &&Field| field.is_needed && tuple.get(field.index) == Some(&Cell::Unchanged);
        let has_placeholder = |field: &Field| !setup.mapping.modes.unavailable(&field.schema).is_null();
        self.fields.iter().filter(is_unchanged).map(|field| (field.index, has_placeholder(field))).collect()
    }

    /// Whether an enum has a label that the schema lacks. The log does not announce `ALTER TYPE`.
    pub fn lacks_label(&self, tuple: &[Cell]) -> bool {
        self.fields.iter().any(|field| match (&field.kind, tuple.get(field.index)) {
            (Kind::Enum(labels), Some(Cell::Text(text))) => {
                !labels.iter().any(|label| label.as_bytes() == text)
            }
            _ => false,
        })
    }

    /// The description under which a new row is valid, if this one is not. The catalog may already have a `NOT NULL`
    /// that came after the row.
    pub fn relaxed_for(&self, tuple: &[Cell]) -> Option<Description> {
        let is_violated =
            |attribute: &Attribute, cell: &Cell| attribute.is_required && matches!(cell, Cell::Null);
        self.description
            .attributes
            .iter()
            .zip(tuple)
            .find(|(attribute, cell)| is_violated(attribute, cell))?;
        let mut description = self.description.clone();
        for (attribute, cell) in description.attributes.iter_mut().zip(tuple) {
            if is_violated(attribute, cell) {
                (attribute.is_required, attribute.default) = (false, None);
            }
        }
        Some(description)
    }
}

fn column(setup: &Setup, description: &Description, attribute: &Attribute, kind: &Kind) -> Column {
    let type_name = description.types.by_oid.get(&attribute.type_oid).map_or("unknown", |info| &info.name);
    let mut schema = setup.mapping.schema(kind).optional_if(!attribute.is_required).build();
    let expression = attribute.default.as_deref().filter(|_| !attribute.is_generated);
    if let Some(value) = expression.and_then(|sql| setup.mapping.default_value(kind, type_name, &schema, sql))
    {
        schema = schema.to_builder().default_value(value).build();
    }
    let type_name = match (type_name, expression.is_some_and(|sql| sql.starts_with("nextval("))) {
        ("int2", true) => "smallserial",
        ("int4", true) => "serial",
        ("int8", true) => "bigserial",
        _ => type_name,
    };
    let (length, scale) = kind.size(attribute.modifier);
    let comment = attribute.comment.clone();
    Column {
        name: attribute.name.clone(),
        schema,
        type_name: type_name.to_uppercase(),
        length,
        scale,
        comment,
    }
}
