//! Resolves a column's type, through domains and arrays, to the kind of value that it holds.

use std::collections::BTreeMap;

use connect_cdc::Capacity;
use connect_db_connections::postgres::oid;

use super::shapes::Shape;

/// Domains over arrays of domains can nest. A deeper type counts as unknown.
const NESTING_MAX: u32 = 16;
/// Users' and extensions' objects have numbers from here.
const FIRST_USER_OID: u32 = 16_384;

/// Types whose values stay as PostgreSQL writes them.
const TEXTS: &[&str] = &[
    "text",
    "varchar",
    "bpchar",
    "char",
    "name",
    "citext",
    "inet",
    "cidr",
    "macaddr",
    "macaddr8",
    "int4range",
    "int8range",
    "numrange",
    "tsrange",
    "tstzrange",
    "daterange",
    "isbn",
    "isbn13",
    "ismn",
    "ismn13",
    "issn",
    "issn13",
    "ean13",
    "upc",
];

#[derive(Clone, Debug, PartialEq)]
pub enum Kind {
    Boolean,
    Int16,
    Int32,
    Int64,
    Oid,
    Float32,
    Float64,
    /// The precision and the scale, if the column has them.
    Numeric(Option<(u32, i32)>),
    /// With the number of digits after the point in the server's locale.
    Money(i64),
    Text,
    /// Text in a schema with this name.
    Named(&'static str),
    Enum(Vec<String>),
    Bytea,
    Bits(u32),
    Date,
    /// With the number of digits of the fraction.
    Time(u8),
    TimeTz,
    Timestamp(u8),
    TimestampTz(u8),
    Interval,
    Hstore,
    Shape(Shape),
    /// With the character between the elements.
    Array(Box<Kind>, u8),
    Unknown,
}

/// A row of `pg_type`.
#[derive(Clone, Debug, Default)]
pub struct TypeInfo {
    pub name: String,
    /// The type and the modifier under a domain.
    pub base: Option<(u32, i32)>,
    /// The type of an array's elements.
    pub element: Option<u32>,
    pub delimiter: u8,
    pub labels: Option<Vec<String>>,
}

/// The types that the columns of one table use.
#[derive(Clone, Debug, Default)]
pub struct Types {
    pub by_oid: BTreeMap<u32, TypeInfo>,
    pub money_scale: i64,
}

impl Types {
    pub fn kind(&self, type_oid: u32, modifier: i32) -> Kind {
        self.nested_kind(type_oid, modifier, 0)
    }

    fn nested_kind(&self, type_oid: u32, modifier: i32, depth: u32) -> Kind {
        let Some(info) = self.by_oid.get(&type_oid).filter(|_| depth < NESTING_MAX) else {
            return Kind::Unknown;
        };
        match (info.base, info.element, &info.labels) {
            (Some((base, modifier)), ..) => self.nested_kind(base, modifier, depth + 1),
            (_, Some(element), _) => {
                Kind::Array(Box::new(self.nested_kind(element, modifier, depth + 1)), info.delimiter)
            }
            (_, _, Some(labels)) => Kind::Enum(labels.clone()),
            _ => self.built_in(type_oid, modifier).unwrap_or_else(|| by_name(&info.name, type_oid)),
        }
    }

