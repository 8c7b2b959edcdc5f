//! Warns about values that are valid and let the node start, but will probably keep it from serving clients.

use std::net::IpAddr;

use metadata::configs::StaticConfig;

use super::defaults::{ADVERTISED, BOOTSTRAP_SERVERS, LISTENERS, VOTERS};
use super::{ConfigurationValues, METRICS_LISTENER, ValueSource, is_loopback};
use crate::{is_only_controller, metrics_security};

/// The replication factor settings, each with the feature that fails if the cluster has fewer brokers than the factor.
/// The minimum-ISR settings are not listed, because they are capped at a partition's replica count.
const FACTORS: [(&str, &str); 3] = [
    ("offsets.topic.replication.factor", "consumer groups"),
    ("transaction.state.log.replication.factor", "transactions"),
    ("default.replication.factor", "new topics without a factor of their own"),
];

/// A small machine may have this many shards to match the other brokers.
const HARMLESS_SHARDS_MAX: i64 = 16;

impl ConfigurationValues {
    /// Warns about replication factors above 1 on a single node. This is not an error, because other brokers may join
    /// later.
    pub(super) fn too_many_replicas(&self, config: &StaticConfig) -> Vec<String> {
        let mut warnings = Vec::new();
        for (key, users) in FACTORS {
            let factor = config.i64(key);
            if config.is_given(key) && factor > 1 && config.roles.broker && is_only_controller(config) {
                warnings.push(format!(
                    "{}: {key} is {factor}, so {users} need {factor} brokers. For a single node, remove it",
                    self.place_text(Some(key))
                ));
            }
        }
        warnings
    }

    pub(super) fn unserved_metrics(&self, config: &StaticConfig) -> Vec<String> {
        const SECURITY: &str = "barnabas.metrics.security";
        let is_set = |key| config.str(key).is_some_and(|value| !value.is_empty());
        let warning = format!(
            "{}: {SECURITY} has no effect without {METRICS_LISTENER}",
            self.place_text(Some(SECURITY))
        );
        if metrics_security::is_closed(config) {
            return vec![format!(
                "{}: {}",
                self.place_text(Some(METRICS_LISTENER)),
                metrics_security::CLOSED
            )];
        }
        Vec::from_iter((is_set(SECURITY) && !is_set(METRICS_LISTENER)).then_some(warning))
    }

    /// This is not an error, because a proxy may forward the connections.
    pub(super) fn unreachable_listeners(&self, config: &StaticConfig) -> Vec<String> {
        let mut warnings = Vec::new();
        for advertised in config.advertised_listeners.iter().filter(|listener| !listener.host.is_empty()) {
            let bound = config.listeners.iter().find(|listener| listener.name == advertised.name);
            if bound.is_some_and(|bound| is_loopback(&bound.host) && bound.port == advertised.port)
                && !is_loopback(&advertised.host)
            {
                warnings.push(format!(
                    "{}: {} is advertised as {}, but only this machine can connect to it. Give it that host in {LISTENERS} too",
                    self.place_text(Some(ADVERTISED)),
                    advertised.name,
                    advertised.host
                ));
            }
        }
        warnings
    }

    pub(super) fn too_many_shards(&self, config: &StaticConfig) -> Vec<String> {
        const SHARDS: &str = "barnabas.shards";
        let given = config.i64(SHARDS);
        let place = self.place_text(Some(SHARDS));
        if given > i64::from(u16::MAX) {
            return vec![format!("{place}: {SHARDS} has no effect above 65535, so each core gets one shard")];
        }
        if given <= HARMLESS_SHARDS_MAX {
            return Vec::new();
        }
        let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get() as i64);
        let warning = format!(
            "{place}: {SHARDS} is {given}, but the number of cores is {cores}. More shards only cost CPU, memory and open files"
        );
        Vec::from_iter((given > cores).then_some(warning))
    }

    pub(super) fn authorizer_mistakes(&self, config: &StaticConfig) -> Vec<String> {
        let warnings = metadata::configs::authorizer::warnings(config).into_iter();
        warnings.map(|(key, text)| format!("{}: {text}", self.place_text(Some(key)))).collect()
    }

    /// Warns about settings that refer to this node with a different port than the one in `listeners`. This is not an
    /// error, because the port may be forwarded.
    pub(super) fn stale_addresses(&self, config: &StaticConfig) -> Vec<String> {
        let mut warnings = Vec::new();
        for (key, name, host, port) in own_addresses(config) {
            let Some(listener) = config.listeners.iter().find(|one| one.name == name) else { continue };
            let is_local = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
            let rank = |key| self.place(key).map(ValueSource::rank);
            // Warn only if `listeners` comes from a higher-priority source, or if the address is a loopback address set
            // in the file. Containers deliberately advertise other ports, and they do so through environment variables.
            let is_left_behind = rank(key) < rank(LISTENERS)
                || is_local && matches!(self.place(key), Some(ValueSource::File(..)));
            if is_left_behind && port != listener.port && port != 0 && listener.port != 0 {
                let purpose = if key == BOOTSTRAP_SERVERS { "another controller's" } else { "forwarded" };
                warnings.push(format!(
                    "{}: {key} still names port {port}, but {LISTENERS} has {name} on port {}. Change it too, unless \
                     port {port} is {purpose}",
                    self.place_text(Some(key)),
                    listener.port
                ));
            }
        }
        warnings
    }
}

