//! An Avro schema as a tree that has, for each type, its Connect schema and its form in bytes. The crate `schemas` has
//! checked the JSON and has put its references in place.

use std::collections::HashMap;

use connect_api::{Error, Map, Result, Schema, SchemaBuilder, Str, Type, Value};
use serde_json::Value as Json;

use super::{
    ANYTHING, ENUM, FIELD_DEFAULT, FIXED_SIZE, NAMESPACE, PRECISION, PRECISION_DEFAULT, Settings, UNION,
    decode,
};
use crate::budget::Expansion;
use crate::names;

#[derive(Debug)]
pub(super) struct Node {
    /// Only `Anything` has none.
    pub schema: Option<Schema>,
    pub wire: Wire,
}

#[derive(Debug)]
pub(super) enum Wire {
    Boolean,
    /// An int or a long.
    Integer,
    Float,
    Double,
    String,
    Bytes,
    Fixed(usize),
    Enum(Vec<Str>),
    Array(Box<Node>),
    /// An Avro map, or an array of entries. Both have the same bytes.
    Map(Box<(Node, Node)>),
    Record(Vec<Node>),
    /// A union of one type and perhaps null, which is `None`.
    Single(Vec<Option<Node>>),
    /// Any other union. Its value is a struct with a field for each branch but null.
    Union(Vec<Option<Node>>),
    Anything,
}

/// What the place of a type adds to it.
#[derive(Clone, Copy, Default)]
struct Place<'a> {
    namespace: &'a str,
    is_optional: bool,
    default: Option<&'a Json>,
    version: Option<i32>,
}

impl<'a> Place<'a> {
    fn inside(namespace: &'a str) -> Place<'a> {
        Place { namespace, ..Place::default() }
    }
}

struct Reader<'a> {
    settings: Settings,
    /// The named types by full name, each with its namespace.
    defined: HashMap<String, (&'a Json, &'a str)>,
    expansion: Expansion,
}

pub(super) fn read(json: &Json, settings: Settings, version: Option<i32>) -> Result<Node> {
    Reader { settings, defined: HashMap::new(), expansion: Expansion::default() }
        .node(json, Place { version, ..Place::default() })
}

fn text<'a>(json: &'a Json, name: &str) -> Option<&'a str> {
    json.get(name)?.as_str()
}

fn list<'a>(json: &'a Json, name: &str) -> &'a [Json] {
    json[name].as_array().map_or(&[], Vec::as_slice)
}

fn qualified(namespace: &str, name: &str) -> String {
    if namespace.is_empty() || name.contains('.') { name.to_owned() } else { format!("{namespace}.{name}") }
}

impl<'a> Reader<'a> {
    /// The definition of a type, its namespace, and its full name if it has one.
    fn resolve(&mut self, json: &'a Json, enclosing: &'a str) -> (&'a Json, &'a str, Option<String>) {
        let known = |name: &str| {
            self.defined.get(&qualified(enclosing, name)).or_else(|| self.defined.get(name)).copied()
        };
        let (json, enclosing) = json.as_str().and_then(known).unwrap_or((json, enclosing));
        let Some(name) = text(json, "name") else { return (json, enclosing, None) };
        let namespace = text(json, "namespace").unwrap_or(enclosing);
        let full_name = qualified(namespace, name);
        self.defined.insert(full_name.clone(), (json, namespace));
        (json, namespace, Some(full_name))
    }

    fn node(&mut self, json: &'a Json, place: Place<'a>) -> Result<Node> {
        let (json, namespace, name) = self.resolve(json, place.namespace);
        if name.as_deref() == Some(ANYTHING) {
            return Ok(Node { schema: None, wire: Wire::Anything });
        }
        self.expansion.enter(name.as_deref())?;
        let node = match json {
            Json::Array(branches) => self.union(branches, place)?,
            _ => {
                let (builder, wire) = self.typed(json, namespace, name.as_deref().unwrap_or_default())?;
                let builder =
                    self.annotated(builder.optional_if(place.is_optional), json, place.version, name)?;
                self.with_default(builder, wire, json, place.default)
            }
        };
        self.expansion.leave();
        Ok(node)
    }

    fn typed(&mut self, json: &'a Json, namespace: &'a str, name: &str) -> Result<(SchemaBuilder, Wire)> {
        let plain = SchemaBuilder::new;
        let kind = json.as_str().or_else(|| text(json, "type")).unwrap_or_default();
        Ok(
            match (kind, text(json, "logicalType").or_else(|| text(json, "connect.type")).unwrap_or_default())
            {
                ("boolean", _) => (plain(Type::Boolean), Wire::Boolean),
                ("int", "date") => (SchemaBuilder::date(), Wire::Integer),
                ("int", "time-millis") => (SchemaBuilder::time(), Wire::Integer),
                ("int", "int8") => (plain(Type::Int8), Wire::Integer),
                ("int", "int16") => (plain(Type::Int16), Wire::Integer),
                ("int", _) => (plain(Type::Int32), Wire::Integer),
                ("long", "timestamp-millis") => (SchemaBuilder::timestamp(), Wire::Integer),
                ("long", _) => (plain(Type::Int64), Wire::Integer),
                ("float", _) => (plain(Type::Float32), Wire::Float),
                ("double", _) => (plain(Type::Float64), Wire::Double),
                ("string", _) => (plain(Type::String), Wire::String),
                ("bytes" | "fixed", logical) => bytes(json, logical == "decimal")?,
                ("enum", _) => self.enumeration(json, name)?,
                ("array", _) => self.array(json, namespace)?,
                ("map", _) => {
                    let keys = Node { schema: Some(Schema::of(Type::String)), wire: Wire::String };
                    map(keys, self.node(&json["values"], Place::inside(namespace))?)
                }
                ("record" | "error", _) => self.record(json, namespace)?,
                _ => return Err(Error::data("Standalone null schemas are not supported by this converter")),
            },
        )
    }

