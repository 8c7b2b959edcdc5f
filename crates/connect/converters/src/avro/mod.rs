//! Connect's schemas and values as Avro, in the mapping of Confluent's `AvroConverter`. Sinks that write Avro files and
//! sources that start from an Avro schema use it without a registry.

mod decimals;
mod decode;
mod encode;
mod layout;
mod text;

use std::rc::Rc;
use std::sync::Arc;

use barnabas_schema_client::{Format, Stored};
use connect_api::{Bytes, Config, ConfigDef, Data, Error, Key, Plugins, Result, Role, Schema, Value};

use crate::losses::Losses;
use crate::nulls;
use crate::registry::keys::{self, switch};
use crate::registry::{self, Decoder, Mapping, Translation};
pub use decimals::DecimalType;
use layout::{Node, Wire};

const NAMESPACE: &str = "io.confluent.connect.avro";
/// The name of a struct with one field for each branch of a union.
const UNION: &str = "io.confluent.connect.avro.Union";
/// The parameter with an enum's name. With a dot and a symbol, it is the parameter of that symbol.
const ENUM: &str = "io.confluent.connect.avro.Enum";
/// The record that holds data without a schema.
const ANYTHING: &str = "io.confluent.connect.avro.Anything";
/// The parameter of a schema whose default belongs to its field.
const FIELD_DEFAULT: &str = "io.confluent.connect.avro.field.default";
const FIXED_SIZE: &str = "connect.fixed.size";
pub(crate) const PRECISION: &str = "connect.decimal.precision";
const PRECISION_DEFAULT: i64 = 64;
const STANDARD_DECIMALS: &str = "standard.decimals";

/// The settings of the mapping. The default is Confluent's, except that it keeps nulls.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// `connect.meta.data`
    pub has_metadata: bool,
    /// `enhanced.avro.schema.support`
    pub is_enhanced: bool,
    /// `scrub.invalid.names`
    pub scrubs_names: bool,
    /// The opposite of `ignore.default.for.nullables`.
    pub replaces_null: bool,
    /// `allow.optional.map.keys`
    pub allows_optional_keys: bool,
    /// `standard.decimals`
    pub has_standard_decimals: bool,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            has_metadata: true,
            is_enhanced: false,
            scrubs_names: false,
            replaces_null: false,
            allows_optional_keys: false,
            has_standard_decimals: false,
        }
    }
}

/// An Avro schema together with its Connect schema.
#[derive(Debug)]
pub struct Avro {
    text: String,
    root: Node,
    settings: Settings,
}

impl Avro {
    /// The Avro schema for a Connect schema. Data without a schema gets Confluent's record `Anything`.
    pub fn from_connect(schema: Option<&Schema>, settings: Settings) -> Result<Avro> {
        Avro::parse(&text::write(schema, settings)?.to_string(), settings)
    }

    /// Reads the text of an Avro schema.
    pub fn parse(text: &str, settings: Settings) -> Result<Avro> {
        Avro::of(&schemas::Schema::parse(Format::Avro, text, &[]).map_err(Error::data)?, settings, None)
    }

    fn of(schema: &schemas::Schema, settings: Settings, version: Option<i32>) -> Result<Avro> {
        let text = schema.formatted("resolved").map_err(Error::data)?.unwrap_or_default();
        let root = layout::read(&serde_json::from_str(&text).map_err(Error::data)?, settings, version)?;
        Ok(Avro { text, root, settings })
    }

    /// The Avro schema as JSON.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The Connect schema of the values that [`Avro::decode`] gives.
    pub fn schema(&self) -> Option<&Schema> {
        self.root.schema.as_ref()
    }

    /// Appends a value in Avro's binary encoding. After an error, `out` may end with a part of it.
    pub fn encode(&self, value: &Value, out: &mut Vec<u8>) -> Result<()> {
        encode::Encoder { out, replaces_null: self.settings.replaces_null }.value(&self.root, value)
    }

    /// Reads one value in Avro's binary encoding. Its strings and bytes share the buffer.
    pub fn decode(&self, bytes: &Bytes) -> Result<Value> {
        decode::read(&self.root, bytes)
    }
}

pub(crate) fn register(plugins: &mut Plugins) {
    registry::add(plugins, "io.confluent.connect.avro.AvroConverter", config_def, mapping);
}

