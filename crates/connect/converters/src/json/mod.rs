//! Kafka's `JsonConverter`: plain JSON, or an envelope `{"schema": ..., "payload": ...}`.

mod envelope;
pub(crate) mod parse;
pub(crate) mod read;
pub(crate) mod write;

use std::rc::Rc;

use connect_api::{Bytes, Config, ConfigDef, Data, Error, Health, Key, Result, Schema, Width};

use crate::cache::Cache;
use crate::losses::Losses;
use crate::nulls::{self, NullSetting};
use crate::plain::{Codec, common_keys};
use parse::{Node, Parser};
use read::Reader;
use write::Writer;

const NO_ENVELOPE: &str = "JsonConverter with schemas.enable requires \"schema\" and \"payload\" fields and may not contain \
    additional fields. If you are trying to deserialize plain JSON data, set schemas.enable=false in your converter \
    configuration.";

/// How values look in JSON.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Style {
    pub has_numeric_decimals: bool,
    pub replaces_null: bool,
    /// Whether an absent member, or a null that the schema forbids, is read as the default.
    pub fills_absent: bool,
    /// Confluent's JSON Schema converter has unions, writes a map's entry as an object, and allows missing fields.
    pub is_json_schema: bool,
}

/// Converts values to JSON and back, with the bytes of Kafka's class of this name.
pub struct JsonConverter {
    style: Style,
    has_envelope: bool,
    /// `schema.content`
    fixed_schema: Option<Schema>,
    /// The envelope up to the payload.
    openings: Cache<Option<Schema>, Rc<[u8]>>,
    /// By the text of the schema in an envelope.
    schemas: Cache<Rc<str>, Option<Schema>>,
    buffer: Vec<u8>,
    losses: Losses,
}

impl JsonConverter {
    /// The converter's keys.
    pub fn config_def() -> ConfigDef {
        let schemas = [
            Key::boolean("schemas.enable").default(true).display("Enable Schemas", Width::Medium).doc(
                "Whether each record is an envelope with its schema and its payload. Set it to false for plain JSON.",
            ),
            Key::int("schemas.cache.size")
                .default(1000)
                .display("Schema Cache Size", Width::Medium)
                .doc("The most schemas that the converter keeps."),
            Key::string("schema.content").optional().display("Schema Content", Width::Medium).doc(
                "For a sink with `schemas.enable=true`: the schema of all records, as an envelope has it. The records are then plain JSON.",
            ),
        ];
        let mut keys =
            schemas.into_iter().fold(common_keys().group("Schemas"), |keys, key| keys.key(key.high()));
        keys = keys.group("Serialization").key(decimal_format().display("Decimal Format", Width::Medium));
        keys.key(nulls::KAFKA.key().display("Replace null with default", Width::Medium))
    }

    /// A converter with this configuration.
    pub fn new(config: &Config) -> Result<JsonConverter> {
        let style = Style {
            has_numeric_decimals: has_numeric_decimals(config),
            replaces_null: nulls::KAFKA.replaces_null(config),
            fills_absent: nulls::KAFKA.fills_absent(config),
            is_json_schema: false,
        };
        let content = Some(config.string("schema.content")).filter(|text| !text.is_empty());
        let schema = content.map(|text| {
            envelope::read_schema(&Parser::new(text).value()?, &mut Reader::new(style, text.len()))
        });
        let schema = schema
            .transpose()
            .map_err(|error| Error::config(format_args!("schema.content is invalid: {error}")))?;
        let entries_max = config.integer("schemas.cache.size");
        Ok(JsonConverter {
            style,
            has_envelope: config.boolean("schemas.enable"),
            fixed_schema: schema.flatten(),
            openings: Cache::new(entries_max),
            schemas: Cache::new(entries_max),
            buffer: Vec::new(),
            losses: Losses::default(),
        })
    }

