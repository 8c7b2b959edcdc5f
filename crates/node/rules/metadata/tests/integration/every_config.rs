//! Checks that every config is either read by some code or listed in `unsupported`. A config listed there must either
//! be rejected, or be ignored and not read by any code.

use std::fs;
use std::path::{Path, PathBuf};

use metadata::configs::registry::{self, Scope};
use metadata::configs::synonyms::of_topic_config;
use metadata::configs::unsupported::{is_refused, reason_without_effect};
use metadata::configs::{UpdateMode, group};

/// The crates whose code runs in a node.
const CRATES: &[&str] = &[
    "node/rules/metadata",
    "node/actor",
    "node/quorum",
    "node/broker",
    "node/configuration",
    "node/server",
    "node/storage",
    "node/rules/replication",
    "node/rules/coordinator",
    "node/rules/raft",
    "node/rules/quota",
    "node/telemetry",
    "base/text",
    "base/sasl",
    "base/tls",
    "base/object-stores",
    "barnabas",
];
/// Source paths that only validate config values. A config that appears only there does not count as being read.
const VALIDATION_CODE: &[&str] = &[
    "configs/tables",
    "configs/unsupported.rs",
    "configs/synonyms.rs",
    "configs/static_rules.rs",
    "configs/dynamic.rs",
    "configs/group.rs",
    "configs/broker.rs",
    "configs/topic_validation.rs",
    "configs/tiered_topic.rs",
    "controller/tiered_storage.rs",
    "configs/validator.rs",
    "configuration/src/container",
    "configuration/src/values",
];
/// Files that only copy config values into struct fields. Such a config counts as read only if other code reads the
/// field.
const FIELDS: &[&str] = &["configs/topic_config.rs", "server/src/startup/node_config.rs"];

struct Source {
    text: String,
    fills_fields: bool,
}

fn find_sources(directory: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            find_sources(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(path);
        }
    }
}

/// The constants by which other code names configs, and which stand in the validation code.
/// A name precedes those that it begins with.
const CONSTANTS: [(&str, &str); 4] = [
    ("DEAD_LETTER_TOPIC_ENABLE", group::DEAD_LETTER_TOPIC_ENABLE),
    ("DEAD_LETTER_TOPIC", group::DEAD_LETTER_TOPIC),
    ("DEAD_LETTER_COPIES", group::DEAD_LETTER_COPIES),
    ("DEAD_LETTER_PREFIX", group::DEAD_LETTER_PREFIX),
];

/// The source code of a node, without its tests.
fn sources() -> Vec<Source> {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).unwrap();
    let mut files = Vec::new();
    CRATES.iter().for_each(|name| find_sources(&crates.join(name).join("src"), &mut files));
    let is_among =
        |path: &Path, parts: &[&str]| parts.iter().any(|part| path.to_string_lossy().contains(part));
    let is_test = |path: &Path| is_among(path.strip_prefix(crates).unwrap(), &["tests.rs", "/tests/"]);
    files.retain(|path| !is_among(path, VALIDATION_CODE) && !is_test(path));
    let read = |path: PathBuf| {
        let text = fs::read_to_string(&path).unwrap();
        let text = CONSTANTS
            .iter()
            .fold(text, |text, (constant, name)| text.replace(constant, &format!("{name:?}")));
        let text = text.split("\n#[cfg(test)]\nmod tests {").next().unwrap_or_default().to_owned();
        Source { text, fills_fields: is_among(&path, FIELDS) }
    };
    files.into_iter().map(read).collect()
}

/// Returns the identifier before the last single `:` in the text. This is the field or parameter that receives the
/// config's value.
fn last_field(text: &str) -> &str {
    let is_name = |c: char| c.is_alphanumeric() || c == '_';
    let before =
        text.rmatch_indices(": ").map(|(at, _)| &text[..at]).find(|before| before.ends_with(is_name));
    before.map_or("", |before| before.rsplit(|c| !is_name(c)).next().unwrap_or_default())
}

/// Whether any code reads the config `name`. Copying its value into a struct field counts only if some code reads that
/// field.
fn is_read(sources: &[Source], name: &str) -> bool {
    let quoted = format!("\"{name}\"");
    // The keys of an object store are read below a prefix.
    if let Some(sub_key) =
        ["barnabas.remote.", "barnabas.backup."].iter().find_map(|it| name.strip_prefix(it))
        && sources
            .iter()
            .any(|it| it.text.contains("const SUB_KEYS") && it.text.contains(&format!("{sub_key:?},")))
    {
        return true;
    }
    let uses = |field: &str| {
        let field = format!(".{field}");
        sources.iter().filter(|source| !source.fills_fields).any(|source| {
            let mut after = source.text.match_indices(&field).map(|(at, _)| &source.text[at + field.len()..]);
            after.any(|after| !after.starts_with(|c: char| c.is_alphanumeric() || matches!(c, '_' | '(')))
        })
    };
    sources.iter().any(|source| match source.fills_fields {
        false => source.text.contains(&quoted),
        true => source.text.match_indices(&quoted).any(|(at, _)| uses(last_field(&source.text[..at]))),
    })
}