/// The configured addresses that probably refer to this node, as (setting, listener name, host, port).
fn own_addresses(config: &StaticConfig) -> Vec<(&'static str, &str, &str, u16)> {
    let advertised = config.advertised_listeners.iter().chain(&config.advertised_controller_listeners);
    let mut all: Vec<_> = advertised.map(|one| (ADVERTISED, &*one.name, &*one.host, one.port)).collect();
    let Some(name) = config.controller_listener_names.first() else { return all };
    if let Some(voter) = config.voters.iter().find(|voter| voter.id == config.node_id) {
        all.push((VOTERS, name, &voter.host, voter.port));
    }
    if let [(host, port)] = config.bootstrap_servers.as_slice() {
        all.push((BOOTSTRAP_SERVERS, name, host, *port));
    }
    all
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn check(line: &str, overrides: &[&str], expected: &[&str]) {
        let text = format!(
            "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=C\nlisteners=PLAINTEXT://:1,C://:2\n\
             controller.quorum.voters=1@localhost:2\noffsets.topic.replication.factor=1\n{line}"
        );
        let mut given = ConfigurationValues::file(Path::new("f"), text.as_bytes()).unwrap();
        overrides.iter().for_each(|text| given.add_override(text).unwrap());
        given.check().unwrap();
        let mut warnings = given.warnings();
        warnings.retain(|text| !text.contains("without authentication"));
        assert_eq!(warnings.len(), expected.len(), "{warnings:?}");
        assert!(warnings.iter().zip(expected).all(|(text, start)| text.starts_with(start)), "{warnings:?}");
    }

    const ONE: &str = "transaction.state.log.replication.factor=1";

    #[test]
    fn far_more_shards_than_cores_cause_a_warning() {
        check("barnabas.shards=16", &[ONE], &[]);
        check("barnabas.shards=60000", &[ONE], &["f:7: barnabas.shards is 60000, but"]);
        check("barnabas.shards=100000", &[ONE], &["f:7: barnabas.shards has no effect"]);
    }

    #[test]
    fn a_single_node_is_warned_of_more_than_one_replica() {
        check(ONE, &[], &[]);
        check("", &[], &[]);
        check("default.replication.factor=2", &[ONE], &["f:7: default.replication.factor is 2, so"]);
        check(ONE, &["offsets.topic.replication.factor=2"], &["--override: offsets.topic.replication"]);
        check("controller.quorum.voters=1@localhost:2,2@localhost:4", &[], &[]);
    }

    #[test]
    fn a_setting_with_the_old_port_is_named() {
        const OTHER_PORT: &str = "advertised.listeners=PLAINTEXT://localhost:7";
        check(
            ONE,
            &["listeners=PLAINTEXT://:7,C://:8"],
            &["f:5: controller.quorum.voters still names port 2"],
        );
        check(OTHER_PORT, &[ONE], &["f:7: advertised.listeners still names port 7"]);
        check(ONE, &[OTHER_PORT], &[]);
        check("advertised.listeners=PLAINTEXT://proxy:443", &[ONE], &[]);
        let on_loopback = ["listeners=PLAINTEXT://localhost:1,C://localhost:2"];
        check(
            "advertised.listeners=PLAINTEXT://node:1",
            &on_loopback,
            &["f:7: PLAINTEXT is advertised as node"],
        );
    }
}
