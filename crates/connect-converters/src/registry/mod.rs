//! What Confluent's three converters share: the registry, the schema id in a record, and the caches. A [`Mapping`] has
//! the rules of one format. Only the first record of a schema and topic waits for the registry.

mod chosen;
pub(crate) mod keys;

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;

use barnabas_schema_client::wire::{Framed, KEY_HEADER, VALUE_HEADER};
use barnabas_schema_client::{SchemaId, Stored};
use barnabas_serdes::{Choice, Definition, Encode, Format, Options, Part, Registry, Serializer, Strategy};
use client::{Header, ProducerRecord};
use connect_api::{
    BARNABAS_VERSION, Bytes, Config, ConfigDef, Converted, Converter, Data, Error, Health, Plugins, Result,
    Role, Schema, Value,
};

use crate::cache::Cache;
use crate::losses::Losses;
use crate::numbers;
use chosen::Floats;

type RegistryError = barnabas_serdes::Error;

/// Turns values of one Connect schema into payloads.
pub(crate) type Encoder = Box<dyn Fn(&Value) -> Result<Vec<u8>>>;

/// Turns payloads of one registered schema into values.
pub(crate) type Decoder = Rc<dyn Fn(&Bytes) -> Result<Data>>;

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

    /// `message` has the indexes of a Protobuf message, and `version` is the schema's version in the topic's subject.
    fn decoder(&self, stored: &Arc<Stored>, message: &[u32], version: Option<i32>) -> Result<Decoder>;

    /// Refuses a chosen schema that would accept the payloads of the translated one, but give them another meaning.
    fn check_target(&self, _own: &schemas::Schema, _target: &schemas::Schema) -> Result<()> {
        Ok(())
    }

    /// Whether a payload is checked against the registry's schema before it is written.
    fn validates(&self) -> bool {
        false
    }
}

/// Adds a converter to the catalog.
pub(crate) fn add(
    plugins: &mut Plugins,
    class: &str,
    keys: fn() -> ConfigDef,
    mapping: fn(&Config, Losses) -> Box<dyn Mapping>,
) {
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
    /// By topic, schema and message.
    decoders: Cache<(String, SchemaId, Vec<u32>), Decoder>,
    losses: Losses,
}

struct Writer {
    encoder: Encoder,
    serializer: Serializer,
    /// The translated schema, if a payload must pass through the schema that the registry has.
    own: Option<(schemas::Schema, Vec<u32>)>,
    mapping: Rc<dyn Mapping>,
    /// The addresses of the schemas that have passed [`Mapping::check_target`]. The registry's cache keeps those schemas.
    checked: RefCell<HashMap<usize, Floats>>,
    schema: Option<Schema>,
    losses: Losses,
}

impl Writer {
    fn check_target(&self, own: &schemas::Schema, target: &schemas::Schema) -> Result<Floats> {
        let address = std::ptr::from_ref(target).addr();
        if let Some(floats) = self.checked.borrow().get(&address) {
            return Ok(*floats);
        }
        self.mapping.check_target(own, target)?;
        let text = target.formatted("resolved").ok().flatten().unwrap_or_else(|| target.canonical());
        // Protobuf's text is no JSON, and its types of time have only one unit.
        if let (Some(schema), Ok(json)) = (&self.schema, serde_json::from_str(&text)) {
            chosen::check_time_units(schema, &json, "value")?;
        }
        Ok(*self.checked.borrow_mut().entry(address).or_insert(Floats::of(&text)))
    }
}

/// A payload in the translated schema.
struct Payload<'a>(Vec<u8>, &'a Writer);

impl Encode for Payload<'_> {
    fn encode(&self, target: &schemas::Schema, message: &[u32]) -> Result<Vec<u8>, RegistryError> {
        let Payload(bytes, writer) = self;
        let Some((own, own_message)) = &writer.own else { return Ok(bytes.clone()) };
        let floats = writer
            .check_target(own, target)
            .map_err(|error| RegistryError::Value(error.message().to_owned()))?;
        let value = own.decode_plain(bytes, own_message)?;
        let encoded = target.encode(&value, message)?;
        // The way through `serde_json` would round a long decimal.
        if own.format() == Format::Json && target.format() == Format::Json {
            return Ok(bytes.clone());
        }
        if floats.may_round(&value)
            && let Ok(written) = target.decode_plain(&encoded, message)
        {
            chosen::count_rounded(&value, &written, &writer.losses);
        }
        Ok(encoded)
    }
}

