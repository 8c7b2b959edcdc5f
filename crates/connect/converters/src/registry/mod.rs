//! What Confluent's three converters share: the registry, the schema id in a record, and the caches. A [`Mapping`] has
//! the rules of one format. Only the first record of a schema and topic waits for the registry.

mod chosen;
mod coarse_times;
pub(crate) mod keys;
mod writer;

use std::collections::HashSet;
use std::rc::Rc;
use std::sync::Arc;

use barnabas_schema_client::wire::{Framed, KEY_HEADER, VALUE_HEADER};
use barnabas_schema_client::{SchemaId, Stored};
use barnabas_serdes::{Choice, Definition, Format, Options, Part, Registry};
use client::Header;
use connect_api::{
    BARNABAS_VERSION, Bytes, Config, ConfigDef, Converted, Converter, Data, Error, Health, Plugins, Result,
    Role, Schema, Value,
};

use crate::cache::Cache;
use crate::losses::Losses;
use crate::nulls::{self, NullSetting};
use crate::numbers::{self, Fitting};
use writer::{Payload, Writer};

type RegistryError = barnabas_serdes::Error;

/// Turns values of one Connect schema into payloads.
pub(crate) type Encoder = Box<dyn Fn(&Value) -> Result<Vec<u8>>>;

/// Turns payloads of one registered schema into values.
pub(crate) type Decoder = Rc<dyn Fn(&Bytes) -> Result<Data>>;

/// A schema, with the indexes of its Protobuf message.
pub(crate) type Message<'a> = (&'a schemas::Schema, &'a [u32]);

type MakeMapping = fn(&Config, Role, Losses) -> Box<dyn Mapping>;

/// A Connect schema in a format.
pub(crate) struct Translation {
    pub text: String,
    /// The full name of the Protobuf message.
    pub message: Option<String>,
    pub encoder: Encoder,
}

/// The rules of one format, with the converter's settings.
pub(crate) trait Mapping {
    fn format(&self) -> Format;

    fn translate(&self, schema: Option<&Schema>) -> Result<Translation>;

    /// The Connect schema of a registered one. In Protobuf, it is that of the first message.
    fn connect_schema(&self, stored: &Stored) -> Result<Option<Schema>>;

    /// `message` has the indexes of a Protobuf message, and `version` is the schema's version in the topic's subject.
    fn decoder(&self, stored: &Arc<Stored>, message: &[u32], version: Option<i32>) -> Result<Decoder>;

    /// Refuses a chosen schema that would accept the payloads of the translated one, but give them another meaning.
    fn check_target(&self, _own: &schemas::Schema, _target: &schemas::Schema) -> Result<()> {
        Ok(())
    }

    /// Refuses a payload that has a value which the chosen schema cannot hold.
    fn check_payload(&self, _payload: &[u8], _own: Message<'_>, _target: Message<'_>) -> Result<()> {
        Ok(())
    }

    /// The mapping for a subject that does not take this one's schemas, and what the log says about such a subject.
    /// With `keeps_bytes`, it writes exactly what earlier releases wrote.
    fn fallback(&self, _keeps_bytes: bool) -> Option<(Box<dyn Mapping>, &'static str)> {
        None
    }

    /// Whether values keep the schema of the [`Mapping::fallback`] in a subject that has it, as long as they fit.
    fn keeps_registered_fallback(&self) -> bool {
        false
    }

    /// Whether a payload is checked against the registry's schema before it is written.
    fn validates(&self) -> bool {
        false
    }
}

/// Adds a converter to the catalog.
pub(crate) fn add(plugins: &mut Plugins, class: &str, keys: fn() -> ConfigDef, mapping: MakeMapping) {
    plugins.add_converter(class, BARNABAS_VERSION, keys, move |config, role| {
        Ok(Box::new(RegistryConverter::new(config, role, mapping)?))
    });
}

struct RegistryConverter {
    mapping: Rc<dyn Mapping>,
    registry: Registry,
    options: Options,
    part: Part,
    writers: Cache<Option<Schema>, Rc<Writer>>,
    /// The topics whose last schema came from the [`Mapping::fallback`].
    fallback_topics: HashSet<String>,
    /// By topic and schema: the schema with Connect's times in place of ISO text, if the subject has those.
    coarse_schemas: Cache<(String, Schema), Option<Schema>>,
    /// By topic, schema and message.
    decoders: Cache<(String, SchemaId, Vec<u32>), Decoder>,
    losses: Losses,
    replaces_null: bool,
    undecided_nulls: Option<NullSetting>,
}