    fn built_in(&self, type_oid: u32, modifier: i32) -> Option<Kind> {
        let digits = u8::try_from(modifier).map_or(6, |digits| digits.min(6));
        Some(match type_oid {
            oid::BOOL => Kind::Boolean,
            oid::INT2 => Kind::Int16,
            oid::INT4 => Kind::Int32,
            oid::INT8 => Kind::Int64,
            oid::OID => Kind::Oid,
            oid::FLOAT4 => Kind::Float32,
            oid::FLOAT8 => Kind::Float64,
            oid::NUMERIC => Kind::Numeric(precision_and_scale(modifier)),
            oid::MONEY => Kind::Money(self.money_scale),
            oid::JSON | oid::JSONB => Kind::Named("io.debezium.data.Json"),
            oid::XML => Kind::Named("io.debezium.data.Xml"),
            oid::UUID => Kind::Named("io.debezium.data.Uuid"),
            oid::BYTEA => Kind::Bytea,
            oid::BIT | oid::VARBIT if modifier == 1 => Kind::Boolean,
            oid::BIT | oid::VARBIT => Kind::Bits(u32::try_from(modifier).unwrap_or(i32::MAX as u32)),
            oid::DATE => Kind::Date,
            oid::TIME => Kind::Time(digits),
            oid::TIMETZ => Kind::TimeTz,
            oid::TIMESTAMP => Kind::Timestamp(digits),
            oid::TIMESTAMPTZ => Kind::TimestampTz(digits),
            oid::INTERVAL => Kind::Interval,
            _ => return None,
        })
    }
}

/// The types of extensions have no fixed numbers.
fn by_name(name: &str, type_oid: u32) -> Kind {
    match name {
        "hstore" => Kind::Hstore,
        "ltree" => Kind::Named("io.debezium.data.Ltree"),
        "tsvector" => Kind::Named("io.debezium.data.Tsvector"),
        _ if TEXTS.contains(&name) => Kind::Text,
        _ => Shape::named(name, type_oid < FIRST_USER_OID).map_or(Kind::Unknown, Kind::Shape),
    }
}

/// The scale has 11 bits and a sign since PostgreSQL 15.
fn precision_and_scale(modifier: i32) -> Option<(u32, i32)> {
    let packed = modifier.checked_sub(4).filter(|packed| *packed >= 0)?;
    Some(((packed >> 16) as u32, ((packed & 0x7ff) ^ 0x400) - 0x400))
}

impl Kind {
    pub fn is_known(&self) -> bool {
        match self {
            Kind::Array(element, _) => element.is_known(),
            other => *other != Kind::Unknown,
        }
    }

    /// Offsets keep the result, so the names of the families must not change.
    pub fn capacity(&self, modifier: i32) -> Capacity {
        let sized = |family: &str, size: u32| Capacity::Other(family.to_owned(), size);
        let length = self.size(modifier).0.unwrap_or(0);
        match self {
            Kind::Int16 | Kind::Int32 | Kind::Int64 | Kind::Oid => Capacity::Number(length, 0),
            Kind::Numeric(Some((precision, scale))) => {
                Capacity::Number(precision.saturating_add_signed(-scale), u32::try_from(*scale).unwrap_or(0))
            }
            Kind::Numeric(None) => Capacity::Number(u32::MAX, u32::MAX),
            Kind::Float32 => Capacity::Float(7),
            Kind::Float64 => Capacity::Float(15),
            Kind::Text | Kind::Named(_) => Capacity::Text(length, 0),
            Kind::Enum(labels) => Capacity::Labels(labels.iter().cloned().collect()),
            Kind::Array(item, _) => Capacity::Array(Box::new(item.capacity(modifier))),
            Kind::Bits(_) => sized("bits", length),
            Kind::Date | Kind::Timestamp(_) => sized("timestamp", length),
            Kind::TimestampTz(_) => sized("timestamptz", length),
            Kind::Time(_) => sized("time", length),
            // A conversion between the other types rewrites the table, which is noticed by itself.
            _ => Capacity::named("other"),
        }
    }

    /// The length and the scale that `column.propagate.source.type` shows.
    pub fn size(&self, modifier: i32) -> (Option<u32>, Option<i32>) {
        let whole = |length: u32| (Some(length), Some(0));
        let timed =
            |length: u32, digits: u8| (Some(length + u32::from(digits + digits.min(1))), Some(digits.into()));
        match *self {
            Kind::Boolean => whole(1),
            Kind::Int16 => whole(5),
            Kind::Int32 | Kind::Oid => whole(10),
            Kind::Int64 => whole(19),
            Kind::Float32 => (Some(8), Some(8)),
            Kind::Float64 => (Some(17), Some(17)),
            Kind::Numeric(Some((precision, scale))) => (Some(precision), Some(scale)),
            Kind::Numeric(None) => whole(131_089),
            Kind::Text if modifier > 4 => whole(modifier as u32 - 4),
            Kind::Bits(length) => whole(length),
            Kind::Date => whole(13),
            Kind::Time(digits) => timed(8, digits),
            Kind::TimeTz => timed(14, 6),
            Kind::Interval => timed(42, 6),
            Kind::Array(ref element, _) => element.size(modifier),
            Kind::Timestamp(digits) => timed(22, digits),
            Kind::TimestampTz(digits) => timed(28, digits),
            _ => whole(i32::MAX as u32),
        }
    }
}
