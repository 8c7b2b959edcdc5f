//! Stops a task when a field that `MaskField` or `ReplaceField` hides has got another name, under which it would pass.
//! The field's last known neighbours tell a rename from a drop. The herder stores them, because a restart, another task or
//! another worker may see only the new name.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, Mutex};

use client::Properties;
use connect_api::{Health, Loss, Map, Plugin, Record, Result, Schema, Type};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use crate::config::ConnectorConfig;
use crate::{Event, change_events, lock};

const PACKAGE: &str = "org.apache.kafka.connect.transforms.";
/// The start of the key of the transforms' warning about a name that has found no field.
pub const WARNING_KEY: &str = "unmatched name ";
const CHECKED_SCHEMAS_MAX: usize = 10_000;

/// A name in a connector's `MaskField` or `ReplaceField`, for one kind of record.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct HiddenField {
    connector: String,
    name: String,
    /// The topic before all transforms.
    topic: String,
    /// The name of the schema or of the table, because a topic may have several.
    kind: String,
    is_key: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Family {
    Text,
    Number,
    Other,
}

impl From<Type> for Family {
    fn from(kind: Type) -> Family {
        match kind {
            Type::String | Type::Bytes => Family::Text,
            Type::Boolean | Type::Array | Type::Map | Type::Struct => Family::Other,
            _ => Family::Number,
        }
    }
}

/// The paths and types of all fields in the structs that a name leads through, the innermost last. It is empty once the
/// name's field is dropped.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Neighbours(Vec<(String, Option<Family>)>);

