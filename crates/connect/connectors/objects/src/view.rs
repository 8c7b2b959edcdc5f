//! The part of a record that goes into a file.

use std::borrow::Cow;
use std::sync::LazyLock;

use connect_api::{
    Data, Header, Health, Result, Schema, SchemaBuilder, SinkRecord, Struct, Type, Value, values,
};

use crate::aiven::Envelope;

pub enum View {
    Value,
    Key,
    /// A list of structs with `key` and `value`, both as text.
    Headers,
    Envelope(Envelope),
}

static HEADER: LazyLock<Schema> = LazyLock::new(|| {
    SchemaBuilder::structure()
        .field("key", Type::String)
        .field("value", Schema::optional(Type::String))
        .build()
});
static HEADERS: LazyLock<Schema> = LazyLock::new(|| SchemaBuilder::array(HEADER.clone()).build());

impl View {
    /// `value` is the record's value in the schema of the files.
    pub fn of<'a>(&self, record: &'a SinkRecord, value: &'a Data, health: &Health) -> Result<Cow<'a, Data>> {
        Ok(match self {
            View::Value => Cow::Borrowed(value),
            View::Key => Cow::Borrowed(&record.record.key),
            View::Headers => {
                let pair = |header: &Header| {
                    Struct::from_values(HEADER.clone(), vec![header.key.clone().into(), header_text(header)])
                        .into()
                };
                let pairs: Vec<Value> = record.record.headers.iter().map(pair).collect();
                Cow::Owned(Data::new(HEADERS.clone(), pairs))
            }
            View::Envelope(envelope) => Cow::Owned(envelope.of(record, health)?),
        })
    }
}

pub fn header_text(header: &Header) -> Value {
    Some(&header.data.value).filter(|value| !value.is_null()).map(values::to_text).into()
}