impl RegistryConverter {
    fn new(
        config: &Config,
        role: Role,
        mapping: fn(&Config, Losses) -> Box<dyn Mapping>,
    ) -> Result<RegistryConverter> {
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
        let mapping = mapping(config, losses.clone()).into();
        Ok(RegistryConverter { mapping, losses, registry, options, part, writers, decoders })
    }

    fn writer(&mut self, schema: &Option<Schema>) -> Result<Rc<Writer>> {
        let make = || {
            let Translation { text, message, encoder } =
                translate(&*self.mapping, schema.as_ref(), &self.losses)?;
            let (format, bytes) = (self.mapping.format(), text.len());
            let is_chosen = matches!(self.options.choice, Choice::Latest | Choice::Id(_));
            let own = if is_chosen || self.mapping.validates() {
                let own = schemas::Schema::parse(format, &text, &[]).map_err(Error::data)?;
                let indexes = message.as_ref().and_then(|name| own.message_indexes(name));
                Some((own, indexes.unwrap_or_default()))
            } else {
                None
            };
            // Without the check, the chosen schema may have other names than the translated one.
            let serializer = if is_chosen
                && self.options.skip_compatibility_check
                && self.options.strategy == Strategy::Topic
            {
                Serializer::without_schema(&self.registry, self.options.clone()).map_err(failure)?
            } else {
                Serializer::new(
                    &self.registry,
                    Definition::new(format, text),
                    Options { message, ..self.options.clone() },
                )
            };
            let writer = Writer {
                encoder,
                serializer,
                own,
                mapping: Rc::clone(&self.mapping),
                checked: RefCell::default(),
                schema: schema.clone(),
                losses: self.losses.clone(),
            };
            Ok((Rc::new(writer), bytes))
        };
        self.writers.get_or_make(schema, make).cloned()
    }

    fn try_encode<'a>(
        &mut self,
        topic: &'a str,
        headers: &'a mut Vec<Header>,
        data: &Data,
    ) -> Result<Converted<'a, Option<Bytes>>> {
        let value = data
            .schema
            .as_ref()
            .map_or(&data.value, |schema| self.losses.or_default(schema, &data.value, None));
        if value.is_null() {
            data.schema.iter().try_for_each(|schema| schema.validate(value))?;
            return Ok(Converted::now(Ok(None)));
        }
        let (writer, part) = (self.writer(&data.schema)?, self.part);
        let payload = Payload((writer.encoder)(value)?, &writer);
        if let Some(bytes) = writer.serializer.write_if_known((topic, part), &payload, headers) {
            return Ok(Converted::now(Ok(Some(bytes.map_err(failure)?.into()))));
        }
        let bytes = payload.0;
        Ok(Converted::later(async move {
            let mut record =
                ProducerRecord { topic: topic.into(), headers: headers.clone(), ..ProducerRecord::default() };
            writer.serializer.set(&mut record, part, &Payload(bytes, &writer)).await.map_err(failure)?;
            *headers = record.headers;
            Ok(record.key.or(record.value))
        }))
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
        self.losses.set_health(health);
    }
}

/// Declares a long JSON number as a double. The same field is one in records with fewer digits, and a registry refuses
/// a change of its type.
fn translate(mapping: &dyn Mapping, schema: Option<&Schema>, losses: &Losses) -> Result<Translation> {
    let Some(doubles) = schema.and_then(numbers::with_doubles) else { return mapping.translate(schema) };
    let Translation { text, message, encoder } = mapping.translate(Some(&doubles))?;
    if mapping.format() == Format::Json {
        // JSON holds all digits, whatever its schema says.
        return Ok(Translation { text, ..mapping.translate(schema)? });
    }
    let losses = losses.clone();
    let rounding = move |value: &Value| encoder(&numbers::round(&doubles, value, None, &losses)?);
    Ok(Translation { text, message, encoder: Box::new(rounding) })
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
