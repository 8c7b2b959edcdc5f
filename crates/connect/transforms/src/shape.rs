//! What the transforms share to take structs and maps apart and to put them together again. Values move; none is copied.

use connect_api::java::string_hash;
use connect_api::{
    Config, ConfigError, Data, Error, Field, Health, Key, Map, Origin, Outcome, Record, Result, Schema,
    SchemaBuilder, Struct, Transform, Type, Value, refusal,
};

use crate::Made;

/// A change event source has a schema for each table.
const CACHED_SCHEMAS_MAX: usize = 256;
const USES_DEFAULTS: &str = "replace.null.with.default";

/// The part of a record that a transform changes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Part {
    Key,
    Value,
}

impl Part {
    pub fn of(self, record: &mut Record) -> &mut Data {
        match self {
            Part::Key => &mut record.key,
            Part::Value => &mut record.value,
        }
    }

    /// A transform that changes only this part.
    pub fn transform(self, mut change: impl FnMut(&mut Data, &Health) -> Result<()> + 'static) -> Made {
        transform(move |record, health| change(self.of(record), health))
    }
}

/// A transform that keeps every record.
pub fn transform(change: impl FnMut(&mut Record, &Health) -> Result<()> + 'static) -> Made {
    struct Changing<F>(F, Health);
    impl<F: FnMut(&mut Record, &Health) -> Result<()>> Transform for Changing<F> {
        fn apply(&mut self, record: &mut Record, _: Option<&Origin>) -> Result<Outcome> {
            self.0(record, &self.1).map(|()| Outcome::Keep)
        }

        fn set_health(&mut self, health: Health) {
            self.1 = health;
        }
    }
    Ok(Box::new(Changing(change, Health::default())))
}

/// What a transform has derived from the schemas that it has seen lately.
pub struct Cache<T>(Vec<(Schema, T)>);

impl<T> Default for Cache<T> {
    fn default() -> Cache<T> {
        Cache(Vec::new())
    }
}

impl<T> Cache<T> {
    pub fn get(&mut self, schema: &Schema, derive: impl FnOnce() -> Result<T>) -> Result<&mut T> {
        match self.0.iter().position(|(known, _)| known == schema) {
            Some(index) => self.0[..=index].rotate_right(1),
            None => self.0.insert(0, (schema.clone(), derive()?)),
        }
        self.0.truncate(CACHED_SCHEMAS_MAX);
        Ok(&mut self.0[0].1)
    }
}

/// What becomes of a null in a field that has a default.
#[derive(Clone, Copy)]
pub enum Defaults {
    /// No field takes its default.
    Ignore,
    /// Only a required field takes its default.
    KeepNull,
    ReplaceNull,
    /// Java and earlier releases wrote the default. That merges two keys, and a null makes another key.
    RefuseNull,
}

impl Defaults {
    pub fn key() -> Key {
        Key::boolean(USES_DEFAULTS)
            .optional()
            .doc("With `true`, as in Java, a null in an optional field takes its default.")
    }

    /// `part` is where the values end up.
    pub fn new(config: &Config, part: Part) -> Defaults {
        match part {
            Part::Value if !config.is_set(USES_DEFAULTS) => Defaults::KeepNull,
            Part::Key if !config.is_set(USES_DEFAULTS) => Defaults::RefuseNull,
            _ if config.boolean(USES_DEFAULTS) => Defaults::ReplaceNull,
            _ => Defaults::Ignore,
        }
    }

    pub fn apply(self, field: &Field, value: Value) -> Result<Value> {
        let is_choice =
            value.is_null() && field.schema.is_optional() && field.schema.default_value().is_some();
        match self {
            Defaults::Ignore => Ok(value),
            Defaults::KeepNull if is_choice => Ok(value),
            Defaults::RefuseNull if is_choice => Err(refusal(
                format_args!("A key has a null in the field {}, which has a default", field.name),
                format_args!(
                    "set the transform's key {USES_DEFAULTS}=false, which gives such keys other bytes than Java does"
                ),
                format_args!("the transform's key {USES_DEFAULTS}=true"),
            )),
            _ => Ok(or_default(&field.schema, value)),
        }
    }

    /// The schema and the values of a struct.
    pub fn open(self, value: Struct) -> Result<(Schema, Vec<Value>)> {
        let schema = value.schema().clone();
        let mut values = value.into_values();
        for (field, value) in schema.fields().iter().zip(&mut values).filter(|(_, value)| value.is_null()) {
            *value = self.apply(field, Value::Null)?;
        }
        Ok((schema, values))
    }
}

pub fn or_default(schema: &Schema, value: Value) -> Value {
    match (value, schema.default_value()) {
        // A default is older than its schema, so it cannot have that schema itself.
        (Value::Null, Some(Value::Struct(default))) => {
            Struct::from_values(schema.clone(), default.values().to_vec()).into()
        }
        (Value::Null, Some(default)) => default.clone(),
        (value, _) => value,
    }
}

/// Adds an entry under a derived name. Two fields may get one name only if no value is lost by it.
pub fn put_renamed(map: &mut Map, name: Value, value: Value, remedy: &str) -> Result<()> {
    let entry = map.entry(name);
    let index = entry.index();
    let place = entry.or_default();
    if place.is_null() {
        *place = value;
    } else if !value.is_null() && *place != value {
        let name = &map.keys()[index];
        return Err(Error::data(format_args!("Two fields would get the name {name}. {remedy}")));
    }
    Ok(())
}

