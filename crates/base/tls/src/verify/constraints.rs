//! Applies the name constraints of each authority in a path to the certificates below it (RFC 5280, 6.1.3 b and c).
//! A name that is constrained but cannot be compared refuses the path.

use super::refusal::Refusal;
use super::subtree::{Comparable, is_well_formed_base};
use crate::ber::Malformed;
use crate::certificate::Certificate;
use crate::name::{Constraints, DIRECTORY_TAG, Name};
use crate::{host, subject};

/// For all paths of one chain. The work is the product of names and constraints. webpki has the same limit.
pub(super) const COMPARISONS_MAX: usize = 250_000;

/// `path` has the certificates below `anchor`, leaf first.
pub(super) fn check(
    path: &[&Certificate],
    anchor: &Certificate,
    comparisons_left: &mut usize,
) -> Result<(), Refusal> {
    let authorities = path.iter().skip(1).copied().chain([anchor]);
    if authorities.clone().all(|authority| authority.extensions.constraints.is_none()) {
        return Ok(());
    }
    let mut names_below = Vec::new();
    for (depth, (certificate, authority)) in path.iter().zip(authorities).enumerate() {
        let is_leaf = depth == 0;
        // An authority that signs its own next key keeps its name, which its constraints need not allow.
        if is_leaf || !certificate.is_self_issued() {
            names_below.extend(names(certificate, is_leaf));
        }
        let Some(constraints) = &authority.extensions.constraints else { continue };
        let bases = constraints.permitted.len() + constraints.excluded.len();
        let comparisons = names_below.len().saturating_mul(bases);
        *comparisons_left = comparisons_left.checked_sub(comparisons).ok_or(Refusal::TooManyComparisons)?;
        check_names(&names_below, constraints, &authority.subject)?;
    }
    Ok(())
}

/// The alternative names, and those in the subject.
fn names(certificate: &Certificate, is_leaf: bool) -> Vec<Name> {
    let mut names = certificate.extensions.names.clone();
    let text = certificate.subject.clone();
    match subject::canonical(&certificate.subject_der) {
        Ok(parts) if parts.is_empty() => {}
        Ok(parts) => names.push(Name::Directory { text, parts }),
        Err(Malformed) => names.push(Name::Other { tag: DIRECTORY_TAG, text }),
    }
    if certificate.extensions.names.is_empty() {
        names.extend(subject::email_addresses(&certificate.subject_der).into_iter().map(Name::Email));
    }
    // The check of host names uses the common name in this case, so constraints on DNS names must apply to it.
    if is_leaf && !host::has_dns_alternative(certificate) {
        names.extend(host::dns_names(certificate).into_iter().map(|name| Name::Dns(name.to_owned())));
    }
    names
}

fn check_names(names: &[Name], constraints: &Constraints, authority: &str) -> Result<(), Refusal> {
    let Constraints { permitted, excluded, is_malformed } = constraints;
    let authority = authority.to_owned();
    if *is_malformed {
        return Err(Refusal::MalformedConstraints { authority });
    }
    let bases = || permitted.iter().chain(excluded);
    let malformed: Vec<&Name> = bases().filter(|base| !is_well_formed_base(base)).collect();
    for name in names {
        let applies = |base: &Name| base.tag() == name.tag();
        if !bases().any(applies) {
            continue;
        }
        let Some(comparable) = Comparable::of(name) else {
            return Err(Refusal::NameNotComparable { name: host::print(name), authority });
        };
        if malformed.iter().any(|base| applies(base)) {
            return Err(Refusal::MalformedConstraints { authority });
        }
        let is_permitted =
            !permitted.iter().any(applies) || permitted.iter().any(|base| comparable.is_within(base));
        if !is_permitted || excluded.iter().any(|base| comparable.may_be_within(base)) {
            return Err(Refusal::NameNotAllowed { name: host::print(name), authority });
        }
    }
    Ok(())
}
