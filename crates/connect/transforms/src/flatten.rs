//! `Flatten` replaces nested structs, or nested maps without a schema, by fields whose names are their paths.

use std::cell::Cell;

use connect_api::{Config, ConfigDef, Error, Key, Map, Result, Schema, SchemaBuilder, Struct, Type, Value};

use crate::Made;
use crate::shape::{self, Cache, Part};

const PURPOSE: &str = "flattening";
/// Each path repeats the names above it, so the paths of one record can be far larger than the record.
const PATH_BYTES_MAX: usize = 64 << 20;

pub fn keys() -> ConfigDef {
    ConfigDef::new()
        .key(Key::string("delimiter").default(".").doc("The separator between the names of a path."))
}

pub fn make(config: &Config, part: Part) -> Made {
    let (paths, mut cache) =
        (Paths { delimiter: config.string("delimiter").to_owned(), bytes: Cell::new(0) }, Cache::default());
    part.transform(move |data, _| {
        if data.value.is_null() {
            return Ok(());
        }
        paths.bytes.set(0);
        if data.schema.is_none() {
            let (map, mut flat) = (shape::as_map(&mut data.value, PURPOSE)?, Map::new());
            paths.add_entries(std::mem::take(map), "", &mut flat)?;
            *map = flat;
            return Ok(());
        }
        let value = shape::take_struct(&mut data.value, PURPOSE)?;
        let schema = value.schema().clone();
        let flat = cache.get(&schema, || {
            let parent =
                Parent { path: "", is_optional: schema.is_optional(), default: schema.default_value() };
            Ok(paths.add_fields(&schema, parent, shape::struct_like(&schema))?.build())
        })?;
        let mut values = Vec::with_capacity(flat.fields().len());
        add_values(&schema, value.into(), &mut values);
        *data = Struct::from_values(flat.clone(), values).into();
        Ok(())
    })
}

struct Paths {
    delimiter: String,
    /// The size of all paths of the current record.
    bytes: Cell<usize>,
}

/// What the fields of a struct inherit from it.
struct Parent<'a> {
    path: &'a str,
    is_optional: bool,
    default: Option<&'a Value>,
}

impl Paths {
    fn join(&self, prefix: &str, name: impl std::fmt::Display) -> Result<String> {
        let path = format!("{prefix}{}{name}", if prefix.is_empty() { "" } else { &self.delimiter });
        self.bytes.set(self.bytes.get() + path.len());
        if self.bytes.get() > PATH_BYTES_MAX {
            return Err(Error::data("The flattened names of the record would have more than 64 MiB"));
        }
        Ok(path)
    }

    fn add_entries(&self, map: Map, prefix: &str, flat: &mut Map) -> Result<()> {
        for (key, value) in map {
            let (path, class) = (self.join(prefix, key)?, value.java_class());
            match value {
                Value::Map(nested) => self.add_entries(nested, &path, flat)?,
                Value::Struct(_) => {
                    return Err(Error::data(format_args!(
                        "Flatten transformation does not support class {class} for record without schemas (for field {path})."
                    )));
                }
                value if value.is_null() || value.kind().is_some() || matches!(value, Value::Decimal(_)) => {
                    shape::put_renamed(flat, path.into(), value, "Give Flatten another delimiter.")?
                }
                _ => {
                    return Err(Error::data(format_args!(
                        "Flatten transformation was passed a value of type class {class} which is not supported by Connect's data API"
                    )));
                }
            }
        }
        Ok(())
    }

    fn add_fields(
        &self,
        schema: &Schema,
        parent: Parent<'_>,
        mut flat: SchemaBuilder,
    ) -> Result<SchemaBuilder> {
        for field in schema.fields() {
            let path = self.join(parent.path, &field.name)?;
            let is_optional = parent.is_optional || field.schema.is_optional();
            let inherited = || parent.default?.as_struct()?.values().get(field.index);
            let default = field.schema.default_value().or_else(inherited);
            flat = match field.schema.kind() {
                Type::Struct => {
                    self.add_fields(&field.schema, Parent { path: &path, is_optional, default }, flat)?
                }
                Type::Map => {
                    return Err(Error::data(format_args!(
                        "Flatten transformation does not support MAP for record with schemas (for field {path})."
                    )));
                }
                _ => flat.try_field(
                    path,
                    field.schema.to_builder().optional_if(is_optional).default_value(default.cloned()),
                )?,
            };
        }
        Ok(flat)
    }
}

/// A struct that is null gives a null for each of its leaves.
fn add_values(schema: &Schema, value: Value, flat: &mut Vec<Value>) {
    if schema.kind() != Type::Struct {
        return flat.push(value);
    }
    let mut values =
        if let Value::Struct(value) = value { value.into_values() } else { Vec::new() }.into_iter();
    for field in schema.fields() {
        let value = match values.next() {
            Some(own) if field.schema.kind() != Type::Struct && !field.schema.is_optional() => {
                shape::or_default(&field.schema, own)
            }
            other => other.into(),
        };
        add_values(&field.schema, value, flat);
    }
}
