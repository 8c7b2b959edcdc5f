//! `EventRouter` turns each row that is inserted into an outbox table into a record of the topic that the row names.

use connect_api::{
    Config, ConfigDef, ConfigError, Data, Error, Health, Key, Origin, Outcome, Record, Regex, Result, Schema,
    SchemaBuilder, Struct, Transform, Type, refusal,
};
use connect_converters::times;
use tracing::{error, warn};

use super::{field, is_event, json, take_row, typed};
use crate::Made;
use crate::headers::typed_header;
use crate::routing::Router;
use crate::shape;

const PLACEMENT: &str = "table.fields.additional.placement";
const ON_UPDATE: &str = "table.op.invalid.behavior";
const TYPE: &str = "table.field.event.type";
const NO_TRACING: &str =
    "Spans are not traced. Copy the context into a header with `table.fields.additional.placement`.";

pub fn keys() -> ConfigDef {
    let text = |name, default, doc| Key::string(name).default(default).low().doc(doc);
    let placement = Key::list(PLACEMENT)
        .optional()
        .high()
        .doc("`column:place` or `column:place:name`. The place is `header`, `envelope` or `partition`.");
    let on_update = Key::string(ON_UPDATE).optional().one_of_ignoring_case(&["warn", "error", "fatal"]);
    let on_null = Key::string("table.json.payload.null.behavior")
        .default("ignore")
        .one_of_ignoring_case(&["ignore", "optional_bytes"]);
    ConfigDef::new()
        .key(text("table.field.event.id", "id", "The column for the header `id`."))
        .key(text("table.field.event.key", "aggregateid", "The column for the key."))
        .key(text(TYPE, "type", "Debezium does not use it either. Another value gives a warning."))
        .key(text("table.field.event.payload", "payload", "The column for the value."))
        .key(
            Key::string("table.field.event.timestamp")
                .optional()
                .doc("The column for the timestamp. Without it, the event's `ts_ms`."),
        )
        .key(shape::parsed_by(placement, parse_placements))
        .key(
            Key::boolean("table.fields.additional.error.on.missing")
                .default(true)
                .doc("Whether a missing one of those columns is an error."),
        )
        .key(
            Key::string("table.field.event.schema.version")
                .optional()
                .low()
                .doc("The column for the version of the envelope's schema."),
        )
        .key(on_update.doc("An update is dropped with a `warn` or an `error` in the log, or it is `fatal`. Unset, it is a bad record."))
        .key(
            Key::boolean("table.expand.json.payload")
                .default(false)
                .doc("Whether a payload of JSON text becomes a struct."),
        )
        .key(on_null.doc("A null in that JSON is left out (`ignore`), or is a field of `optional_bytes`."))
        .key(text("route.by.field", "aggregatetype", "The column that chooses the topic.").high())
        .key(
            text("route.topic.regex", "(?<routedByValue>.*)", "A regular expression for that column.")
                .validator(Regex::validator),
        )
        .key(text("route.topic.replacement", "outbox.event.${routedByValue}", "The topic.").high())
        .key(
            Key::boolean("route.tombstone.on.empty.payload")
                .default(false)
                .high()
                .doc("Whether an empty payload gives a tombstone."),
        )
        .refuse_unless("tracing.span.context.field", &["tracingspancontext"], NO_TRACING)
        .refuse_unless("tracing.operation.name", &["debezium-read"], NO_TRACING)
        .refuse_unless("tracing.with.context.field.only", &["false"], NO_TRACING)
        .refuse_unless(
            "field.name.adjustment.mode",
            &["none"],
            "The names in a payload stay. Rename them with `ReplaceField`.",
        )
}

#[derive(Clone, Copy, PartialEq)]
enum Place {
    Header,
    Envelope,
    Partition,
}

struct Placement {
    column: String,
    place: Place,
    name: String,
}

