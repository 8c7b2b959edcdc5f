//! Invariant: once a change of the ACLs is answered, it decides every request that is sent afterwards, on every
//! connection of every broker. A fetch that was sent earlier gets no record that was written after its permission ended,
//! and a ShareFetch does not wait any longer.
//!
//! A broker that is fenced is excepted, until the controller unfences it. Nothing is promised while another change is
//! under way. A late copy of an answered request changes nothing, unless the operator itself had to repeat a request.

use std::collections::BTreeMap;
use std::sync::Arc;

use metadata::image::{Acls, MetadataImage};

use super::access_rules::{AccessRules, Rule, Rules};
use crate::clients::acls::{GUEST, TOPIC};
use crate::world::MachineIndex;

/// What is known about the permission of the guests.
#[derive(Default)]
pub struct Permissions {
    /// Whether the nodes of this run have an authorizer.
    pub has_authorizer: bool,
    /// The epoch of the newest active controller, and whether its state has the guests' ACL.
    newest: (i32, bool),
    /// How often that ACL has come or gone since the operator sent its last request.
    changes: u32,
    /// Whether the operator waits for a response.
    pub is_pending: bool,
    /// Whether a request has ended without success. It may still be executed.
    has_lost_request: bool,
    /// Whether the guests are allowed, and when that was answered.
    settled: Option<(bool, u64)>,
    /// For each machine, since when the controller has its broker unfenced.
    unfenced_since: BTreeMap<MachineIndex, u64>,
    /// The ACLs of the newest active controller, so that they are read only when they have changed.
    acls: Arc<Acls>,
    /// What is known about the ACLs of the tenant.
    pub rules: AccessRules,
}

impl Permissions {
    /// Follows the state of an active controller, which includes records that are not committed yet.
    pub fn on_controller(&mut self, now: u64, epoch: i32, image: &MetadataImage) -> Result<(), String> {
        if epoch < self.newest.0 {
            return Ok(());
        }
        self.newest.0 = epoch;
        let unfenced = image.cluster.brokers.values().filter(|broker| !broker.fenced);
        let since = |machine| (machine, self.unfenced_since.get(&machine).copied().unwrap_or(now));
        self.unfenced_since = unfenced.map(|broker| since(broker.id as usize - 1)).collect();
        if Arc::ptr_eq(&self.acls, &image.acls) {
            return Ok(());
        }
        self.acls = Arc::clone(&image.acls);
        let is_allowed = image.acls.iter().any(|acl| acl.principal == GUEST);
        if std::mem::replace(&mut self.newest.1, is_allowed) != is_allowed {
            if self.settled.is_some() && !self.has_lost_request {
                return Err("a late copy of a request has undone a change of the ACLs".to_owned());
            }
            (self.changes, self.settled) = (self.changes + 1, None);
        }
        let of_tenant = image.acls.iter().filter(|acl| !TOPIC.starts_with(&*acl.resource_name));
        let rules = of_tenant.map(|acl| Rule {
            resource_type: acl.resource_type,
            pattern_type: acl.pattern_type,
            name: acl.resource_name.clone(),
            principal: acl.principal.clone(),
            host: acl.host.clone(),
            operation: acl.operation,
            permission: acl.permission_type,
        });
        self.rules.on_controller(rules.collect())
    }

    pub fn on_change_sent(&mut self) {
        self.has_lost_request |= std::mem::replace(&mut self.is_pending, true);
        (self.changes, self.settled) = (0, None);
    }

    pub fn on_change_answered(&mut self, now: u64, allows: bool) {
        self.is_pending = false;
        self.settled = (self.changes <= 1 && self.newest.1 == allows).then_some((allows, now));
    }

    /// Whether the broker has to allow or to refuse what began at `began_at` and ends now. `None` if it may do either.
    pub fn promise(&self, machine: MachineIndex, began_at: u64) -> Option<bool> {
        let (allows, answered_at) = self.settled?;
        (began_at > answered_at.max(*self.unfenced_since.get(&machine)?)).then_some(allows)
    }

    /// The ACLs by which the broker has to decide what began at `began_at` and ends now. `None` if they are not settled.
    pub fn promised_rules(&self, machine: MachineIndex, began_at: u64) -> Option<&Rules> {
        let since = self.rules.settled_at?.max(*self.unfenced_since.get(&machine)?);
        (began_at > since).then_some(&self.rules.current)
    }
}
