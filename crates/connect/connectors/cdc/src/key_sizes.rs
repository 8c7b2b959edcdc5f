//! Keeps the bytes of a row's key when an integer in it gets another type, as from `int` to `bigint`. With other bytes,
//! the key would move to another partition, and compaction would keep the row's old record after its delete.
//!
//! So a key has the oldest of the table's types that holds it.

use connect_api::{Schema, SchemaBuilder, Struct, Type, Value};

const INTEGERS: [(Type, u8); 4] = [(Type::Int8, 1), (Type::Int16, 2), (Type::Int32, 4), (Type::Int64, 8)];

/// The bytes of each field of a key. A field that is no plain integer has 0.
pub(crate) type Sizes = Vec<u8>;

pub(crate) fn of(key: &Schema) -> Sizes {
    key.fields().iter().map(|field| size(&field.schema)).collect()
}

fn size(field: &Schema) -> u8 {
    let found = INTEGERS.iter().find(|(kind, _)| *kind == field.kind() && field.name().is_none());
    found.map_or(0, |(_, size)| *size)
}

/// The key's schema as it was with these sizes. `None` if more than the sizes of integers has changed.
pub(crate) fn earlier_schema(key: &Schema, sizes: &[u8]) -> Option<Schema> {
    if !of(key).iter().map(|size| *size == 0).eq(sizes.iter().map(|size| *size == 0)) {
        return None;
    }
    let mut schema = SchemaBuilder::structure().basics_of(key);
    for (field, size) in key.fields().iter().zip(sizes) {
        let now = &field.schema;
        let earlier = match INTEGERS.iter().find(|(_, own)| own == size) {
            Some((kind, _)) => {
                let default = now.default_value().and_then(|value| resize(value, *kind));
                let builder = SchemaBuilder::new(*kind).basics_of(now).optional_if(now.is_optional());
                builder.default_value(default.unwrap_or_default()).build()
            }
            None => now.clone(),
        };
        schema = schema.field(field.name.clone(), earlier);
    }
    Some(schema.build())
}

/// The key with an earlier schema, if its values fit.
pub(crate) fn fit(values: &[Value], schema: &Schema) -> Option<Struct> {
    let pairs = values.iter().zip(schema.fields());
    let values = pairs.map(|(value, field)| resize(value, field.schema.kind())).collect::<Option<_>>()?;
    Some(Struct::from_values(schema.clone(), values))
}

fn resize(value: &Value, kind: Type) -> Option<Value> {
    match (value.as_i64(), kind) {
        (Some(number), Type::Int8) => number.try_into().ok().map(Value::Int8),
        (Some(number), Type::Int16) => number.try_into().ok().map(Value::Int16),
        (Some(number), Type::Int32) => number.try_into().ok().map(Value::Int32),
        (Some(number), Type::Int64) => Some(Value::Int64(number)),
        _ => Some(value.clone()),
    }
}
