//! Confluent's `JsonSchemaConverter`: plain JSON after a schema id. The values are those of `JsonConverter`.

mod schema;
mod text;

use std::rc::Rc;
use std::sync::Arc;

use barnabas_schema_client::{Format, Stored};
use connect_api::{Config, ConfigDef, Data, Error, Plugins, Result, Role, Schema, Value};

use crate::json::parse::{Parser, text_of};
use crate::json::read::Reader;
use crate::json::write::Writer;
use crate::json::{Style, decimal_format, has_numeric_decimals};
use crate::losses::Losses;
use crate::nulls;
use crate::registry::keys::{self, switch};
use crate::registry::{self, Decoder, Mapping, Translation};

/// The name of a struct with one field for each branch of a `oneOf`.
const ONE_OF: &str = "io.confluent.connect.json.OneOf";
/// The parameter of an enum. With a dot and a symbol, it is the parameter of that symbol.
const ENUM: &str = "io.confluent.connect.json.Enum";

#[derive(Clone, Copy)]
struct Settings {
    style: Style,
    allows_other_members: bool,
    has_optional_properties: bool,
    validates: bool,
    /// Whether the schema calls a decimal a number. It differs from `style` only in the [`Mapping::fallback`].
    declares_numbers: bool,
    /// The same for the payload.
    writes_numbers: bool,
}

struct JsonSchema {
    settings: Settings,
    losses: Losses,
}

pub(crate) fn register(plugins: &mut Plugins) {
    registry::add(plugins, "io.confluent.connect.json.JsonSchemaConverter", config_def, mapping);
}

pub(crate) fn is_union(schema: &Schema) -> bool {
    schema.name() == Some(ONE_OF)
}

fn config_def() -> ConfigDef {
    keys::common()
        .key(decimal_format())
        .key(switch(
            "object.additional.properties",
            true,
            "Whether the schema of a struct allows other members.",
        ))
        .key(switch(
            "use.optional.for.nonrequired",
            false,
            "Whether a property that is not required is an optional field.",
        ))
        .key(nulls::CONFLUENT.key())
        .key(switch("json.fail.invalid.schema", false, "Whether each record is checked against its schema."))
        .refuse_unless("flatten.singleton.unions", &["true"], "A `oneOf` of one type is read as that type.")
}

fn mapping(config: &Config, _: Role, losses: Losses) -> Box<dyn Mapping> {
    let settings = Settings {
        style: Style {
            has_numeric_decimals: has_numeric_decimals(config),
            replaces_null: nulls::CONFLUENT.replaces_null(config),
            fills_absent: nulls::CONFLUENT.fills_absent(config),
            is_json_schema: true,
        },
        allows_other_members: config.boolean("object.additional.properties"),
        has_optional_properties: config.boolean("use.optional.for.nonrequired"),
        validates: config.boolean("json.fail.invalid.schema"),
        declares_numbers: has_numeric_decimals(config),
        writes_numbers: has_numeric_decimals(config),
    };
    Box::new(JsonSchema { settings, losses })
}

impl Mapping for JsonSchema {
    fn format(&self) -> Format {
        Format::Json
    }

    fn translate(&self, schema: Option<&Schema>) -> Result<Translation> {
        let text = text::write(schema, self.settings)?.to_string();
        let schema = schema.cloned();
        let style = Style { has_numeric_decimals: self.settings.writes_numbers, ..self.settings.style };
        let encoder = move |value: &Value| {
            let mut out = Vec::with_capacity(128);
            Writer { out: &mut out, style }.value(schema.as_ref(), value).map(|()| out)
        };
        Ok(Translation { text, message: None, encoder: Box::new(encoder) })
    }

    /// Barnabas 0.4, like Confluent's converter until 2025, called a decimal a number even with BASE64. A registry may
    /// refuse to change that type, so such a subject keeps its schema, with defaults in Base64, and gets numbers.
    fn fallback(&self, keeps_bytes: bool) -> Option<(Box<dyn Mapping>, &'static str)> {
        if self.settings.declares_numbers {
            return None;
        }
        let settings = Settings { declares_numbers: true, writes_numbers: !keeps_bytes, ..self.settings };
        let effect = if keeps_bytes {
            "declares the decimals of keys as numbers. They stay in Base64, because other bytes would be another key. If a \
             consumer validates keys, write to a new topic"
        } else {
            "declares decimals as numbers, so they are written as numbers despite decimal.format=BASE64"
        };
        Some((Box::new(JsonSchema { settings, losses: self.losses.clone() }), effect))
    }

    fn connect_schema(&self, stored: &Stored) -> Result<Option<Schema>> {
        schema::read(stored, self.settings, None)
    }

    fn decoder(&self, stored: &Arc<Stored>, _: &[u32], version: Option<i32>) -> Result<Decoder> {
        let settings = self.settings;
        let schema = schema::read(stored, settings, version)?;
        let stored = Arc::clone(stored);
        let losses = self.losses.clone();
        Ok(Rc::new(move |payload| {
            if settings.validates {
                stored.schema.decode_as(&stored.schema, payload, &[]).map_err(Error::data)?;
            }
            let text = text_of(payload)?;
            let mut parser = Parser::new(&text);
            let node = parser.value()?;
            let value = Reader::new(settings.style, payload.len()).payload(
                schema.as_ref(),
                &node,
                &parser,
                &losses,
            )?;
            Ok(Data { schema: schema.clone(), value })
        }))
    }

    fn validates(&self) -> bool {
        self.settings.validates
    }
}