fn config_def() -> ConfigDef {
    keys::common()
        .key(switch(
            "connect.meta.data",
            true,
            "Whether the Avro schema carries Connect's names, versions, parameters and defaults.",
        ))
        .key(switch(
            "enhanced.avro.schema.support",
            false,
            "Whether enums stay enums, and the fields of a union have full names.",
        ))
        .key(switch(
            "scrub.invalid.names",
            false,
            "Whether characters that a name may not have are replaced.",
        ))
        .key(nulls::CONFLUENT.key())
        .key(switch(
            "allow.optional.map.keys",
            false,
            "Whether a map with optional string keys is an Avro map.",
        ))
        .key(Key::boolean(STANDARD_DECIMALS).optional().low().doc(
            "Whether a decimal whose scale is negative or above its precision gets a type that Avro allows. Unset, it does unless the subject has the other type.",
        ))
        .refuse_unless("flatten.singleton.union", &["true"], "A union of one type is read as that type.")
        .refuse_unless("discard.type.doc.default", &["false"], "The docs and defaults of types are kept.")
}

struct AvroMapping {
    settings: Settings,
    has_fallback: bool,
}

fn mapping(config: &Config, _: Role, _: Losses) -> Box<dyn Mapping> {
    let has_fallback = !config.is_set(STANDARD_DECIMALS);
    let settings = Settings {
        has_metadata: config.boolean("connect.meta.data"),
        is_enhanced: config.boolean("enhanced.avro.schema.support"),
        scrubs_names: config.boolean("scrub.invalid.names"),
        replaces_null: nulls::CONFLUENT.replaces_null(config),
        allows_optional_keys: config.boolean("allow.optional.map.keys"),
        has_standard_decimals: has_fallback || config.boolean(STANDARD_DECIMALS),
    };
    Box::new(AvroMapping { settings, has_fallback })
}

// In Confluent's records, a schema `bytes` has its bytes without a length.
impl Mapping for AvroMapping {
    fn format(&self) -> Format {
        Format::Avro
    }

    fn translate(&self, schema: Option<&Schema>) -> Result<Translation> {
        let avro = Avro::from_connect(schema, self.settings)?;
        let text = avro.text.clone();
        let encoder = move |value: &Value| {
            if let (Wire::Bytes, Some(schema)) = (&avro.root.wire, avro.schema()) {
                return encode::bytes_of(schema, value).map(Vec::from);
            }
            let mut out = Vec::with_capacity(128);
            avro.encode(value, &mut out).map(|()| out)
        };
        Ok(Translation { text, message: None, encoder: Box::new(encoder) })
    }

    fn check_target(&self, own: &schemas::Schema, target: &schemas::Schema) -> Result<()> {
        // A schema that Connect cannot express, such as a recursive one, can still be written.
        let connect = |schema| Avro::of(schema, self.settings, None).ok()?.root.schema;
        match (connect(own), connect(target)) {
            (Some(own), Some(target)) => decimals::check_scales(&own, &target, "value"),
            _ => Ok(()),
        }
    }

    fn fallback(&self, _: bool) -> Option<(Box<dyn Mapping>, &'static str)> {
        if !self.has_fallback {
            return None;
        }
        let settings = Settings { has_standard_decimals: false, ..self.settings };
        let effect =
            "has a decimal type that Avro forbids, and keeps it. Readers outside Connect may refuse it";
        Some((Box::new(AvroMapping { settings, has_fallback: false }), effect))
    }

    fn keeps_registered_fallback(&self) -> bool {
        true
    }

    fn connect_schema(&self, stored: &Stored) -> Result<Option<Schema>> {
        Ok(Avro::of(&stored.schema, self.settings, None)?.root.schema)
    }

    fn decoder(&self, stored: &Arc<Stored>, _: &[u32], version: Option<i32>) -> Result<Decoder> {
        let avro = Avro::of(&stored.schema, self.settings, version)?;
        Ok(Rc::new(move |payload| {
            let value = match (&avro.root.wire, avro.schema()) {
                (Wire::Bytes, Some(schema)) => decode::from_bytes(schema, payload.clone())?,
                _ => avro.decode(payload)?,
            };
            Ok(Data { schema: avro.schema().cloned(), value })
        }))
    }
}
