//! A cluster that the gateway serves, and how the gateway connects to it.

use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use client::{ClientConfig, Cluster, Error, Properties};
use tokio::time::Instant;

use crate::shared::Shared;
use crate::{ApiError, RestClients, SingleSignOn, TargetConnect, TargetRegistry};

/// Writes the text of a node's `/metrics`. It blocks, and returns `None` if the node does not answer.
pub type Metrics = Arc<dyn Fn(&mut dyn std::io::Write) -> Option<()> + Send + Sync>;
/// Returns the client properties with which the process itself logs in, as they are now.
pub type OwnLogin = Arc<dyn Fn() -> Result<Properties, String> + Send + Sync>;

pub(crate) const TOKEN_MECHANISM: &str = "OAUTHBEARER";
const PASSWORD_MECHANISMS: [&str; 3] = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"];
/// A page should say that a broker does not answer before its reader gives up.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the brokers may take to learn of a new password.
const SPREADING_TIME: Duration = Duration::from_secs(2);

pub struct Target {
    pub name: String,
    pub bootstrap: Vec<String>,
    /// The metrics of the node to which this process belongs, if there is one.
    pub metrics: Option<Metrics>,
    /// The login for history, alerts and finding peers. A caller's own requests never use it.
    pub own_login: Option<OwnLogin>,
    /// The cluster's schema registry.
    pub registry: Option<TargetRegistry>,
    /// The cluster's Connect workers. A caller's requests get them from [`Access::connect`](crate::Access::connect).
    pub connect: Option<TargetConnect>,
    /// The OpenID provider at which browsers sign in for this cluster.
    pub single_sign_on: Option<Arc<SingleSignOn>>,
    /// A broker keeps the connections of a deleted user open, so credentials are tried again after this time.
    pub trust_time: Duration,
    pub rest_clients: RestClients,
    /// Warnings about properties that have no effect.
    pub warnings: Vec<String>,
    /// The properties of the callers' connections.
    pub(crate) properties: Properties,
    /// The mechanisms with which a caller logs in. With none, all callers connect as the properties say.
    pub(crate) mechanisms: Vec<&'static str>,
    /// Known after the first connection.
    pub(crate) cluster_id: OnceLock<String>,
    pub(crate) shared: Shared,
    /// Credentials that the cluster has accepted before this time are tried again.
    pub(crate) trusted_from: Mutex<Instant>,
}

impl Target {
    /// Takes Kafka's client properties. If they ask for SASL and have no login, each caller must bring one.
    /// `sasl.mechanism` may then list several mechanisms, and all that HTTP can carry are tried if it is missing.
    /// `schema.registry.url` and the other keys of Confluent's clients name the registry, and `connect.url` names Connect.
    /// The `oidc.*` keys set up single sign-on, and `consumer.*` and `producer.*` the clients of the REST API.
    pub fn new(name: &str, mut properties: Properties) -> Result<Target, Error> {
        let registry =
            TargetRegistry::take(&mut properties).map_err(|error| Error::Config(error.to_string()))?;
        let connect = TargetConnect::take(&mut properties).map_err(Error::Config)?;
        let single_sign_on = SingleSignOn::take(&mut properties).map_err(Error::Config)?.map(Arc::new);
        let mut warnings = client::remove_librdkafka_names(&mut properties);
        let rest_clients = RestClients::take(&mut properties, &mut warnings)?;
        let protocol = properties.get("security.protocol").map(|name| name.trim().to_ascii_uppercase());
        let transport = protocol.as_deref().and_then(|name| name.strip_prefix("SASL_"));
        let mut mechanisms = Vec::new();
        if let Some(transport) = transport.filter(|_| !has_login(&properties)) {
            mechanisms = usable(properties.remove("sasl.mechanism").as_deref())?;
            properties.insert("security.protocol".to_owned(), transport.to_owned());
        }
        if single_sign_on.is_some() && !mechanisms.contains(&TOKEN_MECHANISM) {
            let text = "single sign-on (oidc.*) passes each user's token to the brokers. It needs a listener with SASL and \
                        the mechanism OAUTHBEARER, and client properties without sasl.jaas.config and \
                        sasl.oauthbearer.token.endpoint.url";
            return Err(Error::Config(text.to_owned()));
        }
        let bootstrap = ClientConfig::from_properties(&properties)?.bootstrap_servers;
        let (name, cluster_id, shared) = (name.to_owned(), OnceLock::new(), Shared::default());
        Ok(Target {
            name,
            bootstrap,
            metrics: None,
            own_login: None,
            registry,
            connect,
            single_sign_on,
            trust_time: Duration::from_secs(45),
            rest_clients,
            warnings,
            properties,
            mechanisms,
            cluster_id,
            shared,
            trusted_from: Mutex::new(Instant::now()),
        })
    }

