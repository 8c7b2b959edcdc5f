//! Reads an Avro schema as Avro's Java library does. The depth of JSON limits the recursion.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::{Avro, Field, Id, Kind, Named, Node, forward, split_name};
use crate::{Import, excerpt, json_text};

const NAME_BYTES_MAX: usize = 1024;
const ALIASES_MAX: usize = 10_000;
const NODES_MAX: usize = 200_000;
const TYPE_ATTRIBUTES: &[&str] =
    &["doc", "fields", "items", "name", "namespace", "size", "symbols", "values", "type", "aliases"];
const FIELD_ATTRIBUTES: &[&str] = &["default", "doc", "name", "order", "type", "aliases"];

type Object = Map<String, Value>;

#[derive(Default)]
struct Parser {
    nodes: Vec<Node>,
    names: BTreeMap<String, Id>,
    /// The types that are used, but not defined yet.
    pending: BTreeMap<String, Id>,
    has_forward_references: bool,
    /// Two imports may each define a type that they share.
    is_import: bool,
    /// The aliases of types, each of which holds a full name.
    aliases: usize,
}

impl Avro {
    pub fn parse(text: &str, imports: &[Import]) -> Result<Avro, String> {
        let mut parser = Parser { is_import: true, ..Parser::default() };
        for import in imports {
            json_text::parse(&import.text)
                .and_then(|value| parser.document(&value))
                .map_err(|error| format!("in the reference {}: {error}", excerpt(&import.name)))?;
        }
        parser.is_import = false;
        let first_own = parser.nodes.len();
        let root = parser.document(&json_text::parse(text)?)?;
        let avro = Avro { nodes: parser.nodes, root, first_own };
        if parser.has_forward_references {
            avro.check_stored_depth()?;
        }
        Ok(avro)
    }

    pub fn validate(&self) -> Result<(), String> {
        for node in &self.nodes[self.first_own..] {
            node.named.iter().try_for_each(|named| check_name(split_name(&named.full_name).1))?;
            if let Kind::Enum { symbols, .. } = &node.kind {
                symbols.iter().try_for_each(|symbol| check_name(symbol))?;
            }
            node.fields().iter().try_for_each(|field| check_name(&field.name))?;
        }
        self.check_defaults()
    }
}

fn check_name(name: &str) -> Result<(), String> {
    let begins_well = name.starts_with(|first: char| first.is_alphabetic() || first == '_');
    if begins_well && name.chars().all(|character| character.is_alphanumeric() || character == '_') {
        return Ok(());
    }
    Err(format!(
        "the name \"{}\" must begin with a letter or _, and have only letters, digits and _",
        excerpt(name)
    ))
}

impl Parser {
    fn add(&mut self, kind: Kind, properties: Object) -> Result<Id, String> {
        if self.nodes.len() == NODES_MAX {
            return Err(format!("the schema has more than {NODES_MAX} types"));
        }
        self.nodes.push(Node { kind, named: None, properties });
        Ok(self.nodes.len() - 1)
    }

    /// A schema or one of its imports, which must define all types that it uses.
    fn document(&mut self, value: &Value) -> Result<Id, String> {
        let root = self.schema(value, "")?;
        match self.pending.values().min() {
            Some(first) => Err(forward::undefined(&self.nodes, *first)),
            None => Ok(root),
        }
    }

    fn schema(&mut self, value: &Value, namespace: &str) -> Result<Id, String> {
        match value {
            Value::String(name) => self.by_name(name, namespace, Object::new()),
            Value::Array(branches) => self.union(branches, namespace),
            Value::Object(object) => self.object(object, namespace),
            _ => Err(format!("{} is not a type: write a name, an object or an array", excerpt(value))),
        }
    }