    fn enumeration(&mut self, json: &Json, name: &str) -> Result<(SchemaBuilder, Wire)> {
        let symbols: Vec<Str> =
            list(json, "symbols").iter().filter_map(Json::as_str).map(Str::from).collect();
        self.expansion.count(symbols.len() / 8)?;
        let mut builder = SchemaBuilder::new(Type::String);
        for attribute in ["doc", "default"] {
            builder = self.noted(
                builder,
                &format!("enum.{attribute}.{}", names::split(name).1),
                text(json, attribute),
            )?;
        }
        let add = |builder: SchemaBuilder, symbol: &Str| {
            builder.parameter(format!("{ENUM}.{symbol}"), symbol.as_str())
        };
        Ok((symbols.iter().fold(builder.parameter(ENUM, name), add), Wire::Enum(symbols)))
    }

    fn array(&mut self, json: &'a Json, namespace: &'a str) -> Result<(SchemaBuilder, Wire)> {
        let (entry, inner, name) = self.resolve(&json["items"], namespace);
        let is_entry = name == Some(format!("{NAMESPACE}.MapEntry"))
            || text(entry, "connect.internal.type") == Some("MapEntry");
        if let ([key, value], true) = (list(entry, "fields"), is_entry) {
            return Ok(map(
                self.node(&key["type"], Place::inside(inner))?,
                self.node(&value["type"], Place::inside(inner))?,
            ));
        }
        let items = self.node(&json["items"], Place::inside(namespace))?;
        Ok((SchemaBuilder::array(items.schema.clone()), Wire::Array(Box::new(items))))
    }

    fn record(&mut self, json: &'a Json, namespace: &'a str) -> Result<(SchemaBuilder, Wire)> {
        let (mut builder, mut nodes) =
            (self.noted(SchemaBuilder::structure(), "record.doc", text(json, "doc"))?, Vec::new());
        for field in list(json, "fields") {
            let name = text(field, "name").unwrap_or_default();
            let node = self
                .node(&field["type"], Place { default: field.get("default"), ..Place::inside(namespace) })?;
            builder = self
                .noted(builder, &format!("field.doc.{name}"), text(field, "doc"))?
                .try_field(name, field_schema(&node)?)?;
            nodes.push(node);
        }
        Ok((builder, Wire::Record(nodes)))
    }

    /// As in Confluent's converter, the default of a field does not reach into a union. `connect.default` does.
    fn union(&mut self, branches: &'a [Json], place: Place<'a>) -> Result<Node> {
        let is_null = |branch: &Json| branch == "null" || branch["type"] == "null";
        let has_null = branches.iter().any(is_null);
        let is_single = branches.len() == 1 + usize::from(has_null);
        let inner = Place { is_optional: has_null || !is_single, ..Place::inside(place.namespace) };
        let nodes =
            branches.iter().map(|branch| (!is_null(branch)).then(|| self.node(branch, inner)).transpose());
        let nodes = nodes.collect::<Result<Vec<_>>>()?;
        if is_single {
            return Ok(Node {
                schema: nodes.iter().flatten().find_map(|node| node.schema.clone()),
                wire: Wire::Single(nodes),
            });
        }
        let mut builder = SchemaBuilder::structure().name(UNION).optional_if(has_null);
        for (branch, node) in branches.iter().filter(|branch| !is_null(branch)).zip(nodes.iter().flatten()) {
            let name = self.resolve(branch, place.namespace).2;
            let name = name
                .as_deref()
                .map(|name| if self.settings.is_enhanced { name } else { names::split(name).1 });
            let name = name.or(branch.as_str()).or(text(branch, "type")).unwrap_or_default();
            builder = builder
                .try_field(name, field_schema(node)?)
                .map_err(|error| error.context("Set enhanced.avro.schema.support=true"))?;
        }
        Ok(Node { schema: Some(builder.build()), wire: Wire::Union(nodes) })
    }

    /// Keeps an attribute of Avro in a parameter.
    fn noted(&mut self, builder: SchemaBuilder, name: &str, value: Option<&str>) -> Result<SchemaBuilder> {
        let Some(value) = value.filter(|_| self.settings.has_metadata) else { return Ok(builder) };
        self.expansion
            .count(value.len() / 512)
            .map(|()| builder.parameter(format!("{NAMESPACE}.{name}"), value))
    }

