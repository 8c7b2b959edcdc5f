//! Tells the operator about logins: in the metrics, the log and the audit log.

use std::sync::Arc;

use super::Mechanism;
use super::exchange::LoginStep;
use crate::audit::{AuditEntry, AuditKind};
use crate::event::{Effect, Level};

/// A text that may come from a client is cut after this many characters.
const TEXT_CHARS_MAX: usize = 400;

/// The logins on one listener.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LoginCounts {
    pub successful: u64,
    pub failed: u64,
    pub successful_reauthentications: u64,
    pub failed_reauthentications: u64,
    /// Connections that were closed because they sent a request after the end of their session.
    pub expired: u64,
}

impl LoginCounts {
    pub fn add(&mut self, other: &LoginCounts) {
        self.successful += other.successful;
        self.failed += other.failed;
        self.successful_reauthentications += other.successful_reauthentications;
        self.failed_reauthentications += other.failed_reauthentications;
        self.expired += other.expired;
    }
}

/// A failed login as the operator sees it.
pub(super) struct Refusal<'a> {
    pub mechanism: Option<&'a Mechanism>,
    pub reason: &'a str,
    /// The principal that the client claimed to be. Empty if it named none.
    pub claimed: String,
}

impl<'a> Refusal<'a> {
    pub fn new(mechanism: Option<&'a Mechanism>, reason: &'a str) -> Refusal<'a> {
        Refusal { mechanism, reason, claimed: String::new() }
    }
}

impl LoginStep<'_, '_> {
    pub(super) fn report_login(&mut self, mechanism: &Mechanism) {
        match self.login.is_renewal() {
            true => self.counts().successful_reauthentications += 1,
            false => self.counts().successful += 1,
        }
        let by_token =
            self.connection.is_token_authenticated.then(|| ("delegation_token", "true".to_owned()));
        self.audit(AuditKind::Login, Arc::clone(&self.connection.principal), Some(mechanism), by_token);
    }

    /// Reports only the first failure of a connection.
    pub(super) fn report_failure(&mut self, refusal: &Refusal<'_>) {
        if std::mem::replace(&mut self.login.is_failure_reported, true) {
            return;
        }
        let what = if self.login.is_renewal() {
            self.counts().failed_reauthentications += 1;
            "re-authentication"
        } else {
            self.counts().failed += 1;
            "login"
        };
        let (claimed, reason) = (printable(&refusal.claimed), printable(refusal.reason));
        self.connection.counts.failed_login = Some(claimed.as_str().into());
        self.connection.counts.add_error(protocol::ErrorCode::SaslAuthenticationFailed);
        let who = if claimed.is_empty() { String::new() } else { format!(" of {claimed}") };
        let how =
            refusal.mechanism.map_or_else(String::new, |one| format!(" with {}", one.verifier.mechanism()));
        let (peer, listener) = (self.connection.peer, &self.login.listener);
        let text = format!("failed {what}{who} from {peer} on listener {listener}{how}: {reason}");
        self.turn.log(Level::Warning, text);
        self.audit(AuditKind::FailedLogin, claimed.into(), refusal.mechanism, Some(("reason", reason)));
    }

    pub(super) fn report_expiry(&mut self) {
        self.counts().expired += 1;
        let text = format!(
            "closing the connection of {} from {}: its session has ended, and the client has not re-authenticated",
            printable(&self.connection.principal),
            self.connection.peer
        );
        self.turn.log(Level::Warning, text);
    }

    fn counts(&mut self) -> &mut LoginCounts {
        self.authenticator.counts.entry(self.connection.listener).or_default()
    }

    fn audit(
        &mut self,
        kind: AuditKind,
        principal: Arc<str>,
        mechanism: Option<&Mechanism>,
        detail: Option<(&'static str, String)>,
    ) {
        if !self.authenticator.node.settings.is_audited {
            return;
        }
        let mut details = vec![("listener", self.login.listener.to_string())];
        details.extend(mechanism.map(|one| ("mechanism", one.verifier.mechanism().to_owned())));
        details.extend(self.login.is_renewal().then(|| ("reauthentication", "true".to_owned())));
        details.extend(detail);
        let address = self.connection.peer.ip().to_canonical();
        self.turn.effects.push(Effect::Audit(Box::new(AuditEntry { kind, principal, address, details })));
    }
}

/// Shortens the text and replaces its control characters, so that a client cannot forge a line of the log.
fn printable(text: &str) -> String {
    text.chars().take(TEXT_CHARS_MAX).map(|one| if one.is_control() { '?' } else { one }).collect()
}
