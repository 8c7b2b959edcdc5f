//! A column's default in its schema. As in Debezium, a computed default such as `now()` becomes the type's zero.

use connect_api::bigdecimal::RoundingMode;
use connect_api::{Bytes, Decimal, Schema, Value};

use super::{Kind, Mapping};

const CLOCKS: [&str; 3] = ["CURRENT_TIME", "CURRENT_DATE", "LOCALTIME"];

impl Mapping {
    /// `expression` is what `pg_get_expr` gives. `type_name` is the column's own type, so a domain has no default.
    pub fn default_value(
        &self,
        kind: &Kind,
        type_name: &str,
        schema: &Schema,
        expression: &str,
    ) -> Option<Value> {
        let text = match (kind, zero(type_name)) {
            (Kind::Enum(_), _) => constant(expression)?,
            (_, Some(zero)) if is_computed(expression) => zero.to_owned(),
            (_, Some(_)) => constant(expression)?,
            (_, None) => return None,
        };
        // The expression has the user's digits, and a stored value has the column's.
        let text = match (kind, text.parse::<Decimal>()) {
            (Kind::Numeric(Some((_, scale))), Ok(number)) => {
                number.to_big().with_scale_round((*scale).into(), RoundingMode::HalfUp).to_plain_string()
            }
            _ => text,
        };
        let value = self.value(kind, schema, Bytes::from(text)).ok()?;
        // Kafka Connect accepts no struct as a default.
        (!matches!(value, Value::Null | Value::Struct(_))).then_some(value)
    }
}

/// `None` for the types whose defaults Debezium leaves out.
fn zero(type_name: &str) -> Option<&'static str> {
    Some(match type_name {
        "int2" | "int4" | "int8" | "float4" | "float8" | "bool" | "bit" | "varbit" => "0",
        "numeric" => "0.0",
        "text" | "varchar" | "bpchar" | "xml" => "",
        "json" | "jsonb" => "{}",
        "uuid" => "00000000-0000-0000-0000-000000000000",
        "date" => "1970-01-01",
        "time" => "00:00:00",
        "timestamp" | "timestamptz" => "1970-01-01 00:00:00",
        "interval" => "PT0S",
        _ => return None,
    })
}

fn is_computed(expression: &str) -> bool {
    let expression = expression.trim_start_matches('(');
    let after_name = expression.trim_start_matches(|c: char| c.is_alphanumeric() || c == '_' || c == '.');
    after_name.starts_with('(') || CLOCKS.iter().any(|clock| expression.starts_with(clock))
}

/// The text of `5`, `true` or `'it''s'::text`.
fn constant(expression: &str) -> Option<String> {
    let Some(quoted) = expression.strip_prefix('\'') else {
        let is_word = expression.chars().all(|c| c.is_ascii_alphanumeric() || c == '.');
        return is_word.then(|| expression.to_owned());
    };
    let (mut characters, mut text) = (quoted.chars().peekable(), String::new());
    loop {
        match characters.next()? {
            '\'' if characters.next_if_eq(&'\'').is_none() => return Some(text),
            other => text.push(other),
        }
    }
}
