//! Reads the files of a worker and of its connectors.

use std::path::Path;

use client::Properties;
use connect_cluster::TargetState;
use serde_json::Value;

use crate::rest::bodies;

/// A connector that the worker creates when it has started.
#[derive(Clone)]
pub struct NewConnector {
    /// The connector's name, which is also in `config`.
    pub name: String,
    /// The connector's properties.
    pub config: Properties,
    /// `None` means that the connector runs.
    pub initial_state: Option<TargetState>,
}

impl NewConnector {
    /// Reads properties, a JSON object of the properties, or the JSON body of `POST /connectors`.
    pub fn read(path: &Path) -> Result<NewConnector, String> {
        NewConnector::parse(&read(path)?).map_err(|error| format!("{}: {error}", path.display()))
    }

    pub(crate) fn parse(bytes: &[u8]) -> Result<NewConnector, String> {
        let is_json = text::decode(bytes).is_ok_and(|text| text::trim(&text).starts_with(['{', '[']));
        let config = if is_json {
            let json = text::json::parse(bytes).map_err(|fault| fault.to_string())?;
            if json.get("config").is_some_and(Value::is_object) {
                return bodies::new_connector(&json).map_err(|error| error.to_string());
            }
            bodies::config(&json).map_err(|error| error.to_string())?
        } else {
            parse_properties(bytes)?
        };
        let name = config.get("name").cloned().ok_or("the connector has no name. Add the key name")?;
        Ok(NewConnector { name, config, initial_state: None })
    }
}

/// Reads a properties file. The error names the file.
pub fn read_properties(path: &Path) -> Result<Properties, String> {
    parse_properties(&read(path)?).map_err(|error| format!("{}: {error}", path.display()))
}

fn parse_properties(bytes: &[u8]) -> Result<Properties, String> {
    client::parse_properties(bytes).map_err(|error| error.to_string())
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    std::fs::read(path).map_err(|error| format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connector_file_has_one_of_three_forms() {
        for (file, expected) in [
            ("\u{feff}name=a\r\nn=1\r\n", Ok(None)),
            ("\u{feff} {\"name\": \"a\", \"n\": 1}", Ok(None)),
            (
                r#"{"name": "a", "config": {"n": "1"}, "initial_state": "Paused"}"#,
                Ok(Some(TargetState::Paused)),
            ),
            ("n=1", Err("has no name")),
            ("{\"name\": \"a\",\n", Err("line")),
            (r#"[{"name": "a"}]"#, Err("JSON object")),
        ] {
            match (NewConnector::parse(file.as_bytes()), expected) {
                (Ok(found), Ok(state)) => {
                    assert_eq!((found.name.as_str(), found.initial_state), ("a", state));
                    assert_eq!(found.config, crate::settings::properties("name=a\nn=1"));
                }
                (Err(error), Err(part)) => assert!(error.contains(part), "{error}"),
                _ => panic!("{file}"),
            }
        }
    }
}
