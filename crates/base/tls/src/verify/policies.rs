//! Certificate policies (RFC 5280, 6.1). Like Kafka, Barnabas asks for no particular policy, so a path fails only if
//! it requires a policy itself and has none.
//!
//! That verdict depends only on the lowest level of the RFC's policy tree, so a set stands for the tree. The work is
//! then about linear in the size of the extensions, whereas mappings can make the tree grow exponentially.

use std::collections::BTreeSet;

use super::refusal::Refusal;
use crate::certificate::{Certificate, Policies};

/// 2.5.29.32.0
const ANY_POLICY: &[u8] = &[0x55, 0x1d, 0x20, 0];

/// `path` has the certificates below the trusted one, leaf first.
pub(super) fn check(path: &[&Certificate]) -> Result<(), Refusal> {
    let Some((leaf, authorities)) = path.split_first() else { return Ok(()) };
    let mut state = State {
        expected: BTreeSet::from([ANY_POLICY]),
        explicit_policy: u32::MAX,
        policy_mapping: u32::MAX,
        inhibit_any_policy: u32::MAX,
    };
    for authority in authorities.iter().rev() {
        let policies = &authority.extensions.policies;
        if policies.mappings.iter().any(|(from, to)| from == ANY_POLICY || to == ANY_POLICY) {
            return Err(Refusal::MapsAnyPolicy { authority: authority.subject.clone() });
        }
        state.intersect(policies, authority.is_self_issued());
        state.map(policies);
        state.count(policies, authority.is_self_issued());
    }
    let policies = &leaf.extensions.policies;
    state.intersect(policies, false);
    // The leaf itself counts as one more certificate.
    let is_required = state.explicit_policy <= 1 || policies.require_explicit_policy == Some(0);
    if is_required && state.expected.is_empty() { Err(Refusal::NoPolicy) } else { Ok(()) }
}

/// The counters have the RFC's names. Each is the number of certificates that may follow before its rule applies.
struct State<'a> {
    /// The policies that the next certificate can continue. Once it is empty, it stays empty.
    expected: BTreeSet<&'a [u8]>,
    explicit_policy: u32,
    policy_mapping: u32,
    inhibit_any_policy: u32,
}

impl<'a> State<'a> {
    /// 6.1.3 d and e.
    fn intersect(&mut self, policies: &'a Policies, is_self_issued_authority: bool) {
        let mut asserted: BTreeSet<&[u8]> = policies.asserted.iter().map(Vec::as_slice).collect();
        let asserts_any = asserted.remove(ANY_POLICY);
        if !self.expected.contains(ANY_POLICY) {
            asserted.retain(|policy| self.expected.contains(policy));
        }
        if asserts_any && (self.inhibit_any_policy > 0 || is_self_issued_authority) {
            self.expected.extend(asserted);
        } else {
            self.expected = asserted;
        }
    }

    /// 6.1.4 b. A mapped policy ends here, and its equivalents continue unless mapping is inhibited.
    fn map(&mut self, policies: &'a Policies) {
        let mut equivalents = Vec::new();
        for (from, to) in &policies.mappings {
            if self.expected.contains(from.as_slice()) || self.expected.contains(ANY_POLICY) {
                equivalents.push(to.as_slice());
            }
        }
        for (from, _) in &policies.mappings {
            self.expected.remove(from.as_slice());
        }
        if self.policy_mapping > 0 {
            self.expected.extend(equivalents);
        }
    }

    /// 6.1.4 h to j.
    fn count(&mut self, policies: &Policies, is_self_issued: bool) {
        for (counter, limit) in [
            (&mut self.explicit_policy, policies.require_explicit_policy),
            (&mut self.policy_mapping, policies.inhibit_policy_mapping),
            (&mut self.inhibit_any_policy, policies.inhibit_any_policy),
        ] {
            if !is_self_issued {
                *counter = counter.saturating_sub(1);
            }
            *counter = (*counter).min(limit.unwrap_or(u32::MAX));
        }
    }
}
