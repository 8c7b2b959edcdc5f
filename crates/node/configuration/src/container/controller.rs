//! Makes a broker a controller too. The new listener gets the security of the listener between the brokers, so it
//! admits no client that the other one refuses.

use metadata::configs::authorizer::{CLASS_NAME, SUPER_USERS, super_users};
use metadata::configs::{SecurityProtocol, StaticConfig, Voter};
use sasl::{ScramHash, listener_properties};

use super::Container;
use super::bitnami_sasl::{BROKER, CONTROLLER, JAAS, MECHANISMS, jaas_key};
use crate::Invalid;
use crate::is_loopback;
use crate::values::defaults::{
    ADVERTISED, BOOTSTRAP_SERVERS, CONTROLLER_NAMES, LISTENERS, PROTOCOL_MAP, ROLES, VOTERS,
};

/// Kafka's usual 9093 is a client port in many files.
pub(super) const DEFAULT_PORT: u16 = 9181;
const DEFAULT_MAP: &str = "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL";

impl Container {
    /// The configured id. With -1, ZooKeeper chose one.
    pub(super) fn node_id(&self) -> Option<i32> {
        self.given.existing("node.id")?.0.trim().parse().ok().filter(|id| *id >= 0)
    }

    /// The port of this node's controller listener.
    pub(super) fn controller_port(&self) -> Option<u16> {
        let name = self.given.filled(CONTROLLER_NAMES)?.split(',').next()?.trim();
        let listeners = self.given.addresses(LISTENERS);
        listeners
            .iter()
            .find(|listener| listener.name.eq_ignore_ascii_case(name))
            .map(|listener| listener.port)
    }

    pub(super) fn add_only_controller(&mut self, id: i32) {
        let listeners = self.given.addresses(LISTENERS);
        let is_free = |port: &u16| listeners.iter().all(|listener| listener.port != *port);
        let port = (DEFAULT_PORT..u16::MAX).find(is_free).unwrap_or(DEFAULT_PORT);
        let own = Voter { id, host: "localhost".to_owned(), port };
        self.add_controller(&own, std::slice::from_ref(&own));
    }

    pub(super) fn add_controller(&mut self, own: &Voter, voters: &[Voter]) {
        let given = &mut self.given;
        given.add_missing(LISTENERS, "PLAINTEXT://:9092");
        let listeners = given.addresses(LISTENERS);
        let find = |name: &str| listeners.iter().find(|listener| listener.name.eq_ignore_ascii_case(name));
        let mut name = "CONTROLLER".to_owned();
        while find(&name).is_some() {
            name.insert_str(0, "KRAFT_");
        }
        let between =
            given.filled("inter.broker.listener.name").or(given.filled("security.inter.broker.protocol"));
        let between = between.unwrap_or("PLAINTEXT");
        let host =
            if is_loopback(&own.host) { own.host.as_str() } else { find(between).map_or("", |it| it.host) };
        let map = given.filled(PROTOCOL_MAP).unwrap_or(DEFAULT_MAP);
        let mut entries = map.split(',').filter_map(|entry| entry.rsplit_once(':'));
        // If the map lacks the listener, `check` refuses the configuration.
        let protocol =
            entries.rfind(|(key, _)| key.trim().eq_ignore_ascii_case(between)).map_or("SSL", |entry| entry.1);
        let map = format!("{map},{name}:{protocol}");
        let listeners =
            format!("{},{name}://{host}:{}", given.filled(LISTENERS).unwrap_or_default(), own.port);
        // The other brokers check the certificate against the name in the list.
        if voters.len() > 1 {
            let advertised = given.filled(ADVERTISED).or(given.filled(LISTENERS)).unwrap_or_default();
            given.replace(ADVERTISED, format!("{advertised},{name}://{}:{}", own.host, own.port));
        }
        given.replace(PROTOCOL_MAP, map);
        given.replace(LISTENERS, listeners);
        given.replace(CONTROLLER_NAMES, name);
        given.replace(ROLES, "broker,controller".to_owned());
        self.set_quorum(own.id, voters);
        self.has_added_controller = true;
    }

