//! The values that reading JSON changes, as Kafka's converter does without a word, and the warnings about them.

use std::cell::{Cell, OnceCell};

use connect_api::{Field, Health};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Change {
    /// The null of an optional field has become the field's default.
    ReplacedNull,
    /// A value of another JSON type, or beyond the limits of its own, has become another value.
    Misfit,
}

/// The warnings of one converter. Each is given once.
pub(crate) struct ChangeWarnings {
    health: OnceCell<Health>,
    /// The setting that keeps nulls. None if the user has chosen to replace them.
    keeps_nulls: Option<&'static str>,
    has_warned: [Cell<bool>; 2],
}

impl ChangeWarnings {
    pub fn new(keeps_nulls: Option<&'static str>) -> ChangeWarnings {
        ChangeWarnings { health: OnceCell::new(), keeps_nulls, has_warned: Default::default() }
    }

    pub fn set_health(&self, health: Health) {
        let _ = self.health.set(health);
    }

    /// The text has no value, because a status is less private than a record.
    #[cold]
    pub fn warn(&self, change: Change, field: Option<&Field>) {
        let Some(health) = self.health.get() else { return };
        if self.has_warned[change as usize].replace(true) {
            return;
        }
        let place = field.map(|field| format!(" in the field {}", field.name)).unwrap_or_default();
        match (change, self.keeps_nulls) {
            (Change::ReplacedNull, None) => {}
            (Change::ReplacedNull, Some(setting)) => health.warn(
                "converter.null",
                format_args!(
                    "The converter has replaced a null{place} with the schema's default. To keep nulls, set its key \
                     {setting}, and reset the connector's offsets to write the records again."
                ),
            ),
            (Change::Misfit, _) => health.warn(
                "converter.misfit",
                format_args!(
                    "A JSON value{place} does not fit its schema. As in Kafka, another type is read as 0, false, null \
                     or an empty array, a fraction is cut off, and an integer that is too large wraps. Correct the \
                     producer or its schema."
                ),
            ),
        }
    }
}
