//! Selects and decodes records as the flags say, and warns of those that cannot be decoded.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use barnabas_schema_client::wire::{Framed, KEY_HEADER, VALUE_HEADER};
use client::ConsumerRecord;
use record_view::{
    ChosenSchemas, Conditions, Decoder, DumpedKeys, Filter, Format, Formats, Notice, Place, Record, Schemas,
};
use serde::de::DeserializeOwned;

use super::chosen_schemas;
use super::reader::partition_of;
use super::topics::Topics;
use crate::options::Parsed;
use crate::output::note;
use crate::services::PendingRegistry;
use crate::{ToolExit, tool_exit};

pub const RAW_HAS_NO_FIELDS: &str = "Check its spelling. With --raw, a record with a schema has no fields.";

/// A key, a value, or the value of a header.
pub enum Content<'a> {
    Null,
    Bytes(&'a [u8]),
    Text(Cow<'a, str>),
    Json(String),
}

impl Content<'_> {
    /// What a line of text has of it.
    pub fn bytes(&self) -> &[u8] {
        match self {
            Content::Null => b"null",
            Content::Bytes(bytes) => bytes,
            Content::Text(text) => text.as_bytes(),
            Content::Json(json) => json.as_bytes(),
        }
    }
}

pub struct View {
    pub topics: Topics,
    filter: Filter,
    formats: Formats,
    has_key_format: bool,
    has_value_format: bool,
    is_raw: bool,
    schemas: Arc<Schemas>,
    chosen_schemas: ChosenSchemas,
    pending_registry: Option<PendingRegistry>,
    /// Whether the cluster may have a registry that cannot be used.
    has_lost_registry: bool,
    /// What a user is told if a record names a schema and there is no registry.
    registry_advice: String,
    /// Whether records that are not decoded make the result wrong.
    needs_fields: bool,
    /// Whether a filter or a count looks into the records, so that `--raw` would change its result.
    looks_inside: bool,
    /// Whether the records that are passed get committed, so that a second run cannot correct the result.
    commits: bool,
    is_dump: bool,
    /// Whether any record has been decoded. Only then does a missing field point to a misspelling.
    has_decoded: bool,
    /// Set for a dump whose filter can select a record without the tombstone of its key.
    dumped_keys: Option<DumpedKeys>,
    decoders: BTreeMap<Arc<str>, Rc<Decoder>>,
    warnings: BTreeSet<&'static str>,
}

fn may_name_schema(record: &ConsumerRecord, chosen: &ChosenSchemas) -> bool {
    let sides = [(&record.key, &chosen.key), (&record.value, &chosen.value)];
    let mut parts = sides.into_iter().filter(|(_, schema)| schema.is_none()).flat_map(|(bytes, _)| bytes);
    // The first test spares text the cost of an error message.
    parts.any(|bytes| matches!(bytes.first(), Some(0 | 1)) && Framed::read(None, bytes).is_ok())
        || record.headers.iter().any(|header| header.key == KEY_HEADER || header.key == VALUE_HEADER)
}

impl View {
    pub fn new(parsed: &Parsed, topics: Topics) -> Result<View, ToolExit> {
        let text = |name: &str| parsed.value(name).map(Option::unwrap_or_default);
        let conditions = Conditions {
            anywhere: text("search")?,
            key: text("search-key")?,
            value: text("search-value")?,
            header: text("search-header")?,
            field: text("field")?,
            expression: text("filter")?,
            matching: choice(parsed, "match", "contains, equals, regex")?,
        };
        let filter = Filter::new(&conditions).map_err(ToolExit::error)?;
        warn_of_unused(parsed, &filter);
        let is_dump = parsed.values("format") == ["dump"];
        let looks_inside = !filter.selects_all() || parsed.has("group-by");
        Ok(View {
            topics,
            needs_fields: looks_inside || is_dump,
            looks_inside,
            commits: parsed.has("group"),
            is_dump,
            has_decoded: false,
            dumped_keys: (is_dump && filter.can_miss_tombstones()).then(DumpedKeys::default),
            filter,
            formats: Formats {
                key: choice(parsed, "key-format", Format::NAMES)?,
                value: choice(parsed, "value-format", Format::NAMES)?,
                encoding: record_view::encoding(text("encoding")?).map_err(ToolExit::error)?,
            },
            has_key_format: parsed.has("key-format"),
            has_value_format: parsed.has("value-format"),
            is_raw: parsed.has("raw"),
            schemas: Schemas::new(None, !parsed.has("raw")),
            chosen_schemas: ChosenSchemas::default(),
            pending_registry: None,
            has_lost_registry: false,
            registry_advice:
                "To decode it, give --schema-registry-url, or --value-schema FILE if it has no schema id. To take \
                 the bytes as they are, add --raw."
                    .to_owned(),
            decoders: BTreeMap::new(),
            warnings: BTreeSet::new(),
        })
    }

