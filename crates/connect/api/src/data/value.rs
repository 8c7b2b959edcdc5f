//! Values. Equality is Java's: an int32 never equals an int64, and floats are compared by their bits.

use std::hash::{Hash, Hasher};

use crate::java::DAY_MS;
use crate::{Bytes, Decimal, Error, Map, Result, Schema, Str, Struct, Type};

/// A key, a value, a header, or a part of one. `Display` gives the text of Java's `toString`.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs)]
pub enum Value {
    #[default]
    Null,
    Boolean(bool),
    Int8(i8),
    Int16(i16),
    Int32(i32),
    Int64(i64),
    Float32(f32),
    Float64(f64),
    /// Text that shares its bytes with the buffer that it came from.
    String(Str),
    Bytes(Bytes),
    Decimal(Decimal),
    /// Days since 1970.
    Date(i32),
    /// Milliseconds since midnight.
    Time(i32),
    /// Milliseconds since 1970.
    Timestamp(i64),
    Array(Vec<Value>),
    Map(Map),
    Struct(Struct),
}

impl Value {
    /// A time of day. Milliseconds outside a day are an error.
    pub fn time(millis: i32) -> Result<Value> {
        if !(0..=DAY_MS).contains(&millis.into()) {
            return Err(Error::data(
                "Time values must use number of milliseconds greater than 0 and less than 86400000",
            ));
        }
        Ok(Value::Time(millis))
    }

    /// Whether the value is null.
    #[inline]
    pub fn is_null(&self) -> bool {
        matches!(self, Value::Null)
    }

    /// The text of a string.
    #[inline]
    pub fn as_str(&self) -> Option<&str> {
        if let Value::String(text) = self { Some(text) } else { None }
    }

    /// An integer of any size.
    pub fn as_i64(&self) -> Option<i64> {
        match *self {
            Value::Int8(number) => Some(number.into()),
            Value::Int16(number) => Some(number.into()),
            Value::Int32(number) => Some(number.into()),
            Value::Int64(number) => Some(number),
            _ => None,
        }
    }

    /// A date, a time or a timestamp in milliseconds since 1970. In Java all three are a `java.util.Date`.
    pub fn as_millis(&self) -> Option<i64> {
        match *self {
            Value::Date(days) => Some(i64::from(days) * DAY_MS),
            Value::Time(millis) => Some(millis.into()),
            Value::Timestamp(millis) => Some(millis),
            _ => None,
        }
    }

    /// The value as a struct.
    pub fn as_struct(&self) -> Option<&Struct> {
        if let Value::Struct(value) = self { Some(value) } else { None }
    }

    /// The value as a map.
    pub fn as_map(&self) -> Option<&Map> {
        if let Value::Map(map) = self { Some(map) } else { None }
    }

    /// Java's `ConnectSchema.schemaType`. Null and the logical values have no type without their schema.
    pub fn kind(&self) -> Option<Type> {
        Some(match self {
            Value::Boolean(_) => Type::Boolean,
            Value::Int8(_) => Type::Int8,
            Value::Int16(_) => Type::Int16,
            Value::Int32(_) => Type::Int32,
            Value::Int64(_) => Type::Int64,
            Value::Float32(_) => Type::Float32,
            Value::Float64(_) => Type::Float64,
            Value::String(_) => Type::String,
            Value::Bytes(_) => Type::Bytes,
            Value::Array(_) => Type::Array,
            Value::Map(_) => Type::Map,
            Value::Struct(_) => Type::Struct,
            Value::Null | Value::Decimal(_) | Value::Date(_) | Value::Time(_) | Value::Timestamp(_) => {
                return None;
            }
        })
    }

    /// The class that holds such a value in Java. Kafka's error messages name it.
    pub fn java_class(&self) -> &'static str {
        match self {
            Value::Null => "null",
            Value::Boolean(_) => "java.lang.Boolean",
            Value::Int8(_) => "java.lang.Byte",
            Value::Int16(_) => "java.lang.Short",
            Value::Int32(_) => "java.lang.Integer",
            Value::Int64(_) => "java.lang.Long",
            Value::Float32(_) => "java.lang.Float",
            Value::Float64(_) => "java.lang.Double",
            Value::String(_) => "java.lang.String",
            Value::Bytes(_) => "[B",
            Value::Decimal(_) => "java.math.BigDecimal",
            Value::Date(_) | Value::Time(_) | Value::Timestamp(_) => "java.util.Date",
            Value::Array(_) => "java.util.ArrayList",
            Value::Map(_) => "java.util.HashMap",
            Value::Struct(_) => "org.apache.kafka.connect.data.Struct",
        }
    }
}