    /// The JSON of a value. Null without a schema has none.
    pub fn to_json(&mut self, Data { schema, value }: &Data) -> Result<Option<&[u8]>> {
        if schema.is_none() && value.is_null() {
            return Ok(None);
        }
        let style = self.style;
        self.buffer.clear();
        if self.has_envelope {
            let make =
                || envelope::opening(schema.as_ref(), style).map(|text| (Rc::from(&text[..]), text.len()));
            self.buffer.extend_from_slice(self.openings.get_or_make(schema, make)?);
        }
        Writer { out: &mut self.buffer, style }.value(schema.as_ref(), value)?;
        if self.has_envelope {
            self.buffer.push(b'}');
        }
        Ok(Some(&self.buffer))
    }

    /// The value of JSON.
    pub fn parse(&mut self, bytes: &Bytes) -> Result<Data> {
        let text = parse::text_of(bytes)?;
        let (mut parser, mut reader) = (Parser::new(&text), Reader::new(self.style, bytes.len()));
        let (schema, payload) = match &self.fixed_schema {
            _ if !self.has_envelope => (None, parser.document()?),
            Some(schema) => (Some(schema.clone()), parser.document()?),
            None => self.open_envelope(&mut parser, &mut reader)?,
        };
        // `schema.content` may choose some fields, but the schema in an envelope is the record's own.
        reader.needs_all_members = self.fixed_schema.is_none();
        Ok(Data { value: reader.payload(schema.as_ref(), &payload, &parser, &self.losses)?, schema })
    }

    fn open_envelope<'a>(
        &mut self,
        parser: &mut Parser<'a>,
        reader: &mut Reader,
    ) -> Result<(Option<Schema>, Node<'a>)> {
        let (mut schema, mut payload, mut has_others) = (None, None, false);
        if !parser.accept(b'{') {
            return parser.document().and(Err(Error::data(NO_ENVELOPE)));
        }
        parser.members(|parser, name| {
            match &*name {
                "schema" => schema = Some(self.schema_at(parser, reader)?),
                "payload" => payload = Some(parser.value()?),
                _ => has_others = parser.value().map(|_| true)?,
            }
            Ok(())
        })?;
        let (schema, payload) =
            schema.zip(payload).filter(|_| !has_others).ok_or_else(|| Error::data(NO_ENVELOPE))?;
        Ok((schema?, payload))
    }

    /// The outer error is one of syntax. The inner one counts only if the record is an envelope.
    fn schema_at(&mut self, parser: &mut Parser<'_>, reader: &mut Reader) -> Result<Result<Option<Schema>>> {
        if let Some((_, schema)) = self.schemas.last().filter(|(text, _)| parser.accept_text(text)) {
            return Ok(Ok(schema.clone()));
        }
        let (node, text) = parser.value_and_text()?;
        // Defaults can take far more memory than their text.
        let before = reader.budget.bytes_left();
        let make =
            || Ok((envelope::read_schema(&node, reader)?, text.len() + before - reader.budget.bytes_left()));
        Ok(self.schemas.get_or_make(&text.into(), make).cloned())
    }
}

impl Codec for JsonConverter {
    const NULL_SETTING: Option<NullSetting> = Some(nulls::KAFKA);

    fn write(&mut self, data: &Data) -> Result<Option<Bytes>> {
        Ok(self.to_json(data)?.map(Bytes::copy_from_slice))
    }

    fn read(&mut self, bytes: Option<&Bytes>) -> Result<Data> {
        bytes.map_or(Ok(Data::NULL), |bytes| self.parse(bytes))
    }

    fn set_health(&mut self, health: Health) {
        self.losses.set_health(&health);
    }
}

pub(crate) fn decimal_format() -> Key {
    let doc = "How a decimal is written: BASE64 (its unscaled bytes) or NUMERIC. Both are read.";
    Key::string("decimal.format")
        .default("BASE64")
        .one_of_ignoring_case(&["BASE64", "NUMERIC"])
        .low()
        .doc(doc)
}

pub(crate) fn has_numeric_decimals(config: &Config) -> bool {
    config.string("decimal.format").eq_ignore_ascii_case("NUMERIC")
}
