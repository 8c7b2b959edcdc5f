//! `barnabas.metrics.security`: gives the HTTP service the TLS and the logins of one of the node's listeners.

use std::sync::Arc;
use std::time::Duration;

use actor::authorizer::Authorizer;
use anyhow::{Context, Result, ensure};
use barnabas_http::{Certificates, Mechanisms, Security};
use configuration::metrics_security::{SECURITY, listener};
use configuration::ssl_properties;
use metadata::configs::{Listener, Properties, StaticConfig};

use super::accounts::NodeAccounts;
use crate::network::sasl_listeners::Logins;
use crate::network::transport::security_settings;

pub struct MetricsSecurity {
    listener: Listener,
    /// The `sasl.*` and `ssl.*` settings that were last loaded.
    settings: Properties,
    failure_delay: Duration,
    pub(super) accounts: Arc<NodeAccounts>,
}

impl MetricsSecurity {
    /// `None` if the setting is empty.
    pub fn of(config: &StaticConfig) -> Result<Option<MetricsSecurity>> {
        let delay_ms = config.i64("connection.failed.authentication.delay.ms");
        Ok(listener(config)?.map(|listener| MetricsSecurity {
            listener: listener.clone(),
            settings: security_settings(&config.given),
            failure_delay: Duration::from_millis(delay_ms.max(0).unsigned_abs()),
            accounts: Arc::new(NodeAccounts::new(Authorizer::from_properties(&config.given))),
        }))
    }

    pub fn has_tls(&self) -> bool {
        self.listener.protocol.has_tls()
    }

    /// Like `load`, but `None` if no security setting has changed. The service then keeps the keys that it has fetched.
    pub fn load_if_changed(&mut self, all: &Properties, logins: &Logins) -> Option<Result<Security>> {
        let before = std::mem::replace(&mut self.settings, security_settings(all));
        (before != self.settings).then(|| self.load(all, logins))
    }

    /// Reads the listener's key stores, and takes its mechanisms from `logins`.
    pub fn load(&self, all: &Properties, logins: &Logins) -> Result<Security> {
        let name = &self.listener.name;
        let has_sasl = self.listener.protocol.has_sasl();
        let own = ssl_properties(all, name, self.listener.protocol);
        let mechanisms = Mechanisms::new(&logins.verifiers(name));
        ensure!(
            mechanisms.is_some() || !has_sasl,
            "{SECURITY}={name}: HTTP needs PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER among the listener's \
             sasl.enabled.mechanisms"
        );
        let certificates = self.has_tls().then(|| Certificates::load(own)).transpose();
        Ok(Security {
            mechanisms,
            certificates: certificates.with_context(|| format!("{SECURITY}={name}"))?,
            failure_delay: self.failure_delay,
            accounts: self.accounts.clone(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::dynamic_listeners::tests::properties;

    #[test]
    fn the_setting_must_name_a_listener_that_protects() {
        let map = "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,TLS:SSL,UNUSED:SSL";
        for (name, expected) in [
            ("tls", None),
            ("", None),
            ("PLAINTEXT", Some("must name a listener with TLS or SASL. Choose one of: TLS")),
            ("UNUSED", Some("Choose one of: TLS")),
        ] {
            let others = [("listener.security.protocol.map", map), (SECURITY, name)];
            let given = properties("PLAINTEXT://127.0.0.1:2,TLS://127.0.0.1:3", &others);
            match (listener(&StaticConfig::parse(&given).unwrap()), expected) {
                (Ok(_), None) => {}
                (Err(error), Some(end)) => assert!(error.message.ends_with(end), "{error}"),
                (outcome, _) => panic!("{name}: {outcome:?}"),
            }
        }
    }
}
