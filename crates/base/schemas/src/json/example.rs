//! A value with the structure of a JSON Schema. It follows types, choices and lower bounds, but no patterns or conditions.

use serde_json::{Map, Value};

use super::{Id, Json, Node, ROOT};
use crate::json_size;
use crate::readable::{EXAMPLE_DEPTH_MAX, EXAMPLE_UUID, EXAMPLE_VALUES_MAX};

const TEXT_LENGTH_MAX: u64 = 100;

struct Example<'a> {
    json: &'a Json,
    /// The schemas around the current one. A recursive schema ends where it would contain itself.
    enclosing: Vec<Id>,
    values_left: usize,
}

impl Json {
    pub fn example(&self) -> Option<Value> {
        Example { json: self, enclosing: Vec::new(), values_left: EXAMPLE_VALUES_MAX }.value(ROOT)
    }
}

impl Example<'_> {
    fn value(&mut self, id: Id) -> Option<Value> {
        self.values_left = self.values_left.checked_sub(1)?;
        let node = &self.json.nodes[id];
        if node.is_never || self.enclosing.contains(&id) || self.enclosing.len() > EXAMPLE_DEPTH_MAX {
            return None;
        }
        if let Some(given) = node.keyword("const").or(node.list("enum").first()) {
            self.values_left = self.values_left.checked_sub(json_size::weight(given))?;
            return Some(given.clone());
        }
        self.enclosing.push(id);
        let mut parts: Vec<Value> = self.own(node).into_iter().collect();
        parts.extend(node.reference.iter().chain(&node.all_of).filter_map(|part| self.value(*part)));
        for choices in [&node.one_of, &node.any_of] {
            // A null shows nothing of the type, so it comes last.
            parts.extend(choices.iter().filter_map(|choice| self.value(*choice)).min_by_key(Value::is_null));
        }
        self.enclosing.pop();
        let has_parts = node.reference.is_some() || !node.one_of.is_empty() || !node.any_of.is_empty();
        parts.into_iter().reduce(merge).or((!has_parts).then_some(Value::Null))
    }

    fn own(&mut self, node: &Node) -> Option<Value> {
        let listed = node.list("type").iter().filter_map(Value::as_str).min_by_key(|name| *name == "null");
        let implied = (!node.properties.is_empty()).then_some("object");
        Some(match node.keyword("type").and_then(Value::as_str).or(listed).or(implied)? {
            "object" => {
                let mut members = Map::new();
                for (name, member) in node.properties.iter().take(self.values_left) {
                    self.values_left = self.values_left.checked_sub(name.len() / 64)?;
                    members.extend(self.value(*member).map(|value| (name.clone(), value)));
                }
                members.into()
            }
            "array" if node.prefix_items.is_empty() => {
                node.items.and_then(|item| self.value(item)).into_iter().collect()
            }
            "array" => node.prefix_items.iter().map_while(|item| self.value(*item)).collect(),
            "string" => text(node).into(),
            "integer" | "number" => {
                let above = node.keyword("exclusiveMinimum").and_then(Value::as_i64);
                let least = above.map(|bound| bound.saturating_add(1).into());
                least
                    .or(node.keyword("minimum").filter(|bound| bound.is_number()).cloned())
                    .unwrap_or(0.into())
            }
            "boolean" => false.into(),
            _ => Value::Null,
        })
    }
}

fn text(node: &Node) -> String {
    let length = node.keyword("minLength").and_then(Value::as_u64).unwrap_or(0);
    match node.keyword("format").and_then(Value::as_str) {
        Some("date") => "2026-01-31".to_owned(),
        Some("time") => "09:30:00Z".to_owned(),
        Some("date-time") => "2026-01-31T09:30:00Z".to_owned(),
        Some("uuid") => EXAMPLE_UUID.to_owned(),
        Some("email") => "name@example.com".to_owned(),
        Some("uri") => "https://example.com/".to_owned(),
        _ => "a".repeat(length.min(TEXT_LENGTH_MAX) as usize),
    }
}

fn merge(first: Value, second: Value) -> Value {
    match (first, second) {
        (Value::Object(mut members), Value::Object(more)) => {
            members.extend(more);
            members.into()
        }
        (Value::Null, second) => second,
        (first, _) => first,
    }
}
