//! The size of a config that a user submits. Stored configs are not checked, so that they keep running.

use client::Properties;

use super::keys::ALIAS_LISTS;
use crate::Error;

const KEYS_MAX: usize = 5000;
const KEY_BYTES_MAX: usize = 1000;
/// Four times the largest record that a config topic takes by default.
const CONFIG_BYTES_MAX: usize = 4 << 20;
/// Each transform has a copy of the aliases of the predicates, and each of its keys a copy of its own alias.
const ALIAS_LIST_BYTES_MAX: usize = 32 << 10;
/// Each text that a validation returns is searched for each secret.
pub const SECRETS_MAX: usize = 10_000;

/// Refuses a config whose validation would take too long. It takes linear time, and quotes no value.
pub fn check_config_size(config: &Properties) -> Result<(), Error> {
    let bytes: usize = config.iter().map(|(name, value)| name.len() + value.len()).sum();
    let is_long = |list: &&str| config.get(*list).is_some_and(|aliases| aliases.len() > ALIAS_LIST_BYTES_MAX);
    let excess = if config.len() > KEYS_MAX {
        format!("more than {KEYS_MAX} keys")
    } else if config.keys().any(|name| name.len() > KEY_BYTES_MAX) {
        format!("a key of more than {KEY_BYTES_MAX} bytes")
    } else if bytes > CONFIG_BYTES_MAX {
        format!("more than {} MiB", CONFIG_BYTES_MAX >> 20)
    } else if let Some(list) = ALIAS_LISTS.into_iter().find(is_long) {
        format!("more than {} KiB in {list}", ALIAS_LIST_BYTES_MAX >> 10)
    } else {
        return Ok(());
    };
    Err(too_large(excess))
}

pub fn too_large(excess: impl std::fmt::Display) -> Error {
    Error::Invalid(format!("The connector's config is too large: it has {excess}."))
}
