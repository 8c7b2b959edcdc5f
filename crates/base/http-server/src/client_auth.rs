//! The two names under which Confluent's services demand client certificates.

use std::collections::BTreeMap;

/// Rewrites `ssl.client.authentication` and the older `ssl.client.auth` as Kafka's `ssl.client.auth`. The newer name
/// wins, unless its value is empty: that must not turn off a demand under the older one.
pub fn translate_client_auth(properties: &mut BTreeMap<String, String>) {
    let modes = ["ssl.client.authentication", "ssl.client.auth"].map(|key| properties.remove(key));
    if let Some(mode) = modes.into_iter().flatten().find(|mode| !mode.trim().is_empty()) {
        let mode = mode.trim().to_ascii_lowercase().replace("true", "required").replace("false", "none");
        properties.insert("ssl.client.auth".to_owned(), mode);
    }
}
