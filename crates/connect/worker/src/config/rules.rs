//! The rules of the worker's keys that involve more than one value, and the warnings for keys without effect.

use client::{ClientKind, check_properties};
use connect_api::{AcceptedLosses, ConfigError, Loss, PluginKind, Regex, UnknownKey};
use settings::suggestion::is_typo;
use settings::value::split_list;

use super::keys::{TASKS_MAX, aliases};
use super::{Unchecked, connector_type, masking, topic_creation};
use crate::pipeline::{self, CONVERTER_KEYS, converter_kind};
use crate::{ConnectorType, ExactlyOnce, clients};

const TASK_CONFIGS_BYTES_MAX: usize = 64 << 20;
const FILTER_CLASS: &str = "org.apache.kafka.connect.transforms.Filter";
const GROUP_KEY: &str = "consumer.override.group.id";
const DEAD_LETTER_KEY: &str = "errors.deadletterqueue.topic.name";

impl Unchecked {
    /// The value without blanks around it, or the empty text.
    pub(super) fn text(&self, name: &str) -> &str {
        self.values.get(name).map_or("", |value| value.trim())
    }

    pub(super) fn is_source(&self) -> bool {
        connector_type(&self.plugin) == ConnectorType::Source
    }

    /// The kinds of client that the connector's tasks and offsets need.
    pub(super) fn client_kinds(&self) -> Vec<ClientKind> {
        let mut kinds = vec![ClientKind::Producer, ClientKind::Admin, ClientKind::Consumer];
        kinds.retain(|kind| {
            *kind != ClientKind::Producer || self.is_source() || !self.text(DEAD_LETTER_KEY).is_empty()
        });
        kinds
    }
}

pub fn group_id(config: &Unchecked) -> String {
    let set = config.values.get(GROUP_KEY).or(config.shared.settings.properties.get("consumer.group.id"));
    set.cloned().unwrap_or_else(|| format!("connect-{}", config.text("name")))
}

/// Each error names its key.
pub fn errors(config: &Unchecked) -> Vec<ConfigError> {
    let mut errors = unknown_classes(config);
    errors.extend(
        aliases(&config.values, "transforms").iter().filter_map(|alias| predicate_error(config, alias)),
    );
    // Keys such as `condition` show that the user wants to keep some records.
    for filter in filters_without_predicate(config).into_iter().filter(|filter| filter.has_unknown_keys) {
        errors.push(ConfigError::about(&filter.type_key, filter.text));
    }
    for (name, value) in &config.values {
        let text = if name.ends_with(".config.providers") {
            format!(
                "The configuration {name} is not allowed: only the worker's config.providers resolve variables."
            )
        } else if masking::has_masked_salt(name) {
            format!(
                "The key {name} has the placeholder for a salt, and no such salt is stored. Send the salt itself."
            )
        } else if masking::is_mask(value) {
            format!(
                "The configuration {name} has the value {value}, which is the placeholder for a secret. Send the secret itself. A stored one is only kept while the class and all addresses stay the same."
            )
        } else {
            continue;
        };
        errors.push(ConfigError::about(name, text));
    }
    errors.extend(size_error(config));
    if !config.is_source() {
        errors.extend(topic_errors(config));
        errors.extend(group_error(config));
    } else if config.text("exactly.once.support").eq_ignore_ascii_case("required")
        && config.shared.settings.exactly_once != ExactlyOnce::Enabled
    {
        let text = "This worker does not have exactly-once source support enabled.";
        errors.push(ConfigError::about("exactly.once.support", text));
    }
    errors
}

/// Each task gets a copy of the config, in memory and in the config topic.
fn size_error(config: &Unchecked) -> Option<ConfigError> {
    let bytes: usize = config.values.iter().map(|(name, value)| name.len() + value.len()).sum();
    let tasks: usize = config.text("tasks.max").parse().ok()?;
    (tasks <= TASKS_MAX as usize && tasks * bytes > TASK_CONFIGS_BYTES_MAX).then(|| {
        ConfigError::invalid("tasks.max", tasks, "The configs of so many tasks would be larger than 64 MiB.")
    })
}

fn unknown_classes(config: &Unchecked) -> Vec<ConfigError> {
    let plugins = &config.shared.plugins;
    let mut keys: Vec<_> = CONVERTER_KEYS.map(|key| (key.to_owned(), converter_kind(key))).into();
    for (list, kind) in [("transforms", PluginKind::Transformation), ("predicates", PluginKind::Predicate)] {
        keys.extend(
            aliases(&config.values, list).into_iter().map(|alias| (format!("{list}.{alias}.type"), kind)),
        );
    }
    keys.retain(|(key, kind)| {
        config.values.contains_key(key) && plugins.find(*kind, config.text(key)).is_err()
    });
    let error = |(key, kind): (String, PluginKind)| {
        let class = config.text(&key);
        let advice = plugins.advice(&[kind], class);
        ConfigError::invalid(&key, class, format_args!("Class {class} could not be found. {advice}"))
    };
    keys.into_iter().map(error).collect()
}

