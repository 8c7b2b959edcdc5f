//! The value of a change record: the row before and after, its place in the log, and the operation.

use std::time::{SystemTime, UNIX_EPOCH};

use connect_api::{BARNABAS_VERSION, Schema, SchemaBuilder, SourceOffset, Struct, Type, Value};

use crate::{Family, Settings, Snapshot, Table, TableId, logical, transaction};

/// The field `op`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// An insert.
    Create,
    /// An update.
    Update,
    /// A delete.
    Delete,
    /// All rows of a table are deleted.
    Truncate,
    /// A row of a snapshot.
    Read,
}

impl Operation {
    /// The codes, in the order of the variants.
    pub(crate) const CODES: [&str; 5] = ["c", "u", "d", "t", "r"];

    pub(crate) fn code(self) -> &'static str {
        Operation::CODES[self as usize]
    }
}

/// What differs between the sources in the field `source`.
pub struct SourceLayout {
    /// `postgresql`, `mysql` or `mariadb`.
    pub connector: &'static str,
    /// The field `db`. Without it, `db` is the table's namespace.
    pub database: Option<String>,
    /// The fields after `table`.
    pub fields: Vec<(&'static str, Schema)>,
}

/// An event's place in the log.
#[derive(Clone, Debug)]
pub struct Place {
    /// The time of the commit, in microseconds since 1970.
    pub time_us: i64,
    /// The field `sequence`, or null.
    pub sequence: Value,
    /// The values of [`SourceLayout::fields`].
    pub fields: Vec<Value>,
    /// Where the task resumes after this event.
    pub offset: SourceOffset,
}

/// The parts of one record's value.
pub(crate) struct Event {
    pub operation: Operation,
    pub before: Value,
    pub after: Value,
    pub source: Value,
}

/// Makes the values of one task. It keeps the constant texts, so that a record only clones them.
pub(crate) struct Envelopes {
    pub source_schema: Schema,
    /// `version`, `connector` and `name`.
    head: [Value; 3],
    database: Option<Value>,
    has_schemas: bool,
    snapshots: [Value; 7],
    operations: [Value; 5],
}

impl Envelopes {
    pub fn new(settings: &Settings, layout: SourceLayout) -> Envelopes {
        let has_schemas = settings.family == Family::Postgres;
        let mut schema =
            logical::named(Type::Struct, &format!("io.debezium.connector.{}.Source", layout.connector))
                .field("version", Type::String)
                .field("connector", Type::String)
                .field("name", Type::String)
                .field("ts_ms", Type::Int64)
                .field(
                    "snapshot",
                    logical::enumeration(&Snapshot::NAMES.map(String::from))
                        .optional()
                        .default_value("false"),
                )
                .field("db", Type::String)
                .field("sequence", Schema::optional(Type::String))
                .field("ts_us", Schema::optional(Type::Int64))
                .field("ts_ns", Schema::optional(Type::Int64));
        if has_schemas {
            schema = schema.field("schema", Type::String);
        }
        schema = schema.field("table", SchemaBuilder::new(Type::String).optional_if(!has_schemas));
        Envelopes {
            source_schema: layout
                .fields
                .into_iter()
                .fold(schema, |schema, (name, field)| schema.field(name, field))
                .build(),
            head: [BARNABAS_VERSION, layout.connector, &settings.prefix].map(Value::from),
            database: layout.database.map(Value::from),
            has_schemas,
            snapshots: Snapshot::NAMES.map(Value::from),
            operations: Operation::CODES.map(Value::from),
        }
    }

    pub fn source(&self, table: &TableId, snapshot: Snapshot, place: &Place) -> Value {
        let namespace = || Value::from(table.namespace.as_str());
        let mut values = Vec::with_capacity(self.source_schema.fields().len());
        values.extend_from_slice(&self.head);
        values.extend([
            place.time_us.div_euclid(1000).into(),
            self.snapshots[snapshot as usize].clone(),
            self.database.clone().unwrap_or_else(namespace),
            place.sequence.clone(),
            place.time_us.into(),
            place.time_us.saturating_mul(1000).into(),
        ]);
        values.extend(self.has_schemas.then(namespace));
        values.push((self.has_schemas || !table.name.is_empty()).then_some(table.name.as_str()).into());
        values.extend_from_slice(&place.fields);
        Struct::from_values(self.source_schema.clone(), values).into()
    }

    pub fn value(&self, settings: &Settings, table: &Table, event: Event, transaction: Value) -> Struct {
        let schema = table.envelope.get_or_init(|| self.schema(settings, table));
        let (now_ns, operation) = (now_ns(), self.operations[event.operation as usize].clone());
        let times = [now_ns / 1_000_000, now_ns / 1000, now_ns].map(Value::Int64);
        let values =
            [event.before, event.after, event.source, transaction, operation].into_iter().chain(times);
        Struct::from_values(schema.clone(), values.collect())
    }

    fn schema(&self, settings: &Settings, table: &Table) -> Schema {
        SchemaBuilder::structure()
            .name(settings.schema_name(&format!("{}.Envelope", table.topic())))
            .version(2)
            .field("before", table.value_schema().clone())
            .field("after", table.value_schema().clone())
            .field("source", self.source_schema.clone())
            .field("transaction", transaction::BLOCK.clone())
            .field("op", Type::String)
            .field("ts_ms", Schema::optional(Type::Int64))
            .field("ts_us", Schema::optional(Type::Int64))
            .field("ts_ns", Schema::optional(Type::Int64))
            .build()
    }
}

/// Nanoseconds since 1970.
pub(crate) fn now_ns() -> i64 {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(elapsed.as_nanos()).unwrap_or(i64::MAX)
}

/// A random UUID.
pub(crate) fn new_id() -> String {
    let mut bytes = now_ns().to_le_bytes().repeat(2);
    // If the system has no random numbers, the time is unique enough.
    let _ = aws_lc_rs::rand::fill(&mut bytes);
    let hex = data_encoding::HEXLOWER.encode(&bytes);
    format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
}
