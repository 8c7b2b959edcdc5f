//! Restores the keys and values of a dump. An unedited one gets its original bytes, and an edited one is encoded with its
//! original schema. Either way, it gets the id that this schema has in the registry of the target cluster.

use std::collections::HashMap;
use std::sync::Arc;

use barnabas_schema_client::wire::{Framed, KEY_HEADER, VALUE_HEADER};
use barnabas_schema_client::{
    self as registry, Lookups, Registered, Registry, SchemaId, Stored, Strategy, escape,
};
use base64::prelude::{BASE64_STANDARD, Engine};
use client::Header;
use serde_json::Value;

use super::fields::{Origin, bytes_of, fingerprint, is_plain_string, text_checksum};
use crate::error::excerpt;
use crate::warnings::warn_once;
use crate::{Edit, Encoder, Error, Import, rounding};

const SCHEMAS_MAX: usize = 10_000;

/// A key or a value that is not null.
pub struct Part<'a> {
    pub line: usize,
    pub is_key: bool,
    pub source_topic: &'a str,
    pub text: String,
    pub origin: Option<Origin>,
}

/// A schema, and its id in the target cluster.
type Found = (SchemaId, Arc<Stored>);

pub struct Restorer<'a> {
    import: &'a Import,
    lookups: Option<Lookups>,
    /// For bytes that may be a Java `Long`, whose many unknown ids must not use up the limit of `lookups`.
    tentative_lookups: Option<Lookups>,
    /// By the id and the fingerprint in the dump.
    found: HashMap<(SchemaId, String), Found>,
}

