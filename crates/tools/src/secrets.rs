//! Keeps secrets out of messages that quote an argument.

/// Cuts an argument off at its first secret. The end of a secret cannot be found in text that may be malformed.
pub fn without_secrets(argument: &str) -> String {
    let names = ["password", "jaas.config", "keystore.key", "secret", "secret.key", "passphrase"];
    let ends = names.iter().flat_map(|name| argument.match_indices(name)).map(|(at, name)| at + name.len());
    match ends.filter(|end| argument[*end..].starts_with(['=', ':', ' '])).min() {
        Some(end) => format!("{}[hidden]", &argument[..=end]),
        None => argument.to_owned(),
    }
}
