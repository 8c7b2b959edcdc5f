//! `ByLogicalTableRouter` sends the events of several tables, such as shards, to one topic. It names their schemas after
//! that topic, and adds the original topic to the key, so that rows of different tables do not replace each other.

use std::collections::HashMap;
use std::sync::Arc;

use connect_api::{
    Config, ConfigDef, ConfigError, Data, Error, Health, Key, Names, Record, Regex, Result, Schema,
    SchemaBuilder, Str, Struct, Type, Value,
};

use super::is_event;
use crate::Made;
use crate::routing::Router;
use crate::shape::{self, Cache};

const PURPOSE: &str = "Updating schema";
const CACHED_TOPICS_MAX: usize = 4096;

pub fn keys() -> ConfigDef {
    let text = |name, doc| Key::string(name).optional().low().doc(doc);
    let regex = |name, doc| text(name, doc).validator(Regex::validator);
    let unique = Key::boolean("key.enforce.uniqueness").default(true).low();
    let adjustment = Key::string("schema.name.adjustment.mode").default("none").low();
    ConfigDef::new()
        .key(regex("topic.regex", "A regular expression that must match the whole topic. It must be set."))
        .key(text("topic.replacement", "The new topic. It must be set."))
        .key(unique.doc("Whether the key gets a field that tells the tables apart."))
        .key(text("key.field.name", "The name of that field.").default("__dbz__physicalTableIdentifier"))
        .key(regex(
            "key.field.regex",
            "A regular expression for the original topic. Without a match, the field holds that topic.",
        ))
        .key(text("key.field.replacement", "The field's value after a match."))
        .key(
            adjustment
                .one_of_ignoring_case(&["none", "avro"])
                .doc("With `avro`, characters that Avro forbids in the names of schemas become `_`."),
        )
        .without_effect(&["logical.table.cache.size"], "The cache has a fixed size.")
}

struct Rules {
    topics: Router,
    /// The field that a key gets.
    key_field: Option<Str>,
    key_values: Option<Router>,
    has_avro_names: bool,
    /// The original topic of each pair of a new topic and a value of the key's field.
    identifiers: Names,
}

/// Where the records of one original topic go.
struct Route {
    topic: Arc<str>,
    /// The start of the names of schemas.
    namespace: String,
    /// The name and the value of the field that a key gets.
    key_field: Option<(Str, Str)>,
    keys: Cache<Schema>,
    events: Cache<Schema>,
}

pub fn make(config: &Config) -> Made {
    let required = |name: &str| match config.string(name) {
        "" => Err(ConfigError::about(name, format!("The configuration {name} must be set."))),
        text => Ok(text),
    };
    let mut rules = Rules {
        topics: Router::new(required("topic.regex")?, required("topic.replacement")?)?,
        key_field: config.boolean("key.enforce.uniqueness").then(|| config.string("key.field.name").into()),
        key_values: match config.string("key.field.regex") {
            "" => None,
            regex => Some(Router::new(regex, required("key.field.replacement")?)?),
        },
        has_avro_names: config.string("schema.name.adjustment.mode").eq_ignore_ascii_case("avro"),
        identifiers: Names::default(),
    };
    let mut routes: HashMap<Arc<str>, Option<Route>> = HashMap::new();
    shape::transform(move |record, health| {
        if !routes.contains_key(&record.topic) {
            if routes.len() >= CACHED_TOPICS_MAX {
                routes.clear();
            }
            routes.insert(record.topic.clone(), rules.route(&record.topic, health)?);
        }
        match routes.get_mut(&record.topic) {
            Some(Some(route)) => route.apply(record),
            _ => Ok(()),
        }
    })
}

impl Rules {
    /// `None` if the records of the topic stay as they are.
    fn route(&mut self, original: &str, health: &Health) -> Result<Option<Route>> {
        let topic = self.topics.route(original)?;
        if topic.is_empty() || !self.topics.matches(original)? {
            return Ok(None);
        }
        let table: Str = match &mut self.key_values {
            Some(router) => (&*router.route(original)?).into(),
            None => original.into(),
        };
        if self.key_field.is_some()
            && let Some(other) = self.identifiers.claim(&format!("{topic} {table}"), original)
        {
            health.report_incident(&format!("shared keys {topic}"), format_args!("ByLogicalTableRouter gives {other} and {original} the same identifier in {topic}, so their rows can \
                     replace each other. Change key.field.regex or key.field.replacement."));
        }
        Ok(Some(Route {
            namespace: if self.has_avro_names { avro_name(&topic) } else { topic.to_string() },
            topic,
            key_field: self.key_field.clone().map(|name| (name, table)),
            keys: Cache::default(),
            events: Cache::default(),
        }))
    }
}

impl Route {
    fn apply(&mut self, record: &mut Record) -> Result<()> {
        record.key = match record.key.value {
            Value::Null => Data::NULL,
            _ => self.key(shape::take_struct(&mut record.key.value, PURPOSE)?)?.into(),
        };
        if is_event(record) && !record.value.value.is_null() {
            record.value = self.event(shape::take_struct(&mut record.value.value, PURPOSE)?)?.into();
        }
        record.topic = self.topic.clone();
        Ok(())
    }

    fn key(&mut self, key: Struct) -> Result<Struct> {
        let schema = self.keys.get(key.schema(), || {
            let mut builder = key.schema().to_builder().name(format!("{}.Key", self.namespace));
            if let Some((name, _)) = &self.key_field {
                builder = builder.try_field(name.clone(), Schema::of(Type::String))?;
            }
            Ok(builder.build())
        })?;
        let mut values = key.into_values();
        values.extend(self.key_field.iter().map(|(_, table)| Value::from(table.clone())));
        shape::close(schema, values)
    }

    fn event(&mut self, event: Struct) -> Result<Struct> {
        let schema = self.events.get(event.schema(), || event_schema(event.schema(), &self.namespace))?;
        let mut values = event.into_values();
        for (field, value) in schema.fields().iter().zip(&mut values) {
            if is_row(&field.name) && !value.is_null() {
                let row = shape::take_struct(value, PURPOSE)?;
                *value = shape::close(&field.schema, row.into_values())?.into();
            }
        }
        shape::close(schema, values)
    }
}

fn is_row(field: &str) -> bool {
    matches!(field, "before" | "after")
}

fn event_schema(original: &Schema, namespace: &str) -> Result<Schema> {
    let basics = SchemaBuilder::structure().basics_of(original).optional_if(original.is_optional());
    let mut builder = basics.name(format!("{namespace}.Envelope"));
    for field in original.fields() {
        let schema = match (is_row(&field.name), field.schema.kind()) {
            (false, _) => field.schema.clone(),
            (true, Type::Struct) => field.schema.to_builder().name(format!("{namespace}.Value")).build(),
            (true, _) => return Err(Error::data(format_args!("The field {} is no struct", field.name))),
        };
        builder = builder.try_field(field.name.clone(), schema)?;
    }
    Ok(builder.build())
}

fn avro_name(topic: &str) -> String {
    let is_valid =
        |index: usize, character: char| character.is_ascii_alphanumeric() || (character == '.' && index > 0);
    let start = if topic.starts_with(|first: char| first.is_ascii_digit()) { "_" } else { "" };
    let characters = topic.char_indices().map(|(index, one)| if is_valid(index, one) { one } else { '_' });
    start.chars().chain(characters).collect()
}
