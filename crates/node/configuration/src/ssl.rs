//! Picks the TLS settings of one listener.

use metadata::configs::{Properties, SecurityProtocol};

/// The `ssl.*` settings of a listener, without their prefix. As in Kafka (KIP-684), a SASL_SSL listener asks for client
/// certificates only if `ssl.client.auth` has its prefix.
pub fn ssl_properties(all: &Properties, listener: &str, protocol: SecurityProtocol) -> Properties {
    let prefix = format!("listener.name.{listener}.");
    let general = all.iter().map(|(name, value)| (name.as_str(), value));
    let general = general.filter(|(name, _)| !(protocol.has_sasl() && *name == "ssl.client.auth"));
    let own = all.iter().filter_map(|(name, value)| {
        let (start, rest) = name.split_at_checked(prefix.len())?;
        start.eq_ignore_ascii_case(&prefix).then_some((rest, value))
    });
    let ssl = general.chain(own).filter(|(name, _)| name.starts_with("ssl."));
    ssl.map(|(name, value)| (name.to_owned(), value.clone())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_overrides_the_general_setting() {
        let all: Properties = [
            ("ssl.client.auth", "required"),
            ("ssl.keystore.location", "general"),
            ("listener.name.a.ssl.keystore.location", "own"),
            ("listener.name.b.ssl.client.auth", "requested"),
            ("log.dirs", "data"),
        ]
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into();
        for (listener, protocol, expected) in [
            ("A", SecurityProtocol::Ssl, &["required", "own"][..]),
            ("A", SecurityProtocol::SaslSsl, &["own"]),
            ("B", SecurityProtocol::SaslSsl, &["requested", "general"]),
        ] {
            let values: Vec<String> = ssl_properties(&all, listener, protocol).into_values().collect();
            assert_eq!(values, expected, "{listener} {protocol:?}");
        }
    }
}
