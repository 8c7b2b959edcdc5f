//! The setting that gives the HTTP service the TLS and the logins of one of the node's listeners.

use metadata::configs::{ConfigError, Listener, SecurityProtocol, StaticConfig};

pub const SECURITY: &str = "barnabas.metrics.security";
/// Opens the metrics to everybody.
const NONE: &str = "none";

/// Whether scrapes are refused, because they would show the network what the ACLs hide, and nobody has chosen that.
pub fn is_closed(config: &StaticConfig) -> bool {
    let is_set = |name: &str| config.str(name).is_some_and(|value| !value.trim().is_empty());
    let address = config.str("barnabas.metrics.listener").and_then(|address| address.rsplit_once(':'));
    let is_on_network = address.is_some_and(|(host, _)| !crate::is_loopback(host.trim_matches(['[', ']'])));
    is_on_network && is_set("authorizer.class.name") && !is_set(SECURITY)
}

pub const CLOSED: &str = "the metrics name all topics and groups, so with ACLs they need a login. Set \
    barnabas.metrics.security to the listener whose users may scrape, or to none to open them to everybody";

/// The listener that the setting names. It must have TLS or SASL.
pub fn listener(config: &StaticConfig) -> Result<Option<&Listener>, ConfigError> {
    let Some(name) = config.str(SECURITY).filter(|name| !name.is_empty() && *name != NONE) else {
        return Ok(None);
    };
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acls_close_the_metrics_to_the_network_unless_something_is_chosen() {
        const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
        for (authorizer, address, security, expected) in [
            (AUTHORIZER, "0.0.0.0:9464", "", true),
            (AUTHORIZER, ":9464", "", true),
            (AUTHORIZER, "0.0.0.0:9464", NONE, false),
            (AUTHORIZER, "[::1]:9464", "", false),
            ("", "0.0.0.0:9464", "", false),
        ] {
            let mut values = crate::ConfigurationValues::standard("/d".as_ref()).values();
            let given = [
                ("authorizer.class.name", authorizer),
                ("barnabas.metrics.listener", address),
                (SECURITY, security),
            ];
            values.extend(given.map(|(key, value)| (key.to_owned(), value.to_owned())));
            assert_eq!(is_closed(&StaticConfig::parse(&values).unwrap()), expected, "{given:?}");
        }
    }
}
