//! Makes a record of a syslog message. A message in no known format keeps its text and has the type `UNKNOWN`.

use std::sync::Arc;

use connect_api::java::Civil;
use connect_api::{Map, Record, Schema, SchemaBuilder, Struct, Type, Value};
use syslog_loose::{Message, Protocol, StructuredElement, Variant};

use super::cef;
use super::listener::Received;

const CEF_FIELDS: [&str; 6] =
    ["deviceVendor", "deviceProduct", "deviceVersion", "deviceEventClassId", "name", "severity"];

pub fn schema() -> Schema {
    let (text, number) = (Schema::optional(Type::String), Schema::optional(Type::Int32));
    let texts = || SchemaBuilder::map(Schema::of(Type::String), Schema::of(Type::String));
    let mut schema = SchemaBuilder::structure()
        .name("io.confluent.connect.syslog.Message")
        .field("type", Type::String)
        .field("rawMessage", Type::String)
        .field("remoteAddress", Type::String)
        .field("receivedDate", SchemaBuilder::timestamp())
        .field("timestamp", SchemaBuilder::timestamp().optional());
    for name in ["facility", "level", "version"] {
        schema = schema.field(name, number.clone());
    }
    for name in ["message", "host", "tag", "appName", "processId", "messageId"].into_iter().chain(CEF_FIELDS)
    {
        schema = schema.field(name, text.clone());
    }
    let elements = SchemaBuilder::map(Schema::of(Type::String), texts().build());
    schema.field("structuredData", elements.optional()).field("extension", texts().optional()).build()
}

/// The key is the sender's address, so that its messages stay in order.
pub fn record(topic: &Arc<str>, schema: &Schema, received: Received) -> Record {
    let (mut value, address) = (Struct::new(schema.clone()), received.sender.to_string());
    let mut set = |name: &str, field: Value| {
        value.values_mut()[schema.field(name).expect("a field of the schema").index] = field;
    };
    set("type", "UNKNOWN".into());
    set("rawMessage", received.text.clone().into());
    set("remoteAddress", address.as_str().into());
    set("receivedDate", Value::Timestamp(received.at_ms));
    match parse(&received.text, received.at_ms) {
        Some(message) => set_syslog_fields(&message, &mut set),
        None => set("message", received.text.clone().into()),
    }
    if let Some(event) = cef::parse(&received.text) {
        set("type", "CEF".into());
        CEF_FIELDS.into_iter().zip(event.header).for_each(|(name, field)| set(name, field.into()));
        set("extension", Map::from_iter(event.extension).into());
    }
    Record { timestamp: Some(received.at_ms), ..Record::new(topic.clone(), value).with_key(address) }
}

/// RFC 3164 has no year. Around New Year, a message belongs to the nearer one.
fn parse(text: &str, now_ms: i64) -> Option<Message<&str>> {
    let now = Civil::at(now_ms);
    let year = |(month, ..): syslog_loose::IncompleteDate| match (now.month, month) {
        (1, 12) => now.year as i32 - 1,
        (12, 1) => now.year as i32 + 1,
        _ => now.year as i32,
    };
    let mut message = syslog_loose::parse_message_with_year_exact(text, year, Variant::Either).ok()?;
    // The parser drops the blanks at the end.
    if !message.msg.is_empty()
        && let Some(header) = text.trim_end().strip_suffix(message.msg)
    {
        message.msg = &text[header.len()..];
    }
    Some(message)
}

fn set_syslog_fields(message: &Message<&str>, set: &mut impl FnMut(&str, Value)) {
    match message.protocol {
        Protocol::RFC3164 => {
            set("type", "RFC3164".into());
            set("tag", message.appname.into());
        }
        Protocol::RFC5424(version) => {
            set("type", "RFC5424".into());
            set("version", i32::try_from(version).ok().into());
            set("appName", message.appname.into());
        }
    }
    set("timestamp", message.timestamp.map(|time| Value::Timestamp(time.timestamp_millis())).into());
    set("facility", message.facility.map(|facility| facility as i32).into());
    set("level", message.severity.map(|severity| severity as i32).into());
    set("message", message.msg.trim_start_matches('\u{feff}').into());
    set("host", message.hostname.into());
    set("processId", message.procid.as_ref().map(ToString::to_string).into());
    set("messageId", message.msgid.into());
    if !message.structured_data.is_empty() {
        let parameters = |element: &StructuredElement<&str>| {
            Map::from_iter(element.params().map(|(name, text)| (*name, text)))
        };
        let elements = message.structured_data.iter().map(|element| (element.id, parameters(element)));
        set("structuredData", Map::from_iter(elements).into());
    }
}
