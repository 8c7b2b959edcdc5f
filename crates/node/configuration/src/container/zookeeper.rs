//! Containers that were written for ZooKeeper. Only ZooKeeper knew which brokers belong together, so one variable must
//! say it: otherwise the three brokers of one cluster would become three clusters.

use std::net::UdpSocket;

use metadata::configs::authorizer::{CLASS_NAME, STANDARD_AUTHORIZER};
use metadata::configs::{StaticConfig, Voter};

use super::bitnami_sasl::MECHANISMS;
use super::controller::DEFAULT_PORT;
use super::{Container, invalid_variable};
use crate::is_loopback;
use crate::values::defaults::{ADVERTISED, LISTENERS, ROLES};
use crate::values::environment::environment_key;
use crate::values::zookeeper::REPLACED;
use crate::{Invalid, ValueSource};

pub(super) const VARIABLE: &str = "BARNABAS_REPLACE_ZOOKEEPER";
const KEY: &str = "barnabas.replace.zookeeper";
pub(super) const SINGLE: &str = "single";
const EXAMPLE: &str = "1@kafka1,2@kafka2,3@kafka3";
const CONNECT: &str = "zookeeper.connect";
/// The file that wurstmeister's image starts with.
const FILE: &str = "opt/kafka/config/server.properties";
const AUTHORIZERS: [&str; 2] =
    ["kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"];

/// Whether only a broker with ZooKeeper has this variable.
pub(super) fn is_variable(name: &str) -> bool {
    environment_key(name).is_some_and(|key| is_obsolete(&key))
}

fn is_obsolete(key: &str) -> bool {
    key == KEY || key.starts_with("zookeeper.") || (key != "broker.id" && REPLACED.contains(&key))
}

impl Container {
    pub(super) fn add_zookeeper_settings(&mut self) -> Result<(), Invalid> {
        for (name, value) in &self.variables {
            // Kubernetes sets `KAFKA_PORT=tcp://…` for a service named `kafka`.
            if let Some(key) = environment_key(name).filter(|key| is_obsolete(key))
                && !value.starts_with("tcp://")
            {
                self.given.values.insert(key, (value.clone(), ValueSource::Environment(name.clone())));
            }
        }
        if self.given.filled(KEY).is_some() && self.is_mounted(FILE) {
            self.add_file(&self.root.join(FILE))?;
        }
        if self.given.filled(ROLES).is_none() {
            self.replacement = self.given.filled(KEY).map(str::to_owned);
        }
        Ok(())
    }

    /// Gives the broker a controller in place of ZooKeeper. Returns false if the configuration is not for ZooKeeper.
    /// `stored_id` is the id in the data of a single node.
    pub(super) fn replace_zookeeper(&mut self, stored_id: Option<i32>) -> Result<bool, Invalid> {
        let has_zookeeper = self.given.filled(CONNECT).is_some() && self.given.filled(ROLES).is_none();
        if self.replacement.is_none() && !has_zookeeper {
            let unused = self.given.values.extract_if(.., |key, _| is_obsolete(key));
            let unused: Vec<String> = unused.map(|(key, (_, place))| format!("{key} ({place})")).collect();
            self.given.warn_of_unused(unused, "only brokers with ZooKeeper have such settings");
            return self.given.refuse_zookeeper().map(|()| false);
        }
        if self.replacement.is_none() && stored_id.is_none() && !self.is_unreachable_for_other_brokers() {
            return Err(self.given.invalid(CONNECT, advice()));
        }
        if let Some((id, _)) =
            self.given.existing("node.id").filter(|(id, _)| id.trim().parse::<i32>().is_err())
        {
            return Err(self
                .given
                .invalid("node.id", format!("the broker's id must be a number, not '{id}'")));
        }
        self.add_broker_listeners();
        self.given.values.retain(|key, _| !is_obsolete(key));
        if self.given.filled(CLASS_NAME).is_some_and(|class| AUTHORIZERS.contains(&class)) {
            self.given.replace(CLASS_NAME, STANDARD_AUTHORIZER.to_owned());
        }
        match self.replacement.as_deref().unwrap_or(SINGLE) {
            SINGLE => self.add_only_controller(self.node_id().or(stored_id).unwrap_or(1)),
            list => {
                let voters = parse_brokers(list).map_err(|message| invalid_variable(VARIABLE, message))?;
                let own = self.find_own(&voters).map_err(|message| invalid_variable(VARIABLE, message))?;
                if self.given.addresses(LISTENERS).iter().any(|listener| listener.port == own.port) {
                    let message =
                        format!("a listener has port {}. Leave the ports out, or name free ones", own.port);
                    return Err(invalid_variable(VARIABLE, message));
                }
                self.add_controller(own, &voters);
            }
        }
        // A user who has set the variable knows this, and was told that the other variables can stay.
        if has_zookeeper && self.replacement.is_none() {
            let reason = "the brokers store the metadata themselves. They do not see topics, users or ACLs in ZooKeeper";
            self.given.warn_of_unused(["zookeeper.*".to_owned()], reason);
        }
        Ok(true)
    }