fn predicate_error(config: &Unchecked, alias: &str) -> Option<ConfigError> {
    let key = |name| format!("transforms.{alias}.{name}");
    let (predicate, negate) = (key("predicate"), key("negate"));
    match config.values.get(&predicate).map(|name| name.trim()) {
        None if config.text(&negate).eq_ignore_ascii_case("true") => Some(ConfigError::about(
            &key("type"),
            format!(
                "Config '{negate}' was provided but there is no config '{predicate}' defining a predicate to be negated."
            ),
        )),
        Some(name) if !aliases(&config.values, "predicates").iter().any(|known| known == name) => {
            Some(ConfigError::invalid(&predicate, name, "The list 'predicates' does not have this alias."))
        }
        _ => None,
    }
}

struct UnconditionalFilter {
    type_key: String,
    has_unknown_keys: bool,
    text: String,
}

fn filters_without_predicate(config: &Unchecked) -> Vec<UnconditionalFilter> {
    let mut filters = Vec::new();
    for alias in aliases(&config.values, "transforms") {
        let predicate = format!("transforms.{alias}.predicate");
        if let Ok((plugin, own)) =
            pipeline::aliased(&config.shared.plugins, &config.values, "transforms", &alias)
            && &*plugin.class == FILTER_CLASS
            && !config.values.contains_key(&predicate)
        {
            filters.push(UnconditionalFilter {
                type_key: format!("transforms.{alias}.type"),
                has_unknown_keys: !own.is_empty(),
                text: format!("Without {predicate}, Kafka's Filter drops all records. It has no keys of its own, such as a condition."),
            });
        }
    }
    filters
}

fn topic_errors(config: &Unchecked) -> Vec<ConfigError> {
    let (topics, regex) = (split_list(config.text("topics")), config.text("topics.regex"));
    let both =
        |text: &str| vec![ConfigError::about("topics", text), ConfigError::about("topics.regex", text)];
    let mut errors = match (topics.is_empty(), regex.is_empty()) {
        (false, false) => both("topics and topics.regex are mutually exclusive options, but both are set."),
        (true, true) => both("Must configure one of topics or topics.regex"),
        _ => Vec::new(),
    };
    let dead = config.text(DEAD_LETTER_KEY);
    if !dead.is_empty() && topics.iter().any(|topic| topic == dead) {
        let topics = topics.join(", ");
        errors.push(ConfigError::about("topics", format!(
            "The DLQ topic '{dead}' may not be included in the list of topics ('topics=[{topics}]') consumed by the connector"
        )));
    }
    if !dead.is_empty() && Regex::new(regex).and_then(|regex| regex.matches(dead)).unwrap_or(false) {
        errors.push(ConfigError::about("topics.regex", format!(
            "The DLQ topic '{dead}' may not be matched by the regex for the topics ('topics.regex={regex}') consumed by the connector"
        )));
    }
    errors
}

fn group_error(config: &Unchecked) -> Option<ConfigError> {
    let group = config.shared.settings.group_id.as_ref().filter(|group| **group == group_id(config))?;
    let conflict = format!("conflicts with Connect worker group {group}");
    Some(match config.values.contains_key(GROUP_KEY) {
        true => ConfigError::about(GROUP_KEY, format!("Consumer group {group} {conflict}")),
        false => ConfigError::about(
            "name",
            format!("Consumer group for sink connector named {} {conflict}", config.text("name")),
        ),
    })
}

pub struct Findings {
    /// The losses that the config does not accept. They fail the validation, the connector and its tasks.
    pub refusals: Vec<ConfigError>,
    /// They put data at risk, so the status has them, beside the validation and the log.
    pub risks: Vec<String>,
    pub notes: Vec<String>,
}

pub fn findings(config: &Unchecked) -> Findings {
    // The connector runs with another value than the intended one.
    let mut risks = config.variable_warnings.clone();
    risks.extend(mirror_warnings(config));
    let mut notes = Vec::new();
    let mut known = config.definition.clone().embed("", config.plugin.config_def());
    for key in CONVERTER_KEYS.into_iter().filter(|key| config.values.contains_key(*key)) {
        if let Ok(plugin) = config.shared.plugins.find(converter_kind(key), config.text(key)) {
            known = known.embed(&format!("{key}."), plugin.config_def());
        }
    }
    for kind in config.client_kinds() {
        let prefix = format!("{}override.*", clients::prefix(kind));
        let mut overrides = clients::overrides(&config.values, kind);
        let mut found = client::remove_librdkafka_names(&mut overrides);
        found.extend(check_properties(&[kind], &overrides).unwrap_or_default());
        notes.extend(found.into_iter().map(|warning| format!("{prefix}: {warning}")));
        known = known.pattern(prefix, "");
    }
    let has_rules = !topic_creation::group_names(&config.values).is_empty();
    let reason =
        |name: &str| Some(format!("The key {name:?} has no effect: {}.", why_idle(config, name, has_rules)?));
    notes.extend(config.values.keys().filter_map(|name| reason(name)));
    notes.extend(known.old_name_warnings(&config.values));
    let unknown = known.unknown(&config.values);
    let mut risky = known.risky_keys(&config.values);
    risky.retain(|key| reason(&key.name).is_none() && !selects_nothing(config, key, &unknown));
    notes.extend(
        unknown
            .iter()
            .filter(|key| reason(&key.name).is_none() && !risky.contains(key))
            .map(ToString::to_string),
    );
    let scrub = |texts: Vec<String>| texts.iter().map(|text| config.secrets.scrub(text)).collect();
    Findings { refusals: refusals(config, &risky), risks: scrub(risks), notes: scrub(notes) }
}

