//! Writes an Avro schema with the order of attributes and the names that Avro's Java library writes.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::{Avro, Field, Id, Kind, Named, Node, split_name};
use crate::json_text::{self, Fractions};

/// Deeper than any text that is parsed; only inlined imports reach it.
const DEPTH_MAX: usize = 130;

type Object = Map<String, Value>;

struct Writer<'a> {
    avro: &'a Avro,
    normalize: bool,
    /// The types that are written by name.
    defined: BTreeSet<&'a str>,
    depth: usize,
    is_too_deep: bool,
}

impl Avro {
    pub fn text(&self, normalize: bool) -> String {
        let imported = self.nodes[..self.first_own].iter().filter_map(|node| node.named.as_ref());
        let defined = imported.map(|named| named.full_name.as_str()).collect();
        let mut writer = Writer { avro: self, normalize, defined, depth: 0, is_too_deep: false };
        json_text::write(&writer.schema(self.root, ""), Fractions::Double)
    }

    /// The text with the imported types inlined.
    pub fn resolved(&self) -> Result<String, String> {
        let mut writer =
            Writer { avro: self, normalize: false, defined: BTreeSet::new(), depth: 0, is_too_deep: false };
        let value = writer.schema(self.root, "");
        if writer.is_too_deep {
            return Err(format!("with its references the schema is nested deeper than {DEPTH_MAX} levels"));
        }
        Ok(json_text::write(&value, Fractions::Double))
    }
}

impl<'a> Writer<'a> {
    fn schema(&mut self, id: Id, namespace: &str) -> Value {
        if self.depth == DEPTH_MAX {
            self.is_too_deep = true;
            return Value::Null;
        }
        self.depth += 1;
        let node = &self.avro.nodes[id];
        let value = match (&node.named, &node.kind) {
            (Some(named), _) if !self.defined.insert(&named.full_name) => {
                self.reference(&named.full_name, namespace).into()
            }
            (Some(named), _) => self.named(node, named, namespace).into(),
            (None, Kind::Union(branches)) => {
                branches.iter().map(|branch| self.schema(*branch, namespace)).collect()
            }
            (None, _) => self.unnamed(node, namespace),
        };
        self.depth -= 1;
        value
    }

    fn reference(&self, full_name: &str, namespace: &str) -> String {
        // A name without a namespace means the enclosing namespace's type, if there is one.
        if !full_name.contains('.') && self.defined.contains(format!("{namespace}.{full_name}").as_str()) {
            return format!(".{full_name}");
        }
        relative(full_name, namespace).to_owned()
    }

    fn unnamed(&mut self, node: &Node, namespace: &str) -> Value {
        let mut object = Object::new();
        put(&mut object, "type", Some(node.kind.name()));
        match node.kind {
            Kind::Array(items) => put(&mut object, "items", Some(self.schema(items, namespace))),
            Kind::Map(values) => put(&mut object, "values", Some(self.schema(values, namespace))),
            _ if node.properties.is_empty() => return node.kind.name().into(),
            _ => {}
        }
        self.properties(&node.properties, &mut object);
        object.into()
    }

    fn named(&mut self, node: &Node, named: &Named, enclosing: &str) -> Object {
        let (namespace, name) = split_name(&named.full_name);
        let is_error = matches!(node.kind, Kind::Record { is_error: true, .. });
        let mut object = Object::new();
        put(&mut object, "type", Some(if is_error { "error" } else { node.kind.name() }));
        put(&mut object, "name", Some(name));
        put(&mut object, "namespace", (namespace != enclosing).then_some(namespace));
        put(&mut object, "doc", named.doc.as_deref());
        match &node.kind {
            Kind::Enum { symbols, default } => {
                put(&mut object, "symbols", Some(symbols.as_slice()));
                put(&mut object, "default", default.as_deref());
            }
            Kind::Fixed(size) => put(&mut object, "size", Some(*size)),
            _ => {
                let fields: Value = node.fields().iter().map(|field| self.field(field, namespace)).collect();
                put(&mut object, "fields", Some(fields));
            }
        }
        self.properties(&node.properties, &mut object);
        let aliases = self.in_order(&named.aliases).into_iter().map(|alias| match split_name(alias) {
            ("", name) if !namespace.is_empty() => format!(".{name}"),
            _ => relative(alias, namespace).to_owned(),
        });
        put(&mut object, "aliases", (!named.aliases.is_empty()).then(|| aliases.collect::<Value>()));
        object
    }

    fn field(&mut self, field: &Field, namespace: &str) -> Object {
        let mut object = Object::new();
        put(&mut object, "name", Some(field.name.as_str()));
        put(&mut object, "type", Some(self.schema(field.node, namespace)));
        put(&mut object, "doc", field.doc.as_deref());
        put(&mut object, "default", field.default.as_ref().map(|default| self.value(default)));
        put(&mut object, "order", field.order.as_deref());
        put(&mut object, "aliases", (!field.aliases.is_empty()).then(|| self.in_order(&field.aliases)));
        self.properties(&field.properties, &mut object);
        object
    }

    fn properties(&self, properties: &Object, object: &mut Object) {
        let mut entries: Vec<_> = properties.iter().collect();
        if self.normalize {
            let is_logical = |name: &str| {
                properties.contains_key("logicalType")
                    && ["logicalType", "precision", "scale"].contains(&name)
            };
            entries.sort_by_key(|(name, _)| (!is_logical(name), *name));
        }
        object.extend(entries.into_iter().map(|(name, value)| (name.clone(), self.value(value))));
    }

    fn value(&self, value: &Value) -> Value {
        let mut value = value.clone();
        if self.normalize {
            value.sort_all_objects();
        }
        value
    }

    fn in_order<'b>(&self, names: &'b [String]) -> Vec<&'b str> {
        let mut names: Vec<&str> = names.iter().map(String::as_str).collect();
        if self.normalize {
            names.sort_unstable();
        }
        names
    }
}

fn put(object: &mut Object, name: &str, value: Option<impl Into<Value>>) {
    object.extend(value.map(|value| (name.to_owned(), value.into())));
}

/// The short name if it means the same type in `namespace`, and otherwise the full name.
fn relative<'a>(full_name: &'a str, namespace: &str) -> &'a str {
    let (own, name) = split_name(full_name);
    let is_keyword = Kind::primitive(name).is_some()
        || ["record", "enum", "array", "map", "union", "fixed"].contains(&name);
    if own == namespace && !is_keyword { name } else { full_name }
}
