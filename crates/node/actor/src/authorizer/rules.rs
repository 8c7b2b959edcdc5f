//! The decision: a super user may do everything. For any other client, an ACL that denies an operation wins over all
//! that allow it. An operation that no ACL allows is refused, unless the resource has no ACL at all and
//! `allow.everyone.if.no.acl.found` is set.

use std::collections::BTreeSet;
use std::net::IpAddr;

use metadata::acl::{self, ALLOW, LITERAL, PREFIXED, WILDCARD};
use metadata::configs::Properties;
use metadata::configs::authorizer::{ALLOW_EVERYONE, CLASS_NAME, super_users};
use metadata::image::{Acls, PatternAcls};

use super::{Operation, Operations, Resource};

/// The sender of a request, as ACLs identify it.
#[derive(Clone, Copy, Debug)]
pub struct Client<'a> {
    pub principal: &'a str,
    pub address: IpAddr,
}

/// The settings of a node's authorizer.
#[derive(Debug)]
pub struct Authorizer {
    super_users: BTreeSet<String>,
    allows_without_acl: bool,
}

/// The operations that some ACLs allow a client, and those that they deny it.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Ruling {
    allowed: Operations,
    pub denied: Operations,
}

impl Ruling {
    const EVERYTHING: Ruling = Ruling { allowed: Operations::ALL, denied: Operations::NONE };

    fn of<'a>(patterns: impl IntoIterator<Item = &'a PatternAcls>, client: Client<'_>) -> Ruling {
        let mut ruling = Ruling::default();
        let acls = patterns.into_iter().flat_map(|pattern| pattern.of(client.principal));
        for acl in acls.filter(|acl| acl.host.matches(client.address)) {
            let named = Operations::of_acl(acl.record.operation);
            match acl.record.permission_type {
                ALLOW => ruling.allowed = ruling.allowed.union(named.with_implied()),
                _ => ruling.denied = ruling.denied.union(named),
            }
        }
        ruling
    }

    pub fn permitted(self) -> Operations {
        self.allowed.without(self.denied)
    }
}

impl Authorizer {
    /// Returns `None` if `authorizer.class.name` is not set. The server has refused to start with any other class than
    /// the standard one.
    pub fn from_properties(properties: &Properties) -> Option<Authorizer> {
        let value = |name: &str| properties.get(name).map_or("", |text| text.trim());
        (!value(CLASS_NAME).is_empty()).then(|| Authorizer {
            super_users: super_users(properties).map(str::to_owned).collect(),
            allows_without_acl: value(ALLOW_EVERYONE).eq_ignore_ascii_case("true"),
        })
    }

    pub fn is_super_user(&self, principal: &str) -> bool {
        self.super_users.contains(principal)
    }

    pub fn allows(
        &self,
        acls: &Acls,
        client: Client<'_>,
        operation: Operation,
        resource: Resource<'_>,
    ) -> bool {
        self.rule(acls, client, resource).permitted().contains(operation)
    }

    pub(super) fn rule(&self, acls: &Acls, client: Client<'_>, resource: Resource<'_>) -> Ruling {
        if self.is_super_user(client.principal) {
            return Ruling::EVERYTHING;
        }
        let mut patterns = acls.matching(resource.type_code(), resource.name().as_bytes()).peekable();
        if self.allows_without_acl && patterns.peek().is_none() {
            return Ruling::EVERYTHING;
        }
        Ruling::of(patterns, client)
    }

    /// Whether there is a topic name, of an existing topic or not, on which the client may do the operation.
    pub(super) fn allows_any_topic(&self, acls: &Acls, client: Client<'_>, operation: Operation) -> bool {
        if self.is_super_user(client.principal) {
            return true;
        }
        let wildcard = acls.literal(acl::TOPIC, WILDCARD.as_bytes());
        let on_all = Ruling::of(wildcard, client);
        if on_all.denied.contains(operation) {
            return false;
        }
        if on_all.allowed.contains(operation) || (self.allows_without_acl && wildcard.is_none()) {
            return true;
        }
        // A pattern that permits the operation counts, unless a prefixed pattern denies it on all the same names.
        let mut patterns = acls.patterns(acl::TOPIC, LITERAL).chain(acls.patterns(acl::TOPIC, PREFIXED));
        patterns.any(|(name, pattern)| {
            Ruling::of([pattern], client).permitted().contains(operation)
                && !Ruling::of(acls.prefixes(acl::TOPIC, name), client).denied.contains(operation)
        })
    }
}
