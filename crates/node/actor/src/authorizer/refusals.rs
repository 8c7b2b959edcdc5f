//! Collects the refusals of a turn, and reports them to the log and the audit log. Handlers only read the actor while
//! they authorize, so the collection is a cell.

use std::cell::RefCell;
use std::net::IpAddr;
use std::sync::Arc;

use protocol::ApiKey;

use super::{Client, Operation, Resource};
use crate::audit::{AuditEntry, AuditKind};
use crate::event::Effect;

/// The most refusals of one principal and address that one turn reports in full. A single request can name a million
/// resources. The last reported refusal counts the remaining ones.
const REFUSALS_OF_CLIENT_MAX: usize = 100;
/// Longer resource names are cut. A topic name has at most 249 characters.
const NAME_CHARACTERS_MAX: usize = 255;

#[derive(Debug, PartialEq)]
struct Refusal {
    api_key: ApiKey,
    operation: Operation,
    resource: String,
    reason: &'static str,
}

#[derive(Debug)]
struct RefusedClient {
    principal: Arc<str>,
    address: IpAddr,
    refusals: Vec<Refusal>,
    omitted: u64,
}

/// The refusals that are not reported yet.
#[derive(Debug, Default)]
pub struct Refusals(RefCell<Vec<RefusedClient>>);

impl Refusals {
    /// Notes a refusal, unless it repeats the client's previous one, as it does for each partition of a topic.
    pub fn add(
        &self,
        client: Client<'_>,
        api_key: ApiKey,
        operation: Operation,
        resource: Resource<'_>,
        reason: &'static str,
    ) {
        let (principal, address) = (client.principal, client.address.to_canonical());
        let mut clients = self.0.borrow_mut();
        let known = clients.iter().rposition(|one| one.address == address && *one.principal == *principal);
        let index = known.unwrap_or_else(|| {
            clients.push(RefusedClient {
                principal: principal.into(),
                address,
                refusals: Vec::new(),
                omitted: 0,
            });
            clients.len() - 1
        });
        let client = &mut clients[index];
        if client.refusals.len() >= REFUSALS_OF_CLIENT_MAX {
            client.omitted += 1;
            return;
        }
        let resource = format!("{}:{:.NAME_CHARACTERS_MAX$}", resource.type_name(), resource.name());
        let refusal = Refusal { api_key, operation, resource, reason };
        if client.refusals.last() != Some(&refusal) {
            client.refusals.push(refusal);
        }
    }

    /// Emits a log line for each refusal, and an audit entry if `is_audited`.
    #[inline]
    pub fn report(&mut self, is_audited: bool, effects: &mut Vec<Effect>) {
        let clients = self.0.get_mut();
        if !clients.is_empty() {
            clients.drain(..).for_each(|client| client.report(is_audited, effects));
        }
    }
}

impl RefusedClient {
    #[cold]
    fn report(self, is_audited: bool, effects: &mut Vec<Effect>) {
        let RefusedClient { principal, address, refusals, omitted } = self;
        let count = refusals.len();
        for (number, Refusal { api_key, operation, resource, reason }) in (1..).zip(refusals) {
            let omitted = (number == count && omitted > 0).then_some(omitted);
            let more =
                omitted.map(|omitted| format!("; {omitted} more refusals followed")).unwrap_or_default();
            let text = format!(
                "refused {api_key} from {address}: {principal} may not {operation} on {resource}, because {reason}{more}"
            );
            // Clients choose the names, and must not be able to begin a log line of their own.
            effects.push(Effect::LogRefusal { text: text.replace(char::is_control, "\u{fffd}") });
            if is_audited {
                let mut details = vec![
                    ("api", api_key.to_string()),
                    ("operation", operation.to_string()),
                    ("resource", resource),
                    ("reason", reason.to_owned()),
                ];
                details.extend(omitted.map(|omitted| ("omitted", omitted.to_string())));
                let (kind, principal) = (AuditKind::Refusal, Arc::clone(&principal));
                effects.push(Effect::Audit(Box::new(AuditEntry { kind, principal, address, details })));
            }
        }
    }
}
