//! The settings of the REST API: where it listens, who may call it, and the headers of its answers.

mod headers;
mod listeners;
mod logins;
mod passwords;

pub use headers::Headers;
pub use listeners::{Listener, Listeners, Sockets, is_loopback};
pub use logins::Logins;
pub use passwords::Passwords;

use client::Properties;

const SHOW_SECRETS: &str = "rest.show.secrets";
/// The names, and their meanings for the manual.
const KEYS: [(&str, &str); 12] = [
    (
        "listeners",
        "URLs such as `https://0.0.0.0:8443`. The default is `http://127.0.0.1:8083`, or `http://:8083` if another host is advertised.",
    ),
    ("admin.listeners", "Serves `/admin` only at these URLs. An empty value turns it off."),
    ("rest.advertised.host.name", "The host at which other workers reach this one."),
    ("rest.advertised.port", "The port at which they reach it."),
    ("rest.advertised.listener", "The listener that they use: `http` or `https`."),
    ("authentication.method", "`BASIC` admits the users of the Kafka cluster. The default is `NONE`."),
    ("rest.extension.classes", "`BasicAuthSecurityRestExtension` admits the users of a password file."),
    ("ssl.client.auth", "`required` admits only clients with a trusted certificate."),
    (SHOW_SECRETS, "`true` shows the secrets in a config to callers who may change connectors."),
    ("access.control.allow.origin", "The origins that CORS allows: names, regular expressions or `*`."),
    ("access.control.allow.methods", "The methods that CORS allows. The default is `GET,POST,HEAD`."),
    (
        "response.http.headers.config",
        "Rules such as `set X-Frame-Options: SAMEORIGIN`, with `set`, `add`, `setDate` or `addDate`.",
    ),
];

/// Whether this module reads the worker's property.
pub fn knows(key: &str) -> bool {
    KEYS.iter().any(|(name, _)| *name == key)
        || [listeners::TLS_PREFIX, listeners::ADMIN_TLS_PREFIX].iter().any(|it| key.starts_with(it))
}

/// Whether a caller that may change a connector reads its config without masks.
pub fn shows_secrets(properties: &Properties) -> Result<bool, String> {
    let text = value(properties, SHOW_SECRETS).unwrap_or("false");
    text.to_ascii_lowercase()
        .parse()
        .map_err(|_| format!("{SHOW_SECRETS} must be true or false, not '{text}'"))
}

/// The trimmed value of a property, unless it is empty.
fn value<'a>(properties: &'a Properties, key: &str) -> Option<&'a str> {
    properties.get(key).map(|value| text::trim(value)).filter(|value| !value.is_empty())
}

fn list<'a>(properties: &'a Properties, key: &str) -> Vec<&'a str> {
    value(properties, key)
        .unwrap_or_default()
        .split(',')
        .map(text::trim)
        .filter(|it| !it.is_empty())
        .collect()
}

#[cfg(test)]
pub fn properties(lines: &str) -> Properties {
    client::parse_properties(lines.as_bytes()).unwrap()
}

#[test]
fn the_connect_reference_has_the_properties_of_the_rest_api() {
    let rows = KEYS.map(|(name, doc)| [format!("`{name}`"), doc.to_owned()]);
    testkit::manual::assert_table(
        "reference/connect-worker.md",
        ["Property of the REST API", "Meaning"],
        &rows,
    );
}
