//! How connections are protected: with TLS, with a SASL login, with both, or not at all.

use std::fmt;
use std::sync::Arc;

use sasl::Login;

#[cfg(not(feature = "sasl"))]
use crate::absent::sasl;
use crate::connection::encryption::{self, Connector};
use crate::keys::{SecurityProtocol, security_protocol};
use crate::{Error, Properties, librdkafka, resolve_properties};

/// The certificates and credentials of a client. The default is `PLAINTEXT`. Clones share TLS sessions and tokens.
///
/// ```
/// # async fn example(cluster: barnabas_client::Cluster, password: &str) -> Result<(), barnabas_client::Error> {
/// // The same listener and certificates, as another user.
/// let mut config = cluster.config().clone();
/// config.security = config.security.with_password("SCRAM-SHA-512", "alice", password)?;
/// let as_alice = barnabas_client::Cluster::new(config);
/// # Ok(()) }
/// ```
#[derive(Clone, Default)]
pub struct Security {
    pub(crate) tls: Option<Connector>,
    pub(crate) login: Option<Arc<Login>>,
    pub(crate) warnings: Vec<String>,
}

impl Security {
    /// Reads `security.protocol`, `ssl.*` and `sasl.*`, and the files that they name. Ignores other properties.
    /// Without `sasl.jaas.config` or `sasl.username`, the login comes from the section `KafkaClient` of the JAAS file that
    /// `-Djava.security.auth.login.config` in the variable `KAFKA_OPTS` names.
    pub fn from_properties(properties: &Properties) -> Result<Security, Error> {
        let (given, _) = resolve_properties(properties)?;
        let properties = &*librdkafka::translate(&given);
        let protocol = security_protocol(properties)?;
        let warnings = librdkafka::check_connections(properties, &given)?;
        let mut security = Security { warnings, ..Security::default() };
        if protocol.has_tls {
            let (connector, warnings) = librdkafka::with_certificates(properties, &given, encryption::load)?;
            security.tls = Some(connector);
            security.warnings.extend(warnings);
        }
        if protocol.has_login {
            let properties = librdkafka::with_jaas_line(properties.clone())?;
            let login = login(&properties).map_err(|error| Error::Config(error.to_string()))?;
            security.login = Some(Arc::new(login));
        }
        Ok(security)
    }

    /// The same TLS, with a login by `PLAIN`, `SCRAM-SHA-256` or `SCRAM-SHA-512`.
    pub fn with_password(&self, mechanism: &str, user: &str, password: &str) -> Result<Security, Error> {
        self.with_login(Login::with_password(mechanism, user, password))
    }

    /// The same TLS, with a login by `OAUTHBEARER`. The token is never renewed.
    pub fn with_token(&self, token: &str) -> Result<Security, Error> {
        self.with_login(Login::with_token(token))
    }

    /// The same TLS, with `OAUTHBEARER` and a token that the caller renews. `supplier` is called for each authentication
    /// and re-authentication, on a thread that may block. Its error fails the authentication, with that text.
    #[cfg(feature = "sasl")]
    pub fn with_token_supplier(
        &self,
        supplier: impl Fn() -> Result<String, String> + Send + Sync + 'static,
    ) -> Security {
        let login = Arc::new(Login::with_token_supplier(supplier));
        Security { tls: self.tls.clone(), login: Some(login), warnings: Vec::new() }
    }

    fn with_login(&self, login: Result<Login, sasl::Error>) -> Result<Security, Error> {
        let login = login.map_err(|error| Error::Config(error.to_string()))?;
        Ok(Security { tls: self.tls.clone(), login: Some(Arc::new(login)), warnings: Vec::new() })
    }

    pub(crate) fn protocol(&self) -> SecurityProtocol {
        SecurityProtocol { has_tls: self.tls.is_some(), has_login: self.login.is_some() }
    }
}

fn login(properties: &Properties) -> Result<Login, sasl::Error> {
    let mut all = match sasl::java_options_from_environment() {
        // As in Java, a client with a login of its own does not need the file.
        Err(_) if properties.contains_key("sasl.jaas.config") => Properties::new(),
        options => options?,
    };
    all.extend(properties.clone());
    Login::new(&all)
}

/// Shows no credentials.
impl fmt::Debug for Security {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mechanism = self.login.as_ref().map(|login| login.mechanism());
        let mut fields = f.debug_struct("Security");
        fields.field("protocol", &self.protocol().name()).field("mechanism", &mechanism).finish()
    }
}
