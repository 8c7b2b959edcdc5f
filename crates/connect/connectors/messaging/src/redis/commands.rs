//! Makes the Redis commands for a record.

use connect_api::java::Civil;
use connect_api::{
    Bytes, Data, Error, HeaderConverter, Health, Loss, Names, PluginKind, Plugins, Properties, Record,
    Result, Value, exact, values,
};
use connect_converters::JsonConverter;
use redis::{Cmd, cmd};

use crate::keys::not_bytes;

/// Redis refuses an expiry whose milliseconds overflow.
pub const TTL_SECONDS_MAX: i64 = 1 << 40;

/// What a record becomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    String,
    Hash,
    Json,
    Delete,
    Stream,
    LeftPush,
    RightPush,
    Set,
    SortedSet,
    TimeSeries,
    Publish,
}

/// Each operation with its `redis.type`, its `redis.command`, and the type that its key must have if it exists.
const OPERATIONS: [(Operation, &str, &str, Option<&str>); 11] = [
    (Operation::String, "STRING", "SET", None),
    (Operation::Hash, "HASH", "HSET", Some("hash")),
    (Operation::Json, "JSON", "JSONSET", Some("ReJSON-RL")),
    (Operation::Delete, "", "DEL", None),
    (Operation::Stream, "STREAM", "XADD", Some("stream")),
    (Operation::LeftPush, "", "LPUSH", Some("list")),
    (Operation::RightPush, "LIST", "RPUSH", Some("list")),
    (Operation::Set, "SET", "SADD", Some("set")),
    (Operation::SortedSet, "ZSET", "ZADD", Some("zset")),
    (Operation::TimeSeries, "TIMESERIES", "TSADD", Some("TSDB-TYPE")),
    (Operation::Publish, "PUBLISH", "PUBLISH", None),
];

impl Operation {
    /// `command` wins if it is set.
    pub fn named(kind: &str, command: Option<&str>) -> Option<Operation> {
        let is_named = |row: &&(Operation, &str, &str, _)| match command {
            Some(command) => row.2.eq_ignore_ascii_case(command),
            None => row.1.eq_ignore_ascii_case(kind),
        };
        OPERATIONS.iter().find(is_named).map(|row| row.0)
    }

    fn key_type(self) -> Option<&'static str> {
        OPERATIONS.iter().find(|row| row.0 == self)?.3
    }

    /// Whether each record has a key of its own. The others write a topic's records to one key.
    pub fn has_key_per_record(self) -> bool {
        matches!(self, Operation::String | Operation::Hash | Operation::Json | Operation::Delete)
    }
}

/// The commands of one record.
pub struct Write {
    pub key: Vec<u8>,
    /// The type that the key must have if it exists.
    pub key_type: Option<&'static str>,
    pub commands: Vec<Cmd>,
}

pub struct Encoder {
    pub operation: Operation,
    /// Empty: the record's key is the whole key.
    pub keyspace: String,
    pub separator: String,
    /// `None`: keys do not expire, whatever a record's header says.
    pub ttl_seconds: Option<i64>,
    strings: Box<dyn HeaderConverter>,
    json: JsonConverter,
    /// The keys that two different records could share.
    ambiguous_keys: Names,
    health: Health,
}

impl Encoder {
    /// Sets each record's key to its value.
    pub fn new(charset: &str) -> Result<Encoder> {
        let one = |name: &str, value: &str| Properties::from([(name.to_owned(), value.to_owned())]);
        let mut converters = Plugins::default();
        connect_converters::register(&mut converters);
        let strings = converters
            .find(PluginKind::HeaderConverter, "org.apache.kafka.connect.storage.StringConverter")?;
        let strings = strings.new_header_converter(&one("converter.encoding", charset)).map_err(|_| {
            Error::config("redis.charset must be UTF-8, US-ASCII, ISO-8859-1, UTF-16, UTF-16BE or UTF-16LE.")
        })?;
        let mut keys = one("schemas.enable", "false");
        keys.extend(one("replace.null.with.default", "false"));
        let json = JsonConverter::new(&JsonConverter::config_def().parse(&keys)?)?;
        Ok(Encoder {
            operation: Operation::String,
            keyspace: String::new(),
            separator: String::new(),
            ttl_seconds: None,
            strings,
            json,
            ambiguous_keys: Names::default(),
            health: Health::default(),
        })
    }

    pub fn set_health(&mut self, health: &Health) {
        self.strings.set_health(health.clone());
        self.health = health.clone();
    }

    pub fn write(&mut self, record: &Record) -> Result<Write> {
        let key = self.key(record)?;
        let is_removal = record.value.value.is_null() || self.operation == Operation::Delete;
        if is_removal && self.operation.has_key_per_record() {
            return Ok(Write { commands: vec![command("DEL", &key, [])], key, key_type: None });
        }
        let mut commands =
            if is_removal { self.removal(&key, record)? } else { self.addition(&key, record)? };
        if let Some(seconds) =
            self.ttl(record).filter(|_| !is_removal && self.operation != Operation::Publish)
        {
            commands.push(command("EXPIRE", &key, [seconds.to_string().into()]));
        }
        Ok(Write { key, key_type: self.operation.key_type(), commands })
    }

