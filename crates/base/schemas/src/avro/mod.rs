//! Avro schemas as a graph of nodes.
//!
//! The crate `apache-avro` serves only the interop tests. Its schemas lose the order and some of the attributes that the
//! stored text needs, and its decoder limits neither the depth nor the number of values.

mod compare;
mod decode;
mod encode;
mod example;
mod fingerprint;
mod forward;
mod logical;
mod parse;
mod resolve;
mod text;
pub mod varint;

use serde_json::{Map, Value};

pub(crate) use compare::compare;
pub(crate) use decode::Unions;
pub(crate) use encode::Form;

/// The position of a node in `Avro::nodes`.
type Id = usize;

#[derive(Debug)]
pub(crate) struct Avro {
    nodes: Vec<Node>,
    pub root: Id,
    /// The nodes before this one come from imports.
    first_own: Id,
}

#[derive(Debug)]
struct Node {
    kind: Kind,
    /// Records, enums and fixed have a name.
    named: Option<Named>,
    /// The attributes that Avro does not define, and those of logical types.
    properties: Map<String, Value>,
}

#[derive(Debug)]
enum Kind {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
    Array(Id),
    Map(Id),
    Union(Vec<Id>),
    Record { fields: Vec<Field>, is_error: bool },
    Enum { symbols: Vec<String>, default: Option<String> },
    Fixed(usize),
}

#[derive(Debug)]
struct Named {
    full_name: String,
    doc: Option<String>,
    /// Full names.
    aliases: Vec<String>,
}

#[derive(Debug)]
struct Field {
    name: String,
    node: Id,
    doc: Option<String>,
    default: Option<Value>,
    /// `None` is ascending.
    order: Option<String>,
    aliases: Vec<String>,
    properties: Map<String, Value>,
}

impl Kind {
    fn primitive(name: &str) -> Option<Kind> {
        let all = [
            Kind::Null,
            Kind::Boolean,
            Kind::Int,
            Kind::Long,
            Kind::Float,
            Kind::Double,
            Kind::Bytes,
            Kind::String,
        ];
        all.into_iter().find(|kind| kind.name() == name)
    }

    fn name(&self) -> &'static str {
        match self {
            Kind::Null => "null",
            Kind::Boolean => "boolean",
            Kind::Int => "int",
            Kind::Long => "long",
            Kind::Float => "float",
            Kind::Double => "double",
            Kind::Bytes => "bytes",
            Kind::String => "string",
            Kind::Array(_) => "array",
            Kind::Map(_) => "map",
            Kind::Union(_) => "union",
            Kind::Record { .. } => "record",
            Kind::Enum { .. } => "enum",
            Kind::Fixed(_) => "fixed",
        }
    }
}

/// The namespace, which may be empty, and the short name.
fn split_name(full_name: &str) -> (&str, &str) {
    full_name.rsplit_once('.').unwrap_or(("", full_name))
}

impl Node {
    /// The name of the node as a branch of a union.
    fn type_name(&self) -> &str {
        self.named.as_ref().map_or(self.kind.name(), |named| &named.full_name)
    }

    fn fields(&self) -> &[Field] {
        match &self.kind {
            Kind::Record { fields, .. } => fields,
            _ => &[],
        }
    }
}

impl Avro {
    pub fn type_name(&self, id: Id) -> &str {
        self.nodes[id].type_name()
    }

    pub fn field_names(&self) -> Vec<&str> {
        self.nodes[self.first_own..].iter().flat_map(Node::fields).map(|field| field.name.as_str()).collect()
    }
}
