//! The schema registry of a cluster, and the login with which a caller's requests reach it.

use barnabas_http::Credentials;
use barnabas_schema_client::{Error, Properties, Registry, URL_KEY, is_setting};
use client::AclOperation;

use crate::logins::Proof;
use crate::{Access, ApiError};

const CALLER_LOGIN_KEY: &str = "schema.registry.caller.login";
/// A page should not wait long for a registry, and should see a new version at once.
const DEFAULTS: [(&str, &str); 3] =
    [("http.read.timeout.ms", "10000"), ("max.retries", "0"), ("latest.cache.ttl.sec", "0")];

/// The registry of a [`Target`](crate::Target).
#[derive(Clone, Debug)]
pub struct TargetRegistry {
    pub client: Registry,
    /// Whether the registry gets the password or the token of each caller. Only the node's own registry may get them, or
    /// one for which the operator has set `schema.registry.caller.login=true`.
    pub gets_caller_login: bool,
}

impl TargetRegistry {
    /// Removes the keys of the registry's client from `properties`. Without `schema.registry.url` it changes nothing.
    pub fn take(properties: &mut Properties) -> Result<Option<TargetRegistry>, Error> {
        if properties.get(URL_KEY).is_none_or(|url| url.trim().is_empty()) {
            return Ok(None);
        }
        let given = properties.remove(CALLER_LOGIN_KEY).map(|text| text.trim().to_ascii_lowercase().parse());
        let gets_caller_login = given
            .unwrap_or(Ok(false))
            .map_err(|_| Error::Config(format!("{CALLER_LOGIN_KEY} must be true or false")))?;
        let mut all: Properties =
            DEFAULTS.iter().map(|(key, it)| ((*key).to_owned(), (*it).to_owned())).collect();
        all.extend(properties.clone());
        properties.retain(|key, _| !is_setting(key));
        Ok(Some(TargetRegistry { client: Registry::from_properties(&all)?, gets_caller_login }))
    }

    pub(crate) fn of_caller(&self, proof: Option<&Proof>) -> Registry {
        match proof.filter(|_| self.gets_caller_login) {
            Some(Proof::Given(Credentials::Password { user, password })) => {
                self.client.with_password(user, password)
            }
            Some(Proof::Given(Credentials::Token(token))) => self.client.with_token(token),
            Some(Proof::Grant(grant)) => self.client.with_token_supplier(grant.supplier()),
            None => self.client.clone(),
        }
    }
}

/// The topic to which a subject such as `orders-value` belongs.
pub fn topic_of_subject(subject: &str) -> Option<&str> {
    subject.strip_suffix("-value").or_else(|| subject.strip_suffix("-key"))
}

impl Access {
    /// A registry that gets one login for all callers cannot tell them apart, so the cluster's ACLs decide about changes.
    /// `own_topic` is given for a registration in the subject of that topic's key or value.
    pub async fn check_schema_change(&self, own_topic: Option<&str>) -> Result<(), ApiError> {
        let target = self.target();
        let is_shared =
            target.needs_login() && target.registry.as_ref().is_some_and(|it| !it.gets_caller_login);
        if !is_shared || self.may(AclOperation::Alter).await? {
            return Ok(());
        }
        let right = match own_topic {
            Some(topic) if self.may_on_topic(AclOperation::Write, topic).await? => return Ok(()),
            Some(topic) => format!("to write to the topic {topic}"),
            None => "Alter on the cluster".to_owned(),
        };
        Err(ApiError::forbidden(format!(
            "{} needs the right {right} for this change of schemas.",
            self.principal
        )))
    }
}

/// A refusal keeps the registry's code. Only its 401 becomes 403, because the caller's login at the cluster is valid.
impl From<Error> for ApiError {
    fn from(error: Error) -> ApiError {
        match error {
            Error::Refused { status: 401, .. } => ApiError::forbidden(format!(
                "The schema registry does not accept the credentials. Set basic.auth.user.info or {CALLER_LOGIN_KEY} \
                 beside its URL."
            )),
            Error::Refused { status, code, message } => {
                ApiError::new(if code / 100 == i32::from(status) { code } else { status.into() }, message)
            }
            Error::Unavailable(text) => ApiError::new(50303, text),
            Error::Config(text) => ApiError::new(500, text),
            Error::Schema(text) => ApiError::new(42201, text),
            Error::Value(text) => ApiError::new(422, text),
        }
    }
}
