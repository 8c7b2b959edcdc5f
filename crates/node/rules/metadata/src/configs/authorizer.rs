//! The settings of the authorizer: their names, the mistakes that stop the node, and those that deserve a warning.

use super::{ConfigError, Properties, SecurityProtocol, StaticConfig};

pub const CLASS_NAME: &str = "authorizer.class.name";
pub const SUPER_USERS: &str = "super.users";
pub const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";

/// The value of `authorizer.class.name` that Barnabas implements.
pub const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// The principals in `super.users`. Semicolons separate them, because a certificate's subject contains commas.
pub fn super_users(properties: &Properties) -> impl Iterator<Item = &str> {
    let text = properties.get(SUPER_USERS).map_or("", String::as_str);
    text.split(';').map(str::trim).filter(|principal| !principal.is_empty())
}

fn is_configured(config: &StaticConfig) -> bool {
    config.given.get(CLASS_NAME).is_some_and(|class| !class.trim().is_empty())
}

/// Refuses an authorizer for a single listener, which would protect nothing, and super users that are no principals.
pub(super) fn refuse(config: &StaticConfig) -> Result<(), ConfigError> {
    if !is_configured(config) {
        let is_prefixed = |name: &str| name.starts_with("listener.name.") && name.ends_with(CLASS_NAME);
        let found = config.given.iter().find(|(name, class)| is_prefixed(name) && !class.trim().is_empty());
        let Some((name, class)) = found else { return Ok(()) };
        let message =
            format!("{name} is {class}, but an authorizer applies to all listeners: set {CLASS_NAME}");
        return Err(ConfigError::about(name, message));
    }
    match super_users(&config.given).find(|principal| !principal.contains(':')) {
        Some(name) => {
            let message = format!("{SUPER_USERS} has {name}, which is not a principal: write User:{name}");
            Err(ConfigError::about(SUPER_USERS, message))
        }
        None => Ok(()),
    }
}

/// Returns each setting that probably does not do what the operator wants, with a warning.
pub fn warnings(config: &StaticConfig) -> Vec<(&'static str, String)> {
    let (mut warnings, has_super_users) = (Vec::new(), super_users(&config.given).next().is_some());
    let mut warn = |name: &'static str, text: &str| warnings.push((name, format!("{name} {text}")));
    if !is_configured(config) {
        let given = [(SUPER_USERS, has_super_users), (ALLOW_EVERYONE, config.is_given(ALLOW_EVERYONE))];
        for (name, _) in given.into_iter().filter(|(_, is_given)| *is_given) {
            warn(
                name,
                &format!(
                    "has no effect, and every client may do everything: set {CLASS_NAME}={STANDARD_AUTHORIZER}"
                ),
            );
        }
        return warnings;
    }
    if !has_super_users && !config.bool(ALLOW_EVERYONE) {
        warn(
            SUPER_USERS,
            "is empty, so no client can create the first ACL: name an administrator and the nodes",
        );
    }
    if let Some(joined) =
        super_users(&config.given).find(|one| one.contains(",User:") || one.contains(", User:"))
    {
        warn(SUPER_USERS, &format!("has the single principal {joined}: separate principals with semicolons"));
    }
    let is_plain = |name: &&String| config.listener_security.get(*name) == Some(&SecurityProtocol::Plaintext);
    if super_users(&config.given).any(|principal| principal == "User:ANONYMOUS")
        && let Some(listener) = config.listeners.iter().map(|listener| &listener.name).find(is_plain)
    {
        warn(
            SUPER_USERS,
            &format!(
                "has User:ANONYMOUS, so every client that reaches listener {listener} may do everything"
            ),
        );
    }
    warnings
}
