//! Stops a source before a change that its records would lose. `connect_api::Loss` has the policy.
//!
//! A source's refusal is a permanent error of the kind `Config`. Only a setting or a repair gets past it, and the modes
//! that skip unreadable events must not skip it.

use std::fmt::Display;

use connect_api::{Error, ErrorKind, Loss, Result, refusal};

use crate::{Settings, TableId};

/// How the user accepts a loss.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Consent {
    /// Debezium's default, as `key=value`. Any value of the key is the user's choice.
    Setting(&'static str),
    /// A name in `barnabas.accept.losses`.
    Listed(Loss),
}

/// One way in which a record would differ from its row.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Caveat {
    /// The end of a sentence about the column.
    pub effect: &'static str,
    /// What keeps the value.
    pub remedy: &'static str,
    /// What accepts the changed value.
    pub consent: Consent,
}

/// Whether the error waits for the user's choice.
pub fn is_refusal(error: &Error) -> bool {
    error.is_permanent() && error.kind() == ErrorKind::Config
}

impl Settings {
    /// Whether the user has accepted the loss.
    pub fn has_consent(&self, consent: Consent) -> bool {
        match consent {
            Consent::Setting(setting) => self.config.is_set(setting.split('=').next().unwrap_or(setting)),
            Consent::Listed(loss) => self.accepted.contains(loss),
        }
    }

    /// Whether `barnabas.accept.losses` has the loss.
    pub fn accepts(&self, loss: Loss) -> bool {
        self.accepted.contains(loss)
    }

    /// Fails with a refusal, unless the user has accepted the loss. `keep` says how to avoid it.
    pub fn check(&self, consent: Consent, what: impl Display, keep: impl Display) -> Result<()> {
        if self.has_consent(consent) {
            return Ok(());
        }
        let error = match consent {
            Consent::Setting(setting) => refusal(what, keep, setting),
            Consent::Listed(loss) => loss.refusal(what, keep),
        };
        Err(Error::config(error).permanent())
    }

    /// The same for a value of this column.
    pub fn check_value(&self, table: &TableId, column: &str, caveat: Caveat) -> Result<()> {
        self.check(
            caveat.consent,
            format_args!("The column {table}.{column} {}", caveat.effect),
            caveat.remedy,
        )
    }
}
