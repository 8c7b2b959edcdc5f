//! The CRC-64-AVRO of a schema's Parsing Canonical Form, as the specification of Avro defines both.

use std::collections::BTreeSet;

use super::{Avro, Id, Kind};

const EMPTY: u64 = 0xc15d_213a_a4d7_a795;

enum Part {
    Text(String),
    Node(Id),
}

impl Avro {
    pub fn fingerprint(&self) -> u64 {
        let mut fingerprint = EMPTY;
        let mut defined = BTreeSet::new();
        // Inlined imports can be nested too deeply for recursion.
        let mut stack = vec![Part::Node(self.root)];
        while let Some(part) = stack.pop() {
            match part {
                Part::Text(text) => fingerprint = text.bytes().fold(fingerprint, with_byte),
                Part::Node(id) => {
                    let is_new = self.nodes[id].named.is_some() && defined.insert(self.type_name(id));
                    stack.extend(self.canonical_parts(id, is_new).into_iter().rev());
                }
            }
        }
        fingerprint
    }

    /// A named type is written in full only where it `is_new`.
    fn canonical_parts(&self, id: Id, is_new: bool) -> Vec<Part> {
        let node = &self.nodes[id];
        let name = node.type_name();
        let text = |text: &str| Part::Text(text.to_owned());
        let named =
            |rest: &str| Part::Text(format!(r#"{{"name":"{name}","type":"{}",{rest}"#, node.kind.name()));
        let comma = |index: usize| if index == 0 { "" } else { "," };
        let mut parts = Vec::new();
        match &node.kind {
            Kind::Array(items) => {
                parts.extend([text(r#"{"type":"array","items":"#), Part::Node(*items), text("}")])
            }
            Kind::Map(values) => {
                parts.extend([text(r#"{"type":"map","values":"#), Part::Node(*values), text("}")])
            }
            Kind::Union(branches) => {
                parts.push(text("["));
                for (index, branch) in branches.iter().enumerate() {
                    parts.extend([text(comma(index)), Part::Node(*branch)]);
                }
                parts.push(text("]"));
            }
            Kind::Record { fields, .. } if is_new => {
                parts.push(named(r#""fields":["#));
                for (index, field) in fields.iter().enumerate() {
                    let head = format!(r#"{}{{"name":"{}","type":"#, comma(index), field.name);
                    parts.extend([Part::Text(head), Part::Node(field.node), text("}")]);
                }
                parts.push(text("]}"));
            }
            Kind::Enum { symbols, .. } if is_new => {
                parts.push(named(&format!(r#""symbols":{}}}"#, serde_json::json!(symbols))));
            }
            Kind::Fixed(size) if is_new => parts.push(named(&format!(r#""size":{size}}}"#))),
            _ => parts.push(Part::Text(format!(r#""{name}""#))),
        }
        parts
    }
}

fn with_byte(fingerprint: u64, byte: u8) -> u64 {
    (0..8).fold(fingerprint ^ u64::from(byte), |bits, _| (bits >> 1) ^ (EMPTY * (bits & 1)))
}
