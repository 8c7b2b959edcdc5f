//! A new JDBC source sends fine times as ISO text. A subject that has Connect's types for those fields keeps them,
//! because its readers depend on them, up to the first time that they cannot hold.

use barnabas_serdes::{Choice, Registry};
use client::Header;
use connect_api::{
    Bytes, Data, ErrorKind, Logical, Loss, Result, Schema, SchemaBuilder, Struct, Type, Value,
};

use super::{RegistryConverter, failure};
use crate::times;

impl RegistryConverter {
    pub(super) fn may_have_coarse_times(&self, topic: &str, schema: &Schema) -> bool {
        match self.coarse_schemas.last() {
            Some((key, coarse)) if key.0 == topic && key.1 == *schema => coarse.is_some(),
            _ => is_text_time(schema) || schema.fields().iter().any(|field| is_text_time(&field.schema)),
        }
    }

    pub(super) async fn encode_times(
        &mut self,
        topic: &str,
        headers: &mut Vec<Header>,
        schema: &Schema,
        data: &Data,
    ) -> Result<Option<Bytes>> {
        let key = (topic.to_owned(), schema.clone());
        let coarse = match self.coarse_schemas.get(&key).cloned() {
            Some(known) => known,
            None => {
                let known = self.subject_schema(topic, data).await?;
                let coarse =
                    known.map(|known| coarse_schema(schema, &known)).filter(|coarse| coarse != schema);
                self.coarse_schemas.insert(key.clone(), coarse, 0).clone()
            }
        };
        let Some(coarse) = coarse else { return self.try_encode(topic, headers, data)?.await };
        let may_cut = self.losses.accepts(Loss::Rounding);
        let field = match coarse_value(schema, &coarse, &data.value, "value", may_cut) {
            Ok(value) => {
                let data = Data::new(coarse, value);
                return self.try_encode(topic, headers, &data)?.await;
            }
            Err(field) => field,
        };
        // The subject's level may allow the finer type.
        let outcome = self.try_encode(topic, headers, data)?.await;
        match outcome {
            Err(error) if error.kind() == ErrorKind::Data => Err(Loss::Rounding.refusal(
                format_args!(
                    "The registry's schema for the topic {topic} has milliseconds, and would cut the time {field}"
                ),
                "write to a new topic, or let the subject take the time as text, with the compatibility level NONE",
            )),
            outcome => {
                let bytes = outcome?;
                self.coarse_schemas.insert(key, None, 0);
                Ok(bytes)
            }
        }
    }

    /// The schema that the topic's readers know.
    async fn subject_schema(&mut self, topic: &str, data: &Data) -> Result<Option<Schema>> {
        let writer = self.writer(&data.schema)?;
        let subject = self.subject(topic, &writer).map_err(failure)?;
        let choice = self.options.choice;
        let look_up = move |registry: &Registry| match choice {
            Choice::Id(id) => registry.by_id(&subject, id),
            _ => registry.version(&subject, None),
        };
        match self.registry.run(look_up).await {
            Ok(registered) => Ok(self.mapping.connect_schema(&registered.stored).ok().flatten()),
            Err(error) if error.is_retriable() => Err(failure(error)),
            // The subject is new, or the login may only register schemas.
            Err(_) => Ok(None),
        }
    }
}

fn is_text_time(schema: &Schema) -> bool {
    times::coarse_type(schema.value_schema().unwrap_or(schema)).is_some()
}

/// `own`, with Connect's type for each time that has it in `known`.
fn coarse_schema(own: &Schema, known: &Schema) -> Schema {
    // A default would have to be converted too, and the JDBC source has none.
    if own.default_value().is_some() {
        return own.clone();
    }
    let builder = match (own.kind(), own.value_schema().zip(known.value_schema())) {
        (Type::Struct, _) => {
            let mut builder = own.to_builder();
            for field in own.fields().iter().filter(|field| is_text_time(&field.schema)) {
                if let Some(other) = known.field(&field.name) {
                    builder = builder.field(field.name.clone(), coarse_schema(&field.schema, &other.schema));
                }
            }
            return builder.build();
        }
        (Type::Array, Some((item, other))) if coarse_schema(item, other) != *item => {
            SchemaBuilder::array(coarse_schema(item, other))
        }
        _ => match (times::coarse_type(own), known.logical()) {
            (Some(Logical::Timestamp), Some(Logical::Timestamp)) => SchemaBuilder::timestamp(),
            (Some(Logical::Time), Some(Logical::Time)) => SchemaBuilder::time(),
            _ => return own.clone(),
        },
    };
    builder.optional_if(own.is_optional()).build()
}

/// The error is the name of the field whose time does not fit.
fn coarse_value<'a>(
    own: &'a Schema,
    coarse: &Schema,
    value: &Value,
    name: &'a str,
    may_cut: bool,
) -> Result<Value, &'a str> {
    match (value, own.value_schema().zip(coarse.value_schema())) {
        _ if value.is_null() || own == coarse => Ok(value.clone()),
        (Value::Struct(row), _) => {
            let mut values = Vec::with_capacity(row.values().len());
            for ((field, other), value) in own.fields().iter().zip(coarse.fields()).zip(row.values()) {
                values.push(coarse_value(&field.schema, &other.schema, value, &field.name, may_cut)?);
            }
            Ok(Struct::from_values(coarse.clone(), values).into())
        }
        (Value::Array(items), Some((own, coarse))) => {
            let items = items.iter().map(|item| coarse_value(own, coarse, item, name, may_cut));
            items.collect::<Result<_, _>>().map(Value::Array)
        }
        _ => match times::coarse_value(own, value) {
            Some((time, cut_nanos)) if may_cut || cut_nanos == 0 => Ok(time),
            _ => Err(name),
        },
    }
}
