//! Finds two settings that want the same port. A start would fail with "Address already in use", which names neither.

use metadata::configs::StaticConfig;

use super::defaults::LISTENERS;
use super::{ConfigurationValues, Invalid, METRICS_LISTENER, ValueSource};

/// Only a broker runs these services.
const SERVICE_LISTENERS: [&str; 2] = ["barnabas.console.listener", "barnabas.schema.registry.listener"];

impl ConfigurationValues {
    pub(super) fn refuse_shared_ports(&self, config: &StaticConfig) -> Result<(), Invalid> {
        let mut taken: Vec<(&str, &str, u16)> =
            config.listeners.iter().map(|listener| (LISTENERS, &*listener.host, listener.port)).collect();
        let services = SERVICE_LISTENERS.into_iter().filter(|_| config.roles.broker);
        for key in services.chain([METRICS_LISTENER]) {
            // A default port gives way.
            if self.place(key) == Some(&ValueSource::Default) {
                continue;
            }
            let Some((host, port)) = config.str(key).and_then(|address| address.rsplit_once(':')) else {
                continue;
            };
            let Ok(port @ 1..) = port.parse::<u16>() else { continue };
            if let Some((other, ..)) = taken.iter().find(|other| other.2 == port && overlap(other.1, host)) {
                let message = format!("{key} and {other} both use port {port}. Choose another port for one");
                return Err(Invalid { place: self.place_set_last([key, other]), message });
            }
            taken.push((key, host, port));
        }
        Ok(())
    }
}

/// Whether two hosts certainly share an address.
fn overlap(first: &str, second: &str) -> bool {
    let covers = |wildcard: &str, host: &str| {
        matches!(wildcard, "" | "0.0.0.0") && host.parse::<std::net::Ipv4Addr>().is_ok()
    };
    first == second || covers(first, second) || covers(second, first)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn two_settings_may_share_a_port_only_on_different_addresses() {
        for (lines, refusal) in [
            (
                "barnabas.metrics.listener=127.0.0.1:1",
                Some("barnabas.metrics.listener and listeners both use port 1"),
            ),
            ("barnabas.console.listener=0.0.0.0:2", Some("barnabas.console.listener and listeners")),
            ("barnabas.console.listener=127.0.0.2:2", None),
            (
                "barnabas.console.listener=localhost:3\nbarnabas.schema.registry.listener=localhost:3",
                Some("barnabas.schema.registry.listener and barnabas.console.listener"),
            ),
            ("barnabas.console.listener=127.0.0.1:0\nbarnabas.metrics.listener=127.0.0.1:0", None),
        ] {
            let text = format!(
                "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=C\n\
                 listeners=PLAINTEXT://:1,C://127.0.0.1:2\ncontroller.quorum.voters=1@localhost:2\n{lines}"
            );
            let given = ConfigurationValues::file(Path::new("f"), text.as_bytes()).unwrap();
            match (given.check(), refusal) {
                (Ok(_), None) => {}
                (Err(error), Some(refusal)) => {
                    assert!(error.message.starts_with(refusal), "{}", error.message)
                }
                (checked, _) => panic!("{lines}: {:?}", checked.err()),
            }
        }
    }
}
