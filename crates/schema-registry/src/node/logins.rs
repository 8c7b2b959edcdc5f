//! With `authentication.method=BASIC`, the cluster checks each caller's password or token, and its ACLs decide about changes.
//! Every user may read. A user with the right to write to a topic may register its key and value. All else needs the right to write to `_schemas`.

use std::sync::Arc;

use axum::http::HeaderMap;
use gateway::{Access, ApiError, Gateway, Options, Target};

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
        let is_alias =
            |name: &String| self.state.read().configs.get(name).is_some_and(|config| config.alias.is_some());
        let subject = request
            .registers_in()
            .filter(|name| subject::context(name) == subject::DEFAULT_CONTEXT && !is_alias(name));
        // `force` does what a change of the level would do, so it needs the same right.
        let own_topic =
            if request.flag("force") { None } else { subject.as_deref().and_then(gateway::topic_of_subject) };
        let names: Vec<&str> = own_topic.into_iter().chain([self.settings.topic.as_str()]).collect();
        // One at a time, because the broker logs a denial for each topic that the caller may not describe.
        for name in &names {
            if access.may_write_one_of(&[*name]).await? {
                return Ok(());
            }
        }
        Err(ApiError::forbidden(format!(
            "{} needs the right to write to the topic {}",
            access.principal,
            names.join(" or ")
        )))
    }
}
