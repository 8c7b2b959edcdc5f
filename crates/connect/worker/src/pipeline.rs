//! The converters and transforms of one task.

use std::sync::Arc;

use client::{Bytes, ClientKind, ConsumerRecord, Properties};
use connect_api::{
    Converter, Header, HeaderConverter, Health, Origin, Outcome, Plugin, PluginKind, Plugins, Predicate,
    Record, Result, Role, Transform,
};

use crate::clients::with_prefix;
use crate::config::ConnectorConfig;
use crate::hidden_fields::Watch;
use crate::task::TaskRun;
use crate::tolerance::{Failure, Stage};
use crate::{Error, WorkerSettings};

/// The keys that name converters, in the order of Kafka's validation.
pub const CONVERTER_KEYS: [&str; 3] = ["header.converter", "key.converter", "value.converter"];

/// A plugin's object with the name of its class.
struct Named<T: ?Sized>(Arc<str>, Box<T>);

struct Step {
    transform: Named<dyn Transform>,
    /// The transform applies if the predicate's answer differs from the flag, which is `negate`.
    predicate: Option<(Named<dyn Predicate>, bool)>,
    watch: Option<Watch>,
}

pub struct Pipeline {
    key: Named<dyn Converter>,
    value: Named<dyn Converter>,
    header: Named<dyn HeaderConverter>,
    steps: Vec<Step>,
    /// The current record's topic before the transforms, if a step has a watch.
    topic: Option<Arc<str>>,
}

/// A source's record in Kafka's bytes.
pub struct Encoded {
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Vec<client::Header>,
}

pub fn converter_kind(key: &str) -> PluginKind {
    if key == "header.converter" { PluginKind::HeaderConverter } else { PluginKind::Converter }
}

/// The converter under `key` with its settings. A connector that names a converter inherits none of the worker's.
pub fn converter<'a>(
    settings: &WorkerSettings,
    plugins: &'a Plugins,
    connector: &Properties,
    key: &str,
) -> Result<(&'a Plugin, Properties)> {
    let owner = if connector.contains_key(key) { connector } else { &settings.properties };
    let plugin = plugins.find(converter_kind(key), owner.get(key).unwrap_or(&settings.header_converter));
    let mut config = with_prefix(owner, &format!("{key}."));
    config.remove("plugin.version");
    config.insert("converter.type".to_owned(), key.trim_end_matches(".converter").to_owned());
    let plugin = plugin.map_err(|error| error.context(key))?;
    if let Some(registry) = &settings.node_registry
        && plugin.config_def().get("schema.registry.url").is_some()
    {
        let class = connector.get("connector.class").and_then(|class| plugins.connector(class).ok());
        let is_source = class.is_some_and(|class| class.source().is_some());
        let kind = if is_source { ClientKind::Producer } else { ClientKind::Consumer };
        registry.complete(&mut config, settings, connector, kind);
    }
    Ok((plugin, config))
}

/// Checks the worker's converters, and warns about their unknown settings.
pub fn check_worker_converters(settings: &WorkerSettings, plugins: &Plugins) -> Result<(), Error> {
    for key in CONVERTER_KEYS {
        let (plugin, mut config) = converter(settings, plugins, &Properties::new(), key)?;
        plugin.config_def().parse(&config).map_err(|error| Error::from(error).during(key))?;
        config.remove("converter.type");
        for unknown in plugin.config_def().unknown(&config) {
            // A start checks the converters twice, and this logs each text once.
            crate::clients::warn(&format!("{key}: {unknown}"));
        }
    }
    Ok(())
}

/// The plugin under `transforms.<alias>` or `predicates.<alias>` with its own settings.
pub fn aliased<'a>(
    plugins: &'a Plugins,
    connector: &Properties,
    list: &str,
    alias: &str,
) -> Result<(&'a Plugin, Properties)> {
    let mut config = with_prefix(connector, &format!("{list}.{alias}."));
    let kind = if list == "transforms" { PluginKind::Transformation } else { PluginKind::Predicate };
    let plugin = plugins.find(kind, &config.remove("type").unwrap_or_default())?;
    config.retain(|name, _| !["predicate", "negate", "plugin.version"].contains(&name.as_str()));
    Ok((plugin, config))
}

impl Pipeline {
    pub fn new(run: &TaskRun<'_>) -> Result<Pipeline> {
        let config = run.connector;
        let health = run.instance.health.of_run();
        let mut pipeline = Pipeline::with_health(config, &health)?;
        for (step, alias) in pipeline.steps.iter_mut().zip(config.common.list("transforms")) {
            let (plugin, own) = aliased(&config.shared.plugins, config.values(), "transforms", alias)?;
            step.watch = Watch::new(config, alias, plugin, &own, &health)?;
        }
        pipeline.topic = pipeline.steps.iter().any(|step| step.watch.is_some()).then(Arc::default);
        Ok(pipeline)
    }

