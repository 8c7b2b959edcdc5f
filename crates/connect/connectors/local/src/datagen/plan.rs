//! Turns an Avro schema into a Connect schema and a maker of its values. It refuses a schema whose records could be huge.

use std::collections::HashMap;

use connect_api::{Error, Result, Schema, SchemaBuilder, Type, Value};
use serde_json::Value as Json;

use super::annotations::Annotations;
use super::maker::Maker;

/// The limit of [`Plan::size_max`].
const SIZE_MAX: u64 = 1 << 20;
const DEPTH_MAX: usize = 32;

#[derive(Clone)]
pub struct Plan {
    pub schema: Schema,
    pub maker: Maker,
    /// An upper limit of the values and characters in one result.
    pub size_max: u64,
}

impl Plan {
    /// The plan of a record.
    pub fn of(avro: &str) -> Result<Plan> {
        schemas::Schema::parse(schemas::Format::Avro, avro, &[]).map_err(Error::config)?;
        let json = text::json::parse(avro.as_bytes()).map_err(Error::config)?;
        let plan = Planner::default().plan(&json, "")?;
        if plan.schema.kind() != Type::Struct || plan.schema.is_optional() {
            return Err(Error::config("the schema must be that of a record"));
        }
        Ok(plan)
    }
}

#[derive(Default)]
struct Planner<'a> {
    /// The definition of each named type, and the namespace around it. Each use plans it again.
    named: HashMap<String, (&'a Json, String)>,
    depth: usize,
    steps: u64,
    /// The size of the definitions that were planned again.
    repeated_bytes: usize,
}

impl<'a> Planner<'a> {
    fn plan(&mut self, json: &'a Json, namespace: &str) -> Result<Plan> {
        (self.depth, self.steps) = (self.depth + 1, self.steps + 1);
        if self.depth > DEPTH_MAX || self.steps > 10_000 {
            return Err(Error::config(
                "the schema contains itself, is more than 32 levels deep, or has over 10,000 parts",
            ));
        }
        let plan = match json {
            Json::Array(branches) => self.union(branches, namespace)?,
            _ => Annotations::of(json)?.with_options(self.single(json, namespace)?)?,
        };
        self.depth -= 1;
        if plan.size_max > SIZE_MAX {
            return Err(Error::config("a record could have more than a million values and characters"));
        }
        Ok(plan)
    }

    fn single(&mut self, json: &'a Json, namespace: &str) -> Result<Plan> {
        let annotations = Annotations::of(json)?;
        let kind = json.get("type").unwrap_or(json);
        let number = |schema: SchemaBuilder| annotations.number(schema.build());
        match (kind.as_str().unwrap_or_default(), json["logicalType"].as_str().unwrap_or_default()) {
            ("", _) => self.plan(kind, namespace),
            ("null", _) => Ok(Plan { schema: Schema::optional(Type::String), maker: null(), size_max: 1 }),
            ("boolean", _) => annotations.boolean(),
            ("int", "date") => number(SchemaBuilder::date()),
            ("int", "time-millis") => number(SchemaBuilder::time()),
            ("long", "timestamp-millis") => number(SchemaBuilder::timestamp()),
            ("bytes", "decimal") => number(decimal(json)?),
            ("int", _) => number(SchemaBuilder::new(Type::Int32)),
            ("long", _) => number(SchemaBuilder::new(Type::Int64)),
            ("float", _) => number(SchemaBuilder::new(Type::Float32)),
            ("double", _) => number(SchemaBuilder::new(Type::Float64)),
            ("string", _) => annotations.string(),
            ("bytes", _) => Ok(bytes(annotations.length()?)),
            ("array", _) => {
                let (size, item) = (annotations.length()?, self.plan(&json["items"], namespace)?);
                let (schema, size_max) =
                    (SchemaBuilder::array(item.schema).build(), size.end * item.size_max);
                Ok(Plan { schema, maker: Maker::Array(size, Box::new(item.maker)), size_max })
            }
            ("map", _) => {
                let (size, key, value) =
                    (annotations.length()?, annotations.keys()?, self.plan(&json["values"], namespace)?);
                let size_max = size.end.saturating_mul(key.size_max.saturating_add(value.size_max));
                let schema = SchemaBuilder::map(key.schema, value.schema).build();
                Ok(Plan { schema, maker: Maker::Map(size, Box::new([key.maker, value.maker])), size_max })
            }
            (kind @ ("record" | "error" | "enum" | "fixed"), _) => self.definition(kind, json, namespace),
            (name, _) => {
                let found = self.named.get(&full_name(name, namespace)).or(self.named.get(name)).cloned();
                let (json, namespace) =
                    found.ok_or_else(|| Error::config(format_args!("the type {name} is unknown")))?;
                self.repeated_bytes += json.to_string().len();
                if self.repeated_bytes > SIZE_MAX as usize {
                    return Err(Error::config(
                        "the schema has more than 1 MiB if each named type is written out",
                    ));
                }
                self.plan(json, &namespace)
            }
        }
    }