    /// Makes each caller prove their credentials again, after a password has changed or a user has been deleted.
    pub fn recheck_logins(&self) {
        *crate::lock(&self.trusted_from) = Instant::now() + SPREADING_TIME;
    }

    /// Whether each caller brings a password or a token.
    pub fn needs_login(&self) -> bool {
        !self.mechanisms.is_empty()
    }

    /// Whether the properties have a login or a client certificate, whose rights all callers then get.
    pub fn shares_login(&self) -> bool {
        let has_key = |key: &String| matches!(key.as_str(), "ssl.keystore.location" | "ssl.keystore.key");
        let at_registry = self.registry.as_ref().is_some_and(|registry| registry.client.has_login());
        let at_connect = self.connect.as_ref().is_some_and(TargetConnect::has_login);
        !self.needs_login()
            && (at_registry
                || at_connect
                || has_login(&self.properties)
                || self.properties.keys().any(has_key))
    }

    pub(crate) fn takes_passwords(&self) -> bool {
        self.mechanisms.iter().any(|name| *name != TOKEN_MECHANISM)
    }

    pub(crate) fn takes_tokens(&self) -> bool {
        self.mechanisms.contains(&TOKEN_MECHANISM)
    }

    /// Reads the trust store each time, so that a new login follows a changed file.
    pub(crate) fn options(&self) -> Result<ClientConfig, Error> {
        options(&self.properties)
    }

    /// A client with the login of the process itself, if it has one.
    pub fn privileged_cluster(&self) -> Option<Result<Cluster, ApiError>> {
        let properties = match &self.own_login {
            Some(own_login) => own_login().map_err(Error::Config),
            None if self.needs_login() => return None,
            None => Ok(self.properties.clone()),
        };
        Some(properties.and_then(|it| options(&it)).map(Cluster::new).map_err(ApiError::from))
    }
}

fn options(properties: &Properties) -> Result<ClientConfig, Error> {
    let mut config = ClientConfig::from_properties(properties)?;
    let lacks = |key: &str| !properties.contains_key(key);
    // Callers get the errors, and must not be able to fill the log.
    config.warn = |_| ();
    if lacks("client.id") {
        client::protocol::extensions::client_ids::CONSOLE.clone_into(&mut config.client_id);
    }
    if lacks("request.timeout.ms") {
        config.request_timeout = REQUEST_TIMEOUT;
    }
    if lacks("socket.connection.setup.timeout.ms") {
        config.connect_timeout = CONNECT_TIMEOUT;
    }
    Ok(config)
}

fn has_login(properties: &Properties) -> bool {
    ["sasl.jaas.config", "sasl.oauthbearer.token.endpoint.url"]
        .iter()
        .any(|key| properties.contains_key(*key))
}

/// Those of the listed mechanisms that HTTP can carry, the safest first.
fn usable(listed: Option<&str>) -> Result<Vec<&'static str>, Error> {
    let is_listed = |name: &&str| {
        listed.is_none_or(|listed| listed.split(',').any(|one| one.trim().eq_ignore_ascii_case(name)))
    };
    let found: Vec<_> = PASSWORD_MECHANISMS.into_iter().chain([TOKEN_MECHANISM]).filter(is_listed).collect();
    if found.is_empty() {
        let text = "authentication over HTTP needs one of the mechanisms PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER";
        return Err(Error::Config(text.to_owned()));
    }
    Ok(found)
}
