//! Validates a whole connector config. Entries come in Kafka's order: keys without a definition, the worker's keys, the
//! connector's, the overrides of clients, and the settings of converters.

use std::sync::Arc;
use std::time::Duration;

use client::{ClientKind, ConsumerConfig, ProducerConfig, Properties, check_properties};
use connect_api::{CheckedKey, Config, ConfigDef, ConfigError, ConfigType, Key, Role};
use serde_json::Value;
use tokio::task::coop::consume_budget;
use tokio::task::yield_now;

use super::infos::key_info;
use super::keys::{ALIAS_LISTS, aliases};
use super::limits::{self, SECRETS_MAX};
use super::{ConfigInfos, Unchecked, masking, masks, rules};
use crate::pipeline::{self, CONVERTER_KEYS};
use crate::worker::Shared;
use crate::{Error, clients};

/// A user waits for the test, whatever timeouts the connector has.
const CONNECTION_TEST_TIMEOUT: Duration = Duration::from_secs(15);

/// Yields between its steps, so that it ends soon when its caller has gone.
pub async fn validate(
    shared: &Arc<Shared>,
    raw: &Properties,
    tests_connection: bool,
) -> Result<ConfigInfos, Error> {
    limits::check_config_size(raw)?;
    let resolved = shared.settings.providers.resolve(raw)?;
    limits::check_config_size(&resolved.values)?;
    let config = Unchecked::new(shared, raw, resolved)?;
    if config.secrets.count() > SECRETS_MAX {
        return Err(limits::too_large(format_args!("more than {SECRETS_MAX} secrets")));
    }
    let class = raw.get("connector.class").cloned().unwrap_or_default();
    let rules::Findings { refusals, risks, notes } = rules::findings(&config);
    let mut infos =
        ConfigInfos { class, entries: Vec::new(), warnings: [risks, notes].concat(), connection: None };
    yield_now().await;
    infos.add(&config.definition, &config.values);
    infos.add(config.plugin.config_def(), &config.values);
    rules::errors(&config).into_iter().chain(refusals).for_each(|error| infos.refuse(&config, error));
    yield_now().await;
    if let Ok(own) = config.plugin.config_def().parse(&config.values) {
        let errors = connector_errors(&config, &own).await;
        if errors.is_empty() {
            let warnings = connector_warnings(&config, &own).await;
            infos.warnings.extend(warnings.iter().map(|warning| config.secrets.scrub(warning)));
            if tests_connection {
                infos.connection = test_connection(&config, &own).await;
            }
        }
        errors.into_iter().for_each(|error| infos.refuse(&config, error));
    }
    config.client_kinds().into_iter().for_each(|kind| infos.add_overrides(&config, kind));
    CONVERTER_KEYS.into_iter().for_each(|key| infos.add_converter(&config, key));
    if infos.error_count() == 0 {
        creation_errors(&config).await.into_iter().for_each(|error| infos.refuse(&config, error));
    }
    if infos.error_count() == 0
        && let Some(error) = masks::unmatched_name(&config).await
    {
        infos.refuse(&config, error);
    }
    infos.finish(&config).await;
    Ok(infos)
}

fn plain(name: &str, value: Option<&String>) -> CheckedKey {
    let (name, value) = (name.to_owned(), value.cloned());
    CheckedKey { name, value, recommended: Vec::new(), errors: Vec::new(), visible: true }
}

/// Redpanda Console takes the name of a key from its definition. Without one, it would store the value under an empty name.
fn override_info(name: &str) -> Value {
    let mut key = Key::string("").optional().low().doc("A setting of one of the connector's Kafka clients.");
    (key.name, key.display_name) = (name.to_owned(), name.to_owned());
    key_info(&key)
}

impl ConfigInfos {
    /// A key that is there already keeps its place and its errors.
    fn add(&mut self, definition: &ConfigDef, values: &Properties) {
        for mut key in definition.validate(values) {
            let info = definition.get(&key.name).map_or(Value::Null, key_info);
            match self.entries.iter_mut().find(|(_, known)| known.name == key.name) {
                Some(entry) => {
                    entry.1.errors.retain(|error| !key.errors.contains(error));
                    key.errors.append(&mut entry.1.errors);
                    *entry = (info, key);
                }
                None => self.entries.push((info, key)),
            }
        }
    }

