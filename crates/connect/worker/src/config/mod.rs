//! A connector's config as the worker reads it: the keys that all connectors have, their validation, and their secrets.

mod infos;
mod keys;
mod limits;
mod masking;
mod masks;
mod rules;
mod topic_creation;
mod validation;

use std::collections::BTreeSet;
use std::sync::Arc;

use client::{ClientKind, Properties};
use connect_api::{AcceptedLosses, Config, ConfigDef, Plugin, Result};
use settings::secrets::HIDDEN;

pub use infos::{ConfigInfos, plugin_keys};
pub use limits::check_config_size;
pub use masking::{masked, unmasked, unmasked_name, without_secrets};
pub use topic_creation::TopicCreation;
pub use validation::validate;

use crate::secrets::{Resolved, Secrets, pieces};
use crate::worker::Shared;
use crate::{ConnectorType, Error, clients};

/// A shorter value, such as `3`, may stand in a task's config without being a copy of its variable.
const DISTINCT_BYTES_MIN: usize = 12;

/// A config whose variables are resolved and whose class is known. It may be invalid.
struct Unchecked {
    shared: Arc<Shared>,
    plugin: Plugin,
    raw: Properties,
    values: Properties,
    /// The worker's keys, with those of the config's transforms, predicates and groups of topics.
    definition: ConfigDef,
    /// The values of variables that are passwords, or are too long to occur in a task's config by chance.
    variables: Secrets,
    /// The values of all variables, and all passwords.
    secrets: Secrets,
    variable_warnings: Vec<String>,
}

/// A config whose common keys are valid.
pub struct ConnectorConfig {
    pub shared: Arc<Shared>,
    pub name: String,
    pub plugin: Plugin,
    /// The values of the worker's keys.
    pub common: Config,
    pub secrets: Secrets,
    source: Unchecked,
}

pub fn connector_type(plugin: &Plugin) -> ConnectorType {
    if plugin.source().is_some() { ConnectorType::Source } else { ConnectorType::Sink }
}

impl Unchecked {
    fn new(shared: &Arc<Shared>, raw: &Properties, resolved: Resolved) -> Result<Unchecked, Error> {
        let Some(class) = resolved.values.get("connector.class") else {
            let name = raw.get("name").map(|name| format!("name={name}")).unwrap_or_default();
            return Err(Error::Invalid(format!("Connector config {{{name}}} contains no connector type")));
        };
        let plugin =
            shared.plugins.connector(class).map_err(|error| resolved.secrets.scrub_error(error.into()))?;
        let mut secrets = resolved.secrets.clone();
        secrets.extend(&shared.settings.secrets);
        let mut of_secret_keys = BTreeSet::new();
        for (name, value) in &resolved.values {
            if masking::is_secret(&shared.plugins, &resolved.values, name, value) {
                of_secret_keys.extend(pieces(&raw[name]).map(|(piece, _)| piece));
                masking::parts(name, value).for_each(|part| secrets.add(part, HIDDEN));
            } else if raw.get(name) != Some(value) && value.contains(',') {
                // An error may quote one item of a list.
                value.split(',').for_each(|item| secrets.add(item, HIDDEN));
            }
            if let Some((quoted, masked)) = masking::quoted_salt(name) {
                secrets.add(&quoted, &masked);
            }
        }
        let mut variables = resolved.secrets;
        if secrets.count() > 0 {
            let visible = Arc::new(masking::visible_words(&shared.plugins, raw));
            secrets.set_visible(Arc::clone(&visible));
            variables.set_visible(visible);
        }
        variables
            .retain(|value, variable| value.len() >= DISTINCT_BYTES_MIN || of_secret_keys.contains(variable));
        Ok(Unchecked {
            definition: keys::of_config(shared, plugin, &resolved.values),
            shared: Arc::clone(shared),
            plugin: plugin.clone(),
            raw: raw.clone(),
            values: resolved.values,
            variables,
            secrets,
            variable_warnings: resolved.warnings,
        })
    }
}

impl ConnectorConfig {
    /// Resolves the variables, and checks what the worker itself reads. Reads files, so it may block.
    pub fn load(shared: &Arc<Shared>, name: &str, raw: &Properties) -> Result<ConnectorConfig, Error> {
        let mut raw = raw.clone();
        raw.entry("name".to_owned()).or_insert_with(|| name.to_owned());
        let source = Unchecked::new(shared, &raw, shared.settings.providers.resolve(&raw)?)?;
        let refused = |text: &str| Error::Invalid(source.secrets.scrub(text));
        let common = source.definition.parse(&source.values).map_err(|error| refused(&error.message))?;
        if let Some(error) = rules::errors(&source).first() {
            return Err(refused(&error.message));
        }
        let (plugin, secrets) = (source.plugin.clone(), source.secrets.clone());
        Ok(ConnectorConfig {
            shared: Arc::clone(shared),
            name: name.to_owned(),
            plugin,
            common,
            secrets,
            source,
        })
    }

    pub fn connector_type(&self) -> ConnectorType {
        connector_type(&self.plugin)
    }

    /// All keys, with the values of their variables.
    pub fn values(&self) -> &Properties {
        &self.source.values
    }

    /// The values of the connector's own keys.
    pub fn of_plugin(&self) -> Result<Config> {
        Ok(self.plugin.config_def().parse(self.values())?)
    }

    pub fn accepted_losses(&self) -> AcceptedLosses {
        AcceptedLosses::of(self.values())
    }

    /// What is valid in the config, but probably not what the user wants. Fails at a loss that it does not accept.
    pub fn findings(&self) -> Result<rules::Findings> {
        let findings = rules::findings(&self.source);
        match findings.refusals.first() {
            Some(refusal) => Err(connect_api::Error::config(&refusal.message)),
            None => Ok(findings),
        }
    }

    /// The properties of one of the connector's clients.
    pub fn client(&self, kind: ClientKind, client_id: &str) -> Result<Properties, Error> {
        clients::of_connector(&self.shared.settings, self.values(), kind, client_id)
    }

    /// A sink's consumer group.
    pub fn group_id(&self) -> String {
        rules::group_id(&self.source)
    }

    /// Refuses more tasks than `tasks.max`, unless `tasks.max.enforce` is false.
    pub fn check_task_count(&self, count: usize) -> Result<()> {
        let max = self.common.integer("tasks.max");
        if count as i64 <= max || !self.common.boolean("tasks.max.enforce") {
            return Ok(());
        }
        Err(connect_api::Error::failed(format_args!(
            "The connector {} has generated {count} tasks, which is greater than {max}, the maximum number of tasks it is configured to create. Raise tasks.max, or set tasks.max.enforce to false.",
            self.name
        )))
    }

    /// A task's config for the config topic. Values of variables become variables again, also where the connector has
    /// copied them to another key.
    pub fn stored_task_config(&self, mut task: Properties) -> Properties {
        let Unchecked { raw, values, variables, .. } = &self.source;
        for (name, value) in &mut task {
            *value = match raw.get(name) {
                Some(original) if values.get(name) == Some(value) => original.clone(),
                _ => variables.scrub(value),
            };
        }
        task.insert("task.class".to_owned(), self.plugin.task_class().unwrap_or_default().to_owned());
        if self.connector_type() == ConnectorType::Sink {
            let topics = ["topics", "topics.regex"].into_iter().filter_map(|name| raw.get_key_value(name));
            task.extend(topics.map(|(name, value)| (name.clone(), value.clone())));
        }
        task
    }
}