/// A struct with these first values. It checks their types, but does not look inside them again.
pub fn close(schema: &Schema, values: Vec<Value>) -> Result<Struct> {
    let mut doubtful =
        schema.fields().iter().zip(&values).filter(|(field, value)| !field.schema.is_type_of(value));
    doubtful.try_for_each(|(field, value)| field.validate(value))?;
    Ok(Struct::from_values(schema.clone(), values))
}

pub fn take_struct(value: &mut Value, purpose: &str) -> Result<Struct> {
    match std::mem::take(value) {
        Value::Struct(value) => Ok(value),
        other => Err(not_a_struct(&other, purpose)),
    }
}

pub fn not_a_struct(value: &Value, purpose: &str) -> Error {
    Error::data(format_args!("Only Struct objects supported for [{purpose}], found: {}", value.java_class()))
}

pub fn as_map<'a>(value: &'a mut Value, purpose: &str) -> Result<&'a mut Map> {
    match value {
        Value::Map(map) => Ok(map),
        other => {
            let class = other.java_class();
            Err(Error::data(format_args!(
                "Only Map objects supported in absence of schema for [{purpose}], found: {class}"
            )))
        }
    }
}

/// A field of a struct or an entry of a map. A null has none.
pub fn field_of<'a>(value: &'a Value, name: &str, purpose: &str) -> Result<Option<&'a Value>> {
    match value {
        Value::Null => Ok(None),
        Value::Struct(row) => Ok(row.get_without_default(name).ok()),
        Value::Map(map) => Ok(map.get(name)),
        other => Err(Error::data(format_args!(
            "Only Struct and Map objects supported for [{purpose}], found: {}",
            other.java_class()
        ))),
    }
}

/// The schema of a field, if the value is a struct that has it.
pub fn field_schema<'a>(value: &'a Value, name: &str) -> Option<&'a Schema> {
    Some(&value.as_struct()?.schema().field(name)?.schema)
}

pub fn require_fields(schema: &Schema) -> Result<()> {
    (schema.kind() == Type::Struct)
        .then_some(())
        .ok_or_else(|| Error::data("Cannot list fields on non-struct type"))
}

/// A required struct without fields, with the name, version, documentation and parameters of `schema`.
pub fn struct_like(schema: &Schema) -> SchemaBuilder {
    SchemaBuilder::structure().basics_of(schema)
}

/// `struct_like` with the fields.
pub fn required_copy(schema: &Schema) -> SchemaBuilder {
    schema.to_builder().optional_if(false).default_value(Value::Null)
}

/// Some fields of a struct, under names of their own.
pub struct Selection {
    schema: Schema,
    indexes: Vec<usize>,
}

impl Selection {
    /// `rename` gives the new name of each field that stays.
    pub fn new<'a>(schema: &'a Schema, rename: impl Fn(&'a str) -> Option<&'a str>) -> Result<Selection> {
        let (mut builder, mut indexes) = (struct_like(schema), Vec::new());
        for (field, name) in schema.fields().iter().filter_map(|field| Some((field, rename(&field.name)?))) {
            builder = builder.try_field(name, field.schema.clone())?;
            indexes.push(field.index);
        }
        Ok(Selection { schema: builder.build(), indexes })
    }

    pub fn apply(&self, row: Struct, defaults: Defaults) -> Result<Data> {
        let mut values = row.into_values();
        let fields = self.schema.fields().iter().zip(&self.indexes);
        let selected =
            fields.map(|(field, index)| defaults.apply(field, std::mem::take(&mut values[*index])));
        Ok(close(&self.schema, selected.collect::<Result<_>>()?)?.into())
    }
}

/// Changes a map, and leaves it in the order of the copy that Java's transform makes. JSON then has the same bytes.
pub fn change_map(
    value: &mut Value,
    purpose: &str,
    change: impl FnOnce(&mut Map) -> Result<()>,
) -> Result<()> {
    let map = as_map(value, purpose)?;
    let capacity = if map.is_empty() { 16 } else { map.len() * 4 / 3 + 1 };
    change(map)?;
    sort_as_hash_map(map, capacity);
    Ok(())
}

/// The order of Java's `new HashMap<>(capacity)` with these entries.
pub fn sort_as_hash_map(map: &mut Map, capacity: usize) {
    let buckets = capacity.max((map.len() * 4).div_ceil(3)).next_power_of_two();
    map.sort_by_cached_key(|key, _| {
        let hash = key.as_str().map_or(0, string_hash) as u32;
        (hash ^ (hash >> 16)) as usize & (buckets - 1)
    });
}

/// Replaces an entry of a map. A missing entry counts as null.
pub fn change_entry(map: &mut Map, name: &str, change: impl FnOnce(Value) -> Result<Value>) -> Result<()> {
    match map.get_mut(name) {
        Some(value) => *value = change(std::mem::take(value))?,
        None => map.put(name, change(Value::Null)?),
    }
    Ok(())
}

/// Splits at colons as Java does, which drops the empty parts at the end.
pub fn colon_parts(text: &str) -> Vec<&str> {
    text.trim_end_matches(':').split(':').collect()
}

/// Makes the function that parses a list also the rule of its key.
pub fn parsed_by<T: 'static>(key: Key, parse: fn(&[String]) -> Result<T, ConfigError>) -> Key {
    key.validator(move |_, value| {
        value.and_then(|value| value.as_list()).map_or(Ok(()), |items| parse(items).map(drop))
    })
}

/// A list as Java's messages show it.
pub fn list_text(items: &[String]) -> String {
    format!("[{}]", items.join(", "))
}
