//! The worker properties that both modes share, and the warnings for properties without effect.

use client::{ClientKind, Properties, property_names};
use settings::definition::*;
use settings::did_you_mean;

use super::Mode;

/// The properties that take effect in both modes.
pub static COMMON: &[Definition] = &[
    list("bootstrap.servers", REQUIRED).items(&[], NOT_EMPTY).doc("The brokers of the Kafka cluster."),
    class("key.converter", REQUIRED).doc("The converter for keys, unless a connector names its own."),
    class("value.converter", REQUIRED).doc("The same for values."),
    class("header.converter", Text("org.apache.kafka.connect.storage.SimpleHeaderConverter"))
        .doc("The same for headers."),
    long("task.shutdown.graceful.timeout.ms", Text("5000"))
        .at_least(0)
        .doc("How long the worker waits for a task to stop."),
    long("offset.flush.interval.ms", Text("60000"))
        .at_least(0)
        .doc("The interval between two offset commits. If it is not set, sources commit every 5 seconds."),
    long("offset.flush.timeout.ms", Text("5000")).at_least(0).doc("The timeout of an offset commit."),
    string("connector.client.config.override.policy", Text("All"))
        .doc("The client settings that a connector may override: `All`, `None`, `Principal` or `Allowlist`."),
    list("connector.client.config.override.allowlist", Text(""))
        .doc("The settings that the policy `Allowlist` allows."),
    boolean("topic.tracking.enable", Text("true"))
        .doc("Whether the worker lists the topics of each connector."),
    boolean("topic.tracking.allow.reset", Text("true")).doc("Whether that list may be reset."),
    boolean("topic.creation.enable", Text("true")).doc("Whether sources may create topics."),
    list(crate::allowed_paths::KEY, Text(""))
        .doc("The files and directories that configs from the REST API may name. Empty means the working directory, or any path if callers must authenticate."),
    int("worker.tasks.max", Text("1000"))
        .at_least(1)
        .doc("The most tasks that this worker runs. Any further ones fail."),
    boolean("auto.restart.enable", Text("true"))
        .doc("Whether the worker restarts failed connectors and tasks."),
    long("auto.restart.delay.ms", Text("1000")).at_least(1).doc("The first backoff before such a restart."),
    long("auto.restart.delay.max.ms", Text("60000"))
        .at_least(1)
        .doc("The longest backoff. The backoff starts over once a task has run for this long."),
];

/// The properties of standalone workers.
pub static STANDALONE: &[Definition] = &[string("offset.storage.file.filename", REQUIRED)
    .non_empty()
    .doc("The file of the sources' offsets, interchangeable with Kafka's.")];

/// The properties of distributed workers. `internal_topic` reads `offset.storage.*`.
pub static DISTRIBUTED: &[Definition] = &[
    string("group.id", REQUIRED).non_empty().doc("The name of the cluster. No consumer may use it."),
    string("exactly.once.source.support", Text("disabled"))
        .one_of_ignoring_case(&["DISABLED", "ENABLED", "PREPARING"])
        .doc("Whether sources use transactions: `disabled`, `preparing` or `enabled`."),
];

/// Properties that are read under a prefix.
const PREFIXES: [&str; 7] = [
    "key.converter.",
    "value.converter.",
    "header.converter.",
    "config.providers",
    "producer.",
    "consumer.",
    "admin.",
];

/// Whether a top-level property goes to the worker's own clients of this kind.
pub fn is_for_client(kind: ClientKind, name: &str) -> bool {
    const OF_THE_GROUP: [&str; 5] =
        ["group.id", "session.timeout.ms", "heartbeat.interval.ms", "transactional.id", "config.providers"];
    !OF_THE_GROUP.contains(&name) && property_names(kind).any(|known| known == name)
}

/// A warning for each property that neither the worker nor its clients read.
pub fn warnings(
    properties: &Properties,
    mode: Mode,
    is_read_elsewhere: &dyn Fn(&str) -> bool,
) -> Vec<String> {
    let unread = properties.keys().filter(|name| !is_read_elsewhere(name));
    unread.filter_map(|name| warning(name, mode)).collect()
}

fn warning(name: &str, mode: Mode) -> Option<String> {
    let no_effect = |why: &str| Some(format!("The configuration '{name}' has no effect: {why}."));
    let is_in = |table: &[Definition]| table.iter().any(|row| row.name == name);
    let is_of_cluster = is_in(DISTRIBUTED) || name.starts_with("offset.storage.");
    match mode {
        _ if name.starts_with("plugin.") || name.ends_with(".converter.plugin.version") => {
            return no_effect("all plugins are built in");
        }
        _ if is_in(COMMON) || PREFIXES.iter().any(|prefix| name.starts_with(prefix)) => return None,
        Mode::Standalone if is_in(STANDALONE) => return None,
        Mode::Distributed if is_in(STANDALONE) => return no_effect("it belongs to standalone workers"),
        Mode::Standalone if is_of_cluster => return no_effect("it belongs to distributed workers"),
        Mode::Distributed if is_of_cluster => return None,
        _ if is_for_client(ClientKind::Admin, name) => return None,
        _ => {}
    }
    let kinds =
        [ClientKind::Producer, ClientKind::Consumer].into_iter().filter(|kind| is_for_client(*kind, name));
    let prefixed: Vec<String> =
        kinds.map(|kind| format!("'{}{name}'", crate::clients::prefix(kind))).collect();
    if !prefixed.is_empty() {
        let prefixed = prefixed.join(" or ");
        return Some(format!(
            "The configuration '{name}' does not apply to connectors. Set {prefixed} for them."
        ));
    }
    if !name.contains('.') {
        // A secret over several lines turns into such names if a `\` is missing.
        return Some("A line of the worker's properties is not a setting: its name has no dot.".to_owned());
    }
    let known = [COMMON, STANDALONE, DISTRIBUTED].into_iter().flatten().map(|row| row.name);
    let meant = did_you_mean(&name.to_lowercase(), known.chain(property_names(ClientKind::Admin)));
    let hint = meant.map(|meant| format!(" Did you mean '{meant}'?")).unwrap_or_default();
    Some(format!("The configuration '{name}' was supplied but isn't a known config.{hint}"))
}
