//! Reads the JSON bodies of requests. No error quotes a value, because it may be a secret.

use std::collections::BTreeMap;

use client::Properties;
use connect_cluster::{Error, TargetState};
use connect_worker::ConnectorOffset;
use serde_json::Value;

use crate::NewConnector;

fn wrong(message: impl Into<String>) -> Error {
    Error::new(400, message)
}

/// Reads an object of properties, in which `None` stands for null. Numbers and booleans become text.
pub fn patch(json: &Value) -> Result<BTreeMap<String, Option<String>>, Error> {
    let object = json.as_object().ok_or_else(|| wrong("The config must be a JSON object"))?;
    let entry = |(key, value): (&String, &Value)| match value {
        Value::Null => Ok((key.clone(), None)),
        Value::String(text) => Ok((key.clone(), Some(text.clone()))),
        Value::Bool(_) | Value::Number(_) => Ok((key.clone(), Some(value.to_string()))),
        Value::Object(_) if key == "config" => Err(wrong(
            "Send only the properties here. The form with \"name\" and \"config\" is for POST /connectors",
        )),
        _ => Err(wrong(format!("The value of {key} must be a string. Write a list as \"a,b\""))),
    };
    object.iter().map(entry).collect()
}

/// Reads an object of properties. A null is the same as a missing key.
pub fn config(json: &Value) -> Result<Properties, Error> {
    Ok(patch(json)?.into_iter().filter_map(|(key, value)| Some((key, value?))).collect())
}

/// Reads the config of the connector with this name, and adds the name to it.
pub fn named_config(json: &Value, name: &str) -> Result<Properties, Error> {
    let mut config = config(json)?;
    let included = config.entry("name".to_owned()).or_insert_with(|| name.to_owned());
    check_name(included, name)?;
    Ok(config)
}

/// Reads the ids of the warnings to acknowledge, if there are any, and `ongoing`. Other members are refused, because a
/// misspelled `ids` would acknowledge all warnings.
pub fn acknowledgement(json: &Value) -> Result<(Option<Vec<String>>, bool), Error> {
    let refused = || wrong(r#"The body may only have "ids", a list of strings, and "ongoing", a boolean"#);
    let mut ids = None;
    let mut is_ongoing = false;
    for (name, value) in json.as_object().ok_or_else(refused)? {
        match (name.as_str(), value) {
            ("ids", _) => ids = Some(serde_json::from_value(value.clone()).map_err(|_| refused())?),
            ("ongoing", Value::Bool(value)) => is_ongoing = *value,
            _ => return Err(refused()),
        }
    }
    Ok((ids, is_ongoing))
}

pub fn check_name(included: &str, name: &str) -> Result<(), Error> {
    if included == name {
        return Ok(());
    }
    Err(wrong(format!(
        "Connector name configuration ({included}) doesn't match connector name in the URL ({name})"
    )))
}

/// Reads the body of `POST /connectors`. The answer of `GET /connectors/NAME` is such a body too.
pub fn new_connector(json: &Value) -> Result<NewConnector, Error> {
    const FORM: &str = r#"The body must be {"name": "...", "config": {...}}"#;
    let object = json.as_object().filter(|_| json["config"].is_object()).ok_or_else(|| wrong(FORM))?;
    let is_known =
        |key: &&String| ["name", "config", "initial_state", "tasks", "type"].contains(&key.as_str());
    if let Some(key) = object.keys().find(|key| !is_known(key)) {
        return Err(wrong(format!(
            "The field {key} is unknown. The fields are name, config and initial_state"
        )));
    }
    let name = match &json["name"] {
        Value::Null => String::new(),
        Value::String(name) => name.trim().to_owned(),
        Value::Number(number) => number.to_string(),
        _ => return Err(wrong(FORM)),
    };
    let initial_state = match json["initial_state"].as_str().map(str::to_ascii_uppercase).as_deref() {
        None if json["initial_state"].is_null() => None,
        Some("RUNNING") => Some(TargetState::Started),
        Some("PAUSED") => Some(TargetState::Paused),
        Some("STOPPED") => Some(TargetState::Stopped),
        _ => return Err(wrong("initial_state must be RUNNING, PAUSED or STOPPED")),
    };
    Ok(NewConnector { config: named_config(&json["config"], &name)?, name, initial_state })
}

/// Reads the body of `PATCH /connectors/NAME/offsets`.
pub fn offsets(json: &Value) -> Result<Vec<ConnectorOffset>, Error> {
    let form = || wrong(r#"The body must be {"offsets": [{"partition": {...}, "offset": {...}}]}"#);
    let offsets: Option<Vec<Value>> = serde_json::from_value(json["offsets"].clone()).map_err(|_| form())?;
    // A misspelled "offset" would be read as null, which deletes the offset.
    let has_known_keys = |it: &Value| {
        it.as_object().is_some_and(|it| it.keys().all(|key| key == "partition" || key == "offset"))
    };
    let offsets = offsets.filter(|offsets| !offsets.is_empty());
    let offsets = offsets
        .ok_or_else(|| wrong("Partitions / offsets need to be provided for an alter offsets request"))?;
    let parsed = offsets
        .into_iter()
        .map(|it| Some(it).filter(has_known_keys).and_then(|it| serde_json::from_value(it).ok()));
    parsed.collect::<Option<_>>().ok_or_else(form)
}
