//! `provide.transaction.metadata`: the BEGIN and END records, and the numbers of a transaction's changes.
//!
//! The counts are part of the offset, so a task that resumes inside a transaction goes on counting.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use connect_api::{JsonMap, Record, Schema, SchemaBuilder, Struct, Type, Value};

use crate::logical::named;
use crate::{Settings, TableId};

const ID: &str = "transaction_id";
const COUNT_PREFIX: &str = "transaction_data_collection_order_";

/// The envelope's field `transaction`.
pub(crate) static BLOCK: LazyLock<Schema> = LazyLock::new(|| {
    let block = named(Type::Struct, "event.block").optional().field("id", Type::String);
    block.field("total_order", Type::Int64).field("data_collection_order", Type::Int64).build()
});

pub(crate) struct Transactions {
    topic: Arc<str>,
    key: Schema,
    value: Schema,
    collection: Schema,
    /// The open transaction's id and time.
    open: Option<(String, i64)>,
    /// Its changes so far, by table.
    counts: BTreeMap<String, i64>,
}

impl Transactions {
    pub fn new(settings: &Settings, stored: &JsonMap) -> Transactions {
        let collection =
            named(Type::Struct, "event.collection").optional().field("data_collection", Type::String);
        let collection = collection.field("event_count", Type::Int64).build();
        let value = settings
            .common_struct("TransactionMetadataValue")
            .field("status", Type::String)
            .field("id", Type::String)
            .field("event_count", Schema::optional(Type::Int64))
            .field("data_collections", SchemaBuilder::array(collection.clone()).optional())
            .field("ts_ms", Type::Int64);
        let counts = stored.iter().filter_map(|(name, count)| {
            Some((
                name.strip_prefix(COUNT_PREFIX)?.to_owned(),
                i64::from(u32::try_from(count.as_u64()?).ok()?),
            ))
        });
        Transactions {
            topic: settings.topic(settings.config.string("topic.transaction")),
            key: settings.common_struct("TransactionMetadataKey").field("id", Type::String).build(),
            value: value.build(),
            collection,
            open: stored.get(ID).and_then(|id| Some((id.as_str()?.to_owned(), 0))),
            counts: counts.collect(),
        }
    }

    pub fn begin(&mut self, id: &str, time_us: i64) {
        if self.open.as_ref().is_none_or(|(open, _)| open != id) {
            self.counts.clear();
        }
        self.open = Some((id.to_owned(), time_us));
    }

    /// The BEGIN record, if the next change is the first of its transaction.
    pub fn begin_record(&self) -> Option<Record> {
        let (id, time_us) = self.open.as_ref().filter(|_| self.counts.is_empty())?;
        Some(self.record("BEGIN", id, *time_us, Value::Null, Value::Null))
    }

    /// Counts a change, and returns its field `transaction`.
    pub fn count(&mut self, table: &TableId) -> Value {
        let Some((id, _)) = &self.open else { return Value::Null };
        let count = self.counts.entry(table.to_string()).or_default();
        *count += 1;
        let in_table = Value::Int64(*count);
        Struct::from_values(BLOCK.clone(), vec![id.as_str().into(), self.total(), in_table]).into()
    }

    /// The END record, unless the transaction had no records.
    pub fn end(&mut self, id: &str, time_us: i64) -> Option<Record> {
        self.open = None;
        let total = self.total();
        let collection = |(table, count): (String, i64)| {
            Value::from(Struct::from_values(self.collection.clone(), vec![table.into(), count.into()]))
        };
        let collections: Vec<Value> = std::mem::take(&mut self.counts).into_iter().map(collection).collect();
        (!collections.is_empty()).then(|| self.record("END", id, time_us, total, collections.into()))
    }

    /// The members for the offset.
    pub fn stored(&self) -> JsonMap {
        let id = self.open.iter().map(|(id, _)| (ID.to_owned(), id.as_str().into()));
        id.chain(self.counts.iter().map(|(table, count)| (format!("{COUNT_PREFIX}{table}"), (*count).into())))
            .collect()
    }

    fn total(&self) -> Value {
        Value::Int64(self.counts.values().sum())
    }

    fn record(&self, status: &str, id: &str, time_us: i64, count: Value, collections: Value) -> Record {
        let values = vec![status.into(), id.into(), count, collections, time_us.div_euclid(1000).into()];
        Record::new(self.topic.clone(), Struct::from_values(self.value.clone(), values))
            .with_key(Struct::from_values(self.key.clone(), vec![id.into()]))
    }
}