    /// A pipeline for trials. It does not watch hidden fields, because it gets records out of their order.
    pub fn with_health(config: &ConnectorConfig, health: &Health) -> Result<Pipeline> {
        let (settings, plugins) = (&config.shared.settings, &*config.shared.plugins);
        let of_role = |key, role| -> Result<_> {
            let (plugin, own) = converter(settings, plugins, config.values(), key)?;
            let mut converter = plugin.new_converter(&own, role).map_err(|error| error.context(key))?;
            converter.set_health(health.clone());
            Ok(Named(plugin.class.clone(), converter))
        };
        let (header, own) = converter(settings, plugins, config.values(), "header.converter")?;
        let mut header = Named(header.class.clone(), header.new_header_converter(&own)?);
        header.1.set_health(health.clone());
        let step = |alias: &String| {
            let mut step = Step::new(config, alias)
                .map_err(|error| error.context(format_args!("transforms.{alias}")))?;
            step.transform.1.set_health(health.clone());
            Ok(step)
        };
        Ok(Pipeline {
            key: of_role("key.converter", Role::Key)?,
            value: of_role("value.converter", Role::Value)?,
            header,
            steps: config.common.list("transforms").iter().map(step).collect::<Result<_>>()?,
            topic: None,
        })
    }

    /// Applies the transforms from number `next` on. After a failure, `next` is the one to repeat.
    #[inline]
    pub fn transform(
        &mut self,
        record: &mut Record,
        origin: Option<&Origin>,
        next: &mut usize,
    ) -> Result<Outcome, Box<Failure>> {
        if *next == 0
            && let Some(topic) = &mut self.topic
        {
            *topic = Arc::clone(&record.topic);
        }
        let topic = self.topic.as_deref().unwrap_or_default();
        while let Some(step) = self.steps.get_mut(*next) {
            if step.apply(record, origin, topic)? == Outcome::Drop {
                return Ok(Outcome::Drop);
            }
            *next += 1;
        }
        Ok(Outcome::Keep)
    }

    #[inline]
    pub async fn encode(&mut self, record: &Record) -> Result<Encoded, Box<Failure>> {
        let (topic, mut headers) = (&*record.topic, Vec::new());
        for Header { key, data } in &record.headers {
            let value = self.header.1.encode_header(topic, key, data);
            let value = value.map_err(|error| Stage::HeaderConverter.failure(&self.header.0, error))?;
            headers.push(client::Header { key: key.to_string(), value });
        }
        let key = self.key.1.encode(topic, &mut headers, &record.key).await;
        let key = key.map_err(|error| Stage::KeyConverter.failure(&self.key.0, error))?;
        let value = self.value.1.encode(topic, &mut headers, &record.value).await;
        let value = value.map_err(|error| Stage::ValueConverter.failure(&self.value.0, error))?;
        Ok(Encoded { key, value, headers })
    }

    #[inline]
    pub async fn decode(&mut self, raw: &ConsumerRecord) -> Result<Record, Box<Failure>> {
        let key = self.key.1.decode(&raw.topic, &raw.headers, raw.key.as_ref()).await;
        let key = key.map_err(|error| Stage::KeyConverter.failure(&self.key.0, error))?;
        let value = self.value.1.decode(&raw.topic, &raw.headers, raw.value.as_ref()).await;
        let value = value.map_err(|error| Stage::ValueConverter.failure(&self.value.0, error))?;
        let mut headers = Vec::new();
        for header in &raw.headers {
            let data = self.header.1.decode_header(&raw.topic, &header.key, header.value.as_ref());
            let data = data.map_err(|error| Stage::HeaderConverter.failure(&self.header.0, error))?;
            headers.push(Header::new(header.key.as_str(), data));
        }
        let timestamp = Some(raw.timestamp).filter(|timestamp| *timestamp >= 0);
        Ok(Record {
            topic: Arc::clone(&raw.topic),
            partition: Some(raw.partition),
            timestamp,
            key,
            value,
            headers,
        })
    }
}

impl Step {
    fn new(config: &ConnectorConfig, alias: &str) -> Result<Step> {
        let plugins = &config.shared.plugins;
        let (plugin, own) = aliased(plugins, config.values(), "transforms", alias)?;
        let transform = Named(plugin.class.clone(), plugin.new_transform(&own)?);
        let Some(name) = config.common.optional_string(&format!("transforms.{alias}.predicate")) else {
            return Ok(Step { transform, predicate: None, watch: None });
        };
        let (plugin, own) = aliased(plugins, config.values(), "predicates", name)?;
        let negates = config.common.boolean(&format!("transforms.{alias}.negate"));
        Ok(Step {
            transform,
            predicate: Some((Named(plugin.class.clone(), plugin.new_predicate(&own)?), negates)),
            watch: None,
        })
    }

    fn apply(
        &mut self,
        record: &mut Record,
        origin: Option<&Origin>,
        topic: &str,
    ) -> Result<Outcome, Box<Failure>> {
        if let Some((Named(class, predicate), negates)) = &mut self.predicate
            && predicate.test(record).map_err(|error| Stage::Transformation.failure(class, error))?
                == *negates
        {
            return Ok(Outcome::Keep);
        }
        let Named(class, transform) = &mut self.transform;
        let failure = |error| Stage::Transformation.failure(class, error);
        let Some(watch) = &mut self.watch else { return transform.apply(record, origin).map_err(failure) };
        let is_new_schema = watch.check(topic, record).map_err(failure)?;
        let outcome = transform.apply(record, origin).map_err(failure);
        if is_new_schema {
            watch.clear_warnings();
        }
        outcome
    }
}
