//! The errors that several endpoints give, with Confluent's codes. Some tools compare the texts of those for "not found".

use std::fmt::Display;

use gateway::ApiError;

pub fn subject_not_found(subject: &str) -> ApiError {
    ApiError::new(40401, format!("Subject '{subject}' not found."))
}

pub fn version_not_found(version: impl Display) -> ApiError {
    ApiError::new(40402, format!("Version {version} not found."))
}

pub fn schema_not_found(id: impl Display) -> ApiError {
    ApiError::new(40403, format!("Schema {id} not found"))
}

pub fn no_matching_schema() -> ApiError {
    ApiError::new(40403, "Schema not found")
}

pub fn invalid_schema(reason: impl Display) -> ApiError {
    ApiError::new(42201, format!("Invalid schema: {reason}"))
}

pub fn no_schema_tags(field: &str) -> ApiError {
    let advice = "Write the tags into the text of the schema, or into metadata.tags";
    ApiError::new(42201, format!("This registry does not support {field}. {advice}."))
}

pub fn not_permitted(reason: impl Into<String>) -> ApiError {
    ApiError::new(42205, reason)
}

pub fn invalid_subject() -> ApiError {
    ApiError::new(
        42208,
        "The subject is invalid: it may not be empty, very long, __GLOBAL or __EMPTY, or have control characters.",
    )
}

pub fn invalid_rules(reason: String) -> ApiError {
    ApiError::new(42210, format!("Invalid rule set: {reason}"))
}
