//! Reads the JSON files that users pass to tools. Error messages match those of Kafka's tools, and include the position
//! in the file.

use serde_json::Value;

/// The whole file as text.
pub fn file(path: &str) -> Result<String, String> {
    let bytes = std::fs::read(path).map_err(|_| format!("Unable to read file {path}"))?;
    text::decode(&bytes).map_err(|fault| format!("Unable to read file {path}: {fault}"))
}

pub fn parse(text: &str) -> Result<Value, String> {
    text::json::parse(text.as_bytes())
        .map_err(|fault| format!("The input string is not a valid JSON: {fault}"))
}

/// Refuses every version but 1. A file without a version counts as version 1.
pub fn check_version(json: &Value) -> Result<(), String> {
    match text::json::optional(json, "version", text::json::integer)? {
        None | Some(1) => Ok(()),
        Some(version) => Err(format!("Not supported version field value {version}")),
    }
}

/// The values that occur more than once, each listed once, in their order.
pub fn duplicates<T: PartialEq + Clone>(all: &[T]) -> Vec<T> {
    let mut found: Vec<T> = Vec::new();
    for (at, one) in all.iter().enumerate() {
        if all.iter().take(at).any(|before| before == one) && !found.contains(one) {
            found.push(one.clone());
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_another_version_are_refused() {
        let check = |text: &str| parse(text).and_then(|json| check_version(&json));
        assert_eq!(check("{}"), Ok(()));
        assert_eq!(check("{\"version\": 2}").unwrap_err(), "Not supported version field value 2");
        let words = "Expected `Integer` value, received \"1\" (version)";
        assert_eq!(check("{\"version\": \"1\"}").unwrap_err(), words);
        let words = "The input string is not a valid JSON: line 2, column 1: trailing comma, found }";
        assert_eq!(check("{\"version\": 1,\n}").unwrap_err(), words);
    }

    #[test]
    fn duplicates_are_listed_once() {
        assert_eq!(duplicates(&[1, 2, 1, 3, 1, 2]), [1, 2]);
    }
}
