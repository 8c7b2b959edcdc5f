//! The messages that stand for a decimal, a date, a time or money: between their readable form and Protobuf's JSON
//! mapping. That mapping already has texts for `Timestamp` and `Duration`, and bare values for the wrappers.

use base64::prelude::{BASE64_STANDARD, Engine};
use bigdecimal::num_bigint::BigInt;
use jiff::civil;
use prost_reflect::{FieldDescriptor, Kind, MapKey, MessageDescriptor};
use serde_json::{Value, json};

use crate::excerpt;
use crate::readable::decimal::{self, Shape};
use crate::readable::time::{DAYS, Meaning, NANOS, Time};
use crate::readable::{Rounded, expected};

const DATE: Time = Time { meaning: Meaning::Date, unit_nanos: DAYS };
const TIME_OF_DAY: Time = Time { meaning: Meaning::TimeOfDay, unit_nanos: NANOS };
const BILLION: i64 = 1_000_000_000;

#[derive(Clone, Copy)]
pub(super) enum Logical {
    Decimal(Shape),
    /// Debezium's message of `scale` and `value`.
    VariableScaleDecimal,
    DecimalText,
    Date,
    TimeOfDay,
    Money,
}

/// Replaces each value of a logical type in the JSON of a message.
pub(super) fn convert(
    value: &mut Value,
    message: &MessageDescriptor,
    field: Option<&FieldDescriptor>,
    change: &impl Fn(Logical, &Value) -> Result<Option<Value>, String>,
) -> Result<(), String> {
    if let Some(logical) = Logical::of(message, field) {
        let place = || field.map_or(message.full_name(), FieldDescriptor::full_name);
        if let Some(other) = change(logical, value).map_err(|why| format!("in {}: {why}", place()))? {
            *value = other;
        }
        return Ok(());
    }
    let Some(members) = value.as_object_mut() else { return Ok(()) };
    let message = match message.full_name() {
        "google.protobuf.Any" => {
            let name = members.get("@type").and_then(Value::as_str).and_then(|url| url.rsplit('/').next());
            name.and_then(|name| message.parent_pool().get_message_by_name(name))
        }
        _ => Some(message.clone()),
    };
    // The members of a `Struct` are not its fields.
    let Some(message) = message.filter(|message| message.package_name() != "google.protobuf") else {
        return Ok(());
    };
    for (name, member) in members {
        let field = message.get_field_by_name(name).or_else(|| message.get_field_by_json_name(name));
        let Some(field) = field else { continue };
        let Kind::Message(inner) = item_kind(&field) else { continue };
        let items: Vec<&mut Value> = match member {
            Value::Array(items) if field.is_list() => items.iter_mut().collect(),
            other if field.is_map() => {
                other.as_object_mut().into_iter().flat_map(|map| map.values_mut()).collect()
            }
            other => vec![other],
        };
        for item in items {
            convert(item, &inner, Some(&field), change)?;
        }
    }
    Ok(())
}

/// The type of a field, or of the values of a map.
pub(super) fn item_kind(field: &FieldDescriptor) -> Kind {
    match field.kind() {
        Kind::Message(entry) if field.is_map() => entry.map_entry_value_field().kind(),
        kind => kind,
    }
}

impl Logical {
    pub fn of(message: &MessageDescriptor, field: Option<&FieldDescriptor>) -> Option<Logical> {
        let has = |name, kind| message.get_field_by_name(name).is_some_and(|field| field.kind() == kind);
        Some(match message.full_name() {
            "confluent.type.Decimal" => Logical::Decimal(Shape {
                scale: field.and_then(|field| parameter(field, "scale")),
                precision: field.and_then(|field| parameter(field, "precision")),
            }),
            "google.type.Decimal" => Logical::DecimalText,
            "google.type.Date" => Logical::Date,
            "google.type.TimeOfDay" => Logical::TimeOfDay,
            "google.type.Money" => Logical::Money,
            _ if message.name() == "VariableScaleDecimal"
                && message.fields().len() == 2
                && has("scale", Kind::Int32)
                && has("value", Kind::Bytes) =>
            {
                Logical::VariableScaleDecimal
            }
            _ => return None,
        })
    }

