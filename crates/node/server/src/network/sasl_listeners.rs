//! Builds the mechanisms of the node's SASL listeners from its configuration, and sends them to the actors: at the
//! start, and after each change of the dynamic configs. An actor refuses every login on a listener without mechanisms.

use std::sync::Arc;

use actor::authentication::{Mechanism, SaslListeners, SaslUpdate};
use actor::event::Event;
use anyhow::{Result, anyhow, bail};
use metadata::configs::{Properties, StaticConfig};
use sasl::{Verifier, listener_properties};

use crate::network::key_fetcher::KeyFetchers;
use crate::network::mailboxes::{Mail, Mailboxes};
use crate::network::transport::dialed_listeners;

const MECHANISMS: &str = "sasl.enabled.mechanisms";
const SESSION_MS_MAX: &str = "connections.max.reauth.ms";

/// The server's part of the logins of clients.
#[derive(Default)]
pub struct Logins {
    listeners: SaslListeners,
    /// The sections of the JAAS file. Like Kafka, the node reads it only when it starts.
    java_options: Properties,
    fetchers: KeyFetchers,
}

impl Logins {
    /// Reads the files that the settings name, and uses no network.
    pub fn load(config: &StaticConfig) -> Result<Logins> {
        let mut logins = Logins::default();
        if sasl_listeners(config).next().is_some() {
            logins.java_options = sasl::java_options_from_environment()?;
        }
        for name in sasl_listeners(config) {
            let mechanisms = logins.mechanisms(config, name)?;
            for source in mechanisms.iter().filter_map(|one| one.verifier.key_source()) {
                crate::network::key_fetcher::check_file(&source)
                    .map_err(|error| anyhow!("Listener {name}: {error}"))?;
            }
            logins.listeners.insert(name.to_owned(), mechanisms);
        }
        Ok(logins)
    }

    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for (name, mechanisms) in &self.listeners {
            let texts = mechanisms.iter().flat_map(|one| one.verifier.warnings());
            warnings.extend(texts.map(|text| format!("listener {name}: {text}")));
        }
        warnings
    }

    /// Warns if this node logs in at other nodes with a mechanism that its own listener of that name does not offer.
    pub fn mechanism_warnings(&self, config: &StaticConfig) -> Vec<String> {
        let warning = |(name, key): (&str, &str)| {
            let (offered, used) = (self.listeners.get(name)?, config.str(key)?);
            offered.iter().all(|one| one.verifier.mechanism() != used).then(|| {
                format!("listener {name}: nodes cannot authenticate to each other: {key} is {used}, which {MECHANISMS} lacks")
            })
        };
        dialed_listeners(config).filter_map(warning).collect()
    }

    /// Gives the actors the mechanisms, and the keys of OAuth providers that can be reached now.
    pub fn publish(&mut self, mailboxes: &Mailboxes) {
        let mechanisms = self.listeners.values().flatten();
        self.fetchers.follow(mechanisms.filter_map(|one| one.verifier.key_source()), mailboxes);
        if !self.listeners.is_empty() {
            send(mailboxes, &SaslUpdate::Listeners(Arc::new(self.listeners.clone())));
        }
    }

    /// Applies the broker's complete effective configuration. A listener with invalid settings keeps its mechanisms.
    pub fn reconfigure(&mut self, properties: &Properties, mailboxes: &Mailboxes) {
        // `DynamicListeners` logs why the configuration is invalid.
        let Ok(config) = StaticConfig::parse(properties) else { return };
        if self.listeners.is_empty() && sasl_listeners(&config).next().is_some() {
            match sasl::java_options_from_environment() {
                Ok(options) => self.java_options = options,
                Err(error) => {
                    return tracing::error!(
                        "the new SASL listeners refuse all authentication attempts: {error}"
                    );
                }
            }
        }
        let old_warnings = self.warnings();
        self.listeners.retain(|name, _| config.listeners.iter().any(|listener| listener.name == *name));
        // Controller listeners have to work before the node knows its dynamic configs, so only the file counts.
        let is_for_clients =
            |name: &&str| !config.controller_listener_names.iter().any(|other| other == name);
        for name in sasl_listeners(&config).filter(is_for_clients) {
            match self.mechanisms(&config, name) {
                Ok(mechanisms) => drop(self.listeners.insert(name.to_owned(), mechanisms)),
                Err(error) if self.listeners.contains_key(name) => {
                    tracing::error!("listener {name} keeps its old SASL settings. {error}");
                }
                Err(error) => tracing::error!("listener {name} refuses all authentication attempts. {error}"),
            }
        }
        for warning in self.warnings().into_iter().filter(|warning| !old_warnings.contains(warning)) {
            tracing::warn!("{warning}");
        }
        self.publish(mailboxes);
    }

    /// The mechanisms of one listener, for HTTP.
    pub fn verifiers(&self, listener: &str) -> Vec<Verifier> {
        self.listeners.get(listener).into_iter().flatten().map(|one| one.verifier.clone()).collect()
    }

    /// Fetches the keys at this JWKS URL again soon.
    pub fn fetch_keys(&self, url: &str) {
        self.fetchers.hurry(url);
    }

    fn mechanisms(&self, config: &StaticConfig, listener: &str) -> Result<Vec<Arc<Mechanism>>> {
        let mut all = self.java_options.clone();
        all.extend(config.given.clone());
        let given = listener_properties(&all, listener, "").remove(MECHANISMS);
        let advice = if given.is_some() { "" } else { ". GSSAPI is the default of sasl.enabled.mechanisms" };
        let given = given.unwrap_or_else(|| config.list(MECHANISMS).join(","));
        let mut mechanisms: Vec<Arc<Mechanism>> = Vec::new();
        for name in given.split(',').map(str::trim).filter(|name| !name.is_empty()) {
            let mechanism = mechanism(&listener_properties(&all, listener, name)).map_err(|error| {
                anyhow!("Listener {listener} cannot use {name} ({MECHANISMS}): {error}{advice}")
            })?;
            if mechanisms.iter().all(|other| other.verifier.mechanism() != mechanism.verifier.mechanism()) {
                mechanisms.push(Arc::new(mechanism));
            }
        }
        if mechanisms.is_empty() {
            bail!(
                "Listener {listener} uses SASL, but {MECHANISMS} is empty. Name a mechanism, such as SCRAM-SHA-512"
            );
        }
        Ok(mechanisms)
    }
}

