//! Parsed JSON to values. If the connector accepts that, a primitive of the wrong type reads as 0, false or null, as in Kafka.

use base64::Engine;
use base64::engine::{GeneralPurpose, GeneralPurposeConfig};
use connect_api::{BigDecimal, Bytes, Decimal, Error, Logical, Map, Result, Schema, Struct, Type, Value};

use super::Style;
use super::parse::{Node, Parser};
use crate::budget::Budget;
use crate::json_schema::is_union;
use crate::losses::{Change, Losses};
use crate::numbers::is_double;

const BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true),
);

pub(crate) struct Reader {
    style: Style,
    pub budget: Budget,
    /// Whether a member without a field is a loss.
    pub needs_all_members: bool,
    /// `None` while a schema's defaults are read.
    losses: Option<Losses>,
    /// The losses that wait for the name of their field.
    pending: Vec<Change>,
}

impl Reader {
    pub fn new(style: Style, encoded_bytes: usize) -> Reader {
        Reader {
            style,
            budget: Budget::for_bytes(encoded_bytes),
            needs_all_members: false,
            losses: None,
            pending: Vec::new(),
        }
    }

    /// Reads the record's value that `parser` has given, and refuses it if that loses something.
    pub fn payload(
        &mut self,
        schema: Option<&Schema>,
        node: &Node<'_>,
        parser: &Parser<'_>,
        losses: &Losses,
    ) -> Result<Value> {
        self.losses = Some(losses.clone());
        self.pending.clear();
        let value = self.value(schema, Some(node))?;
        self.pending.extend(parser.loss());
        self.check_pending(0, None)?;
        Ok(value)
    }

    fn check_pending(&mut self, first: usize, field: Option<&str>) -> Result<()> {
        let Some(losses) = &self.losses else { return Ok(()) };
        self.pending.drain(first..).try_for_each(|change| losses.check(change, field))
    }