fn refusals(config: &Unchecked, risky: &[UnknownKey]) -> Vec<ConfigError> {
    let accepted = AcceptedLosses::of(&config.values);
    let mut refusals = Vec::new();
    let mut check = |name: &str, loss, what: String, keep: &str| {
        if let Err(error) = accepted.check(loss, what, keep) {
            refusals.push(ConfigError::about(name, config.secrets.scrub(error.message())));
        }
    };
    for key in risky {
        let what = format!("{key} Its name shows that it should withhold or protect data");
        check(&key.name, Loss::UnmatchedMask, what, "correct or remove the key");
    }
    // `errors` refuses the other filters.
    for filter in filters_without_predicate(config).into_iter().filter(|filter| !filter.has_unknown_keys) {
        let what = filter.text.trim_end_matches('.').to_owned();
        check(&filter.type_key, Loss::MissingRows, what, "give it a predicate");
    }
    refusals
}

/// Copied configs often have the table filter of another connector. It exposes nothing in a sink, or where a known key
/// already lists the tables.
fn selects_nothing(config: &Unchecked, key: &UnknownKey, unknown: &[UnknownKey]) -> bool {
    let name = &key.name;
    if name.starts_with("topic.creation.") {
        return true;
    }
    let is_of_tables =
        ["database.", "schema.", "table.", "collection."].iter().any(|start| name.starts_with(start));
    if !is_of_tables || key.suggestion.as_ref().is_some_and(|meant| is_typo(name, meant)) {
        return false;
    }
    let is_in_effect =
        |list: &str| !config.text(list).is_empty() && unknown.iter().all(|key| key.name != list);
    let lists_tables = ["table.include.list", "table.whitelist", "query"].into_iter().any(is_in_effect);
    !config.is_source() || lists_tables && (name.contains("include") || name.contains("whitelist"))
}

/// MirrorMaker cannot warn of this itself, because a connector does not see the worker's converters.
fn mirror_warnings(config: &Unchecked) -> Vec<String> {
    if config.plugin.simple_name() != "MirrorSourceConnector" {
        return Vec::new();
    }
    let shared = &config.shared;
    let warning = |key: &str| {
        let (plugin, _) = pipeline::converter(&shared.settings, &shared.plugins, &config.values, key).ok()?;
        let name = plugin.simple_name();
        (name != "ByteArrayConverter").then(|| {
            format!("The worker's {key}, {name}, alters the copied bytes. Set {key}=ByteArrayConverter.")
        })
    };
    CONVERTER_KEYS.into_iter().filter(|key| !config.values.contains_key(*key)).filter_map(warning).collect()
}

/// Why a key that the worker knows takes no effect in this config. `has_rules` is about new topics.
fn why_idle(config: &Unchecked, name: &str, has_rules: bool) -> Option<String> {
    let settings = &config.shared.settings;
    let is_default =
        config.definition.get(name).and_then(|key| key.default.as_deref()) == Some(config.text(name));
    let converter = CONVERTER_KEYS
        .into_iter()
        .find(|key| name.strip_prefix(key).is_some_and(|rest| rest.starts_with('.')));
    let why = match name {
        _ if is_default => return None,
        _ if name.ends_with(".plugin.version") => "one version of each plugin is built in",
        _ if name.starts_with("config.providers") => "only the worker's config.providers resolve variables",
        _ if converter.is_some_and(|key| !config.values.contains_key(key)) => {
            return converter.map(|key| {
                format!("the connector does not set {key}, so the worker's converter and its settings apply")
            });
        }
        "consumer.override.enable.auto.commit" if config.text(name).eq_ignore_ascii_case("true") => {
            "the worker commits only what the sink has stored"
        }
        "producer.override.transactional.id" => "the worker chooses transactional ids",
        _ if !config.is_source() => return None,
        _ if name.starts_with("errors.deadletterqueue.") => "only sinks have a dead letter queue",
        _ if name.starts_with("topic.creation.") && has_rules && !settings.creates_topics => {
            "the worker has topic.creation.enable=false"
        }
        "topic.creation.default.include" | "topic.creation.default.exclude" => {
            "the default group takes every topic"
        }
        _ if name.starts_with("transaction.boundary")
            && settings.exactly_once != ExactlyOnce::Enabled
            && !settings.prefers_transactions =>
        {
            "the worker does not have exactly.once.source.support=enabled"
        }
        "transaction.boundary.interval.ms"
            if !config.text("transaction.boundary").eq_ignore_ascii_case("interval") =>
        {
            "transaction.boundary is not interval"
        }
        _ => return None,
    };
    Some(why.to_owned())
}
