//! Guesses a value and its schema from text, with the results of `Values.parseString`.
//!
//! The text is a row of tokens: each of `: , { } [ ] "` that no backslash escapes, and the runs between them. As in
//! Kafka, whatever follows the first complete value is dropped, so `1,2` is the number 1.

use super::text::embedded;
use super::{convert, to_text};
use crate::java::{Civil, DAY_MS};
use crate::{Data, Decimal, Map, Schema, SchemaBuilder, Type, Value};

/// Deeper arrays and maps stay text.
const DEPTH_MAX: usize = 64;

/// The narrowest type that holds the text: null, a boolean, a number, a date, a time, a timestamp, an array or a map.
/// Anything else is a string.
pub fn parse(text: &str) -> Data {
    let mut tokens = Tokens(text);
    if let Some(literal) = tokens.literal().filter(|_| tokens.0.is_empty()) {
        return literal;
    }
    Tokens(text).value(0).unwrap_or_else(|| text.into())
}

/// Like [`parse`], but text that says more than its value, such as `00420` or `12:30`, stays a string. Another spelling
/// of the same value, such as `19.90`, gets its type.
pub fn parse_lossless(text: &str) -> Data {
    let guess = parse(text);
    let is_lossless = matches!(guess.value, Value::String(_)) || strip_value(text, &guess.value) == Some("");
    if is_lossless { guess } else { text.into() }
}

/// The rest of `text`, if it starts with a spelling of `value`.
fn strip_value<'a>(text: &'a str, value: &Value) -> Option<&'a str> {
    let skip_comma = |rest: &'a str| rest.strip_prefix(',').unwrap_or(rest);
    let text = trim(text);
    let rest = match value {
        Value::Array(items) => {
            let mut rest = text.strip_prefix('[')?;
            for item in items {
                rest = skip_comma(strip_value(rest, item)?);
            }
            trim(rest).strip_prefix(']')
        }
        Value::Map(map) => {
            let mut rest = text.strip_prefix('{')?;
            for (key, item) in map.iter() {
                rest = strip_value(rest, key)?.strip_prefix(':')?;
                rest = skip_comma(strip_value(rest, item)?);
            }
            trim(rest).strip_prefix('}')
        }
        Value::Null | Value::Boolean(_) | Value::String(_) => text.strip_prefix(&embedded(value)),
        Value::Date(_) | Value::Time(_) | Value::Timestamp(_) => strip_time(text, value),
        _ => strip_number(text, &to_text(value)),
    };
    rest.map(trim)
}

fn strip_time<'a>(text: &'a str, time: &Value) -> Option<&'a str> {
    let written = match time {
        // `to_text` leaves out the time at midnight.
        Value::Timestamp(millis) => {
            let civil = Civil::at(*millis);
            format!("{}T{}", civil.date_text(), civil.time_text())
        }
        _ => to_text(time),
    };
    let quote = if text.starts_with('"') { "\"" } else { "" };
    text.strip_prefix(quote)?.strip_prefix(&written)?.strip_prefix(quote)
}

fn strip_number<'a>(text: &'a str, number: &str) -> Option<&'a str> {
    let rest = text.trim_start_matches(|next| matches!(next, '0'..='9' | '.' | '-' | '+' | 'e' | 'E'));
    let word = &text[..text.len() - rest.len()];
    // A plus or a leading zero marks a phone number or a code.
    if matches!(word.trim_start_matches('-').as_bytes(), [b'+', ..] | [b'0', b'0'..=b'9', ..]) {
        return None;
    }
    let decimal = |text: &str| Some(text.parse::<Decimal>().ok()?.to_big());
    (word == number || decimal(word)? == decimal(number)?).then_some(rest)
}

/// The text that is still to be read.
#[derive(Clone, Copy)]
struct Tokens<'a>(&'a str);

impl<'a> Tokens<'a> {
    fn take(&mut self) -> &'a str {
        let mut escaped = false;
        let delimiter = self.0.bytes().position(|byte| {
            let is_delimiter = !escaped && b":,{}[]\"".contains(&byte);
            escaped = !escaped && byte == b'\\';
            is_delimiter
        });
        let token;
        (token, self.0) = self.0.split_at(delimiter.map_or(self.0.len(), |at| at.max(1)));
        token
    }

    /// Takes the next token if it is `expected`. A blank token before another is skipped in any case.
    fn accept(&mut self, expected: &str) -> bool {
        let mut ahead = *self;
        let mut token = trim(ahead.take());
        if token.is_empty() && !ahead.0.is_empty() {
            *self = ahead;
            token = ahead.take();
        }
        if token == expected {
            *self = ahead;
        }
        token == expected
    }

    fn literal(&mut self) -> Option<Data> {
        let mut ahead = *self;
        let data = match trim(ahead.take()) {
            "null" => Data::NULL,
            "true" => true.into(),
            "false" => false.into(),
            _ => return None,
        };
        *self = ahead;
        Some(data)
    }

    fn value(&mut self, depth: usize) -> Option<Data> {
        if self.accept("[") {
            return self.array(depth + 1);
        }
        if self.accept("{") {
            return self.map(depth + 1);
        }
        let token = trim(self.take());
        match token.bytes().next()? {
            b'0'..=b'9' => self.time_from(token).or_else(|| temporal(token)).or_else(|| number(token)),
            b'+' | b'-' => number(token),
            _ => None,
        }
    }

    /// A value inside an array or a map.
    fn item(&mut self, depth: usize) -> Option<Data> {
        if depth > DEPTH_MAX {
            return None;
        }
        if !self.accept("\"") {
            return self.literal().or_else(|| self.value(depth));
        }
        let mut text = String::new();
        while !self.0.is_empty() && !self.accept("\"") {
            text += self.take();
        }
        temporal(&text).or_else(|| Some(text.into()))
    }

    /// A time's two colons make five tokens of it.
    fn time_from(&mut self, first: &str) -> Option<Data> {
        let mut ahead = *self;
        let rest = [(); 4].map(|()| ahead.take());
        let data = rest
            .iter()
            .all(|token| !token.is_empty())
            .then(|| temporal(&(first.to_owned() + &rest.concat())))??;
        *self = ahead;
        Some(data)
    }

    fn array(&mut self, depth: usize) -> Option<Data> {
        let mut items = Vec::new();
        while !self.accept("]") {
            items.push(self.item(depth)?);
            let mut ahead = *self;
            (ahead.accept("]") || self.accept(",")).then_some(())?;
        }
        let schema = common_schema(&items);
        let items = aligned(items, schema.as_ref())?;
        Some(Data::new(SchemaBuilder::array(schema).build(), items))
    }

    fn map(&mut self, depth: usize) -> Option<Data> {
        let (mut keys, mut values) = (Vec::new(), Vec::new());
        while !self.accept("}") {
            keys.push(self.item(depth).filter(|key| !key.value.is_null())?);
            self.accept(":").then_some(())?;
            values.push(self.item(depth)?);
            self.accept(",");
        }
        let key_schema = common_schema(&keys);
        let value_schema = common_schema(&values).filter(|_| key_schema.is_some());
        let entries =
            aligned(keys, key_schema.as_ref())?.into_iter().zip(aligned(values, value_schema.as_ref())?);
        Some(Data::new(SchemaBuilder::map(key_schema, value_schema).build(), entries.collect::<Map>()))
    }
}

