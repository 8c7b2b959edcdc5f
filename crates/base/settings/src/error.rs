//! The error for invalid configs, with Kafka's messages.

/// An invalid value or an unknown name. `name` is the config's name, or `None` if the error is about several configs.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ConfigError {
    pub name: Option<String>,
    pub message: String,
}

impl ConfigError {
    pub fn new(message: impl Into<String>) -> ConfigError {
        ConfigError { name: None, message: message.into() }
    }

    /// Creates an error in Kafka's standard form: `Invalid value V for configuration N: WHY`.
    pub fn invalid(name: &str, value: impl std::fmt::Display, why: impl std::fmt::Display) -> ConfigError {
        let message = format!("Invalid value {value} for configuration {name}: {why}");
        ConfigError { name: Some(name.to_owned()), message }
    }

    /// An error about the config `name`, with the caller's message.
    pub fn about(name: &str, message: impl Into<String>) -> ConfigError {
        ConfigError { name: Some(name.to_owned()), message: message.into() }
    }
}