    fn key(&mut self, record: &Record) -> Result<Vec<u8>> {
        let mut prefix = self.keyspace.replace("${topic}", &record.topic);
        if !self.operation.has_key_per_record() {
            return Ok(self.text(&prefix)?.into());
        }
        if self.keyspace.is_empty() || record.key.value.is_null() {
            return Ok(self.bytes("key", &record.key.value)?.into());
        }
        prefix += &self.separator;
        self.check_collision(&prefix, record)?;
        match &record.key.value {
            Value::Bytes(key) => Ok([&self.text(&prefix)?[..], key].concat()),
            key => Ok(self.text(&format!("{prefix}{key}"))?.into()),
        }
    }

    /// Fails if another topic or another record key has had the same key in Redis.
    fn check_collision(&mut self, prefix: &str, record: &Record) -> Result<()> {
        let key = &record.key.value;
        let fits_in_topic = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        let has_ambiguous_prefix =
            self.keyspace.ends_with("${topic}") && self.separator.bytes().all(fits_in_topic);
        let has_ambiguous_text = key.as_str().is_none() && is_ambiguous(key);
        if !has_ambiguous_prefix && !has_ambiguous_text {
            return Ok(());
        }
        let mut owner = prefix.to_owned();
        if has_ambiguous_text && let Ok(Some(json)) = self.json.to_json(&record.key) {
            owner += &String::from_utf8_lossy(json);
        }
        let name = match key {
            Value::Bytes(bytes) => format!("{prefix}{}", bytes.escape_ascii()),
            _ => format!("{prefix}{key}"),
        };
        if self.ambiguous_keys.claim(&name, &owner).is_none() {
            return Ok(());
        }
        let what = format_args!(
            "A record of {} would overwrite one with another key or topic, because both get the same key in Redis",
            record.topic
        );
        let keep = "use strings as record keys, and a redis.separator that no topic contains";
        // A restart would forget the other record.
        self.health.check_loss(Loss::MergedKeys, what, keep).map_err(Error::permanent)
    }

    /// Redis keeps scores and samples as doubles.
    fn number(&self, value: &Value) -> Result<Bytes> {
        let is_float = matches!(value, Value::Float32(_) | Value::Float64(_));
        let is_number = is_float || matches!(value, Value::Decimal(_)) || value.as_i64().is_some();
        let number = match values::to_f64(value) {
            Ok(number) if is_number && number.is_finite() => number,
            _ => {
                return Err(Error::data(
                    "The record's value must be a finite number. The transform Cast can make one.",
                ));
            }
        };
        if !is_float && !exact::is_f64(&value.to_string()) {
            let what = "The score or sample would be rounded, because Redis keeps them as doubles";
            self.health.check_loss(Loss::Rounding, what, "use another redis.type")?;
        }
        Ok(format!("{number:?}").into())
    }

    /// A tombstone removes the record's key from a list or a set.
    fn removal(&mut self, key: &[u8], record: &Record) -> Result<Vec<Cmd>> {
        Ok(vec![match self.operation {
            Operation::LeftPush | Operation::RightPush => {
                command("LREM", key, ["0".into(), self.bytes("key", &record.key.value)?])
            }
            Operation::Set => command("SREM", key, [self.bytes("key", &record.key.value)?]),
            Operation::SortedSet => command("ZREM", key, [self.bytes("key", &record.key.value)?]),
            _ => return Ok(Vec::new()),
        }])
    }

    fn addition(&mut self, key: &[u8], record: &Record) -> Result<Vec<Cmd>> {
        let (member, value) = (&record.key.value, &record.value.value);
        Ok(vec![match self.operation {
            Operation::String | Operation::Delete => command("SET", key, [self.bytes("value", value)?]),
            Operation::Publish => command("PUBLISH", key, [self.bytes("value", value)?]),
            Operation::Json => command("JSON.SET", key, ["$".into(), self.document(&record.value)?]),
            Operation::LeftPush => command("LPUSH", key, [self.bytes("key", member)?]),
            Operation::RightPush => command("RPUSH", key, [self.bytes("key", member)?]),
            Operation::Set => command("SADD", key, [self.bytes("key", member)?]),
            Operation::SortedSet => command("ZADD", key, [self.number(value)?, self.bytes("key", member)?]),
            Operation::TimeSeries => {
                let time = member.as_i64().or(member.as_millis()).filter(|time| *time >= 0);
                let time =
                    time.ok_or_else(|| Error::data("The record's key must be a time in milliseconds."))?;
                command("TS.ADD", key, [time.to_string().into(), self.number(value)?])
            }
            Operation::Stream => match self.fields(value)?.0 {
                pairs if pairs.is_empty() => {
                    return Err(Error::data("A stream's entry needs a field that is not null."));
                }
                pairs => command("XADD", key, ["*".into()].into_iter().chain(pairs)),
            },
            Operation::Hash => {
                let (pairs, nulls) = self.fields(value)?;
                let changes =
                    [("HSET", pairs), ("HDEL", nulls)].into_iter().filter(|(_, all)| !all.is_empty());
                return Ok(changes.map(|(name, arguments)| command(name, key, arguments)).collect());
            }
        }])
    }

