//! PostgreSQL's log leaves out a large value that has not changed. Debezium writes a placeholder in the field's type.

use connect_api::{Config, ConfigError, Value};
use connect_db_connections::postgres::bytea;
use md5::{Digest, Md5};

use crate::database::write_hex;

const KEY: &str = "unavailable.value.placeholder";
const DEFAULT: &str = "__debezium_unavailable_value";

pub struct Placeholder {
    bytes: Vec<u8>,
    text: String,
    /// For an hstore in JSON.
    json: String,
    /// The only item of an array of UUIDs.
    uuid: String,
}

impl Placeholder {
    /// Only Debezium's class has the key.
    pub fn new(config: &Config, is_debezium: bool) -> Result<Placeholder, ConfigError> {
        let setting = if is_debezium { config.string(KEY) } else { DEFAULT };
        let bytes = match setting.strip_prefix("hex:") {
            Some(digits) => bytea(&format!("\\x{digits}")),
            None => Some(setting.into()),
        };
        // An empty placeholder would match every empty value.
        let bytes = bytes.filter(|bytes| !bytes.is_empty()).ok_or_else(|| {
            ConfigError::invalid(KEY, setting, "Write a text, or hex: and pairs of hexadecimal digits")
        })?;
        let text = String::from_utf8_lossy(&bytes).into_owned();
        let json = format!("{{{0}:{0}}}", serde_json::Value::from(text.as_str()));
        Ok(Placeholder { uuid: name_uuid(&bytes), bytes, text, json })
    }

    pub fn matches(&self, value: &Value) -> bool {
        match value {
            Value::String(text) => {
                [&self.text, &self.json].iter().any(|form| text.as_bytes_ref() == form.as_bytes())
            }
            Value::Bytes(bytes) => *bytes == self.bytes,
            Value::Array(items) => match items.as_slice() {
                [item] if self.matches(item) || item.as_str() == Some(&self.uuid) => true,
                _ => items.iter().map(Value::as_i64).eq(self.bytes.iter().map(|byte| Some((*byte).into()))),
            },
            Value::Map(map) => map.len() == 1 && map.keys().all(|key| self.matches(key)),
            _ => false,
        }
    }
}

/// Java's `UUID.nameUUIDFromBytes`: an MD5 with the bits of version 3.
fn name_uuid(name: &[u8]) -> String {
    let mut digest = Md5::digest(name);
    digest[6] = digest[6] & 0x0f | 0x30;
    digest[8] = digest[8] & 0x3f | 0x80;
    let mut text = String::new();
    write_hex(&digest, &mut text);
    for place in [20, 16, 12, 8] {
        text.insert(place, '-');
    }
    text
}