fn parse_placements(items: &[String]) -> Result<Vec<Placement>, ConfigError> {
    let parse = |item: &str| {
        let parts: Vec<&str> = shape::colon_parts(item).into_iter().map(str::trim).collect();
        let ([column @ name, place] | [column, place, name]) = parts[..] else { return None };
        let places =
            [("header", Place::Header), ("envelope", Place::Envelope), ("partition", Place::Partition)];
        let (_, place) = places.into_iter().find(|(known, _)| known.eq_ignore_ascii_case(place))?;
        Some(Placement { column: column.to_owned(), place, name: name.to_owned() })
    };
    let invalid = |item| {
        ConfigError::invalid(PLACEMENT, item, "Write column:header, column:envelope or column:partition.")
    };
    items.iter().map(|item| parse(item).ok_or_else(|| invalid(item))).collect()
}

struct EventRouter {
    config: Config,
    health: Health,
    placements: Vec<Placement>,
    router: Router,
}

pub fn make(config: &Config) -> Made {
    if config.string(TYPE) != "type" {
        warn!("{TYPE} has no effect. To pass the column on, name it in {PLACEMENT}.");
    }
    let router = Router::new(config.string("route.topic.regex"), config.string("route.topic.replacement"))?;
    Ok(Box::new(EventRouter {
        config: config.clone(),
        health: Health::default(),
        placements: parse_placements(config.list(PLACEMENT))?,
        router,
    }))
}

impl Transform for EventRouter {
    fn set_health(&mut self, health: Health) {
        self.health = health;
    }

    fn apply(&mut self, record: &mut Record, _: Option<&Origin>) -> Result<Outcome> {
        if record.value.value.is_null() {
            return Ok(Outcome::Drop);
        }
        if !is_event(record) {
            return Ok(Outcome::Keep);
        }
        let mut event = shape::take_struct(&mut record.value.value, "Detect Debezium Operation")?;
        match typed(&event, "op", Type::String)?.as_str() {
            // Applications empty their outbox after its rows are captured.
            Some("d" | "t") => return Ok(Outcome::Drop),
            Some("u") => return self.on_update(&record.topic).map(|()| Outcome::Drop),
            _ => {}
        }
        let row = shape::take_struct(&mut take_row(&mut event, "after")?.1, "Read Outbox Event")?;
        let payload = self.payload(&row)?;
        record.timestamp = self.timestamp(&event, &row)?;
        let (schema, id) = field(&row, self.config.string("table.field.event.id"))?;
        record.headers.push(typed_header("id", schema, id.clone())?);
        self.fill(record, &row, payload).map(|()| Outcome::Keep)
    }
}

impl EventRouter {
    fn on_update(&self, topic: &str) -> Result<()> {
        let message = format!(
            "Unexpected update message received from {topic}. Rows of an outbox must only be inserted"
        );
        match self.config.string(ON_UPDATE).to_lowercase().as_str() {
            "" => {
                let accept = format_args!("the transform's key {ON_UPDATE}=warn");
                return Err(refusal(message, "insert a new row for each event", accept));
            }
            "warn" => warn!("{message}. It is dropped."),
            "error" => error!("{message}. It is dropped."),
            _ => return Err(Error::data(message)),
        }
        Ok(())
    }

    fn payload(&self, row: &Struct) -> Result<Data> {
        let column = self.config.string("table.field.event.payload");
        let (schema, value) = field(row, column)
            .map_err(|_| Error::data(format_args!("Unable to find payload field {column} in event")))?;
        if self.config.boolean("table.expand.json.payload") && !value.is_null() {
            let keeps_nulls =
                !self.config.string("table.json.payload.null.behavior").eq_ignore_ascii_case("ignore");
            let text = value.as_str();
            match json::expand(text.unwrap_or_default(), column, keeps_nulls, self.health.accepted_losses())? {
                Some(expanded) => return Ok(expanded),
                None if text.is_some_and(|text| text.trim().is_empty()) => {}
                None => self.health.note(
                    "EventRouter passes a payload on as it is, because it is too large, or is not a JSON object or array \
                     with one type in each array.",
                ),
            }
        }
        Ok(Data::new(schema.clone(), value.clone()))
    }

