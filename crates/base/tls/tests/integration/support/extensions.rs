//! Extensions and signature algorithms that rcgen cannot write, in DER.

use rcgen::CustomExtension;

pub const SEQUENCE: u8 = 0x30;
pub const ANY_POLICY: u8 = 0;

pub fn der(tag: u8, parts: &[Vec<u8>]) -> Vec<u8> {
    let mut encoded = yasna::encode_der(&parts.concat());
    encoded[0] = tag;
    encoded
}

fn oid(arcs: &[u64]) -> Vec<u8> {
    yasna::encode_der(&yasna::models::ObjectIdentifier::from_slice(arcs))
}

/// The critical extension 2.5.29.`number`.
pub fn critical(number: u64, content: Vec<u8>) -> CustomExtension {
    let mut extension = CustomExtension::from_oid_content(&[2, 5, 29, number], content);
    extension.set_criticality(true);
    extension
}

pub fn not_critical(mut extension: CustomExtension) -> CustomExtension {
    extension.set_criticality(false);
    extension
}

pub fn email(address: &str) -> Vec<u8> {
    der(0x81, &[address.into()])
}

pub fn dns(name: &str) -> Vec<u8> {
    der(0x82, &[name.into()])
}

pub fn uri(uri: &str) -> Vec<u8> {
    der(0x86, &[uri.into()])
}

/// A name with only the attribute `O`, as a PrintableString. rcgen writes subjects as UTF8String.
pub fn organization(name: &str) -> Vec<u8> {
    let attribute = der(SEQUENCE, &[oid(&[2, 5, 4, 10]), der(19, &[name.into()])]);
    der(0xa4, &[der(SEQUENCE, &[der(0x31, &[attribute])])])
}

/// The name of a user in Active Directory, an `otherName`.
pub fn user_principal(name: &str) -> Vec<u8> {
    der(0xa0, &[oid(&[1, 3, 6, 1, 4, 1, 311, 20, 2, 3]), der(0xa0, &[der(12, &[name.into()])])])
}

pub fn alternative_names(names: &[Vec<u8>]) -> CustomExtension {
    not_critical(critical(17, der(SEQUENCE, names)))
}

pub fn name_constraints(permitted: &[Vec<u8>], excluded: &[Vec<u8>]) -> CustomExtension {
    let mut lists = Vec::new();
    for (tag, bases) in [(0xa0, permitted), (0xa1, excluded)] {
        let subtrees: Vec<Vec<u8>> = bases.chunks(1).map(|base| der(SEQUENCE, base)).collect();
        if !subtrees.is_empty() {
            lists.push(der(tag, &subtrees));
        }
    }
    critical(30, der(SEQUENCE, &lists))
}

fn policy(number: u8) -> Vec<u8> {
    if number == ANY_POLICY {
        oid(&[2, 5, 29, 32, 0])
    } else {
        oid(&[1, 3, 6, 1, 4, 1, 32473, number.into()])
    }
}

pub fn policies(numbers: &[u8]) -> CustomExtension {
    let policies: Vec<Vec<u8>> = numbers.iter().map(|number| der(SEQUENCE, &[policy(*number)])).collect();
    critical(32, der(SEQUENCE, &policies))
}

/// Qualifier 1 is a link to the authority's practice statement.
pub fn qualified_policy(qualifier: u64) -> CustomExtension {
    let link = der(22, &["https://example.org/cps".into()]);
    let qualifiers = der(SEQUENCE, &[der(SEQUENCE, &[oid(&[1, 3, 6, 1, 5, 5, 7, 2, qualifier]), link])]);
    critical(32, der(SEQUENCE, &[der(SEQUENCE, &[policy(1), qualifiers])]))
}

pub fn policy_mappings(pairs: &[(u8, u8)]) -> CustomExtension {
    let pairs: Vec<Vec<u8>> =
        pairs.iter().map(|(from, to)| der(SEQUENCE, &[policy(*from), policy(*to)])).collect();
    critical(33, der(SEQUENCE, &pairs))
}

pub fn require_policy(after: u8) -> CustomExtension {
    critical(36, der(SEQUENCE, &[vec![0x80, 1, after]]))
}

pub fn inhibit_mapping(after: u8) -> CustomExtension {
    critical(36, der(SEQUENCE, &[vec![0x81, 1, after]]))
}

pub fn inhibit_any_policy(after: u8) -> CustomExtension {
    critical(54, yasna::encode_der(&u16::from(after)))
}

/// The identifier of RSA-PSS. The hashes are 256, 384 or 512.
pub fn pss(hash_bits: u64, mask_hash_bits: u64, salt_bytes: u16) -> Vec<u8> {
    let hash = |bits: u64| der(SEQUENCE, &[oid(&[2, 16, 840, 1, 101, 3, 4, 2, bits / 128 - 1]), vec![5, 0]]);
    let mask = der(SEQUENCE, &[oid(&[1, 2, 840, 113549, 1, 1, 8]), hash(mask_hash_bits)]);
    let mut parameters = vec![der(0xa0, &[hash(hash_bits)]), der(0xa1, &[mask])];
    // DER omits the default.
    if salt_bytes != 20 {
        parameters.push(der(0xa2, &[yasna::encode_der(&salt_bytes)]));
    }
    der(SEQUENCE, &[oid(&[1, 2, 840, 113549, 1, 1, 10]), der(SEQUENCE, &parameters)])
}
