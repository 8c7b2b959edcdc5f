//! Finds the column whose date or time the database has refused. PostgreSQL does not name it, and MySQL does only in a
//! text that quotes the value.

use connect_api::{Error, Type};

use super::event::Event;
use super::form::Form;
use super::plan::{Plan, Target};
use super::settings::Settings;
use crate::calendar::{Calendar, DAY, parse_time};
use crate::database::{Kind, Literal};

const CODES: [&str; 4] = ["(SQLSTATE 22007)", "(SQLSTATE 22008)", "(SQLSTATE 22009)", "(error 1292)"];
/// The days since 1970 of the years 1 to 9999, which all databases take.
const ORDINARY_DAYS: std::ops::Range<i128> = -719_162..2_932_897;

/// Adds the likely columns and the remedy, if the error is about a date or a time.
pub fn explained(error: Error, settings: &Settings, event: &Event<'_>, plan: &Plan) -> Error {
    if !CODES.iter().any(|code| error.message().contains(code)) {
        return error;
    }
    let mut columns: Vec<&Target> = plan
        .targets
        .iter()
        .filter(|target| is_temporal(target) && !target.field.value(event).is_null())
        .collect();
    if columns.iter().any(|target| !is_ordinary(settings, event, target)) {
        columns.retain(|target| !is_ordinary(settings, event, target));
    }
    if columns.is_empty() {
        return error;
    }
    let is_number = |target: &&Target| matches!(target.field.form, Form::Plain(Type::Int32 | Type::Int64));
    let remedy = match (columns.iter().any(is_number), settings.is_debezium) {
        (true, false) => {
            "The field is a plain number. List it in timestamp.fields.list, or use TimestampConverter"
        }
        (true, true) => "The field is a plain number. Give it a type with TimestampConverter",
        (false, _) => {
            "Correct the value, or give the column a type that holds it, such as text, or interval for a duration"
        }
    };
    let names: Vec<&str> = columns.iter().map(|target| target.column.name.as_str()).collect();
    error.context(format_args!(
        "the value for the column {} is not a date or time that its type holds. {remedy}. The cause",
        names.join(" or ")
    ))
}

fn is_temporal(target: &Target) -> bool {
    let kind = if let Kind::Array(item) = &target.column.kind { &**item } else { &target.column.kind };
    matches!(kind, Kind::Date | Kind::Time | Kind::Timestamp { .. })
        || ["interval", "time"].iter().any(|name| target.column.base_type.starts_with(name))
}

fn is_ordinary(settings: &Settings, event: &Event<'_>, target: &Target) -> bool {
    let value = target.field.value(event);
    let mut buffer = String::new();
    let kind = &target.column.kind;
    match (settings.renderer().literal(&value, &target.field.form, kind, &mut buffer), kind) {
        (Ok(Literal::Text(text)), Kind::Date | Kind::Timestamp { .. }) => Calendar::default()
            .parse(text)
            .is_some_and(|time| ORDINARY_DAYS.contains(&time.micros.div_euclid(DAY))),
        (Ok(Literal::Text(text)), _) => parse_time(text).is_some_and(|time| (0..=DAY).contains(&time.micros)),
        _ => false,
    }
}
