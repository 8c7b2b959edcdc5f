//! The result of a validation, and the definitions of keys, as the REST API shows them.

use connect_api::{CheckedKey, Key, Plugin, Plugins};
use serde_json::{Value, json};

use super::keys;

/// What a validation has found for each key. It holds no secret.
#[derive(Clone, Debug)]
pub struct ConfigInfos {
    pub(super) class: String,
    /// The definition is null for a key that no plugin defines.
    pub(super) entries: Vec<(Value, CheckedKey)>,
    pub(super) warnings: Vec<String>,
    /// The result of a connection test, if one has run. A failure is no error of the config: the server may be down.
    pub(super) connection: Option<Result<String, String>>,
}

impl ConfigInfos {
    fn errors(&self) -> impl Iterator<Item = &String> {
        self.entries.iter().flat_map(|(_, key)| &key.errors)
    }

    /// The config is valid if this is 0.
    pub fn error_count(&self) -> usize {
        self.errors().count()
    }

    /// One text for each key that takes no effect, and the connector's own warnings. They refuse no config.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// The message with which Kafka refuses to store an invalid config.
    pub fn refusal(&self) -> Option<String> {
        let (count, lines) =
            (self.error_count(), self.errors().fold(String::new(), |all, one| all + "\n" + one));
        (count > 0).then(|| {
            format!(
                "Connector configuration is invalid and contains the following {count} error(s):{lines}\nYou can also find the above list of errors at the endpoint `/connector-plugins/{{connectorType}}/config/validate`"
            )
        })
    }

    /// The answer of `PUT /connector-plugins/{name}/config/validate`.
    pub fn to_json(&self) -> Value {
        let mut groups = Vec::new();
        for group in self.entries.iter().filter_map(|(definition, _)| definition["group"].as_str()) {
            if !groups.contains(&group) {
                groups.push(group);
            }
        }
        let config = |(definition, key): &(Value, CheckedKey)| {
            let value = json!({
                "name": key.name,
                "value": key.value,
                "recommended_values": key.recommended,
                "errors": key.errors,
                "visible": key.visible,
            });
            json!({"definition": definition, "value": value})
        };
        let configs: Vec<Value> = self.entries.iter().map(config).collect();
        let mut answer = json!({"name": self.class, "error_count": self.error_count(), "groups": groups, "configs": configs});
        if !self.warnings.is_empty() {
            answer["warnings"] = json!(self.warnings);
        }
        if let Some(outcome @ (Ok(message) | Err(message))) = &self.connection {
            answer["connection"] = json!({"is_working": outcome.is_ok(), "message": message});
        }
        answer
    }
}

/// Kafka's `ConfigKeyInfo`.
pub fn key_info(key: &Key) -> Value {
    let is_secret = key.kind == connect_api::ConfigType::Password;
    json!({
        "name": key.name,
        "type": key.kind.name(),
        "required": key.required,
        "default_value": key.default.as_deref().map(|text| if is_secret { settings::secrets::HIDDEN } else { text }),
        "importance": key.importance_name(),
        "documentation": key.doc,
        "group": key.group,
        "order_in_group": key.order,
        "width": key.width.name(),
        "display_name": key.display_name,
        "dependents": key.dependents,
    })
}

/// The plugin's own keys, and then those that the worker reads of a connector.
pub fn plugin_keys(plugins: &Plugins, plugin: &Plugin) -> Value {
    let own = plugin.config_def();
    let common = plugin.task_class().map(|_| keys::of_connector(plugins, plugin)).unwrap_or_default();
    let common = common.keys().iter().filter(|key| own.get(&key.name).is_none());
    own.keys().iter().chain(common).map(key_info).collect()
}
