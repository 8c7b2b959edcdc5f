//! Expands the JSON text of an outbox event into a struct, with a schema that is inferred from that text.

use connect_api::{AcceptedLosses, Data, Decimal, Loss, Result, Schema, SchemaBuilder, Struct, Type, Value};
use connect_converters::{JsonNode as Json, JsonParser, empty_array, is_double, numeric_decimal};

/// A number such as `1e16000` is short, but slow to write out.
const SCALE_MAX: i32 = 1000;

/// The objects of an array each get the fields of all, so the work grows with the square of their number.
const MERGED_FIELDS_MAX: usize = 1000;
/// Limits the names of the schema, which repeat the path above them, and the fields of all structs.
const EXPANDED_BYTES_MAX: usize = 64 << 20;

/// `None` if the text is not an object or an array, if an array mixes types, or if it is too large. `name` becomes the name of the schema.
/// With `keeps_nulls`, a null is a field of optional bytes; otherwise it is left out.
pub fn expand(text: &str, name: &str, keeps_nulls: bool, accepted: AcceptedLosses) -> Result<Option<Data>> {
    let mut conversion = Conversion {
        bytes_left: EXPANDED_BYTES_MAX,
        keeps_empty_arrays: !accepted.contains(Loss::OmittedField),
        has_repeated_name: false,
    };
    let Some(data) = conversion.document(text, name, keeps_nulls) else { return Ok(None) };
    if conversion.has_repeated_name {
        accepted.check(
            Loss::OverwrittenField,
            "EventRouter would keep only the last value of a repeated name in a payload",
            "set table.expand.json.payload=false and use StringConverter",
        )?;
    }
    Ok(Some(data))
}

/// The size of all paths in `json`, whose own path has `own` bytes.
fn path_bytes(json: &Json, own: usize) -> usize {
    own + match json {
        Json::Array(items) => items.iter().map(|item| path_bytes(item, own)).sum(),
        Json::Object(members) => {
            members.iter().map(|(name, value)| path_bytes(value, own + 1 + name.len())).sum()
        }
        _ => 0,
    }
}

struct MixedArray;

/// `None` for a value that tells no type.
fn infer(json: &Json, name: Option<&str>, keeps_nulls: bool) -> Result<Option<Schema>, MixedArray> {
    let kind = match json {
        Json::Missing | Json::Null => return Ok(keeps_nulls.then(|| Schema::optional(Type::Bytes))),
        Json::Boolean(_) => Type::Boolean,
        Json::String(_) => Type::String,
        Json::Integer(text) | Json::Fraction(text) => match text.parse::<i64>().ok().map(i32::try_from) {
            Some(Ok(_)) => Type::Int32,
            Some(Err(_)) => Type::Int64,
            None => Type::Float64,
        },
        Json::Array(items) if items.is_empty() => return Ok(None),
        Json::Array(items) => {
            return Ok(Some(SchemaBuilder::array(infer_items(items, name, keeps_nulls)?).optional().build()));
        }
        Json::Object(members) => {
            let mut builder =
                name.into_iter().fold(SchemaBuilder::structure().optional(), SchemaBuilder::name);
            for (member, value) in members {
                let path = name.map_or_else(|| member.to_string(), |name| format!("{name}.{member}"));
                if let Some(schema) = infer(value, Some(&path), keeps_nulls)? {
                    builder = builder.field(&**member, schema);
                }
            }
            return Ok(Some(builder.build()));
        }
    };
    Ok(Some(Schema::optional(kind)))
}

/// The first item gives the type. Objects give the union of their fields.
fn infer_items(items: &[Json], name: Option<&str>, keeps_nulls: bool) -> Result<Schema, MixedArray> {
    let has_null = items.contains(&Json::Null);
    let mut union = None;
    for item in items.iter().filter(|item| **item != Json::Null) {
        let is_object = matches!(item, Json::Object(_));
        // An item that tells no type may still fit that of the others. The conversion finds out.
        let Ok(Some(schema)) = infer(item, if is_object { name } else { None }, keeps_nulls) else {
            continue;
        };
        union = Some(match union {
            Some(known) if known != schema && field_count(&known) > MERGED_FIELDS_MAX => {
                return Err(MixedArray);
            }
            Some(known) if known != schema => {
                merge(&known, &schema).optional_if(has_null || !is_object).build()
            }
            _ => schema,
        });
    }
    union.or(infer(&Json::Null, None, keeps_nulls)?).ok_or(MixedArray)
}

fn field_count(schema: &Schema) -> usize {
    let own: usize = schema.fields().iter().map(|field| 1 + field_count(&field.schema)).sum();
    own + schema.value_schema().map_or(0, field_count)
}

fn merge(known: &Schema, other: &Schema) -> SchemaBuilder {
    // Bytes stand for null, which fits any type.
    if known.kind() == Type::Bytes {
        return other.to_builder();
    }
    if let Some((own, more)) = known.value_schema().zip(other.value_schema()) {
        return SchemaBuilder::array(merge(own, more).build()).optional();
    }
    other.fields().iter().fold(known.to_builder(), |builder, field| {
        let schema = match known.field(&field.name) {
            Some(own) if own.schema != field.schema => merge(&own.schema, &field.schema).build(),
            _ => field.schema.clone(),
        };
        builder.field(field.name.clone(), schema)
    })
}

