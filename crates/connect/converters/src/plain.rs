//! Kafka's own converters. They need no registry, and serve keys, values and headers alike.

use connect_api::{
    Bytes, Config, ConfigDef, ConfigError, Converted, Converter, Data, Error, HeaderConverter, Health,
    KAFKA_VERSION, Key, Loss, Plugins, Result, Role, Schema, SchemaBuilder, Type, Value, Width, values,
};

use crate::charset::Charset;
use crate::losses::{Change, Losses};
use crate::nulls::NullSetting;
use crate::{JsonConverter, times};

/// A converter that needs neither the topic nor the headers.
pub(crate) trait Codec: 'static {
    /// The key for nulls, if the format has defaults.
    const NULL_SETTING: Option<NullSetting> = None;

    fn write(&mut self, data: &Data) -> Result<Option<Bytes>>;
    fn read(&mut self, bytes: Option<&Bytes>) -> Result<Data>;
    fn set_health(&mut self, _health: Health) {}
    /// A converter of headers gets no role.
    fn set_role(&mut self, _role: Role) {}
}

struct Plain<C> {
    codec: C,
    undecided_nulls: Option<NullSetting>,
}

impl<C> Plain<C> {
    fn for_headers(codec: C) -> Box<Plain<C>> {
        Box::new(Plain { codec, undecided_nulls: None })
    }
}

impl<C: Codec> Converter for Plain<C> {
    fn encode<'a>(
        &'a mut self,
        _: &str,
        _: &mut Vec<client::Header>,
        data: &Data,
    ) -> Converted<'a, Option<Bytes>> {
        let checked = self.undecided_nulls.map_or(Ok(()), |setting| setting.check_key(data));
        Converted::now(checked.and_then(|()| self.codec.write(data)))
    }

    fn decode<'a>(&'a mut self, _: &str, _: &[client::Header], bytes: Option<&Bytes>) -> Converted<'a, Data> {
        Converted::now(self.codec.read(bytes))
    }

    fn set_health(&mut self, health: Health) {
        self.codec.set_health(health);
    }
}

impl<C: Codec> HeaderConverter for Plain<C> {
    fn encode_header(&mut self, _: &str, _: &str, data: &Data) -> Result<Option<Bytes>> {
        self.codec.write(data)
    }

    fn decode_header(&mut self, _: &str, _: &str, bytes: Option<&Bytes>) -> Result<Data> {
        self.codec.read(bytes)
    }

    fn set_health(&mut self, health: Health) {
        self.codec.set_health(health);
    }
}

pub(crate) fn register(plugins: &mut Plugins) {
    add(plugins, "json.JsonConverter", JsonConverter::config_def, JsonConverter::new);
    add(plugins, "storage.StringConverter", Text::config_def, Text::new);
    let binaries = [
        ("Boolean", Type::Boolean),
        ("ByteArray", Type::Bytes),
        ("Short", Type::Int16),
        ("Integer", Type::Int32),
        ("Long", Type::Int64),
        ("Float", Type::Float32),
        ("Double", Type::Float64),
    ];
    for (name, kind) in binaries {
        let make = move |_: &Config| Ok(Binary { name, schema: own_schema(kind) });
        add(plugins, &format!("converters.{name}Converter"), common_keys, make);
    }
    let class = "org.apache.kafka.connect.storage.SimpleHeaderConverter";
    plugins.add_header_converter(class, KAFKA_VERSION, ConfigDef::new, |_| Ok(Plain::for_headers(Guessing)));
}

fn add<C: Codec>(
    plugins: &mut Plugins,
    name: &str,
    keys: fn() -> ConfigDef,
    make: impl Fn(&Config) -> Result<C> + Copy + Send + Sync + 'static,
) {
    let class = format!("org.apache.kafka.connect.{name}");
    plugins.add_converter(&class, KAFKA_VERSION, keys, move |config, role| {
        let undecided_nulls = C::NULL_SETTING.and_then(|setting| setting.undecided(config, role));
        let mut codec = make(config)?;
        codec.set_role(role);
        Ok(Box::new(Plain { codec, undecided_nulls }))
    });
    plugins.add_header_converter(&class, KAFKA_VERSION, keys, move |config| {
        Ok(Plain::for_headers(make(config)?))
    });
}

