//! One warning of a connector or a task, as the worker shows it and passes it on to the next run.

use std::fmt::{self, Display};

use crate::Health;

/// For the worker: a warning. Its `Display` is the text in the status.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    /// A later warning with the same key replaces this one.
    pub key: String,
    /// The cause and the remedy, without the count.
    pub text: String,
    /// What ends it.
    pub kind: WarningKind,
    /// The total of a loss, or how often a gap was reported. Otherwise 0.
    pub count: u64,
    /// The run that has found it last.
    pub origin: WarningOrigin,
}

/// For the worker: the method of [`Health`] that has made a warning.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WarningKind {
    /// [`Health::warn`]. The other kinds are past events, which a later run cannot find again.
    Condition,
    /// [`Health::report_incident`]
    Incident,
    /// [`Health::count_loss`]
    Loss,
    /// [`Health::report_gap`]
    Gap,
}

/// For the worker: the run that has found a warning last.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WarningOrigin {
    /// The current run.
    ThisRun,
    /// A run before an automatic restart.
    FailedRun,
    /// A run before a stop, a move or an operator's restart.
    EarlierRun,
    /// A condition that a later run has not confirmed. The status leaves it out. It is remembered so that its
    /// acknowledgement holds if the run finds it late, and ends if the run clears it.
    Unconfirmed,
}

impl Warning {
    /// Whether the status has it.
    pub fn is_shown(&self) -> bool {
        self.origin != WarningOrigin::Unconfirmed
    }

    /// Takes a condition out of the status. A past event stays.
    pub fn hide_if_condition(&mut self) {
        if self.kind == WarningKind::Condition {
            self.origin = WarningOrigin::Unconfirmed;
        }
    }
}

impl Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let origin =
            if self.origin == WarningOrigin::FailedRun { "Before an automatic restart: " } else { "" };
        match self.kind {
            WarningKind::Condition | WarningKind::Incident => write!(f, "{origin}{}", self.text),
            WarningKind::Loss => write!(f, "{origin}{} Count so far: {}.", self.text, self.count),
            WarningKind::Gap => write!(f, "{}{}", Health::GAP_PREFIX, self.text),
        }
    }
}
