//! A Connect schema as the JSON of an Avro schema. The attributes stand in Confluent's order, so that a registry finds
//! the schema that a JVM worker has registered.

use std::collections::HashMap;

use connect_api::{Error, Field, Logical, Result, Schema, Type, Value};
use serde_json::{Value as Json, json};

use super::{
    ANYTHING, DecimalType, ENUM, FIELD_DEFAULT, FIXED_SIZE, NAMESPACE, PRECISION, PRECISION_DEFAULT,
    Settings, UNION, encode,
};
use crate::json::write::time_number;
use crate::names;
use crate::registry::set;

struct Writer {
    settings: Settings,
    /// The fields of the named types so far. A second use is only the name.
    defined: HashMap<String, Vec<Field>>,
    unnamed: usize,
}

pub(super) fn write(schema: Option<&Schema>, settings: Settings) -> Result<Json> {
    Writer { settings, defined: HashMap::new(), unnamed: 0 }.schema(schema)
}

impl Writer {
    fn schema(&mut self, schema: Option<&Schema>) -> Result<Json> {
        let Some(schema) = schema else { return Ok(self.anything()) };
        if schema.name() == Some(UNION) {
            let null = schema.is_optional().then(|| Ok(json!("null")));
            return null
                .into_iter()
                .chain(schema.fields().iter().map(|field| self.required(&field.schema)))
                .collect();
        }
        let required = self.required(schema)?;
        Ok(match (schema.is_optional(), schema.default_value()) {
            (false, _) => required,
            // A field's default has the type of the union's first branch.
            (true, Some(_)) => json!([required, "null"]),
            (true, None) => json!(["null", required]),
        })
    }

    /// The schema without its null.
    fn required(&mut self, schema: &Schema) -> Result<Json> {
        let schema = &self.declared(schema)?;
        let mut avro = match schema.kind() {
            Type::Int8 | Type::Int16 | Type::Int32 => json!({"type": "int"}),
            Type::Int64 => json!({"type": "long"}),
            Type::Float32 => json!({"type": "float"}),
            Type::Float64 => json!({"type": "double"}),
            Type::Boolean => json!({"type": "boolean"}),
            Type::String => self.string(schema)?,
            Type::Bytes => self.bytes(schema)?,
            Type::Array => json!({"type": "array", "items": self.schema(schema.value_schema())?}),
            Type::Map => self.map(schema)?,
            Type::Struct => self.record(schema)?,
        };
        if avro.is_object() {
            self.annotate(schema, &mut avro)?;
        }
        Ok(avro)
    }

    /// The schema that the text declares.
    fn declared(&self, schema: &Schema) -> Result<Schema> {
        if self.settings.has_standard_decimals && schema.logical() == Some(Logical::Decimal) {
            return DecimalType::of(schema)?.applied_to(schema);
        }
        Ok(schema.clone())
    }

    /// The start of a named type, or its name if it is already defined.
    fn named(&mut self, kind: &str, name: Option<&str>, fields: &[Field]) -> Result<Json> {
        self.unnamed += usize::from(name.is_none());
        let number = if self.unnamed > 1 { self.unnamed.to_string() } else { String::new() };
        let default = format!("{NAMESPACE}.ConnectDefault{number}");
        let (namespace, name) = names::split(name.unwrap_or(&default));
        let name = names::valid(name, self.settings.scrubs_names)?;
        let full_name = format!("{namespace}.{name}");
        match self.defined.insert(full_name.clone(), fields.to_vec()) {
            None => Ok(json!({"type": kind, "name": name, "namespace": namespace})),
            Some(earlier) if earlier == fields => Ok(full_name.into()),
            Some(_) => Err(Error::data(format_args!(
                "Two different structs have the name {name}, which Avro does not allow"
            ))),
        }
    }

