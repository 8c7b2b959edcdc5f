//! The logical types of Avro, Connect and Debezium: between their readable form and Avro's JSON encoding.

use serde_json::{Value, json};

use super::decode::latin1;
use super::encode::from_latin1;
use super::{Avro, Field, Id, Kind, varint};
use crate::readable::decimal::{self, Shape};
use crate::readable::time::{DAYS, MICROS, MILLIS, Meaning, NANOS, Time};
use crate::readable::{EXAMPLE_UUID, Rounded, expected};
use crate::wire::Guid;

const DURATION_PARTS: [&str; 3] = ["months", "days", "milliseconds"];
/// A decimal is padded to the size of its `fixed`, which only the schema bounds.
const FIXED_BYTES_MAX: usize = 2048;

#[derive(Clone, Copy)]
pub(super) enum Logical {
    /// `size` is that of a `fixed`.
    Decimal {
        shape: Shape,
        size: Option<usize>,
    },
    /// Bytes that hold the unscaled bytes and the scale, both in Avro's encoding.
    BigDecimal,
    /// Debezium's record of `scale` and `value`.
    VariableScaleDecimal,
    Time(Time),
    UuidText,
    UuidBytes,
    Duration,
}

impl Avro {
    /// As the specification says, a logical type that does not fit its underlying type is ignored.
    pub(super) fn logical(&self, id: Id) -> Option<Logical> {
        let node = &self.nodes[id];
        if node.properties.is_empty() {
            return None;
        }
        let mut names = ["logicalType", "connect.name"].into_iter();
        names.find_map(|attribute| self.logical_named(id, node.properties.get(attribute)?.as_str()?))
    }

    fn logical_named(&self, id: Id, name: &str) -> Option<Logical> {
        let time = |meaning, unit_nanos| Logical::Time(Time { meaning, unit_nanos });
        let prefixes = ["org.apache.kafka.connect.data.", "io.debezium."];
        let short = prefixes.iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name);
        Some(match (short, &self.nodes[id].kind) {
            ("decimal" | "Decimal", Kind::Bytes) => Logical::Decimal { shape: self.shape(id)?, size: None },
            ("decimal" | "Decimal", Kind::Fixed(size @ 1..=FIXED_BYTES_MAX)) => {
                Logical::Decimal { shape: self.shape(id)?, size: Some(*size) }
            }
            ("big-decimal", Kind::Bytes) => Logical::BigDecimal,
            ("data.VariableScaleDecimal", Kind::Record { fields, .. }) if self.is_scale_and_value(fields) => {
                Logical::VariableScaleDecimal
            }
            ("uuid" | "data.Uuid", Kind::String) => Logical::UuidText,
            ("uuid", Kind::Fixed(16)) => Logical::UuidBytes,
            ("duration", Kind::Fixed(12)) => Logical::Duration,
            ("date" | "Date" | "time.Date", Kind::Int) => time(Meaning::Date, DAYS),
            ("time-millis" | "Time" | "time.Time", Kind::Int) => time(Meaning::TimeOfDay, MILLIS),
            ("time-micros" | "time.MicroTime", Kind::Long) => time(Meaning::TimeOfDay, MICROS),
            ("time.NanoTime", Kind::Long) => time(Meaning::TimeOfDay, NANOS),
            ("timestamp-millis" | "Timestamp", Kind::Long) => time(Meaning::Instant, MILLIS),
            ("timestamp-micros", Kind::Long) => time(Meaning::Instant, MICROS),
            ("timestamp-nanos", Kind::Long) => time(Meaning::Instant, NANOS),
            ("local-timestamp-millis" | "time.Timestamp", Kind::Long) => time(Meaning::Local, MILLIS),
            ("local-timestamp-micros" | "time.MicroTimestamp", Kind::Long) => time(Meaning::Local, MICROS),
            ("local-timestamp-nanos" | "time.NanoTimestamp", Kind::Long) => time(Meaning::Local, NANOS),
            ("time.MicroDuration", Kind::Long) => time(Meaning::Duration, MICROS),
            ("time.NanoDuration", Kind::Long) => time(Meaning::Duration, NANOS),
            _ => return None,
        })
    }

    fn shape(&self, id: Id) -> Option<Shape> {
        let properties = &self.nodes[id].properties;
        let number = |attribute: &str, parameter: &str| {
            let value =
                properties.get(attribute).or_else(|| properties.get("connect.parameters")?.get(parameter))?;
            value.as_i64().or_else(|| value.as_str()?.parse().ok())
        };
        let scale = number("scale", "scale").unwrap_or(0).try_into().ok()?;
        let precision = number("precision", "connect.decimal.precision").filter(|digits| *digits > 0);
        Some(Shape { scale: Some(scale), precision: precision.map(i64::unsigned_abs) })
    }

    fn is_scale_and_value(&self, fields: &[Field]) -> bool {
        let has =
            |name, kind| fields.iter().any(|field| field.name == name && self.type_name(field.node) == kind);
        fields.len() == 2 && has("scale", "int") && has("value", "bytes")
    }
}

