//! The properties of an AMQP message, to and from the headers of a record.

use bytes::{BufMut, Bytes};
use connect_api::{Data, Header, Map, Result, Schema, SchemaBuilder, Str, Type, Value, values};

use super::fields::{Reader, put_short_string, put_table};

#[derive(Clone, Copy)]
enum Kind {
    Text,
    Number,
    Time,
    Table,
}

/// In the order of their flags, from the highest bit down.
const PROPERTIES: [(&str, Kind); 13] = [
    ("rabbitmq.content.type", Kind::Text),
    ("rabbitmq.content.encoding", Kind::Text),
    ("rabbitmq.headers.", Kind::Table),
    ("rabbitmq.delivery.mode", Kind::Number),
    ("rabbitmq.priority", Kind::Number),
    ("rabbitmq.correlation.id", Kind::Text),
    ("rabbitmq.reply.to", Kind::Text),
    ("rabbitmq.expiration", Kind::Text),
    ("rabbitmq.message.id", Kind::Text),
    ("rabbitmq.timestamp", Kind::Time),
    ("rabbitmq.type", Kind::Text),
    ("rabbitmq.user.id", Kind::Text),
    ("rabbitmq.app.id", Kind::Text),
];

const HAS_HEADERS: u16 = 0x2000;
const HAS_DELIVERY_MODE: u16 = 0x1000;
const HAS_CORRELATION_ID: u16 = 0x0400;

/// Makes a record's headers from a message's properties.
pub struct Decoder {
    timestamp: Schema,
}

impl Decoder {
    pub fn new() -> Decoder {
        Decoder { timestamp: SchemaBuilder::timestamp().optional().build() }
    }

    /// Adds a header for each property, which is null if the property is absent, and one for each AMQP header.
    pub fn decode(&self, properties: Bytes, headers: &mut Vec<Header>) -> Result<()> {
        let mut reader = Reader(properties);
        let flags = reader.u16()?;
        for (index, (name, kind)) in PROPERTIES.into_iter().enumerate() {
            let is_set = flags & (0x8000 >> index) != 0;
            let data = match kind {
                Kind::Text if is_set => reader.short_data(Schema::optional)?,
                Kind::Text => Data::new(Schema::optional(Type::String), Value::Null),
                Kind::Number => Data::new(
                    Schema::optional(Type::Int32),
                    is_set.then(|| reader.u8()).transpose()?.map(i32::from),
                ),
                Kind::Time => {
                    Data::new(self.timestamp.clone(), is_set.then(|| reader.timestamp()).transpose()?)
                }
                Kind::Table => {
                    let table = if is_set { reader.table()? } else { Map::new() };
                    headers.extend(
                        table.into_iter().map(|(key, value)| self.header(format!("{name}{key}"), value)),
                    );
                    continue;
                }
            };
            headers.push(Header::new(Str::from_static(name), data));
        }
        Ok(())
    }

    fn header(&self, name: String, value: Value) -> Header {
        let schema = match &value {
            Value::Timestamp(_) => Some(self.timestamp.clone()),
            Value::Decimal(decimal) => Some(SchemaBuilder::decimal(decimal.scale()).build()),
            // Their items may have different types.
            Value::Array(_) | Value::Map(_) => None,
            other => values::infer_schema(other),
        };
        Header::new(name, Data::new(schema, value))
    }
}

/// The properties that the sink sets.
pub fn encode(headers: &Map, is_persistent: bool, correlation_id: Option<&str>) -> Result<Bytes> {
    let mut out = Vec::new();
    let has_headers = if headers.is_empty() { 0 } else { HAS_HEADERS };
    out.put_u16(has_headers | HAS_DELIVERY_MODE | correlation_id.map_or(0, |_| HAS_CORRELATION_ID));
    if !headers.is_empty() {
        put_table(&mut out, headers)?;
    }
    out.put_u8(if is_persistent { 2 } else { 1 });
    if let Some(id) = correlation_id {
        put_short_string(&mut out, "The key, which becomes the correlation id,", id)?;
    }
    Ok(out.into())
}
