//! The entries of the audit log. An actor emits them with `Effect::Audit` if `Settings::is_audited` is set, and the
//! server writes them. An entry never contains a password, a token or the content of a record.

use std::net::IpAddr;
use std::sync::Arc;

/// What has happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuditKind {
    Login,
    FailedLogin,
    /// The authorizer has refused an operation.
    Refusal,
    /// A request has changed the cluster's metadata.
    Change,
}

/// One line of the audit log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditEntry {
    pub kind: AuditKind,
    /// For a failed login, the principal that the client claimed to be, or an empty text if it named none.
    pub principal: Arc<str>,
    pub address: IpAddr,
    /// Further fields of the line, such as `listener`, `mechanism`, `operation` and `resource`.
    pub details: Vec<(&'static str, String)>,
}
