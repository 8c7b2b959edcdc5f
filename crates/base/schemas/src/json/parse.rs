//! Builds the graph of a JSON Schema. A `$ref` leads only into the schema and its imports, never to a file or a server.

use std::collections::BTreeMap;
use std::rc::Rc;

use jsonschema::uri;
use serde_json::{Map, Value};

use super::{Assertions, Id, Json, Node, PatternList};
use crate::{Import, excerpt, json_size, json_text};

const NODES_MAX: usize = 100_000;
const PATTERNS_MAX: usize = 500;
/// An item of a list is compared with so many first ones, which keeps the work linear.
const REPETITION_REACH: usize = 32;
const URI_BYTES_MAX: usize = 2048;
/// The graph copies URIs and the values of keywords. Long bases, and references into values, can multiply those.
const COPIED_BYTES_MAX: usize = 64 << 20;
const DEFAULT_BASE: &str = "json-schema:///";
const ASSERTIONS: [&str; 19] = [
    "type",
    "enum",
    "const",
    "format",
    "minLength",
    "maxLength",
    "minimum",
    "maximum",
    "exclusiveMinimum",
    "exclusiveMaximum",
    "multipleOf",
    "minItems",
    "maxItems",
    "uniqueItems",
    "minContains",
    "maxContains",
    "required",
    "minProperties",
    "maxProperties",
];

type Object = Map<String, Value>;

/// What a subschema inherits from the schema around it.
#[derive(Clone)]
struct Scope {
    base: Rc<str>,
    /// Draft 2019-09 or later: keywords beside `$ref` count.
    is_modern: bool,
}