pub(crate) fn common_keys() -> ConfigDef {
    let doc = "What the converter serves. The worker knows it, so it need not be set.";
    ConfigDef::new()
        .key(Key::string("converter.type").optional().one_of(&["key", "value", "header"]).low().doc(doc))
}

/// Each record counts a reference to its schema. A converter with its own schema shares no counter with other threads.
pub(crate) fn own_schema(kind: Type) -> Schema {
    SchemaBuilder::new(kind).optional().build()
}

/// `StringConverter`
struct Text {
    charset: Charset,
    schema: Schema,
    role: Option<Role>,
    losses: Losses,
}

impl Text {
    fn config_def() -> ConfigDef {
        let encoding =
            Key::string("converter.encoding").default("UTF-8").high().display("Encoding", Width::Medium);
        let encoding = encoding.validator(|name, value| match value.and_then(|value| value.as_str()) {
            Some(text) if Charset::named(text).is_none() => {
                Err(ConfigError::invalid(name, text, format_args!("The encoding must be {}", Charset::NAMES)))
            }
            _ => Ok(()),
        });
        common_keys().key(encoding.doc(format!("The character set of the bytes: {}.", Charset::NAMES)))
    }

    fn new(config: &Config) -> Result<Text> {
        let charset = Charset::named(config.string("converter.encoding")).unwrap_or(Charset::Utf8);
        Ok(Text { charset, schema: own_schema(Type::String), role: None, losses: Losses::default() })
    }

    fn text_of(&self, value: &Value) -> Result<String> {
        if self.role != Some(Role::Key) {
            return Ok(times::text(value, &self.losses.health()));
        }
        // A key with a fraction would be another key than the one that Java and earlier releases wrote.
        if values::has_milliseconds(value) {
            self.losses.check(Change::KeyMilliseconds, None)?;
        }
        Ok(value.to_string())
    }
}

impl Codec for Text {
    fn write(&mut self, data: &Data) -> Result<Option<Bytes>> {
        let text = match &data.value {
            Value::Null => return Ok(None),
            Value::String(text) => text,
            other => &self.text_of(other)?.into(),
        };
        if !self.charset.can_encode(text) {
            self.losses.check(Change::UnmappableCharacter, None)?;
        }
        Ok(Some(self.charset.encode(text)))
    }

    fn read(&mut self, bytes: Option<&Bytes>) -> Result<Data> {
        let Some(bytes) = bytes else { return Ok(Data::new(self.schema.clone(), Value::Null)) };
        let text = self.charset.decode(bytes);
        if !self.charset.is_intact(bytes, &text) {
            // Many sinks read a binary key or header as a string and never use it. The others get the exact bytes.
            if self.role != Some(Role::Value) && !self.losses.accepts(Loss::InvalidText) {
                return Ok(Data::new(Schema::optional(Type::Bytes), bytes.clone()));
            }
            self.losses.check(Change::InvalidText, None)?;
        }
        Ok(Data::new(self.schema.clone(), text))
    }

    fn set_health(&mut self, health: Health) {
        self.losses.set_health(&health);
    }

    fn set_role(&mut self, role: Role) {
        self.role = Some(role);
    }
}

/// The converters of bytes, booleans and numbers. A number is big endian.
struct Binary {
    name: &'static str,
    schema: Schema,
}

