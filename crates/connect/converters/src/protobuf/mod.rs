//! Confluent's `ProtobufConverter`. `prost-reflect` reads and writes the bytes.

mod decode;
mod encode;
mod schema;
mod text;

use std::rc::Rc;
use std::sync::Arc;

use barnabas_schema_client::{Format, Stored};
use connect_api::{Config, ConfigDef, Data, Error, Key, Plugins, Result, Role, Schema, Value};
use prost_reflect::DynamicMessage;
use prost_reflect::prost::Message as _;

use crate::budget::Budget;
use crate::losses::Losses;
use crate::nulls;
use crate::registry::keys::{self, switch};
use crate::registry::{self, Decoder, Mapping, Message, Translation};

/// The start of the name of a struct that stands for a `oneof`.
const UNION: &str = "io.confluent.connect.protobuf.Union.";
/// The parameter with an enum's name. With a dot and a symbol, it has that symbol's number.
const ENUM: &str = "io.confluent.connect.protobuf.Enum";
/// The parameter with a field's number.
const TAG: &str = "io.confluent.connect.protobuf.Tag";
/// The parameter with an integer's encoding, such as `sint32`.
const TYPE: &str = "io.confluent.connect.protobuf.Type";

const LABELS: &str = "optional.for.nullables";
const TIME_MODE: &str = "time.precision.mode";
/// Debezium's types for the texts of `time.precision.mode=isostring`.
const TIME_TEXT: &str = "io.debezium.time.IsoTime";
const TIMESTAMP_TEXT: &str = "io.debezium.time.ZonedTimestamp";

const DECIMAL: &str = "confluent.type.Decimal";
const DATE: &str = "google.type.Date";
const TIME: &str = "google.type.TimeOfDay";
const TIMESTAMP: &str = "google.protobuf.Timestamp";

/// The messages of `google/protobuf/wrappers.proto` in their order, each with the type of its value.
const WRAPPERS: [(&str, &str); 9] = [
    ("DoubleValue", "double"),
    ("FloatValue", "float"),
    ("Int64Value", "int64"),
    ("UInt64Value", "uint64"),
    ("Int32Value", "int32"),
    ("UInt32Value", "uint32"),
    ("BoolValue", "bool"),
    ("StringValue", "string"),
    ("BytesValue", "bytes"),
];

#[derive(Clone, Copy)]
struct Settings {
    has_full_names: bool,
    scrubs_names: bool,
    replaces_null: bool,
    has_integer_enums: bool,
    labels_nullables: bool,
    /// Whether written schemas have the label `optional`. An unset key changes only these, not those that are read.
    writes_labels: bool,
    /// Whether the user has chosen that a null becomes 0 or empty.
    drops_nulls: bool,
    has_text_times: bool,
    has_text_timestamps: bool,
    cuts_times: bool,
    wraps_nullables: bool,
    unwraps_root: bool,
    has_proto2_optionals: bool,
}

struct Protobuf {
    settings: Settings,
    losses: Losses,
}

pub(crate) fn register(plugins: &mut Plugins) {
    registry::add(plugins, "io.confluent.connect.protobuf.ProtobufConverter", config_def, mapping);
}

fn config_def() -> ConfigDef {
    keys::common()
        .key(switch("enhanced.protobuf.schema.support", false, "Whether the names of schemas keep their package."))
        .key(switch("scrub.invalid.names", false, "Whether characters that a name may not have are replaced."))
        .key(nulls::CONFLUENT.key())
        .key(switch("int.for.enums", false, "Whether an enum is read as its number instead of its symbol."))
        .key(Key::boolean(LABELS).optional().low().doc("Whether optional fields have the label `optional`. With `false`, a null is read back as 0 or empty. Unset, values get the label in a new subject, and otherwise at the first null."))
        .key(Key::string(TIME_MODE).optional().one_of(&["connect", "isostring"]).low().doc("A time or a timestamp is cut to milliseconds (`connect`), or read as text in ISO 8601 (`isostring`). Unset, a new sink reads timestamps as text, and any other time with finer digits is a bad record."))
        .key(switch("wrapper.for.nullables", false, "Whether optional primitives are messages such as `google.protobuf.StringValue`."))
        .key(switch("wrapper.for.raw.primitives", true, "Whether a record that is such a wrapper is read as its primitive."))
        .key(switch("optional.for.proto2", true, "Whether an unset `optional` field of proto2 is read as null."))
        .refuse_unless("flatten.unions", &["false"], "A `oneof` is read as a struct. Use the transform Flatten.")
        .refuse_unless("generate.index.for.unions", &["true"], "The field of a `oneof` ends with its index. Use the transform ReplaceField.")
        .refuse_unless("generate.struct.for.nulls", &["false"], "An unset message is read as null.")
}