    fn definition(&mut self, kind: &str, json: &'a Json, namespace: &str) -> Result<Plan> {
        let name = full_name(
            json["name"].as_str().unwrap_or_default(),
            json["namespace"].as_str().unwrap_or(namespace),
        );
        self.named.insert(name.clone(), (json, namespace.to_owned()));
        if kind == "fixed" {
            let size = json["size"].as_u64().unwrap_or_default().min(SIZE_MAX);
            return Ok(bytes(size..size + 1));
        }
        if kind == "enum" {
            return Annotations::options(Schema::of(Type::String), &json["symbols"]);
        }
        let inner = name.rsplit_once('.').map_or("", |(namespace, _)| namespace);
        let (mut schema, mut makers, mut size_max) = (SchemaBuilder::structure().name(&name), Vec::new(), 1);
        for field in json["fields"].as_array().into_iter().flatten() {
            let name = field["name"].as_str().unwrap_or_default();
            if field.get("arg.properties").is_some() {
                return Err(Error::config(format_args!(
                    "{name}: move arg.properties from the field into its type"
                )));
            }
            let plan = self.plan(&field["type"], inner).map_err(|error| error.context(name))?;
            (schema, size_max) = (schema.try_field(name, plan.schema)?, size_max + plan.size_max);
            makers.push(plan.maker);
        }
        let schema = schema.build();
        Ok(Plan { maker: Maker::Struct(schema.clone(), makers), schema, size_max })
    }

    fn union(&mut self, branches: &'a [Json], namespace: &str) -> Result<Plan> {
        let [branch] = Vec::from_iter(
            branches.iter().filter(|branch| branch.get("type").unwrap_or(branch) != "null"),
        )[..] else {
            return Err(Error::config("a union must have exactly one type beside null"));
        };
        let mut plan = self.plan(branch, namespace)?;
        if branches.len() > 1 {
            plan.schema = plan.schema.to_builder().optional().build();
            // A struct carries its schema, which must be the optional one.
            match &mut plan.maker {
                Maker::Struct(schema, _) => *schema = plan.schema.clone(),
                Maker::Options(values) => values.iter_mut().for_each(|value| {
                    if let Value::Struct(old) = value {
                        *old = connect_api::Struct::from_values(plan.schema.clone(), old.values().to_vec());
                    }
                }),
                _ => {}
            }
            plan.maker = Maker::Union(vec![null(), plan.maker]);
        }
        Ok(plan)
    }
}

fn null() -> Maker {
    Maker::Options(vec![Value::Null])
}

fn bytes(size: std::ops::Range<u64>) -> Plan {
    Plan { schema: Schema::of(Type::Bytes), size_max: size.end, maker: Maker::Bytes(size) }
}

fn decimal(json: &Json) -> Result<SchemaBuilder> {
    match (json["precision"].as_i64(), json["scale"].as_i64().unwrap_or(0)) {
        (Some(precision @ 1..=64), scale @ 0..=18) => Ok(SchemaBuilder::decimal(scale as i32)
            .parameter(super::annotations::PRECISION, precision.to_string())),
        _ => Err(Error::config("a decimal needs a precision up to 64, and a scale up to 18")),
    }
}

fn full_name(name: &str, namespace: &str) -> String {
    if name.contains('.') || namespace.is_empty() { name.to_owned() } else { format!("{namespace}.{name}") }
}
