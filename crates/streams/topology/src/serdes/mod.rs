//! Serdes turn keys and values into bytes and back. Those of this module write the same bytes as the JVM's.

mod json;
mod primitives;
mod windows;

use std::sync::Arc;

pub use json::{Json, json};
pub use windows::{session, windowed};

use crate::{BoxError, Error, Header, Headers, Item, Outcome, Result, catch_panic};

/// Where bytes come from.
#[derive(Clone, Copy, Debug)]
pub struct Origin<'a> {
    /// The topic. For a store it is the changelog.
    pub topic: &'a str,
    /// Whether the bytes are a key.
    pub is_key: bool,
    /// The record's headers. The rows of a store have none.
    pub headers: &'a [Header],
}

/// Where bytes go.
#[derive(Debug)]
pub struct Destination<'a> {
    /// The topic. For a store it is the changelog.
    pub topic: &'a str,
    /// Whether the bytes are a key.
    pub is_key: bool,
    /// The record's headers, which the serde may change. A store does not keep them.
    pub headers: &'a mut Headers,
}

/// Turns values of a type into bytes and back. It never sees a null.
///
/// ```
/// # use std::time::Duration;
/// # use barnabas_streams_topology::*;
/// struct Decimal;
///
/// impl Serde<i64> for Decimal {
///     fn serialize(&self, _: &mut Destination, number: &i64, out: &mut Vec<u8>) -> Outcome {
///         out.extend(number.to_string().bytes());
///         Ok(())
///     }
///
///     fn deserialize(&self, _: &Origin, bytes: &[u8]) -> Result<i64, BoxError> {
///         Ok(str::from_utf8(bytes)?.parse()?)
///     }
/// }
/// # Ok::<(), BoxError>(())
/// ```
pub trait Serde<T>: Send + Sync + 'static {
    /// Appends the value's bytes to `out`.
    fn serialize(&self, to: &mut Destination, value: &T, out: &mut Vec<u8>) -> Outcome;

    /// Reads a value from all of the bytes.
    fn deserialize(&self, from: &Origin, bytes: &[u8]) -> Result<T, BoxError>;

    /// The value that stands for Kafka's null, if the type has one.
    fn null(&self) -> Option<T> {
        None
    }

    /// Whether the value is written as Kafka's null.
    fn is_null(&self, _value: &T) -> bool {
        false
    }

    /// How many of a key's first bytes choose its partition. A windowed key leaves out its window.
    fn partitioned_length(&self, length: usize) -> usize {
        length
    }
}

/// A serde that nodes and stores share.
pub type SerdeOf<T> = Arc<dyn Serde<T>>;

/// A type with a default serde.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no default serde",
    label = "this type goes into a topic or a store",
    note = "for JSON write `json_data!({Self});`, or implement `Data`, or pass a serde"
)]
pub trait Data: Item {
    /// The serde that is used where none is given.
    fn serde() -> SerdeOf<Self>;
}

/// Reads Kafka's null as the value `None`, and writes `None` as null.
pub fn nullable<T: Item>(inner: SerdeOf<T>) -> SerdeOf<Option<T>> {
    Arc::new(Nullable(inner))
}

struct Nullable<T>(SerdeOf<T>);

impl<T: Item> Serde<Option<T>> for Nullable<T> {
    fn serialize(&self, to: &mut Destination, value: &Option<T>, out: &mut Vec<u8>) -> Outcome {
        self.0.serialize(to, value.as_ref().ok_or("a null cannot be written here")?, out)
    }

    fn deserialize(&self, from: &Origin, bytes: &[u8]) -> Result<Option<T>, BoxError> {
        self.0.deserialize(from, bytes).map(Some)
    }

    fn null(&self) -> Option<Option<T>> {
        Some(None)
    }

    fn is_null(&self, value: &Option<T>) -> bool {
        value.as_ref().is_none_or(|value| self.0.is_null(value))
    }

    fn partitioned_length(&self, length: usize) -> usize {
        self.0.partitioned_length(length)
    }
}

impl<T: Data> Data for Option<T> {
    fn serde() -> SerdeOf<Option<T>> {
        nullable(T::serde())
    }
}

/// Replaces `out` with the value's bytes. Returns false for a null.
pub(crate) fn write<T: 'static>(
    serde: &dyn Serde<T>,
    to: &mut Destination,
    value: Option<&T>,
    out: &mut Vec<u8>,
) -> Result<bool> {
    out.clear();
    let Some(value) = value.filter(|value| !serde.is_null(value)) else { return Ok(false) };
    match catch_panic(|| serde.serialize(to, value, out)) {
        Ok(()) => Ok(true),
        Err(error) => Err(failure("serialize", to.topic, to.is_key, error)),
    }
}

pub(crate) fn read<T: 'static>(serde: &dyn Serde<T>, from: &Origin, bytes: &[u8]) -> Result<T> {
    catch_panic(|| serde.deserialize(from, bytes))
        .map_err(|error| failure("deserialize", from.topic, from.is_key, error))
}

pub(crate) fn read_nullable<T: 'static>(
    serde: &dyn Serde<T>,
    from: &Origin,
    bytes: Option<&[u8]>,
) -> Result<Option<T>> {
    match bytes {
        Some(bytes) => read(serde, from, bytes).map(Some),
        None => Ok(serde.null()),
    }
}

#[cold]
fn failure(action: &'static str, topic: &str, is_key: bool, source: BoxError) -> Error {
    Error::Serde { action, part: if is_key { "key" } else { "value" }, topic: topic.into(), source }
}
