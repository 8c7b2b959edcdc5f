//! The keys that the worker reads in every connector's config. Names, order, groups and labels are Kafka's.

use client::Properties;
use connect_api::Width::{Long, Medium, Short};
use connect_api::{
    ACCEPT_LOSSES, ConfigDef, ConfigError, ConfigValue, Key, Loss, Plugin, PluginKind, Plugins, Regex,
};
use settings::value::split_list;

use super::{connector_type, topic_creation};
use crate::ConnectorType;
use crate::pipeline::{self, converter_kind};
use crate::worker::Shared;

/// Each task has a thread, and its config is written to the config topic.
pub const TASKS_MAX: i64 = 10_000;
/// The most transforms, predicates or groups of topics in one config.
pub const ALIASES_MAX: usize = 200;
/// The keys that list aliases.
pub const ALIAS_LISTS: [&str; 3] = ["transforms", "predicates", "topic.creation.groups"];
const VERSION_DOC: &str = "Has no effect: one version of each plugin is built in.";

/// Puts a key at its place in a group.
pub fn placed(mut key: Key, group: &str, order: i32) -> Key {
    (key.group, key.order) = (Some(group.to_owned()), order);
    key
}

/// The keys of a source or a sink, without those that depend on its config.
pub fn of_connector(plugins: &Plugins, plugin: &Plugin) -> ConfigDef {
    let common = common_keys(plugins, plugin).into_iter().zip(1..).map(|(key, order)| {
        let group = match key.name.as_str() {
            "transforms" => "Transforms",
            "predicates" => "Predicates",
            _ => "Common",
        };
        placed(key, group, order)
    });
    let of_errors =
        error_keys().into_iter().zip(1..).map(|(key, order)| placed(key, "Error Handling", order));
    let own = if connector_type(plugin) == ConnectorType::Source { source_keys() } else { sink_keys() };
    // It follows the keys of the dead letter queue.
    let losses = placed(losses_key(), "Error Handling", 9);
    common.chain(of_errors).chain(own).chain([losses]).fold(ConfigDef::new(), ConfigDef::key)
}

/// The keys of one config: its converters default to the worker's, and its aliases bring keys of their own.
pub fn of_config(shared: &Shared, plugin: &Plugin, values: &Properties) -> ConfigDef {
    let mut keys = of_connector(&shared.plugins, plugin).keys().to_vec();
    for name in pipeline::CONVERTER_KEYS {
        let found = |values| pipeline::converter(&shared.settings, &shared.plugins, values, name).ok();
        let none = Properties::new();
        for key in &mut keys {
            if key.name == name {
                key.default = found(&none).map(|(plugin, _)| plugin.class.to_string());
            } else if key.name == format!("{name}.plugin.version") {
                key.default = found(values).map(|(plugin, _)| plugin.version.to_owned());
                key.recommended = key.default.iter().cloned().collect();
            }
        }
    }
    let mut definition = keys.into_iter().fold(ConfigDef::new(), ConfigDef::key);
    for list in ["transforms", "predicates"] {
        for alias in aliases(values, list) {
            definition = with_alias(definition, &shared.plugins, values, list, &alias);
        }
    }
    match connector_type(plugin) {
        ConnectorType::Source => topic_creation::with_groups(definition, values),
        ConnectorType::Sink => definition,
    }
}

pub fn aliases(values: &Properties, list: &str) -> Vec<String> {
    let mut aliases = values.get(list).map(|text| split_list(text)).unwrap_or_default();
    aliases.truncate(ALIASES_MAX);
    aliases
}

