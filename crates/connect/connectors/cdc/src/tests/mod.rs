//! What the tests share: settings, a table, and an emitter whose offset is a number.

mod incremental;
mod records;
mod refusals;
mod rules;

use std::rc::Rc;

use connect_api::testing::properties;
use connect_api::{Metrics, Result, Schema, SourceOffset, SourceRecord, Type, Value};

use crate::*;

pub(crate) fn try_settings(pairs: &[(&str, &str)]) -> Result<Settings> {
    let config =
        config_def(Family::Postgres).parse(&properties(&[&[("topic.prefix", "p")], pairs].concat()))?;
    Settings::new(&config, Family::Postgres)
}

pub(crate) fn settings(pairs: &[(&str, &str)]) -> Rc<Settings> {
    Rc::new(try_settings(pairs).unwrap())
}

/// A table with the key `id` and these optional text columns.
pub(crate) fn definition(name: &str, key: Type, texts: &[&str]) -> TableDefinition {
    let texts = texts.iter().map(|name| Column::new(*name, Schema::optional(Type::String)));
    let columns = [Column::new("id", key)].into_iter().chain(texts).collect();
    TableDefinition { id: TableId::new("s", name), columns, primary_key: vec!["id".into()], origin: 0 }
}

pub(crate) fn emitter(settings: &Rc<Settings>, stored: Option<&SourceOffset>) -> Emitter {
    let layout = SourceLayout { connector: "postgresql", database: Some("db".into()), fields: Vec::new() };
    Emitter::new(settings.clone(), layout, stored, &Metrics::default())
}

pub(crate) fn place(at: i64) -> Place {
    Place { time_us: 0, sequence: Value::Null, fields: Vec::new(), offset: SourceOffset::number("at", at) }
}

fn offset(record: &SourceRecord) -> &SourceOffset {
    &record.position.as_ref().unwrap().offset
}

/// The offset without the member that every table with records adds.
fn without_tables(offset: &SourceOffset) -> SourceOffset {
    let mut members = offset.to_json();
    members.remove("barnabas.written");
    members.into()
}

/// The value at this path of fields, or null.
fn field<'a>(value: &'a Value, path: &str) -> &'a Value {
    path.split('.').try_fold(value, |value, name| value.as_struct()?.get(name).ok()).unwrap_or(&Value::Null)
}
