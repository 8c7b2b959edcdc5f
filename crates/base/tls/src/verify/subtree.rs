//! Whether one name lies in the subtree of one name constraint (RFC 5280, 4.2.1.10). Only well-formed names and bases
//! are compared, because another spelling of a name could escape an exclusion.

use crate::name::Name;
use crate::subject;

/// The parts of a well-formed name that constraints apply to.
pub(super) enum Comparable<'a> {
    Dns(&'a str),
    Ip(&'a [u8]),
    Email { local: &'a str, host: &'a str },
    UriHost(&'a str),
    Directory(&'a subject::Canonical),
}

impl<'a> Comparable<'a> {
    pub fn of(name: &'a Name) -> Option<Comparable<'a>> {
        match name {
            Name::Dns(name) => is_host_pattern(name).then_some(Comparable::Dns(name)),
            Name::Ip(address) => matches!(address.len(), 4 | 16).then_some(Comparable::Ip(address)),
            Name::Email(address) => mailbox(address).map(|(local, host)| Comparable::Email { local, host }),
            Name::Uri(uri) => uri_host(uri).map(Comparable::UriHost),
            Name::Directory { parts, .. } => Some(Comparable::Directory(parts)),
            Name::Other { .. } => None,
        }
    }

    /// Whether every reading of the name is in the subtree. A permission needs that.
    pub fn is_within(&self, base: &Name) -> bool {
        match (self, base) {
            (Comparable::Dns(name), Name::Dns(base)) => name.strip_suffix(base).is_some_and(|start| {
                base.is_empty() || base.starts_with('.') || start.is_empty() || start.ends_with('.')
            }),
            (Comparable::Ip(address), Name::Ip(base)) if base.len() == 2 * address.len() => {
                let (network, mask) = base.split_at(address.len());
                let mut bytes = address.iter().zip(network).zip(mask);
                bytes.all(|((byte, network), mask)| byte & mask == network & mask)
            }
            (Comparable::Email { local, host }, Name::Email(base)) => match base.split_once('@') {
                Some((base_local, base_host)) => *local == base_local && host.eq_ignore_ascii_case(base_host),
                None => is_host_within(host, base),
            },
            (Comparable::UriHost(host), Name::Uri(base)) => is_host_within(host, base),
            (Comparable::Directory(name), Name::Directory { parts, .. }) => name.starts_with(parts),
            _ => false,
        }
    }

    /// Whether some reading of the name is in the subtree. An exclusion needs only that.
    pub fn may_be_within(&self, base: &Name) -> bool {
        if self.is_within(base) {
            return true;
        }
        match (self, base) {
            // `*.example.com` covers `secret.example.com`.
            (Comparable::Dns(name), Name::Dns(base)) => match (name.split_once('.'), base.split_once('.')) {
                (Some((label, parent)), Some((_, base_parent))) => {
                    label.contains('*') && parent == base_parent
                }
                _ => false,
            },
            // Java and most mail servers ignore the case of the local part.
            (Comparable::Email { local, host }, Name::Email(base)) => {
                base.split_once('@').is_some_and(|(base_local, base_host)| {
                    local.eq_ignore_ascii_case(base_local) && host.eq_ignore_ascii_case(base_host)
                })
            }
            _ => false,
        }
    }
}

pub(super) fn is_well_formed_base(base: &Name) -> bool {
    let is_host_or_domain = |base: &str| is_host(base.strip_prefix('.').unwrap_or(base));
    match base {
        Name::Dns(base) => base.is_empty() || is_host_or_domain(base),
        Name::Ip(base) => matches!(base.len(), 8 | 32) && is_prefix_mask(base.split_at(base.len() / 2).1),
        Name::Email(base) => is_host_or_domain(base) || mailbox(base).is_some(),
        Name::Uri(base) => is_host_or_domain(base),
        Name::Directory { .. } => true,
        Name::Other { .. } => false,
    }
}

/// For URIs and e-mail addresses, `example.com` is that host alone, and `.example.com` is all hosts below it.
fn is_host_within(host: &str, base: &str) -> bool {
    if !base.starts_with('.') {
        return host.eq_ignore_ascii_case(base);
    }
    let end = host.len().checked_sub(base.len()).and_then(|start| host.get(start..));
    end.is_some_and(|end| end.eq_ignore_ascii_case(base))
}

fn is_prefix_mask(mask: &[u8]) -> bool {
    let mut rest = mask.iter().skip_while(|byte| **byte == 0xff);
    rest.next().is_none_or(|byte| byte.leading_ones() == byte.count_ones()) && rest.all(|byte| *byte == 0)
}

fn consists_of(text: &str, punctuation: &[u8]) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || punctuation.contains(&byte))
}

fn is_host(host: &str) -> bool {
    host.split('.').all(|label| consists_of(label, b"-_"))
}

fn is_host_pattern(pattern: &str) -> bool {
    match pattern.split_once('.') {
        Some((label, parent)) => consists_of(label, b"-_*") && is_host(parent),
        None => is_host(pattern),
    }
}

/// The local part and the host. A local part in quotes is refused, because it has many spellings.
fn mailbox(address: &str) -> Option<(&str, &str)> {
    let (local, host) = address.split_once('@')?;
    (consists_of(local, b".!#$%&'*+-/=?^_`{|}~") && is_host(host)).then_some((local, host))
}

/// The host of `scheme://user@host:port/path`. RFC 5280 refuses a constrained URI without a DNS name as its host.
fn uri_host(uri: &str) -> Option<&str> {
    let (scheme, rest) = uri.split_once("://")?;
    let authority = rest.split(['/', '?', '#']).next()?;
    let (user, address) = authority.split_once('@').unwrap_or(("", authority));
    let (host, port) = address.split_once(':').unwrap_or((address, ""));
    let is_number = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    let is_address = host.rsplit('.').next().is_some_and(is_number);
    let is_well_formed = consists_of(scheme, b"+-.")
        && (user.is_empty() || consists_of(user, b"-._~%!$&'()*+,;=:"))
        && is_host(host)
        && is_number(port);
    (is_well_formed && !is_address).then_some(host)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq)]
    enum Place {
        Inside,
        /// Neither permitted by the base, nor safe from its exclusion.
        Partly,
        Outside,
        BadName,
        BadBase,
    }
    use Place::*;

    #[track_caller]
    fn check(name: Name, base: Name, expected: Place) {
        let place = match Comparable::of(&name) {
            _ if !is_well_formed_base(&base) => BadBase,
            None => BadName,
            Some(name) if name.is_within(&base) => Inside,
            Some(name) if name.may_be_within(&base) => Partly,
            Some(_) => Outside,
        };
        assert_eq!(place, expected, "{name:?} in {base:?}");
    }

    #[test]
    fn a_uri_is_judged_by_its_host() {
        for (uri, base, expected) in [
            ("spiffe://example.org/app", "example.org", Inside),
            ("https://me:secret@EXAMPLE.org:8443?a#b", "example.ORG", Inside),
            ("spiffe://a.b.example.org", ".example.org", Inside),
            ("spiffe://a.example.org/app", "example.org", Outside),
            ("spiffe://example.org/app", ".example.org", Outside),
            ("spiffe://badexample.org/app", ".example.org", Outside),
            ("spiffe://example.org.other.org/", "example.org", Outside),
            ("spiffe://other.org/app@example.org", "example.org", Outside),
            ("spiffe://other.org#@example.org", "example.org", Outside),
            ("spiffe://example.org:1@other.org/", "example.org", Outside),
            ("spiffe://other.org\\@example.org/", "example.org", BadName),
            ("spiffe://a@other.org@example.org/", "example.org", BadName),
            ("spiffe://example.org:other.org/", "example.org", BadName),
            ("spiffe://example.org./", "example.org", BadName),
            ("spiffe://ex%61mple.org/", "example.org", BadName),
            ("spiffe://10.0.0.1/", "example.org", BadName),
            ("spiffe://[::1]/", "example.org", BadName),
            ("spiffe:///example.org", "example.org", BadName),
            ("urn:a:b://example.org", "example.org", BadName),
            ("urn:example.org", "example.org", BadName),
            ("spiffe://example.org/", "spiffe://example.org", BadBase),
            ("spiffe://example.org/", "", BadBase),
        ] {
            check(Name::Uri(uri.into()), Name::Uri(base.into()), expected);
        }
    }

    #[test]
    fn the_base_of_an_e_mail_address_is_a_mailbox_a_host_or_a_domain() {
        for (address, base, expected) in [
            ("app@EXAMPLE.org", "app@example.org", Inside),
            ("app@example.org", "example.org", Inside),
            ("app@a.example.org", ".example.org", Inside),
            ("App@example.org", "app@example.org", Partly),
            ("my-app@example.org", "app@example.org", Outside),
            ("app@example.org", "*@example.org", Outside),
            ("app@a.example.org", "example.org", Outside),
            ("app@example.org", ".example.org", Outside),
            ("app@other.org@example.org", "example.org", BadName),
            ("\"app\"@example.org", "app@example.org", BadName),
            ("example.org", "example.org", BadName),
            ("app@example.org", "@example.org", BadBase),
        ] {
            check(Name::Email(address.into()), Name::Email(base.into()), expected);
        }
    }

    #[test]
    fn a_dns_name_is_within_its_parents() {
        for (name, base, expected) in [
            ("example.org", "example.org", Inside),
            ("*.a.example.org", "example.org", Inside),
            ("example.org", "", Inside),
            ("*.example.org", "a.example.org", Partly),
            ("example.org", ".example.org", Outside),
            ("badexample.org", "example.org", Outside),
            ("example.org.", "example.org", BadName),
            (".example.org", "example.org", BadName),
            ("a.example.org", "*.example.org", BadBase),
        ] {
            check(Name::Dns(name.into()), Name::Dns(base.into()), expected);
        }
    }

    #[test]
    fn an_address_is_within_its_network() {
        for (address, base, expected) in [
            (&[10, 1, 127, 3][..], &[10, 1, 0, 0, 255, 255, 128, 0][..], Inside),
            (&[10, 1, 128, 3], &[10, 1, 0, 0, 255, 255, 128, 0], Outside),
            (&[0; 16], &[0; 8], Outside),
            (&[0; 8], &[0; 8], BadName),
            (&[10, 1, 0, 3], &[10, 1, 0, 0, 255, 0, 255, 0], BadBase),
            (&[10, 1, 0, 3], &[10, 1, 0, 0, 255, 255, 64, 0], BadBase),
            (&[10, 1, 0, 3], &[10, 1, 0, 3], BadBase),
        ] {
            check(Name::Ip(address.into()), Name::Ip(base.into()), expected);
        }
    }
}
