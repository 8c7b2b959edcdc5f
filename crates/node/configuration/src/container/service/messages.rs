//! Rewords a program's messages about its settings for a user who knows only the variables.

use super::Service;
use crate::values::environment::dotted;

/// The prefix of an image's variables, how a message about its Kafka client opens, and the prefixes of that client's
/// variables after the image's. The first of those is the usual one.
const IMAGES: [(&str, Option<&str>, &[&str]); 4] = [
    ("SCHEMA_REGISTRY_", Some("kafkastore.*: "), &["KAFKASTORE_"]),
    ("KAFKA_REST_", Some("cluster kafka: "), &["CLIENT_", "", "ADMIN_", "CONSUMER_", "PRODUCER_"]),
    ("CONTROL_CENTER_", Some("cluster kafka: "), &["STREAMS_", ""]),
    ("CONNECT_", None, &[]),
];

impl Service {
    /// Replaces the keys in a message with the variables that set them.
    pub fn name_variables(&self, message: &str) -> String {
        let image = IMAGES.iter().find(|(prefix, ..)| self.selector.starts_with(prefix));
        let Some(&(prefix, opening, of_client)) = image else { return message.to_owned() };
        let about_client = opening.and_then(|opening| message.strip_prefix(opening));
        let scopes = if about_client.is_some() { of_client } else { &[""][..] };
        let variable = |key: &str| {
            // A key without a dot may be an ordinary word.
            if !key.contains('.') {
                return None;
            }
            let given = scopes.iter().find_map(|scope| {
                let wanted = dotted(&format!("{prefix}{scope}")) + key;
                self.variable_names.iter().find(|name| dotted(name) == wanted).cloned()
            });
            // Messages ask for this setting when it is missing.
            if given.is_none() && about_client.is_some() && key == "security.protocol" {
                return scopes.first().map(|scope| format!("{prefix}{scope}SECURITY_PROTOCOL"));
            }
            given
        };
        let is_separator = |letter: char| !letter.is_ascii_alphanumeric() && !"._-/".contains(letter);
        let mut text = String::new();
        for piece in about_client.unwrap_or(message).split_inclusive(is_separator) {
            let key = piece.trim_end_matches(is_separator).trim_end_matches('.');
            match variable(key) {
                Some(name) => text.push_str(&piece.replacen(key, &name, 1)),
                None => text.push_str(piece),
            }
        }
        text
    }
}