    fn by_name(&mut self, name: &str, namespace: &str, properties: Object) -> Result<Id, String> {
        if let Some(kind) = Kind::primitive(name) {
            return self.add(kind, properties);
        }
        let full_name = qualify(name, namespace)?;
        let found = self.names.get(&full_name).or_else(|| self.pending.get(&full_name));
        if let Some(id) = found.or_else(|| self.names.get(name)) {
            return Ok(*id);
        }
        let id = self.add(Kind::Null, Object::new())?;
        self.nodes[id].named = Some(Named { full_name: full_name.clone(), doc: None, aliases: Vec::new() });
        self.pending.insert(full_name, id);
        self.has_forward_references = true;
        Ok(id)
    }

    fn union(&mut self, branches: &[Value], namespace: &str) -> Result<Id, String> {
        let ids: Vec<Id> =
            branches.iter().map(|branch| self.schema(branch, namespace)).collect::<Result<_, _>>()?;
        if ids.iter().any(|id| matches!(self.nodes[*id].kind, Kind::Union(_))) {
            return Err("a union may not be a branch of a union".to_owned());
        }
        distinct("branch", ids.iter().map(|id| self.nodes[*id].type_name()))?;
        self.add(Kind::Union(ids), Object::new())
    }

    fn object(&mut self, object: &Object, namespace: &str) -> Result<Id, String> {
        let kind = match required(object, "type")? {
            Value::String(name) => match name.as_str() {
                "record" | "error" | "enum" | "fixed" => return self.named(name, object, namespace),
                "array" => Kind::Array(self.schema(required(object, "items")?, namespace)?),
                "map" => Kind::Map(self.schema(required(object, "values")?, namespace)?),
                _ => return self.by_name(name, namespace, others(object, TYPE_ATTRIBUTES)),
            },
            other => return Err(format!("\"type\" must be the name of a type here, not {}", excerpt(other))),
        };
        self.add(kind, others(object, TYPE_ATTRIBUTES))
    }

    fn named(&mut self, kind: &str, object: &Object, enclosing: &str) -> Result<Id, String> {
        let full_name = qualify(name_of(object)?, text(object, "namespace").unwrap_or(enclosing))?;
        if Kind::primitive(&full_name).is_some() || (self.names.contains_key(&full_name) && !self.is_import) {
            return Err(format!("the type {full_name} is defined twice"));
        }
        let namespace = split_name(&full_name).0;
        let aliases = aliases(object)?;
        self.aliases += aliases.len();
        if self.aliases > ALIASES_MAX {
            return Err(format!("the types have more than {ALIASES_MAX} aliases"));
        }
        let aliases = aliases.iter().map(|alias| qualify(alias, namespace)).collect::<Result<_, _>>()?;
        // The node exists before its fields do, because they may refer to it.
        let id = match self.pending.remove(&full_name) {
            Some(id) => id,
            None => self.add(Kind::Null, Object::new())?,
        };
        self.nodes[id].properties = others(object, TYPE_ATTRIBUTES);
        let doc = text(object, "doc").map(str::to_owned);
        self.nodes[id].named = Some(Named { full_name: full_name.clone(), doc, aliases });
        self.names.entry(full_name.clone()).or_insert(id);
        let parsed = match kind {
            "enum" => {
                self.nodes[id].properties.shift_remove("default");
                enumeration(object)
            }
            "fixed" => fixed(object),
            _ => self
                .fields(object, namespace)
                .map(|fields| Kind::Record { fields, is_error: kind == "error" }),
        };
        self.nodes[id].kind = parsed.map_err(|error| format!("in {}: {error}", excerpt(&full_name)))?;
        Ok(id)
    }

    fn fields(&mut self, record: &Object, namespace: &str) -> Result<Vec<Field>, String> {
        let values = required(record, "fields")?.as_array().ok_or("\"fields\" must be an array")?;
        let mut fields = Vec::new();
        for value in values {
            let object = value.as_object().ok_or("a field must be an object with \"name\" and \"type\"")?;
            let name = name_of(object)?;
            let field = self.field(name, object, namespace);
            fields.push(field.map_err(|error| format!("field {}: {error}", excerpt(name)))?);
        }
        distinct("field", fields.iter().map(|field| field.name.as_str()))?;
        Ok(fields)
    }

