//! What the HTTP service knows of the cluster's users and their permissions, and what it tells the audit log.

use std::sync::{Arc, PoisonError, RwLock};

use actor::audit::{AuditEntry, AuditKind};
use actor::authentication::scram_credential;
use actor::authorizer::{Authorizer, Client, Operation, Resource};
use actor::event::Permissions;
use barnabas_http::{Accounts, Attempt, Caller};
use sasl::ScramCredential;

/// The name of the listener in the audit log.
const LISTENER: &str = "HTTP";

pub struct NodeAccounts {
    authorizer: Option<Authorizer>,
    /// `None` until the node has loaded the metadata.
    permissions: RwLock<Option<Arc<Permissions>>>,
}

impl NodeAccounts {
    pub fn new(authorizer: Option<Authorizer>) -> NodeAccounts {
        NodeAccounts { authorizer, permissions: RwLock::default() }
    }

    pub fn set(&self, permissions: Arc<Permissions>) {
        *self.permissions.write().unwrap_or_else(PoisonError::into_inner) = Some(permissions);
    }

    fn permissions(&self) -> Option<Arc<Permissions>> {
        self.permissions.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The metrics name all topics and groups, so they need the permission to describe the cluster. The error is the text
    /// for the caller.
    pub fn authorize_scrape(&self, Caller { principal, address, .. }: &Caller) -> Result<(), String> {
        let Some(authorizer) = &self.authorizer else { return Ok(()) };
        let client = Client { principal, address: address.to_canonical() };
        let reason = match self.permissions() {
            _ if authorizer.is_super_user(principal) => return Ok(()),
            Some(known) if authorizer.allows(&known.acls, client, Operation::Describe, Resource::Cluster) => {
                return Ok(());
            }
            Some(_) => "the ACLs do not allow it",
            None => "the ACLs are not loaded yet",
        };
        let (operation, resource) =
            (Operation::Describe.to_string(), format!("Cluster:{}", Resource::Cluster.name()));
        let text = format!("{principal} may not {operation} on {resource}, because {reason}\n");
        let details = vec![
            ("api", "/metrics".to_owned()),
            ("operation", operation),
            ("resource", resource),
            ("reason", reason.to_owned()),
        ];
        let (kind, principal) = (AuditKind::Refusal, principal.as_str().into());
        crate::observability::audit::record(AuditEntry { kind, principal, address: *address, details });
        Err(text)
    }
}

impl Accounts for NodeAccounts {
    fn scram(&self, mechanism: &str, user: &str) -> Option<ScramCredential> {
        scram_credential(&self.permissions()?.scram, mechanism, user)
    }

    fn report(&self, Attempt { address, mechanism, principal, failure }: Attempt<'_>) {
        let mut details = vec![("listener", LISTENER.to_owned()), ("mechanism", mechanism.to_owned())];
        if let Some(reason) = failure {
            tracing::info!("HTTP authentication from {address} has failed: {reason}");
            details.push(("reason", reason.to_owned()));
        }
        let kind = if failure.is_some() { AuditKind::FailedLogin } else { AuditKind::Login };
        crate::observability::audit::record(AuditEntry {
            kind,
            principal: principal.into(),
            address,
            details,
        });
    }
}