    /// Refuses a key that was left out of the validation.
    pub fn refuse_left_out(&mut self, error: ConfigError) {
        let key = CheckedKey { errors: vec![error.message], ..plain(&error.name.unwrap_or_default(), None) };
        match self.entries.iter_mut().find(|(_, known)| known.name == key.name) {
            Some((_, known)) => known.errors = key.errors,
            None => self.entries.insert(0, (Value::Null, key)),
        }
    }

    /// An error that names no key goes to `connector.class`.
    fn refuse(&mut self, config: &Unchecked, error: ConfigError) {
        let name = error.name.as_deref().unwrap_or("connector.class");
        let at = self.entries.iter().position(|(_, key)| key.name == name).unwrap_or_else(|| {
            self.entries.insert(0, (Value::Null, plain(name, config.values.get(name))));
            0
        });
        self.entries[at].1.errors.push(error.message);
    }

    fn add_overrides(&mut self, config: &Unchecked, kind: ClientKind) {
        let (settings, errors_before) = (&config.shared.settings, self.error_count());
        let overrides = clients::overrides(&config.values, kind);
        for (name, value) in &overrides {
            let mut key = plain(&format!("{}override.{name}", clients::prefix(kind)), Some(value));
            let mut alone = Properties::from([("security.protocol".to_owned(), "SASL_SSL".to_owned())]);
            alone.insert(name.clone(), value.clone());
            let invalid = || clients::check(kind, alone).err().map(|error| error.to_string());
            key.errors.extend(settings.override_policy.refusal(name).or_else(invalid));
            self.entries.push((override_info(&key.name), key));
        }
        if !overrides.is_empty()
            && self.error_count() == errors_before
            && let Err(error) = check_together(config, kind)
            && let Some((_, last)) = self.entries.last_mut()
        {
            last.errors.push(error.to_string());
        }
    }

    fn add_converter(&mut self, config: &Unchecked, key: &str) {
        let shared = &config.shared;
        if config.values.contains_key(key)
            && let Ok((plugin, own)) =
                pipeline::converter(&shared.settings, &shared.plugins, &config.values, key)
        {
            let prefixed = own.into_iter().map(|(name, value)| (format!("{key}.{name}"), value)).collect();
            self.add(&ConfigDef::new().embed(&format!("{key}."), plugin.config_def()), &prefixed);
        }
    }

    /// Shows classes by their full names, and takes the secrets out.
    async fn finish(&mut self, config: &Unchecked) {
        let plugins = &config.shared.plugins;
        let shown = masking::masked(plugins, &config.raw, &config.raw);
        let has_secret_aliases =
            ALIAS_LISTS.iter().any(|list| config.raw.get(*list) != config.values.get(*list));
        for (definition, key) in &mut self.entries {
            if let Some(raw) = shown.get(&key.name).filter(|raw| config.values.get(&key.name) != Some(raw)) {
                key.value = Some(raw.clone());
            } else if definition["type"] == ConfigType::Class.name()
                && let Some(class) = key.value.as_deref().and_then(|name| plugins.resolve(name))
            {
                key.value = Some(class.to_owned());
            }
            let mut texts = Vec::from_iter(&mut key.errors);
            if has_secret_aliases {
                let members = definition.as_object_mut().into_iter().flat_map(|members| members.values_mut());
                texts.extend(
                    members.filter_map(|one| if let Value::String(text) = one { Some(text) } else { None }),
                );
                texts.extend(&mut key.recommended);
            }
            if has_secret_aliases || masking::salt(&key.name).is_some() {
                texts.push(&mut key.name);
            }
            texts.into_iter().for_each(|text| *text = config.secrets.scrub(text));
            consume_budget().await;
        }
    }
}

