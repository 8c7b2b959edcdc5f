//! Single message transforms, and the predicates that switch them on.

use crate::{Health, Origin, Record, Result};

/// Whether a record goes on after a transform.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum Outcome {
    /// The record goes on.
    Keep,
    /// The record is dropped. Its offset still counts.
    Drop,
}

/// Changes records one at a time.
pub trait Transform {
    /// Changes the record in place. `origin` is `None` in a source.
    ///
    /// After a retriable error the worker calls again, so the record must be unchanged. After any other error the
    /// record may be in any state.
    fn apply(&mut self, record: &mut Record, origin: Option<&Origin>) -> Result<Outcome>;

    /// Gives the transform the task's [`Health`], so that it can count the values that it loses.
    fn set_health(&mut self, _health: Health) {}
}

/// Decides whether a transform applies to a record.
pub trait Predicate {
    /// Whether the record matches.
    fn test(&mut self, record: &Record) -> Result<bool>;
}
