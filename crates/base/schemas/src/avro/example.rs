//! A value that fits an Avro schema, in readable form.

use serde_json::{Value, json};

use super::{Avro, Id, Kind};
use crate::readable::{EXAMPLE_DEPTH_MAX, EXAMPLE_VALUES_MAX};

const FIXED_BYTES_MAX: usize = 256;

struct Example<'a> {
    avro: &'a Avro,
    /// The types around the current one. A recursive type ends where it would contain itself.
    enclosing: Vec<Id>,
    values_left: usize,
}

impl Avro {
    pub fn example(&self) -> Option<Value> {
        Example { avro: self, enclosing: Vec::new(), values_left: EXAMPLE_VALUES_MAX }.value(self.root)
    }
}

impl Example<'_> {
    fn value(&mut self, id: Id) -> Option<Value> {
        self.values_left = self.values_left.checked_sub(1)?;
        if self.enclosing.contains(&id) || self.enclosing.len() > EXAMPLE_DEPTH_MAX {
            return None;
        }
        self.enclosing.push(id);
        let value = self.avro.logical(id).map(|logical| logical.example()).or_else(|| self.plain(id));
        self.enclosing.pop();
        value
    }

    fn plain(&mut self, id: Id) -> Option<Value> {
        let avro = self.avro;
        Some(match &avro.nodes[id].kind {
            Kind::Null => Value::Null,
            Kind::Boolean => false.into(),
            Kind::Int | Kind::Long => 0.into(),
            Kind::Float | Kind::Double => json!(0.0),
            Kind::Bytes | Kind::String => "".into(),
            Kind::Fixed(size) => (*size <= FIXED_BYTES_MAX).then(|| "0".repeat(*size))?.into(),
            Kind::Enum { symbols, .. } => symbols.first()?.as_str().into(),
            Kind::Array(item) => self.value(*item).into_iter().collect(),
            Kind::Map(member) => self.value(*member).map(|value| ("key", value)).into_iter().collect(),
            Kind::Record { fields, .. } => {
                let members = fields.iter().map(|field| Some((field.name.as_str(), self.value(field.node)?)));
                members.collect::<Option<_>>()?
            }
            Kind::Union(branches) => {
                // A null shows nothing of the type, so it comes last.
                let is_null = |branch: &&Id| matches!(avro.nodes[**branch].kind, Kind::Null);
                let mut others = branches.iter().filter(|branch| !is_null(branch));
                let filled = others.find_map(|branch| self.value(*branch));
                filled.or_else(|| branches.iter().find(is_null).map(|_| Value::Null))?
            }
        })
    }
}