fn with_alias(
    definition: ConfigDef,
    plugins: &Plugins,
    values: &Properties,
    list: &str,
    alias: &str,
) -> ConfigDef {
    let (kind, group, noun) = match list {
        "transforms" => (PluginKind::Transformation, format!("Transforms: {alias}"), "Transformation"),
        _ => (PluginKind::Predicate, format!("Predicates: {alias}"), "Predicate"),
    };
    let plugin = pipeline::aliased(plugins, values, list, alias).ok().map(|(plugin, _)| plugin);
    let class = class_key("type", plugins, kind).high().doc("The class.");
    let mut keys = vec![
        class.display(format!("{noun} type for {alias}"), Long),
        version_key("plugin.version", plugin).high().display(format!("{noun} version for {alias}"), Long),
    ];
    keys.extend(plugin.iter().flat_map(|plugin| plugin.config_def().keys()).cloned());
    if plugin.is_some() && kind == PluginKind::Transformation {
        keys.push(
            Key::boolean("negate")
                .default(false)
                .doc("Applies the transform where the predicate does not match."),
        );
        let predicate = Key::string("predicate").optional().recommend(aliases(values, "predicates"));
        keys.push(predicate.doc("The alias of the predicate that selects the records for this transform."));
    }
    // Starting from the plugin's definition keeps its patterns and refusals.
    let own = plugin.map(|plugin| plugin.config_def().clone()).unwrap_or_default();
    let own =
        keys.into_iter().zip(0..).map(|(key, order)| placed(key, &group, order)).fold(own, ConfigDef::key);
    definition.embed(&format!("{list}.{alias}."), &own)
}

/// `rules` checks that the class exists.
fn class_key(name: &'static str, plugins: &Plugins, kind: PluginKind) -> Key {
    Key::class(name)
        .recommend(plugins.iter().filter(|plugin| plugin.kind() == kind).map(|plugin| &plugin.class))
}

fn version_key(name: &'static str, plugin: Option<&Plugin>) -> Key {
    let key = Key::string(name).optional().doc(VERSION_DOC);
    match plugin {
        Some(plugin) => key.default(plugin.version).recommend([plugin.version]),
        None => key,
    }
}

fn common_keys(plugins: &Plugins, plugin: &Plugin) -> Vec<Key> {
    let converter = |name, label: &str, part: &str| {
        let doc = format!("Turns {part} into Kafka's bytes and back. The default is the worker's converter.");
        class_key(name, plugins, converter_kind(name)).optional().low().doc(doc).display(label, Short)
    };
    let version = |name, label| version_key(name, None).low().display(label, Short);
    let aliases =
        |name, label| Key::list(name).default("").low().validator(check_aliases).display(label, Long);
    let mut reload =
        Key::string("config.action.reload").default("restart").one_of(&["none", "restart"]).low();
    reload = reload.doc("Has no effect: the values of the built-in config providers do not expire.");
    vec![
        Key::string("name")
            .high()
            .validator(check_name)
            .doc("The name of the connector.")
            .display("Connector name", Medium),
        Key::string("connector.class")
            .high()
            .doc("The class of the connector, or its alias.")
            .display("Connector class", Long),
        version_key("connector.plugin.version", Some(plugin)).display("Connector version", Medium),
        Key::int("tasks.max")
            .default(1)
            .at_least(1)
            .validator(check_tasks_max)
            .high()
            .doc("The most tasks.")
            .display("Tasks max", Short),
        Key::boolean("tasks.max.enforce")
            .default(true)
            .low()
            .doc("Fails a connector that makes more tasks than tasks.max.")
            .display("Enforce tasks max", Short),
        converter("key.converter", "Key converter class", "keys"),
        version("key.converter.plugin.version", "Key converter version"),
        converter("value.converter", "Value converter class", "values"),
        version("value.converter.plugin.version", "Value converter version"),
        converter("header.converter", "Header converter class", "headers"),
        version("header.converter.plugin.version", "Header converter version"),
        aliases("transforms", "Transforms").doc("The aliases of the transforms, in their order."),
        aliases("predicates", "Predicates").doc("The aliases of the predicates."),
        reload.display("Reload Action", Medium),
    ]
}

