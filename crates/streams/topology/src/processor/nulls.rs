//! Counts and logs the nulls that a closure of the DSL cannot see, where the same closure in Java gets them.

use super::TaskContext;
use crate::error::place;
use crate::{Outcome, TaskConfig};

/// `warn` or `fail`.
const SETTING: &str = "barnabas.unseen.nulls";

/// The part of a record that is null.
#[derive(Clone, Copy)]
#[doc(hidden)]
pub enum NullPart {
    Key,
    Value,
}

/// `None` if it is unset. The test driver does not check its settings, so a misspelled value must not mean `warn`.
pub(super) fn fails_on_unseen_nulls(config: &TaskConfig) -> Option<bool> {
    config.settings.get(SETTING).map(|value| value.trim() != "warn")
}

impl TaskContext {
    /// Fails unless the application has chosen to lose a record whose null value a closure cannot see.
    #[doc(hidden)]
    pub fn check_dropped_null(&mut self, remedy: &str) -> Outcome {
        if self.fails_on_unseen_nulls.is_none() {
            let text = format!(
                "the closure cannot see the record's null value: {remedy}, or drop such records with {SETTING}=warn"
            );
            return Err(text.into());
        }
        self.note_unseen_null(NullPart::Value, "the record is dropped without a call of the closure", remedy)
    }

    /// Counts the record. Each node logs its first, thousandth, millionth ... null key and null value. `effect` says
    /// what the operator does with the record, and `remedy` how the closure can see the null.
    #[doc(hidden)]
    pub fn note_unseen_null(&mut self, part: NullPart, effect: &str, remedy: &str) -> Outcome {
        self.metrics.unseen_nulls += 1;
        let name = ["key", "value"][part as usize];
        if self.fails_on_unseen_nulls == Some(true) {
            return Err(format!(
                "the closure cannot see the record's null {name}, and {SETTING} is not warn: {remedy}"
            )
            .into());
        }
        let count = &mut self.slots[self.current].unseen_nulls[part as usize];
        *count += 1;
        let total = *count;
        if total == 1000_u64.pow(total.ilog10() / 3) {
            let node = self.node_name();
            let at = place(self.metadata());
            tracing::warn!(
                target: "streams_topology::processor::nulls",
                total,
                "task {} has a null {name} in {node}{at}: {effect}. Java's closure would get the null: {remedy}",
                self.id
            );
        }
        Ok(())
    }
}
