//! Finds a column that a value does not fit, and the type that holds both its old values and the new one.
//!
//! Floats and fractions of a second are never widened: old values would look different, and the rounding is usually meant.

use super::event::Event;
use super::plan::{Plan, Target};
use super::render::Renderer;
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
    let (renderer, value) =
        (Renderer { dialect: settings.dialect, calendar: &settings.calendar }, target.field.value(event));
    let literal = renderer.literal(&value, &target.field.form, &column.kind, buffer).ok()?;
    wider(settings.dialect, column, &literal)
}

pub fn wider(dialect: Dialect, column: &Column, literal: &Literal<'_>) -> Option<String> {
    let is_postgres = dialect == Dialect::Postgres;
    let wider = match (&column.kind, literal) {
        (&Kind::Integer { bits, is_unsigned }, &Literal::Integer(number)) => {
            integer(bits, is_unsigned, number)?
        }
        (&Kind::Decimal(Some(size)), Literal::Decimal(digits)) => decimal(dialect, size, digits_of(digits))?,
        (&Kind::Decimal(Some(size)), Literal::Integer(number)) => decimal(
            dialect,
            size,
            (number.unsigned_abs().checked_ilog10().map_or(0, |log| log as i32 + 1), 0),
        )?,
        (&Kind::Text(Some(most)), Literal::Text(text))
            if text.len() > most && text.chars().count() > most =>
        {
            match text.chars().count() {
                _ if is_postgres => "text".to_owned(),
                count @ ..=INDEXED_CHARACTERS_MAX => {
                    format!("varchar({})", count.next_power_of_two().min(INDEXED_CHARACTERS_MAX))
                }
                _ => "longtext".to_owned(),
            }
        }
        (&Kind::LongText(most), Literal::Text(text)) if text.len() > most => "longtext".to_owned(),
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

fn integer(bits: u32, is_unsigned: bool, number: i64) -> Option<String> {
    let half = 1i128 << (bits - 1);
    let (least, end) = if is_unsigned { (0, 2 * half) } else { (-half, half) };
    let fits = (least..end).contains(&number.into());
    // `unsigned` also forbids negative numbers, and that rule stays.
    (!fits && (number >= 0 || !is_unsigned))
        .then(|| if is_unsigned { "bigint unsigned" } else { "bigint" }.to_owned())
}

/// The digits that a number needs before and after the point.
fn digits_of(number: &str) -> (i32, i32) {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    (whole.trim_start_matches(['-', '0']).len() as i32, fraction.trim_end_matches('0').len() as i32)
}

fn decimal(
    dialect: Dialect,
    (precision, scale): (i32, i32),
    (whole, fraction): (i32, i32),
) -> Option<String> {
    let (precision_max, scale_max) = if dialect == Dialect::Postgres { (1000, 1000) } else { (65, 30) };
    if whole <= precision - scale && fraction <= scale.max(0) {
        return None;
    }
    let (whole, wider_scale) = (whole.max(precision - scale), fraction.min(scale_max).max(scale));
    let wider_precision = whole + wider_scale;
    let is_wider = (wider_precision, wider_scale) != (precision, scale);
    (is_wider && wider_precision <= precision_max)
        .then(|| format!("decimal({wider_precision},{wider_scale})"))
}
