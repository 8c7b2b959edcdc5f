//! With `authentication.method=BASIC`, the cluster checks each caller's password or token, and its ACLs decide about changes.
//! Every user may read. The rights on a topic cover the subjects of its key and value: Write registers, Delete soft-deletes,
//! and AlterConfigs sets the compatibility level. All else needs the right to write to `_schemas`.

use std::sync::Arc;

use axum::http::HeaderMap;
use client::AclOperation;
use gateway::{Access, ApiError, Gateway, Options, Target};
use serde_json::{Map, Value, json};

use super::Node;
use crate::api::Request;
use crate::{Settings, subject};

pub struct Logins(Arc<Gateway>);

impl Logins {
    pub fn new(settings: &Settings) -> Result<Logins, String> {
        // Callers trust what the registry trusts, and get nothing of its own login.
        let mut properties = settings.client.clone();
        properties.retain(|name, _| !name.starts_with("sasl."));
        let properties = settings.callers.clone().unwrap_or(properties);
        let target = Target::new("kafkastore", properties).map_err(|error| error.to_string())?;
        Ok(Logins(Gateway::new(vec![target], Options::default())))
    }

    pub async fn check(&self, headers: &HeaderMap) -> Result<Access, ApiError> {
        self.0.access(&self.0.targets()[0], headers).await
    }
}

impl Node {
    pub async fn authorize(&self, access: &Access, request: &Request) -> Result<(), ApiError> {
        let registry_topic = self.settings.topic.as_str();
        let own = self.right_on_topic(request);
        // One at a time, because the broker logs a denial for each topic that the caller may not describe.
        if let Some((operation, topic)) = &own
            && access.may_on_topic(*operation, topic).await?
        {
            return Ok(());
        }
        if access.may_on_topic(AclOperation::Write, registry_topic).await? {
            return Ok(());
        }
        let right = match own {
            Some((AclOperation::Write, topic)) => format!("to write to the topic {topic} or"),
            Some((operation, topic)) => {
                format!("{operation:?} on the topic {topic}, or to write to the topic")
            }
            None => "to write to the topic".to_owned(),
        };
        Err(ApiError::forbidden(format!("{} needs the right {right} {registry_topic}", access.principal)))
    }

    /// The operation and the topic that are enough for a request about the subject of that topic's key or value.
    fn right_on_topic(&self, request: &Request) -> Option<(AclOperation, String)> {
        let path = request.path();
        let subject = subject::resolve(&request.context, path.get(1)?);
        let config = self.state.read().configs.get(&subject).cloned();
        let is_alias = config.as_ref().is_some_and(|config| config.alias.is_some());
        if subject::context(&subject) != subject::DEFAULT_CONTEXT || is_alias || request.flag("force") {
            return None;
        }
        let operation = match (request.method.as_str(), &path[..]) {
            ("POST", ["subjects", _, "versions"]) => AclOperation::Write,
            // After a permanent deletion, the records in other topics with the same schema could not be read.
            ("DELETE", ["subjects", _]) if !request.flag("permanent") => AclOperation::Delete,
            ("PUT", ["config", _]) if has_only_level(&request.json().ok()?) => AclOperation::AlterConfigs,
            ("DELETE", ["config", _]) if json!(config).as_object().is_none_or(has_only_level) => {
                AclOperation::AlterConfigs
            }
            _ => return None,
        };
        Some((operation, gateway::topic_of_subject(&subject)?.to_owned()))
    }
}

/// The other fields of a config, such as an alias and rules, reach beyond the topic. A `null` in a request clears one.
fn has_only_level(config: &Map<String, Value>) -> bool {
    config.keys().all(|name| name == "compatibility" || name == "compatibilityLevel")
}