    fn annotated(
        &mut self,
        mut builder: SchemaBuilder,
        json: &Json,
        version: Option<i32>,
        name: Option<String>,
    ) -> Result<SchemaBuilder> {
        let attributes = json.as_object().into_iter().flatten();
        let own =
            attributes.clone().filter(|(name, _)| name.starts_with("connect.") || name.starts_with("avro"));
        self.expansion.count(own.map(|(_, value)| value.to_string().len() / 512).sum())?;
        // A logical type has its own name and version.
        let is_logical = builder.clone().build().logical().is_some();
        let version = json["connect.version"].as_i64().map(|version| version as i32).or(version);
        let name = text(json, "connect.name").map(str::to_owned).or(name);
        let name = name.filter(|name| !name.starts_with(&format!("{NAMESPACE}.ConnectDefault")));
        if !is_logical {
            builder = name
                .into_iter()
                .fold(version.into_iter().fold(builder, SchemaBuilder::version), SchemaBuilder::name);
        }
        let parameters = json["connect.parameters"]
            .as_object()
            .filter(|_| self.settings.has_metadata)
            .into_iter()
            .flatten();
        for (name, value) in parameters.chain(attributes.filter(|(name, _)| name.starts_with("avro"))) {
            builder =
                builder.parameter(name, value.as_str().map_or_else(|| value.to_string(), str::to_owned));
        }
        Ok(text(json, "connect.doc")
            .filter(|_| self.settings.has_metadata)
            .into_iter()
            .fold(builder, SchemaBuilder::doc))
    }

    fn with_default(
        &self,
        mut builder: SchemaBuilder,
        wire: Wire,
        json: &Json,
        of_field: Option<&Json>,
    ) -> Node {
        let own = json.get("connect.default");
        if of_field.is_some() && own.is_none() && self.settings.has_metadata {
            builder = builder.parameter(FIELD_DEFAULT, "true");
        }
        let mut node = Node { schema: Some(builder.clone().build()), wire };
        if let Some(default) = of_field.or(own).and_then(|json| default_value(&node, json)) {
            node.schema = Some(builder.default_value(default).build());
        }
        node
    }
}

fn bytes(json: &Json, is_decimal: bool) -> Result<(SchemaBuilder, Wire)> {
    let mut builder = SchemaBuilder::new(Type::Bytes);
    if is_decimal {
        builder =
            SchemaBuilder::decimal(json["scale"].as_i64().unwrap_or(0).try_into().map_err(Error::data)?);
        if let Some(precision) =
            json["precision"].as_i64().filter(|precision| *precision != PRECISION_DEFAULT)
        {
            builder = builder.parameter(PRECISION, precision.to_string());
        }
    }
    Ok(match json["size"].as_u64() {
        Some(size) => (builder.parameter(FIXED_SIZE, size.to_string()), Wire::Fixed(size as usize)),
        None => (builder, Wire::Bytes),
    })
}

fn map(keys: Node, values: Node) -> (SchemaBuilder, Wire) {
    (SchemaBuilder::map(keys.schema.clone(), values.schema.clone()), Wire::Map(Box::new((keys, values))))
}

fn field_schema(node: &Node) -> Result<Schema> {
    node.schema.clone().ok_or_else(|| Error::data("A field of a struct cannot have the type Anything"))
}

/// `None` if the default does not fit, or has a struct: a Connect schema cannot contain a value of itself.
fn default_value(node: &Node, json: &Json) -> Option<Value> {
    let schema = node.schema.as_ref()?;
    let float = || json.as_f64().or_else(|| json.as_str()?.parse().ok());
    Some(match &node.wire {
        Wire::Single(_) if json.is_null() => Value::Null,
        Wire::Single(branches) => default_value(branches.iter().flatten().next()?, json)?,
        Wire::Boolean => json.as_bool()?.into(),
        Wire::Integer => decode::from_integer(schema, json.as_i64()?).ok()?,
        Wire::Float => (float()? as f32).into(),
        Wire::Double => float()?.into(),
        Wire::String | Wire::Enum(_) => json.as_str()?.into(),
        Wire::Bytes | Wire::Fixed(_) => decode::from_bytes(
            schema,
            json.as_str()?.chars().map(|one| u8::try_from(one).ok()).collect::<Option<_>>()?,
        )
        .ok()?,
        Wire::Array(items) => Value::Array(
            json.as_array()?.iter().map(|item| default_value(items, item)).collect::<Option<_>>()?,
        ),
        Wire::Map(entry) => {
            let pair =
                |key: &Json, value| Some((default_value(&entry.0, key)?, default_value(&entry.1, value)?));
            let members =
                json.as_object().into_iter().flatten().map(|(key, value)| pair(&key.as_str().into(), value));
            let entries =
                json.as_array().into_iter().flatten().map(|entry| pair(&entry["key"], &entry["value"]));
            members.chain(entries).collect::<Option<Map>>()?.into()
        }
        Wire::Record(_) | Wire::Union(_) | Wire::Anything => return None,
    })
}
