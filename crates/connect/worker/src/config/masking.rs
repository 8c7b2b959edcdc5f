//! Finds the secrets in a config: by the type of the key, by its name, and by passwords and tokens inside the value.
//! The salt of a hashed column is a secret inside the name of its key.

use std::cell::LazyCell;
use std::collections::BTreeMap;

use client::Properties;
use connect_api::{ConfigType, Key, Plugins};
use settings::secrets::{HIDDEN, VisibleWords, inner_secrets, is_named_as_secret};

use crate::clients::is_address;
use crate::pipeline::{CONVERTER_KEYS, converter_kind};
use crate::secrets::pieces;

/// Kafka UI shows this in place of a secret, and sends it back when a user saves the config.
const MASK_OF_KAFKA_UI: &str = "******";
/// As in `column.mask.hash.SHA-256.with.salt.SALT`.
const BEFORE_SALT: &str = ".with.salt.";
/// Shorter values in a URL's query are page numbers and switches.
const QUERY_TOKEN_BYTES_MIN: usize = 8;
/// Shorter segments of a URL's path are names.
const PATH_TOKEN_BYTES_MIN: usize = 20;

pub fn salt(name: &str) -> Option<&str> {
    name.split_once(BEFORE_SALT)
        .map(|(_, salt)| salt)
        .filter(|salt| !salt.is_empty() && !salt.starts_with(HIDDEN))
}

pub fn has_masked_salt(name: &str) -> bool {
    name.split_once(BEFORE_SALT).is_some_and(|(_, salt)| salt.starts_with(HIDDEN))
}

/// The end of a key's name with its salt, and with the mask. The salt alone may be a word that occurs by chance.
pub fn quoted_salt(name: &str) -> Option<(String, String)> {
    Some((format!("{BEFORE_SALT}{}", salt(name)?), format!("{BEFORE_SALT}{HIDDEN}")))
}

/// The masked name of each key with a salt. Names that differ only in their salts get numbers, so that they stay apart.
fn masked_names(config: &Properties) -> BTreeMap<String, &str> {
    let mut names = BTreeMap::new();
    let mut counts = BTreeMap::<&str, usize>::new();
    for name in config.keys() {
        let Some(start) = salt(name).and_then(|salt| name.strip_suffix(salt)) else { continue };
        let count = counts.entry(start).or_default();
        *count += 1;
        let number = if *count == 1 { String::new() } else { count.to_string() };
        names.insert(format!("{start}{HIDDEN}{number}"), name.as_str());
    }
    names
}

/// The name of a key with the salt that it has in the stored config, in place of its mask.
pub fn unmasked_name(name: &str, stored: &Properties) -> String {
    let found = has_masked_salt(name).then(|| masked_names(stored).remove(name)).flatten();
    found.unwrap_or(name).to_owned()
}

/// The parts of an HTTP URL that may be a signature or a webhook's token, whatever their names are.
fn url_tokens<'a>(name: &str, value: &'a str) -> Vec<&'a str> {
    let mut tokens = Vec::new();
    if !is_address(name) || !value.trim_start().starts_with("http") {
        return tokens;
    }
    let is_random = |segment: &&str| {
        segment.len() >= PATH_TOKEN_BYTES_MIN
            && segment.bytes().any(|byte| byte.is_ascii_digit() || byte.is_ascii_uppercase())
    };
    for url in value.split("://").skip(1) {
        let (path, query) = url.split_once('?').unwrap_or((url, ""));
        tokens.extend(path.split('/').skip(1).filter(is_random));
        let values = query.split('&').map(|pair| pair.split_once('=').map_or(pair, |(_, value)| value));
        tokens.extend(values.filter(|value| value.len() >= QUERY_TOKEN_BYTES_MIN));
    }
    tokens.retain(|token| !token.contains("${") && !token.contains('}'));
    tokens
}

fn is_hidden(plugins: &Plugins, connector: &Properties, name: &str, value: &str) -> bool {
    let is_literal = pieces(value).any(|(piece, is_variable)| !is_variable && !piece.trim().is_empty());
    is_literal && is_secret(plugins, connector, name, value)
}

fn hidden_values<'a>(plugins: &Plugins, connector: &'a Properties) -> Vec<&'a str> {
    let hidden = connector.iter().filter(|(name, value)| is_hidden(plugins, connector, name, value));
    hidden.map(|(_, value)| value.as_str()).collect()
}

/// What `masked` leaves of a connector's config.
pub fn visible_words(plugins: &Plugins, connector: &Properties) -> VisibleWords {
    let shown = connector.iter().filter(|(name, value)| !is_hidden(plugins, connector, name, value));
    let names = connector.keys().filter(|name| salt(name).is_none());
    VisibleWords::new(shown.map(|(_, value)| value).chain(names).map(String::as_str))
}

pub fn masked(plugins: &Plugins, connector: &Properties, config: &Properties) -> Properties {
    // A connector may copy a secret to a key of its task's config.
    let secrets = hidden_values(plugins, connector);
    let visible = LazyCell::new(|| visible_words(plugins, connector));
    let quotes = |value: &str, secret: &str| {
        value.match_indices(secret).any(|(at, _)| !visible.is_coincidence(value, at..at + secret.len()))
    };
    let mut shown = config.clone();
    for (name, value) in &mut shown {
        let is_copy = !connector.contains_key(name) && secrets.iter().any(|secret| quotes(value, secret));
        if is_copy || is_hidden(plugins, connector, name, value) {
            *value = HIDDEN.to_owned();
        }
    }
    for (masked, name) in masked_names(config) {
        let value = shown.remove(name).unwrap_or_default();
        shown.insert(masked, value);
    }
    shown
}

