//! The warning about listeners that other machines can use without a login.

use std::net::IpAddr;

use metadata::configs::{Listener, SecurityProtocol, StaticConfig};

/// One warning that names all such listeners among these, or `None` if there is none.
pub fn open_listeners_warning(config: &StaticConfig, listeners: &[Listener]) -> Option<String> {
    let open =
        listeners.iter().filter(|listener| !is_loopback(&listener.host) && !needs_login(config, listener));
    let names: Vec<&str> = open.map(|listener| listener.name.as_str()).collect();
    (!names.is_empty()).then(|| {
        format!(
            "other machines can connect to {} without authentication. Run `barnabas secure --host HOST` to set up TLS and \
             users, or listen on localhost only",
            names.join(" and ")
        )
    })
}

/// Other host names count as reachable, because a check of the configuration does not wait for DNS.
pub fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost")
        || host.parse().is_ok_and(|ip: IpAddr| ip.to_canonical().is_loopback())
}

fn needs_login(config: &StaticConfig, listener: &Listener) -> bool {
    match listener.protocol {
        SecurityProtocol::Plaintext => false,
        SecurityProtocol::Ssl => {
            let own = crate::ssl_properties(&config.given, &listener.name, listener.protocol);
            let client_auth = own.get("ssl.client.auth");
            client_auth.is_some_and(|value| value.trim().eq_ignore_ascii_case("required"))
        }
        SecurityProtocol::SaslPlaintext | SecurityProtocol::SaslSsl => true,
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::ConfigurationValues;

    #[test]
    fn one_warning_names_the_listeners_without_a_login() {
        for (listeners, more, expected) in [
            ("A://localhost:1,B://127.0.0.2:2,C://[::1]:3", "", None),
            ("A://:1,C://0.0.0.0:3", "", Some("A and C")),
            ("A://localhost:1,B://node:2,C://10.0.0.7:3", "", Some("B and C")),
            ("A://localhost:1,B://:2,S://:4,C://localhost:3", "ssl.client.auth=required", None),
            ("A://localhost:1,B://:2,C://localhost:3", "listener.name.b.ssl.client.auth=required", None),
            ("A://localhost:1,B://:2,C://localhost:3", "ssl.client.auth=requested", Some("B")),
        ] {
            let text = format!(
                "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=C\nlisteners={listeners}\n\
                 controller.quorum.voters=1@node:3\ninter.broker.listener.name=A\n\
                 advertised.listeners=A://node:1,C://node:3\n\
                 listener.security.protocol.map=A:PLAINTEXT,B:SSL,C:PLAINTEXT,S:SASL_PLAINTEXT\n{more}"
            );
            let warnings = ConfigurationValues::file(Path::new("f"), text.as_bytes()).unwrap().warnings();
            let found: Vec<_> =
                warnings.iter().filter(|text| text.contains("barnabas secure --host")).collect();
            assert_eq!(found.len(), expected.iter().count(), "{listeners}: {warnings:?}");
            if let Some(names) = expected {
                let start = format!("f:4: other machines can connect to {names} without authentication. ");
                assert!(found[0].starts_with(&start), "{found:?}");
            }
        }
    }

    #[test]
    fn a_node_without_a_file_listens_on_loopback() {
        let config = ConfigurationValues::standard(Path::new("/d")).check().unwrap();
        let metrics = config.str("barnabas.metrics.listener").unwrap().rsplit_once(':').unwrap().0;
        assert!(
            config.listeners.iter().map(|listener| listener.host.as_str()).chain([metrics]).all(is_loopback)
        );
    }
}