impl RegistryConverter {
    fn new(config: &Config, role: Role, mapping: MakeMapping) -> Result<RegistryConverter> {
        let part = if role == Role::Key { Part::Key } else { Part::Value };
        let registry = Registry::from_properties(config.originals()).map_err(failure)?;
        registry.warnings().iter().for_each(|warning| tracing::warn!("{warning}"));
        let options = Options::from_properties(config.originals(), part).map_err(failure)?;
        let entries_max = config.integer(if config.is_set("schemas.cache.config") {
            "schemas.cache.config"
        } else {
            "schemas.cache.size"
        });
        let (writers, decoders) = (Cache::new(entries_max), Cache::new(entries_max));
        let losses = Losses::default();
        let mapping = mapping(config, role, losses.clone()).into();
        let fallback_topics = HashSet::new();
        Ok(RegistryConverter {
            mapping,
            losses,
            registry,
            options,
            part,
            writers,
            fallback_topics,
            coarse_schemas: Cache::new(entries_max),
            decoders,
            replaces_null: nulls::CONFLUENT.replaces_null(config),
            undecided_nulls: nulls::CONFLUENT.undecided(config, role),
        })
    }

    /// The bytes of a key, with its schema's id, decide its partition and what compaction removes, so an upgrade must not
    /// change them. A converter that checks its payloads has never written those that do not fit.
    fn keeps_bytes(&self) -> bool {
        self.part == Part::Key && !is_chosen(&self.options) && !self.mapping.validates()
    }

    /// Whether the topic's subject has the schema of the [`Mapping::fallback`], and must keep it although the registry
    /// might take the other too.
    async fn keeps_fallback(&self, topic: &str, writer: &Writer) -> Result<bool> {
        let Some((fallback, _)) = self.mapping.fallback(self.keeps_bytes()) else { return Ok(false) };
        if self.keeps_bytes() {
            return self.is_registered(topic, writer, &*fallback).await;
        }
        if !self.mapping.keeps_registered_fallback() || is_chosen(&self.options) {
            return Ok(false);
        }
        let is_old = async {
            Ok(!self.is_registered(topic, writer, &*self.mapping).await?
                && self.is_registered(topic, writer, &*fallback).await?)
        };
        // A login may have the right to register schemas, but not to look them up.
        is_old.await.or_else(|error: Error| if error.is_retriable() { Err(error) } else { Ok(false) })
    }

    async fn is_registered(&self, topic: &str, writer: &Writer, mapping: &dyn Mapping) -> Result<bool> {
        let text = translate(mapping, writer.schema.as_ref(), &self.losses)?.text;
        let definition = Definition::new(mapping.format(), text);
        let subject = self.subject(topic, writer).map_err(failure)?;
        let normalizes = self.options.normalize;
        let look_up = move |registry: &Registry| registry.look_up(&subject, &definition, normalizes);
        match self.registry.run(look_up).await {
            Ok(_) => Ok(true),
            Err(error) if error.is_not_found() => Ok(false),
            Err(error) => Err(failure(error)),
        }
    }

    fn subject(&self, topic: &str, writer: &Writer) -> Result<String, RegistryError> {
        self.options.strategy.subject(topic, self.part == Part::Key, writer.record_name().as_deref())
    }

    fn writer(&mut self, schema: &Option<Schema>) -> Result<Rc<Writer>> {
        let keeps_bytes = self.keeps_bytes();
        let RegistryConverter { ref mapping, ref registry, ref options, ref losses, ref mut writers, .. } =
            *self;
        let make = || {
            let new = |translation| Writer::new(translation, schema, mapping, (registry, options), losses);
            let translation = translate(&**mapping, schema.as_ref(), losses)?;
            let mut bytes = translation.text.len();
            let mut fallback = None;
            if let Some((other, effect)) = mapping.fallback(keeps_bytes) {
                let other = translate(&*other, schema.as_ref(), losses)?;
                if other.text != translation.text {
                    bytes += other.text.len();
                    fallback = Some((Box::new(new(other)?), effect));
                }
            }
            let mut writer = new(translation)?;
            writer.fallback = fallback;
            Ok((Rc::new(writer), bytes))
        };
        writers.get_or_make(schema, make).cloned()
    }