pub fn without_secrets(plugins: &Plugins, connector: &Properties, texts: Vec<&mut String>) {
    let visible = LazyCell::new(|| visible_words(plugins, connector));
    let secrets = hidden_values(plugins, connector);
    let salts = Vec::from_iter(connector.keys().filter_map(|name| quoted_salt(name)));
    for text in texts {
        for (quoted, masked) in salts.iter().rev() {
            *text = text.replace(quoted, masked);
        }
        for secret in &secrets {
            if text.contains(secret) {
                *text = visible.hide(text, secret);
            }
        }
    }
}

pub fn is_mask(value: &str) -> bool {
    value == HIDDEN || value == MASK_OF_KAFKA_UI
}

/// Restores no value if the secrets would go to another connector class or another address.
pub fn unmasked(new: &Properties, old: &Properties) -> Properties {
    let is_moved = new.iter().any(|(name, value)| {
        (name == "connector.class" || is_address(name)) && !is_mask(value) && old.get(name) != Some(value)
    });
    let restored = |(name, value): (&String, &String)| {
        let name = unmasked_name(name, old);
        let value = if is_mask(value) && !is_moved { old.get(&name).unwrap_or(value) } else { value };
        (name, value.clone())
    };
    new.iter().map(restored).collect()
}

pub fn is_secret(plugins: &Plugins, connector: &Properties, name: &str, value: &str) -> bool {
    match definition(plugins, connector, name).map(|key| key.kind) {
        Some(ConfigType::Password) => true,
        Some(ConfigType::String | ConfigType::List) | None => {
            is_named_as_secret(name, value)
                || !inner_secrets(value).is_empty()
                || !url_tokens(name, value).is_empty()
        }
        Some(_) => false,
    }
}

fn definition<'a>(plugins: &'a Plugins, connector: &Properties, name: &str) -> Option<&'a Key> {
    let converter = CONVERTER_KEYS.into_iter().find_map(|key| {
        let rest = name.strip_prefix(key)?.strip_prefix('.')?;
        plugins.find(converter_kind(key), connector.get(key)?).ok()?.config_def().get(rest)
    });
    let aliased = || {
        let is_aliased = name.starts_with("transforms.") || name.starts_with("predicates.");
        name.match_indices('.').filter(|_| is_aliased).find_map(|(at, _)| {
            plugins
                .find_any(connector.get(&format!("{}.type", &name[..at]))?)?
                .config_def()
                .get(&name[at + 1..])
        })
    };
    converter
        .or_else(aliased)
        .or_else(|| plugins.find_any(connector.get("connector.class")?)?.config_def().get(name))
}

/// A secret value, and the parts of it that an error may quote alone.
pub fn parts<'a>(name: &str, value: &'a str) -> impl Iterator<Item = &'a str> + use<'a> {
    std::iter::once(value).chain(inner_secrets(value)).chain(url_tokens(name, value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn salts_are_masked_in_names_and_restored() {
        let hash =
            |salt: &str, column: &str| (format!("column.mask.hash.MD5.with.salt.{salt}"), column.to_owned());
        let config = Properties::from([hash("pepper", "t.mail"), hash("thyme", "t.phone")]);
        let shown = masked(&Plugins::default(), &config, &config);
        assert_eq!(shown, Properties::from([hash("[hidden]", "t.mail"), hash("[hidden]2", "t.phone")]));
        assert_eq!(masked(&Plugins::default(), &shown, &shown), shown);
        assert_eq!(unmasked(&shown, &config), config);
        assert_eq!(unmasked(&shown, &Properties::new()), shown);
    }

    #[test]
    fn secrets_are_found_by_names_and_inside_values() {
        for (name, value, is_hidden) in [
            ("connection.password", "x", true),
            ("producer.override.sasl.jaas.config", "a required user=\"${env:U}\";", true),
            ("url", "postgres://ann:x@host/db", true),
            ("url", "jdbc:postgresql://host/db?user=ann&password=${env:P}", false),
            ("connection.password", "${file:/a:b}", false),
            ("connection.password", "", false),
            ("http.api.url", "https://host/invoke?api-version=1&sig=Zr8Lw25vNq0d", true),
            ("http.url", "https://host/services/T0/B0/x9Zr8Lw25vNq0dZr8Lw25vNq", true),
            ("url", "https://host/items?page=1&since=${offset}&sig=${file:/a/long/path:sig}", false),
            ("connection.url", "http://elasticsearch-node-1:9200,http://elasticsearch-node-2:9200", false),
            ("key.converter", "Json", false),
        ] {
            let config = Properties::from([(name.to_owned(), value.to_owned())]);
            let shown = masked(&Plugins::default(), &config, &config);
            assert_eq!(shown[name], if is_hidden { HIDDEN } else { value }, "{name}={value}");
            assert_eq!(unmasked(&shown, &config), config);
            let moved =
                Properties::from_iter(shown.into_iter().chain([("a.url".to_owned(), "b".to_owned())]));
            assert_eq!(unmasked(&moved, &config), moved);
        }
    }
}
