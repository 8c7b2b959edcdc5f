//! Reports each kind of warning once, however many records and passes give rise to it.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

/// Clones share what has been reported.
#[derive(Clone)]
pub struct Warnings {
    kinds: Arc<Mutex<BTreeSet<&'static str>>>,
    report: Arc<dyn Fn(String) + Send + Sync>,
}

impl Warnings {
    pub fn new(report: impl Fn(String) + Send + Sync + 'static) -> Warnings {
        Warnings { kinds: Arc::default(), report: Arc::new(report) }
    }

    pub fn add(&self, kind: &'static str, text: std::fmt::Arguments<'_>) {
        if self.kinds.lock().unwrap_or_else(PoisonError::into_inner).insert(kind) {
            (self.report)(text.to_string());
        }
    }
}

/// Adds a warning whose kind is its format string.
macro_rules! warn_once {
    ($warnings:expr, $text:literal $(, $argument:expr)* $(,)?) => {
        $warnings.add($text, format_args!($text $(, $argument)*))
    };
}
pub(crate) use warn_once;
