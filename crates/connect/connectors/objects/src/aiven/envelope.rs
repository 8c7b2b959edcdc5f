//! Aiven's records: the chosen fields of a record as a line of CSV, a JSON object, or a struct.

use std::cell::RefCell;

use base64::prelude::{BASE64_STANDARD, Engine};
use connect_api::{
    Bytes, Data, Error, Health, Loss, Map, Result, Schema, SchemaBuilder, SinkRecord, Struct, Type, Value,
};

use crate::format::Json;
use crate::view::header_text;

pub enum Shape {
    Csv {
        encodes_value: bool,
    },
    Json(Json),
    /// With the last schema, which most records share.
    Struct(RefCell<Option<Schema>>),
}

pub struct Envelope {
    pub shape: Shape,
    pub fields: Vec<String>,
    /// The only field stands for the whole.
    pub is_bare: bool,
}

impl Envelope {
    pub fn of(&self, record: &SinkRecord, health: &Health) -> Result<Data> {
        let mut out = Vec::new();
        match &self.shape {
            Shape::Csv { encodes_value } => self.csv(record, *encodes_value, &mut out)?,
            Shape::Json(json) => self.json(record, json, &mut out)?,
            Shape::Struct(last) => return self.structure(record, &mut last.borrow_mut(), health),
        }
        Ok(Data::schemaless(Bytes::from(out)))
    }

    fn csv(
        &self,
        SinkRecord { record, origin, .. }: &SinkRecord,
        encodes_value: bool,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        let base64 = |bytes: &[u8]| BASE64_STANDARD.encode(bytes);
        for (index, field) in self.fields.iter().enumerate() {
            out.extend((index > 0).then_some(b','));
            match &**field {
                "key" => out.extend(base64(raw(&record.key.value)?).bytes()),
                "value" if encodes_value => out.extend(base64(raw(&record.value.value)?).bytes()),
                "value" => out.extend(raw(&record.value.value)?),
                "offset" => out.extend(origin.offset.to_string().bytes()),
                "timestamp" => {
                    out.extend(record.timestamp.map(|time| time.to_string()).unwrap_or_default().bytes())
                }
                _ => {
                    for header in &record.headers {
                        let text = header_text(header);
                        let value = raw(&header.data.value).or_else(|_| raw(&text))?;
                        out.extend(format!("{}:{};", base64(header.key.as_bytes()), base64(value)).bytes());
                    }
                }
            }
        }
        Ok(())
    }

    fn json(
        &self,
        SinkRecord { record, origin, .. }: &SinkRecord,
        json: &Json,
        out: &mut Vec<u8>,
    ) -> Result<()> {
        for (index, field) in self.fields.iter().enumerate() {
            if !self.is_bare {
                out.extend(format!("{}\"{field}\":", if index == 0 { '{' } else { ',' }).bytes());
            }
            match &**field {
                "key" => json.write(&record.key, out)?,
                "value" => json.write(&record.value, out)?,
                "offset" => json.write(&origin.offset.into(), out)?,
                "timestamp" => {
                    let time = record.timestamp.and_then(|time| jiff::Timestamp::from_millisecond(time).ok());
                    let digits = |time: jiff::Timestamp| if time.subsec_millisecond() == 0 { 0 } else { 3 };
                    json.write(&Data::schemaless(time.map(|time| format!("{time:.*}", digits(time)))), out)?;
                }
                _ => json_headers(&record.headers, json, out)?,
            }
        }
        out.extend((!self.is_bare).then_some(b'}'));
        Ok(())
    }

    fn structure(
        &self,
        SinkRecord { record, origin, .. }: &SinkRecord,
        last: &mut Option<Schema>,
        health: &Health,
    ) -> Result<Data> {
        let part = |field: &String| {
            Ok(match &**field {
                "key" => record.key.clone(),
                "value" => record.value.clone(),
                "offset" => origin.offset.into(),
                "timestamp" => Data::new(Schema::optional(Type::Int64), record.timestamp),
                _ => {
                    let schema = SchemaBuilder::map(Schema::of(Type::String), Schema::optional(Type::String));
                    Data::new(schema.build(), header_map(&record.headers, health)?)
                }
            })
        };
        let mut parts = self.fields.iter().map(part).collect::<Result<Vec<Data>>>()?;
        if self.is_bare && parts.first().is_some_and(|part| part.value.as_struct().is_some()) {
            return Ok(parts.swap_remove(0));
        }
        let schema = self.schema(&parts, last.as_ref())?;
        *last = Some(schema.clone());
        Ok(Struct::from_values(schema, parts.into_iter().map(|part| part.value).collect()).into())
    }

    /// A null without a schema fits the last schema if that allows null, so that tombstones need not start files.
    fn schema(&self, parts: &[Data], last: Option<&Schema>) -> Result<Schema> {
        let mut builder = SchemaBuilder::structure().name("io.aiven.parquet.output.schema.connector_records");
        for (name, part) in self.fields.iter().zip(parts) {
            let earlier = last.and_then(|last| last.field(name)).map(|field| &field.schema);
            let schema = match (&part.schema, earlier) {
                (Some(own), Some(earlier)) if own == earlier => own.clone(),
                (Some(own), Some(earlier)) if earlier.is_optional() && optional(own) == *earlier => {
                    earlier.clone()
                }
                (Some(own), _) => own.clone(),
                (None, _) if !part.value.is_null() => {
                    return Err(Error::data(format_args!("Parquet and Avro need a {name} with a schema.")));
                }
                (None, earlier) => earlier.map_or(Schema::optional(Type::Bytes), optional),
            };
            builder = builder.field(name.as_str(), schema);
        }
        let schema = builder.build();
        Ok(last.filter(|last| **last == schema).cloned().unwrap_or(schema))
    }
}

fn header_map(headers: &[connect_api::Header], health: &Health) -> Result<Map> {
    let mut map = Map::new();
    for header in headers {
        let text = header_text(header);
        if map.get(&*header.key).is_some_and(|earlier| *earlier != text) {
            let what = format_args!("Parquet and Avro keep only the last header named {}", header.key);
            health.check_loss(
                Loss::OverwrittenField,
                what,
                "set format.output.type to jsonl, json or csv",
            )?;
        }
        map.put(header.key.clone(), text);
    }
    Ok(map)
}

fn optional(schema: &Schema) -> Schema {
    schema.to_builder().optional().build()
}

fn json_headers(headers: &[connect_api::Header], json: &Json, out: &mut Vec<u8>) -> Result<()> {
    out.push(b'[');
    for (index, header) in headers.iter().enumerate() {
        out.extend((index > 0).then_some(b','));
        out.extend(b"{\"key\":");
        json.write(&header.key.clone().into(), out)?;
        out.extend(b",\"value\":");
        json.write(&header.data, out)?;
        out.push(b'}');
    }
    out.push(b']');
    Ok(())
}

fn raw(value: &Value) -> Result<&[u8]> {
    match value {
        Value::Null => Ok(&[]),
        Value::Bytes(bytes) => Ok(bytes),
        Value::String(text) => Ok(text.as_bytes()),
        _ => Err(Error::data(
            "CSV needs bytes or text. Use ByteArrayConverter, or another format.output.type.",
        )),
    }
}
