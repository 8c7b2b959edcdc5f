//! Invariants of the rules by which ACLs decide. This file has a second, naive implementation of the manual's rules.
//!
//! - Every active controller has each ACL whose creation was answered until its deletion is requested, whatever
//!   restarts meanwhile. It has no ACL that was never requested.
//! - While the ACLs are settled (see `permissions`), a broker allows the tenant exactly what `permits` says.
//! - A record or an offset that was refused is never read.

use std::collections::BTreeSet;

use actor::authorizer::{Operation, Resource};
use metadata::acl::{ALL, ALLOW, DENY, EVERY_PRINCIPAL, PREFIXED, WILDCARD};
use protocol::Str;
use types::Uuid;

pub const TENANT: &str = "User:tenant";
/// It differs from the address of the nodes, which forward the tenant's requests.
pub const TENANT_ADDRESS: [u8; 4] = [10, 1, 2, 3];
pub const TENANT_HOSTS: [&str; 5] = ["*", "10.1.2.3", "10.1.0.0/16", "::ffff:10.1.2.3", "0.0.0.0/0"];
pub const OTHER_HOSTS: [&str; 5] = ["127.0.0.1", "10.1.2.4", "10.1.2.0/31", "::/0", "localhost"];

/// An ACL without its id.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rule {
    pub resource_type: i8,
    pub pattern_type: i8,
    pub name: Str,
    pub principal: Str,
    pub host: Str,
    pub operation: i8,
    pub permission: i8,
}

pub type Rules = BTreeSet<Rule>;

impl Rule {
    pub fn applies_to(&self, resource: Resource<'_>) -> bool {
        let has_name = match self.pattern_type {
            PREFIXED => resource.name().starts_with(&*self.name),
            _ => self.name == resource.name() || self.name == WILDCARD,
        };
        self.resource_type == resource.type_code() && has_name
    }

    fn is_for_tenant(&self) -> bool {
        [TENANT, EVERY_PRINCIPAL].contains(&&*self.principal) && TENANT_HOSTS.contains(&&*self.host)
    }
}

/// Whether the tenant may do the operation. The nodes have `allow.everyone.if.no.acl.found`.
pub fn permits(rules: &Rules, operation: Operation, resource: Resource<'_>) -> bool {
    let applying = || rules.iter().filter(|rule| rule.applies_to(resource));
    let has = |permission: i8, operation: Operation| {
        let mut own = applying().filter(|rule| rule.is_for_tenant() && rule.permission == permission);
        own.any(|rule| rule.operation == ALL || rule.operation == operation as i8)
    };
    let implying: &[Operation] = match operation {
        Operation::Describe => &[Operation::Read, Operation::Write, Operation::Delete, Operation::Alter],
        Operation::DescribeConfigs => &[Operation::AlterConfigs],
        _ => &[],
    };
    let is_allowed = has(ALLOW, operation) || implying.iter().any(|other| has(ALLOW, *other));
    applying().next().is_none() || is_allowed && !has(DENY, operation)
}

/// A change that can be repeated. No ACL is created by two changes, so a late copy of a deletion removes nothing new.
#[derive(Clone, Debug)]
pub enum Change {
    Create(Rules),
    Delete(Rules),
}

#[derive(Default)]
pub struct AccessRules {
    /// The ACLs of the newest active controller, without those of the guests' topic.
    pub current: Rules,
    /// The ACLs whose creation was ever requested.
    pub requested: Rules,
    /// The ACLs whose creation was answered, and whose deletion was never requested.
    kept: Rules,
    /// What the last request makes of the ACLs, and how often they have changed since it was sent.
    expected: Rules,
    changes: u32,
    /// When the change that has led to `current` was answered.
    pub settled_at: Option<u64>,
    /// The id of the tenant's topic. It is set after a change that has followed the creation of the topics.
    pub topic_id: Option<Uuid>,
    /// The numbers in the records and offsets that were refused.
    pub refused_numbers: BTreeSet<i64>,
}

impl AccessRules {
    pub fn on_controller(&mut self, rules: Rules) -> Result<(), String> {
        if rules != self.current {
            self.current = rules;
            self.changes += 1;
            self.settled_at = None;
        }
        if let Some(lost) = self.kept.difference(&self.current).next() {
            return Err(format!("the controller has lost an ACL that was not deleted: {lost:?}"));
        }
        match self.current.difference(&self.requested).next() {
            Some(strange) => Err(format!("the controller has an ACL that was not requested: {strange:?}")),
            None => Ok(()),
        }
    }

    pub fn on_change_sent(&mut self, change: &Change) {
        match change {
            Change::Create(rules) => {
                self.requested.extend(rules.iter().cloned());
                self.expected = &self.current | rules;
            }
            Change::Delete(rules) => {
                self.kept = &self.kept - rules;
                self.expected = &self.current - rules;
            }
        }
        self.changes = 0;
        self.settled_at = None;
    }

    pub fn on_change_answered(&mut self, now: u64, change: &Change) {
        if let Change::Create(rules) = change {
            self.kept.extend(rules.iter().cloned());
        }
        // Any further change is a late copy of an earlier request, for which no answer has waited.
        self.settled_at = (self.changes <= 1 && self.current == self.expected).then_some(now);
    }

    /// Checks the number in a record or an offset that was read.
    pub fn check_number(&self, number: i64, what: &str) -> Result<(), String> {
        match self.refused_numbers.contains(&number) {
            true => Err(format!("{what} {number} of the tenant was refused, but it is stored")),
            false => Ok(()),
        }
    }
}
