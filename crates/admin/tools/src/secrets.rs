//! Keeps secrets out of messages that quote an argument.

const SECRET_WORDS: [&str; 11] = [
    "passw",
    "passphrase",
    "secret",
    "jaas",
    "hmac",
    "keystore.key",
    "key.pem",
    "scram",
    "user.info",
    "auth.token",
    "oauthbearer.config",
];

/// Whether a key or an argument has a word that goes with secrets.
pub fn suggests_secret(text: &str) -> bool {
    let text = text.to_lowercase();
    SECRET_WORDS.iter().any(|word| text.contains(word))
}

/// Whether the value of a property may be a secret, or a URL with a login.
pub fn may_be_secret(key: &str, value: &str) -> bool {
    suggests_secret(key) || value.contains('@')
}

/// Cuts an argument off at its first secret. The end of a secret cannot be found in text that may be malformed.
pub fn without_secrets(argument: &str) -> String {
    let names = [
        "password",
        "jaas.config",
        "keystore.key",
        "key.pem",
        "secret",
        "secret.key",
        "passphrase",
        "oauthbearer.config",
    ];
    let ends = names.iter().flat_map(|name| argument.match_indices(name)).map(|(at, name)| at + name.len());
    match ends.filter(|end| argument[*end..].starts_with(['=', ':', ' '])).min() {
        Some(end) => format!("{}[hidden]", &argument[..=end]),
        None => argument.to_owned(),
    }
}
