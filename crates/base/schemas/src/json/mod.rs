//! JSON Schemas of the drafts 4 to 2020-12, as a graph with one node for each subschema and with references resolved.

mod check;
mod compare;
mod compare_containers;
mod example;
mod parse;
mod pattern_list;
mod shape;

use std::collections::BTreeMap;
use std::sync::OnceLock;

use jsonschema::Validator;
use serde_json::Value;

pub(crate) use compare::compare;
use pattern_list::PatternList;

use crate::json_text::{self, Fractions};

/// The position of a node in `Json::nodes`.
type Id = usize;

const ROOT: Id = 0;

#[derive(Debug)]
pub(crate) struct Json {
    document: Value,
    nodes: Vec<Node>,
    /// The nodes from this one on come from imports.
    first_imported: Id,
    /// Each regular expression once.
    patterns: PatternList,
}

/// The keywords that say something about a value itself, and have no subschema.
#[derive(Debug, Default)]
struct Assertions {
    keywords: Value,
    /// Before 2019-09, `format` is an assertion.
    checks_format: bool,
    /// The size of the keywords, in values.
    weight: usize,
    compiled: OnceLock<Result<Box<Validator>, String>>,
}

#[derive(Debug, Default)]
struct Node {
    /// The schema `false`.
    is_never: bool,
    has_default: bool,
    /// Has `"connect.type": "bytes"`, as a decimal of Kafka Connect does.
    is_connect_bytes: bool,
    /// An earlier item of its list is equal. A comparison counts such a branch once.
    is_repetition: bool,
    assertions: Assertions,
    /// The position in `Json::patterns`.
    pattern: Option<usize>,
    reference: Option<Id>,
    all_of: Vec<Id>,
    any_of: Vec<Id>,
    one_of: Vec<Id>,
    not: Option<Id>,
    condition: Option<Id>,
    then: Option<Id>,
    otherwise: Option<Id>,
    properties: BTreeMap<String, Id>,
    /// Positions in `Json::patterns`, with their schemas.
    pattern_properties: Vec<(usize, Id)>,
    additional_properties: Option<Id>,
    unevaluated_properties: Option<Id>,
    property_names: Option<Id>,
    dependent_required: BTreeMap<String, Vec<String>>,
    dependent_schemas: BTreeMap<String, Id>,
    prefix_items: Vec<Id>,
    /// The schema of the items after `prefix_items`.
    items: Option<Id>,
    unevaluated_items: Option<Id>,
    contains: Option<Id>,
}

impl Node {
    fn keyword(&self, name: &str) -> Option<&Value> {
        self.assertions.keywords.get(name)
    }

    fn list(&self, name: &str) -> &[Value] {
        self.keyword(name).and_then(Value::as_array).map_or(&[], Vec::as_slice)
    }
}

impl Json {
    pub fn text(&self, normalize: bool) -> String {
        if !normalize {
            return json_text::write(&self.document, Fractions::Decimal);
        }
        let mut document = self.document.clone();
        document.sort_all_objects();
        json_text::write(&document, Fractions::Decimal)
    }

    pub fn title(&self) -> Option<&str> {
        self.document.get("title")?.as_str()
    }

    pub fn field_names(&self) -> Vec<&str> {
        self.nodes[..self.first_imported]
            .iter()
            .flat_map(|node| node.properties.keys())
            .map(String::as_str)
            .collect()
    }
}
