//! Changes of subjects and their warnings, for the command line and the console. This is not a part of the public API.

mod logical_types;

use serde_json::{Value, json};

use crate::{Definition, Error, Format, Registry, Stored, escape};

const LEVEL: &str = "compatibilityLevel";

/// Asks as a registration would: against all versions that the subject's level covers.
pub fn check(registry: &Registry, subject: &str, request: &Value) -> Result<Value, Error> {
    let path = format!("/compatibility/subjects/{}/versions?verbose=true", escape(subject));
    registry.call("POST", &path, Some(request))
}

/// What is risky in the body of a registration, although the registry may accept it.
pub fn warnings(registry: &Registry, subject: &str, request: &Value) -> Vec<String> {
    let changes = changed_logical_types(registry, subject, request).unwrap_or_default();
    changes.iter().map(|change| format!("{change} Some compatibility checks ignore this.")).collect()
}

/// Compares an Avro schema with the subject's latest version. None if there is no version, or the registry fails, which
/// the main request reports.
fn changed_logical_types(registry: &Registry, subject: &str, request: &Value) -> Option<Vec<String>> {
    if request["schemaType"] != Format::Avro.name() {
        return None;
    }
    let latest = registry.version(subject, None).ok()?;
    let mut definition = Definition::new(Format::Avro, request["schema"].as_str()?);
    definition.references = serde_json::from_value(request["references"].clone()).ok()?;
    let new = registry.parse(subject, definition).ok()?;
    let with_imports = |stored: &Stored| -> Option<Vec<Value>> {
        let imports = stored.imports.iter().filter_map(|import| import.text.parse().ok());
        Some([stored.schema.canonical().parse().ok()?].into_iter().chain(imports).collect())
    };
    Some(logical_types::between(&with_imports(&latest.stored)?, &with_imports(&new)?))
}

/// Deletes the subject or the version at `path`. A registry deletes permanently only what it has deleted softly before.
pub fn delete(registry: &Registry, path: &str, is_permanent: bool) -> Result<(), Error> {
    match registry.call("DELETE", path, None) {
        Err(Error::Refused { code: 40404 | 40406, .. }) if is_permanent => {}
        outcome => drop(outcome?),
    }
    if is_permanent {
        registry.call("DELETE", &format!("{path}?permanent=true"), None)?;
    }
    Ok(())
}

/// The compatibility level that applies to a subject, or the registry's default.
pub fn level(registry: &Registry, subject: Option<&str>) -> Result<String, Error> {
    let mut config = Value::Null;
    if subject.is_some() {
        config = find(registry, &format!("{}?defaultToGlobal=true", config_path(subject)))?;
    }
    if config[LEVEL].is_null() {
        config = registry.call("GET", "/config", None)?;
    }
    let missing = || Error::Unavailable("The schema registry names no compatibility level.".to_owned());
    config[LEVEL].as_str().map(str::to_owned).ok_or_else(missing)
}

/// Whether the subject has a level of its own.
pub fn has_own_level(registry: &Registry, subject: &str) -> Result<bool, Error> {
    Ok(find(registry, &config_path(Some(subject)))?[LEVEL].is_string())
}

/// Sets the level of a subject, or the registry's default.
pub fn set_level(registry: &Registry, subject: Option<&str>, level: &str) -> Result<(), Error> {
    registry.call("PUT", &config_path(subject), Some(&json!({ "compatibility": level }))).map(drop)
}

/// Lets a subject follow the registry's default again.
pub fn remove_level(registry: &Registry, subject: &str) -> Result<(), Error> {
    let path = config_path(Some(subject));
    let Value::Object(config) = find(registry, &path)? else { return Ok(()) };
    // The registry can only delete the whole config, which may hold rules for the serializers.
    if let Some((name, _)) = config.iter().find(|(name, value)| *name != LEVEL && !value.is_null()) {
        let message =
            format!("The subject's config also sets {name}, which would be lost. Choose a level instead.");
        return Err(Error::Refused { status: 409, code: 409, message });
    }
    registry.call("DELETE", &path, None).map(drop)
}

fn config_path(subject: Option<&str>) -> String {
    subject.map_or_else(|| "/config".to_owned(), |subject| format!("/config/{}", escape(subject)))
}

/// Null if the registry lacks what the path names.
fn find(registry: &Registry, path: &str) -> Result<Value, Error> {
    match registry.call("GET", path, None) {
        Err(Error::Refused { status: 404, .. }) => Ok(Value::Null),
        outcome => outcome,
    }
}
