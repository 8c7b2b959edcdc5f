//! Numbers, text and bytes. Numbers are big-endian.

use std::sync::Arc;

use super::{Data, Destination, Origin, Serde, SerdeOf};
use crate::{BoxError, Bytes, Outcome};

struct Plain;

macro_rules! data {
    ($($type:ty),*) => {$(
        impl Data for $type {
            fn serde() -> SerdeOf<$type> {
                Arc::new(Plain)
            }
        }
    )*};
}

data!(String, Vec<u8>, Bytes, bool, ());

macro_rules! numbers {
    ($($type:ty),*) => {$(
        impl Serde<$type> for Plain {
            fn serialize(&self, _: &mut Destination, value: &$type, out: &mut Vec<u8>) -> Outcome {
                out.extend_from_slice(&value.to_be_bytes());
                Ok(())
            }

            fn deserialize(&self, _: &Origin, bytes: &[u8]) -> Result<$type, BoxError> {
                let wrong = |_| wrong_length(stringify!($type), size_of::<$type>(), bytes.len());
                bytes.try_into().map(<$type>::from_be_bytes).map_err(wrong)
            }
        }

        data!($type);
    )*};
}

numbers!(i16, i32, i64, u16, u32, u64, f32, f64);

fn wrong_length(name: &str, expected: usize, found: usize) -> BoxError {
    format!("{name} takes {expected} bytes, not {found}; read a number that was written as text with String")
        .into()
}

impl Serde<String> for Plain {
    fn serialize(&self, _: &mut Destination, value: &String, out: &mut Vec<u8>) -> Outcome {
        out.extend_from_slice(value.as_bytes());
        Ok(())
    }

    /// Java replaces invalid bytes with U+FFFD, which merges different keys.
    fn deserialize(&self, _: &Origin, bytes: &[u8]) -> Result<String, BoxError> {
        let text = str::from_utf8(bytes).map_err(|error| {
            format!("the bytes are not UTF-8 text ({error}); read them as Bytes, or with the serde that wrote them")
        })?;
        Ok(text.to_owned())
    }
}

impl Serde<Vec<u8>> for Plain {
    fn serialize(&self, _: &mut Destination, value: &Vec<u8>, out: &mut Vec<u8>) -> Outcome {
        out.extend_from_slice(value);
        Ok(())
    }

    fn deserialize(&self, _: &Origin, bytes: &[u8]) -> Result<Vec<u8>, BoxError> {
        Ok(bytes.to_vec())
    }
}

impl Serde<Bytes> for Plain {
    fn serialize(&self, _: &mut Destination, value: &Bytes, out: &mut Vec<u8>) -> Outcome {
        out.extend_from_slice(value);
        Ok(())
    }

    fn deserialize(&self, _: &Origin, bytes: &[u8]) -> Result<Bytes, BoxError> {
        Ok(Bytes::copy_from_slice(bytes))
    }
}

impl Serde<bool> for Plain {
    fn serialize(&self, _: &mut Destination, value: &bool, out: &mut Vec<u8>) -> Outcome {
        out.push(u8::from(*value));
        Ok(())
    }

    fn deserialize(&self, _: &Origin, bytes: &[u8]) -> Result<bool, BoxError> {
        match bytes {
            [0] => Ok(false),
            [1] => Ok(true),
            _ => Err("bool takes one byte, 0 or 1".into()),
        }
    }
}

/// The JVM's `Void`: always null.
impl Serde<()> for Plain {
    fn serialize(&self, _: &mut Destination, _: &(), _: &mut Vec<u8>) -> Outcome {
        Ok(())
    }

    fn deserialize(&self, _: &Origin, bytes: &[u8]) -> Result<(), BoxError> {
        Err(format!("() stands for null, but there are {} bytes; read them as Bytes", bytes.len()).into())
    }

    fn null(&self) -> Option<()> {
        Some(())
    }

    fn is_null(&self, _: &()) -> bool {
        true
    }
}
