//! The names of `MaskField` and `ReplaceField`. Dots lead into structs, maps and the items of arrays, unless a field has
//! the whole name. In a change event, a name below `after` also stands for the one below `before`.
//!
//! A name that finds no field leaves private data in the record, so [`Guard`] looks for what it was meant to find.

use connect_api::{ACCEPT_LOSSES, Data, Health, Loss, Result, Schema, Type, Value};

use crate::shape::Cache;

/// Shorter names often differ in one letter by design, as `card` and `cart` do.
const TYPO_LETTERS_MIN: usize = 5;
/// The worker's validation knows the warnings of [`Guard`] by this start of their keys.
const WARNING_KEY: &str = "unmatched name ";

/// The rest of a name, if it leads into this field. `is_event` tells whether the field has a sibling `after`.
pub fn below<'a>(name: &'a str, field: &str, is_event: bool) -> Option<&'a str> {
    let own = name.strip_prefix(field).and_then(|rest| rest.strip_prefix('.'));
    if is_event && field == "before" { own.or(name.strip_prefix("after.")) } else { own }
}

/// Refuses a record in which a name finds no field, but nearly does. Other records pass, because a connector may carry
/// many tables, of which few have the field.
pub struct Guard {
    transform: &'static str,
    loss: Loss,
    names: Vec<String>,
    /// For each name, whether it has found a field in some record.
    has_matched: Vec<bool>,
    checked: Cache<()>,
}

impl Guard {
    pub fn new(transform: &'static str, loss: Loss, names: &[String]) -> Guard {
        Guard {
            transform,
            loss,
            names: names.to_vec(),
            has_matched: vec![false; names.len()],
            checked: Cache::default(),
        }
    }

    pub fn check(&mut self, data: &Data, health: &Health) -> Result<()> {
        match &data.schema {
            _ if self.names.is_empty() => Ok(()),
            // Schema changes and transactions have fields such as `name` and `id`, but no rows.
            Some(schema) if schema.name().is_some_and(|name| name.starts_with("io.debezium.connector.")) => {
                Ok(())
            }
            Some(schema) if schema.kind() == Type::Struct => {
                let mut checked = std::mem::take(&mut self.checked);
                let outcome = checked.get(schema, || self.check_all(Node::Schema(schema), health)).map(drop);
                self.checked = checked;
                outcome
            }
            // Without a schema, each record would need a search.
            None if self.has_matched.contains(&false) => self.check_all(Node::Value(&data.value), health),
            _ => Ok(()),
        }
    }

    fn check_all(&mut self, root: Node<'_>, health: &Health) -> Result<()> {
        if health.accepted_losses().contains(self.loss) {
            return Ok(());
        }
        let transform = self.transform;
        for (name, has_matched) in self.names.iter().zip(&mut self.has_matched) {
            let key = || format!("{WARNING_KEY}{transform} {name}");
            let mut search =
                Search { name, listed: &self.names, is_doubtful: !*has_matched, is_found: false, near: None };
            root.visit(&mut String::new(), &mut search);
            if search.is_found {
                *has_matched = true;
                health.clear_warning(&key());
            } else if let Some(near) = search.near {
                let what = format_args!("{transform} finds no field {name}, but the record has {near}");
                return Err(self.loss.refusal(what, "correct the name"));
            } else if !*has_matched && matches!(root, Node::Schema(_)) && self.loss == Loss::UnmatchedMask {
                let loss = self.loss.name();
                health.warn(&key(), format_args!(
                    "{transform} has found the field {name} in no schema. Correct the name, or set {ACCEPT_LOSSES}={loss}."
                ));
            }
        }
        Ok(())
    }
}

