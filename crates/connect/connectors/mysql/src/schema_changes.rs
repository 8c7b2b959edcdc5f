//! Describes changed tables as Debezium does, for the history and for the topic of schema changes.

use std::sync::Arc;

use connect_api::{Record, Schema, SchemaBuilder, Struct, Type, Value};
use connect_cdc::{Settings, logical};
use serde_json::{Value as Json, json};

use crate::catalog::{ChangeKind, Column, Kind, Table, TableChange};

/// The member `tableChanges`.
pub fn table_changes(changes: &[TableChange]) -> Json {
    let change = |TableChange { kind, table }: &TableChange| {
        let id = format!("\"{}\".\"{}\"", table.id.namespace, table.id.name);
        match kind {
            ChangeKind::Create => json!({"type": "CREATE", "id": id, "table": describe(table)}),
            ChangeKind::Alter => json!({"type": "ALTER", "id": id, "table": describe(table)}),
            ChangeKind::Drop => json!({"type": "DROP", "id": id}),
        }
    };
    changes.iter().map(change).collect()
}

fn describe(table: &Table) -> Json {
    let columns: Json =
        table.columns.iter().zip(1..).map(|(column, position)| describe_column(column, position)).collect();
    json!({
        "defaultCharsetName": table.charset,
        "primaryKeyColumnNames": table.key(),
        "columns": columns,
        "comment": table.comment,
    })
}

fn describe_column(column: &Column, position: u32) -> Json {
    let members: Vec<_> =
        column.members.iter().map(|member| format!("'{}'", member.replace('\'', "''"))).collect();
    let mut json = json!({
        "name": column.name,
        "jdbcType": jdbc_type(column),
        "typeName": column.full_type_name(),
        "typeExpression": column.full_type_name(),
        "charsetName": column.charset,
        "length": column.length,
        "scale": column.scale,
        "position": position,
        "optional": column.is_optional,
        "autoIncremented": column.is_auto_incremented,
        "generated": column.is_auto_incremented,
        "comment": column.comment,
        "hasDefaultValue": column.is_optional || column.default.is_some(),
        "defaultValueExpression": column.default.clone().map(|default| default.into_text()),
        "enumValues": (!members.is_empty()).then_some(members),
    });
    if let Some(members) = json.as_object_mut() {
        members.retain(|_, value| !value.is_null());
    }
    json
}

/// The number in `java.sql.Types`.
fn jdbc_type(column: &Column) -> i32 {
    match (column.kind, column.type_name.as_str()) {
        (Kind::Boolean, _) => 16,
        (Kind::Integer(1), _) => -6,
        (Kind::Integer(2), _) => 5,
        (Kind::Integer(8), _) => -5,
        (Kind::Integer(_) | Kind::Year, _) => 4,
        (_, "REAL") => 7,
        (_, "FLOAT" | "FLOAT4") => 6,
        (Kind::Double, _) => 8,
        (_, "NUMERIC") => 2,
        (Kind::Decimal, _) => 3,
        (Kind::Bit, _) => -7,
        (Kind::Date, _) => 91,
        (Kind::Time, _) => 92,
        (Kind::DateTime, _) => 93,
        (Kind::Timestamp, _) => 2014,
        (Kind::Enum | Kind::Set, _) | (_, "CHAR") => 1,
        (_, "NCHAR") => -15,
        (_, "NVARCHAR") => -9,
        (Kind::Text, _) => 12,
        (_, "BINARY") => -2,
        (_, "VARBINARY") => -3,
        (Kind::Binary, _) => 2004,
        _ => 1111,
    }
}

/// Makes the records of the topic of schema changes.
pub struct SchemaChanges {
    topic: Arc<str>,
    key: Schema,
    value: Schema,
    changes: Schema,
}

impl SchemaChanges {
    pub fn new(settings: &Settings, connector: &str, source: &Schema) -> SchemaChanges {
        let structure = |name: &str| {
            logical::named(Type::Struct, &settings.schema_name(&format!("io.debezium.connector.{name}")))
        };
        let text = || Schema::optional(Type::String);
        let table = structure("schema.Table")
            .optional()
            .field("defaultCharsetName", text())
            .field("primaryKeyColumnNames", texts())
            .field("columns", SchemaBuilder::array(column_schema(structure("schema.Column"))))
            .field("comment", text());
        let change = structure("schema.Change")
            .field("type", Type::String)
            .field("id", Type::String)
            .field("table", table);
        let changes = SchemaBuilder::array(change.build()).build();
        let value = structure(&format!("{connector}.SchemaChangeValue"))
            .field("source", source.clone())
            .field("ts_ms", Type::Int64)
            .field("databaseName", text())
            .field("schemaName", text())
            .field("ddl", text())
            .field("tableChanges", changes.clone());
        let key =
            structure(&format!("{connector}.SchemaChangeKey")).field("databaseName", Type::String).build();
        SchemaChanges { topic: settings.topic(""), key, value: value.build(), changes }
    }

    pub fn record(&self, source: Value, database: &str, ddl: &str, changes: &[TableChange]) -> Record {
        let (now_ms, changes) =
            (jiff::Timestamp::now().as_millisecond(), typed(&table_changes(changes), &self.changes));
        let value = vec![source, now_ms.into(), database.into(), Value::Null, ddl.into(), changes];
        let record = Record::new(self.topic.clone(), Struct::from_values(self.value.clone(), value));
        Record {
            partition: Some(0),
            ..record.with_key(Struct::from_values(self.key.clone(), vec![database.into()]))
        }
    }
}

fn texts() -> SchemaBuilder {
    SchemaBuilder::array(Schema::of(Type::String)).optional()
}

fn column_schema(builder: SchemaBuilder) -> Schema {
    let optional = Schema::optional;
    builder
        .field("name", Type::String)
        .field("jdbcType", Type::Int32)
        .field("nativeType", optional(Type::Int32))
        .field("typeName", Type::String)
        .field("typeExpression", optional(Type::String))
        .field("charsetName", optional(Type::String))
        .field("length", optional(Type::Int32))
        .field("scale", optional(Type::Int32))
        .field("position", Type::Int32)
        .field("optional", optional(Type::Boolean))
        .field("autoIncremented", optional(Type::Boolean))
        .field("generated", optional(Type::Boolean))
        .field("comment", optional(Type::String))
        .field("defaultValueExpression", optional(Type::String))
        .field("enumValues", texts())
        .build()
}

/// The value of this schema that the JSON describes.
fn typed(json: &Json, schema: &Schema) -> Value {
    match (json, schema.value_schema()) {
        (Json::Bool(flag), _) => (*flag).into(),
        (Json::Number(number), _) => number.as_i64().map(|number| number as i32).into(),
        (Json::String(text), _) => text.as_str().into(),
        (Json::Array(items), Some(item)) => {
            items.iter().map(|json| typed(json, item)).collect::<Vec<_>>().into()
        }
        (Json::Object(members), _) => {
            let value = |field: &connect_api::Field| {
                members.get(&*field.name).map(|json| typed(json, &field.schema)).into()
            };
            Struct::from_values(schema.clone(), schema.fields().iter().map(value).collect()).into()
        }
        _ => Value::Null,
    }
}
