//! The transforms of headers: `DropHeaders`, `InsertHeader` and `HeaderFrom`. A new header never replaces one.

use connect_api::{
    Config, ConfigDef, ConfigError, Data, Error, Header, Key, Record, Result, Schema, Str, Value, values,
};

use crate::Made;
use crate::shape::{self, Cache, Defaults, Part, Selection};

pub fn drop_keys() -> ConfigDef {
    ConfigDef::new()
        .key(Key::list("headers").items(&[], false).high().doc("The names of the headers to remove."))
}

pub fn make_drop(config: &Config) -> Made {
    let names = config.list("headers").to_vec();
    shape::transform(move |record, _| {
        record.headers.retain(|header| !names.iter().any(|name| name == &*header.key));
        Ok(())
    })
}

pub fn insert_keys() -> ConfigDef {
    ConfigDef::new().key(Key::string("header").high().doc("The name of the header.")).key(
        Key::string("value.literal")
            .high()
            .doc("Its value. The narrowest type that holds it is chosen: `5` is an int8."),
    )
}

pub fn make_insert(config: &Config) -> Made {
    let header = Header::new(config.string("header"), values::parse_lossless(config.string("value.literal")));
    shape::transform(move |record, _| {
        record.headers.push(header.clone());
        Ok(())
    })
}

pub fn from_keys() -> ConfigDef {
    let list = |name, doc| {
        Key::list(name).high().doc(doc).validator(|name, value| {
            match value.and_then(|value| value.as_list()) {
                Some([]) => Err(ConfigError::invalid(name, "[]", "Empty list")),
                _ => Ok(()),
            }
        })
    };
    ConfigDef::new()
        .key(list("fields", "The fields that become headers."))
        .key(list("headers", "The names of the headers, in the same order."))
        .key(
            Key::string("operation")
                .one_of(&["move", "copy"])
                .high()
                .doc("`move` removes the fields, and `copy` keeps them."),
        )
        .key(Defaults::key())
}

pub fn make_from(config: &Config, part: Part) -> Made {
    let (fields, headers) = (config.list("fields"), config.list("headers"));
    if fields.len() != headers.len() {
        return Err(Error::config(
            "'fields' config must have the same number of elements as 'headers' config.",
        ));
    }
    let mut from = HeaderFrom {
        part,
        pairs: fields.iter().cloned().zip(headers.iter().map(Str::from)).collect(),
        moves: config.string("operation") == "move",
        defaults: Defaults::new(config, part),
        remainders: Cache::default(),
    };
    shape::transform(move |record, _| from.apply(record))
}

struct HeaderFrom {
    part: Part,
    /// Each field with its header.
    pairs: Vec<(String, Str)>,
    moves: bool,
    defaults: Defaults,
    remainders: Cache<Selection>,
}

impl HeaderFrom {
    fn apply(&mut self, record: &mut Record) -> Result<()> {
        if self.part.of(record).value.is_null() {
            return Ok(());
        }
        let purpose = if self.moves { "header move" } else { "header copy" };
        let mut data = std::mem::take(self.part.of(record));
        if data.schema.is_none() {
            shape::change_map(&mut data.value, purpose, |map| {
                for (field, header) in &self.pairs {
                    record.headers.push(Header::new(
                        header.clone(),
                        Data::schemaless(map.get(field.as_str()).cloned()),
                    ));
                }
                map.retain(|key, _| {
                    !self.moves || !self.pairs.iter().any(|(field, _)| key.as_str() == Some(field))
                });
                Ok(())
            })?;
        } else {
            let value = shape::take_struct(&mut data.value, purpose)?;
            for (name, header) in &self.pairs {
                let field = value
                    .schema()
                    .field(name)
                    .ok_or_else(|| Error::data(format_args!("Field does not exist: {name}")))?;
                let own = self.defaults.apply(field, value.values()[field.index].clone())?;
                record.headers.push(typed_header(header.clone(), &field.schema, own)?);
            }
            data = if self.moves { self.remainder(value)? } else { value.into() };
        }
        *self.part.of(record) = data;
        Ok(())
    }

    fn remainder(&mut self, value: connect_api::Struct) -> Result<Data> {
        let schema = value.schema().clone();
        let stays = |name: &&str| !self.pairs.iter().any(|(field, _)| field == name);
        self.remainders
            .get(&schema, || Selection::new(&schema, |name| Some(name).filter(stays)))?
            .apply(value, self.defaults)
    }
}

pub fn typed_header(name: impl Into<Str>, schema: &Schema, value: Value) -> Result<Header> {
    if value.is_null() && !schema.is_optional() {
        return Err(Error::data(format_args!("A null value requires an optional schema but was {schema}")));
    }
    Ok(Header::new(name, Data::new(schema.clone(), value)))
}