#[derive(Default)]
struct Parser<'a> {
    nodes: Vec<Node>,
    by_address: BTreeMap<*const Value, Id>,
    /// Documents, `$id`s and anchors by their URI.
    resources: BTreeMap<String, (&'a Value, Scope)>,
    unresolved: Vec<(Id, &'a str, Scope)>,
    patterns: BTreeMap<&'a str, usize>,
    copied_bytes: usize,
}

impl Json {
    pub fn parse(text: &str, imports: &[Import]) -> Result<Json, String> {
        let in_import =
            |import: &Import, error| format!("in the reference {}: {error}", excerpt(&import.name));
        let document = json_text::parse(text)?;
        let imported = imports
            .iter()
            .map(|import| json_text::parse(&import.text).map_err(|error| in_import(import, error)));
        let imported: Vec<Value> = imported.collect::<Result<_, _>>()?;
        let mut parser = Parser::default();
        parser.document(&document, DEFAULT_BASE)?;
        let first_imported = parser.nodes.len();
        for (import, value) in imports.iter().zip(&imported) {
            let scope = parser
                .document(value, &join(DEFAULT_BASE, &import.name))
                .map_err(|error| in_import(import, error))?;
            parser.resources.entry(import.name.clone()).or_insert((value, scope));
        }
        while let Some((id, reference, scope)) = parser.unresolved.pop() {
            parser.nodes[id].reference = parser.resolve(reference, &scope)?;
        }
        let mut patterns = vec![Value::Null; parser.patterns.len()];
        for (pattern, position) in &parser.patterns {
            patterns[*position] = (*pattern).into();
        }
        let patterns = PatternList::new(patterns);
        let nodes = parser.nodes;
        Ok(Json { document, nodes, first_imported, patterns })
    }
}

impl<'a> Parser<'a> {
    fn count_copy(&mut self, bytes: usize) -> Result<(), String> {
        self.copied_bytes += bytes;
        if self.copied_bytes > COPIED_BYTES_MAX {
            return Err(format!("the schema's keywords and URIs take more than {COPIED_BYTES_MAX} bytes"));
        }
        Ok(())
    }

    fn document(&mut self, value: &'a Value, base: &str) -> Result<Scope, String> {
        let draft = value.get("$schema").and_then(Value::as_str).unwrap_or_default();
        let scope = Scope { base: base.into(), is_modern: draft.contains("/draft/20") };
        self.resources.entry(base.to_owned()).or_insert((value, scope.clone()));
        self.schema(value, &scope)?;
        Ok(scope)
    }

    fn resolve(&mut self, reference: &str, scope: &Scope) -> Result<Option<Id>, String> {
        let (address, fragment) = reference.split_once('#').unwrap_or((reference, ""));
        let fragment = percent_encoding::percent_decode_str(fragment).decode_utf8_lossy();
        self.count_copy(scope.base.len())?;
        let absolute = join(&scope.base, address);
        let by_name = || {
            [address, address.trim_start_matches("./")].into_iter().find_map(|name| self.resources.get(name))
        };
        let found = self.resources.get(&absolute).or_else(by_name).and_then(|(resource, scope)| {
            if fragment.is_empty() || fragment.starts_with('/') {
                let target = resource.pointer(&fragment).or((fragment == "/").then_some(*resource))?;
                return Some((target, scope.clone()));
            }
            let base = identifier(resource).map_or(scope.base.to_string(), |id| join(&scope.base, id));
            [absolute.as_str(), &base]
                .iter()
                .find_map(|base| self.resources.get(&format!("{base}#{fragment}")).cloned())
        });
        match found {
            Some((target, scope)) => self.schema(target, &scope).map(Some),
            // The schemas of the drafts themselves need no import. They are taken to allow every value.
            None if absolute.contains("://json-schema.org/draft") => Ok(None),
            None => Err(format!(
                "the $ref \"{}\" leads nowhere: define its target in the schema, or add a reference of that name",
                excerpt(reference)
            )),
        }
    }

    fn schema(&mut self, value: &'a Value, scope: &Scope) -> Result<Id, String> {
        let id = self.nodes.len();
        if let Some(known) = self.by_address.get(&std::ptr::from_ref(value)) {
            return Ok(*known);
        } else if id == NODES_MAX {
            return Err(format!("the schema has more than {NODES_MAX} subschemas"));
        }
        self.by_address.insert(value, id);
        self.nodes.push(Node::default());
        match value {
            Value::Bool(allows) => self.nodes[id].is_never = !allows,
            Value::Object(object) => {
                let scope = self.enter(value, scope)?;
                self.object(id, object, &scope)?;
            }
            _ => return Err(format!("{} is not a schema: write an object, true or false", excerpt(value))),
        }
        Ok(id)
    }

    /// Registers the `$id` and the anchors of a schema, and returns the scope inside it.
    fn enter(&mut self, value: &'a Value, outer: &Scope) -> Result<Scope, String> {
        let mut scope = outer.clone();
        let id = identifier(value).unwrap_or_default();
        let (address, fragment) = id.split_once('#').unwrap_or((id, ""));
        if !address.is_empty() {
            self.count_copy(2 * outer.base.len())?;
            scope.base = join(&outer.base, address).into();
            if scope.base.len() > URI_BYTES_MAX {
                return Err(format!("an $id is longer than {URI_BYTES_MAX} bytes"));
            }
            self.resources.entry(scope.base.to_string()).or_insert((value, outer.clone()));
        }
        let anchors = ["$anchor", "$dynamicAnchor"].into_iter().filter_map(|name| value.get(name)?.as_str());
        for anchor in anchors.chain([fragment]).filter(|anchor| !anchor.is_empty()) {
            self.count_copy(scope.base.len())?;
            self.resources.entry(format!("{}#{anchor}", scope.base)).or_insert((value, outer.clone()));
        }
        Ok(scope)
    }

    fn object(&mut self, id: Id, object: &'a Object, scope: &Scope) -> Result<(), String> {
        self.nodes[id].has_default = object.contains_key("default");
        self.nodes[id].is_connect_bytes = object.get("connect.type").is_some_and(|name| name == "bytes");
        for name in ["definitions", "$defs"] {
            let definitions = object.get(name).and_then(Value::as_object).into_iter().flat_map(Map::values);
            definitions
                .filter(|value| value.is_object())
                .try_for_each(|value| self.schema(value, scope).map(drop))?;
        }
        if let Some(reference) =
            ["$ref", "$dynamicRef", "$recursiveRef"].iter().find_map(|name| object.get(*name))
        {
            self.unresolved.push((id, reference.as_str().ok_or("\"$ref\" must be a string")?, scope.clone()));
            if !scope.is_modern {
                return Ok(());
            }
        }
        self.nodes[id].assertions = assertions(object, scope);
        self.count_copy(self.nodes[id].assertions.weight * json_size::VALUE_BYTES)?;
        for (name, value) in object {
            self.keyword(id, name, value, object, scope)
                .map_err(|error| format!("in \"{name}\": {error}"))?;
        }
        Ok(())
    }

    fn keyword(
        &mut self,
        id: Id,
        name: &str,
        value: &'a Value,
        object: &Object,
        scope: &Scope,
    ) -> Result<(), String> {
        match name {
            "pattern" => {
                self.nodes[id].pattern = Some(self.pattern(value.as_str().ok_or("expected a string")?)?)
            }
            "allOf" => self.nodes[id].all_of = self.list(value, scope)?,
            "anyOf" => self.nodes[id].any_of = self.list(value, scope)?,
            "oneOf" => self.nodes[id].one_of = self.list(value, scope)?,
            "prefixItems" if scope.is_modern => self.nodes[id].prefix_items = self.list(value, scope)?,
            "items" if value.is_array() => self.nodes[id].prefix_items = self.list(value, scope)?,
            "additionalItems" if !object.get("items").is_some_and(Value::is_array) => {}
            "unevaluatedItems" | "unevaluatedProperties" if !scope.is_modern => {}
            "dependentRequired" | "dependentSchemas" if !scope.is_modern => {}
            "properties" | "patternProperties" | "dependencies" | "dependentRequired"
            | "dependentSchemas" => {
                for (key, member) in value.as_object().ok_or("expected an object")? {
                    self.member(id, name, key, member, scope)
                        .map_err(|error| format!("in \"{}\": {error}", excerpt(key)))?;
                }
            }
            _ if slot(&mut self.nodes[id], name).is_some() => {
                let child = self.schema(value, scope)?;
                slot(&mut self.nodes[id], name).into_iter().for_each(|slot| *slot = Some(child));
            }
            _ => {}
        }
        Ok(())
    }

    fn member(
        &mut self,
        id: Id,
        keyword: &str,
        key: &'a str,
        value: &'a Value,
        scope: &Scope,
    ) -> Result<(), String> {
        if let (true, Some(names)) = (keyword.starts_with("depend"), value.as_array()) {
            let names = names.iter().map(|name| name.as_str().map(str::to_owned)).collect::<Option<_>>();
            self.nodes[id]
                .dependent_required
                .insert(key.to_owned(), names.ok_or("expected names of properties")?);
            return Ok(());
        }
        let child = self.schema(value, scope)?;
        match keyword {
            "properties" => _ = self.nodes[id].properties.insert(key.to_owned(), child),
            "patternProperties" => {
                let pattern = self.pattern(key)?;
                self.nodes[id].pattern_properties.push((pattern, child));
            }
            _ => _ = self.nodes[id].dependent_schemas.insert(key.to_owned(), child),
        }
        Ok(())
    }

    fn list(&mut self, value: &'a Value, scope: &Scope) -> Result<Vec<Id>, String> {
        let items = value.as_array().ok_or("expected an array of schemas")?;
        let mut ids = Vec::new();
        for item in items {
            let id = self.schema(item, scope)?;
            let mut earlier = items.iter().take(ids.len().min(REPETITION_REACH));
            self.nodes[id].is_repetition = earlier.any(|other| other == item);
            ids.push(id);
        }
        Ok(ids)
    }

    fn pattern(&mut self, pattern: &'a str) -> Result<usize, String> {
        let next = self.patterns.len();
        let position = *self.patterns.entry(pattern).or_insert(next);
        if position == PATTERNS_MAX {
            return Err(format!("the schema has more than {PATTERNS_MAX} different patterns"));
        }
        Ok(position)
    }
}

/// The place of a keyword whose value is one schema.
fn slot<'a>(node: &'a mut Node, keyword: &str) -> Option<&'a mut Option<Id>> {
    Some(match keyword {
        "not" => &mut node.not,
        "if" => &mut node.condition,
        "then" => &mut node.then,
        "else" => &mut node.otherwise,
        "additionalProperties" => &mut node.additional_properties,
        "unevaluatedProperties" => &mut node.unevaluated_properties,
        "propertyNames" => &mut node.property_names,
        "items" | "additionalItems" => &mut node.items,
        "unevaluatedItems" => &mut node.unevaluated_items,
        "contains" => &mut node.contains,
        _ => return None,
    })
}

