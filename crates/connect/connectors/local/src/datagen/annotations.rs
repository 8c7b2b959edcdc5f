//! The `arg.properties` of a type in an Avro schema, which say what its values are like.

use std::ops::Range;

use connect_api::{Bytes, Error, Logical, Map, Result, Schema, Struct, Type, Value};
use serde_json::Value as Json;

use super::maker::{self, Maker, Number};
use super::pattern::Pattern;
use super::plan::Plan;

pub const PRECISION: &str = "connect.decimal.precision";
const KNOWN: [&str; 9] =
    ["options", "range", "iteration", "length", "regex", "prefix", "suffix", "odds", "keys"];
const LENGTH_MAX: u64 = 1 << 20;
const DAY_MS: i128 = 86_400_000;

pub struct Annotations<'a>(&'a Json);

fn wrong(what: &str) -> Error {
    Error::config(format_args!("arg.properties: {what}"))
}

impl<'a> Annotations<'a> {
    pub fn of(avro_type: &'a Json) -> Result<Annotations<'a>> {
        Annotations::new(&avro_type["arg.properties"])
    }

    fn new(json: &'a Json) -> Result<Annotations<'a>> {
        match json.as_object().into_iter().flatten().find(|(name, _)| !KNOWN.contains(&name.as_str())) {
            Some((name, _)) => Err(wrong(&format!("{name} is none of {}", KNOWN.join(", ")))),
            None if json.is_object() || json.is_null() => Ok(Annotations(json)),
            None => Err(wrong("an object is expected")),
        }
    }

    /// `plan`, or its schema with the annotated options.
    pub fn with_options(&self, plan: Plan) -> Result<Plan> {
        self.check_effects(&plan.schema)?;
        let plan = match self.0.get("options") {
            Some(options) => Annotations::options(plan.schema, options)?,
            None => plan,
        };
        let [prefix, suffix] = ["prefix", "suffix"].map(|name| self.0[name].as_str().unwrap_or_default());
        if prefix.is_empty() && suffix.is_empty() {
            return Ok(plan);
        }
        if plan.schema.kind() != Type::String {
            return Err(wrong("only a string has a prefix or a suffix"));
        }
        let size_max = plan.size_max.saturating_add((prefix.len() + suffix.len()) as u64);
        Ok(Plan {
            maker: Maker::Framed(prefix.into(), Box::new(plan.maker), suffix.into()),
            size_max,
            ..plan
        })
    }

    fn check_effects(&self, schema: &Schema) -> Result<()> {
        let usable: &[&str] = match schema.kind() {
            _ if self.0.get("options").is_some() => &["options", "prefix", "suffix"],
            Type::Boolean => &["odds", "iteration"],
            Type::String => &["length", "regex", "iteration", "prefix", "suffix"],
            Type::Bytes | Type::Array if schema.logical().is_none() => &["length"],
            Type::Map => &["length", "keys"],
            Type::Struct => &[],
            _ => &["range", "iteration"],
        };
        let has_effect =
            |name: &str, json: &Json| usable.contains(&name) && (name != "range" || json.is_object());
        match self.0.as_object().into_iter().flatten().find(|(name, json)| !has_effect(name, json)) {
            Some((name, _)) => Err(wrong(&format!("this {name} has no effect on this type"))),
            None => Ok(()),
        }
    }

    pub fn options(schema: Schema, options: &Json) -> Result<Plan> {
        let options = options.as_array().filter(|options| !options.is_empty());
        let options =
            options.ok_or_else(|| wrong("options must be a list with at least one value, not a file"))?;
        if (options.len() as u64).saturating_mul(parts(&schema)) > LENGTH_MAX {
            return Err(wrong("the options have more than a million values"));
        }
        let read = |json| value(&schema, json).ok_or_else(|| wrong("an option does not fit the type"));
        let size_max = options.iter().map(|json| json.to_string().len() as u64).max().unwrap_or(1);
        Ok(Plan { maker: Maker::Options(options.iter().map(read).collect::<Result<_>>()?), schema, size_max })
    }

    pub fn boolean(&self) -> Result<Plan> {
        let maker = match (self.0.get("iteration"), self.0.get("odds").map_or(Some(0.5), Json::as_f64)) {
            (Some(iteration), _) => iteration["start"].as_bool().map(Maker::Alternating),
            (None, odds) => odds.filter(|odds| (0.0..=1.0).contains(odds)).map(Maker::Odds),
        };
        let maker =
            maker.ok_or_else(|| wrong("odds are from 0 to 1, and an iteration starts with true or false"))?;
        Ok(Plan { schema: Schema::of(Type::Boolean), maker, size_max: 1 })
    }

    pub fn string(&self) -> Result<Plan> {
        let schema = Schema::of(Type::String);
        if self.0.get("iteration").is_some() {
            let counter = Box::new(self.number(Schema::of(Type::Int64))?.maker);
            return Ok(Plan {
                schema,
                maker: Maker::Framed(String::new(), counter, String::new()),
                size_max: 20,
            });
        }
        let pattern = match self.0.get("regex") {
            Some(_) if self.0.get("length").is_some() => {
                return Err(wrong("write the length into the regex, as in {8,16}"));
            }
            Some(regex) => Pattern::parse(regex.as_str().ok_or_else(|| wrong("a regex is a string"))?)?,
            None => Pattern::letters(self.length()?),
        };
        Ok(Plan { schema, size_max: pattern.size_max(), maker: Maker::Text(pattern) })
    }

    /// The keys of a map.
    pub fn keys(&self) -> Result<Plan> {
        let keys = Annotations::new(&self.0["keys"])?;
        keys.with_options(keys.string()?)
    }

    pub fn length(&self) -> Result<Range<u64>> {
        let length = &self.0["length"];
        let range = match (length.as_u64(), length["min"].as_u64(), length["max"].as_u64()) {
            (Some(exact), ..) => exact..exact.saturating_add(1),
            (None, None, None) if length.is_null() => 8..16,
            (None, Some(least), None) => least..least.saturating_add(8),
            (None, least, most) => least.unwrap_or(0)..most.unwrap_or(0),
        };
        let is_valid = !range.is_empty() && range.end <= LENGTH_MAX;
        is_valid
            .then_some(range)
            .ok_or_else(|| wrong("a length is a number, or a min below a max, up to a million"))
    }

    pub fn number(&self, schema: Schema) -> Result<Plan> {
        let number = match integer_bounds(&schema) {
            Some(bounds) => self.integers(bounds),
            None => self.floats(&schema),
        };
        let why = "a range needs a min below its max, an iteration a start and a step toward its restart, all within the type";
        Ok(Plan {
            maker: Maker::Number(schema.clone(), number.ok_or_else(|| wrong(why))?),
            schema,
            size_max: 1,
        })
    }

    fn integers(&self, bounds: Range<i128>) -> Option<Number> {
        let get = |object: &Json, name, default: Option<i128>| {
            object
                .get(name)
                .map_or(default, |json| json.as_i64().or_else(|| json.as_str()?.parse().ok()).map(i128::from))
        };
        let Some(iteration) = self.0.get("iteration") else {
            let range = get(&self.0["range"], "min", Some(bounds.start))?
                ..get(&self.0["range"], "max", Some(bounds.end))?;
            return (bounds.contains(&range.start) && range.start < range.end && range.end <= bounds.end)
                .then_some(Number::Integers(range));
        };
        let (start, limits) = (get(iteration, "start", None)?, bounds.start - 1..=bounds.end);
        let end = if get(iteration, "step", Some(1))? < 0 { limits.start() } else { limits.end() };
        let span = get(iteration, "restart", Some(*end)).filter(|restart| limits.contains(restart))? - start;
        let (step, first) =
            (get(iteration, "step", Some(span.signum()))?, get(iteration, "initial", Some(start))? - start);
        let is_valid = bounds.contains(&start) && step.signum() * span > 0 && first.signum() * span >= 0;
        is_valid.then_some(Number::Counting { start, first, step, span })
    }

    fn floats(&self, schema: &Schema) -> Option<Number> {
        let get = |object: &Json, name, default: Option<f64>| object.get(name).map_or(default, Json::as_f64);
        let digits = schema.parameter(PRECISION).and_then(|digits| digits.parse::<i32>().ok());
        let whole_digits = digits.map_or(0, |digits| (digits - schema.scale().unwrap_or(0)).min(9));
        let Some(iteration) = self.0.get("iteration") else {
            let start = get(&self.0["range"], "min", Some(0.0))?;
            let end = get(&self.0["range"], "max", Some(start + 0.9 * 10f64.powi(whole_digits)))?;
            return (start < end).then_some(Number::Floats(start..end));
        };
        let start = get(iteration, "start", None)?;
        let span =
            get(iteration, "restart", Some(f64::INFINITY * get(iteration, "step", Some(1.0))?))? - start;
        let (step, first) =
            (get(iteration, "step", Some(span.signum()))?, get(iteration, "initial", Some(start))? - start);
        (step * span > 0.0).then_some(Number::CountingFloats { start, first, step, span })
    }
}

/// The numbers that an integer schema can hold.
fn integer_bounds(schema: &Schema) -> Option<Range<i128>> {
    match (schema.logical(), schema.kind()) {
        (Some(Logical::Time), _) => Some(0..DAY_MS),
        (_, Type::Int32) => Some(-(1 << 31)..1 << 31),
        (_, Type::Int64) => Some(-(1 << 63)..1 << 63),
        _ => None,
    }
}

fn parts(schema: &Schema) -> u64 {
    1 + schema.fields().iter().map(|field| &field.schema).chain(schema.value_schema()).map(parts).sum::<u64>()
}

/// An option as a value of the schema.
fn value(schema: &Schema, json: &Json) -> Option<Value> {
    if json.is_null() {
        return schema.is_optional().then_some(Value::Null);
    }
    if let Some(bounds) = integer_bounds(schema) {
        return json
            .as_i64()
            .filter(|&number| bounds.contains(&number.into()))
            .map(|number| maker::integer(schema, number));
    }
    let item = |json| value(schema.value_schema()?, json);
    Some(match schema.kind() {
        Type::Boolean => json.as_bool()?.into(),
        Type::String => json.as_str()?.into(),
        // Avro's JSON has a character for each byte.
        Type::Bytes if schema.logical().is_none() => json
            .as_str()?
            .chars()
            .map(|character| u8::try_from(character).ok())
            .collect::<Option<Bytes>>()?
            .into(),
        Type::Array => Value::Array(json.as_array()?.iter().map(item).collect::<Option<_>>()?),
        Type::Map => json
            .as_object()?
            .iter()
            .map(|(key, json)| Some((key.as_str(), item(json)?)))
            .collect::<Option<Map>>()?
            .into(),
        Type::Struct => {
            let fields = schema.fields().iter().map(|field| value(&field.schema, &json[&*field.name]));
            Struct::from_values(schema.clone(), fields.collect::<Option<_>>()?).into()
        }
        _ => maker::float(schema, json.as_f64()?),
    })
}
