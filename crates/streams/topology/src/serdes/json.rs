//! JSON, for all types that implement serde's traits.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use json_floats::NonFinite;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{Data, Destination, Origin, Serde, SerdeOf};
use crate::{BoxError, Item, Outcome};

/// Writes values as compact JSON. NaN and infinity are errors, because JSON has no such numbers.
///
/// Streams turns on the feature `preserve_order` of `serde_json` for the whole program, so the fields of a `Value` keep
/// their order. Two keys with the same fields in another order are different keys.
pub fn json<T: Serialize + DeserializeOwned>() -> SerdeOf<T> {
    Arc::new(JsonSerde)
}

struct JsonSerde;

impl<T: Serialize + DeserializeOwned> Serde<T> for JsonSerde {
    fn serialize(&self, _: &mut Destination, value: &T, out: &mut Vec<u8>) -> Outcome {
        Ok(serde_json::to_writer(out, &NonFinite::Refused.apply(value))?)
    }

    fn deserialize(&self, _: &Origin, bytes: &[u8]) -> Result<T, BoxError> {
        Ok(serde_json::from_slice(bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes))?)
    }
}

/// Makes JSON the default serde of your types: `json_data!(Order, Customer);`.
#[macro_export]
macro_rules! json_data {
    ($($type:ty),+ $(,)?) => {$(
        impl $crate::Data for $type {
            fn serde() -> $crate::SerdeOf<Self> {
                $crate::serdes::json()
            }
        }
    )+};
}

json_data!(serde_json::Value);

/// Gives JSON as the default serde to a type of another crate, such as `Json<Vec<String>>`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Json<T>(pub T);

impl<T: Item + Serialize + DeserializeOwned> Data for Json<T> {
    fn serde() -> SerdeOf<Json<T>> {
        json()
    }
}

impl<T> Deref for Json<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> DerefMut for Json<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn copy(number: f64) -> Result<Option<f64>, BoxError> {
        let serde = json();
        let mut bytes = Vec::new();
        let to = &mut Destination { topic: "t", is_key: false, headers: &mut Vec::new() };
        serde.serialize(to, &Some(number), &mut bytes)?;
        serde.deserialize(&Origin { topic: "t", is_key: false, headers: &[] }, &bytes)
    }

    #[test]
    fn a_float_arrives_exactly_or_fails() {
        for divisor in 1..=1000 {
            let number = 370.0 / f64::from(divisor);
            assert_eq!(copy(number).unwrap(), Some(number));
        }
        for number in [f64::NAN, f64::INFINITY, f64::NEG_INFINITY] {
            assert!(copy(number).unwrap_err().to_string().contains("JSON has no"));
        }
    }
}