    fn string(&mut self, schema: &Schema) -> Result<Json> {
        let Some(name) = schema.parameter(ENUM).filter(|_| self.settings.is_enhanced) else {
            return Ok(json!({"type": "string"}));
        };
        let mut avro = self.named("enum", Some(name), &[])?;
        if avro.is_object() {
            let symbols =
                schema.parameters().filter_map(|(name, _)| name.strip_prefix(ENUM)?.strip_prefix('.'));
            avro["symbols"] = symbols.collect();
            for attribute in ["doc", "default"] {
                set(
                    &mut avro,
                    attribute,
                    schema.parameter(&format!("{NAMESPACE}.enum.{attribute}.{}", names::split(name).1)),
                );
            }
        }
        Ok(avro)
    }

    fn bytes(&mut self, schema: &Schema) -> Result<Json> {
        let number = |name| schema.parameter(name).map(str::parse::<i64>).transpose().map_err(Error::data);
        let is_decimal = schema.logical() == Some(Logical::Decimal);
        // All decimals have one name, so they cannot be named types of several sizes.
        let size = number(FIXED_SIZE)?.filter(|_| !is_decimal);
        let mut avro =
            if size.is_some() { self.named("fixed", schema.name(), &[])? } else { json!({"type": "bytes"}) };
        if avro.is_object() {
            set(&mut avro, "size", size);
        }
        if is_decimal {
            avro["scale"] = schema.scale()?.into();
            avro["precision"] = number(PRECISION)?.unwrap_or(PRECISION_DEFAULT).into();
        }
        Ok(avro)
    }

    fn is_avro_map(&self, schema: &Schema) -> bool {
        let keys = schema.key_schema();
        keys.is_some_and(|keys| {
            keys.kind() == Type::String && (!keys.is_optional() || self.settings.allows_optional_keys)
        })
    }

    /// A map with other keys than strings is an array of entries.
    fn map(&mut self, schema: &Schema) -> Result<Json> {
        if self.is_avro_map(schema) {
            return Ok(json!({"type": "map", "values": self.schema(schema.value_schema())?}));
        }
        let untyped = || Error::data("A map's schema has no schema for its keys or values");
        let (keys, values) = schema.key_schema().zip(schema.value_schema()).ok_or_else(untyped)?;
        let field =
            |name: &str, index, schema: &Schema| Field { name: name.into(), index, schema: schema.clone() };
        let fields = [field("key", 0, keys), field("value", 1, values)];
        let mut entry =
            self.named("record", Some(schema.name().unwrap_or(&format!("{NAMESPACE}.MapEntry"))), &fields)?;
        if entry.is_object() {
            entry["fields"] = fields.iter().map(|field| self.field(field, None)).collect::<Result<_>>()?;
            set(&mut entry, "connect.internal.type", schema.name().map(|_| "MapEntry"));
        }
        Ok(json!({"type": "array", "items": entry}))
    }

    fn record(&mut self, schema: &Schema) -> Result<Json> {
        let mut avro = self.named("record", schema.name(), schema.fields())?;
        if avro.is_object() {
            set(&mut avro, "doc", schema.parameter(&format!("{NAMESPACE}.record.doc")));
            let doc = |field: &Field| schema.parameter(&format!("{NAMESPACE}.field.doc.{}", field.name));
            avro["fields"] =
                schema.fields().iter().map(|field| self.field(field, doc(field))).collect::<Result<_>>()?;
        }
        Ok(avro)
    }

    fn field(&mut self, Field { name, schema, .. }: &Field, doc: Option<&str>) -> Result<Json> {
        let mut field = json!({"name": names::valid(name, self.settings.scrubs_names)?, "type": self.schema(Some(schema))?});
        set(&mut field, "doc", doc);
        set(&mut field, "default", self.default(schema)?.or(schema.is_optional().then_some(Json::Null)));
        Ok(field)
    }