impl Logical {
    /// The readable form of a value in Avro's JSON encoding.
    pub fn show(self, plain: Value) -> Result<Value, String> {
        let bytes = |value| from_latin1(value).unwrap_or_default();
        Ok(match self {
            Logical::Decimal { shape, .. } => decimal::show(&bytes(&plain), shape.scale.unwrap_or(0))?.into(),
            Logical::BigDecimal => {
                let bytes = bytes(&plain);
                let (unscaled, scale) = split_big_decimal(&bytes).ok_or("a big-decimal is damaged")?;
                decimal::show(unscaled, scale)?.into()
            }
            Logical::VariableScaleDecimal => {
                decimal::show(&bytes(&plain["value"]), plain["scale"].as_i64().unwrap_or(0) as i32)?.into()
            }
            Logical::Time(time) => {
                plain.as_i64().and_then(|count| time.show(count)).map_or(plain, Value::from)
            }
            Logical::UuidText => plain,
            Logical::UuidBytes => Guid(bytes(&plain).try_into().unwrap_or_default()).to_string().into(),
            Logical::Duration => {
                let bytes = bytes(&plain);
                let numbers = bytes.as_chunks().0.iter().map(|part| u32::from_le_bytes(*part));
                DURATION_PARTS.into_iter().zip(numbers).collect()
            }
        })
    }

    /// Avro's JSON encoding of a readable value.
    pub fn read(self, value: &Value, rounded: &Rounded) -> Result<Value, String> {
        Ok(match self {
            Logical::Decimal { shape, size } => {
                let unscaled = shape.read(value, rounded)?.unscaled;
                let size = size.unwrap_or(unscaled.len());
                let padding = size.checked_sub(unscaled.len());
                let padding = padding.ok_or_else(|| format!("the decimal does not fit into {size} bytes"))?;
                let sign = if unscaled.first().is_some_and(|first| *first >= 0x80) { 0xff } else { 0 };
                latin1(&[vec![sign; padding], unscaled].concat())
            }
            Logical::BigDecimal => {
                let decimal = Shape::default().read(value, rounded)?;
                let mut bytes = Vec::new();
                varint::write(decimal.unscaled.len() as i64, &mut bytes);
                bytes.extend(decimal.unscaled);
                varint::write(decimal.scale.into(), &mut bytes);
                latin1(&bytes)
            }
            Logical::VariableScaleDecimal => {
                let decimal = Shape::default().read(value, rounded)?;
                json!({ "scale": decimal.scale, "value": latin1(&decimal.unscaled) })
            }
            Logical::Time(time) => match value {
                Value::String(text) => time.read(text)?.into(),
                _ if value.is_i64() => value.clone(),
                _ => return Err(expected(&time.wanted(), value)),
            },
            Logical::UuidText => uuid(value).map(|_| value.clone())?,
            Logical::UuidBytes => latin1(&uuid(value)?.0),
            Logical::Duration => {
                let wanted = "a duration like {\"months\": 0, \"days\": 1, \"milliseconds\": 0}";
                latin1(&duration(value).ok_or_else(|| expected(wanted, value))?)
            }
        })
    }

    pub fn example(self) -> Value {
        match self {
            Logical::Decimal { shape, .. } => shape.example(),
            Logical::BigDecimal | Logical::VariableScaleDecimal => Shape::default().example(),
            Logical::Time(time) => time.example().into(),
            Logical::UuidText | Logical::UuidBytes => EXAMPLE_UUID.into(),
            Logical::Duration => DURATION_PARTS.into_iter().zip([0, 1, 0]).collect(),
        }
    }
}

fn split_big_decimal(mut bytes: &[u8]) -> Option<(&[u8], i32)> {
    let size = usize::try_from(varint::read(&mut bytes)?).ok()?;
    let unscaled = bytes.split_off(..size)?;
    let scale = varint::read(&mut bytes)?.try_into().ok()?;
    bytes.is_empty().then_some((unscaled, scale))
}

fn uuid(value: &Value) -> Result<Guid, String> {
    let text = value.as_str().filter(|text| text.split('-').map(str::len).eq([8, 4, 4, 4, 12]));
    let parsed = text.and_then(|text| text.parse().ok());
    parsed.ok_or_else(|| expected(&format!("a UUID like \"{EXAMPLE_UUID}\""), value))
}

fn duration(value: &Value) -> Option<Vec<u8>> {
    let members = value.as_object()?;
    if members.keys().any(|name| !DURATION_PARTS.contains(&name.as_str())) {
        return None;
    }
    let mut bytes = Vec::new();
    for name in DURATION_PARTS {
        let number = members.get(name).map_or(Some(0), Value::as_u64)?;
        bytes.extend(u32::try_from(number).ok()?.to_le_bytes());
    }
    Some(bytes)
}