    fn try_encode<'a>(
        &'a mut self,
        topic: &'a str,
        headers: &'a mut Vec<Header>,
        data: &'a Data,
    ) -> Result<Converted<'a, Option<Bytes>>> {
        if let Some(setting) = self.undecided_nulls {
            setting.check_key(data)?;
        }
        let value = data
            .schema
            .as_ref()
            .map_or(&data.value, |schema| nulls::written(schema, &data.value, self.replaces_null));
        if value.is_null() {
            data.schema.iter().try_for_each(|schema| schema.validate(value))?;
            return Ok(Converted::now(Ok(None)));
        }
        let writer = self.writer(&data.schema)?;
        let place = (topic, self.part);
        let mut prefers_fallback = writer.fallback.is_some() && self.fallback_topics.contains(topic);
        let payload = match (writer.in_order(prefers_fallback).0.encoder)(value) {
            // The first value that the old schema cannot hold ends its use.
            Err(_) if prefers_fallback && !self.keeps_bytes() => {
                let payload = (writer.encoder)(value)?;
                self.fallback_topics.remove(topic);
                prefers_fallback = false;
                payload
            }
            encoded => encoded?,
        };
        let (first, second) = writer.in_order(prefers_fallback);
        let payload = Payload(payload, first);
        match first.serializer.write_if_known(place, &payload, headers) {
            Some(Err(_)) if second.is_some() => {}
            Some(bytes) => return Ok(Converted::now(Ok(Some(bytes.map_err(failure)?.into())))),
            None => {}
        }
        let mut payload = payload.0;
        Ok(Converted::later(async move {
            if !prefers_fallback
                && let Some((fallback, _)) = &writer.fallback
                && let Ok(other) = (fallback.encoder)(value)
                && self.keeps_fallback(topic, &writer).await?
            {
                self.switch(topic, &writer);
                prefers_fallback = true;
                payload = other;
            }
            let (first, second) = writer.in_order(prefers_fallback);
            let mut error = match first.write(place, payload, headers).await {
                Ok(bytes) => return Ok(bytes),
                Err(error) => error,
            };
            if let Some(second) = second
                && self.may_take_another_schema(&error)
            {
                let payload = match (second.encoder)(value) {
                    Ok(payload) => payload,
                    Err(_) if matches!(error, RegistryError::Value(_)) => return Err(failure(error)),
                    Err(misfit) => {
                        return Err(self
                            .explain(error, topic, first)
                            .context(format_args!("{misfit} The registry says")));
                    }
                };
                match second.write(place, payload, headers).await {
                    Ok(bytes) => {
                        self.switch(topic, &writer);
                        return Ok(bytes);
                    }
                    // An outage must not make the record look bad.
                    Err(error) if error.is_retriable() => return Err(failure(error)),
                    // The longer refusal also lists the differences that the other mapping avoids.
                    Err(other) if other.to_string().len() < error.to_string().len() => error = other,
                    Err(_) => {}
                }
            }
            Err(self.explain(error, topic, first))
        }))
    }

    fn may_take_another_schema(&self, error: &RegistryError) -> bool {
        match error {
            RegistryError::Refused { .. } | RegistryError::Schema(_) => true,
            // Without the check of compatibility, only a value shows that a chosen schema does not fit.
            RegistryError::Value(_) => is_chosen(&self.options),
            _ => false,
        }
    }

    /// From now on, the topic's records try the other mapping first.
    fn switch(&mut self, topic: &str, writer: &Writer) {
        if !self.fallback_topics.remove(topic)
            && let Some((_, effect)) = writer.fallback
        {
            tracing::warn!("The registry's schema for the topic {topic} {effect}.");
            self.fallback_topics.insert(topic.to_owned());
        }
    }

    /// Adds the remedy, which the registry does not name.
    fn explain(&self, mut error: RegistryError, topic: &str, writer: &Writer) -> Error {
        // The remedy comes first, because the registry's text has whole schemas, and a status cuts it.
        if matches!(error, RegistryError::Refused { status: 409, .. })
            && let Ok(subject) = self.subject(topic, writer)
        {
            return failure(error).context(format_args!(
                "The record's schema is not compatible with the subject {subject}. Undo the change, write to a new \
                 topic, or allow it once the readers can take it: send {{\"compatibility\":\"NONE\"}} to the \
                 registry with PUT /config/{subject}. A new required field needs only FORWARD. The cause"
            ));
        }
        if self.options.choice == Choice::LookUp
            && error.is_not_found()
            && let Ok(subject) = self.subject(topic, writer)
            && let RegistryError::Refused { message, .. } = &mut error
        {
            *message = format!(
                "{}. The subject {subject} lacks the record's schema, and auto.register.schemas is false. Register the \
                 schema, or set that key to true",
                message.trim_end_matches('.')
            );
        }
        failure(error)
    }

    fn try_decode<'a>(
        &'a mut self,
        topic: &str,
        headers: &[Header],
        bytes: &Bytes,
    ) -> Result<Converted<'a, Data>> {
        let name = if self.part == Part::Key { KEY_HEADER } else { VALUE_HEADER };
        let header =
            headers.iter().rfind(|header| header.key == name).and_then(|header| header.value.as_deref());
        let format = self.mapping.format();
        let unframed = |error| {
            Error::data(format_args!(
                "Failed to deserialize data for topic {topic} as {}: {error}",
                format.name()
            ))
        };
        let framed = Framed::read(header, bytes).map_err(unframed)?;
        let (message, payload) = framed.payload(format).map_err(unframed)?;
        let payload = bytes.slice_ref(payload);
        let is_same =
            |key: &(String, SchemaId, Vec<u32>)| key.1 == framed.id && key.0 == topic && key.2 == message;
        if let Some((_, decoder)) = self.decoders.last().filter(|(key, _)| is_same(key)) {
            return Ok(Converted::now(decoder(&payload)));
        }
        let key = (topic.to_owned(), framed.id, message);
        if let Some(decoder) = self.decoders.get(&key) {
            return Ok(Converted::now(decoder(&payload)));
        }
        Ok(Converted::later(async move {
            let (stored, version) = self.look_up(key.clone()).await?;
            // A schema that cannot be mapped is remembered too, so that each of its records fails at once.
            let decoder = self
                .mapping
                .decoder(&stored, &key.2, version)
                .unwrap_or_else(|error| Rc::new(move |_| Err(error.clone())));
            self.decoders.insert(key, decoder, stored.definition.text.len())(&payload)
        }))
    }

    /// The schema of an id, and its version in the topic's subject if it has one there.
    async fn look_up(
        &self,
        (topic, id, message): (String, SchemaId, Vec<u32>),
    ) -> Result<(Arc<Stored>, Option<i32>)> {
        let (format, strategy, is_key) =
            (self.mapping.format(), self.options.strategy, self.part == Part::Key);
        let calls = move |registry: &Registry| {
            let stored = registry.schema(id, "")?;
            if stored.schema.format() != format {
                let (found, wanted) = (stored.schema.format().name(), format.name());
                return Err(RegistryError::Value(format!(
                    "The record's schema is {found}, and this converter reads {wanted}"
                )));
            }
            let subject = strategy.subject(&topic, is_key, stored.schema.record_name(&message).as_deref());
            match subject.and_then(|subject| registry.look_up(&subject, &stored.definition, false)) {
                Err(error) if error.is_retriable() => Err(error),
                registered => Ok((stored, registered.ok().and_then(|registered| registered.version))),
            }
        };
        self.registry.run(calls).await.map_err(failure)
    }
}