/// Like Java's `String.trim`.
fn trim(text: &str) -> &str {
    text.trim_matches(|character| character <= ' ')
}

/// The widest of the items' number types, or the last schema if all have one type.
fn common_schema(items: &[Data]) -> Option<Schema> {
    let rank = |schema: &Schema| Some(schema.kind() as usize).filter(|rank| *rank <= Type::Float64 as usize);
    let mut schemas = items.iter().filter_map(|item| item.schema.as_ref());
    let first = schemas.next()?;
    let wider =
        |common: &Schema, next: &Schema| Some(common.kind() != next.kind() && rank(common)? > rank(next)?);
    schemas.try_fold(first, |common, next| Some(if wider(common, next)? { common } else { next })).cloned()
}

fn aligned(items: Vec<Data>, schema: Option<&Schema>) -> Option<Vec<Value>> {
    let align = |Data { value, .. }| match schema {
        Some(schema) if schema.is_type_of(&value) => Some(value),
        Some(_) if value.as_millis().is_some() => None,
        Some(schema) => convert(&value, schema).ok(),
        None => Some(value),
    };
    items.into_iter().map(align).collect()
}

fn number(token: &str) -> Option<Data> {
    if let Ok(whole) = token.parse() {
        return Some(narrowest(whole));
    }
    let decimal: Decimal = token.parse().ok()?;
    let double = decimal.to_f64();
    // The size is tested first, because changing a great scale is slow.
    let may_be_whole = decimal.unscaled().bits() == 0 || (1.0..1e19).contains(&double.abs());
    let whole = may_be_whole.then(|| i64::try_from(decimal.with_scale(0).ok()?.unscaled()).ok()).flatten();
    Some(match whole {
        Some(whole) => narrowest(whole),
        None if decimal.scale() != 0 && decimal.to_f32().is_finite() => decimal.to_f32().into(),
        None if decimal.scale() != 0 && double.is_finite() => double.into(),
        None => Data::new(SchemaBuilder::decimal(decimal.scale()).build(), decimal),
    })
}

fn narrowest(whole: i64) -> Data {
    let narrow = i8::try_from(whole).map(Data::from).or_else(|_| i16::try_from(whole).map(Data::from));
    narrow.or_else(|_| i32::try_from(whole).map(Data::from)).unwrap_or_else(|_| whole.into())
}

/// A date, a time or a timestamp. The length chooses which; parts beyond their range carry over.
fn temporal(text: &str) -> Option<Data> {
    let text = text.replace("\\:", ":");
    let clock =
        |[hours, minutes, seconds, millis]: [i64; 4]| ((hours * 60 + minutes) * 60 + seconds) * 1000 + millis;
    let (schema, value) = match text.encode_utf16().count() {
        10 => {
            let [year, month, day] = numbers(&text, ["-", "-", ""])?;
            let days = Civil { year, month, day, millis: 0 }.epoch_ms()? / DAY_MS;
            (SchemaBuilder::date(), Value::Date(days.try_into().ok()?))
        }
        13 => (
            SchemaBuilder::time(),
            Value::Time(clock(numbers(&text, [":", ":", ".", "Z"])?).try_into().ok()?),
        ),
        24 => {
            let [year, month, day, time @ ..] = numbers(&text, ["-", "-", "T", ":", ":", ".", "Z"])?;
            (
                SchemaBuilder::timestamp(),
                Value::Timestamp(Civil { year, month, day, millis: clock(time) }.epoch_ms()?),
            )
        }
        _ => return None,
    };
    Some(Data::new(schema.build(), value))
}

/// The integers that stand before each of `ends`.
fn numbers<const N: usize>(mut text: &str, ends: [&str; N]) -> Option<[i64; N]> {
    let mut numbers = [0; N];
    for (number, end) in numbers.iter_mut().zip(ends) {
        text = text.trim_start_matches([' ', '\t']);
        let after =
            text.strip_prefix('-').unwrap_or(text).trim_start_matches(|digit: char| digit.is_ascii_digit());
        *number = text[..text.len() - after.len()].parse::<i32>().ok()?.into();
        text = after.strip_prefix(end)?;
    }
    Some(numbers)
}
