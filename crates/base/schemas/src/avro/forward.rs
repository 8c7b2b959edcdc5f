//! Types that are used before their definition, which Avro allows since 1.12. The first use creates the type's node, and
//! the definition fills it. The stored text defines each type at its first use, so older readers can parse it.

use super::{Avro, Id, Kind, Node};
use crate::{excerpt, json_text};

/// The error for a node that was never filled, with the first field that uses it.
pub(super) fn undefined(nodes: &[Node], id: Id) -> String {
    let name = excerpt(nodes[id].type_name());
    let error = format!("the type \"{name}\" is undefined: define it, or add a reference");
    for record in nodes {
        if let Some(field) = record.fields().iter().find(|field| contains(nodes, field.node, id)) {
            return format!("in {}: field {}: {error}", excerpt(record.type_name()), excerpt(&field.name));
        }
    }
    error
}

/// Does not enter named types, so the depth of the JSON limits the recursion.
fn contains(nodes: &[Node], outer: Id, wanted: Id) -> bool {
    match &nodes[outer].kind {
        Kind::Array(inner) | Kind::Map(inner) => contains(nodes, *inner, wanted),
        Kind::Union(branches) => branches.iter().any(|branch| contains(nodes, *branch, wanted)),
        _ => outer == wanted,
    }
}

impl Avro {
    /// Moving the definitions to their first uses can nest them deeper than any parser reads.
    pub(super) fn check_stored_depth(&self) -> Result<(), String> {
        match json_text::parse(&self.text(false)) {
            Ok(_) => Ok(()),
            Err(_) => {
                Err("with each type defined at its first use, the schema is nested too deeply".to_owned())
            }
        }
    }
}