fn error_keys() -> Vec<Key> {
    vec![
        Key::long("errors.retry.timeout").default(0)
            .doc("How many milliseconds a converter or a transform is retried after a temporary error. -1 is for ever.")
            .display("Retry Timeout for Errors", Medium),
        Key::long("errors.retry.delay.max.ms").default(60_000).doc("The longest delay between two retries.")
            .display("Maximum Delay Between Retries for Errors", Medium),
        Key::string("errors.tolerance").default("none").one_of(&["none", "all"])
            .doc("With none a bad record fails the task. With all it is skipped.").display("Error Tolerance", Short),
        Key::boolean("errors.log.enable").default(false).doc("Logs each bad record.").display("Log Errors", Short),
        Key::boolean("errors.log.include.messages").default(false)
            .doc("Shows the key and the value of a bad record in the log and in the task's metrics.")
            .display("Log Error Details", Short),
    ]
}

fn losses_key() -> Key {
    Key::list(ACCEPT_LOSSES)
        .default("")
        .recommend(loss_names())
        .validator(check_losses)
        .low()
        .doc("The ways to lose or change data that do not stop the connector. Each refusal names its loss.")
        .display("Accepted losses", Long)
}

fn loss_names() -> impl Iterator<Item = &'static str> {
    Loss::ALL.iter().map(|(_, name, _)| *name)
}

fn check_losses(key: &str, value: Option<&ConfigValue>) -> Result<(), ConfigError> {
    let names = value.and_then(ConfigValue::as_list).unwrap_or_default();
    let is_unknown = |name: &&String| !name.is_empty() && !loss_names().any(|known| known == *name);
    let Some(unknown) = names.iter().find(is_unknown) else { return Ok(()) };
    let advice = match settings::did_you_mean(&unknown.to_lowercase(), loss_names()) {
        Some(meant) => format!("Did you mean {meant}?"),
        None => format!("The names are: {}.", Vec::from_iter(loss_names()).join(", ")),
    };
    Err(ConfigError::invalid(key, unknown, format_args!("No loss has this name. {advice}")))
}

fn source_keys() -> Vec<Key> {
    const ONCE: &str = "Exactly Once Support";
    let groups = Key::list("topic.creation.groups").default("").low().validator(check_aliases);
    let groups =
        groups.doc("The aliases of the groups of topics that the source creates with settings of their own.");
    let support = Key::string("exactly.once.support")
        .default("requested")
        .one_of_ignoring_case(&["REQUESTED", "REQUIRED"]);
    let support = support.recommend(["requested", "required"]);
    let support = support
        .doc("With required, the connector is refused unless it can deliver each record exactly once.");
    let boundary = Key::string("transaction.boundary").default("poll").one_of_ignoring_case(&[
        "POLL",
        "INTERVAL",
        "CONNECTOR",
    ]);
    let boundary = boundary.recommend(["poll", "interval", "connector"]);
    let boundary =
        boundary.doc("A transaction ends after each poll, after an interval, or where the connector says.");
    let interval = Key::long("transaction.boundary.interval.ms").optional().at_least(0).low();
    let interval = interval.doc(
        "The length of a transaction with the boundary interval. The default is offset.flush.interval.ms.",
    );
    let topic = Key::string("offsets.storage.topic").optional().non_empty().low();
    let topic = topic.doc("A topic for this connector's offsets. It is created if it is missing.");
    vec![
        placed(groups.display("Topic Creation Groups", Long), "Topic Creation", 1),
        placed(support.display("Exactly once support", Short), ONCE, 2),
        placed(boundary.display("Transaction Boundary", Short), ONCE, 3),
        placed(interval.display("Transaction boundary interval", Short), ONCE, 4),
        placed(topic.display("Offsets topic", Long), "offsets.topic", 1),
    ]
}

