//! A tombstone needs a choice, because skipping it loses a delete. The worker drops one that follows its delete event.

use connect_api::{Error, Record, refusal};

pub const KEY: &str = "behavior.on.null.values";

/// The error for a tombstone while [`KEY`] is unset.
pub fn unset_refusal(keep: &str) -> Error {
    refusal("The record is a tombstone, and what it deletes would stay", keep, format_args!("{KEY}=ignore"))
}

/// A tombstone without a key deletes nothing.
pub fn is_delete(record: &Record) -> bool {
    record.value.value.is_null() && !record.key.value.is_null()
}