    fn annotate(&self, schema: &Schema, avro: &mut Json) -> Result<()> {
        if self.settings.has_metadata {
            set(avro, "connect.doc", schema.doc());
            set(avro, "connect.version", schema.version());
            let parameters: Vec<_> = schema.parameters().filter(|(name, _)| *name != FIELD_DEFAULT).collect();
            set(avro, "connect.parameters", (!parameters.is_empty()).then(|| Json::from_iter(parameters)));
            set(
                avro,
                "connect.default",
                self.default(schema)?.filter(|_| schema.parameter(FIELD_DEFAULT).is_none()),
            );
            set(avro, "connect.name", schema.name());
            let is_narrow = matches!(schema.kind(), Type::Int8 | Type::Int16);
            set(avro, "connect.type", is_narrow.then(|| schema.kind().to_string().to_lowercase()));
        }
        let logical = schema.logical().map(|logical| match logical {
            Logical::Decimal => "decimal",
            Logical::Date => "date",
            Logical::Time => "time-millis",
            Logical::Timestamp => "timestamp-millis",
        });
        set(avro, "logicalType", logical);
        schema
            .parameters()
            .filter(|(name, _)| name.starts_with("avro"))
            .for_each(|(name, value)| avro[name] = value.into());
        Ok(())
    }

    fn default(&self, schema: &Schema) -> Result<Option<Json>> {
        schema.default_value().map(|default| self.json(Some(schema), default)).transpose()
    }

    /// A value in Avro's notation for defaults.
    fn json(&self, schema: Option<&Schema>, value: &Value) -> Result<Json> {
        let Some(schema) = schema else { return Ok(Json::Null) };
        let item = |value| self.json(schema.value_schema(), value);
        Ok(match value {
            Value::Null => Json::Null,
            Value::Boolean(value) => (*value).into(),
            Value::Int8(_) | Value::Int16(_) | Value::Int32(_) | Value::Int64(_) => value.as_i64().into(),
            Value::Float32(_) | Value::Float64(_) => {
                let text = value.to_string();
                text.parse().ok().and_then(serde_json::Number::from_f64).map_or(text.into(), Json::Number)
            }
            Value::String(text) => text.as_str().into(),
            Value::Bytes(_) | Value::Decimal(_) => encode::bytes_of(&self.declared(schema)?, value)?
                .iter()
                .copied()
                .map(char::from)
                .collect::<String>()
                .into(),
            Value::Date(_) | Value::Time(_) | Value::Timestamp(_) => time_number(schema, value)?.into(),
            Value::Array(items) => items.iter().map(item).collect::<Result<_>>()?,
            Value::Map(map) if self.is_avro_map(schema) => {
                map.iter().map(|(key, value)| Ok((key.to_string(), item(value)?))).collect::<Result<_>>()?
            }
            Value::Map(map) => {
                let entry = |(key, value)| {
                    Ok(json!({"key": self.json(schema.key_schema(), key)?, "value": item(value)?}))
                };
                map.iter().map(entry).collect::<Result<_>>()?
            }
            Value::Struct(value) => {
                let member = |(field, value): (&Field, _)| {
                    let name = names::valid(&field.name, self.settings.scrubs_names)?.into_owned();
                    Ok((name, self.json(Some(&field.schema), field.schema.or_default(value))?))
                };
                value.iter().map(member).collect::<Result<_>>()?
            }
        })
    }

    fn anything(&mut self) -> Json {
        if self.defined.insert(ANYTHING.to_owned(), Vec::new()).is_some() {
            return ANYTHING.into();
        }
        let pair = json!([{"name": "key", "type": ANYTHING}, {"name": "value", "type": ANYTHING}]);
        let entry = json!({"type": "record", "name": "MapEntry", "fields": pair});
        let primitives =
            ["boolean", "bytes", "double", "float", "int", "long", "string"].map(|name| (name, json!(name)));
        let arrays = [("array", json!(ANYTHING)), ("map", entry)]
            .map(|(name, items)| (name, json!({"type": "array", "items": items})));
        let field =
            |(name, kind): (&str, Json)| json!({"name": name, "type": ["null", kind], "default": null});
        json!({"type": "record", "name": ANYTHING, "fields": primitives.into_iter().chain(arrays).map(field).collect::<Json>()})
    }
}