impl Codec for Binary {
    fn write(&mut self, Data { schema, value }: &Data) -> Result<Option<Bytes>> {
        let (name, kind) = (self.name, self.schema.kind());
        let is_number = !matches!(kind, Type::Boolean | Type::Bytes);
        if let Some(other) = schema.as_ref().map(Schema::kind).filter(|other| *other != kind && !is_number) {
            return Err(Error::data(format_args!("Invalid schema type for {name}Converter: {other}")));
        }
        Ok(Some(match (kind, value) {
            (_, Value::Null) => return Ok(None),
            (Type::Bytes, Value::Bytes(bytes)) => bytes.clone(),
            (Type::Boolean, Value::Boolean(value)) => Bytes::from_static(if *value { &[1] } else { &[0] }),
            (Type::Int16, Value::Int16(number)) => Bytes::copy_from_slice(&number.to_be_bytes()),
            (Type::Int32, Value::Int32(number)) => Bytes::copy_from_slice(&number.to_be_bytes()),
            (Type::Int64, Value::Int64(number)) => Bytes::copy_from_slice(&number.to_be_bytes()),
            (Type::Float32, Value::Float32(number)) => Bytes::copy_from_slice(&number.to_be_bytes()),
            (Type::Float64, Value::Float64(number)) => Bytes::copy_from_slice(&number.to_be_bytes()),
            _ if is_number => {
                let (name, class) = (name.to_lowercase(), value.java_class());
                return Err(Error::data(format!("Failed to serialize to {name} (was class {class})")));
            }
            _ => {
                let class = value.java_class();
                return Err(Error::data(format!(
                    "{name}Converter is not compatible with objects of type class {class}"
                )));
            }
        }))
    }

    fn read(&mut self, bytes: Option<&Bytes>) -> Result<Data> {
        let value = match (self.schema.kind(), bytes) {
            (_, None) => Value::Null,
            (Type::Int16, Some(bytes)) => i16::from_be_bytes(self.exactly(bytes)?).into(),
            (Type::Int32, Some(bytes)) => i32::from_be_bytes(self.exactly(bytes)?).into(),
            (Type::Int64, Some(bytes)) => i64::from_be_bytes(self.exactly(bytes)?).into(),
            (Type::Float32, Some(bytes)) => f32::from_be_bytes(self.exactly(bytes)?).into(),
            (Type::Float64, Some(bytes)) => f64::from_be_bytes(self.exactly(bytes)?).into(),
            (Type::Boolean, Some(bytes)) => match self.exactly(bytes)? {
                [byte @ (0 | 1)] => (byte == 1).into(),
                [byte] => {
                    return Err(Error::data(format!(
                        "Failed to deserialize boolean: the byte {byte} is not 0 or 1"
                    )));
                }
            },
            (_, Some(bytes)) => bytes.clone().into(),
        };
        Ok(Data::new(self.schema.clone(), value))
    }
}

impl Binary {
    fn exactly<const SIZE: usize>(&self, bytes: &[u8]) -> Result<[u8; SIZE]> {
        bytes.try_into().map_err(|_| {
            let (name, size) = (self.name.to_lowercase(), bytes.len());
            Error::data(format_args!(
                "Failed to deserialize {name}: the data has {size} bytes instead of {SIZE}"
            ))
        })
    }
}

/// `SimpleHeaderConverter`: writes text, and guesses the type when it reads.
struct Guessing;

impl Codec for Guessing {
    fn write(&mut self, data: &Data) -> Result<Option<Bytes>> {
        Ok(match &data.value {
            Value::Null => None,
            Value::String(text) => Some(text.as_bytes_ref().clone()),
            other => Some(values::to_text(other).into()),
        })
    }

    fn read(&mut self, bytes: Option<&Bytes>) -> Result<Data> {
        let Some(bytes) = bytes else { return Ok(Data::NULL) };
        Ok(match std::str::from_utf8(bytes) {
            // A null is written as a header without bytes, so this is text.
            Ok("null") => "null".into(),
            Ok(text) => values::parse_lossless(text),
            Err(_) => bytes.clone().into(),
        })
    }
}