#[derive(Clone, Copy)]
enum Node<'a> {
    Schema(&'a Schema),
    Value(&'a Value),
}

impl Node<'_> {
    /// Shows `search` each field below this node, whose own path is `path`.
    fn visit(self, path: &mut String, search: &mut Search<'_>) {
        let mut enter = |name: &str, node: Node<'_>| {
            let length = path.len();
            if length > 0 {
                path.push('.');
            }
            path.push_str(name);
            search.on_field(path, node);
            node.visit(path, search);
            path.truncate(length);
        };
        match self {
            Node::Schema(schema) => match schema.value_schema() {
                Some(items) if schema.kind() == Type::Array => Node::Schema(items).visit(path, search),
                _ => {
                    for field in schema.fields() {
                        enter(&field.name, Node::Schema(&field.schema));
                    }
                }
            },
            Node::Value(Value::Map(map)) => {
                for (key, value) in map.iter() {
                    enter(key.as_str().unwrap_or_default(), Node::Value(value));
                }
            }
            Node::Value(Value::Array(items)) => {
                for item in items {
                    Node::Value(item).visit(path, search);
                }
            }
            Node::Value(_) => {}
        }
    }

    fn kind(self) -> Option<Type> {
        match self {
            Node::Schema(schema) => Some(schema.kind()),
            Node::Value(value) => value.kind(),
        }
    }
}

struct Search<'a> {
    name: &'a str,
    listed: &'a [String],
    /// A name that has found a field in another record is no typo.
    is_doubtful: bool,
    is_found: bool,
    near: Option<String>,
}

impl Search<'_> {
    fn on_field(&mut self, path: &str, node: Node<'_>) {
        let name = self.name;
        let is_twin =
            path.strip_prefix("before.").is_some_and(|rest| name.strip_prefix("after.") == Some(rest));
        let leads_inside = below(name, path, false).is_some();
        // A schema does not list the keys of a map.
        let may_be_key = leads_inside && matches!(node, Node::Schema(schema) if schema.kind() == Type::Map);
        if path == name || is_twin || may_be_key {
            self.is_found = true;
        } else if leads_inside && matches!(node.kind(), Some(Type::String | Type::Bytes)) {
            self.near = Some(format!("{path}, which is not a struct"));
        } else if self.near.is_none() && self.is_near(path) && !self.is_listed(path) {
            self.near = Some(path.to_owned());
        }
    }

    fn is_listed(&self, path: &str) -> bool {
        let twin = path.strip_prefix("before.");
        let is_twin = |name: &str| twin.is_some() && name.strip_prefix("after.") == twin;
        self.listed.iter().any(|name| name == path || is_twin(name) || below(path, name, false).is_some())
    }

    fn is_near(&self, path: &str) -> bool {
        if letters(in_row(path)).eq(letters(in_row(self.name))) {
            return true;
        }
        // These parts of a change event have no data of the user's.
        if !self.is_doubtful || path.starts_with("source.") || path.starts_with("transaction.") {
            return false;
        }
        let own = last_part(self.name);
        let other = last_part(path);
        letters(own).eq(letters(other)) || is_typo(own.as_bytes(), other.as_bytes())
    }
}

fn in_row(path: &str) -> &str {
    path.strip_prefix("after.").or(path.strip_prefix("before.")).unwrap_or(path)
}

fn last_part(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}

/// What `firstName`, `first_name` and `FIRST-NAME` have in common. `_id` is another field than `id`.
fn letters(name: &str) -> impl Iterator<Item = char> {
    let kept = name.char_indices().filter(|(at, letter)| *at == 0 || !"_-. ".contains(*letter));
    kept.flat_map(|(_, letter)| letter.to_lowercase())
}

/// Whether one letter is added, missing or another, or two are swapped. A digit makes another field, as in `phone2`.
fn is_typo(name: &[u8], other: &[u8]) -> bool {
    if name.len().max(other.len()) < TYPO_LETTERS_MIN {
        return false;
    }
    let start = name.iter().zip(other).take_while(|(a, b)| a.eq_ignore_ascii_case(b)).count();
    let end = name[start..]
        .iter()
        .rev()
        .zip(other[start..].iter().rev())
        .take_while(|(a, b)| a.eq_ignore_ascii_case(b))
        .count();
    match (&name[start..name.len() - end], &other[start..other.len() - end]) {
        ([letter], []) | ([], [letter]) => letter.is_ascii_alphabetic(),
        ([a], [b]) => a.is_ascii_alphabetic() && b.is_ascii_alphabetic(),
        ([a, b], [c, d]) => a == d && b == c && a.is_ascii_alphabetic(),
        _ => false,
    }
}