impl PartialEq for Value {
    fn eq(&self, other: &Value) -> bool {
        use Value::*;
        match (self, other) {
            (Null, Null) => true,
            (Boolean(a), Boolean(b)) => a == b,
            (Int8(a), Int8(b)) => a == b,
            (Int16(a), Int16(b)) => a == b,
            (Int32(a), Int32(b)) | (Date(a), Date(b)) | (Time(a), Time(b)) => a == b,
            (Int64(a), Int64(b)) | (Timestamp(a), Timestamp(b)) => a == b,
            (Float32(a), Float32(b)) => a.to_bits() == b.to_bits(),
            (Float64(a), Float64(b)) => a.to_bits() == b.to_bits(),
            (String(a), String(b)) => a == b,
            (Bytes(a), Bytes(b)) => a == b,
            (Decimal(a), Decimal(b)) => a == b,
            (Array(a), Array(b)) => a == b,
            (Map(a), Map(b)) => a == b,
            (Struct(a), Struct(b)) => a == b,
            _ => false,
        }
    }
}

impl Eq for Value {}

impl Hash for Value {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Value::Null => {}
            Value::Boolean(value) => value.hash(state),
            Value::Int8(_) | Value::Int16(_) | Value::Int32(_) | Value::Int64(_) => self.as_i64().hash(state),
            Value::Date(_) | Value::Time(_) | Value::Timestamp(_) => self.as_millis().hash(state),
            Value::Float32(number) => number.to_bits().hash(state),
            Value::Float64(number) => number.to_bits().hash(state),
            // A map is searched by `&str`, so a string has the hash of its text.
            Value::String(text) => str::hash(text, state),
            Value::Bytes(bytes) => bytes.hash(state),
            Value::Decimal(decimal) => decimal.unscaled().hash(state),
            Value::Array(items) => items.hash(state),
            Value::Map(map) => map.hash(state),
            Value::Struct(value) => value.values().hash(state),
        }
    }
}

/// A value with its schema: Java's `SchemaAndValue`. `From` gives a primitive or a struct its required schema.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Data {
    /// `None` for data without a schema, such as plain JSON.
    pub schema: Option<Schema>,
    /// The value.
    pub value: Value,
}

impl Data {
    /// No schema and no value: a missing key, or a tombstone.
    pub const NULL: Data = Data { schema: None, value: Value::Null };

    /// A value with this schema.
    #[inline]
    pub fn new(schema: impl Into<Option<Schema>>, value: impl Into<Value>) -> Data {
        Data { schema: schema.into(), value: value.into() }
    }

    /// A value without a schema.
    pub fn schemaless(value: impl Into<Value>) -> Data {
        Data { schema: None, value: value.into() }
    }
}

macro_rules! primitives {
    ($($rust:ty => $variant:ident),*) => {$(
        impl From<$rust> for Value {
            #[inline]
            fn from(value: $rust) -> Value {
                Value::$variant(value.into())
            }
        }

        impl From<$rust> for Data {
            fn from(value: $rust) -> Data {
                Data::new(Schema::of(Type::$variant), value)
            }
        }
    )*};
}
primitives!(bool => Boolean, i8 => Int8, i16 => Int16, i32 => Int32, i64 => Int64, f32 => Float32, f64 => Float64);
primitives!(Str => String, String => String, &str => String, Bytes => Bytes);

impl From<Decimal> for Value {
    fn from(decimal: Decimal) -> Value {
        Value::Decimal(decimal)
    }
}

impl From<Vec<Value>> for Value {
    fn from(items: Vec<Value>) -> Value {
        Value::Array(items)
    }
}

impl From<Map> for Value {
    fn from(map: Map) -> Value {
        Value::Map(map)
    }
}

impl From<Struct> for Value {
    fn from(value: Struct) -> Value {
        Value::Struct(value)
    }
}

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Value {
        value.map_or(Value::Null, Into::into)
    }
}

impl From<Struct> for Data {
    fn from(value: Struct) -> Data {
        Data::new(value.schema().clone(), value)
    }
}
