//! Tests that the pages of settings in `docs/reference/` agree with the config tables in the code.
//! `REWRITE=1 cargo test --test integration manual::` rewrites their generated tables.

use std::collections::BTreeMap;

use metadata::configs::definition::{Check, REQUIRED};
use metadata::configs::registry::{self, Scope};
use metadata::configs::unsupported::{is_refused, reason_without_effect};
use metadata::configs::{Definition, Kind, UpdateMode, group, is_match, synonyms};
use testkit::manual::{assert_settings, assert_table};

const PAGE: &str = "reference/configuration.md";
const SCOPES: [Scope; 4] = [Scope::Broker, Scope::Topic, Scope::Group, Scope::ClientMetrics];

/// Keeps the lines of the page short.
const KEYS_PER_ROW_MAX: usize = 9;

/// The scope, page, heading and key patterns of each table. A key stands in the first table that matches it.
#[rustfmt::skip]
const TABLES: &[(Scope, &str, &str, &str)] = &[
    (Scope::Topic, "topic-settings", "Compaction", "*.compaction.* min.cleanable.* delete.retention.ms"),
    (Scope::Topic, "topic-settings", "Tiered storage", "remote.* local.*"),
    (Scope::Topic, "topic-settings", "Schema validation", "confluent.*"),
    (Scope::Topic, "topic-settings", "Retention and segments", "cleanup.* retention.* *segment.* index.* file.*"),
    (Scope::Topic, "topic-settings", "Durability and replication", "flush.* *.replicas unclean.*"),
    (Scope::Topic, "topic-settings", "Records", "*"),
    (Scope::Group, "group-settings", "Consumer groups", "consumer.*"),
    (Scope::Group, "group-settings", "Streams groups", "streams.*"),
    (Scope::Group, "group-settings", "Share groups", "*"),
    (Scope::ClientMetrics, "node-settings", "Subscriptions to client metrics", "*"),
    (Scope::Broker, "group-settings", "Broker keys of consumer groups", "group.consumer.*"),
    (Scope::Broker, "group-settings", "Broker keys of share groups", "group.share.* share.* errors.*"),
    (Scope::Broker, "group-settings", "Broker keys of streams groups", "group.streams.*"),
    (Scope::Broker, "group-settings", "Classic groups and committed offsets", "group.* offset*"),
    (Scope::Broker, "compaction-and-transaction-settings", "Log compaction", "log.cleaner.*"),
    (Scope::Broker, "compaction-and-transaction-settings", "Transactions", "transaction* add.partitions.* producer.*"),
    (Scope::Broker, "security-settings", "TLS", "ssl.*"),
    (Scope::Broker, "security-settings", "Token validation", "sasl.*.jwks.* sasl.*.expected.* sasl.*.sub.* sasl.*.clock.*"),
    (Scope::Broker, "security-settings", "Where a client gets its token", "sasl.oauthbearer.* sasl.login.*"),
    (Scope::Broker, "security-settings", "Kerberos", "sasl.kerberos.*"),
    (Scope::Broker, "security-settings", "SASL", "sasl.* *.authentication.* *.reauth.* barnabas.login.*"),
    (Scope::Broker, "security-settings", "Delegation tokens", "delegation.*"),
    (Scope::Broker, "security-settings", "Authorization and the audit log", "authorizer.* super.* allow.* barnabas.audit.*"),
    (Scope::Broker, "tiered-storage", "Broker configs", "remote.* follower.fetch.* *.remote.url *.remote.cache.* *.remote.request.*"),
    (Scope::Broker, "node-settings", "Connections and requests", "max.* socket.* connections.* queued.* request.* barnabas.request.* fetch.*"),
    (Scope::Broker, "node-settings", "Backups", "*.backup.url *.backup.*.ms *.backup.*.topics *.backup.encryption.*"),
    (Scope::Broker, "node-settings", "Service processes", "*.memory.max.bytes"),
    (Scope::Broker, "object-stores", "Settings", "barnabas.remote.* barnabas.backup.*"),
    (Scope::Broker, "console-settings", "In a node", "barnabas.console.* barnabas.alerts.*"),
    (Scope::Broker, "schema-settings", "Inside a node", "barnabas.schema.*"),
    (Scope::Broker, "schema-settings", "A broker's external registry", "confluent.*"),
    (Scope::Broker, "configuration", "Rules for topics", "barnabas.policy.*"),
    (Scope::Broker, "node-settings", "Metrics and quotas", "barnabas.metrics.* telemetry.* *quota.window.*"),
    (Scope::Broker, "node-settings", "Balancing", "barnabas.balancer.* auto.leader.* leader.imbalance.*"),
    (Scope::Broker, "node-settings", "Controllers", "controller.* metadata.*"),
    (Scope::Broker, "node-settings", "Replication", "replica.* *.throttled.rate"),
    (Scope::Broker, "node-settings", "Failover", "broker.*.ms controlled.* *.fencing.* *.probe.* *unclean.* *.truncated.*"),
    (Scope::Broker, "node-settings", "Topics and logs", "*log.* *.topic.* *.topics.* default.* num.partitions"),
    (Scope::Broker, "node-settings", "Identity and listeners", "node.* broker.* process.* *listener* security.*"),
    (Scope::Broker, "node-settings", "Other keys", "*"),
];

