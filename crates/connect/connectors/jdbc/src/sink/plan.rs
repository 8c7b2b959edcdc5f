//! How the records of one shape are written to their table.

use std::sync::Arc;

use connect_api::{Error, Result, Type, Value};

use super::event::Event;
use super::evolution;
use super::fields::Field;
use super::fit::{Capacity, Fit};
use super::form::Form;
use super::key_guard::Counter;
use super::render::Renderer;
use super::settings::{Mode, Settings};
use crate::database::{Column, Dialect, Kind, Literal, Table, TableName, find_column};

/// A field and its column.
pub struct Target {
    pub field: Field,
    pub column: Column,
    pub quoted: String,
    pub capacity: Capacity,
    /// The kind that decides how a literal is spelled.
    pub spelling: Kind,
}

impl Target {
    fn new(settings: &Settings, mut field: Field, column: &Column) -> Result<Target> {
        let dialect = settings.dialect;
        // `timestamp.fields.list` has the last word.
        if !settings.is_debezium && field.form == Form::of(&field.schema) {
            field.form = Form::bare(&field.schema, &column.kind, dialect).unwrap_or(field.form);
        }
        if evolution::respells_key(dialect, column, &field) {
            return Err(Error::data(format_args!(
                "the type of the key {} has changed, and SQLite would not match its old values. Convert the table manually",
                column.name
            )));
        }
        let capacity = Capacity::of(dialect, column);
        let is_integer =
            matches!(field.form, Form::Plain(Type::Int8 | Type::Int16 | Type::Int32 | Type::Int64));
        let is_quoted = match (dialect, &column.kind) {
            // Another task may have widened the key to text, in which a bare 420 would also match `00420`.
            (Dialect::MySql, Kind::Integer { .. }) => column.is_managed && field.is_key && is_integer,
            (Dialect::Sqlite, _) => capacity == Capacity::Any,
            _ => false,
        };
        Ok(Target {
            field,
            column: column.clone(),
            quoted: dialect.name(&column.name),
            capacity,
            spelling: if is_quoted { Kind::Text(None) } else { column.kind.clone() },
        })
    }

    /// How the column holds a value with this literal.
    pub fn fit(&self, renderer: Renderer<'_>, value: &Value, literal: &Literal<'_>) -> Fit {
        match (&self.column.kind, value) {
            (Kind::Array(kind), Value::Array(_)) => self.fit_item(renderer, value, &self.field.form, kind),
            (Kind::Array(_), _) => Fit::Exact,
            _ => self.capacity.fit(literal),
        }
    }

    /// An array is as exact as its worst item.
    fn fit_item(&self, renderer: Renderer<'_>, value: &Value, form: &Form, kind: &Kind) -> Fit {
        if let (Value::Array(items), Form::Array(form)) = (value, form) {
            return items
                .iter()
                .map(|item| self.fit_item(renderer, item, form, kind))
                .max()
                .unwrap_or(Fit::Exact);
        }
        renderer
            .literal(value, form, kind, &mut String::new())
            .map_or(Fit::Exact, |item| self.capacity.fit(&item))
    }
}

pub struct Plan {
    pub table: TableName,
    pub quoted: String,
    /// The primary key comes first.
    pub targets: Vec<Target>,
    key_count: usize,
    /// The columns that the source's table no longer has. A changed row gets their defaults, as a new one does.
    pub dropped: Vec<Column>,
    /// `INSERT INTO table (columns) VALUES `, and what follows the rows.
    pub head: String,
    pub tail: String,
    /// The tail counts the rows whose key is equal only by its collation.
    pub similar_keys: Option<&'static Counter>,
    pub is_view: bool,
    /// The table's name as text.
    pub place: Arc<str>,
}

