//! A JSON Schema as Confluent's rules see it: each schema says one kind of thing. A schema with several kinds of keywords is
//! an `allOf` of them, and a list of types is an `anyOf`.

use std::slice;

use serde_json::Value;

use super::{Id, Json, Node};

const TYPES: [&str; 7] = ["object", "array", "string", "number", "integer", "boolean", "null"];
const HOPS_MAX: usize = 100;

/// Some of the keywords of a node.
#[derive(Clone, Copy)]
pub(super) struct Part(Id, Aspect);

#[derive(Clone, Copy)]
enum Aspect {
    Whole,
    /// The keywords of the type at this position in `TYPES`.
    Type(usize),
    Types,
    Enum,
    Not,
    Conditional,
    Combined(Criterion),
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Criterion {
    All,
    Any,
    One,
}

pub(super) enum Shape<'a> {
    Anything,
    Nothing,
    Typed(&'static str, &'a Node),
    Enum(&'a [Value]),
    Not(Part),
    Conditional,
    /// At least two parts.
    Combined(Criterion, Vec<Part>),
}

impl Part {
    pub fn whole(id: Id) -> Part {
        Part(id, Aspect::Whole)
    }

    /// Whether this is the keyword `allOf`, and not a schema with several kinds of keywords.
    pub fn is_all_of(self) -> bool {
        matches!(self.1, Aspect::Combined(Criterion::All))
    }

    /// A number that only this part has.
    pub fn number(self) -> usize {
        let aspect = match self.1 {
            Aspect::Type(position) => position,
            Aspect::Whole => 7,
            Aspect::Types => 8,
            Aspect::Enum => 9,
            Aspect::Not => 10,
            Aspect::Conditional => 11,
            Aspect::Combined(criterion) => 12 + criterion as usize,
        };
        self.0 * 16 + aspect
    }
}

impl Criterion {
    pub fn name(self) -> &'static str {
        ["allOf", "anyOf", "oneOf"][self as usize]
    }
}

impl Shape<'_> {
    pub fn name(&self) -> &'static str {
        match self {
            Shape::Anything => "any",
            Shape::Nothing => "false",
            Shape::Typed(name, _) => name,
            Shape::Enum(_) => "enum",
            Shape::Not(_) => "not",
            Shape::Conditional => "if",
            Shape::Combined(criterion, _) => criterion.name(),
        }
    }
}

impl Json {
    /// Follows references and combinations of one part. Gives `None` if they form a loop.
    pub(super) fn shape(&self, mut part: Part) -> Option<(Part, Shape<'_>)> {
        for _ in 0..HOPS_MAX {
            match self.own_shape(part) {
                Shape::Combined(_, parts) if parts.is_empty() => return Some((part, Shape::Anything)),
                Shape::Combined(_, parts) if parts.len() == 1 => part = parts[0],
                shape => return Some((part, shape)),
            }
        }
        None
    }

    fn own_shape(&self, Part(id, aspect): Part) -> Shape<'_> {
        let node = &self.nodes[id];
        match aspect {
            Aspect::Whole if node.is_never => Shape::Nothing,
            Aspect::Whole => Shape::Combined(Criterion::All, parts(id, node)),
            Aspect::Type(position) => Shape::Typed(TYPES[position], node),
            Aspect::Types => {
                let listed = node.list("type").iter().take(TYPES.len()).filter_map(type_aspect);
                Shape::Combined(Criterion::Any, listed.map(|aspect| Part(id, aspect)).collect())
            }
            Aspect::Enum => Shape::Enum(node.keyword("const").map_or(node.list("enum"), slice::from_ref)),
            Aspect::Not => node.not.map_or(Shape::Anything, |inner| Shape::Not(Part::whole(inner))),
            Aspect::Conditional => Shape::Conditional,
            Aspect::Combined(criterion) => {
                let branches = [&node.all_of, &node.any_of, &node.one_of][criterion as usize];
                let distinct = branches.iter().copied().filter(|id| !self.nodes[*id].is_repetition);
                Shape::Combined(criterion, distinct.map(Part::whole).collect())
            }
        }
    }
}

fn type_aspect(name: &Value) -> Option<Aspect> {
    TYPES.iter().position(|known| name == known).map(Aspect::Type)
}

fn parts(id: Id, node: &Node) -> Vec<Part> {
    let types = match node.keyword("type") {
        Some(Value::Array(_)) => vec![Aspect::Types],
        Some(name) => type_aspect(name).into_iter().collect(),
        None => implied_types(node),
    };
    let others = [
        (node.keyword("enum").or(node.keyword("const")).is_some(), Aspect::Enum),
        (node.not.is_some(), Aspect::Not),
        (node.condition.is_some(), Aspect::Conditional),
        (!node.all_of.is_empty(), Aspect::Combined(Criterion::All)),
        (!node.any_of.is_empty(), Aspect::Combined(Criterion::Any)),
        (!node.one_of.is_empty(), Aspect::Combined(Criterion::One)),
    ];
    let aspects =
        types.into_iter().chain(others.into_iter().filter_map(|(has, aspect)| has.then_some(aspect)));
    aspects.map(|aspect| Part(id, aspect)).chain(node.reference.map(Part::whole)).collect()
}

/// The types whose keywords a schema without `type` uses.
fn implied_types(node: &Node) -> Vec<Aspect> {
    let has = |names: &[&str]| names.iter().any(|name| node.keyword(name).is_some());
    let has_members = node.properties.len() + node.pattern_properties.len() > 0
        || node.dependent_required.len() + node.dependent_schemas.len() > 0
        || node.additional_properties.or(node.unevaluated_properties).or(node.property_names).is_some();
    let has_items =
        !node.prefix_items.is_empty() || node.items.or(node.unevaluated_items).or(node.contains).is_some();
    let implied = [
        has_members || has(&["required", "minProperties", "maxProperties"]),
        has_items || has(&["minItems", "maxItems", "uniqueItems"]),
        node.pattern.is_some() || has(&["minLength", "maxLength", "format"]),
        has(&["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"]),
    ];
    (0..implied.len()).filter(|position| implied[*position]).map(Aspect::Type).collect()
}
