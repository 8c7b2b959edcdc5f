//! A deserializer that gives NaN or infinity where a type asks for a float and the value has such a name, and that
//! refuses to turn a finite number into an infinite `f32`.

use serde::de::value::{MapAccessDeserializer, SeqDeserializer};
use serde::de::{DeserializeOwned, DeserializeSeed, Error as _, IntoDeserializer, MapAccess, Visitor};
use serde::{Deserializer, forward_to_deserialize_any};
use serde_json::{Error, Value};

use crate::{INFINITY, NAN, NEG_INFINITY};

const TOO_LARGE: &str = "is too large for an f32";

/// Like `serde_json::from_value`. A type that takes any value, such as `Value` or an untagged enum, gets the names.
pub fn from_value<T: DeserializeOwned>(value: Value) -> Result<T, Error> {
    if !has_scalar(&value, |scalar| named_number(scalar).is_some() || overflows_f32(scalar)) {
        return serde_json::from_value(value);
    }
    // serde_json would accept such a number, so it cannot have the first try.
    if has_scalar(&value, overflows_f32)
        && let Err(error) = T::deserialize(Reader(value.clone()))
        && error.to_string().contains(TOO_LARGE)
    {
        return Err(error);
    }
    // The names may be mere strings, and only serde_json can read its own types, such as `RawValue`.
    T::deserialize(&value).or_else(|_| T::deserialize(Reader(value)))
}

fn named_number(value: &Value) -> Option<f64> {
    match value.as_str()? {
        NAN => Some(f64::NAN),
        INFINITY => Some(f64::INFINITY),
        NEG_INFINITY => Some(f64::NEG_INFINITY),
        _ => None,
    }
}

fn overflows_f32(value: &Value) -> bool {
    value.as_f64().is_some_and(|number| (number as f32).is_infinite())
}

fn has_scalar(value: &Value, matches: impl Fn(&Value) -> bool + Copy) -> bool {
    match value {
        Value::Array(items) => items.iter().any(|item| has_scalar(item, matches)),
        Value::Object(members) => members.values().any(|member| has_scalar(member, matches)),
        _ => matches(value),
    }
}

struct Reader(Value);

impl<'de> Deserializer<'de> for Reader {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.0 {
            Value::Array(items) => {
                SeqDeserializer::new(items.into_iter().map(Reader)).deserialize_any(visitor)
            }
            Value::Object(members) => {
                visitor.visit_map(Members { rest: members.into_iter(), value: Value::Null })
            }
            scalar => scalar.deserialize_any(visitor),
        }
    }

    fn deserialize_f32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if overflows_f32(&self.0) {
            return Err(Error::custom(format_args!("{} {TOO_LARGE}", self.0)));
        }
        self.deserialize_f64(visitor)
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match named_number(&self.0) {
            Some(number) => visitor.visit_f64(number),
            None => self.0.deserialize_f64(visitor),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.0.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self.0 {
            Value::Object(members) if members.len() == 1 => {
                let members = Members { rest: members.into_iter(), value: Value::Null };
                visitor.visit_enum(MapAccessDeserializer::new(members))
            }
            other => other.deserialize_enum(name, variants, visitor),
        }
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 char str string bytes byte_buf
        unit unit_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

impl IntoDeserializer<'_, Error> for Reader {
    type Deserializer = Reader;

    fn into_deserializer(self) -> Reader {
        self
    }
}

struct Members {
    rest: serde_json::map::IntoIter,
    /// That of the key that was read last.
    value: Value,
}

impl<'de> MapAccess<'de> for Members {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        let Some((key, value)) = self.rest.next() else { return Ok(None) };
        self.value = value;
        // serde_json reads a key such as "7" as a number, but only from an object.
        Value::from_iter([(key, Value::Null)]).deserialize_map(FirstKey(seed)).map(Some)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        seed.deserialize(Reader(self.value.take()))
    }
}

struct FirstKey<K>(K);

impl<'de, K: DeserializeSeed<'de>> Visitor<'de> for FirstKey<K> {
    type Value = K::Value;

    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<K::Value, A::Error> {
        members.next_key_seed(self.0)?.ok_or_else(|| A::Error::custom("the object is empty"))
    }
}
