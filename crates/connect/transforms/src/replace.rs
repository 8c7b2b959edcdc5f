//! `ReplaceField` removes and renames fields, also nested ones.

use std::collections::BTreeMap;

use connect_api::{
    Config, ConfigDef, ConfigError, Data, Error, Key, Loss, Map, Result, Schema, SchemaBuilder, Type, Value,
};

use crate::Made;
use crate::paths::{self, Guard};
use crate::shape::{self, Cache, Defaults, Part};

const PURPOSE: &str = "field replacement";

pub fn keys() -> ConfigDef {
    let list = |name, doc| Key::list(name).default("").doc(doc);
    ConfigDef::new()
        .key(
            list(
                "exclude",
                "The fields to remove, even if `include` has them. Dots lead into nested fields.",
            )
            .items(&[], true),
        )
        .key(list("include", "The only fields to keep. Empty keeps all.").items(&[], true))
        .key(shape::parsed_by(
            list("renames", "`old:new` pairs. A nested field stays in its struct."),
            parse_renames,
        ))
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

pub fn make(config: &Config, part: Part) -> Made {
    let names = Names {
        exclude: config.list("exclude").to_vec(),
        include: config.list("include").to_vec(),
        renames: parse_renames(config.list("renames"))?,
    };
    let mut guards = [
        Guard::new("ReplaceField", Loss::UnmatchedMask, &names.exclude),
        Guard::new("ReplaceField", Loss::OmittedField, &names.include),
    ];
    let defaults = Defaults::new(config, part);
    let mut cache = Cache::default();
    part.transform(move |data, health| {
        if data.value.is_null() {
            return Ok(());
        }
        guards.iter_mut().try_for_each(|guard| guard.check(data, health))?;
        if data.schema.is_none() {
            return names.apply_to_map(shape::as_map(&mut data.value, PURPOSE)?);
        }
        let row = shape::take_struct(&mut data.value, PURPOSE)?;
        let plan = cache.get(row.schema(), || Plan::of_struct(row.schema(), &names, false))?;
        *data = Data::new(plan.schema.clone(), plan.apply(row.into(), defaults)?);
        Ok(())
    })
}

/// The config's names, as they apply to the fields of one struct or map.
#[derive(Clone, Default)]
struct Names {
    exclude: Vec<String>,
    include: Vec<String>,
    renames: BTreeMap<String, String>,
}

impl Names {
    /// `None` if the field is removed. `inner` is the result of [`Names::below`].
    fn new_name<'a>(&'a self, name: &'a str, inner: Option<&Names>) -> Option<&'a str> {
        let is_in = |names: &[String]| names.iter().any(|listed| listed == name);
        let is_included = self.include.is_empty()
            || is_in(&self.include)
            || inner.is_some_and(|inner| !inner.include.is_empty());
        (is_included && !is_in(&self.exclude)).then(|| self.renames.get(name).map_or(name, String::as_str))
    }

    /// The names that lead into a field, if there are any. `has_field` tells the names that are fields themselves.
    fn below(&self, field: &str, is_event: bool, has_field: impl Fn(&str) -> bool) -> Option<Names> {
        let rest = |name: &String| {
            let rest = paths::below(name, field, is_event)?;
            (!has_field(name)).then(|| rest.to_owned())
        };
        let mut inner = Names { exclude: self.exclude.iter().filter_map(rest).collect(), ..Names::default() };
        if !self.include.iter().any(|name| name == field) {
            inner.include = self.include.iter().filter_map(rest).collect();
        }
        for (old, new) in &self.renames {
            let new = paths::below(new, field, is_event).unwrap_or(new);
            inner.renames.extend(rest(old).map(|old| (old, new.to_owned())));
        }
        (!inner.exclude.is_empty() || !inner.include.is_empty() || !inner.renames.is_empty()).then_some(inner)
    }

    fn apply_to_map(&self, map: &mut Map) -> Result<()> {
        let capacity = map.len();
        // JSON may leave out the `after` of a delete, so each `before` counts as that of an event.
        let below = |key: &Value| self.below(key.as_str()?, true, |name| map.contains_key(name));
        let inner: Vec<_> = map.keys().map(below).collect();
        for ((key, mut value), mut inner) in std::mem::take(map).into_iter().zip(inner) {
            inner.take_if(|_| {
                !matches!(value, Value::Null | Value::Map(_) | Value::Array(_) | Value::Struct(_))
            });
            let name = match key.as_str().map(|name| (name, self.new_name(name, inner.as_ref()))) {
                None if self.include.is_empty() => key,
                Some((old, Some(new))) if old == new => key,
                Some((_, Some(new))) => new.into(),
                _ => continue,
            };
            if let Some(inner) = inner {
                inner.apply_to_value(&mut value)?;
            }
            shape::put_renamed(map, name, value, "Exclude or rename one in ReplaceField.")?;
        }
        shape::sort_as_hash_map(map, capacity);
        Ok(())
    }

    fn apply_to_value(&self, value: &mut Value) -> Result<()> {
        match value {
            Value::Map(map) => self.apply_to_map(map),
            Value::Array(items) => items.iter_mut().try_for_each(|item| self.apply_to_value(item)),
            Value::Struct(_) => Err(Error::data(
                "ReplaceField cannot change a struct in a map, because all values of a map have one schema",
            )),
            _ => Ok(()),
        }
    }
}

/// How the values of one schema change, and their new schema.
struct Plan {
    schema: Schema,
    step: Step,
}

enum Step {
    /// For each new field: the index of the old one, and how its value changes.
    Fields(Vec<(usize, Option<Plan>)>),
    Items(Box<Plan>),
    Entries(Names),
}

impl Plan {
    /// `None` if the schema has nothing with a name.
    fn new(schema: &Schema, names: &Names) -> Result<Option<Plan>> {
        Ok(match (schema.kind(), schema.value_schema()) {
            (Type::Struct, _) => Some(Plan::of_struct(schema, names, schema.is_optional())?),
            (Type::Array, Some(items)) => Plan::new(items, names)?.map(|items| {
                let array = SchemaBuilder::array(items.schema.clone()).basics_of(schema);
                Plan {
                    schema: array.optional_if(schema.is_optional()).build(),
                    step: Step::Items(Box::new(items)),
                }
            }),
            (Type::Map, _) => Some(Plan { schema: schema.clone(), step: Step::Entries(names.clone()) }),
            _ => None,
        })
    }

    fn of_struct(schema: &Schema, names: &Names, is_optional: bool) -> Result<Plan> {
        let mut builder = shape::struct_like(schema).optional_if(is_optional);
        let mut fields = Vec::new();
        let is_event = schema.field("after").is_some();
        for field in schema.fields() {
            let inner = names.below(&field.name, is_event, |name| schema.field(name).is_some());
            let plan = inner.as_ref().map_or(Ok(None), |inner| Plan::new(&field.schema, inner))?;
            let Some(name) = names.new_name(&field.name, plan.as_ref().and(inner.as_ref())) else { continue };
            builder =
                builder.try_field(name, plan.as_ref().map_or(&field.schema, |plan| &plan.schema).clone())?;
            fields.push((field.index, plan));
        }
        Ok(Plan { schema: builder.build(), step: Step::Fields(fields) })
    }

    fn apply(&self, value: Value, defaults: Defaults) -> Result<Value> {
        Ok(match (&self.step, value) {
            (Step::Fields(fields), Value::Struct(row)) => {
                let schema = row.schema().clone();
                let mut old = row.into_values();
                let mut values = Vec::with_capacity(fields.len());
                for (index, plan) in fields {
                    let value = defaults.apply(&schema.fields()[*index], std::mem::take(&mut old[*index]))?;
                    values.push(match plan {
                        Some(plan) => plan.apply(value, defaults)?,
                        None => value,
                    });
                }
                shape::close(&self.schema, values)?.into()
            }
            (Step::Items(plan), Value::Array(items)) => {
                Value::Array(items.into_iter().map(|item| plan.apply(item, defaults)).collect::<Result<_>>()?)
            }
            (Step::Entries(names), Value::Map(mut map)) => {
                names.apply_to_map(&mut map).map(|()| map.into())?
            }
            (_, other) => other,
        })
    }
}
