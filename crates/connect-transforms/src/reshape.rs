//! The transforms that keep the values and change what surrounds them: `HoistField`, `ReplaceField` and
//! `SetSchemaMetadata`.

use std::collections::BTreeMap;

use connect_api::{Config, ConfigDef, ConfigError, Data, Error, Key, Map, Result, SchemaBuilder, Str, Value};

use crate::Made;
use crate::shape::{self, Cache, Defaults, Part, Selection};

pub fn hoist_keys() -> ConfigDef {
    ConfigDef::new().key(Key::string("field").doc("The only field of the new struct or map."))
}

pub fn make_hoist(config: &Config, part: Part) -> Made {
    let (name, mut cache) = (Str::from(config.string("field")), Cache::default());
    part.transform(move |data, _| {
        let value = std::mem::take(&mut data.value);
        *data = match &data.schema {
            None => Data::schemaless(Map::from_iter([(name.clone(), value)])),
            Some(schema) => {
                let outer = cache.get(schema, || {
                    Ok(SchemaBuilder::structure().field(name.clone(), schema.clone()).build())
                })?;
                shape::close(outer, vec![value])?.into()
            }
        };
        Ok(())
    })
}

pub fn replace_keys() -> ConfigDef {
    let list = |name, doc| Key::list(name).default("").doc(doc);
    ConfigDef::new()
        .key(list("exclude", "The fields to remove, even if `include` has them.").items(&[], true))
        .key(list("include", "The only fields to keep. Empty keeps all.").items(&[], true))
        .key(shape::parsed_by(list("renames", "`old:new` pairs."), parse_renames))
        .key(Defaults::key())
        .old_name("blacklist", "exclude")
        .old_name("whitelist", "include")
}

fn parse_renames(items: &[String]) -> Result<BTreeMap<String, String>, ConfigError> {
    let pair = |item: &String| match shape::colon_parts(item)[..] {
        [old, new] => Ok((old.to_owned(), new.to_owned())),
        _ => Err(ConfigError::invalid(
            "renames",
            shape::list_text(items),
            format!("Invalid rename mapping: {item}"),
        )),
    };
    items.iter().map(pair).collect()
}

struct Names {
    exclude: Vec<String>,
    include: Vec<String>,
    renames: BTreeMap<String, String>,
}

impl Names {
    /// `None` if the field is removed.
    fn new_name<'a>(&'a self, name: &'a str) -> Option<&'a str> {
        let is_in = |names: &[String]| names.iter().any(|listed| listed == name);
        let stays = !is_in(&self.exclude) && (self.include.is_empty() || is_in(&self.include));
        stays.then(|| self.renames.get(name).map_or(name, String::as_str))
    }

    fn new_key(&self, key: Value) -> Option<Value> {
        let Some(name) = key.as_str() else { return self.include.is_empty().then_some(key) };
        let new = self.new_name(name)?;
        Some(if new == name { key } else { new.into() })
    }
}

pub fn make_replace(config: &Config, part: Part) -> Made {
    const PURPOSE: &str = "field replacement";
    let (exclude, include) = (config.list("exclude").to_vec(), config.list("include").to_vec());
    let names = Names { exclude, include, renames: parse_renames(config.list("renames"))? };
    let (defaults, mut cache) = (Defaults::new(config), Cache::default());
    part.transform(move |data, health| {
        match data.schema {
            _ if data.value.is_null() => {}
            None => {
                let map = shape::as_map(&mut data.value, PURPOSE)?;
                let capacity = map.len();
                for (key, value) in std::mem::take(map) {
                    if let Some(name) = names.new_key(key) {
                        shape::put_renamed(map, name, value, "Exclude or rename one in ReplaceField.")?;
                    }
                }
                shape::sort_as_hash_map(map, capacity);
            }
            Some(_) => {
                let row = shape::take_struct(&mut data.value, PURPOSE)?;
                let schema = row.schema().clone();
                *data = cache
                    .get(&schema, || Selection::new(&schema, |name| names.new_name(name)))?
                    .apply(row, defaults, health)?;
            }
        }
        Ok(())
    })
}

pub fn metadata_keys() -> ConfigDef {
    ConfigDef::new()
        .key(Key::string("schema.name").optional().high().doc("The new name of the schema."))
        .key(Key::int("schema.version").optional().high().doc("The new version of the schema."))
        .key(Defaults::key())
}

pub fn make_metadata(config: &Config, part: Part) -> Made {
    let (name, version) =
        (config.optional_string("schema.name").map(str::to_owned), config.optional_integer("schema.version"));
    if name.is_none() && version.is_none() {
        return Err(Error::config("Neither schema name nor version configured"));
    }
    let (defaults, mut cache) = (Defaults::new(config), Cache::default());
    part.transform(move |data, health| {
        let schema = match &data.schema {
            None if data.value.is_null() => return Ok(()),
            None => return Err(Error::data("Schema required for [updating schema metadata]")),
            Some(schema) => schema,
        };
        let updated = cache.get(schema, || {
            shape::require_fields(schema)?;
            let named = name.iter().fold(schema.to_builder(), |builder, name| builder.name(name));
            Ok(version.iter().fold(named, |builder, version| builder.version(*version as i32)).build())
        })?;
        data.value = match std::mem::take(&mut data.value) {
            Value::Struct(value) => shape::close(updated, defaults.open(value, health).1)?.into(),
            other => other,
        };
        data.schema = Some(updated.clone());
        Ok(())
    })
}
