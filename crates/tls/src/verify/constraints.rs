//! Name constraints for `fallback`: DNS names and IP addresses. A constraint of any other kind refuses each path
//! that it could apply to.

use crate::certificate::{Certificate, Constraints, Name};
use crate::host;

/// `path` has the certificates below the authority, leaf first. The leaf's common name counts as a DNS name whenever
/// the check of host names would use it.
pub(super) fn allow(constraints: &Constraints, path: &[&Certificate]) -> bool {
    let Constraints { permitted, excluded } = constraints;
    let cannot_judge = |base: &Name| match base {
        Name::Dns(_) | Name::Ip(_) => false,
        Name::Directory(_) => true,
        Name::Other(_) => path.iter().any(|certificate| has_other_name(certificate)),
    };
    if permitted.iter().chain(excluded).any(cannot_judge) {
        return false;
    }
    let hosts =
        path.iter().take(1).flat_map(|leaf| host::dns_names(leaf)).map(|name| Name::Dns(name.to_owned()));
    let alternatives = path.iter().flat_map(|certificate| certificate.extensions.names.iter().cloned());
    hosts.chain(alternatives).all(|name| {
        let is_same_kind = |base: &&Name| std::mem::discriminant(*base) == std::mem::discriminant(&name);
        let mut bases = permitted.iter().filter(is_same_kind).peekable();
        (bases.peek().is_none() || bases.any(|base| contains(base, &name)))
            && !excluded.iter().any(|base| contains(base, &name) || may_expand_into(&name, base))
    })
}

/// Constraints on e-mail addresses also apply to an address in the subject.
fn has_other_name(certificate: &Certificate) -> bool {
    certificate.subject.contains("1.2.840.113549.1.9.1=")
        || certificate.extensions.names.iter().any(|name| matches!(name, Name::Other(_)))
}

fn contains(base: &Name, name: &Name) -> bool {
    match (base, name) {
        (Name::Dns(base), Name::Dns(name)) => name.strip_suffix(base).is_some_and(|start| {
            base.is_empty() || base.starts_with('.') || start.is_empty() || start.ends_with('.')
        }),
        (Name::Ip(base), Name::Ip(address)) if base.len() == 2 * address.len() => {
            let (network, mask) = base.split_at(address.len());
            address.iter().zip(network).zip(mask).all(|((byte, network), mask)| byte & mask == network & mask)
        }
        _ => false,
    }
}

/// `*.example.com` covers `secret.example.com`, so it violates an exclusion of that name.
fn may_expand_into(name: &Name, base: &Name) -> bool {
    let (Name::Dns(name), Name::Dns(base)) = (name, base) else { return false };
    match (name.split_once('.'), base.split_once('.')) {
        (Some((label, parent)), Some((_, base_parent))) => label.contains('*') && parent == base_parent,
        _ => false,
    }
}