impl<'a> Restorer<'a> {
    pub fn new(import: &'a Import) -> Restorer<'a> {
        let lookups = || import.schemas.registry.clone().map(Lookups::new);
        Restorer { import, lookups: lookups(), tentative_lookups: lookups(), found: HashMap::new() }
    }

    /// If the schema id is in a header, that header changes too.
    pub fn restore(&mut self, part: Part<'_>, headers: &mut Vec<Header>) -> Result<Vec<u8>, Error> {
        let import = self.import;
        let encoder = if part.is_key { &import.schemas.key } else { &import.schemas.value };
        let name = if part.is_key { KEY_HEADER } else { VALUE_HEADER };
        if let Some(encoder) = encoder.as_ref().filter(|encoder| encoder.is_chosen) {
            // Readers would prefer the header to the new id.
            headers.retain(|header| header.key != name);
            let json = if part.origin.is_some() { part.text.into() } else { bytes_of(part.text)? };
            return encoder.encode(&json, import.rounding(part.line));
        }
        let header =
            headers.iter_mut().rfind(|header| header.key == name).and_then(|header| header.value.as_mut());
        match &part.origin {
            Some(origin) => {
                let bytes = self.with_schema(&part, origin, header)?;
                if encoder.is_none() && !import.plan.options.raw {
                    warn_once!(
                        import.warnings,
                        "The records have a schema, but there is no subject {}-{}, so later JSON would be written without \
                         one. barnabas schemas register adds the subject.",
                        import.template.topic,
                        if part.is_key { "key" } else { "value" }
                    );
                }
                Ok(bytes)
            }
            None => {
                let bytes = bytes_of(part.text)?;
                self.check_plain(&bytes, header.map(|header| &header[..]), encoder.as_ref())?;
                Ok(bytes)
            }
        }
    }

    /// Refuses bytes without a schema that the topic's readers would decode with one.
    fn check_plain(
        &self,
        bytes: &[u8],
        header: Option<&[u8]>,
        of_topic: Option<&Encoder>,
    ) -> Result<(), Error> {
        if let Some(encoder) = of_topic {
            return Err(Error::Schema(format!(
                "the dump names no schema for it, but the topic has the subject {}. --raw writes it as it is, and \
                 --subject encodes the JSON of values",
                encoder.registered.subject
            )));
        }
        // A Java `Long` also begins with a zero.
        let may_be_long = header.is_none() && bytes.len() == size_of::<i64>();
        let lookups = if may_be_long { &self.tentative_lookups } else { &self.lookups };
        if (header.is_some() || bytes.first() == Some(&0))
            && let Ok(framed @ Framed { id: SchemaId::Id(id @ 1..), .. }) = Framed::read(header, bytes)
            && lookups.as_ref().is_some_and(|lookups| lookups.schema(framed.id).is_ok())
        {
            if may_be_long {
                warn_once!(
                    self.import.warnings,
                    "Keys or values of 8 bytes are written as they are, which is right for numbers. If they have the \
                     schema id {id} instead, it may mean another schema here."
                );
                return Ok(());
            }
            return Err(Error::Schema(format!(
                "it seems to have the schema id {id}, but the dump does not say which schema that was, and here the id \
                 may mean another. Make the dump with access to its registry, or add --raw to keep the id"
            )));
        }
        Ok(())
    }

    fn with_schema(
        &mut self,
        part: &Part<'_>,
        origin: &Origin,
        header: Option<&mut bytes::Bytes>,
    ) -> Result<Vec<u8>, Error> {
        let old_header = header.as_deref().cloned();
        let Some(checksum) = origin.checksum.strip_prefix(&origin.own_checksum(old_header.as_deref())) else {
            return Err(Error::input(
                "key_schema, value_schema and the headers with schema ids cannot be edited. --subject chooses another schema for values",
            ));
        };
        let is_edited = checksum != text_checksum(&part.text);
        let mut bytes = BASE64_STANDARD.decode(&origin.original).map_err(Error::input)?;
        if self.import.plan.options.raw {
            return if is_edited {
                Err(Error::input("it was edited, and cannot be encoded with --raw"))
            } else {
                Ok(bytes)
            };
        }
        let framed = Framed::read(old_header.as_deref(), &bytes).map_err(Error::input)?;
        let (id, stored) = self.find(part, origin, framed.id)?;
        if is_edited {
            let (message, payload) = framed.payload(stored.schema.format()).map_err(Error::input)?;
            let edited = self.encode_edit(part, &stored, &message, payload)?;
            let prefix_length = bytes.len() - payload.len();
            bytes.truncate(prefix_length);
            bytes.extend(edited);
        }
        match header {
            Some(header) => *header = with_id(id, header)?.into(),
            None => bytes = with_id(id, &bytes)?,
        }
        Ok(bytes)
    }

    fn encode_edit(
        &self,
        part: &Part<'_>,
        stored: &Stored,
        message: &[u32],
        original: &[u8],
    ) -> Result<Vec<u8>, Error> {
        let import = self.import;
        let schema = &stored.schema;
        let json =
            if is_plain_string(stored) { &Value::from(part.text.as_str()).to_string() } else { &part.text };
        let edit = Edit { schema, message, original, json };
        let edited = edit.encode_with(import.rounding(part.line), &import.warnings)?;
        let before = schema.decode_readable(original, message).map_err(Error::input)?;
        if !import.plan.options.allow_rounding
            && let Some((given, number)) = rounding::find(json, &before, rounding::has_passed_through_double)
        {
            return Err(Error::Schema(format!(
                "the edit has rounded {number} to {}, as jq 1.6 and JavaScript do. Use another tool, or add --allow-rounding",
                excerpt(given)
            )));
        }
        Ok(edited)
    }

    fn find(&mut self, part: &Part<'_>, origin: &Origin, id: SchemaId) -> Result<Found, Error> {
        let key = (id, origin.fingerprint.clone());
        if let Some(found) = self.found.get(&key) {
            return Ok(found.clone());
        }
        if self.found.len() == SCHEMAS_MAX {
            return Err(Error::TooLarge(format!("the dump has more than {SCHEMAS_MAX} schemas")));
        }
        let Some(registry) = &self.import.schemas.registry else {
            return Err(Error::input(
                "it has a schema, but no schema registry is available. Give --schema-registry-url, or add --raw to keep its id unchecked",
            ));
        };
        let found = match if_visible(registry.schema(id, ""))? {
            Some(stored) if fingerprint(&stored) == origin.fingerprint => (id, stored),
            _ => {
                let found = self.search(registry, part, origin)?;
                warn_once!(
                    self.import.warnings,
                    "Schemas of the dump have other ids in this registry, and the records get those: line {} gets the id {} of {}.",
                    part.line,
                    found.id,
                    found.subject
                );
                match (id, found.guid) {
                    (SchemaId::Guid(_), Some(guid)) => (SchemaId::Guid(guid), found.stored),
                    _ => (SchemaId::Id(found.id), found.stored),
                }
            }
        };
        self.found.insert(key, found.clone());
        Ok(found)
    }

    /// Looks through the subjects that the naming strategies give for the target topic and the dump's topic.
    fn search(&self, registry: &Registry, part: &Part<'_>, origin: &Origin) -> Result<Registered, Error> {
        let target = &*self.import.template.topic;
        for (strategy, topic) in [
            (Strategy::Topic, target),
            (Strategy::TopicRecord, target),
            (Strategy::Record, target),
            (Strategy::Topic, part.source_topic),
        ] {
            let Ok(subject) = strategy.subject(topic, part.is_key, origin.name.as_deref()) else { continue };
            let versions =
                if_visible(registry.call("GET", &format!("/subjects/{}/versions", escape(&subject)), None))?;
            let versions: Vec<i32> = serde_json::from_value(versions.unwrap_or_default()).unwrap_or_default();
            for version in versions.into_iter().rev() {
                let registered = registry.version(&subject, Some(version))?;
                // The id of another context would name another schema in this one.
                if registered.subject == subject && fingerprint(&registered.stored) == origin.fingerprint {
                    return Ok(registered);
                }
            }
        }
        let subject = Strategy::Topic.subject(target, part.is_key, None)?;
        let id = origin
            .id
            .map(|id| format!(", which had the id {id} where the dump was made,"))
            .unwrap_or_default();
        let alternative =
            if part.is_key { "" } else { ", or encode the values with another schema: --subject NAME" };
        Err(Error::Schema(format!(
            "its schema{id} is no version of {subject} that you may read. Register it there{alternative}"
        )))
    }
}

/// A user may be denied the subjects of other topics, which must not end the search.
fn if_visible<T>(outcome: Result<T, registry::Error>) -> Result<Option<T>, registry::Error> {
    match outcome {
        Err(error) if error.is_not_found() => Ok(None),
        Err(registry::Error::Refused { status: 403, .. }) => Ok(None),
        outcome => outcome.map(Some),
    }
}

/// Replaces the schema id at the start of some bytes.
fn with_id(id: SchemaId, bytes: &[u8]) -> Result<Vec<u8>, Error> {
    let (_, rest) = SchemaId::read(bytes).map_err(Error::input)?;
    let mut replaced = Vec::with_capacity(bytes.len());
    id.write(&mut replaced);
    replaced.extend_from_slice(rest);
    Ok(replaced)
}