    pub fn set_schemas(&mut self, parsed: &Parsed, pending: PendingRegistry) -> Result<(), ToolExit> {
        let mut registry = None;
        if chosen_schemas::needs_registry(parsed) {
            registry = pending()?;
            self.schemas = Schemas::exhaustive(registry.clone(), true);
        } else {
            self.pending_registry = Some(pending);
        }
        self.chosen_schemas = ChosenSchemas {
            key: chosen_schemas::find(parsed, "key", self.formats.key, registry.as_ref())?,
            value: chosen_schemas::find(parsed, "value", self.formats.value, registry.as_ref())?,
        };
        Ok(())
    }

    /// Topics without schemas must not wait for a registry that does not respond.
    fn find_registry_if_needed(&mut self, record: &ConsumerRecord) {
        let Some(find) = self.pending_registry.take_if(|_| may_name_schema(record, &self.chosen_schemas))
        else {
            return;
        };
        let registry = find();
        self.decoders.clear();
        if let Err(error) = &registry {
            self.registry_advice = error.clone().into_message();
            self.has_lost_registry = true;
        }
        self.schemas = Schemas::exhaustive(registry.unwrap_or_default(), !self.is_raw);
    }

    pub fn decoder(&mut self, topic: &Arc<str>) -> Rc<Decoder> {
        let new = || {
            let decoder = Decoder::new(topic, self.formats, Arc::clone(&self.schemas));
            Rc::new(decoder.with_chosen_schemas(self.chosen_schemas.clone()))
        };
        Rc::clone(self.decoders.entry(Arc::clone(topic)).or_insert_with(new))
    }

    pub fn adds_tombstones(&self) -> bool {
        self.dumped_keys.is_some()
    }

    /// Whether the output gets the record. The records of a partition must come in their order.
    pub fn selects(&mut self, record: &ConsumerRecord) -> Result<bool, ToolExit> {
        let is_match = self.matches(record)?;
        Ok(match &mut self.dumped_keys {
            Some(keys) => keys.keeps(&record.topic, &Record::of_consumer(record), is_match),
            None => is_match,
        })
    }

    pub fn matches(&mut self, record: &ConsumerRecord) -> Result<bool, ToolExit> {
        self.find_registry_if_needed(record);
        if self.filter.selects_all() {
            return Ok(true);
        }
        let decoder = self.decoder(&record.topic);
        let is_selected = self.filter.selects(&Record::of_consumer(record), &decoder);
        self.filter.check().map_err(ToolExit::error)?;
        self.report(record, &decoder)?;
        Ok(is_selected)
    }

    pub fn warn_of_missing_fields(&self) {
        if !self.has_decoded && !self.is_raw {
            return;
        }
        for field in self.filter.missing_fields() {
            let advice = match field.as_str() {
                "_topic" | "_partition" => "Only --group-by knows it. Name the topics, or use --partition.",
                _ if self.is_raw => RAW_HAS_NO_FIELDS,
                _ => "Check its spelling and its case. If it is a text, put it in quotes.",
            };
            note!("WARN --filter has found the field {field} in no record, and takes it for null. {advice}");
        }
    }

