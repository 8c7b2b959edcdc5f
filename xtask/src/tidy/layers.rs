//! The architecture: which folders of `crates/` may depend on which, and which crates form the deterministic core.

/// Every crate may use these, unless it is in one of them.
const FOUNDATIONS: &[&str] = &["wire", "base"];

/// What the crates in each folder may use besides that folder. The first row that contains a crate applies.
const LAYERS: &[(&str, &[&str])] = &[
    ("wire", &["base/platform"]),
    ("base", &["wire/types"]),
    ("barnabas-client", &[]),
    ("node/rules", &["node/storage"]),
    ("node/configuration", &["node/rules", "node/storage", "barnabas-client"]),
    ("node/server", &["node", "barnabas-client"]),
    ("node", &[]),
    ("streams", &["barnabas-client"]),
    ("serdes", &["barnabas-client", "streams"]),
    (
        "admin",
        &["barnabas-client", "node/rules", "node/client-activity", "node/configuration", "services/mirror"],
    ),
    ("services", &["barnabas-client", "node/rules", "node/storage", "admin", "streams/rules"]),
    ("connect", &["barnabas-client", "serdes", "services/gateway"]),
    ("barnabas", &["barnabas-client", "node", "streams", "serdes", "admin", "services", "connect"]),
    ("testing", &["barnabas-client", "node", "streams/rules", "services/gateway"]),
];

/// The crates that take the time, randomness and files as arguments. Clippy enforces that with `clippy.toml`.
const CORE: &[&str] = &[
    "wire",
    "base/backoff",
    "base/calendar",
    "base/json-floats",
    "base/patterns",
    "base/schemas",
    "base/settings",
    "base/text",
    "node/actor",
    "node/broker",
    "node/client-activity",
    "node/quorum",
    "node/rules",
    "node/storage",
    "node/telemetry",
    "admin/internal-records",
    "streams/dsl",
    "streams/rules",
    "streams/topology",
    "testing/simulator",
];

/// Both are directories below `crates/`. A crate in a folder without a row may use nothing.
pub fn may_use(user: &str, used: &str) -> bool {
    let Some((folder, allowed)) = LAYERS.iter().find(|(folder, _)| is_in(user, &[folder])) else {
        return false;
    };
    is_in(used, &[folder]) || is_in(used, allowed) || is_in(used, FOUNDATIONS) && !is_in(user, FOUNDATIONS)
}

pub fn is_core(directory: &str) -> bool {
    is_in(directory, CORE)
}

fn is_in(directory: &str, folders: &[&str]) -> bool {
    folders.iter().any(|folder| std::path::Path::new(directory).starts_with(folder))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dependencies_point_down() {
        for (user, used, expected) in [
            ("node/broker", "node/rules/raft", true),
            ("node/broker", "base/text", true),
            ("node/broker", "barnabas-client", false),
            ("node/rules/raft", "node/broker", false),
            ("wire/records", "base/tls", false),
            ("services/console", "node/broker", false),
            ("barnabas-client", "barnabas", false),
            ("barnabas", "testing/testkit", false),
            ("new/crate", "base/text", false),
        ] {
            assert_eq!(may_use(user, used), expected, "{user} {used}");
        }
    }
}
