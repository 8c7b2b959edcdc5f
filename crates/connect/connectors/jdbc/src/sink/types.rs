//! The type of the column that the sink creates for a field.

use connect_api::{Schema, Type};

use super::fields::Field;
use super::form::{Form, WITHOUT_ZONE, debezium_name};
use super::settings::Settings;
use super::shapes;
use crate::database::{Abilities, Dialect};

/// The types of a source column that PostgreSQL gets again, if the source has `column.propagate.source.type`.
const PROPAGATED: &str = "bit varbit cidr citext daterange inet int4range int8range json jsonb macaddr macaddr8 money \
    numrange oid tsrange tstzrange";

pub fn column_type(settings: &Settings, abilities: &Abilities, field: &Field) -> String {
    match settings.dialect {
        Dialect::Postgres => {
            let shape = (!abilities.has_postgis).then_some(field.shape.unwrap_or("text"));
            postgres(settings, &field.form, &field.schema, shape)
        }
        _ if field.form == Form::Geometry && field.schema.field("wkb").is_none() => "text".to_owned(),
        Dialect::MySql => mysql(abilities, field),
        Dialect::Sqlite => sqlite(&field.form),
    }
}

/// `shape` is the type of a geometry on a server without PostGIS.
fn postgres(settings: &Settings, form: &Form, schema: &Schema, shape: Option<&str>) -> String {
    let source = schema.parameter("__debezium.source.column.type").unwrap_or_default().to_ascii_lowercase();
    let name = match (form, debezium_name(schema)) {
        (Form::Array(item), _) => {
            let items = schema.value_schema().cloned().unwrap_or(Type::String.into());
            return format!("{}[]", postgres(settings, item, &items, shape));
        }
        (Form::Bits(bits @ ..=1_000_000), _) => return format!("bit({bits})"),
        (Form::Bits(_), _) => "varbit",
        _ if source != "bit" && PROPAGATED.split(' ').any(|name| name == source) => &source,
        (_, "data.geometry.Point") => "point",
        (_, "data.geometry.Circle") => "circle",
        (_, "data.geometry.Line") => "line",
        (Form::Geometry, name) => {
            if let Some(shape) = shape {
                return shapes::OUTLINES.into_iter().find(|name| *name == source).unwrap_or(shape).to_owned();
            }
            let home = if settings.is_debezium {
                settings.config.string("dialect.postgres.postgis.schema")
            } else {
                "public"
            };
            let kind = if name.ends_with("Geography") { "geography" } else { "geometry" };
            return format!("{}.{kind}", Dialect::Postgres.name(home));
        }
        (_, "data.Json") => "json",
        (_, "data.Uuid") => "uuid",
        (_, "data.Xml") => "xml",
        (_, "time.ZonedTime") => "timetz",
        (Form::Duration, _) | (_, "time.Interval") => "interval",
        (Form::Decimal(_), _) => "numeric",
        (Form::Date { .. }, _) => "date",
        (Form::Time { .. }, _) => "time",
        (Form::Timestamp { .. }, _) => "timestamp",
        (Form::ZonedTimestamp, _) if schema.parameter(WITHOUT_ZONE).is_some() => "timestamp",
        (Form::ZonedTimestamp, _) => "timestamptz",
        (Form::Nested, _) => "jsonb",
        (Form::Plain(Type::Int8 | Type::Int16), _) => "smallint",
        (Form::Plain(Type::Float32), _) => "real",
        (Form::Plain(Type::Bytes), _) => "bytea",
        (Form::Plain(kind), _) => standard(*kind),
    };
    name.to_owned()
}

fn mysql(abilities: &Abilities, field: &Field) -> String {
    let digits = |unit_nanos: &i64| if *unit_nanos > 1000 { 3 } else { 6 };
    let name = match (&field.form, debezium_name(&field.schema)) {
        (Form::Decimal(scale), _) => return format!("decimal(65,{})", scale.unwrap_or(30).clamp(0, 30)),
        (Form::Time { unit_nanos, .. }, _) => return format!("time({})", digits(unit_nanos)),
        (Form::Timestamp { unit_nanos, .. }, _) => return format!("datetime({})", digits(unit_nanos)),
        (Form::Bits(bits @ 1..=64), _) => return format!("bit({bits})"),
        (Form::Bits(_), _) => "longblob",
        // MySQL's own `timestamp` ends in 2038.
        (Form::ZonedTimestamp, _) => "datetime(6)",
        (Form::Date { .. }, _) => "date",
        (Form::Duration, _) => "bigint",
        (Form::Geometry, _) => "geometry",
        // Keys that differ only in case, accents or blanks are different rows.
        (Form::Plain(Type::String), _) if field.is_key => {
            return format!("varchar(255) COLLATE {}", abilities.key_collation);
        }
        (Form::Plain(Type::Bytes), _) if field.is_key => "varbinary(255)",
        (Form::Array(_) | Form::Nested, _) | (_, "data.Json") => "json",
        (Form::Plain(Type::String), _) => "longtext",
        (Form::Plain(Type::Bytes), _) => "longblob",
        (Form::Plain(Type::Int8), _) => "tinyint",
        (Form::Plain(Type::Float32), _) => "float",
        (Form::Plain(kind), _) => standard(*kind),
    };
    name.to_owned()
}

fn sqlite(form: &Form) -> String {
    let name = match form {
        // A type with `TEXT` in its name keeps SQLite from rounding the digits to a float.
        Form::Decimal(Some(scale @ 0..=900)) => return format!("DECIMAL_TEXT(1000,{scale})"),
        Form::Decimal(_) => "DECIMAL_TEXT",
        Form::Date { .. } => "DATE",
        Form::Time { .. } => "TIME",
        Form::Timestamp { .. } | Form::ZonedTimestamp => "TIMESTAMP",
        Form::Plain(Type::Boolean) => "BOOLEAN",
        Form::Plain(Type::Int8 | Type::Int16 | Type::Int32 | Type::Int64) | Form::Duration => "INTEGER",
        Form::Plain(Type::Float32 | Type::Float64) => "REAL",
        Form::Plain(Type::Bytes) | Form::Bits(_) | Form::Geometry => "BLOB",
        Form::Plain(_) | Form::Array(_) | Form::Nested => "TEXT",
    };
    name.to_owned()
}

fn standard(kind: Type) -> &'static str {
    match kind {
        Type::Boolean => "boolean",
        Type::Int16 => "smallint",
        Type::Int32 => "integer",
        Type::Int64 => "bigint",
        Type::Float64 => "double precision",
        _ => "text",
    }
}
