//! Values as Java's `toString` prints them. The string converter and the file sink write this text.

use std::fmt;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

use crate::{Value, java};

impl fmt::Display for Value {
    /// Java prints the address of a byte array; this prints its Base64. Dates are in UTC.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Null => f.write_str("null"),
            Value::Boolean(value) => write!(f, "{value}"),
            Value::Int8(number) => write!(f, "{number}"),
            Value::Int16(number) => write!(f, "{number}"),
            Value::Int32(number) => write!(f, "{number}"),
            Value::Int64(number) => write!(f, "{number}"),
            Value::Float32(number) => f.write_str(&java::float_text(*number)),
            Value::Float64(number) => f.write_str(&java::double_text(*number)),
            Value::String(text) => f.write_str(text),
            Value::Bytes(bytes) => f.write_str(&BASE64_STANDARD.encode(bytes)),
            Value::Decimal(decimal) => write!(f, "{decimal}"),
            Value::Date(_) | Value::Time(_) | Value::Timestamp(_) => {
                f.write_str(&java::Civil::at(self.as_millis().unwrap_or_default()).java_text())
            }
            Value::Array(items) => joined(f, ["[", ", ", "]"], items, |f, item| write!(f, "{item}")),
            Value::Map(map) => {
                joined(f, ["{", ", ", "}"], map.iter(), |f, (key, value)| write!(f, "{key}={value}"))
            }
            Value::Struct(value) => {
                let set = value.iter().filter(|(_, value)| !value.is_null());
                joined(f, ["Struct{", ",", "}"], set, |f, (field, value)| write!(f, "{}={value}", field.name))
            }
        }
    }
}

fn joined<T>(
    f: &mut fmt::Formatter<'_>,
    [open, between, close]: [&str; 3],
    items: impl IntoIterator<Item = T>,
    write: impl Fn(&mut fmt::Formatter<'_>, T) -> fmt::Result,
) -> fmt::Result {
    f.write_str(open)?;
    for (index, item) in items.into_iter().enumerate() {
        f.write_str(if index == 0 { "" } else { between })?;
        write(f, item)?;
    }
    f.write_str(close)
}
