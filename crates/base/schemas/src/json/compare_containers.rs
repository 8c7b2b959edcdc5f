//! Confluent's rules for the objects and arrays of JSON Schema. They depend on the content model: what a schema says about
//! the properties or items that it does not list.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::check::PATTERN_STEPS_PER_STEP;
use super::compare::Comparison;
use super::shape::{Part, Shape};
use super::{Id, Json, Node};
use crate::Policy;
use crate::search::Search;

/// What a schema allows for a property or an item.
#[derive(Clone, Copy, PartialEq)]
enum Model {
    Open,
    Closed,
    Schema(Id),
}

const WAS_OPEN: &str = ", whose open content model allows any value there";
const IS_CLOSED: &str = ", whose content model is closed";
const NOT_COVERED: &str = ", whose schema for others of its kind does not fit";

impl Node {
    /// The schema of the items of an array that is no tuple.
    fn every_item(&self) -> Option<Id> {
        self.items.filter(|_| self.prefix_items.is_empty())
    }
}

impl Json {
    fn model(&self, schema: Option<Id>) -> Model {
        let Some(id) = schema else { return Model::Open };
        match self.shape(Part::whole(id)) {
            Some((_, Shape::Anything)) => Model::Open,
            Some((_, Shape::Nothing)) => Model::Closed,
            _ => Model::Schema(id),
        }
    }

    fn other_properties(&self, node: &Node) -> Model {
        self.model(node.additional_properties.or(node.unevaluated_properties))
    }

    fn other_items(&self, node: &Node) -> Model {
        self.model(node.items.or(node.unevaluated_items).filter(|_| node.every_item().is_none()))
    }

    fn unlisted_property(&self, node: &Node, name: &str, search: &mut Search) -> Model {
        for (pattern, id) in &node.pattern_properties {
            if !search.spend(1) {
                return Model::Open;
            }
            let allowed = search.steps_left() * PATTERN_STEPS_PER_STEP;
            let mut left = allowed;
            let found = self.patterns.finds(*pattern, name, &mut left);
            search.spend((allowed - left) / PATTERN_STEPS_PER_STEP);
            match found {
                Ok(true) => return Model::Schema(*id),
                // An import may have stored an invalid pattern, which covers no property.
                Ok(false) | Err(patterns::Error::Syntax(_)) => {}
                Err(_) => search.give_up(),
            }
        }
        self.other_properties(node)
    }

    fn has_default(&self, id: Id) -> bool {
        let chain = std::iter::successors(Some(&self.nodes[id]), |node| Some(&self.nodes[node.reference?]));
        chain.take(10).any(|node| node.has_default)
    }
}