    pub(super) fn set_quorum(&mut self, id: i32, voters: &[Voter]) {
        let list: Vec<String> =
            voters.iter().map(|it| format!("{}@{}:{}", it.id, it.host, it.port)).collect();
        self.given.values.remove("broker.id");
        self.given.values.remove(BOOTSTRAP_SERVERS);
        self.given.replace("node.id", id.to_string());
        self.given.replace(VOTERS, list.join(","));
    }

    /// Controllers elect a leader before they can read the ACLs, so only super users get a vote. The brokers do not
    /// become super users unasked, because clients may have the same principal.
    pub(super) fn require_super_user(&self, config: &StaticConfig) -> Result<(), Invalid> {
        if !self.has_added_controller || config.voters.len() < 2 || self.given.filled(CLASS_NAME).is_none() {
            return Ok(());
        }
        let between = &config.inter_broker_listener;
        let principal = match config.listener_security.get(between) {
            Some(SecurityProtocol::Plaintext) => Some("User:ANONYMOUS".to_owned()),
            Some(protocol) if protocol.has_sasl() => {
                let mechanism = config.str(BROKER.mechanism).unwrap_or_default();
                let login = listener_properties(&self.with_jaas_file()?, between, mechanism);
                let account = sasl::user_info(&login).unwrap_or_default();
                account.split_once(':').map(|(user, _)| format!("User:{user}"))
            }
            _ => None,
        };
        // A principal from a certificate or a token is not known here, so any super user may be the right one.
        if super_users(&config.given).any(|listed| principal.as_ref().is_none_or(|own| own == listed)) {
            return Ok(());
        }
        let message = format!(
            "with an authorizer, the brokers must be super users to elect a controller. Add {} to {SUPER_USERS} \
             (KAFKA_SUPER_USERS). If clients have that principal too, first give the brokers their own login on {between}",
            principal.as_deref().unwrap_or("their principals")
        );
        Err(self.given.invalid(CLASS_NAME, message))
    }

    /// Call this when the other listeners have their security settings.
    pub(super) fn secure_added_controller(&mut self, config: &StaticConfig) -> Result<(), Invalid> {
        let (true, [name]) = (self.has_added_controller, &config.controller_listener_names[..]) else {
            return Ok(());
        };
        let between = &config.inter_broker_listener;
        let from = format!("listener.name.{between}.").to_ascii_lowercase();
        let to = format!("listener.name.{name}.").to_ascii_lowercase();
        for (key, entry) in self.given.values.clone() {
            if let Some(rest) = key.to_ascii_lowercase().strip_prefix(&from) {
                self.given.values.insert(format!("{to}{rest}"), entry);
            }
        }
        if !config.listener_security.get(name).is_some_and(|protocol| protocol.has_sasl()) {
            return Ok(());
        }
        let mechanism = config.str(BROKER.mechanism).unwrap_or_default();
        let login = listener_properties(&self.with_jaas_file()?, between, mechanism);
        self.given.replace(CONTROLLER.mechanism, mechanism.to_owned());
        if login.get(MECHANISMS).is_some_and(|enabled| enabled.contains(mechanism)) {
            self.given.replace(&format!("{to}{MECHANISMS}"), mechanism.to_owned());
        }
        // A JAAS file may have a section for the other listener alone.
        if let Some(line) = login.get(JAAS) {
            self.given.add_missing(&jaas_key(name, mechanism), line);
        }
        // The brokers' SCRAM user was in ZooKeeper, and no quorum forms without it.
        if ScramHash::of_mechanism(mechanism).is_some()
            && let Ok(account) = sasl::user_info(&login)
            && let Some((user, password)) = account.split_once(':')
        {
            self.scram_users.insert((mechanism.to_owned(), user.to_owned()), password.to_owned());
        }
        Ok(())
    }
}
