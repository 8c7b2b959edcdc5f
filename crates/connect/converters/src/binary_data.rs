//! Debezium's `BinaryDataConverter`, which was called `ByteBufferConverter` before Debezium 2. It writes the payloads of
//! an outbox as they are, and gives other records, such as heartbeats, to a second converter.

use client::Header;
use connect_api::{
    BARNABAS_VERSION, Bytes, Config, ConfigDef, Converted, Converter, Data, Error, HeaderConverter, Health,
    Key, PluginKind, Plugins, Result, Role, Schema, Type, Value,
};

use crate::plain::{common_keys, own_schema};

const DELEGATE: &str = "delegate.converter.type";

struct BinaryData {
    schema: Schema,
    delegate: Option<Box<dyn Converter>>,
}

/// The converters that `plugins` has already can be delegates.
pub(crate) fn register(plugins: &mut Plugins) {
    let catalog = plugins.clone();
    for class in ["io.debezium.converters.BinaryDataConverter", "io.debezium.converters.ByteBufferConverter"]
    {
        let catalog = catalog.clone();
        plugins.add_converter(class, BARNABAS_VERSION, config_def, move |config, role| {
            let delegate = delegate(&catalog, config, role).map_err(|error| error.context(DELEGATE))?;
            Ok(Box::new(BinaryData::new(delegate)))
        });
        // As in Debezium, headers have no delegate.
        plugins.add_header_converter(class, BARNABAS_VERSION, common_keys, |_| {
            Ok(Box::new(BinaryData::new(None)))
        });
    }
}

fn config_def() -> ConfigDef {
    common_keys()
        .key(Key::string(DELEGATE).optional().doc("The converter for keys or values that are not bytes."))
        .pattern(format!("{DELEGATE}.*"), "A key of that converter.")
}

fn delegate(catalog: &Plugins, config: &Config, role: Role) -> Result<Option<Box<dyn Converter>>> {
    let keys = config.with_prefix(&format!("{DELEGATE}."));
    let Some(class) = config.optional_string(DELEGATE) else {
        if let Some(name) = keys.keys().next() {
            tracing::warn!("{DELEGATE}.{name} has no effect without {DELEGATE}.");
        }
        return Ok(None);
    };
    let plugin = catalog.find(PluginKind::Converter, class)?;
    for unknown in plugin.config_def().unknown(&keys) {
        tracing::warn!("{DELEGATE}: {unknown}");
    }
    plugin.new_converter(&keys, role).map(Some)
}

/// The bytes of a record, or `None` if it needs the delegate.
fn raw(data: &Data) -> Option<Option<Bytes>> {
    match &data.value {
        _ if data.schema.as_ref().is_some_and(|schema| schema.kind() != Type::Bytes) => None,
        Value::Bytes(bytes) => Some(Some(bytes.clone())),
        Value::Null => Some(None),
        _ => None,
    }
}

impl BinaryData {
    fn new(delegate: Option<Box<dyn Converter>>) -> BinaryData {
        BinaryData { schema: own_schema(Type::Bytes), delegate }
    }

    fn read(&self, bytes: Option<&Bytes>) -> Data {
        Data::new(self.schema.clone(), bytes.cloned().map_or(Value::Null, Value::Bytes))
    }
}

impl Converter for BinaryData {
    fn encode<'a>(
        &'a mut self,
        topic: &'a str,
        headers: &'a mut Vec<Header>,
        data: &'a Data,
    ) -> Converted<'a, Option<Bytes>> {
        match (raw(data), &mut self.delegate) {
            (Some(bytes), _) => Converted::now(Ok(bytes)),
            (None, Some(delegate)) => delegate.encode(topic, headers, data),
            (None, None) => Converted::now(Err(Error::data(format_args!(
                "A record of the topic {topic} is not bytes. Set the converter's key {DELEGATE} to a converter for \
                 such records, as in {DELEGATE}=org.apache.kafka.connect.json.JsonConverter"
            )))),
        }
    }

    fn decode<'a>(&'a mut self, _: &str, _: &[Header], bytes: Option<&Bytes>) -> Converted<'a, Data> {
        Converted::now(Ok(self.read(bytes)))
    }

    fn set_health(&mut self, health: Health) {
        if let Some(delegate) = &mut self.delegate {
            delegate.set_health(health);
        }
    }
}

impl HeaderConverter for BinaryData {
    fn encode_header(&mut self, _: &str, key: &str, data: &Data) -> Result<Option<Bytes>> {
        raw(data).ok_or_else(|| {
            Error::data(format_args!("The header {key} is not bytes. Choose another header.converter"))
        })
    }

    fn decode_header(&mut self, _: &str, _: &str, bytes: Option<&Bytes>) -> Result<Data> {
        Ok(self.read(bytes))
    }
}