    /// Decodes a record that has not been through `selects`.
    pub fn key_and_value<'a>(&mut self, record: &'a ConsumerRecord) -> Result<[Content<'a>; 2], ToolExit> {
        self.find_registry_if_needed(record);
        let decoder = self.decoder(&record.topic);
        let [of_key, of_value] = Record::of_consumer(record).places();
        let key = self.content(record, &decoder, record.key.as_deref(), of_key);
        let value = self.content(record, &decoder, record.value.as_deref(), of_value);
        self.report(record, &decoder)?;
        Ok([key, value])
    }

    /// Bytes stay as they are, unless they have a schema or a flag says how to read them. Pipes rely on that.
    pub fn content<'a>(
        &mut self,
        record: &ConsumerRecord,
        decoder: &Decoder,
        bytes: Option<&'a [u8]>,
        place: Place<'_>,
    ) -> Content<'a> {
        let Some(bytes) = bytes else { return Content::Null };
        let has_format = match place {
            Place::Key { .. } => self.has_key_format,
            Place::Value { .. } => self.has_value_format,
            Place::Header => false,
        };
        if has_format {
            let decoded = decoder.decode(bytes, place, usize::MAX);
            if decoded.is_fallback {
                self.fail(
                    "does not have the chosen format",
                    record,
                    "It is printed as with the format auto.",
                );
            }
            return match decoded.format {
                Format::Text | Format::Hex => Content::Text(decoded.text),
                _ => Content::Json(decoded.json()),
            };
        }
        if !self.is_raw
            && let Some(json) = decoder.by_schema(bytes, place)
        {
            return Content::Json(json);
        }
        if let Some(text) = decoder.by_encoding(bytes, place) {
            return Content::Text(text);
        }
        // Keys and headers beside a text are often numbers.
        if self.formats.encoding.is_some() && matches!(place, Place::Value { .. }) {
            self.fail("is not text in the chosen encoding", record, "It is printed as it is.");
        }
        Content::Bytes(bytes)
    }

    /// Reports what has gone wrong with the schemas of a record that was just decoded.
    pub fn report(&mut self, record: &ConsumerRecord, decoder: &Decoder) -> Result<(), ToolExit> {
        if self.is_raw {
            return Ok(());
        }
        let mut is_result_wrong = false;
        for notice in decoder.take_notices() {
            if self.needs_fields && !matches!(notice, Notice::Doubt(_) | Notice::UnknownFields(_)) {
                is_result_wrong = true;
                tool_exit::note_failure();
            }
            match notice {
                // The next records would fail too, so a result that needs the fields would be of no use.
                Notice::NoRegistry if self.has_lost_registry && self.needs_fields => {
                    return Err(self.without_registry(record, &self.registry_advice));
                }
                Notice::NoRegistry => {
                    self.warn("seems to have a schema", record, &self.registry_advice.clone());
                }
                Notice::UnknownSchema(reason) => {
                    self.fail("names an unknown schema, and is taken as it is", record, &reason)
                }
                Notice::Mismatch(reason) => {
                    self.fail("does not fit its schema, and is taken as it is", record, &reason)
                }
                Notice::UnknownFields(doubt) => self.warn("is not decoded in full", record, &doubt),
                Notice::RegistryFailure(error) => {
                    return Err(self.without_registry(record, &ToolExit::from(error).into_message()));
                }
                Notice::PossibleSchema(doubt) => {
                    self.warn("is taken as it is without --key-format or --value-format", record, &doubt)
                }
                Notice::Doubt(doubt) => {
                    self.warn("is ambiguous without --key-format or --value-format", record, &doubt)
                }
            }
        }
        self.has_decoded |= !is_result_wrong;
        if is_result_wrong && self.commits {
            return Err(ToolExit::error("The group stays before this record, because it is not decoded."));
        }
        Ok(())
    }

    fn without_registry(&self, record: &ConsumerRecord, reason: &str) -> ToolExit {
        let partition = self.topics.label(&partition_of(record));
        let result = if self.is_dump { "dump" } else { "output" };
        let remedy = match (self.looks_inside, self.is_dump) {
            (true, _) => "",
            (false, true) => " For a dump of the bytes without their schemas, add --raw.",
            (false, false) => " To take the bytes as they are, add --raw.",
        };
        ToolExit::error(format!(
            "The {result} is incomplete: offset {} of partition {partition} needs the schema registry.{remedy}\n{reason}",
            record.offset
        ))
    }

    /// Warns and goes on, but the exit code will be 1.
    fn fail(&mut self, kind: &'static str, record: &ConsumerRecord, detail: &str) {
        tool_exit::note_failure();
        self.warn(kind, record, detail);
    }

    /// Prints each kind of warning once.
    fn warn(&mut self, kind: &'static str, record: &ConsumerRecord, detail: &str) {
        if self.warnings.insert(kind) {
            let partition = self.topics.label(&partition_of(record));
            note!("WARN Offset {} of partition {partition} {kind}. {detail}", record.offset);
        }
    }
}

/// Reads a name that the console's API takes too.
fn choice<T: DeserializeOwned + Default>(parsed: &Parsed, option: &str, names: &str) -> Result<T, ToolExit> {
    let Some(name) = parsed.value(option)? else { return Ok(T::default()) };
    serde_json::from_value(name.into())
        .map_err(|_| ToolExit::error(format!("--{option} takes one of: {names}.")))
}

fn warn_of_unused(parsed: &Parsed, filter: &Filter) {
    let searches = ["search", "search-key", "search-value", "search-header"];
    for name in searches.into_iter().chain(["field", "filter"]) {
        if parsed.values(name) == [""] {
            note!("WARN The option --{name} is empty, and selects all records.");
        }
    }
    if parsed.has("match") && !searches.iter().any(|name| parsed.has(name)) {
        note!("WARN The option --match has no effect without --{}.", searches.join(" or --"));
    }
    if !filter.selects_all() || parsed.has("group-by") {
        return;
    }
    for name in chosen_schemas::OPTIONS.into_iter().chain(["encoding"]) {
        if parsed.has(name) && parsed.values("format") == ["dump"] {
            note!("WARN The option --{name} has no effect: a dump keeps the bytes.");
        }
    }
    for name in chosen_schemas::OPTIONS.into_iter().chain(["key-format", "value-format", "encoding"]) {
        if parsed.has(name) && (parsed.has("count") || parsed.has("bucket")) {
            note!("WARN The option --{name} has no effect on a count of all records.");
        }
    }
}