fn assertions(object: &Object, scope: &Scope) -> Assertions {
    let counts = |name: &str| ASSERTIONS.contains(&name) && (scope.is_modern || !name.ends_with("Contains"));
    let mut keywords: Object = object
        .iter()
        .filter(|(name, _)| counts(name))
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect();
    // In draft 4 these are flags beside the limit.
    for (flag, limit) in [("exclusiveMinimum", "minimum"), ("exclusiveMaximum", "maximum")] {
        if let Some(is_exclusive) = keywords.get(flag).and_then(Value::as_bool) {
            keywords.shift_remove(flag);
            if is_exclusive && let Some(value) = keywords.shift_remove(limit) {
                keywords.insert(flag.to_owned(), value);
            }
        }
    }
    let weight = keywords.values().map(json_size::weight).sum();
    let keywords = if keywords.is_empty() { Value::Null } else { keywords.into() };
    Assertions { keywords, checks_format: !scope.is_modern, weight, ..Assertions::default() }
}

fn identifier(schema: &Value) -> Option<&str> {
    schema.get("$id").or_else(|| schema.get("id"))?.as_str()
}

/// Resolves an address against a base, without a fragment. What is no URI stays as it is.
fn join(base: &str, address: &str) -> String {
    let address = address.split('#').next().unwrap_or_default();
    if address.is_empty() {
        return base.to_owned();
    }
    let resolved = uri::from_str(base).and_then(|base| uri::resolve_against(&base.borrow(), address));
    resolved.map_or_else(|_| address.to_owned(), |uri| uri.to_string())
}