/// Whether `name` is `path`, or leads into it.
fn is_within(name: &str, path: &str) -> bool {
    name.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// The HTTP source and `EventRouter` infer schemas from JSON, whose members come and go.
fn is_inferred(schema: &Schema) -> bool {
    matches!(schema.name(), None | Some("payload"))
        && schema.fields().iter().all(|field| field.schema.is_optional())
}

impl Neighbours {
    fn in_schema(mut schema: &Schema, name: &str) -> Neighbours {
        let mut fields = Vec::new();
        let mut start = 0;
        loop {
            while schema.kind() == Type::Array
                && let Some(items) = schema.value_schema()
            {
                schema = items;
            }
            if is_inferred(schema) {
                return Neighbours::default();
            }
            let (prefix, rest) = name.split_at(start);
            for field in schema.fields() {
                fields.push((format!("{prefix}{}", field.name), Some(field.schema.kind().into())));
            }
            match schema.fields().iter().find(|field| is_within(rest, &field.name)) {
                Some(parent) if schema.field(rest).is_none() => {
                    start += parent.name.len() + 1;
                    schema = &parent.schema;
                }
                _ => return Neighbours(fields),
            }
        }
    }

    fn in_row(row: &Map) -> Neighbours {
        let columns =
            row.iter().map(|(name, value)| (format!("after.{name}"), value.kind().map(Family::from)));
        Neighbours(columns.collect())
    }

    fn paths(&self) -> BTreeSet<&str> {
        self.0.iter().map(|(path, _)| path.as_str()).collect()
    }

    /// The names that the field may have in `new`, which lacks it.
    fn successors(&self, name: &str, new: &Neighbours, is_ordered: bool) -> Vec<String> {
        let had = self.paths();
        let has = new.paths();
        let is_gone = |path: &str| is_within(name, path) && !has.contains(path);
        let Some(at) = self.0.iter().position(|(path, _)| is_gone(path)) else { return Vec::new() };
        let (gone, family) = &self.0[at];
        // A rename keeps a column's place, and an added column comes last.
        let was_in_the_middle =
            is_ordered && self.0[at..].iter().any(|(path, _)| has.contains(path.as_str()));
        let end = match new.0.iter().rposition(|(path, _)| had.contains(path.as_str())) {
            Some(last_old) if was_in_the_middle => last_old,
            _ => new.0.len(),
        };
        let mut successors = Vec::new();
        for (path, other) in &new.0[..end] {
            if !had.contains(path.as_str()) && family.zip(*other).is_none_or(|(own, other)| own == other) {
                successors.push(format!("{path}{}", &name[gone.len()..]));
            }
        }
        successors
    }
}

/// What the tasks of all workers have seen. Like offsets, it outlasts its connector.
pub struct HiddenFields {
    pub known: Mutex<BTreeMap<HiddenField, Neighbours>>,
    events: mpsc::UnboundedSender<Event>,
}

impl HiddenFields {
    pub fn new(events: mpsc::UnboundedSender<Event>) -> HiddenFields {
        HiddenFields { known: Mutex::default(), events }
    }

    fn remember(&self, field: HiddenField, neighbours: Neighbours) {
        let mut known = lock(&self.known);
        if known.insert(field.clone(), neighbours.clone()).as_ref() != Some(&neighbours) {
            let _ = self.events.send(Event::FieldHidden { field, neighbours });
        }
    }

    /// A name that has found a field before is no mistake, and older records may still have that field.
    pub fn clear_warnings(&self, connector: &str, health: &Health) {
        let known = lock(&self.known);
        let own = known.keys().filter(|field| field.connector == connector);
        for name in BTreeSet::from_iter(own.map(|field| &field.name)) {
            for transform in ["MaskField", "ReplaceField"] {
                health.clear_warning(&format!("{WARNING_KEY}{transform} {name}"));
            }
        }
    }
}

/// Watches the records that one transform gets.
pub struct Watch {
    fields: Arc<HiddenFields>,
    health: Health,
    connector: String,
    /// The connector's key that has `names`.
    setting: String,
    names: Vec<String>,
    /// `ReplaceField`'s `include`.
    included: Vec<String>,
    is_key: bool,
    /// The hashes of the schemas that have passed, and whether `fields` still has their neighbours.
    passed: BTreeMap<u64, bool>,
    hasher: RandomState,
}

impl Watch {
    /// `None` for a transform that hides nothing. `own` are its settings.
    pub fn new(
        config: &ConnectorConfig,
        alias: &str,
        plugin: &Plugin,
        own: &Properties,
        health: &Health,
    ) -> Result<Option<Watch>> {
        let (key, part) = match plugin.class.strip_prefix(PACKAGE).and_then(|class| class.split_once('$')) {
            Some(("MaskField", part)) => ("fields", part),
            Some(("ReplaceField", part)) => ("exclude", part),
            _ => return Ok(None),
        };
        let own = plugin.config_def().parse(own)?;
        let watch = Watch {
            fields: Arc::clone(&config.shared.hidden_fields),
            health: health.clone(),
            connector: config.name.clone(),
            setting: format!("transforms.{alias}.{key}"),
            names: own.list(key).to_vec(),
            included: if key == "exclude" { own.list("include").to_vec() } else { Vec::new() },
            is_key: part == "Key",
            passed: BTreeMap::new(),
            hasher: RandomState::new(),
        };
        Ok((!watch.names.is_empty()).then_some(watch))
    }

    /// Comes before the transform. Returns whether the record's schema is new, so that the transform may warn of a name.
    pub fn check(&mut self, topic: &str, record: &Record) -> Result<bool> {
        let data = if self.is_key { &record.key } else { &record.value };
        if let Some(schema) = &data.schema {
            let hash = self.hasher.hash_one((topic, schema));
            let kind = schema.name().unwrap_or_default();
            return self.check_schema(hash, topic, kind, true, |name| Neighbours::in_schema(schema, name));
        }
        // Other data without a schema may leave out any field, but a change event has all columns.
        let Some((table, row)) = change_events::plain_row(&data.value) else { return Ok(false) };
        let columns = row.keys().map(|name| self.hasher.hash_one(name.as_str()));
        let hash = columns.fold(self.hasher.hash_one((topic, table)), u64::wrapping_add);
        self.check_schema(hash, topic, table, false, |_| Neighbours::in_row(row))
    }

    pub fn clear_warnings(&self) {
        self.fields.clear_warnings(&self.connector, &self.health);
    }

    fn check_schema(
        &mut self,
        hash: u64,
        topic: &str,
        kind: &str,
        is_ordered: bool,
        neighbours_of: impl Fn(&str) -> Neighbours,
    ) -> Result<bool> {
        let passed = self.passed.get(&hash).copied();
        if passed == Some(true) {
            return Ok(false);
        }
        let mut found = Vec::new();
        let mut gone = Vec::new();
        for name in &self.names {
            let field = HiddenField {
                connector: self.connector.clone(),
                name: name.clone(),
                topic: topic.to_owned(),
                kind: kind.to_owned(),
                is_key: self.is_key,
            };
            let new = neighbours_of(name);
            if new.0.iter().any(|(path, _)| path == name) {
                found.push((field, new));
            } else if passed.is_none()
                && let Some(old) = lock(&self.fields.known).get(&field).filter(|old| !old.0.is_empty())
            {
                gone.push((field, old.successors(name, &new, is_ordered)));
            }
        }
        self.check_renames(&gone)?;
        if !gone.is_empty() {
            // This schema may be the older one, from another partition. Then the next record restores the neighbours.
            for is_stored in self.passed.values_mut() {
                *is_stored = false;
            }
        }
        let dropped = gone.into_iter().map(|(field, _)| (field, Neighbours::default()));
        for (field, neighbours) in dropped.chain(found) {
            self.fields.remember(field, neighbours);
        }
        if self.passed.len() >= CHECKED_SCHEMAS_MAX {
            self.passed.clear();
        }
        self.passed.insert(hash, true);
        Ok(passed.is_none())
    }

    /// Passes if the transform hides a successor for each of the fields that have any.
    fn check_renames(&self, gone: &[(HiddenField, Vec<String>)]) -> Result<()> {
        let is_exposed = |name: &&String| {
            let is_in = |paths: &[String]| paths.iter().any(|path| is_within(name, path));
            !is_in(&self.names) && (self.included.is_empty() || is_in(&self.included))
        };
        let successors = gone.iter().flat_map(|(_, successors)| successors);
        let (exposed, hidden): (BTreeSet<_>, BTreeSet<_>) = successors.partition(is_exposed);
        let renamed = Vec::from_iter(gone.iter().filter(|(_, successors)| !successors.is_empty()));
        if exposed.is_empty() || hidden.len() >= renamed.len() {
            return Ok(());
        }
        let old = Vec::from_iter(renamed.iter().map(|(field, _)| field.name.as_str())).join(", ");
        let new = Vec::from_iter(exposed.into_iter().take(10).map(String::as_str)).join(", ");
        let topic = &renamed[0].0.topic;
        let setting = &self.setting;
        let outcome = self.health.check_loss(
            Loss::UnmatchedMask,
            format_args!("The records of {topic} now have {new} in place of {old}, which {setting} hides"),
            "add the new name to that list, or remove the old name if its field was dropped",
        );
        // Skipping would drop all later records of the table.
        outcome.map_err(connect_api::Error::permanent)
    }
}

#[cfg(test)]
mod tests {
    use connect_api::{Data, SchemaBuilder, Struct, Value};

    use super::*;

    fn watch(fields: &Arc<HiddenFields>, names: &str) -> Watch {
        Watch {
            fields: Arc::clone(fields),
            health: Health::default(),
            connector: "c".to_owned(),
            setting: "fields".to_owned(),
            names: names.split(',').map(|name| format!("after.{name}")).collect(),
            included: Vec::new(),
            is_key: false,
            passed: BTreeMap::new(),
            hasher: RandomState::new(),
        }
    }

    /// A change event with these columns. One of a single letter is a number.
    fn event(columns: &str, has_schema: bool) -> Record {
        let value = |name: &str| if name.len() == 1 { Value::Int32(1) } else { "text".into() };
        let row = Map::from_iter(columns.split(' ').map(|name| (name, value(name))));
        if !has_schema {
            let source = Map::from_iter([("table", "t")]);
            let event = [("op", "c".into()), ("source", Value::Map(source)), ("after", Value::Map(row))];
            return Record::new("t".into(), Data::schemaless(Map::from_iter(event)));
        }
        let mut builder = SchemaBuilder::structure();
        for (name, value) in row.iter() {
            builder = builder.field(name.to_string(), value.kind().unwrap());
        }
        let schema = SchemaBuilder::structure().field("after", builder).field("op", Type::String).build();
        Record::new("t".into(), Struct::new(schema))
    }

    /// `restarts` gives each record to a new task.
    fn refusal(names: &str, versions: &[&str], has_schema: bool, restarts: bool) -> Option<String> {
        let fields = Arc::new(HiddenFields::new(mpsc::unbounded_channel().0));
        let mut current = watch(&fields, names);
        versions.iter().find_map(|columns| {
            if restarts {
                current = watch(&fields, names);
            }
            current.check("t", &event(columns, has_schema)).err().map(|error| error.to_string())
        })
    }

    #[test]
    fn a_hidden_field_may_be_dropped_but_not_renamed() {
        for (names, versions, exposed) in [
            ("mail", &["i mail w", "i contact w"][..], Some("contact")),
            ("mail", &["i mail", "i mail w", "contact w"], Some("contact")),
            ("mail,contact", &["i mail", "i contact note", "i mail", "i contact note"], None),
            ("mail,contact", &["i mail", "i contact", "i address"], Some("address")),
            ("mail,phone,contact", &["mail phone", "contact tel"], Some("tel")),
            ("mail", &["i mail", "i", "i note"], None),
            ("mail", &["i mail", "i w"], None),
            ("mail", &["i mail", "i", "i mail", "i contact"], Some("contact")),
        ] {
            for (has_schema, restarts) in [(true, false), (true, true), (false, false)] {
                let found = refusal(names, versions, has_schema, restarts);
                let named =
                    found.as_deref().and_then(|text| text.split_once("have after.")?.1.split(' ').next());
                assert_eq!(named, exposed, "{versions:?} {has_schema} {restarts}");
            }
        }
        assert_eq!(refusal("mail", &["i mail w", "i w note"], true, false), None);
    }

    #[test]
    fn a_renamed_struct_exposes_its_fields_and_an_inferred_schema_tells_nothing() {
        let text = Schema::optional(Type::String);
        let schema = |outer: &str| {
            let inner = SchemaBuilder::structure().name("Person").field("mail", text.clone());
            SchemaBuilder::structure().field(outer, SchemaBuilder::array(inner.build())).build()
        };
        let [old, new] =
            ["buyers", "clients"].map(|outer| Neighbours::in_schema(&schema(outer), "buyers.mail"));
        assert_eq!(old.successors("buyers.mail", &new, true), ["clients.mail"]);
        let inferred = SchemaBuilder::structure().field("mail", text.clone()).build();
        assert_eq!(Neighbours::in_schema(&inferred, "mail"), Neighbours::default());
    }
}