/// The schema with types that hold the numbers of all `nodes`, which are the values at its place. A member that is
/// always an empty array gets its field here.
fn widen(schema: &Schema, nodes: &[&Json], keeps_empty_arrays: bool) -> Option<Schema> {
    match schema.kind() {
        Type::Int32 | Type::Int64 | Type::Float64 => number_schema(nodes),
        Type::Array => {
            let items =
                nodes.iter().flat_map(|node| if let Json::Array(items) = node { &items[..] } else { &[] });
            Some(
                SchemaBuilder::array(widen(
                    schema.value_schema()?,
                    &Vec::from_iter(items),
                    keeps_empty_arrays,
                )?)
                .optional()
                .build(),
            )
        }
        Type::Struct => {
            let mut columns = vec![Vec::new(); schema.fields().len()];
            let mut builder =
                schema.to_builder().optional_if(schema.is_optional() || nodes.contains(&&Json::Null));
            for (name, member) in nodes.iter().flat_map(|node| node.members()) {
                if let Some(field) = schema.field(name) {
                    columns[field.index].push(member);
                } else if keeps_empty_arrays && *member == Json::Array(Vec::new()) {
                    builder = builder.field(&**name, empty_array());
                }
            }
            for (field, column) in schema.fields().iter().zip(columns) {
                builder =
                    builder.field(field.name.clone(), widen(&field.schema, &column, keeps_empty_arrays)?);
            }
            Some(builder.build())
        }
        _ => Some(schema.clone()),
    }
}

fn number_schema(nodes: &[&Json]) -> Option<Schema> {
    let texts = nodes.iter().filter_map(|node| match node {
        Json::Integer(text) | Json::Fraction(text) => Some(*text),
        _ => None,
    });
    let fits = |kind: &Type| {
        texts.clone().all(|text| match kind {
            Type::Int32 => text.parse::<i32>().is_ok(),
            Type::Int64 => text.parse::<i64>().is_ok(),
            _ => is_double(text),
        })
    };
    if let Some(kind) = [Type::Int32, Type::Int64, Type::Float64].into_iter().find(fits) {
        return Some(Schema::optional(kind));
    }
    let mut scale = 0;
    for text in texts {
        let own = text.parse::<Decimal>().ok()?.scale();
        if own.abs() > SCALE_MAX {
            return None;
        }
        scale = scale.max(own);
    }
    Some(numeric_decimal(scale).optional().build())
}

struct Conversion {
    bytes_left: usize,
    keeps_empty_arrays: bool,
    has_repeated_name: bool,
}

impl Conversion {
    fn document(&mut self, text: &str, name: &str, keeps_nulls: bool) -> Option<Data> {
        text.starts_with(['{', '[']).then_some(())?;
        // The parser limits the depth.
        let json = JsonParser::new(text).exact_document()?;
        self.bytes_left = self.bytes_left.checked_sub(path_bytes(&json, name.len()))?;
        let schema = infer(&json, Some(name), keeps_nulls).ok()??;
        let schema = widen(&schema, &[&json], self.keeps_empty_arrays)?;
        let value = self.value(&json, &schema)?;
        Some(Data::new(schema, value))
    }

    fn value(&mut self, json: &Json, schema: &Schema) -> Option<Value> {
        Some(match (json, schema.kind()) {
            (Json::Null, _) => Value::Null,
            (Json::Boolean(value), Type::Boolean) => (*value).into(),
            (Json::String(text), Type::String) => Value::from(&**text),
            (Json::Integer(text), Type::Int32) => Value::Int32(text.parse().ok()?),
            (Json::Integer(text), Type::Int64) => Value::Int64(text.parse().ok()?),
            (Json::Integer(text) | Json::Fraction(text), Type::Float64) => Value::Float64(text.parse().ok()?),
            (Json::Integer(text) | Json::Fraction(text), Type::Bytes) => {
                let decimal = text.parse::<Decimal>().ok()?.with_scale(schema.scale().ok()?).ok()?;
                self.bytes_left = self.bytes_left.checked_sub(decimal.unscaled().bits() as usize / 3)?;
                decimal.into()
            }
            (Json::Array(items), Type::Array) => Value::Array(
                items.iter().map(|item| self.value(item, schema.value_schema()?)).collect::<Option<_>>()?,
            ),
            (Json::Object(_), Type::Struct) => self.structure(json, schema)?.into(),
            _ => return None,
        })
    }

    fn structure(&mut self, json: &Json, schema: &Schema) -> Option<Struct> {
        let bytes = schema.fields().iter().map(|field| size_of::<Value>() + field.name.len());
        self.bytes_left = self.bytes_left.checked_sub(bytes.sum())?;
        let mut nodes = vec![None; schema.fields().len()];
        for (name, member) in json.members() {
            self.has_repeated_name |= match schema.field(name) {
                Some(field) => nodes[field.index].replace(member).is_some_and(|earlier| earlier != member),
                None if *member == Json::Null || *member == Json::Array(Vec::new()) => false,
                None => return None,
            };
        }
        let fields = schema.fields().iter().zip(nodes);
        let values = fields.map(|(field, node)| self.value(node.unwrap_or(&Json::Null), &field.schema));
        Some(Struct::from_values(schema.clone(), values.collect::<Option<_>>()?))
    }
}