/// Checks the overrides together with the worker's settings of the same client.
fn check_together(config: &Unchecked, kind: ClientKind) -> Result<(), Error> {
    let properties = clients::of_connector(&config.shared.settings, &config.values, kind, "")?;
    match kind {
        ClientKind::Producer => {
            ProducerConfig::from_properties(&clients::with_producer_defaults(properties))?;
        }
        ClientKind::Consumer => drop(ConsumerConfig::from_properties(&properties)?),
        _ => drop(check_properties(&[kind], &properties)?),
    }
    Ok(())
}

/// Asks the connector's own code.
async fn connector_errors(config: &Unchecked, own: &Config) -> Vec<ConfigError> {
    if let Some(sink) = config.plugin.sink() {
        return sink.validate(own).await;
    }
    let Some(source) = config.plugin.source() else { return Vec::new() };
    let mut errors = source.validate(own).await;
    if config.text("exactly.once.support").eq_ignore_ascii_case("required") {
        let text = match source.supports_exactly_once(own) {
            Some(true) => None,
            Some(false) => {
                Some("The connector does not support exactly-once semantics with the provided configuration.")
            }
            None => Some(
                "The connector does not implement the API required for preflight validation of exactly-once source support. Set exactly.once.support to \"requested\" to create it without this check.",
            ),
        };
        errors.extend(text.map(|text| ConfigError::about("exactly.once.support", text)));
    }
    if config.text("transaction.boundary").eq_ignore_ascii_case("connector")
        && !source.can_define_transactions(own)
    {
        let text = "The connector does not support connector-defined transaction boundaries with the given configuration. Please reconfigure it to use a different transaction boundary definition.";
        errors.push(ConfigError::about("transaction.boundary", text));
    }
    errors
}

async fn connector_warnings(config: &Unchecked, own: &Config) -> Vec<String> {
    match (config.plugin.source(), config.plugin.sink()) {
        (Some(source), _) => source.validation_warnings(own).await,
        (_, Some(sink)) => sink.validation_warnings(own).await,
        _ => Vec::new(),
    }
}

async fn test_connection(config: &Unchecked, own: &Config) -> Option<Result<String, String>> {
    let test = match (config.plugin.source(), config.plugin.sink()) {
        (Some(source), _) => source.test_connection(own),
        (_, sink) => sink?.test_connection(own),
    };
    Some(match tokio::time::timeout(CONNECTION_TEST_TIMEOUT, test).await {
        Ok(Ok(text)) => Ok(config.secrets.scrub(&text?)),
        Ok(Err(error)) => Err(config.secrets.scrub(error.message())),
        Err(_) => Err(format!(
            "The server has not responded within {} seconds. Check its address, and the firewalls between it and the worker.",
            CONNECTION_TEST_TIMEOUT.as_secs()
        )),
    })
}

/// Makes the connector's converters, transforms and predicates, which check their keys against each other.
async fn creation_errors(config: &Unchecked) -> Vec<ConfigError> {
    let (settings, plugins, values) = (&config.shared.settings, &*config.shared.plugins, &config.values);
    let mut outcomes = Vec::new();
    for key in CONVERTER_KEYS.into_iter().filter(|key| values.contains_key(*key)) {
        let made = pipeline::converter(settings, plugins, values, key).and_then(|(plugin, own)| match key {
            "key.converter" => plugin.new_converter(&own, Role::Key).map(drop),
            "value.converter" => plugin.new_converter(&own, Role::Value).map(drop),
            _ => plugin.new_header_converter(&own).map(drop),
        });
        outcomes.push((key.to_owned(), made));
    }
    for list in ["transforms", "predicates"] {
        for alias in aliases(values, list) {
            let made =
                pipeline::aliased(plugins, values, list, &alias).and_then(|(plugin, own)| match list {
                    "transforms" => plugin.new_transform(&own).map(drop),
                    _ => plugin.new_predicate(&own).map(drop),
                });
            outcomes.push((format!("{list}.{alias}.type"), made));
            yield_now().await;
        }
    }
    outcomes
        .into_iter()
        .filter_map(|(key, made)| Some(ConfigError::about(&key, made.err()?.message())))
        .collect()
}