impl Plan {
    pub fn new(
        settings: &Settings,
        name: &TableName,
        table: &Table,
        fields: &[Field],
        event: &Event<'_>,
    ) -> Result<Plan> {
        let (dialect, missing) = (settings.dialect, missing(settings, table, fields));
        if !missing.is_empty() {
            let key = settings.evolution_setting();
            let names = missing.iter().map(|field| field.name.as_str()).collect::<Vec<_>>().join(", ");
            return Err(Error::data(format_args!(
                "the table lacks the columns {names}. Add them, or set {key}"
            )));
        }
        let mut targets: Vec<Target> = Vec::new();
        for field in fields {
            let Some(column) = column_of(settings, table, field) else { continue };
            if targets.iter().any(|other| other.column.name == column.name) {
                return Err(Error::data(format_args!(
                    "two fields belong to the column {}. Rename one",
                    column.name
                )));
            }
            if field.is_key || !column.is_computed {
                targets.push(Target::new(settings, field.clone(), column)?);
            }
        }
        let key_count = targets.iter().filter(|target| target.field.is_key).count();
        let mut plan = Plan {
            table: name.clone(),
            quoted: name.quoted(dialect),
            targets,
            key_count,
            dropped: dropped(settings, table, fields, event),
            head: String::new(),
            tail: String::new(),
            similar_keys: None,
            is_view: table.table_type == "VIEW",
            place: name.to_string().into(),
        };
        plan.head = format!("{}VALUES ", plan.insert(dialect, plan.inserted()));
        if settings.mode == Mode::Upsert {
            let dropped: Vec<String> = plan.dropped.iter().map(|column| dialect.name(&column.name)).collect();
            let mut updated = names(plan.updated());
            updated.extend(dropped.iter().map(String::as_str));
            plan.tail = dialect.on_conflict(&names(plan.keys().iter()), &updated);
        }
        Ok(plan)
    }

    pub fn keys(&self) -> &[Target] {
        &self.targets[..self.key_count]
    }

    pub fn inserted(&self) -> impl Iterator<Item = &Target> + Clone {
        self.targets.iter().filter(|target| !target.column.is_computed)
    }

    pub fn updated(&self) -> impl Iterator<Item = &Target> + Clone {
        self.targets[self.key_count..].iter().filter(|target| !target.column.is_always_identity)
    }

    /// An `INSERT` up to its rows.
    pub fn insert<'a>(&self, dialect: Dialect, targets: impl Iterator<Item = &'a Target> + Clone) -> String {
        let overrides =
            dialect == Dialect::Postgres && targets.clone().any(|target| target.column.is_always_identity);
        let overriding = if overrides { "OVERRIDING SYSTEM VALUE " } else { "" };
        format!("INSERT INTO {} ({}) {overriding}", self.quoted, names(targets).join(","))
    }
}

/// The fields that have no column.
pub fn missing<'a>(settings: &Settings, table: &Table, fields: &'a [Field]) -> Vec<&'a Field> {
    fields.iter().filter(|field| column_of(settings, table, field).is_none()).collect()
}

/// A record from before a column was added lacks it too, and then the default is its right value.
fn dropped(settings: &Settings, table: &Table, fields: &[Field], event: &Event<'_>) -> Vec<Column> {
    let feeder = event.feeder(settings);
    // The user may have excluded a field, to fill its column in another way.
    let in_row = event.row_schema.iter().flat_map(|schema| schema.fields()).map(|field| field.name.as_str());
    let names = in_row.chain(fields.iter().map(|field| field.name.as_str()));
    let present: Vec<usize> =
        names.filter_map(|name| find_column(&table.columns, &settings.stored_name(name))).collect();
    let mut dropped = Vec::new();
    for (place, column) in table.columns.iter().enumerate() {
        let is_own = feeder.is_some() && column.feeder == feeder && !column.is_primary && !column.is_computed;
        if is_own && !present.contains(&place) && (column.is_nullable || column.has_default) {
            dropped.push(column.clone());
        }
    }
    dropped
}

fn column_of<'a>(settings: &Settings, table: &'a Table, field: &Field) -> Option<&'a Column> {
    table.columns.get(find_column(&table.columns, &settings.stored_name(&field.name))?)
}

fn names<'a>(targets: impl Iterator<Item = &'a Target>) -> Vec<&'a str> {
    targets.map(|target| target.quoted.as_str()).collect()
}