fn mapping(config: &Config, role: Role, losses: Losses) -> Box<dyn Mapping> {
    let wraps_nullables = config.boolean("wrapper.for.nullables");
    // Labels change the bytes of a key, and so its partition.
    let adds_labels = !config.is_set(LABELS) && !wraps_nullables && role == Role::Value;
    let settings = Settings {
        has_full_names: config.boolean("enhanced.protobuf.schema.support"),
        scrubs_names: config.boolean("scrub.invalid.names"),
        replaces_null: nulls::CONFLUENT.replaces_null(config),
        has_integer_enums: config.boolean("int.for.enums"),
        labels_nullables: config.boolean(LABELS),
        writes_labels: config.boolean(LABELS) || adds_labels,
        drops_nulls: config.is_set(LABELS) && !config.boolean(LABELS),
        has_text_times: config.string(TIME_MODE) == "isostring",
        has_text_timestamps: config.string(TIME_MODE) == "isostring",
        cuts_times: config.string(TIME_MODE) == "connect",
        wraps_nullables,
        unwraps_root: config.boolean("wrapper.for.raw.primitives"),
        has_proto2_optionals: config.boolean("optional.for.proto2"),
    };
    Box::new(Protobuf { settings, losses })
}

impl Mapping for Protobuf {
    fn format(&self) -> Format {
        Format::Protobuf
    }

    fn translate(&self, schema: Option<&Schema>) -> Result<Translation> {
        let no_schema =
            || Error::data("ProtobufConverter needs records with a schema. Use JsonConverter for others.");
        let settings = self.settings;
        let schema = schema.ok_or_else(no_schema)?.clone();
        let (text, name) = text::write(&schema, settings)?;
        let file = schemas::Schema::parse(Format::Protobuf, &text, &[]).map_err(Error::data)?;
        let descriptor =
            file.message_descriptor(&file.message_indexes(&name).unwrap_or_default()).map_err(Error::data)?;
        let writer = encode::Encoder { settings, losses: self.losses.clone() };
        let encoder = move |value: &Value| Ok(writer.message(&descriptor, &schema, value)?.encode_to_vec());
        Ok(Translation { text, message: Some(name), encoder: Box::new(encoder) })
    }

    fn check_payload(&self, payload: &[u8], own: Message<'_>, target: Message<'_>) -> Result<()> {
        if self.settings.drops_nulls {
            return Ok(());
        }
        let descriptor =
            |(schema, indexes): Message<'_>| schema.message_descriptor(indexes).map_err(Error::data);
        let message = DynamicMessage::decode(descriptor(own)?, payload).map_err(Error::data)?;
        encode::check_nulls(&message, &descriptor(target)?)
    }

    fn fallback(&self, _: bool) -> Option<(Box<dyn Mapping>, &'static str)> {
        if self.settings.writes_labels == self.settings.labels_nullables {
            return None;
        }
        let settings = Settings { writes_labels: false, ..self.settings };
        let effect = "lacks the label optional, so the first null needs a new version";
        Some((Box::new(Protobuf { settings, losses: self.losses.clone() }), effect))
    }

    fn keeps_registered_fallback(&self) -> bool {
        true
    }

    fn connect_schema(&self, stored: &Stored) -> Result<Option<Schema>> {
        let descriptor = stored.schema.message_descriptor(&[0]).map_err(Error::data)?;
        schema::read(&descriptor, self.settings, None).map(Some)
    }

    fn decoder(&self, stored: &Arc<Stored>, message: &[u32], version: Option<i32>) -> Result<Decoder> {
        let mut settings = self.settings;
        // Times of day stay, because a sink moves only Connect's type to its zone.
        settings.has_text_timestamps |=
            !settings.cuts_times && self.losses.health().is_new_sink() == Some(true);
        let losses = self.losses.clone();
        let descriptor = stored.schema.message_descriptor(message).map_err(Error::data)?;
        let schema = schema::read(&descriptor, settings, version)?;
        Ok(Rc::new(move |payload| {
            let message = DynamicMessage::decode(descriptor.clone(), payload.clone()).map_err(Error::data)?;
            let value =
                decode::Decoder { settings, losses: &losses, budget: Budget::for_bytes(payload.len()) }
                    .message(&schema, &message)?;
            Ok(Data::new(schema.clone(), value))
        }))
    }
}

fn is_union(schema: &Schema) -> bool {
    schema.name().is_some_and(|name| name.starts_with(UNION))
}
