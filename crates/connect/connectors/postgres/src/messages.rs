//! The records of logical messages, which applications write to the log with `pg_logical_emit_message`.

use std::sync::Arc;

use connect_api::{Record, Result, Schema, Struct, Type, Value};
use connect_cdc::logical::named;
use connect_cdc::{Emitter, Place, Snapshot, TableId};

use crate::feed::now_us;
use crate::pgoutput::LogicalMessage;
use crate::setup::Setup;

pub struct Messages {
    topic: Arc<str>,
    key: Schema,
    body: Schema,
    value: Schema,
}

impl Messages {
    pub fn is_wanted(setup: &Setup, prefix: &str) -> Result<bool> {
        let (patterns, includes) = &setup.prefixes;
        let matches = patterns.iter().map(|pattern| pattern.matches(prefix)).collect::<Result<Vec<_>>>()?;
        Ok(matches.contains(&true) == *includes)
    }

    pub fn new(setup: &Setup, emitter: &Emitter) -> Messages {
        let structure = |name: &str| {
            named(
                Type::Struct,
                &setup.shared.schema_name(&format!("io.debezium.connector.postgresql.{name}")),
            )
        };
        let prefix = Schema::optional(Type::String);
        let content = setup.mapping.modes.binary_schema().optional();
        let body = structure("Message").field("prefix", prefix.clone()).field("content", content).build();
        let value = structure("MessageValue")
            .field("op", Type::String)
            .field("ts_ms", Schema::optional(Type::Int64))
            .field("source", emitter.source_schema().clone())
            .field("transaction", emitter.transaction_schema().clone())
            .field("message", body.clone());
        let key = structure("MessageKey").field("prefix", prefix).build();
        Messages { topic: setup.shared.topic("message"), key, body, value: value.build() }
    }

    pub fn emit(&self, setup: &Setup, message: LogicalMessage, place: Place, emitter: &mut Emitter) {
        let prefix = Value::from(message.prefix);
        let body = Struct::from_values(
            self.body.clone(),
            vec![prefix.clone(), setup.mapping.modes.binary(message.content)],
        );
        let source = emitter.source(&TableId::new("", ""), Snapshot::False, &place);
        let transaction = if message.is_transactional {
            emitter.count(&TableId::new("pg_catalog", "message"))
        } else {
            Value::Null
        };
        let value = Struct::from_values(
            self.value.clone(),
            vec!["m".into(), (now_us() / 1000).into(), source, transaction, body.into()],
        );
        let record = Record::new(self.topic.clone(), value)
            .with_key(Struct::from_values(self.key.clone(), vec![prefix]));
        emitter.push(record, place.offset);
    }
}
