//! The endpoints below `/config`. A scope is a subject, a context, or empty for the global config.

use gateway::ApiError;
use schemas::Level;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::errors::{invalid_rules, invalid_subject, subject_not_found};
use super::{Answer, Call, reply, write};
use crate::config::Config;
use crate::record::Record;
use crate::subject::{self, GLOBAL};

impl Call<'_> {
    pub fn config(self, scope: String) -> Answer {
        if scope.is_empty() || scope == GLOBAL || self.request.flag("defaultToGlobal") {
            return reply(self.state.config(&scope));
        }
        let missing = || {
            ApiError::new(
                40408,
                format!("Subject '{scope}' does not have subject-level compatibility configured"),
            )
        };
        reply(self.state.with_level(self.state.configs.get(&scope).ok_or_else(missing)?.clone()))
    }

    /// Merges the request into the stored config. A `null` clears its field.
    pub fn put_config(self, scope: String) -> Answer {
        let mut given: Map<String, Value> = self.request.json()?;
        if !subject::is_valid(&scope) {
            return Err(invalid_subject());
        }
        self.check_writable(&scope)?;
        // What a GET has returned can be sent back.
        if let Some(level) = given
            .shift_remove("compatibilityLevel")
            .filter(|_| given.get("compatibility").is_none_or(Value::is_null))
        {
            given.insert("compatibility".to_owned(), level);
        }
        check_word(&mut given, "compatibility", &Level::ALL.map(Level::name))?;
        check_word(&mut given, "compatibilityPolicy", &["STRICT", "LENIENT"])?;
        let mut merged = json!(self.state.configs.get(&scope).cloned().unwrap_or_default());
        for (name, value) in &given {
            merged[if name == "compatibility" { "compatibilityLevel" } else { name }] = value.clone();
        }
        let config = Config::deserialize(&merged)
            .map_err(|error| ApiError::bad_request(format!("The config is invalid: {error}")))?;
        config
            .default_rule_set
            .iter()
            .chain(&config.override_rule_set)
            .try_for_each(|rules| rules.validate())
            .map_err(invalid_rules)?;
        let stored = json!(config);
        let is_known = |name: &String| name == "compatibility" || stored.get(name).is_some();
        let unknown = given.iter().find(|(name, value)| !value.is_null() && !is_known(name));
        if let Some((name, _)) = unknown {
            // An empty config would replace the inherited level by the default. Newer clients send new fields beside known ones.
            let text = format!("A config has no field {name:.60}. The level is in the field compatibility");
            if given.iter().all(|(name, value)| value.is_null() || !is_known(name)) {
                return Err(ApiError::new(422, text));
            }
            tracing::warn!("schema registry: a config's field {:?} has no effect", format!("{name:.60}"));
        }
        given.retain(|name, value| !value.is_null() && is_known(name));
        write(vec![Record::Config(scope, Some(Box::new(config)))], given)
    }

    pub fn delete_config(self, scope: String) -> Answer {
        let stored =
            self.state.configs.get(&scope).cloned().or_else(|| scope.is_empty().then(Config::default));
        let old = self.state.with_level(stored.ok_or_else(|| subject_not_found(&scope))?);
        self.check_writable(&scope)?;
        write(vec![Record::Config(scope, None)], old)
    }
}

/// Checks that a field is one of the words, and writes it in upper case.
fn check_word(given: &mut Map<String, Value>, field: &str, words: &[&str]) -> Result<(), ApiError> {
    let Some(value) = given.get_mut(field).filter(|value| !value.is_null()) else { return Ok(()) };
    let word =
        words.iter().find(|word| value.as_str().is_some_and(|text| word.eq_ignore_ascii_case(text.trim())));
    *value = (*word.ok_or_else(|| {
        ApiError::new(42203, format!("Invalid {field}. Valid values are {}", words.join(", ")))
    })?)
    .into();
    Ok(())
}