fn sasl_listeners(config: &StaticConfig) -> impl Iterator<Item = &str> {
    config.listeners.iter().filter(|one| one.protocol.has_sasl()).map(|one| one.name.as_str())
}

fn mechanism(properties: &Properties) -> Result<Mechanism> {
    let text = properties.get(SESSION_MS_MAX).map_or("0", |text| text.trim());
    let Ok(session_ms_max) = text.parse::<i64>() else {
        bail!("Invalid value {text} for configuration {SESSION_MS_MAX}: expected a number of milliseconds");
    };
    Ok(Mechanism {
        verifier: Verifier::new(properties)?,
        session_ms_max: Some(session_ms_max).filter(|ms| *ms > 0),
    })
}

pub fn send(mailboxes: &Mailboxes, update: &SaslUpdate) {
    mailboxes.actors().for_each(|to| mailboxes.post(to, Mail::Event(Event::Sasl(update.clone()))));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::dynamic_listeners::tests::properties;

    const JAAS: (&str, &str) = (
        "listener.name.new.plain.sasl.jaas.config",
        "org.apache.kafka.common.security.plain.PlainLoginModule required user_ann=\"secret\";",
    );

    fn configs(others: &[(&str, &str)]) -> Properties {
        let map =
            ("listener.security.protocol.map", "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,NEW:SASL_PLAINTEXT");
        properties("PLAINTEXT://127.0.0.1:9092,NEW://127.0.0.1:9094", &[&[map], others].concat())
    }

    fn shown(logins: &Logins) -> String {
        let one = |one: &Arc<Mechanism>| format!("{one:?} {:?}", one.session_ms_max);
        logins.listeners.values().flatten().map(one).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn a_mechanism_between_brokers_must_be_enabled() {
        for (used, count) in [("PLAIN", 0), ("SCRAM-SHA-512", 1)] {
            let between =
                [("inter.broker.listener.name", "NEW"), ("sasl.mechanism.inter.broker.protocol", used)];
            let own = [(MECHANISMS, "PLAIN"), JAAS, ("advertised.listeners", "NEW://127.0.0.1:9094")];
            let config = StaticConfig::parse(&configs(&[&between[..], &own].concat())).unwrap();
            assert_eq!(Logins::load(&config).unwrap().mechanism_warnings(&config).len(), count, "{used}");
        }
    }

    #[test]
    fn the_most_specific_setting_applies_and_errors_name_the_key() {
        let both = (MECHANISMS, "PLAIN, SCRAM-SHA-512,PLAIN");
        let of_scram = ("listener.name.new.scram-sha-512.connections.max.reauth.ms", "7");
        for (given, expected) in [
            (&[both, JAAS][..], Ok("PLAIN None, SCRAM-SHA-512 None")),
            (&[both, JAAS, (SESSION_MS_MAX, "5"), of_scram], Ok("PLAIN Some(5), SCRAM-SHA-512 Some(7)")),
            (
                &[both, ("listener.name.new.sasl.enabled.mechanisms", "SCRAM-SHA-256")],
                Ok("SCRAM-SHA-256 None"),
            ),
            (&[both], Err("sasl.jaas.config")),
            (
                &[(MECHANISMS, "DIGEST-MD5")],
                Err("Listener NEW cannot use DIGEST-MD5 (sasl.enabled.mechanisms)"),
            ),
            (&[("listener.name.new.sasl.enabled.mechanisms", "")], Err("sasl.enabled.mechanisms is empty")),
            (&[both, JAAS, (of_scram.0, "1h")], Err("1h for configuration connections.max.reauth.ms")),
        ] {
            let config = StaticConfig::parse(&configs(given)).unwrap();
            match (Logins::load(&config), expected) {
                (Ok(logins), Ok(expected)) => assert_eq!(shown(&logins), expected),
                (Err(error), Err(part)) => assert!(error.to_string().contains(part), "{error}"),
                (found, _) => panic!("{given:?}: {:?}", found.map(|logins| shown(&logins))),
            }
        }
    }

    #[test]
    fn a_dynamic_change_applies_unless_it_is_invalid() {
        let (quorum, _inbox) = crate::system::mailbox::mailbox().unwrap();
        let mailboxes = Mailboxes { quorum, shards: Vec::new() };
        let mut logins = Logins::default();
        for (given, expected) in [
            (&[(MECHANISMS, "PLAIN")][..], ""),
            (&[(MECHANISMS, "PLAIN"), JAAS], "PLAIN None"),
            (&[(MECHANISMS, "SCRAM-SHA-256")], "SCRAM-SHA-256 None"),
            (&[(MECHANISMS, "PLAIN")], "SCRAM-SHA-256 None"),
        ] {
            logins.reconfigure(&configs(given), &mailboxes);
            assert_eq!(shown(&logins), expected, "{given:?}");
        }
    }
}
