//! Finds numbers that have lost digits, by comparing a JSON text with a decoded value.

use serde_json::value::RawValue;
use serde_json::{Map, Number, Value};

use crate::json_text::members;

/// A `float` keeps this many significant digits of any number.
const FLOAT_DIGITS: usize = 6;
/// Below this, a whole part changes only by a small carry, as from 0.99999999 to 1.
const FLOAT_WHOLE_MAX: f64 = 1_000_000.0;

/// A number as its significant digits, and the place of the decimal point among them.
#[derive(Default, PartialEq)]
struct Digits {
    digits: String,
    point: i64,
}

impl Digits {
    fn of(literal: &str) -> Digits {
        let literal = literal.trim_start_matches(['-', '+']);
        let (mantissa, exponent) = literal.split_once(['e', 'E']).unwrap_or((literal, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = format!("{whole}{fraction}");
        let digits = all.trim_start_matches('0');
        if digits.is_empty() {
            return Digits::default();
        }
        let exponent = i64::from(exponent.parse().unwrap_or(i32::MIN));
        let point = digits.len() as i64 - fraction.len() as i64 + exponent;
        Digits { digits: digits.trim_end_matches('0').to_owned(), point }
    }

    fn whole_part(&self) -> &str {
        let length = self.point.clamp(0, self.digits.len() as i64) as usize;
        self.digits[..length].trim_end_matches('0')
    }
}

/// False if no type rounds any number of this text. Most records need no further check.
pub fn may_round(json: &str) -> bool {
    let is_long = |run: &[u8]| run.len() > FLOAT_DIGITS;
    let has_exponent = |pair: &[u8]| matches!(pair, [b'0'..=b'9', b'e' | b'E']);
    let bytes = json.as_bytes();
    bytes.split(|byte| !matches!(byte, b'0'..=b'9' | b'.')).any(is_long) || bytes.windows(2).any(has_exponent)
}

/// Whether the stored number, printed with as many digits as the literal has, is another number.
pub fn is_rounded(literal: &str, stored: &Number) -> bool {
    let given = Digits::of(literal);
    if given == Digits::of(&stored.to_string()) {
        return false;
    }
    let double = stored.as_f64().unwrap_or_default();
    let places = given.digits.len().clamp(1, 1000) - 1;
    let prints_as_given = |number: f64| given == Digits::of(&format!("{number:.places$e}"));
    // A decoder may give the shortest text of a `float` instead of its exact value.
    !(stored.is_f64() && (prints_as_given(double) || prints_as_given(f64::from(double as f32))))
}

/// Whether rounding has changed more than the fraction, as with an id in a `double`.
pub fn changes_whole_part(literal: &str, stored: &Number) -> bool {
    stored.as_f64().is_some_and(|double| double.abs() >= FLOAT_WHOLE_MAX)
        && Digits::of(literal).whole_part() != Digits::of(&stored.to_string()).whole_part()
}

/// Whether the literal is what jq or JavaScript prints for an integer that a `double` cannot hold.
pub fn has_passed_through_double(literal: &str, original: &Number) -> bool {
    let given = Digits::of(literal);
    !original.is_f64()
        && given != Digits::of(&original.to_string())
        && given == Digits::of(&format!("{:e}", original.as_f64().unwrap_or_default()))
}

/// The first number of `json` that meets a condition together with the number at the same place in `decoded`.
pub fn find<'a>(
    json: &'a str,
    decoded: &'a Value,
    condition: fn(&str, &Number) -> bool,
) -> Option<(&'a str, &'a Number)> {
    let json = json.trim();
    match (json.as_bytes().first()?, decoded) {
        (b'[', Value::Array(items)) => {
            let given: Vec<&RawValue> = serde_json::from_str(json).ok()?;
            given.into_iter().zip(items).find_map(|(given, item)| find(given.get(), item, condition))
        }
        (b'{', _) => {
            let given = members(json.as_bytes())?;
            // Avro's `{"type": value}` is decoded to the bare value.
            let bare = (given.len() == 1).then_some(decoded);
            given.into_iter().find_map(|(name, value)| {
                let counterpart = decoded.as_object().and_then(|fields| field(fields, &name));
                find(value.get(), counterpart.or(bare)?, condition)
            })
        }
        (_, Value::Number(number)) => {
            // Protobuf also takes numbers in quotes.
            let literal = json.trim_matches('"');
            (literal.parse::<Number>().is_ok() && condition(literal, number)).then_some((literal, number))
        }
        _ => None,
    }
}

/// Protobuf takes `unitPrice` for `unit_price`.
fn field<'a>(fields: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    fields.get(name).or_else(|| {
        let mut snake_case = String::new();
        for letter in name.chars() {
            if letter.is_ascii_uppercase() {
                snake_case.push('_');
            }
            snake_case.push(letter.to_ascii_lowercase());
        }
        fields.get(&snake_case)
    })
}