impl Converter for RegistryConverter {
    fn encode<'a>(
        &'a mut self,
        topic: &'a str,
        headers: &'a mut Vec<Header>,
        data: &'a Data,
    ) -> Converted<'a, Option<Bytes>> {
        if let Some(schema) = &data.schema
            && !data.value.is_null()
            && self.may_have_coarse_times(topic, schema)
        {
            return Converted::later(self.encode_times(topic, headers, schema, data));
        }
        self.try_encode(topic, headers, data).unwrap_or_else(|error| Converted::now(Err(error)))
    }

    fn decode<'a>(
        &'a mut self,
        topic: &'a str,
        headers: &'a [Header],
        bytes: Option<&'a Bytes>,
    ) -> Converted<'a, Data> {
        let Some(bytes) = bytes else { return Converted::now(Ok(Data::NULL)) };
        self.try_decode(topic, headers, bytes).unwrap_or_else(|error| Converted::now(Err(error)))
    }

    fn set_health(&mut self, health: Health) {
        self.losses.set_health(&health);
    }
}

/// Whether the registry's schema is written, and not the record's own.
fn is_chosen(options: &Options) -> bool {
    matches!(options.choice, Choice::Latest | Choice::Id(_))
}

/// Declares the [`numbers::registrable`] schema.
fn translate(mapping: &dyn Mapping, schema: Option<&Schema>, losses: &Losses) -> Result<Translation> {
    let Some(declared) = schema.and_then(numbers::registrable) else { return mapping.translate(schema) };
    let Translation { text, message, encoder } = mapping.translate(Some(&declared))?;
    if mapping.format() == Format::Json {
        // JSON holds all digits and all members, whatever its schema says.
        return Ok(Translation { text, ..mapping.translate(schema)? });
    }
    let fitting = Fitting { losses: losses.clone(), is_absent_empty: mapping.format() == Format::Protobuf };
    let encoder = move |value: &Value| encoder(&fitting.value(&declared, value, None)?);
    Ok(Translation { text, message, encoder: Box::new(encoder) })
}

/// A registry that is down, refuses the login or lacks the subject says nothing about the record. Only a schema that is
/// unknown, invalid or incompatible does.
fn failure(error: RegistryError) -> Error {
    match error {
        RegistryError::Unavailable(_) => Error::retriable(error),
        RegistryError::Config(_) => Error::config(error),
        RegistryError::Refused { code: 40403, .. } | RegistryError::Refused { status: 409 | 422, .. } => {
            Error::data(error)
        }
        RegistryError::Refused { .. } => Error::failed(error),
        _ => Error::data(error),
    }
}

/// Sets an attribute of a schema's JSON, if there is a value.
pub(crate) fn set(object: &mut serde_json::Value, name: &str, value: Option<impl Into<serde_json::Value>>) {
    if let Some(value) = value {
        object[name] = value.into();
    }
}
