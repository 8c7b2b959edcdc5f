//! Keeps the pages of other sites from using a browser to reach this server. Programs send none of the headers that
//! browsers add, and pass these checks.

use std::net::{Ipv4Addr, Ipv6Addr};
use std::sync::OnceLock;

use axum::http::Method;
use axum::http::header::{self, HeaderMap, HeaderName, HeaderValue};

/// The headers of every response, unless the handler has set them. `Strict-Transport-Security` is not among them,
/// because it would apply to all other ports of the host too.
static SECURITY_HEADERS: [(HeaderName, HeaderValue); 6] = [
    constant("cache-control", "no-store"),
    constant("content-security-policy", "default-src 'none'; frame-ancestors 'none'"),
    constant("cross-origin-resource-policy", "same-origin"),
    constant("referrer-policy", "same-origin"),
    constant("x-content-type-options", "nosniff"),
    constant("x-frame-options", "DENY"),
];

/// The further names of this process, if it is the service of a container.
pub(crate) static CONTAINER_HOSTS: OnceLock<Vec<String>> = OnceLock::new();

const fn constant(name: &'static str, value: &'static str) -> (HeaderName, HeaderValue) {
    (HeaderName::from_static(name), HeaderValue::from_static(value))
}

pub fn add_security_headers(headers: &mut HeaderMap) {
    for (name, value) in &SECURITY_HEADERS {
        headers.entry(name).or_insert_with(|| value.clone());
    }
}

/// Whether a page of another origin has sent a request that may change something. The browser would add the user's
/// login to it.
pub fn is_forged(method: &Method, headers: &HeaderMap) -> bool {
    if matches!(*method, Method::GET | Method::HEAD | Method::OPTIONS) {
        return false;
    }
    if let Some(site) = headers.get("sec-fetch-site") {
        return site != "same-origin" && site != "none";
    }
    // Browsers send Sec-Fetch-Site only with HTTPS and to localhost. The scheme is not compared, because a proxy may have
    // ended TLS.
    let Some(origin) = headers.get(header::ORIGIN) else { return false };
    let origin = origin.to_str().ok().and_then(|origin| origin.split_once("://"));
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok());
    !origin.zip(host).is_some_and(|((_, origin), host)| origin.eq_ignore_ascii_case(host))
}

/// Whether the request names a host that another party's DNS could point at loopback (DNS rebinding). That is every
/// name but `localhost`, those below it, and the `own` ones.
pub fn has_foreign_host(headers: &HeaderMap, own: &[String]) -> bool {
    let of_container = CONTAINER_HOSTS.get();
    let is_own = |host: &str| {
        let host = without_port(host);
        own.iter().chain(of_container.into_iter().flatten()).any(|name| name.eq_ignore_ascii_case(host))
            || of_container.is_some() && is_private_name(host)
    };
    let mut hosts = headers.get_all(header::HOST).iter();
    hosts.any(|host| !host.to_str().is_ok_and(|host| is_local_or_address(host) || is_own(host)))
}

/// Makes the servers that this process starts from now on check the host name on all addresses, because a container's
/// port is often published on loopback. A container is not told its service's name, so they accept `hosts` and all
/// names that cannot be registered in public DNS.
pub fn answer_as_container(hosts: Vec<String>) {
    let _ = CONTAINER_HOSTS.set(hosts);
}

/// Whether the name has the form that Docker or Kubernetes gives to a service.
fn is_private_name(host: &str) -> bool {
    let host = host.to_ascii_lowercase();
    let domains = [".internal", ".svc", ".cluster.local", ".cluster.local."];
    !host.contains('.') || domains.iter().any(|domain| host.ends_with(domain))
}

fn without_port(authority: &str) -> &str {
    match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        _ => authority,
    }
}

fn is_local_or_address(authority: &str) -> bool {
    let host = without_port(authority);
    if let Some(address) = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        return address.parse::<Ipv6Addr>().is_ok();
    }
    let last_label = host.strip_suffix('.').unwrap_or(host).rsplit('.').next().unwrap_or_default();
    last_label.eq_ignore_ascii_case("localhost") || host.parse::<Ipv4Addr>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_own_pages_and_programs_may_change_something() {
        for (method, site, origin, expected) in [
            ("POST", None, None, false),
            ("GET", Some("cross-site"), Some("https://other"), false),
            ("POST", Some("same-origin"), Some("https://proxy"), false),
            ("POST", Some("none"), None, false),
            ("POST", Some("same-site"), Some("https://node:1"), true),
            ("DELETE", Some("cross-site"), None, true),
            ("PUT", None, Some("http://NODE:1"), false),
            ("PUT", None, Some("http://node:2"), true),
            ("PUT", None, Some("http://node:1.other"), true),
            ("PATCH", None, Some("null"), true),
        ] {
            let mut headers = HeaderMap::new();
            for (name, value) in [("host", Some("node:1")), ("sec-fetch-site", site), ("origin", origin)] {
                value.map(|value| headers.insert(name, HeaderValue::from_static(value)));
            }
            assert_eq!(is_forged(&method.parse().unwrap(), &headers), expected, "{method} {headers:?}");
        }
    }

    #[test]
    fn no_name_of_public_dns_is_private() {
        for host in ["rest_proxy-1", "host.docker.internal", "rest.prod.svc", "REST.prod.svc.cluster.local."]
        {
            assert!(is_private_name(host), "{host}");
        }
        for host in ["ai.", "rest.prod", "rest.svc.example.com", "example.com.", "printer.local"] {
            assert!(!is_private_name(host), "{host}");
        }
    }

    #[test]
    fn only_localhost_and_addresses_cannot_be_rebound() {
        for host in
            ["localhost", "LocalHost.:80", "a.localhost:1", "127.0.0.1:9464", "10.0.0.7", "[::1]", "[::1]:1"]
        {
            assert!(is_local_or_address(host), "{host}");
        }
        for host in
            ["", "example.com", "localhost.example.com:1", "127.0.0.1.example.com", "notlocalhost", "[a.com]"]
        {
            assert!(!is_local_or_address(host), "{host}");
        }
    }
}