    fn field(&mut self, name: &str, object: &Object, namespace: &str) -> Result<Field, String> {
        let node = self.schema(required(object, "type")?, namespace)?;
        let order = match text(object, "order").map(str::to_ascii_lowercase) {
            Some(order) if order == "descending" || order == "ignore" => Some(order),
            Some(order) if order != "ascending" => {
                return Err("\"order\" must be ascending, descending or ignore".to_owned());
            }
            _ => None,
        };
        let mut default = object.get("default").cloned();
        if let (Kind::Float | Kind::Double, Some(digits)) = (&self.nodes[node].kind, text(object, "default"))
            && let Some(number) = digits.parse().ok().and_then(serde_json::Number::from_f64)
        {
            default = Some(number.into());
        }
        let (doc, properties) = (text(object, "doc").map(str::to_owned), others(object, FIELD_ATTRIBUTES));
        Ok(Field { name: name.to_owned(), node, doc, default, order, aliases: aliases(object)?, properties })
    }
}

fn enumeration(object: &Object) -> Result<Kind, String> {
    let symbols = strings(required(object, "symbols")?).ok_or("\"symbols\" must be an array of strings")?;
    distinct("symbol", symbols.iter().map(String::as_str))?;
    if symbols.iter().any(|symbol| symbol.len() > NAME_BYTES_MAX) {
        return Err(format!("a symbol is longer than {NAME_BYTES_MAX} bytes"));
    }
    let default = text(object, "default").map(str::to_owned);
    match &default {
        Some(symbol) if !symbols.contains(symbol) => {
            Err(format!("the default {} is not a symbol", excerpt(symbol)))
        }
        _ => Ok(Kind::Enum { symbols, default }),
    }
}

fn fixed(object: &Object) -> Result<Kind, String> {
    let size = required(object, "size")?.as_u64().filter(|size| i32::try_from(*size).is_ok());
    Ok(Kind::Fixed(size.ok_or("\"size\" must be a number of bytes")? as usize))
}

fn qualify(name: &str, namespace: &str) -> Result<String, String> {
    if name.len() + namespace.len() > NAME_BYTES_MAX {
        return Err(format!("the name {} is longer than {NAME_BYTES_MAX} bytes", excerpt(name)));
    }
    let full_name = if name.contains('.') { name.to_owned() } else { format!("{namespace}.{name}") };
    match full_name.trim_start_matches('.') {
        full_name if full_name.is_empty() || full_name.ends_with('.') => Err("a name is empty".to_owned()),
        full_name => Ok(full_name.to_owned()),
    }
}

fn required<'a>(object: &'a Object, name: &str) -> Result<&'a Value, String> {
    object.get(name).ok_or_else(|| format!("\"{name}\" is missing"))
}

fn text<'a>(object: &'a Object, name: &str) -> Option<&'a str> {
    object.get(name)?.as_str()
}

fn name_of(object: &Object) -> Result<&str, String> {
    let name = required(object, "name")?.as_str().filter(|name| name.len() <= NAME_BYTES_MAX);
    name.ok_or_else(|| format!("\"name\" must be a string of at most {NAME_BYTES_MAX} bytes"))
}

fn strings(value: &Value) -> Option<Vec<String>> {
    value.as_array()?.iter().map(|item| item.as_str().map(str::to_owned)).collect()
}

fn aliases(object: &Object) -> Result<Vec<String>, String> {
    let mut aliases = object
        .get("aliases")
        .map_or(Some(Vec::new()), strings)
        .ok_or("\"aliases\" must be an array of strings")?;
    let mut seen = BTreeSet::new();
    aliases.retain(|alias| seen.insert(alias.clone()));
    Ok(aliases)
}

fn others(object: &Object, known: &[&str]) -> Object {
    let unknown = object.iter().filter(|(name, _)| !known.contains(&name.as_str()));
    unknown.map(|(name, value)| (name.clone(), value.clone())).collect()
}

fn distinct<'a>(what: &str, mut names: impl Iterator<Item = &'a str>) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    match names.find(|name| !seen.insert(*name)) {
        Some(name) => Err(format!("the {what} {} occurs twice", excerpt(name))),
        None => Ok(()),
    }
}
