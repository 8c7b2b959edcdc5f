//! The items of `add.fields` and `add.headers`: which part of an event each names, and under which name it is added.

use connect_api::{Error, Result, Schema, Str, Struct, Value};

use crate::shape::colon_parts;

/// `field`, `struct.field`, or either with `:name` after it.
pub struct Reference {
    parent: Option<String>,
    pub field: String,
    pub name: Str,
}

/// A reference in the events of one schema.
pub struct Resolved {
    pub name: Str,
    pub schema: Schema,
    parent: Option<usize>,
    /// The parent lacks the field, and the event has it.
    is_of_event: bool,
    index: usize,
}

impl Reference {
    pub fn parse(item: &str, prefix: &str) -> Result<Reference> {
        let (path, alias) = match colon_parts(item)[..] {
            [path] => (path, None),
            [path, alias] => (path, Some(alias)),
            _ => {
                return Err(Error::config(format_args!(
                    "Unexpected field name: {item}. Write field or field:name."
                )));
            }
        };
        let (parent, field, name) = match path.split('.').collect::<Vec<_>>()[..] {
            [parent, field, ..] => (Some(parent), field, format!("{parent}_{field}")),
            _ => (usual_parent(path), path, path.to_owned()),
        };
        let name = format!("{prefix}{}", alias.unwrap_or(&name)).into();
        Ok(Reference { parent: parent.map(str::to_owned), field: field.to_owned(), name })
    }

    /// `None` if the events have no such field.
    fn resolve(&self, event: &Schema) -> Result<Option<Resolved>> {
        let find = |name: &String| {
            event.field(name).ok_or_else(|| Error::data(format_args!("The event has no struct {name}")))
        };
        let parent = self.parent.as_ref().map(find).transpose()?;
        let of_parent = parent.and_then(|parent| parent.schema.field(&self.field));
        Ok(of_parent.or_else(|| event.field(&self.field)).map(|field| Resolved {
            name: self.name.clone(),
            // A struct's value holds its schema, so that schema must stay.
            schema: match field.schema.fields() {
                [] => field.schema.to_builder().optional().default_value(Value::Null).build(),
                _ => field.schema.clone(),
            },
            parent: parent.map(|parent| parent.index),
            is_of_event: of_parent.is_none(),
            index: field.index,
        }))
    }
}

fn usual_parent(field: &str) -> Option<&'static str> {
    match field {
        "id" | "data_collection_order" | "total_order" => Some("transaction"),
        "op" | "ts_ms" | "ts_us" | "ts_ns" => None,
        "updateDescription" => Some("updateDescription"),
        _ => Some("source"),
    }
}

pub fn resolve_all(references: &[Reference], event: &Schema) -> Result<Vec<Resolved>> {
    references.iter().filter_map(|reference| reference.resolve(event).transpose()).collect()
}

impl Resolved {
    pub fn value(&self, event: &Struct) -> Value {
        let parent = self.parent.map_or(Some(event), |index| event.values()[index].as_struct());
        let holder = parent.map(|parent| if self.is_of_event { event } else { parent });
        holder.and_then(|holder| holder.values().get(self.index)).cloned().unwrap_or_default()
    }
}