    /// `None` for a message that has no text, like a date without a year.
    pub fn show(self, plain: &Value) -> Option<String> {
        let number = |name: &str| plain.get(name)?.as_i64();
        let small = |name| i8::try_from(number(name)?).ok();
        match self {
            Logical::Decimal(_) | Logical::VariableScaleDecimal => {
                let unscaled = BASE64_STANDARD.decode(plain.get("value")?.as_str()?).ok()?;
                decimal::show(&unscaled, number("scale")?.try_into().ok()?).ok()
            }
            Logical::DecimalText => {
                let text = plain.get("value")?.as_str()?;
                decimal::parse(text).map(|_| text.to_owned())
            }
            Logical::Date => {
                let year = i16::try_from(number("year")?).ok().filter(|year| *year > 0)?;
                Some(civil::Date::new(year, small("month")?, small("day")?).ok()?.to_string())
            }
            Logical::TimeOfDay => {
                let nanos = number("nanos")?.try_into().ok()?;
                Some(
                    civil::Time::new(small("hours")?, small("minutes")?, small("seconds")?, nanos)
                        .ok()?
                        .to_string(),
                )
            }
            Logical::Money => {
                show_money(plain.get("currency_code")?.as_str()?, number("units")?, number("nanos")?)
            }
        }
    }

    /// `None` for the plain form, which stays as it is.
    pub fn read(self, value: &Value, rounded: &Rounded) -> Result<Option<Value>, String> {
        if value.is_object() || value.is_null() {
            return Ok(None);
        }
        let count = |time: Time| time.read(value.as_str().ok_or_else(|| expected(&time.wanted(), value))?);
        Ok(Some(match self {
            Logical::Decimal(shape) => {
                let decimal = shape.read(value, rounded)?;
                let unscaled = BASE64_STANDARD.encode(decimal.unscaled);
                json!({ "value": unscaled, "precision": decimal.digits, "scale": decimal.scale })
            }
            Logical::VariableScaleDecimal => {
                let decimal = Shape::default().read(value, rounded)?;
                json!({ "value": BASE64_STANDARD.encode(decimal.unscaled), "scale": decimal.scale })
            }
            Logical::DecimalText => json!({ "value": decimal::text_of(value, rounded)? }),
            Logical::Date => {
                let date = DATE.show(count(DATE)?).and_then(|text| text.parse::<civil::Date>().ok());
                let date =
                    date.filter(|date| date.year() > 0).ok_or_else(|| expected(&DATE.wanted(), value))?;
                json!({ "year": date.year(), "month": date.month(), "day": date.day() })
            }
            Logical::TimeOfDay => {
                let nanos = count(TIME_OF_DAY)?;
                let seconds = nanos / BILLION;
                json!({
                    "hours": seconds / 3600,
                    "minutes": seconds / 60 % 60,
                    "seconds": seconds % 60,
                    "nanos": nanos % BILLION,
                })
            }
            Logical::Money => read_money(value)?,
        }))
    }

    pub fn example(self) -> Value {
        match self {
            Logical::Decimal(shape) => shape.example(),
            Logical::VariableScaleDecimal | Logical::DecimalText => Shape::default().example(),
            Logical::Date => DATE.example().into(),
            Logical::TimeOfDay => TIME_OF_DAY.example().into(),
            Logical::Money => "0.00 EUR".into(),
        }
    }
}

/// A parameter in Confluent's option of a field.
fn parameter<T: std::str::FromStr>(field: &FieldDescriptor, name: &str) -> Option<T> {
    let options = field.options();
    let (_, meta) = options.extensions().find(|(option, _)| option.full_name() == "confluent.field_meta")?;
    let parameters = meta.as_message()?.get_field_by_name("params")?;
    parameters.as_map()?.get(&MapKey::String(name.to_owned()))?.as_str()?.parse().ok()
}

fn is_currency(code: &str) -> bool {
    code.len() == 3 && code.bytes().all(|letter| letter.is_ascii_uppercase())
}

fn show_money(currency: &str, units: i64, nanos: i64) -> Option<String> {
    if !is_currency(currency) || nanos.unsigned_abs() >= BILLION as u64 || units.signum() * nanos.signum() < 0
    {
        return None;
    }
    let sign = if units < 0 || nanos < 0 { "-" } else { "" };
    let fraction = format!("{:09}", nanos.unsigned_abs());
    Some(format!("{sign}{}.{:0<2} {currency}", units.unsigned_abs(), fraction.trim_end_matches('0')))
}

fn read_money(value: &Value) -> Result<Value, String> {
    let parts = value.as_str().and_then(|text| text.split_once(' ')).filter(|(_, code)| is_currency(code));
    let (amount, currency) = parts.ok_or_else(|| expected("money like \"12.50 EUR\"", value))?;
    let decimal = Shape { scale: Some(9), precision: None }.read(&amount.into(), &Rounded::default())?;
    let nanos = BigInt::from_signed_bytes_be(&decimal.unscaled);
    let units = i64::try_from(&nanos / BILLION).map_err(|_| format!("{} is too large", excerpt(amount)))?;
    let nanos = i64::try_from(nanos % BILLION).unwrap_or_default();
    Ok(json!({ "currency_code": currency, "units": units, "nanos": nanos }))
}