    /// Many files create these users with `kafka-configs --zookeeper` before the broker starts.
    pub(super) fn warn_of_scram_users_in_zookeeper(&mut self, config: &StaticConfig) {
        let has_scram =
            config.given.iter().any(|(key, value)| key.ends_with(MECHANISMS) && value.contains("SCRAM"));
        if self.replacement.is_some() && has_scram && self.scram_users.is_empty() {
            let warning = "SCRAM users cannot come from ZooKeeper. List them in KAFKA_CLIENT_USERS and \
                           KAFKA_CLIENT_PASSWORDS and start with an empty volume, or run `barnabas users add`";
            self.given.read_warnings.push(warning.to_owned());
        }
    }

    /// Releases up to 0.3.0 ran Bitnami's variables as a single node at localhost:9092. That remains right for a broker
    /// that advertises nothing else.
    fn is_unreachable_for_other_brokers(&self) -> bool {
        self.is_bitnami
            && self.variable("KAFKA_ZOOKEEPER_CONNECT").is_none()
            && matches!(self.given.addresses(ADVERTISED)[..], [only] if is_loopback(only.host) && only.port == 9092)
    }

    fn add_broker_listeners(&mut self) {
        if !self.has_bitnami_listener() {
            self.given.listen_on_advertised_ports();
        }
        let lacks_port =
            [LISTENERS, ADVERTISED, "advertised.port"].iter().all(|key| self.given.filled(key).is_none());
        if lacks_port && self.is_mounted("var/run/docker.sock") {
            let warning =
                "Docker is not asked for the published port. If that is not 9092, set KAFKA_ADVERTISED_PORT";
            self.given.read_warnings.push(warning.to_owned());
        }
        let (listener, advertised) = self.given.listener_of_host_and_port();
        self.given.add_missing(LISTENERS, &listener);
        match advertised {
            Some(_) if self.given.filled(ADVERTISED).is_some() => {
                let names = ["advertised.host.name", "advertised.port"].map(str::to_owned);
                self.given.warn_of_unused(names, "advertised.listeners is set");
            }
            Some(advertised) => self.given.replace(ADVERTISED, advertised),
            None => {}
        }
    }

    fn find_own<'a>(&self, voters: &'a [Voter]) -> Result<&'a Voter, String> {
        if let Some(id) = self.node_id() {
            let own = voters.iter().find(|voter| voter.id == id);
            return own
                .ok_or_else(|| format!("the list lacks this broker. Add {id}@HOST to it, on all brokers"));
        }
        // Binding succeeds only for an address of this container.
        let local: Vec<&Voter> =
            voters.iter().filter(|voter| UdpSocket::bind((voter.host.as_str(), 0)).is_ok()).collect();
        match local[..] {
            [own] => Ok(own),
            _ => Err("the host names do not show which broker this is. Set KAFKA_BROKER_ID".to_owned()),
        }
    }
}

fn advice() -> String {
    format!(
        "Barnabas has no ZooKeeper, so it must be told which brokers form the cluster. If this is the only broker, add \
         the variable:\n  {VARIABLE}={SINGLE}\nIf there are several, give each the id and the host name of all, as in \
         {VARIABLE}={EXAMPLE}\nThe other variables can stay"
    )
}

/// Parses `ID@HOST[:PORT],…`.
pub(super) fn parse_brokers(list: &str) -> Result<Vec<Voter>, String> {
    let mut voters: Vec<Voter> = Vec::new();
    for entry in list.split_terminator(',').map(str::trim) {
        let voter = parse_broker(entry).ok_or_else(|| {
            format!(
                "'{entry}' is not ID@HOST or ID@HOST:PORT. Write `{SINGLE}`, or all brokers, as in {EXAMPLE}"
            )
        })?;
        if voters
            .iter()
            .any(|other| other.id == voter.id || (other.host == voter.host && other.port == voter.port))
        {
            return Err(format!(
                "{entry} repeats an id or an address. Brokers on one host each need a free port: ID@HOST:PORT"
            ));
        }
        voters.push(voter);
    }
    Ok(voters)
}

fn parse_broker(entry: &str) -> Option<Voter> {
    let (id, address) = entry.split_once('@')?;
    let (host, port) = match address.split_once(':') {
        Some((host, port)) => (host, port.parse().ok().filter(|port| *port > 0)?),
        None => (address, DEFAULT_PORT),
    };
    let id = id.parse().ok().filter(|id| *id >= 0)?;
    let is_host = !host.is_empty() && host.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
    is_host.then(|| Voter { id, host: host.to_owned(), port })
}