fn sink_keys() -> Vec<Key> {
    const ERRORS: &str = "Error Handling";
    let topics = Key::list("topics").default("").items(&[], true).high().doc("The topics to read.");
    let regex = Key::string("topics.regex").default("").validator(Regex::validator).high();
    let regex = regex.doc("Reads the topics whose whole names match this Java regular expression.");
    let name =
        Key::string("errors.deadletterqueue.topic.name").default("").doc("The topic that gets bad records.");
    let copies = Key::short("errors.deadletterqueue.topic.replication.factor").default(3);
    let copies =
        copies.doc("The replication factor with which the topic of the dead letter queue (DLQ) is created.");
    let headers = Key::boolean("errors.deadletterqueue.context.headers.enable").default(false);
    let headers =
        headers.doc("Adds the record's origin and its error to each record in the DLQ, as headers.");
    vec![
        placed(topics.display("Topics", Long), "Common", 4),
        placed(regex.display("Topics regex", Long), "Common", 4),
        placed(name.display("Dead Letter Queue Topic Name", Medium), ERRORS, 6),
        placed(copies.display("Dead Letter Queue Topic Replication Factor", Medium), ERRORS, 7),
        placed(headers.display("Enable Error Context Headers", Medium), ERRORS, 8),
    ]
}

fn check_name(key: &str, value: Option<&ConfigValue>) -> Result<(), ConfigError> {
    let Some(name) = value.and_then(ConfigValue::as_str) else { return Ok(()) };
    let controls: Vec<String> =
        name.chars().filter(|one| one.is_control()).map(|one| (one as u32).to_string()).collect();
    let why = match controls.join(", ") {
        _ if name.is_empty() => "String may not be empty".to_owned(),
        found if found.is_empty() => return Ok(()),
        found => {
            format!("String may not contain control sequences but had the following ASCII chars: {found}")
        }
    };
    Err(ConfigError::invalid(key, name, why))
}

fn check_tasks_max(key: &str, value: Option<&ConfigValue>) -> Result<(), ConfigError> {
    match value.and_then(ConfigValue::as_i64).filter(|count| *count > TASKS_MAX) {
        Some(count) => {
            Err(ConfigError::invalid(key, count, format_args!("Value must be no more than {TASKS_MAX}")))
        }
        None => Ok(()),
    }
}

fn check_aliases(key: &str, value: Option<&ConfigValue>) -> Result<(), ConfigError> {
    let aliases = value.and_then(ConfigValue::as_list).unwrap_or_default();
    if aliases.len() > ALIASES_MAX {
        return Err(ConfigError::about(
            key,
            format!("The configuration {key} has more than {ALIASES_MAX} aliases."),
        ));
    }
    match (0..aliases.len()).any(|at| aliases[..at].contains(&aliases[at])) {
        true => Err(ConfigError::invalid(
            key,
            format_args!("[{}]", aliases.join(", ")),
            "Duplicate alias provided.",
        )),
        false => Ok(()),
    }
}

#[test]
fn the_connect_reference_has_the_keys_of_every_connector() {
    use crate::testing::{assert_reference, reference_row};

    let mut plugins = Plugins::default();
    connect_converters::register(&mut plugins);
    // The plugin gives only the default of `connector.plugin.version`, which differs from one connector to the next.
    let mut common = common_keys(&plugins, plugins.iter().next().unwrap());
    common.retain(|key| key.doc != VERSION_DOC);
    common.push(version_key("*.plugin.version", None));
    common.extend(error_keys());
    common.push(losses_key());
    for (subject, keys) in [("connector", common), ("sink", sink_keys()), ("source", source_keys())] {
        let row = |key: &Key| reference_row(&key.name, key.default.as_deref(), key.required, &key.doc);
        assert_reference(&format!("Key of every {subject}"), &keys.iter().map(row).collect::<Vec<_>>());
    }
}

#[test]
fn the_connect_reference_has_every_loss() {
    let rows =
        Vec::from_iter(Loss::ALL.iter().map(|(_, name, about)| [format!("`{name}`"), (*about).to_owned()]));
    testkit::manual::assert_table("reference/connect-worker.md", ["Loss", "What you accept"], &rows);
}
