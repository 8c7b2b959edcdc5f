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
const KEYS: [&str; 12] = [
    "access.control.allow.methods",
    "access.control.allow.origin",
    "admin.listeners",
    "authentication.method",
    "listeners",
    "response.http.headers.config",
    "rest.advertised.host.name",
    "rest.advertised.listener",
    "rest.advertised.port",
    "rest.extension.classes",
    SHOW_SECRETS,
    "ssl.client.auth",
];

/// Whether this module reads the worker's property.
pub fn knows(key: &str) -> bool {
    KEYS.contains(&key)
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
