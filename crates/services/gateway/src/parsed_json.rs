//! Limits what JSON from a caller takes after parsing, which can be 150 times its text.

use std::sync::{Arc, Mutex};

use schemas::json_size;

use crate::{ApiError, BodyMemory, lock};

/// Refuses JSON in UTF-8 that has more than `values_max` values. Returns about the bytes that it takes when parsed.
pub fn check_json(text: &[u8], values_max: usize) -> Result<usize, ApiError> {
    let values = json_size::count(text);
    if values > values_max {
        return Err(ApiError::new(413, format!("The request {}.", json_size::refusal(values_max))));
    }
    Ok(values * json_size::VALUE_BYTES)
}

/// Must precede the parsing of JSON from a caller. The result holds the memory of the parsed value until it is dropped.
pub fn reserve_json(text: &[u8]) -> Result<BodyMemory, ApiError> {
    let mut memory = BodyMemory::default();
    // A short text stays within the bytes that each body has for free.
    if !json_size::always_fits(text.len(), crate::budgets::FREE_BYTES / json_size::VALUE_BYTES) {
        memory.hold(check_json(text, json_size::VALUES_MAX)?)?;
    }
    Ok(memory)
}

/// An extension of a request, which holds the memory of its parsed body until the handler returns.
#[derive(Clone, Default)]
pub(crate) struct ParsedBody(Arc<Mutex<BodyMemory>>);

impl ParsedBody {
    pub fn keep(&self, memory: BodyMemory) {
        *lock(&self.0) = memory;
    }
}
