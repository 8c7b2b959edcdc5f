//! Alerts: rules that are held against each sample, and receivers that are told when an alert begins and when it ends.
//!
//! `file` reads the configuration, and `current` follows its changes. `rules` finds what is wrong in a sample,
//! `diagnosis` in the cluster's findings, and `ledger` decides who has to be told.
//! `notifier` runs both for one cluster, sends through `receivers`, and keeps the ledger in a topic (`stored`).

mod current;
mod diagnosis;
mod file;
#[cfg(test)]
mod fuzz;
mod ledger;
mod notifier;
mod receivers;
mod routes;
mod rules;
mod stored;
mod wording;

use std::time::Duration;

pub(crate) use current::Current;
pub(crate) use notifier::Notifier;
pub(crate) use routes::routes;

/// The content of an alerts file.
pub struct Alerts {
    /// The time between two checks.
    pub(crate) interval: Duration,
    /// Whether the file itself has a rule for connectors.
    pub(crate) needs_connect: bool,
    source: Option<current::Source>,
    language: wording::Language,
    rules: Vec<rules::Rule>,
    receivers: Vec<receivers::Receiver>,
}
