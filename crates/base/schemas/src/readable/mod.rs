//! Logical types as people write them: `"12.50"`, `"2026-03-01"`, `"2026-03-01T09:30:00Z"`.
//!
//! A conversion is exact or fails: nothing is rounded. A stored value that has no such text, like a time beyond the
//! end of the day, keeps its plain form, which is also accepted.

pub(crate) mod decimal;
pub(crate) mod time;

use std::collections::BTreeSet;

use serde_json::Value;

use crate::{exact_numbers, excerpt, json_size};

/// An example has about this many values at most.
pub(crate) const EXAMPLE_VALUES_MAX: usize = 5000;
pub(crate) const EXAMPLE_DEPTH_MAX: usize = 20;
pub(crate) const EXAMPLE_UUID: &str = "123e4567-e89b-42d3-a456-426614174000";

/// The numbers of a JSON text that have lost digits in parsing, as the bits of their doubles.
#[derive(Default)]
pub(crate) struct Rounded(BTreeSet<u64>);

impl Rounded {
    fn contains(&self, number: &serde_json::Number) -> bool {
        number.is_f64() && number.as_f64().is_some_and(|double| self.0.contains(&double.to_bits()))
    }
}

pub(crate) fn parse(json: &str) -> Result<(Value, Rounded), String> {
    let limit = json_size::VALUES_MAX;
    if !json_size::always_fits(json.len(), limit) && json_size::count(json.as_bytes()) > limit {
        return Err(format!("the value {}", json_size::refusal(limit)));
    }
    let value = serde_json::from_str(json).map_err(|error| format!("invalid JSON: {error}"))?;
    Ok((value, Rounded(exact_numbers::rounded(json).map(f64::to_bits).collect())))
}

pub(crate) fn expected(wanted: &str, value: &Value) -> String {
    let found = match value {
        Value::Array(_) => "an array".to_owned(),
        Value::Object(_) => "an object".to_owned(),
        scalar => excerpt(scalar),
    };
    format!("expected {wanted}, found {found}")
}
