//! `InsertField` adds the record's topic, partition, offset or timestamp, or a fixed text, as fields.

use connect_api::{
    Config, ConfigDef, ConfigError, Error, Health, Key, Loss, Map, Origin, Outcome, Record, Result, Schema,
    SchemaBuilder, Str, Transform, Type, Value,
};

use crate::Made;
use crate::shape::{self, Cache, Defaults, Part};

const PURPOSE: &str = "field insertion";

pub fn keys() -> ConfigDef {
    let optional = |name, doc| Key::string(name).optional().doc(doc);
    ConfigDef::new()
        .key(optional(
            "topic.field",
            "The field for the topic. A `!` after a name makes the field required, and a `?` optional.",
        ))
        .key(optional("partition.field", "The field for the partition."))
        .key(optional("offset.field", "The field for the offset, only in a sink."))
        .key(optional(
            "timestamp.field",
            "The field for the timestamp. Without a schema, it holds milliseconds.",
        ))
        .key(optional("static.field", "The field for `static.value`."))
        .key(optional("static.value", "A fixed text."))
        .key(Defaults::key())
}

#[derive(Clone)]
enum Content {
    Topic,
    Partition,
    Offset,
    Timestamp,
    Text(Str),
}

struct Insertion {
    name: Str,
    schema: Schema,
    content: Content,
}

pub struct InsertField {
    part: Part,
    insertions: Vec<Insertion>,
    defaults: Defaults,
    schemas: Cache<Schema>,
    health: Health,
}

pub fn make(config: &Config, part: Part) -> Made {
    let contents = [
        ("topic.field", Content::Topic),
        ("partition.field", Content::Partition),
        ("offset.field", Content::Offset),
        ("timestamp.field", Content::Timestamp),
        ("static.field", Content::Text(config.string("static.value").into())),
    ];
    let given = contents
        .into_iter()
        .filter_map(|(key, content)| Some(Insertion::new(config.optional_string(key)?, content)));
    let insertions: Vec<Insertion> = given.collect();
    if insertions.is_empty() {
        return Err(Error::config("No field insertion configured"));
    }
    if let (Some(field), None) =
        (config.optional_string("static.field"), config.optional_string("static.value"))
    {
        return Err(ConfigError::invalid(
            "static.value",
            "null",
            format!("No value specified for static field: {field}"),
        )
        .into());
    }
    Ok(Box::new(InsertField {
        part,
        insertions,
        defaults: Defaults::new(config, part),
        schemas: Cache::default(),
        health: Health::default(),
    }))
}

impl Insertion {
    fn new(spec: &str, content: Content) -> Insertion {
        let schema = match content {
            Content::Topic | Content::Text(_) => SchemaBuilder::new(Type::String),
            Content::Partition => SchemaBuilder::new(Type::Int32),
            Content::Offset => SchemaBuilder::new(Type::Int64),
            Content::Timestamp => SchemaBuilder::timestamp(),
        };
        let name = spec.strip_suffix(['!', '?']).unwrap_or(spec).into();
        Insertion { name, schema: schema.optional_if(!spec.ends_with('!')).build(), content }
    }

    fn put(&self, map: &mut Map, value: Value, health: &Health) -> Result<()> {
        let name = &self.name;
        let (index, old) = map.insert_full(name.clone().into(), value);
        if old.is_none_or(|old| old.is_null() || old == map[index]) {
            return Ok(());
        }
        health.check_loss(
            Loss::OverwrittenField,
            format_args!("InsertField would overwrite the field {name}"),
            "rename or exclude it with ReplaceField first",
        )
    }

    /// Null if the record has no such value.
    fn value(&self, record: &Record, origin: Option<&Origin>, has_schema: bool) -> Result<Value> {
        Ok(match &self.content {
            Content::Topic => (&*record.topic).into(),
            Content::Partition => record.partition.into(),
            Content::Offset => origin.map(|origin| origin.offset.into()).ok_or_else(|| {
                let found = "org.apache.kafka.connect.source.SourceRecord";
                Error::data(format_args!("Only SinkRecord supported for [{PURPOSE}], found: {found}"))
            })?,
            Content::Timestamp if has_schema => record.timestamp.map(Value::Timestamp).into(),
            Content::Timestamp => record.timestamp.into(),
            Content::Text(text) => text.clone().into(),
        })
    }
}

impl InsertField {
    /// Adds a text to the value. The field is optional, unless a `!` follows its name.
    pub fn of_text(name: &str, text: &str, defaults: Defaults) -> InsertField {
        let insertions = vec![Insertion::new(name, Content::Text(text.into()))];
        InsertField {
            part: Part::Value,
            insertions,
            defaults,
            schemas: Cache::default(),
            health: Health::default(),
        }
    }
}

impl Transform for InsertField {
    fn set_health(&mut self, health: Health) {
        self.health = health;
    }

    fn apply(&mut self, record: &mut Record, origin: Option<&Origin>) -> Result<Outcome> {
        let mut data = std::mem::take(self.part.of(record));
        match data.schema {
            _ if data.value.is_null() => {}
            None => shape::change_map(&mut data.value, PURPOSE, |map| {
                for insertion in &self.insertions {
                    let value = insertion.value(record, origin, false)?;
                    if !value.is_null() {
                        insertion.put(map, value, &self.health)?;
                    }
                }
                Ok(())
            })?,
            Some(_) => {
                let (schema, values) = self.defaults.open(shape::take_struct(&mut data.value, PURPOSE)?)?;
                let add = |builder: SchemaBuilder, one: &Insertion| {
                    builder.try_field(one.name.clone(), one.schema.clone())
                };
                let extend =
                    || Ok(self.insertions.iter().try_fold(shape::required_copy(&schema), add)?.build());
                let mut value = shape::close(self.schemas.get(&schema, extend)?, values)?;
                for (insertion, place) in
                    self.insertions.iter().zip(&mut value.values_mut()[schema.fields().len()..])
                {
                    *place = insertion.value(record, origin, true)?;
                }
                data = value.into();
            }
        }
        *self.part.of(record) = data;
        Ok(Outcome::Keep)
    }
}
