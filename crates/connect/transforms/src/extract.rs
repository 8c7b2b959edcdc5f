//! `ExtractField` replaces the key or the value by one of its fields. `ValueToKey` makes a key of fields of the value.

use connect_api::{
    ACCEPT_LOSSES, Config, ConfigDef, Data, Error, Health, Key, Loss, Map, Result, Schema, SchemaBuilder,
    Type, Value,
};

use crate::Made;
use crate::shape::{self, Cache, Defaults, Part};

const SYNTAX: &str = "field.syntax.version";

pub fn keys() -> ConfigDef {
    let syntax = Key::string(SYNTAX).default("V1").one_of_ignoring_case(&["V1", "V2"]).high();
    ConfigDef::new().key(Key::string("field").doc("The field.")).key(Defaults::key()).key(
        syntax.doc("With `V2`, dots lead into nested fields, and backticks enclose a name that has dots."),
    )
}

pub fn make(config: &Config, part: Part) -> Made {
    let path = config.string("field").to_owned();
    let defaults = Defaults::new(config, part);
    let steps = if config.string(SYNTAX).eq_ignore_ascii_case("V2") {
        parse_path(&path)?
    } else {
        vec![path.clone()]
    };
    part.transform(move |data, health| {
        for (index, step) in steps.iter().enumerate() {
            let purpose = if index == 0 { "field extraction" } else { "nested field access" };
            let defaults = if index + 1 == steps.len() { defaults } else { Defaults::ReplaceNull };
            match descend(data, step, defaults, purpose)? {
                true => {}
                false if data.schema.is_none() => check_absent(step, part, health)?,
                false => return Err(Error::data(format_args!("Unknown field: {path}"))),
            }
        }
        Ok(())
    })
}

/// JSON without a schema often leaves out a null. As a key, that null would merge records.
fn check_absent(name: &str, part: Part, health: &Health) -> Result<()> {
    let what = format_args!("ExtractField gives null for data without the field {name}");
    if part == Part::Key {
        return health.check_loss(Loss::MissingField, what, "correct the transform's key field");
    }
    if !health.accepted_losses().contains(Loss::MissingField) {
        // Sinks take a null value for a delete.
        let text = format_args!(
            "{what}. Check its key field, or set {ACCEPT_LOSSES}={}.",
            Loss::MissingField.name()
        );
        health.count_loss(&["ExtractField ", name].concat(), 1, text);
    }
    Ok(())
}

/// Replaces the data by its field. Returns false if there is no such field.
fn descend(data: &mut Data, name: &str, defaults: Defaults, purpose: &str) -> Result<bool> {
    let Some(schema) = &data.schema else {
        if data.value.is_null() {
            return Ok(true);
        }
        let found = shape::as_map(&mut data.value, purpose)?.swap_remove(name);
        let is_found = found.is_some();
        data.value = found.unwrap_or_default();
        return Ok(is_found);
    };
    if schema.kind() != Type::Struct && (data.value.is_null() || purpose.starts_with("nested")) {
        return Err(Error::data("Cannot look up fields on non-struct type"));
    }
    let value = (!data.value.is_null()).then(|| shape::take_struct(&mut data.value, purpose)).transpose()?;
    let Some(field) = schema.field(name) else { return Ok(false) };
    let own = value.and_then(|value| value.into_values().into_iter().nth(field.index));
    *data = Data::new(field.schema.clone(), own.map(|own| defaults.apply(field, own)).transpose()?);
    Ok(true)
}

/// Splits a path of the syntax V2. A name in backticks ends at a backtick before a dot or at the end of the path, unless a
/// backslash stands before that backtick.
pub fn parse_path(path: &str) -> Result<Vec<String>> {
    let (mut steps, mut rest) = (Vec::new(), Some(path));
    while let Some(text) = rest {
        let (name, after) = match text.strip_prefix('`') {
            None => text
                .split_once('.')
                .map_or((text.to_owned(), None), |(name, after)| (name.to_owned(), Some(after))),
            Some(quoted) => {
                let is_end = |at: &usize| {
                    !quoted[..*at].ends_with('\\')
                        && matches!(quoted.as_bytes().get(at + 1), None | Some(b'.'))
                };
                let end = quoted.match_indices('`').map(|(at, _)| at).find(is_end).ok_or_else(|| {
                    let at = path.len() - text.len();
                    Error::config(format_args!(
                        "Incomplete backtick pair in path: [{path}], consider adding a backslash before backtick at position {at} to escape it"
                    ))
                })?;
                (quoted[..end].replace("\\`.", "`."), quoted.get(end + 2..))
            }
        };
        steps.push(name);
        rest = after;
    }
    Ok(steps)
}

pub fn to_key_keys() -> ConfigDef {
    let fields =
        Key::list("fields").items(&[], false).high().doc("The fields of the value that form the key.");
    ConfigDef::new().key(fields).key(Defaults::key())
}

pub fn make_to_key(config: &Config) -> Made {
    const PURPOSE: &str = "copying fields from value to key";
    let names = config.list("fields").to_vec();
    let defaults = Defaults::new(config, Part::Key);
    let mut cache = Cache::default();
    shape::transform(move |record, health| {
        record.key = match (&record.value.schema, &mut record.value.value) {
            (None, value) => {
                let map = shape::as_map(value, PURPOSE)?;
                if !names.iter().any(|name| map.contains_key(name.as_str())) {
                    health.check_loss(
                        Loss::MissingField,
                        format_args!(
                            "ValueToKey would give the same key to all values that lack {}",
                            shape::list_text(&names)
                        ),
                        "correct the transform's key fields",
                    )?;
                }
                let mut key: Map =
                    names.iter().map(|name| (name.as_str(), map.get(name.as_str()).cloned())).collect();
                shape::sort_as_hash_map(&mut key, names.len());
                Data::schemaless(key)
            }
            (Some(_), Value::Struct(value)) => {
                let schema = cache.get(value.schema(), || key_schema(value.schema(), &names))?;
                let fields = names.iter().filter_map(|name| value.schema().field(name));
                let values = fields.map(|field| defaults.apply(field, value.values()[field.index].clone()));
                shape::close(schema, values.collect::<Result<_>>()?)?.into()
            }
            (Some(_), other) => return Err(shape::not_a_struct(other, PURPOSE)),
        };
        Ok(())
    })
}

fn key_schema(of_value: &Schema, names: &[String]) -> Result<Schema> {
    let add = |builder: SchemaBuilder, name: &String| {
        let field =
            of_value.field(name).ok_or_else(|| Error::data(format_args!("Field does not exist: {name}")))?;
        builder.try_field(name, field.schema.clone())
    };
    Ok(names.iter().try_fold(SchemaBuilder::structure(), add)?.build())
}
