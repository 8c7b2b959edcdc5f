//! The one policy for data that cannot be delivered as it is: the task stops before the first wrong record, and its error
//! names both choices. A key that is set, even to Java's default, is the user's choice, and gets no warning.
//!
//! Where Java has a key for the case, [`refusal`] names that key. Every other case is a [`Loss`], which a connector
//! accepts by listing it in `barnabas.accept.losses`.

use std::fmt::Display;

use crate::{Error, Properties, Result};

/// The connector key with the losses that the user accepts.
pub const ACCEPT_LOSSES: &str = "barnabas.accept.losses";

/// The error for a record that would be wrong. `keep` says how to deliver it, and `accept` has the setting that gives
/// Java's result, such as `delete.enabled=false`. It is a data error, so `errors.tolerance` applies unless it is made
/// [permanent](Error::permanent).
pub fn refusal(what: impl Display, keep: impl Display, accept: impl Display) -> Error {
    Error::data(format_args!("{what}. To lose nothing, {keep}. To accept the loss, set {accept}."))
}

macro_rules! losses {
    ($($variant:ident = $name:literal: $about:literal,)*) => {
        /// A way to lose or change data for which Java's connectors have no key.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum Loss {
            $(#[doc = $about] $variant,)*
        }

        impl Loss {
            /// Each loss with its name in `barnabas.accept.losses`, and what it means.
            pub const ALL: &[(Loss, &str, &str)] = &[$((Loss::$variant, $name, $about),)*];
        }
    };
}

losses! {
    Cascades = "cascades": "The changes that a foreign key makes are missing.",
    InvalidDate = "invalid-date": "An impossible or zero date becomes another date.",
    InvalidText = "invalid-text": "Bytes that are not text, or characters that an encoding lacks, are replaced.",
    MergedKeys = "merged-keys": "Records with different keys replace each other in the target.",
    MissingField = "missing-field": "A field that a record lacks is taken for null.",
    MissingRows = "missing-rows": "Rows that the source has do not reach the target.",
    NameCollision = "name-collision": "Two tables, topics or keys get the same name.",
    NullValue = "null-value": "A null becomes a default, 0 or empty text.",
    OmittedField = "omitted-field": "A field or a column is left out.",
    Overflow = "overflow": "A number that does not fit its type becomes another number.",
    OverwrittenField = "overwritten-field": "A field or a header replaces another one with the same name.",
    Rounding = "rounding": "A number or a time loses digits.",
    Separator = "separator": "A record that contains the separator reads as several.",
    SkippedChanges = "skipped-changes": "Updates, deletes or truncations do not reach the target.",
    UnavailableValue = "unavailable-value": "Debezium's placeholder replaces an unchanged large value.",
    UnmatchedMask = "unmatched-mask": "A mask or an exclusion does not apply, so the value is exposed.",
    WrongType = "wrong-type": "A value that does not fit its schema becomes another value.",
}

impl Loss {
    /// Its name in `barnabas.accept.losses`.
    pub fn name(self) -> &'static str {
        Loss::ALL[self as usize].1
    }

    /// The [`refusal`] that names this loss.
    pub fn refusal(self, what: impl Display, keep: impl Display) -> Error {
        refusal(what, keep, format_args!("{ACCEPT_LOSSES}={} (a list)", self.name()))
    }
}

/// The losses that a connector accepts. A running task has them in its [`Health`](crate::Health).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AcceptedLosses(u32);

impl AcceptedLosses {
    /// Reads them from a connector's or a task's config. The worker's validation refuses unknown names.
    pub fn of(properties: &Properties) -> AcceptedLosses {
        let names = properties.get(ACCEPT_LOSSES).map_or("", String::as_str);
        let listed =
            Loss::ALL.iter().filter(|(_, name, _)| names.split(',').any(|given| given.trim() == *name));
        listed.map(|(loss, ..)| *loss).collect()
    }

    /// Whether the loss may happen.
    pub fn contains(self, loss: Loss) -> bool {
        self.0 & 1 << loss as u32 != 0
    }

    /// Fails with the [`Loss::refusal`], unless the loss is accepted. `what` must not quote a record's value.
    pub fn check(self, loss: Loss, what: impl Display, keep: impl Display) -> Result<()> {
        if self.contains(loss) { Ok(()) } else { Err(loss.refusal(what, keep)) }
    }
}

impl FromIterator<Loss> for AcceptedLosses {
    fn from_iter<T: IntoIterator<Item = Loss>>(losses: T) -> AcceptedLosses {
        AcceptedLosses(losses.into_iter().fold(0, |bits, loss| bits | 1 << loss as u32))
    }
}