#[test]
fn every_config_takes_effect_or_is_listed_as_without_effect() {
    let sources = sources();
    let mut wrong = Vec::new();
    for scope in [Scope::Topic, Scope::Broker, Scope::Group, Scope::ClientMetrics] {
        for row in registry::all(scope) {
            let gives = |topic: &str| of_topic_config(topic).iter().any(|(name, _)| *name == row.name);
            let mut of_topics = registry::all(Scope::Topic).map(|topic| topic.name);
            let read = is_read(&sources, row.name)
                || scope == Scope::Broker && of_topics.any(|topic| gives(topic) && is_read(&sources, topic));
            match reason_without_effect(scope, row.name) {
                Some(why) if read => {
                    wrong.push(format!(
                        "{scope:?} {} is read, but unsupported.rs says that it has no effect: {why}",
                        row.name
                    ));
                }
                None if !read && !is_refused(row.name) => {
                    let advice = "implement it, or list it in configs/unsupported.rs";
                    wrong.push(format!("{scope:?} {} is not read by any code: {advice}", row.name));
                }
                _ => {}
            }
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

/// The dynamic broker configs that take effect at runtime. Topic defaults are not listed, because shards always look up
/// their current values. These configs are implemented in the broker's `cleaner`, `cluster`, `dynamic_configs`,
/// `directories`, `remote` and `throttles` modules, in the controller's `balancing`, and in the server's
/// `dynamic_listeners`, `sasl_listeners` and `transport`.
const WHILE_RUNNING: &[&str] = &[
    "barnabas.balancer.broker.gone.ms",
    "barnabas.balancer.bytes.per.second",
    "barnabas.balancer.disk.max.percent",
    "barnabas.balancer.interval.ms",
    "barnabas.balancer.join.delay.ms",
    "barnabas.balancer.mode",
    "barnabas.balancer.moves.per.broker",
    "barnabas.defaults",
    "config.providers",
    "cordoned.log.dirs",
    "errors.deadletterqueue.auto.create.topics.enable",
    "errors.deadletterqueue.topic.name.prefix",
    "follower.fetch.last.tiered.offset.enable",
    "follower.replication.throttled.rate",
    "group.consumer.assignment.interval.ms",
    "group.share.assignment.interval.ms",
    "group.streams.assignment.interval.ms",
    "leader.replication.throttled.rate",
    "listener.security.protocol.map",
    "listeners",
    "log.cleaner.backoff.ms",
    "log.cleaner.dedupe.buffer.size",
    "log.cleaner.io.buffer.load.factor",
    "log.cleaner.io.buffer.size",
    "log.cleaner.io.max.bytes.per.second",
    "log.cleaner.threads",
    "max.connection.creation.rate",
    "max.connections",
    "max.connections.per.ip",
    "max.connections.per.ip.overrides",
    "producer.id.expiration.ms",
    "remote.list.offsets.request.timeout.ms",
    "remote.log.manager.copier.thread.pool.size",
    "remote.log.manager.copy.max.bytes.per.second",
    "remote.log.manager.expiration.thread.pool.size",
    "remote.log.manager.fetch.max.bytes.per.second",
    "remote.log.reader.threads",
    "replica.alter.log.dirs.io.max.bytes.per.second",
    "sasl.enabled.mechanisms",
    "sasl.jaas.config",
    "sasl.kerberos.principal.to.local.rules",
    "sasl.kerberos.service.name",
    "sasl.login.refresh.buffer.seconds",
    "sasl.login.refresh.min.period.seconds",
    "sasl.login.refresh.window.factor",
    "sasl.login.refresh.window.jitter",
    "sasl.mechanism.inter.broker.protocol",
    "ssl.cipher.suites",
    "ssl.client.auth",
    "ssl.enabled.protocols",
    "ssl.endpoint.identification.algorithm",
    "ssl.engine.factory.class",
    "ssl.key.password",
    "ssl.keymanager.algorithm",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.protocol",
    "ssl.provider",
    "ssl.secure.random.implementation",
    "ssl.trustmanager.algorithm",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
    "transaction.partition.verification.enable",
];

#[test]
fn dynamic_configs_take_effect_while_a_node_runs() {
    let gives_a_default = |name: &str| {
        let mut topics = registry::all(Scope::Topic);
        topics.any(|topic| of_topic_config(topic.name).iter().any(|(broker, _)| *broker == name))
    };
    let dynamic = registry::all(Scope::Broker).filter(|row| row.update != UpdateMode::ReadOnly);
    let served = dynamic.map(|row| row.name).filter(|name| {
        let is_served = reason_without_effect(Scope::Broker, name).is_none() && !is_refused(name);
        is_served && !gives_a_default(name)
    });
    assert_eq!(served.collect::<Vec<_>>(), WHILE_RUNNING);
}
