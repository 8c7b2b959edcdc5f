//! Finds a column that a value does not fit, and the type that holds both its old values and the new one.
//!
//! This also applies to a user's columns, so it changes only sizes. There the rounding of floats and times is usually meant.

use super::event::Event;
use super::fit::{Capacity, Fit, digits_of, plain_number};
use super::plan::{Plan, Target};
use super::settings::Settings;
use crate::database::{Column, Dialect, Kind, Literal};

/// The most characters of utf8mb4 in an index of MySQL.
const INDEXED_CHARACTERS_MAX: usize = 768;

pub fn too_narrow<'a>(
    settings: &Settings,
    plan: &'a Plan,
    event: &Event<'_>,
    buffer: &mut String,
) -> Option<&'a Target> {
    plan.targets.iter().find(|target| wider_for(settings, target, &target.column, event, buffer).is_some())
}

/// The type that `column` needs for the event's value, if its own is too narrow.
pub fn wider_for(
    settings: &Settings,
    target: &Target,
    column: &Column,
    event: &Event<'_>,
    buffer: &mut String,
) -> Option<String> {
    let has_limit = matches!(
        column.kind,
        Kind::Integer { .. }
            | Kind::Decimal(Some(_))
            | Kind::Text(Some(_))
            | Kind::LongText(_)
            | Kind::Binary(Some(_))
    );
    if !has_limit || settings.dialect == Dialect::Sqlite {
        return None;
    }
    let value = target.field.value(event);
    let literal = settings.renderer().literal(&value, &target.field.form, &column.kind, buffer).ok()?;
    // Nearly all values end here, before `wider` reads the column's type again.
    if target.capacity.fit(&literal) == Fit::Exact {
        return None;
    }
    wider(settings.dialect, column, &literal)
}

pub fn wider(dialect: Dialect, column: &Column, literal: &Literal<'_>) -> Option<String> {
    if Capacity::of(dialect, column).fit(literal) == Fit::Exact {
        return None;
    }
    let wider = match (&column.kind, literal) {
        (Kind::Integer { is_unsigned: false, .. }, Literal::Integer(_)) => "bigint".to_owned(),
        // `unsigned` also forbids negative numbers, and that rule stays.
        (Kind::Integer { .. }, Literal::Integer(0..)) => "bigint unsigned".to_owned(),
        (Kind::Decimal(_), Literal::Float32(_) | Literal::Float64(_)) if !column.is_managed => return None,
        (&Kind::Decimal(Some(size)), _) => decimal(dialect, size, digits_of(&plain_number(literal)?))?,
        (Kind::Text(_), Literal::Text(text)) => match text.chars().count() {
            _ if dialect == Dialect::Postgres => "text".to_owned(),
            count @ ..=INDEXED_CHARACTERS_MAX => {
                format!("varchar({})", count.next_power_of_two().min(INDEXED_CHARACTERS_MAX))
            }
            _ => "longtext".to_owned(),
        },
        (Kind::LongText(_), Literal::Text(_)) => "longtext".to_owned(),
        (&Kind::Binary(Some(most)), Literal::Bytes(bytes)) if bytes.len() > most => match bytes.len() {
            count @ ..=2048 => format!("varbinary({})", count.next_power_of_two()),
            _ => "longblob".to_owned(),
        },
        _ => return None,
    };
    // A domain, an oid and a year have rules of their own.
    let is_plain =
        Kind::parse(dialect, &column.type_name) == column.kind && !column.type_name.starts_with(['o', 'y']);
    is_plain.then_some(wider)
}

fn decimal(
    dialect: Dialect,
    (precision, scale): (i32, i32),
    (whole, fraction): (i32, i32),
) -> Option<String> {
    let (precision_max, scale_max) = if dialect == Dialect::Postgres { (1000, 1000) } else { (65, 30) };
    let wider_scale = fraction.min(scale_max).max(scale);
    // Sinks create MySQL's decimals with all 65 digits, so a greater scale must take unused ones from before the point.
    // The server refuses that if a row uses them.
    let kept = if precision == precision_max { precision - wider_scale } else { precision - scale };
    let wider_precision = whole.max(kept) + wider_scale;
    let is_wider = (wider_precision, wider_scale) != (precision, scale);
    (is_wider && wider_precision <= precision_max)
        .then(|| format!("decimal({wider_precision},{wider_scale})"))
}
