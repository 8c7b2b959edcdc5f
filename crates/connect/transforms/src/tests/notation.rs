//! Reads the notation of `compat/connect-transforms/src/Notation.java`, and shows records for comparing them.

use connect_api::{Bytes, Data, Header, Logical, Map, Record, Schema, SchemaBuilder, Struct, Type, Value};
use serde_json::Value as Json;

/// The schemas, by their numbers.
#[derive(Default)]
pub struct Schemas(Vec<Schema>);

pub fn items(json: &Json) -> &[Json] {
    json.as_array().map_or(&[], Vec::as_slice)
}

pub fn text(json: &Json) -> &str {
    json.as_str().unwrap()
}

impl Schemas {
    fn get(&self, number: &Json) -> Option<Schema> {
        Some(self.0[number.as_u64()? as usize].clone())
    }

    pub fn add(&mut self, line: &Json) {
        let kind = Type::ALL
            .into_iter()
            .find(|kind| kind.to_string().eq_ignore_ascii_case(text(&line["schema"])))
            .unwrap();
        let mut builder = match kind {
            Type::Array => SchemaBuilder::array(self.get(&line["values"])),
            Type::Map => SchemaBuilder::map(self.get(&line["keys"]), self.get(&line["values"])),
            _ => SchemaBuilder::new(kind),
        };
        for (name, value) in line.as_object().unwrap() {
            builder = match name.as_str() {
                "optional" => builder.optional(),
                "name" => builder.name(text(value)),
                "version" => builder.version(value.as_i64().unwrap() as i32),
                "doc" => builder.doc(text(value)),
                "parameters" => value
                    .as_object()
                    .unwrap()
                    .iter()
                    .fold(builder, |b, (name, value)| b.parameter(name, text(value))),
                "fields" => items(value)
                    .iter()
                    .fold(builder, |b, field| b.field(text(&field[0]), self.get(&field[1]).unwrap())),
                "default" if kind == Type::Struct => {
                    builder.clone().default_value(self.structure(builder.build(), value))
                }
                "default" => builder.clone().default_value(self.value(value, Some(&builder.build()))),
                _ => builder,
            };
        }
        self.0.push(builder.build());
    }

    fn structure(&self, schema: Schema, values: &Json) -> Struct {
        let values = items(values)
            .iter()
            .zip(schema.fields())
            .map(|(value, field)| self.value(value, Some(&field.schema)));
        Struct::from_values(schema.clone(), values.collect())
    }

    fn value(&self, json: &Json, schema: Option<&Schema>) -> Value {
        match json {
            Json::Bool(value) => (*value).into(),
            Json::String(tagged) => scalar(tagged, schema.and_then(Schema::logical)),
            Json::Array(list) => list
                .iter()
                .map(|item| self.value(item, schema.and_then(Schema::value_schema)))
                .collect::<Vec<_>>()
                .into(),
            Json::Object(object) if object.contains_key("map") => items(&json["map"])
                .iter()
                .map(|entry| (self.value(&entry[0], None), self.value(&entry[1], None)))
                .collect::<Map>()
                .into(),
            Json::Object(_) => self.structure(self.get(&json["struct"]).unwrap(), &json["fields"]).into(),
            _ => Value::Null,
        }
    }

    fn data(&self, schema: &Json, value: &Json) -> Data {
        let schema = self.get(schema);
        Data { value: self.value(value, schema.as_ref()), schema }
    }

    /// `record` with the parts that `changes` has.
    pub fn changed(&self, mut record: Record, changes: &Json) -> Record {
        for (part, json) in changes.as_object().unwrap() {
            match part.as_str() {
                "topic" => record.topic = text(json).into(),
                "partition" => record.partition = json.as_i64().map(|partition| partition as i32),
                "timestamp" => record.timestamp = json.as_i64(),
                "key" => record.key = self.data(&json[0], &json[1]),
                "value" => record.value = self.data(&json[0], &json[1]),
                "headers" => {
                    record.headers = items(json)
                        .iter()
                        .map(|h| Header::new(text(&h[0]), self.data(&h[1], &h[2])))
                        .collect()
                }
                _ => {}
            }
        }
        record
    }
}

fn scalar(tagged: &str, logical: Option<Logical>) -> Value {
    let (tag, text) = tagged.split_once(':').unwrap();
    let long = || text.parse::<i64>().unwrap();
    match (tag, logical) {
        ("s", _) => text.into(),
        ("i8", _) => (long() as i8).into(),
        ("i16", _) => (long() as i16).into(),
        ("i32", _) => (long() as i32).into(),
        ("i64", _) => long().into(),
        ("f32", _) => text.parse::<f32>().unwrap().into(),
        ("f64", _) => text.parse::<f64>().unwrap().into(),
        ("decimal", _) => Value::Decimal(text.parse().unwrap()),
        ("date", Some(Logical::Date)) => Value::Date((long() / connect_api::java::DAY_MS) as i32),
        ("date", Some(Logical::Time)) => Value::Time(long() as i32),
        ("date", _) => Value::Timestamp(long()),
        _ => (0..text.len())
            .step_by(2)
            .map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap())
            .collect::<Bytes>()
            .into(),
    }
}

/// Everything of a record, also the order of its maps.
pub fn show(record: &Record) -> String {
    let data =
        |data: &Data| format!("{} as {}", show_value(&data.value, true), show_schema(data.schema.as_ref()));
    let headers: Vec<String> =
        record.headers.iter().map(|header| format!("{}={}", header.key, data(&header.data))).collect();
    let Record { topic, partition, timestamp, key, value, .. } = record;
    format!("{topic} {partition:?} {timestamp:?}\n key {}\n value {}\n {headers:?}", data(key), data(value))
}

/// In Java, the default of a struct has the schema that it is the default of. Here it cannot, so its schema is left out.
fn show_value(value: &Value, with_schemas: bool) -> String {
    let all = |values: &[Value]| {
        values.iter().map(|value| show_value(value, with_schemas)).collect::<Vec<_>>().join(", ")
    };
    match value {
        Value::Array(items) => format!("[{}]", all(items)),
        Value::Struct(value) => {
            format!("({}){}", all(value.values()), show_schema(with_schemas.then_some(value.schema())))
        }
        other => format!("{other:?}"),
    }
}

fn show_schema(schema: Option<&Schema>) -> String {
    let Some(schema) = schema else { return "-".into() };
    let fields: String = schema
        .fields()
        .iter()
        .map(|field| format!(" {}:{}", field.name, show_schema(Some(&field.schema))))
        .collect();
    let default = schema.default_value().map(|default| show_value(default, false));
    let facts = (
        schema.is_optional(),
        schema.version(),
        schema.doc(),
        schema.parameters().collect::<Vec<_>>(),
        default,
    );
    format!(
        "<{schema} {facts:?} {} {}{fields}>",
        show_schema(schema.key_schema()),
        show_schema(schema.value_schema())
    )
}
