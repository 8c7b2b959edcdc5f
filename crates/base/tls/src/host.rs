//! Host names: which ones a certificate covers, by the rules of Java's HTTPS check.

use std::net::IpAddr;

use rustls::pki_types::ServerName;

use crate::Error;
use crate::certificate::Certificate;
use crate::name::Name;

/// The name to connect with: a DNS name, or an IP address with or without brackets and zone.
pub fn server_name(host: &str) -> Result<ServerName<'static>, Error> {
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    if let Some(Ok(address)) = bare.split('%').next().map(str::parse::<IpAddr>) {
        return Ok(address.into());
    }
    ServerName::try_from(host.to_owned())
        .map_err(|_| Error(format!("'{host}' is neither a DNS name nor an IP address, so TLS cannot use it")))
}

/// An IP address must be among the alternative names. A DNS name may also be the common name.
pub(crate) fn covers(certificate: &Certificate, host: &ServerName<'_>) -> bool {
    match host {
        ServerName::DnsName(host) => {
            let host = host.as_ref().trim_end_matches('.').to_ascii_lowercase();
            dns_names(certificate).iter().any(|pattern| matches(pattern, &host))
        }
        ServerName::IpAddress(host) => certificate.extensions.names.iter().any(|name| match name {
            Name::Ip(bytes) => address(bytes) == Some(IpAddr::from(*host)),
            _ => false,
        }),
        _ => false,
    }
}

pub(crate) fn has_dns_alternative(certificate: &Certificate) -> bool {
    certificate.extensions.names.iter().any(|name| matches!(name, Name::Dns(_)))
}

/// The alternative DNS names. Without any, the common name if it has the form of a DNS name.
pub(crate) fn dns_names(certificate: &Certificate) -> Vec<&str> {
    if !has_dns_alternative(certificate) {
        let is_dns =
            |name: &&str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.*".contains(&byte));
        return certificate.common_name.as_deref().filter(is_dns).into_iter().collect();
    }
    let names = certificate.extensions.names.iter();
    names.filter_map(|name| if let Name::Dns(name) = name { Some(name.as_str()) } else { None }).collect()
}

/// All the hosts that the certificate covers, for messages.
pub(crate) fn names(certificate: &Certificate) -> Vec<String> {
    let addresses = certificate.extensions.names.iter().filter(|name| matches!(name, Name::Ip(_)));
    dns_names(certificate).into_iter().map(str::to_owned).chain(addresses.map(print)).collect()
}

pub(crate) fn print(name: &Name) -> String {
    match name {
        Name::Dns(text) | Name::Email(text) | Name::Uri(text) => text.clone(),
        Name::Directory { text, .. } | Name::Other { text, .. } => text.clone(),
        Name::Ip(bytes) => {
            address(bytes).map_or_else(|| "a damaged address".into(), |address| address.to_string())
        }
    }
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    <[u8; 4]>::try_from(bytes)
        .map(IpAddr::from)
        .or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
        .ok()
}

/// One `*` in the first label stands for any characters of that label. Both names are in lower case.
fn matches(pattern: &str, host: &str) -> bool {
    let (Some((pattern_label, pattern_rest)), Some((label, rest))) =
        (pattern.split_once('.'), host.split_once('.'))
    else {
        return pattern == host;
    };
    pattern_rest == rest
        && match pattern_label.split_once('*') {
            Some((start, end)) => label.strip_prefix(start).is_some_and(|label| label.ends_with(end)),
            None => pattern_label == label,
        }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_stays_inside_the_first_label() {
        for (pattern, host, expected) in [
            ("kafka", "kafka", true),
            ("*", "kafka", false),
            ("*.example.com", "a.example.com", true),
            ("*.example.com", "example.com", false),
            ("*.example.com", "a.b.example.com", false),
            ("*.example.com", "a.example.com.org", false),
            ("kafka-*.svc", "kafka-0.svc", true),
            ("kafka-*.svc", "other-0.svc", false),
            ("ab*ba.svc", "aba.svc", false),
            ("a.*.com", "a.example.com", false),
        ] {
            assert_eq!(matches(pattern, host), expected, "{pattern} {host}");
        }
    }

    #[test]
    fn hosts_are_names_or_addresses() {
        for host in ["::1", "[::1]", "fe80::1%eth0", "127.0.0.1"] {
            assert!(matches!(server_name(host), Ok(ServerName::IpAddress(_))), "{host}");
        }
        for host in ["kafka_1", "Example.COM."] {
            assert!(matches!(server_name(host), Ok(ServerName::DnsName(_))), "{host}");
        }
        for host in ["", "a b", "host:9092"] {
            assert!(server_name(host).is_err(), "{host}");
        }
    }
}
