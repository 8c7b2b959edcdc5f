//! Writes the values of one Connect schema, with its translation or with the schema that the settings choose.

use std::cell::RefCell;
use std::collections::HashSet;
use std::rc::Rc;

use barnabas_serdes::{Definition, Encode, Format, Options, Part, Registry, Serializer, Strategy};
use client::{Header, ProducerRecord};
use connect_api::{Bytes, Error, Result, Schema};

use super::{Encoder, Mapping, RegistryError, Translation, chosen, failure, is_chosen, translate};
use crate::losses::Losses;

pub(super) struct Writer {
    pub encoder: Encoder,
    pub serializer: Serializer,
    /// The translated schema, if a payload must pass through the schema that the registry has.
    own: Option<(schemas::Schema, Vec<u32>)>,
    mapping: Rc<dyn Mapping>,
    /// The addresses of the schemas that have passed [`Mapping::check_target`]. The registry's cache keeps those schemas.
    checked: RefCell<HashSet<usize>>,
    pub schema: Option<Schema>,
    losses: Losses,
    /// Of the [`Mapping::fallback`], if its schema differs.
    pub fallback: Option<(Box<Writer>, &'static str)>,
}

impl Writer {
    pub fn new(
        Translation { text, message, encoder }: Translation,
        schema: &Option<Schema>,
        mapping: &Rc<dyn Mapping>,
        (registry, options): (&Registry, &Options),
        losses: &Losses,
    ) -> Result<Writer> {
        let format = mapping.format();
        let own = if is_chosen(options) || mapping.validates() {
            let own = schemas::Schema::parse(format, &text, &[]).map_err(Error::data)?;
            let indexes = message.as_ref().and_then(|name| own.message_indexes(name));
            Some((own, indexes.unwrap_or_default()))
        } else {
            None
        };
        // Without the check, the chosen schema may have other names than the translated one.
        let serializer = if is_chosen(options)
            && options.skip_compatibility_check
            && options.strategy == Strategy::Topic
        {
            Serializer::without_schema(registry, options.clone()).map_err(failure)?
        } else {
            Serializer::new(registry, Definition::new(format, text), Options { message, ..options.clone() })
        };
        Ok(Writer {
            encoder,
            serializer,
            own,
            mapping: Rc::clone(mapping),
            checked: RefCell::default(),
            schema: schema.clone(),
            losses: losses.clone(),
            fallback: None,
        })
    }

    /// The name from which a strategy makes the subject. Few records need it, so it is not kept.
    pub fn record_name(&self) -> Option<String> {
        let Translation { text, message, .. } =
            translate(&*self.mapping, self.schema.as_ref(), &self.losses).ok()?;
        message.or_else(|| schemas::Schema::parse(self.mapping.format(), &text, &[]).ok()?.record_name(&[]))
    }

    /// Asks the registry if the topic's schema is not known yet.
    pub async fn write(
        &self,
        (topic, part): (&str, Part),
        payload: Vec<u8>,
        headers: &mut Vec<Header>,
    ) -> Result<Option<Bytes>, RegistryError> {
        let mut record =
            ProducerRecord { topic: topic.into(), headers: headers.clone(), ..ProducerRecord::default() };
        self.serializer.set(&mut record, part, &Payload(payload, self)).await?;
        *headers = record.headers;
        Ok(record.key.or(record.value))
    }

    /// The writer to try first, and the other one.
    pub fn in_order(&self, prefers_fallback: bool) -> (&Writer, Option<&Writer>) {
        match &self.fallback {
            Some((fallback, _)) if prefers_fallback => (fallback, Some(self)),
            Some((fallback, _)) => (self, Some(fallback)),
            None => (self, None),
        }
    }

    fn check_target(&self, own: &schemas::Schema, target: &schemas::Schema) -> Result<()> {
        let address = std::ptr::from_ref(target).addr();
        if self.checked.borrow().contains(&address) {
            return Ok(());
        }
        self.mapping.check_target(own, target)?;
        let text = target.formatted("resolved").ok().flatten().unwrap_or_else(|| target.canonical());
        // Protobuf's text is no JSON, and its types of time have only one unit.
        if let (Some(schema), Ok(json)) = (&self.schema, serde_json::from_str(&text)) {
            chosen::check_time_units(schema, &json, "value")?;
        }
        self.checked.borrow_mut().insert(address);
        Ok(())
    }
}

/// A payload in the translated schema.
pub(super) struct Payload<'a>(pub Vec<u8>, pub &'a Writer);

impl Encode for Payload<'_> {
    fn encode(&self, target: &schemas::Schema, message: &[u32]) -> Result<Vec<u8>, RegistryError> {
        let Payload(bytes, writer) = self;
        let Some((own, own_message)) = &writer.own else { return Ok(bytes.clone()) };
        writer
            .check_target(own, target)
            .and_then(|()| writer.mapping.check_payload(bytes, (own, own_message), (target, message)))
            .map_err(|error| RegistryError::Value(error.message().to_owned()))?;
        let value = own.decode_plain(bytes, own_message)?;
        let encoded = target.encode(&value, message)?;
        // The way through `serde_json` would round a long decimal.
        if own.format() == Format::Json && target.format() == Format::Json {
            return Ok(bytes.clone());
        }
        Ok(encoded)
    }
}
