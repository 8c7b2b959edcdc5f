//! The transforms that keep the values and change what surrounds them: `HoistField` and `SetSchemaMetadata`.

use connect_api::{Config, ConfigDef, Data, Error, Key, Map, SchemaBuilder, Str, Value};

use crate::Made;
use crate::shape::{self, Cache, Defaults, Part};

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
    let defaults = Defaults::new(config, part);
    let mut cache = Cache::default();
    part.transform(move |data, _| {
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
            Value::Struct(value) => shape::close(updated, defaults.open(value)?.1)?.into(),
            other => other,
        };
        data.schema = Some(updated.clone());
        Ok(())
    })
}