    /// A schema that declares a float asks for rounding, but not for infinity.
    fn float<T>(&mut self, node: &Node<'_>, kind: Type) -> T
    where
        T: std::str::FromStr + Default + PartialEq + Copy + Into<f64>,
    {
        let number: T = float(node);
        if number.into().is_infinite() && node.as_str().is_none() {
            self.pending.push(Change::Misfit(node.type_name(), kind));
        }
        number
    }

    fn put(&mut self, map: &mut Map, key: Value, value: Value) {
        let (index, earlier) = map.insert_full(key, value);
        if earlier.is_some_and(|earlier| earlier != map[index]) {
            self.pending.push(Change::DuplicateKey);
        }
    }

    /// The low 64 bits of the whole part, which the caller cuts to a `T`.
    fn integer<T: TryFrom<i64>>(&mut self, node: &Node<'_>, kind: Type) -> Result<i64> {
        if let Node::Integer(text) = node
            && let Ok(number) = text.parse::<i64>()
            && T::try_from(number).is_ok()
        {
            return Ok(number);
        }
        let number = integer(node)?;
        let is_whole = matches!(node, Node::Fraction(text) if text.parse() == Ok(number as f64) && text.parse().ok() == Some(BigDecimal::from(number)));
        if !is_whole || T::try_from(number).is_err() {
            self.pending.push(Change::Misfit(node.type_name(), kind));
        }
        Ok(number)
    }

    /// `node` is `None` for a member that the object lacks.
    pub fn value(&mut self, schema: Option<&Schema>, node: Option<&Node<'_>>) -> Result<Value> {
        self.budget.spend_values(1)?;
        let Some(schema) = schema else { return self.schemaless(node.unwrap_or(&Node::Null)) };
        let node = match (node, schema.default_value()) {
            (Some(Node::Null), _) if schema.is_optional() && !self.style.replaces_null => {
                return Ok(Value::Null);
            }
            (None | Some(Node::Null), Some(default)) if self.style.fills_absent => {
                return self.budget.copy(default);
            }
            (None | Some(Node::Null), _) if schema.is_optional() => return Ok(Value::Null),
            (None, _) if self.style.is_json_schema => return Ok(Value::Null),
            (None | Some(Node::Null), _) => {
                return Err(Error::data(format_args!(
                    "Invalid null value for required {} field",
                    schema.kind()
                )));
            }
            (Some(node), _) => node,
        };
        if let Some(logical) = schema.logical() {
            return read_logical(logical, schema, node);
        }
        let kind = schema.kind();
        if is_misfit(kind, node) {
            self.pending.push(Change::Misfit(node.type_name(), kind));
        }
        Ok(match kind {
            Type::Boolean => matches!(node, Node::Boolean(true)).into(),
            Type::Int8 => (self.integer::<i8>(node, kind)? as i8).into(),
            Type::Int16 => (self.integer::<i16>(node, kind)? as i16).into(),
            Type::Int32 => (self.integer::<i32>(node, kind)? as i32).into(),
            Type::Int64 => self.integer::<i64>(node, kind)?.into(),
            Type::Float32 => self.float::<f32>(node, kind).into(),
            Type::Float64 => self.float::<f64>(node, kind).into(),
            Type::String => node.as_str().into(),
            Type::Bytes => {
                node.as_str().map(base64).transpose().map_err(|_| Error::data("Invalid bytes field"))?.into()
            }
            Type::Array => self.array(schema.value_schema(), node)?,
            Type::Map => self.map(schema, node)?,
            Type::Struct if self.style.is_json_schema && is_union(schema) => self.union(schema, node)?,
            Type::Struct => self.structure(schema, node)?,
        })
    }

    fn schemaless(&mut self, node: &Node<'_>) -> Result<Value> {
        Ok(match node {
            Node::Missing | Node::Null => Value::Null,
            Node::Boolean(value) => (*value).into(),
            Node::Integer(text) => {
                text.parse().map(Value::Int64).or_else(|_| text.parse().map(Value::Decimal))?
            }
            Node::Fraction(text) if is_double(text) => float::<f64>(node).into(),
            Node::Fraction(text) => Value::Decimal(text.parse()?),
            Node::String(text) => Value::from(&**text),
            Node::Array(_) => self.array(None, node)?,
            Node::Object(_) => self.object(None, node)?,
        })
    }

    /// An object gives its values, and a primitive gives no items.
    fn array(&mut self, schema: Option<&Schema>, node: &Node<'_>) -> Result<Value> {
        let items = if let Node::Array(items) = node { &items[..] } else { &[] };
        let items = items.iter().chain(node.members().iter().map(|(_, node)| node));
        items.map(|item| self.value(schema, Some(item))).collect::<Result<_>>().map(Value::Array)
    }

    fn object(&mut self, schema: Option<&Schema>, node: &Node<'_>) -> Result<Value> {
        let mut map = Map::new();
        map.reserve(node.members().len());
        for (name, member) in node.members() {
            let value = self.value(schema, Some(member))?;
            self.put(&mut map, Value::from(&**name), value);
        }
        map.sort_as_java();
        Ok(map.into())
    }

    fn map(&mut self, schema: &Schema, node: &Node<'_>) -> Result<Value> {
        let found = |expected: &str| Error::data(format_args!("{expected}, but found {}", node.type_name()));
        let entries = match (self.style.has_object_form(schema)?, node) {
            (true, Node::Object(_)) => return self.object(schema.value_schema(), node),
            (true, _) => return Err(found("Maps with string fields should be encoded as JSON objects")),
            (false, Node::Array(entries)) => entries,
            (false, _) => {
                return Err(found("Maps with non-string fields should be encoded as JSON array of tuples"));
            }
        };
        let mut map = Map::new();
        for entry in entries {
            let (key, value) = match entry {
                Node::Object(_) if self.style.is_json_schema => (entry.get("key"), entry.get("value")),
                Node::Array(pair) if pair.len() == 2 => (pair.first(), pair.last()),
                Node::Array(other) => {
                    return Err(Error::data(format!(
                        "Found invalid map entry, expected length 2 but found :{}",
                        other.len()
                    )));
                }
                _ => {
                    return Err(Error::data(format!(
                        "Found invalid map entry instead of array tuple: {}",
                        entry.type_name()
                    )));
                }
            };
            let key = self.value(schema.key_schema(), key)?;
            let value = self.value(schema.value_schema(), value)?;
            self.put(&mut map, key, value);
        }
        map.sort_as_java();
        Ok(map.into())
    }

    fn structure(&mut self, schema: &Schema, node: &Node<'_>) -> Result<Value> {
        let Node::Object(members) = node else {
            return Err(Error::data(format!(
                "Structs should be encoded as JSON objects, but found {}",
                node.type_name()
            )));
        };
        self.budget.spend_names(schema)?;
        let mut nodes = vec![None; schema.fields().len()];
        for (index, (name, member)) in members.iter().enumerate() {
            let in_place =
                schema.fields().get(index).filter(|field| field.name.as_bytes_ref() == name.as_bytes());
            if let Some(field) = in_place.or_else(|| schema.field(name)) {
                if nodes[field.index].replace(member).is_some_and(|earlier| earlier != member) {
                    self.pending.push(Change::DuplicateKey);
                }
            } else if self.needs_all_members && *member != Node::Null {
                self.pending.push(Change::UnknownField);
            }
        }
        let mut values = Vec::with_capacity(nodes.len());
        let outer_losses = self.pending.len();
        for (field, node) in schema.fields().iter().zip(nodes) {
            let value = self.value(Some(&field.schema), node)?;
            if self.pending.len() > outer_losses {
                self.check_pending(outer_losses, Some(&field.name))?;
            }
            // Only a null can break the schema here, and a nested struct has checked its own.
            if node.is_some()
                && matches!(value, Value::Null | Value::Array(_) | Value::Map(_))
                && !self.style.is_json_schema
            {
                field.validate(&value)?;
            }
            values.push(value);
        }
        Ok(Struct::from_values(schema.clone(), values).into())
    }

    /// Sets the branch of the node's type. Among structs, the one that knows the most members wins.
    fn union(&mut self, schema: &Schema, node: &Node<'_>) -> Result<Value> {
        self.budget.spend_values(schema.fields().len())?;
        let fitting =
            schema.fields().iter().rev().filter_map(|field| Some((fit(&field.schema, node)?, field)));
        let no_branch =
            || Error::data(format_args!("No branch of the oneOf takes a JSON {}", node.type_name()));
        let (_, field) = fitting.max_by_key(|(fit, _)| *fit).ok_or_else(no_branch)?;
        let mut union = Struct::new(schema.clone());
        union.values_mut()[field.index] = self.value(Some(&field.schema), Some(node))?;
        Ok(union.into())
    }
}

/// The JSON writers have no numbers for these, and write them as strings.
fn is_not_finite(text: &str) -> bool {
    matches!(text, "NaN" | "Infinity" | "-Infinity")
}

/// Integers are checked with their limits, and a wrong map or struct is an error.
fn is_misfit(kind: Type, node: &Node<'_>) -> bool {
    match (kind, node) {
        (Type::Boolean, _) => !matches!(node, Node::Boolean(_)),
        (Type::Float32 | Type::Float64, Node::String(text)) => !is_not_finite(text),
        (Type::Float32 | Type::Float64, _) => !matches!(node, Node::Integer(_) | Node::Fraction(_)),
        (Type::String | Type::Bytes, _) => !matches!(node, Node::String(_)),
        (Type::Array, _) => !matches!(node, Node::Array(_)),
        _ => false,
    }
}

fn fit(schema: &Schema, node: &Node<'_>) -> Option<usize> {
    match (schema.kind(), node) {
        _ if is_union(schema) => schema.fields().iter().filter_map(|field| fit(&field.schema, node)).max(),
        (Type::Struct, Node::Object(members)) => {
            Some(members.iter().filter(|(name, _)| schema.field(name).is_some()).count())
        }
        (Type::Int8, Node::Integer(text)) => text.parse::<i8>().ok().map(|_| 1),
        (Type::Int16, Node::Integer(text)) => text.parse::<i16>().ok().map(|_| 1),
        (Type::Int32, Node::Integer(text)) => text.parse::<i32>().ok().map(|_| 1),
        (Type::Int64, Node::Integer(_)) | (Type::String, Node::String(_)) | (Type::Array, Node::Array(_)) => {
            Some(1)
        }
        (Type::Float32 | Type::Float64, Node::Integer(_) | Node::Fraction(_))
        | (Type::Boolean, Node::Boolean(_))
        | (Type::Bytes, Node::String(_))
        | (Type::Map, Node::Object(_) | Node::Array(_)) => Some(0),
        (Type::Bytes, Node::Integer(_) | Node::Fraction(_)) => schema.logical().map(|_| 0),
        _ => None,
    }
}

fn read_logical(logical: Logical, schema: &Schema, node: &Node<'_>) -> Result<Value> {
    let int = if let Node::Integer(text) = node { text.parse::<i32>().ok() } else { None };
    let expected = match (logical, node, int) {
        (Logical::Decimal, Node::Integer(text) | Node::Fraction(text), _) => {
            return text.parse().map(Value::Decimal);
        }
        (Logical::Decimal, Node::String(text), _) => {
            let decimal = base64(text).and_then(|bytes| Decimal::from_bytes(&bytes, schema.scale()?));
            return decimal
                .map(Value::Decimal)
                .map_err(|error| error.context("Invalid bytes for Decimal field"));
        }
        (Logical::Date, _, Some(days)) => return Ok(Value::Date(days)),
        (Logical::Time, _, Some(millis)) => return Value::time(millis),
        (Logical::Timestamp, Node::Integer(text), _) => {
            let too_large = |_| Error::data("A Timestamp has more than 64 bits");
            return text.parse().map(Value::Timestamp).map_err(too_large);
        }
        (Logical::Decimal, ..) => "numeric or bytes",
        (Logical::Timestamp, ..) => "integral",
        _ => "integer",
    };
    let found = node.type_name();
    Err(Error::data(format!(
        "Invalid type for {logical:?}, underlying representation should be {expected} but was {found}"
    )))
}

/// The low 64 bits of the whole part.
pub(super) fn integer(node: &Node<'_>) -> Result<i64> {
    let (Node::Integer(text) | Node::Fraction(text)) = node else { return Ok(0) };
    text.parse().or_else(|_| Ok(text.parse::<Decimal>()?.to_i64()))
}

/// Kafka reads a decimal first, which has no negative zero.
fn float<T: std::str::FromStr + Default + PartialEq>(node: &Node<'_>) -> T {
    let text: &str = match node {
        Node::Integer(text) | Node::Fraction(text) => text,
        // Kafka reads 0, although it has written the string itself.
        Node::String(text) if is_not_finite(text) => text,
        _ => return T::default(),
    };
    text.parse().ok().filter(|number| *number != T::default()).unwrap_or_default()
}

fn base64(text: &str) -> Result<Bytes> {
    let joined = || text.split_ascii_whitespace().collect::<String>();
    BASE64.decode(text).or_else(|_| BASE64.decode(joined())).map(Bytes::from).map_err(Error::data)
}
