//! Makes one value, as a plan says.

use std::ops::Range;

use connect_api::{Bytes, Decimal, Logical, Map, Schema, Struct, Type, Value};
use platform::Random;

use super::pattern::Pattern;

#[derive(Clone)]
pub enum Maker {
    /// One of at least one value.
    Options(Vec<Value>),
    /// One of at least one maker.
    Union(Vec<Maker>),
    /// True with this probability.
    Odds(f64),
    /// True and false in turn, starting with this one.
    Alternating(bool),
    Number(Schema, Number),
    Bytes(Range<u64>),
    Text(Pattern),
    /// The text of a value, between a prefix and a suffix.
    Framed(String, Box<Maker>, String),
    Array(Range<u64>, Box<Maker>),
    Map(Range<u64>, Box<[Maker; 2]>),
    Struct(Schema, Vec<Maker>),
}

#[derive(Clone)]
pub enum Number {
    Integers(Range<i128>),
    Floats(Range<f64>),
    /// Goes from `start + first` by `step`, and wraps round to `start` after `span`. All three have the same sign.
    Counting {
        start: i128,
        first: i128,
        step: i128,
        span: i128,
    },
    CountingFloats {
        start: f64,
        first: f64,
        step: f64,
        span: f64,
    },
}

impl Maker {
    /// `iteration` is the number of the record.
    pub fn make(&self, iteration: i64, random: &mut Random) -> Value {
        match self {
            Maker::Options(values) => pick(values, random).clone(),
            Maker::Union(makers) => pick(makers, random).make(iteration, random),
            Maker::Odds(odds) => (fraction(random) < *odds).into(),
            Maker::Alternating(start) => (*start == (iteration % 2 == 0)).into(),
            Maker::Number(schema, number) => number.make(schema, iteration, random),
            Maker::Bytes(size) => {
                Bytes::from_iter((0..draw(size, random)).map(|_| random.next_u64() as u8)).into()
            }
            Maker::Text(pattern) => pattern.make(random).into(),
            Maker::Framed(prefix, text, suffix) => {
                format!("{prefix}{}{suffix}", text.make(iteration, random)).into()
            }
            Maker::Array(size, item) => {
                Value::Array((0..draw(size, random)).map(|_| item.make(iteration, random)).collect())
            }
            Maker::Map(size, entry) => {
                let (size, [key, value]) = (draw(size, random), &**entry);
                Map::from_iter(
                    (0..size).map(|_| (key.make(iteration, random), value.make(iteration, random))),
                )
                .into()
            }
            Maker::Struct(schema, fields) => {
                let values = fields.iter().map(|field| field.make(iteration, random));
                Struct::from_values(schema.clone(), values.collect()).into()
            }
        }
    }
}

impl Number {
    fn make(&self, schema: &Schema, iteration: i64, random: &mut Random) -> Value {
        match *self {
            Number::Integers(Range { start, end }) => {
                let above = (u128::from(random.next_u64()) * (end - start) as u128) >> 64;
                integer(schema, (start + above as i128) as i64)
            }
            Number::Floats(Range { start, end }) => {
                let part = fraction(random);
                float(schema, start * (1.0 - part) + end * part)
            }
            Number::Counting { start, first, step, span } => {
                integer(schema, (start + (first + step * i128::from(iteration)) % span) as i64)
            }
            Number::CountingFloats { start, first, step, span } => {
                float(schema, start + (first + step * iteration as f64) % span)
            }
        }
    }
}

/// The value of an integer that fits the schema.
pub fn integer(schema: &Schema, number: i64) -> Value {
    match (schema.logical(), schema.kind()) {
        (Some(Logical::Date), _) => Value::Date(number as i32),
        (Some(Logical::Time), _) => Value::Time(number as i32),
        (Some(Logical::Timestamp), _) => Value::Timestamp(number),
        (_, Type::Int32) => Value::Int32(number as i32),
        _ => Value::Int64(number),
    }
}

pub fn float(schema: &Schema, number: f64) -> Value {
    match (schema.kind(), schema.scale()) {
        (Type::Float32, _) => Value::Float32(number as f32),
        (Type::Bytes, Ok(scale)) => {
            Decimal::new((number * 10f64.powi(scale)).round() as i128, scale).ok().into()
        }
        _ => Value::Float64(number),
    }
}

pub fn pick<'a, T>(items: &'a [T], random: &mut Random) -> &'a T {
    &items[random.below(items.len() as u64) as usize]
}

pub fn draw(range: &Range<u64>, random: &mut Random) -> u64 {
    range.start + random.below(range.end - range.start)
}

/// A number from 0 up to, but without, 1.
fn fraction(random: &mut Random) -> f64 {
    (random.next_u64() >> 11) as f64 / (1u64 << 53) as f64
}