    fn timestamp(&self, event: &Struct, row: &Struct) -> Result<Option<i64>> {
        let of_event = || Ok(typed(event, "ts_ms", Type::Int64)?.as_i64());
        let Some(column) = self.config.optional_string("table.field.event.timestamp") else {
            return of_event();
        };
        let (schema, _) = field(row, column)
            .map_err(|_| Error::data(format_args!("Unable to find timestamp field {column} in event")))?;
        let value = row.get_without_default(column)?;
        if value.is_null() {
            return of_event();
        }
        times::epoch_millis(Some(schema), value).map(Some).ok_or_else(|| {
            let unnamed = format!("{} (without logical schema name)", schema.kind());
            let name = schema.name().unwrap_or(&unnamed);
            Error::data(format_args!("Unsupported field type {name} for event timestamp"))
        })
    }

    /// The placements of one kind that count for this row.
    fn placed<'a>(&'a self, place: Place, row: &'a Struct) -> impl Iterator<Item = &'a Placement> {
        let is_strict = self.config.boolean("table.fields.additional.error.on.missing");
        self.placements
            .iter()
            .filter(move |one| one.place == place && (is_strict || row.schema().field(&one.column).is_some()))
    }

    fn fill(&mut self, record: &mut Record, row: &Struct, payload: Data) -> Result<()> {
        let column = self.config.string("route.by.field");
        let route = typed(row, column, Type::String)?.as_str();
        let route = route.ok_or_else(|| {
            Error::data(format_args!("The column {column} is null, so the event has no topic"))
        })?;
        for header in self.placed(Place::Header, row) {
            let (schema, value) = field(row, &header.column)?;
            record.headers.push(typed_header(&header.name, schema, value.clone())?);
        }
        let partition = self
            .placed(Place::Partition, row)
            .last()
            .map(|one| typed(row, &one.column, Type::Int32))
            .transpose()?;
        record.partition =
            partition.and_then(|partition| partition.as_i64()).map(|partition| partition as i32);
        let (schema, key) = field(row, self.config.string("table.field.event.key"))?;
        record.key = Data::new(schema.clone(), key.clone());
        let is_empty =
            payload.value.is_null() || payload.value.as_str().is_some_and(|text| text.trim().is_empty());
        record.value = match self.placements.iter().any(|one| one.place == Place::Envelope) {
            _ if is_empty && self.config.boolean("route.tombstone.on.empty.payload") => Data::NULL,
            true => self.envelope(row, route, payload)?,
            false => payload,
        };
        record.topic = self.router.route(route)?;
        Ok(())
    }

    fn envelope(&self, row: &Struct, route: &str, payload: Data) -> Result<Data> {
        let mut builder = SchemaBuilder::structure().name(envelope_name(row.schema(), route));
        if let Some(column) = self.config.optional_string("table.field.event.schema.version")
            && let Some(version) = typed(row, column, Type::Int32)?.as_i64()
        {
            builder = builder.version(version as i32);
        }
        builder =
            payload.schema.into_iter().fold(builder, |builder, schema| builder.field("payload", schema));
        let mut values = vec![payload.value];
        for placement in self.placed(Place::Envelope, row) {
            let (schema, value) = field(row, &placement.column)?;
            builder = builder.try_field(&placement.name, schema.clone())?;
            values.push(value.clone());
        }
        Ok(shape::close(&builder.build(), values)?.into())
    }
}

/// The name of the row's schema, with the route before its last part.
fn envelope_name(row: &Schema, route: &str) -> String {
    match row.name().map(|name| name.rsplit_once('.').ok_or(name)) {
        Some(Ok((namespace, last))) => format!("{namespace}.{route}.{last}"),
        Some(Err(name)) => format!("{route}.{name}"),
        None => route.to_owned(),
    }
}
