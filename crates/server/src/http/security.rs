//! `barnabas.metrics.security`: gives the HTTP service the TLS and the logins of one of the node's listeners.

use std::sync::Arc;
use std::time::Duration;

use actor::authorizer::Authorizer;
use anyhow::{Context, Result};
use barnabas_http::{Certificates, Mechanisms, Security};
use metadata::configs::{ConfigError, Listener, Properties, SecurityProtocol, StaticConfig};
use sasl::Verifier;

use super::accounts::NodeAccounts;

const SECURITY: &str = "barnabas.metrics.security";

/// Checks that the setting names a listener with TLS or SASL.
pub fn check(config: &StaticConfig) -> Result<(), ConfigError> {
    let is_served = config.str("barnabas.metrics.listener").is_some_and(|address| !address.is_empty());
    if listener(config)?.is_some() && !is_served {
        return Err(ConfigError::about(
            SECURITY,
            format!("{SECURITY} needs barnabas.metrics.listener=HOST:PORT"),
        ));
    }
    Ok(())
}

fn listener(config: &StaticConfig) -> Result<Option<&Listener>, ConfigError> {
    let Some(name) = config.str(SECURITY).filter(|name| !name.is_empty()) else { return Ok(None) };
    let secure =
        || config.listeners.iter().filter(|listener| listener.protocol != SecurityProtocol::Plaintext);
    let found = secure().find(|listener| listener.name.eq_ignore_ascii_case(name));
    found.map(Some).ok_or_else(|| {
        let advice = match secure().map(|listener| listener.name.as_str()).collect::<Vec<_>>().join(", ") {
            names if names.is_empty() => {
                "This node has none: remove the setting, or run `barnabas secure`".to_owned()
            }
            names => format!("Choose one of: {names}"),
        };
        ConfigError::about(
            SECURITY,
            format!("{SECURITY}={name} must name a listener with TLS or SASL. {advice}"),
        )
    })
}

pub struct MetricsSecurity {
    listener: Listener,
    failure_delay: Duration,
    /// What `KAFKA_OPTS` adds to the properties.
    java_options: Properties,
    /// The `ssl.*` and `sasl.*` properties, with and without prefixes, that the server has now.
    applied: Properties,
    pub(super) accounts: Arc<NodeAccounts>,
    first: Option<Security>,
}

impl MetricsSecurity {
    /// Reads the listener's key stores and users. `None` if the setting is empty.
    pub fn load(config: &StaticConfig) -> Result<Option<MetricsSecurity>> {
        let Some(listener) = listener(config)?.cloned() else { return Ok(None) };
        let delay_ms = config.i64("connection.failed.authentication.delay.ms");
        let mut security = MetricsSecurity {
            failure_delay: Duration::from_millis(delay_ms.max(0).unsigned_abs()),
            java_options: if has_sasl(&listener) {
                sasl::java_options_from_environment()?
            } else {
                Properties::new()
            },
            listener,
            applied: security_properties(&config.given),
            accounts: Arc::new(NodeAccounts::new(Authorizer::from_properties(&config.given))),
            first: None,
        };
        security.first = Some(security.build(&config.given)?);
        Ok(Some(security))
    }

    pub fn has_tls(&self) -> bool {
        matches!(self.listener.protocol, SecurityProtocol::Ssl | SecurityProtocol::SaslSsl)
    }

    /// What `load` has read, for the start of the server.
    pub(super) fn take_first(&mut self) -> Option<Security> {
        self.first.take()
    }

    /// What the new configuration asks for, or `None` if nothing of it concerns security.
    pub(super) fn changed(&mut self, properties: &Properties) -> Result<Option<Security>> {
        let wanted = security_properties(properties);
        if wanted == self.applied {
            return Ok(None);
        }
        let security = self.build(&wanted)?;
        self.applied = wanted;
        Ok(Some(security))
    }

    fn build(&self, properties: &Properties) -> Result<Security> {
        let name = &self.listener.name;
        let mut all = properties.clone();
        all.extend(self.java_options.clone());
        let mut own = sasl::listener_properties(&all, name, "");
        // As on the listener itself, SASL asks for a client certificate only by a setting with the listener's prefix.
        let prefixed = format!("listener.name.{}.ssl.client.auth", name.to_ascii_lowercase());
        if has_sasl(&self.listener) && !all.contains_key(&prefixed) {
            own.remove("ssl.client.auth");
        }
        let context = || format!("{SECURITY}={name}");
        let mechanisms = has_sasl(&self.listener).then(|| mechanisms(&all, &own, name));
        Ok(Security {
            mechanisms: mechanisms.transpose().with_context(context)?,
            certificates: self
                .has_tls()
                .then(|| Certificates::load(own))
                .transpose()
                .with_context(context)?,
            failure_delay: self.failure_delay,
            accounts: self.accounts.clone(),
        })
    }
}

fn has_sasl(listener: &Listener) -> bool {
    matches!(listener.protocol, SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl)
}

fn security_properties(all: &Properties) -> Properties {
    let kept = all.iter().filter(|(key, _)| key.contains("ssl.") || key.contains("sasl."));
    kept.map(|(key, value)| (key.clone(), value.clone())).collect()
}

fn mechanisms(all: &Properties, own: &Properties, listener: &str) -> Result<Mechanisms> {
    let enabled = own.get("sasl.enabled.mechanisms").map_or("", String::as_str).split(',').map(str::trim);
    let usable = enabled.filter(|name| !name.is_empty() && !name.eq_ignore_ascii_case("GSSAPI"));
    let verifiers = usable.map(|name| Verifier::new(&sasl::listener_properties(all, listener, name)));
    Mechanisms::new(&verifiers.collect::<Result<Vec<_>, _>>()?)
        .context("HTTP needs PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER in sasl.enabled.mechanisms")
}
