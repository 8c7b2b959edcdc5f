//! Numbers and booleans that a request may write in quotes, such as `"partition": "0"`. Confluent's services read them
//! with Jackson, which takes both forms, so their clients send both.

use std::fmt;
use std::marker::PhantomData;

use serde::de::value::{BoolDeserializer, I64Deserializer, U64Deserializer};
use serde::de::{DeserializeOwned, Error, Unexpected, Visitor};
use serde::{Deserialize, Deserializer};

/// An integer or a boolean, with or without quotes.
pub struct Quoted<T>(pub T);

/// For `deserialize_with` on a required field.
pub fn required<'de, D: Deserializer<'de>, T: DeserializeOwned>(json: D) -> Result<T, D::Error> {
    Ok(Quoted::deserialize(json)?.0)
}

/// For `deserialize_with` on an `Option`. The field also needs `default`.
pub fn optional<'de, D: Deserializer<'de>, T: DeserializeOwned>(json: D) -> Result<Option<T>, D::Error> {
    Ok(Option::<Quoted<T>>::deserialize(json)?.map(|value| value.0))
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Quoted<T> {
    fn deserialize<D: Deserializer<'de>>(json: D) -> Result<Quoted<T>, D::Error> {
        json.deserialize_any(Scalar(PhantomData)).map(Quoted)
    }
}

/// Passes the value on to `T`, which checks its kind and its range.
struct Scalar<T>(PhantomData<T>);

impl<T: DeserializeOwned> Visitor<'_> for Scalar<T> {
    type Value = T;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(std::any::type_name::<T>())
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<T, E> {
        T::deserialize(BoolDeserializer::new(value))
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<T, E> {
        T::deserialize(I64Deserializer::new(value))
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<T, E> {
        T::deserialize(U64Deserializer::new(value))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<T, E> {
        let text = text.trim();
        if let Ok(number) = text.parse() {
            self.visit_i64(number)
        } else if text.eq_ignore_ascii_case("true") || text.eq_ignore_ascii_case("false") {
            self.visit_bool(text.eq_ignore_ascii_case("true"))
        } else {
            Err(E::invalid_value(Unexpected::Str(&format!("{text:.40}")), &self))
        }
    }
}
