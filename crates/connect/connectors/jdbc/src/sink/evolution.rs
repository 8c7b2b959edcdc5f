//! Finds the changes after which the sink's own columns also hold the values of a new schema.
//!
//! Types only get wider, and text is the widest. So a record with an older schema, from any task, changes nothing back.

use connect_api::Type;

use super::fields::Field;
use super::fit::Capacity;
use super::form::Form;
use super::plan::Plan;
use super::settings::{Mode, Settings};
use super::types;
use crate::database::{Abilities, Column, Dialect, Kind, Table};

pub enum Change {
    Type(String),
    AllowNull,
}

/// `is_write` is false for a delete, whose plan has only the key.
pub fn changes<'a>(
    settings: &Settings,
    abilities: &Abilities,
    table: &'a Table,
    plan: &Plan,
    is_write: bool,
) -> Vec<(&'a Column, Change)> {
    let mut changes = Vec::new();
    for column in table.columns.iter().filter(|column| column.is_managed && !column.is_computed) {
        let target = plan.targets.iter().find(|target| target.column.name == column.name);
        let field = target.map(|target| &target.field);
        let needs_null = match field {
            Some(field) => field.schema.is_optional() && !field.is_key,
            // The source has dropped the column.
            None => is_write && settings.mode != Mode::Update && !column.has_default,
        };
        if needs_null && !column.is_nullable && !column.is_primary {
            changes.push((column, Change::AllowNull));
        }
        if let Some(wider) = field.and_then(|field| wider_type(settings, abilities, column, field)) {
            changes.push((column, Change::Type(wider)));
        }
    }
    changes
}

/// SQLite compares decimals and times as text, so `1.50` would not find the row of `1.5`.
pub fn respells_key(dialect: Dialect, column: &Column, field: &Field) -> bool {
    let differs = match (&column.kind, &field.form) {
        (Kind::Date, Form::Timestamp { .. } | Form::ZonedTimestamp)
        | (Kind::Timestamp { .. }, Form::Date { .. }) => true,
        (Kind::Integer { .. }, Form::Decimal(Some(scale))) => *scale > 0,
        (Kind::Decimal(Some((_, old))), Form::Decimal(Some(scale))) => old != scale,
        (Kind::Decimal(Some((_, old))), Form::Plain(kind)) => *old > 0 && integer_bits(*kind).is_some(),
        _ => false,
    };
    differs && dialect == Dialect::Sqlite && field.is_key && column.is_managed
}

fn wider_type(settings: &Settings, abilities: &Abilities, column: &Column, field: &Field) -> Option<String> {
    let dialect = settings.dialect;
    // JSON, UUIDs and the like are strings too, but have types of their own.
    let is_text =
        Kind::parse(dialect, types::column_type(settings, abilities, field).trim_end_matches("[]")).is_text();
    let mut wider = field.clone();
    wider.form = wider_form(dialect, &column.kind, Capacity::of(dialect, column), &field.form, is_text)?;
    wider.is_key |= column.is_primary;
    Some(types::column_type(settings, abilities, &wider))
}

/// The form whose column holds both the old values and those of `form`. `None` if the column does, or none can.
fn wider_form(dialect: Dialect, kind: &Kind, capacity: Capacity, form: &Form, is_text: bool) -> Option<Form> {
    let is_wider = match (kind, form) {
        (Kind::Array(kind), Form::Array(form)) => {
            return Some(Form::Array(Box::new(wider_form(dialect, kind, capacity, form, is_text)?)));
        }
        (Kind::Text(_) | Kind::LongText(_) | Kind::Binary(_) | Kind::Geometry, _) => false,
        // The other databases drop digits when they turn these floats into text.
        (Kind::Float32, Form::Plain(Type::String)) => is_text && dialect == Dialect::Postgres,
        (Kind::Float64, Form::Plain(Type::String)) => is_text && dialect != Dialect::Sqlite,
        (Kind::Bits(Some(old)), Form::Bits(bits @ ..=64)) => dialect == Dialect::MySql && bits > old,
        (Kind::Bits(_), _) => false,
        (_, Form::Plain(Type::String)) => is_text,
        (Kind::Integer { bits: ..=32, .. }, Form::Plain(Type::Float32 | Type::Float64))
        | (Kind::Float32, Form::Plain(Type::Int32 | Type::Float64)) => {
            return Some(Form::Plain(Type::Float64));
        }
        (Kind::Integer { .. }, Form::Plain(Type::Float32 | Type::Float64)) if dialect != Dialect::Sqlite => {
            return Some(Form::Decimal(None));
        }
        (Kind::Integer { bits, .. }, Form::Plain(kind)) => integer_bits(*kind) > Some(*bits),
        (Kind::Integer { .. }, Form::Decimal(_))
        | (Kind::Date, Form::Timestamp { .. } | Form::ZonedTimestamp) => true,
        (Kind::Decimal(Some((_, 30))), _) if dialect == Dialect::MySql => false,
        (Kind::Decimal(Some((_, old))), Form::Decimal(scale)) => scale.is_none_or(|scale| scale > *old),
        (Kind::Time, Form::Time { unit_nanos: ..=1000, .. })
        | (
            Kind::Timestamp { is_instant: false, .. },
            Form::Timestamp { unit_nanos: ..=1000, .. } | Form::ZonedTimestamp,
        ) => {
            matches!(capacity, Capacity::Time { digits: ..6 } | Capacity::Timestamp { digits: ..6, .. })
        }
        _ => false,
    };
    is_wider.then(|| form.clone())
}

fn integer_bits(kind: Type) -> Option<u32> {
    match kind {
        Type::Int8 => Some(8),
        Type::Int16 => Some(16),
        Type::Int32 => Some(32),
        Type::Int64 => Some(64),
        _ => None,
    }
}