#[test]
fn each_key_that_takes_effect_is_listed() {
    let mut keys = Vec::new();
    for scope in SCOPES {
        keys.extend(registry::all(scope).map(|key| (scope, key)));
    }
    // A broker key that only supplies a default is named in the row of the topic's or the group's key.
    let suppliers: Vec<String> = keys.iter().flat_map(|(scope, key)| broker_keys(*scope, key)).collect();
    keys.retain(|(scope, key)| *scope != Scope::Broker || !suppliers.iter().any(|name| name == key.name));
    // The page lists Java classes as refused.
    keys.retain(|(scope, key)| key.kind != Kind::Class && reason_without_effect(*scope, key.name).is_none());

    for (scope, page, heading, patterns) in TABLES {
        let is_matched = |name| patterns.split(' ').any(|pattern| is_match(pattern, name));
        let mut rows: Vec<[String; 3]> = Vec::new();
        for (_, key) in keys.extract_if(.., |(of, key)| of == scope && is_matched(key.name)) {
            let default = default(key);
            let meaning = meaning(*scope, key);
            match rows.iter_mut().find(|row| row[1] == default && row[2] == meaning) {
                Some(twin) => twin[0] += &format!(", {}", key.name),
                None => rows.push([key.name.to_owned(), default, meaning]),
            }
        }
        let rows = Vec::from_iter(rows.iter().map(|row| row.each_ref().map(String::as_str)));
        assert_settings(&format!("reference/{page}.md"), heading, &rows);
    }
}

/// The broker keys that supply the default of a topic's or a group's key, in order of precedence.
fn broker_keys(scope: Scope, key: &Definition) -> Vec<String> {
    match scope {
        Scope::Topic => Vec::from_iter(synonyms::of_topic_config(key.name).iter().map(|it| it.0.to_owned())),
        Scope::Group => Vec::from_iter(group::broker_synonym(key.name)),
        Scope::Broker | Scope::ClientMetrics => Vec::new(),
    }
}

fn default(key: &Definition) -> String {
    if key.default == REQUIRED {
        return "required".to_owned();
    }
    let text = key.default_text().unwrap_or_default();
    let number = text.parse::<f64>().unwrap_or_default();
    if number == f64::from(i32::MAX) || number >= i64::MAX as f64 {
        return "no limit".to_owned();
    }
    let units: &[(f64, &str)] = match key.name {
        name if name.ends_with(".ms") => &[(86_400_000.0, "d"), (3_600_000.0, "h"), (60_000.0, "min")],
        name if name.contains("bytes") || name.ends_with(".size") => {
            &[(1_073_741_824.0, "GiB"), (1_048_576.0, "MiB")]
        }
        _ => &[],
    };
    match units.iter().find(|(size, _)| number > 0.0 && number % size == 0.0) {
        Some((size, unit)) => format!("{text} ({} {unit})", number / size),
        // A list needs spaces to wrap in its column.
        None => text.replace(',', ", "),
    }
}

fn meaning(scope: Scope, key: &Definition) -> String {
    let mut text = key.doc.to_owned();
    if let Check::OneOf(values) | Check::OneOfIgnoringCase(values) = key.check
        && !values.iter().all(|value| key.doc.contains(value))
    {
        text += &format!(" Values: {}.", values.join(", "));
    }
    let suppliers = broker_keys(scope, key);
    if !suppliers.is_empty() {
        text += &format!(" Broker key: `{}`.", suppliers.join("`, else `"));
    }
    if scope == Scope::Broker && key.update != UpdateMode::ReadOnly {
        text += if registry::is_dynamic_only(key.name) { " Dynamic only." } else { " Dynamic." };
    }
    text
}

#[test]
fn the_keys_without_effect_are_listed() {
    let mut by_reason: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for scope in SCOPES {
        for key in registry::all(scope) {
            if let Some(reason) = reason_without_effect(scope, key.name) {
                by_reason.entry(reason).or_default().push(format!("`{}`", key.name));
            }
        }
    }
    let mut rows = Vec::new();
    for (reason, keys) in by_reason {
        rows.extend(keys.chunks(KEYS_PER_ROW_MAX).map(|keys| [keys.join(", "), reason.to_owned()]));
    }
    rows.sort();
    assert_table(PAGE, ["Keys", "Reason"], &rows);
}

/// This table is written by hand, because it also has the keys that `tls` and `sasl` refuse.
#[test]
fn each_refused_key_is_listed() {
    let page = include_str!("../../../../../../docs/reference/configuration.md");
    let section = page.split("\n## ").find(|section| section.starts_with("Keys that are refused")).unwrap();
    for key in registry::all(Scope::Broker).filter(|key| is_refused(key.name)) {
        assert!(section.contains(&format!("`{}`", key.name)), "docs/{PAGE} does not list {}", key.name);
    }
}