impl Comparison<'_> {
    pub fn objects(&self, reader: &Node, writer: &Node, search: &mut Search) {
        search.spend(reader.properties.len() + writer.properties.len());
        self.required(reader, writer, search);
        let added = reader.properties.keys().filter(|name| !writer.properties.contains_key(*name));
        for name in writer.properties.keys().chain(added) {
            search.spend(name.len() / 64);
            search.at("properties", |search| {
                search.at(name, |search| self.property(name, reader, writer, search))
            });
        }
        self.dependencies(reader, writer, search);
        self.unlisted_names(reader, writer, search);
        let models = (self.reader.other_properties(reader), self.writer.other_properties(writer));
        if self.policy == Policy::Strict || matches!(models, (Model::Schema(_), Model::Schema(_))) {
            let kinds = ["ADDITIONAL_PROPERTIES_REMOVED", "ADDITIONAL_PROPERTIES_NARROWED"];
            search.at("additionalProperties", |search| self.models(models, kinds, search));
        }
    }

    /// `propertyNames`, and the patterns that both schemas have. Confluent's registry compares neither.
    fn unlisted_names(&self, reader: &Node, writer: &Node, search: &mut Search) {
        let is_closed =
            self.writer.other_properties(writer) == Model::Closed && writer.pattern_properties.is_empty();
        search.at("propertyNames", |search| match (reader.property_names, writer.property_names) {
            _ if is_closed => {}
            (Some(read), Some(written)) => self.schemas(read, written, search),
            (read, None) if self.reader.model(read) != Model::Open => {
                search.only_in_reader("PROPERTY_NAMES_ADDED", "The keyword 'propertyNames'", "");
            }
            _ => {}
        });
        search.spend(reader.pattern_properties.len() + writer.pattern_properties.len());
        let patterns = writer.pattern_properties.iter();
        let before: BTreeMap<_, _> =
            patterns.map(|(pattern, id)| (self.writer.patterns.text(*pattern).as_str(), *id)).collect();
        for (pattern, read) in &reader.pattern_properties {
            if let Some(written) = before.get(&self.reader.patterns.text(*pattern).as_str()) {
                search.at("patternProperties", |search| self.schemas(*read, *written, search));
            }
        }
    }

    fn required(&self, reader: &Node, writer: &Node, search: &mut Search) {
        search.spend(reader.list("required").len() + writer.list("required").len());
        let before: BTreeSet<&str> = writer.list("required").iter().filter_map(Value::as_str).collect();
        for name in
            reader.list("required").iter().filter_map(Value::as_str).filter(|name| !before.contains(name))
        {
            if reader.properties.get(name).is_some_and(|id| self.reader.has_default(*id)) {
                continue;
            }
            let kind = match self.writer.other_properties(writer) {
                _ if writer.properties.contains_key(name) => "REQUIRED_ATTRIBUTE_ADDED",
                Model::Open => "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
                _ => "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL",
            };
            let subject = format_args!("The property '{name}'");
            search.at(format_args!("required/{name}"), |search| {
                search.changed(kind, subject, "required without a default", "not required")
            });
        }
    }

    fn property(&self, name: &str, reader: &Node, writer: &Node, search: &mut Search) {
        let is_excused = |model, excused| self.policy == Policy::Lenient && model == excused;
        match (reader.properties.get(name), writer.properties.get(name)) {
            (Some(read), Some(written)) => self.schemas(*read, *written, search),
            (Some(read), None) => match self.writer.unlisted_property(writer, name, search) {
                model if is_excused(model, Model::Open) => {}
                model => self.added(*read, model, &PROPERTY, search),
            },
            (None, Some(written)) => match self.reader.unlisted_property(reader, name, search) {
                model if is_excused(model, Model::Closed) => {}
                model => self.removed(model, *written, &PROPERTY, search),
            },
            (None, None) => {}
        }
    }

    fn added(&self, read: Id, before: Model, kinds: &Kinds, search: &mut Search) {
        match before {
            Model::Open if self.reader.model(Some(read)) != Model::Open => {
                search.only_in_reader(kinds.added_to_open, kinds.subject, WAS_OPEN);
            }
            Model::Schema(written) if !search.trial(|search| self.schemas(read, written, search)) => {
                search.only_in_reader(kinds.added_not_covered, kinds.subject, NOT_COVERED);
                self.schemas(read, written, search);
            }
            _ => {}
        }
    }

    fn removed(&self, now: Model, written: Id, kinds: &Kinds, search: &mut Search) {
        match now {
            Model::Closed if self.writer.model(Some(written)) != Model::Closed => {
                search.only_in_writer(kinds.removed_from_closed, kinds.subject, IS_CLOSED);
            }
            Model::Schema(read) if !search.trial(|search| self.schemas(read, written, search)) => {
                search.only_in_writer(kinds.removed_not_covered, kinds.subject, NOT_COVERED);
                self.schemas(read, written, search);
            }
            _ => {}
        }
    }

    fn models(&self, models: (Model, Model), [removed, narrowed]: [&'static str; 2], search: &mut Search) {
        match models {
            (Model::Open, _) | (_, Model::Closed) => {}
            (Model::Schema(read), Model::Schema(written)) => self.schemas(read, written, search),
            (Model::Closed, _) => search.changed(removed, "The content model", "closed", "open"),
            (Model::Schema(_), Model::Open) => {
                search.changed(narrowed, "The content model", "limited by a schema", "open")
            }
        }
    }

    fn dependencies(&self, reader: &Node, writer: &Node, search: &mut Search) {
        for (name, needed) in &reader.dependent_required {
            let before: Option<BTreeSet<&String>> =
                writer.dependent_required.get(name).map(|names| names.iter().collect());
            search.spend(1 + needed.len() + before.as_ref().map_or(0, BTreeSet::len));
            let kind = if before.is_some() { "DEPENDENCY_ARRAY_EXTENDED" } else { "DEPENDENCY_ARRAY_ADDED" };
            if let Some(new) =
                needed.iter().find(|name| !before.as_ref().is_some_and(|before| before.contains(name)))
            {
                let subject = format_args!("The dependency on '{new}'");
                search.at(format_args!("dependencies/{name}"), |search| {
                    search.only_in_reader(kind, subject, "")
                });
            }
        }
        for (name, read) in &reader.dependent_schemas {
            search.at(format_args!("dependencies/{name}"), |search| {
                match writer.dependent_schemas.get(name) {
                    Some(written) => self.schemas(*read, *written, search),
                    None => search.only_in_reader("DEPENDENCY_SCHEMA_ADDED", "The dependency", ""),
                }
            });
        }
    }

    pub fn arrays(&self, reader: &Node, writer: &Node, search: &mut Search) {
        search.at("items", |search| match (reader.every_item(), writer.every_item()) {
            (Some(read), Some(written)) => self.schemas(read, written, search),
            (Some(_), None) => search.only_in_reader("SCHEMA_ADDED", "The schema of all items", ""),
            _ => {}
        });
        let models = (self.reader.other_items(reader), self.writer.other_items(writer));
        let listed = reader.prefix_items.len().max(writer.prefix_items.len());
        search.spend(listed);
        for position in 0..listed {
            let pair = (reader.prefix_items.get(position), writer.prefix_items.get(position));
            search.at(format_args!("items/{position}"), |search| match pair {
                (Some(read), Some(written)) => self.schemas(*read, *written, search),
                (Some(read), None) => self.added(*read, models.1, &ITEM, search),
                (None, Some(written)) => self.removed(models.0, *written, &ITEM, search),
                (None, None) => {}
            });
        }
        let kinds = ["ADDITIONAL_ITEMS_REMOVED", "ADDITIONAL_ITEMS_NARROWED"];
        search.at("additionalItems", |search| self.models(models, kinds, search));
        search.at("contains", |search| match (reader.contains, writer.contains) {
            (Some(read), Some(written)) => self.schemas(read, written, search),
            (Some(_), None) => search.only_in_reader("CONTAINS_ADDED", "The keyword 'contains'", ""),
            _ => {}
        });
        let is_unique = |node: &Node| node.keyword("uniqueItems") == Some(&Value::Bool(true));
        if is_unique(reader) && !is_unique(writer) {
            search.at("uniqueItems", |search| {
                search.only_in_reader("UNIQUE_ITEMS_ADDED", "The keyword 'uniqueItems'", "")
            });
        }
    }
}

/// The kinds of difference for a property, or for an item of a tuple.
struct Kinds {
    subject: &'static str,
    added_to_open: &'static str,
    added_not_covered: &'static str,
    removed_from_closed: &'static str,
    removed_not_covered: &'static str,
}

const PROPERTY: Kinds = Kinds {
    subject: "The property",
    added_to_open: "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
    added_not_covered: "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
    removed_from_closed: "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
    removed_not_covered: "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
};

const ITEM: Kinds = Kinds {
    subject: "The item",
    added_to_open: "ITEM_ADDED_TO_OPEN_CONTENT_MODEL",
    added_not_covered: "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
    removed_from_closed: "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL",
    removed_not_covered: "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
};