    /// The names and values of the fields that are set, and the names of those that are null.
    fn fields(&mut self, value: &Value) -> Result<(Vec<Bytes>, Vec<Bytes>)> {
        let fields: Vec<(String, Data)> = match value {
            Value::Struct(all) => all
                .iter()
                .map(|(field, value)| {
                    (
                        field.name.to_string(),
                        Data::new(field.schema.clone(), field.schema.or_default_if_required(value).clone()),
                    )
                })
                .collect(),
            Value::Map(all) => {
                all.iter().map(|(name, value)| (name.to_string(), Data::schemaless(value.clone()))).collect()
            }
            other => {
                return Err(Error::data(format_args!(
                    "The record's value must be a struct or a map, but is {}. Use the JsonConverter or a converter with schemas.",
                    other.java_class()
                )));
            }
        };
        let (mut pairs, mut nulls) = (Vec::new(), Vec::new());
        for (name, data) in fields {
            match data.value {
                Value::Null => nulls.push(self.text(&name)?),
                _ => pairs.extend([self.text(&name)?, self.field(&data)?]),
            }
        }
        Ok((pairs, nulls))
    }

    fn field(&mut self, data: &Data) -> Result<Bytes> {
        let time = || Civil::at(data.value.as_millis().unwrap_or_default());
        let text = match &data.value {
            Value::Bytes(bytes) => return Ok(bytes.clone()),
            Value::Date(_) => time().date_text(),
            Value::Time(_) => time().time_text(),
            Value::Timestamp(_) => format!("{}T{}", time().date_text(), time().time_text()),
            Value::Array(_) | Value::Map(_) | Value::Struct(_) => {
                String::from_utf8_lossy(self.json.to_json(data)?.unwrap_or_default()).into_owned()
            }
            other => other.to_string(),
        };
        self.text(&text)
    }

    /// Text and bytes must be JSON already. Redis would refuse anything else only after the offset has moved.
    fn document(&mut self, data: &Data) -> Result<Bytes> {
        let json = match &data.value {
            Value::String(text) => text.as_bytes_ref().clone(),
            Value::Bytes(bytes) => bytes.clone(),
            _ => return Ok(Bytes::copy_from_slice(self.json.to_json(data)?.unwrap_or_default())),
        };
        let parsed = serde_json::from_slice::<serde_json::Value>(&json);
        parsed.map_err(|why| Error::data(format_args!("The record's value is not JSON: {why}")))?;
        Ok(json)
    }

    /// The header `redis.key.ttl` wins over the key of that name.
    fn ttl(&self, record: &Record) -> Option<i64> {
        let own = record.header("redis.key.ttl").and_then(|header| values::to_i64(&header.value).ok());
        [own, Some(self.ttl_seconds?)]
            .into_iter()
            .flatten()
            .find(|seconds| (1..=TTL_SECONDS_MAX).contains(seconds))
    }

    fn bytes(&mut self, part: &str, value: &Value) -> Result<Bytes> {
        match value {
            Value::Bytes(bytes) => Ok(bytes.clone()),
            Value::String(text) => self.text(text),
            Value::Null => Err(Error::data(format_args!("The record's {part} must not be null."))),
            other => Err(not_bytes(part, other)),
        }
    }

    fn text(&mut self, text: &str) -> Result<Bytes> {
        Ok(self.strings.encode_header("", "", &text.into())?.unwrap_or_default())
    }
}

fn command(name: &str, key: &[u8], arguments: impl IntoIterator<Item = Bytes>) -> Cmd {
    let mut command = cmd(name);
    command.arg(key);
    for argument in arguments {
        command.arg(&argument[..]);
    }
    command
}

/// Whether another value may have the same text inside a key. That text has neither quotes nor milliseconds.
fn is_ambiguous(value: &Value) -> bool {
    match value {
        Value::Time(_) | Value::Timestamp(_) => true,
        Value::String(text) => text.contains(','),
        Value::Array(items) => items.iter().any(is_ambiguous),
        Value::Map(entries) => entries.iter().any(|(_, value)| is_ambiguous(value)),
        Value::Struct(fields) => fields.values().iter().any(is_ambiguous),
        _ => false,
    }
}
