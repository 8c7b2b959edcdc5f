//! The cases of path validation that webpki does not cover. Each valid form stands beside chains that violate it.

use aws_lc_rs::signature::{RSA_PSS_SHA256, RSA_PSS_SHA384, RSA_PSS_SHA512};
use rcgen::{
    BasicConstraints, CustomExtension, DistinguishedName, DnType, ExtendedKeyUsagePurpose as Purpose, IsCa,
};

use super::cases::{Cases, HOST, UNTRUSTED, root, stricter};
use super::certificates::{Draft, Signed, named};
use super::extensions::*;

const NOT_ALLOWED: Option<&str> = Some("do not allow");
const NOT_COMPARABLE: Option<&str> = Some("cannot be compared");
const NO_POLICY: Option<&str> = Some("no certificate policy");

pub(super) fn add(cases: &mut Cases) {
    constrained_names(cases);
    constrained_subjects(cases);
    nested_constraints(cases);
    malformed_constraints(cases);
    required_policies(cases);
    mapped_policies(cases);
    purposes_of_authorities(cases);
    salt_lengths(cases);
    long_chains(cases);
    new_keys(cases);
    issuer_names(cases);
}

pub fn leaf() -> Draft {
    named(HOST).hosts(&[HOST])
}

fn leaf_with_names(names: &[Vec<u8>]) -> Draft {
    named(HOST).extended(&[alternative_names(&[names, &[dns(HOST)]].concat())])
}

/// The last of a row of authorities below `root`, each with its extensions.
pub fn authorities(root: &Signed, extensions: &[Vec<CustomExtension>]) -> Signed {
    let mut issuer = root.clone();
    for (depth, extensions) in extensions.iter().enumerate() {
        issuer = named(&format!("authority {depth}")).authority().extended(extensions).signed_by(&issuer);
    }
    issuer
}

fn constrained_names(cases: &mut Cases) {
    let root = root();
    let constraints = name_constraints(
        &[uri("example.org"), uri(".example.net"), email("example.org"), email("app@example.net")],
        &[uri("secret.example.net"), email("root@example.org")],
    );
    let middle = authorities(&root, &[vec![constraints]]);
    for (name, names, refusal) in [
        ("a permitted URI", vec![uri("spiffe://example.org/app")], None),
        ("a URI in a permitted domain", vec![uri("https://a.example.net:8443/")], None),
        ("a URI of another host", vec![uri("spiffe://other.org/app@example.org")], NOT_ALLOWED),
        ("a URI below a permitted host", vec![uri("spiffe://a.example.org/app")], NOT_ALLOWED),
        ("an excluded URI", vec![uri("spiffe://SECRET.example.net/app")], NOT_ALLOWED),
        ("a second URI", vec![uri("spiffe://example.org/a"), uri("spiffe://other.org/a")], NOT_ALLOWED),
        ("an address at a permitted host", vec![email("app@example.org")], None),
        ("a permitted mailbox", vec![email("app@example.net")], None),
        ("another mailbox", vec![email("other@example.net")], NOT_ALLOWED),
        ("an excluded mailbox", vec![email("Root@example.org")], NOT_ALLOWED),
        ("a name of a type without constraints", vec![user_principal("app@other.org")], None),
        ("a URI without a host", vec![uri("urn:example.org")], NOT_COMPARABLE),
    ] {
        cases.both(name, &leaf_with_names(&names).signed_by(&middle), &root, refusal);
    }
    let workload =
        named("").with(|it| it.distinguished_name = subject(&[(DnType::OrganizationName, "SPIRE")]));
    for (id, refusal) in [("spiffe://example.org/app", None), ("spiffe://other.org/app", NOT_ALLOWED)] {
        let workload = workload.clone().extended(&[alternative_names(&[uri(id)])]);
        cases.client(&format!("only the name {id}"), &workload.signed_by(&middle), &root, refusal);
    }
    let user = [user_principal("app@example.org")];
    let middle = authorities(&root, &[vec![name_constraints(&user, &[])]]);
    let issued = leaf_with_names(&[user_principal("app@other.org")]).signed_by(&middle);
    cases.both("a constrained otherName", &issued, &root, NOT_COMPARABLE);
}

fn subject(attributes: &[(DnType, &str)]) -> DistinguishedName {
    let mut name = DistinguishedName::new();
    for (kind, value) in attributes {
        name.push(kind.clone(), *value);
    }
    name
}

fn constrained_subjects(cases: &mut Cases) {
    let root = root();
    let of = |organization: &str, leaf: Draft| {
        let name = subject(&[(DnType::OrganizationName, organization), (DnType::CommonName, HOST)]);
        leaf.with(|it| it.distinguished_name = name)
    };
    let permits = authorities(&root, &[vec![name_constraints(&[organization("Acme Inc")], &[])]]);
    let excludes = authorities(&root, &[vec![name_constraints(&[], &[organization("Acme Inc")])]]);
    let alias = leaf_with_names(&[organization("Other")]);
    for (name, leaf, middle, refusal) in [
        ("a permitted subject", of("ACME  inc", leaf()), &permits, None),
        ("another subject", of("Acme Inc 2", leaf()), &permits, NOT_ALLOWED),
        ("a subject without the base", leaf(), &permits, NOT_ALLOWED),
        ("another alternative directory name", of("Acme Inc", alias), &permits, NOT_ALLOWED),
        ("an excluded subject", of("ACME  inc", leaf()), &excludes, NOT_ALLOWED),
        ("a subject that is not excluded", of("Other", leaf()), &excludes, None),
    ] {
        cases.both(name, &leaf.signed_by(middle), &root, refusal);
    }
    let middle = authorities(&root, &[vec![name_constraints(&[email("example.org")], &[])]]);
    for (address, refusal) in [("app@example.org", None), ("app@other.org", NOT_ALLOWED)] {
        let kind = DnType::CustomDnType(vec![1, 2, 840, 113549, 1, 9, 1]);
        let value = rcgen::DnValue::Ia5String(address.try_into().unwrap());
        let leaf = named(HOST).with(|it| it.distinguished_name.push(kind, value));
        cases.both(&format!("{address} in the subject"), &leaf.signed_by(&middle), &root, refusal);
    }
}

fn nested_constraints(cases: &mut Cases) {
    let root = root();
    let permits = |base: &str| vec![name_constraints(&[uri(base)], &[])];
    let is_named = |id: &str| vec![alternative_names(&[uri(id)])];
    let leaf = leaf_with_names(&[uri("spiffe://a.example.org/app")]);
    for (name, extensions, refusal) in [
        ("narrowed constraints", [permits(".example.org"), permits("a.example.org")], None),
        ("widened constraints", [permits("b.example.org"), permits(".example.org")], NOT_ALLOWED),
        ("an authority with a permitted name", [permits(".org"), is_named("spiffe://example.org")], None),
        ("an authority with another name", [permits(".org"), is_named("spiffe://example.net")], NOT_ALLOWED),
    ] {
        cases.both(name, &leaf.clone().signed_by(&authorities(&root, &extensions)), &root, refusal);
    }
    let trusted = authorities(&root, &[vec![name_constraints(&[uri("example.org")], &[])]]);
    for (id, refusal) in [("spiffe://example.org/app", None), ("spiffe://other.org/app", NOT_ALLOWED)] {
        let issued = leaf_with_names(&[uri(id)]).signed_by(&trusted);
        stricter(cases.both(&format!("{id}, constrained in the trust store"), &issued, &trusted, refusal));
    }
}

fn malformed_constraints(cases: &mut Cases) {
    let root = root();
    let permits = |subtree: &[Vec<u8>]| critical(30, der(SEQUENCE, &[der(0xa0, &[der(SEQUENCE, subtree)])]));
    for (name, constraints) in [
        ("a subtree without a base", permits(&[])),
        ("a subtree with a maximum", permits(&[uri("example.org"), vec![0x81, 1, 1]])),
        ("a whole URI as a base", permits(&[uri("spiffe://example.org")])),
    ] {
        let middle = authorities(&root, &[vec![constraints]]);
        let issued = leaf_with_names(&[uri("spiffe://example.org/app")]).signed_by(&middle);
        cases.both(name, &issued, &root, Some("constraints are malformed"));
    }
}

/// The extensions of the authorities from the top, the policies of the leaf, and the refusal.
type PolicyRow = (&'static str, Vec<Vec<CustomExtension>>, &'static [u8], Option<&'static str>);

fn policy_rows(cases: &mut Cases, rows: Vec<PolicyRow>) {
    let root = root();
    for (name, extensions, asserted, refusal) in rows {
        let leaf = if asserted.is_empty() { leaf() } else { leaf().extended(&[policies(asserted)]) };
        cases.both(name, &leaf.signed_by(&authorities(&root, &extensions)), &root, refusal);
    }
}

fn required_policies(cases: &mut Cases) {
    let any = || policies(&[ANY_POLICY]);
    let requires = |asserted: u8| vec![policies(&[asserted]), require_policy(0)];
    let inhibits = |after: u8| vec![any(), require_policy(0), inhibit_any_policy(after)];
    let rows: Vec<PolicyRow> = vec![
        ("critical policies", vec![vec![any()]], &[], None),
        ("another policy, but none is required", vec![vec![policies(&[1])]], &[2], None),
        ("a required policy", vec![requires(1)], &[2, 1], None),
        ("anyPolicy in the authority", vec![requires(ANY_POLICY)], &[2], None),
        ("anyPolicy in the leaf", vec![requires(1)], &[ANY_POLICY], None),
        ("not the required policy", vec![requires(1)], &[2], NO_POLICY),
        ("no policy in the leaf", vec![requires(ANY_POLICY)], &[], NO_POLICY),
        ("no policy in an authority", vec![requires(1), vec![]], &[1], NO_POLICY),
        ("a requirement that is not critical", vec![vec![not_critical(require_policy(0))]], &[], NO_POLICY),
        ("a requirement beyond the leaf", vec![vec![require_policy(3)], vec![]], &[], None),
        ("a requirement that reaches the leaf", vec![vec![require_policy(2)], vec![]], &[], NO_POLICY),
        ("a requirement that is relaxed", vec![requires(1), vec![require_policy(9)]], &[], NO_POLICY),
        ("inhibitAnyPolicy alone", vec![vec![inhibit_any_policy(0)]], &[], None),
        ("inhibitAnyPolicy and a policy", vec![inhibits(0)], &[1], None),
        ("an inhibited anyPolicy", vec![inhibits(0)], &[ANY_POLICY], NO_POLICY),
        ("anyPolicy before its limit", vec![inhibits(1), vec![any()]], &[1], None),
        ("anyPolicy after its limit", vec![inhibits(1), vec![any()]], &[ANY_POLICY], NO_POLICY),
    ];
    policy_rows(cases, rows);
    let root = root();
    let demanding = leaf().extended(&[not_critical(require_policy(0))]).signed_by(&root);
    cases.both("a leaf that requires a policy", &demanding, &root, NO_POLICY);
    let unknown = leaf().extended(&[qualified_policy(99)]).signed_by(&root);
    cases.both("a critical policy with an unknown qualifier", &unknown, &root, Some("critical extension"));
}

fn mapped_policies(cases: &mut Cases) {
    let maps = |asserted: u8| vec![policies(&[asserted]), require_policy(0), policy_mappings(&[(1, 2)])];
    let inhibits = |after: u8| vec![policies(&[ANY_POLICY]), inhibit_mapping(after)];
    let maps_any = vec![not_critical(policies(&[1])), not_critical(policy_mappings(&[(1, ANY_POLICY)]))];
    let rows: Vec<PolicyRow> = vec![
        ("a mapped policy", vec![maps(1)], &[2], None),
        ("a policy that is mapped away", vec![maps(1)], &[1], NO_POLICY),
        ("a mapping of a policy that is not valid", vec![maps(3)], &[2], NO_POLICY),
        ("inhibitPolicyMapping alone", vec![vec![inhibit_mapping(0)]], &[], None),
        ("a mapping before its limit", vec![inhibits(1), maps(1)], &[2], None),
        ("an inhibited mapping", vec![inhibits(0), maps(1)], &[1, 2], NO_POLICY),
        ("a mapping to anyPolicy", vec![maps_any], &[], Some("from or to anyPolicy")),
    ];
    policy_rows(cases, rows);
}

fn purposes_of_authorities(cases: &mut Cases) {
    let root = root();
    let only = |purpose: Purpose, draft: Draft| draft.with(|it| it.extended_key_usages = vec![purpose]);
    let any = only(Purpose::Any, named("middle").authority()).signed_by(&root);
    cases.both("an authority for any purpose", &leaf().signed_by(&any), &root, None);
    let for_mail = only(Purpose::EmailProtection, leaf()).signed_by(&any);
    cases.both("a leaf for e-mail below it", &for_mail, &root, Some("has a key usage"));
    let for_servers = only(Purpose::ServerAuth, named("middle").authority()).signed_by(&root);
    let issued = leaf().signed_by(&for_servers);
    cases.server("an authority for servers", &issued, &root, None);
    cases
        .client("an authority for servers", &issued, &root, Some("lacks clientAuth"))
        .is_stricter_than_java = true;
    cases.client("a trusted authority for servers", &issued, &for_servers, None);
}

fn salt_lengths(cases: &mut Cases) {
    let root = named("root").authority().self_signed_with_rsa();
    let issued = leaf().signed_by(&root);
    let wrong = Some("wrong signature");
    for (name, declared, hash, salt_bytes, refusal) in [
        ("no salt", pss(256, 256, 0), &RSA_PSS_SHA256, 0, None),
        ("the default salt", pss(256, 256, 20), &RSA_PSS_SHA256, 20, None),
        ("the longest salt", pss(256, 256, 222), &RSA_PSS_SHA256, 222, None),
        ("a salt as long as the hash", pss(384, 384, 48), &RSA_PSS_SHA384, 48, None),
        ("a short salt", pss(512, 512, 32), &RSA_PSS_SHA512, 32, None),
        ("another salt than declared", pss(256, 256, 20), &RSA_PSS_SHA256, 32, wrong),
        ("another hash than declared", pss(384, 384, 20), &RSA_PSS_SHA256, 20, wrong),
        ("another mask than declared", pss(256, 384, 20), &RSA_PSS_SHA256, 20, Some("same hash for MGF1")),
    ] {
        let signed = issued.signed_again_with_pss(&root, &declared, hash, salt_bytes);
        cases.both(&format!("RSA-PSS with {name}"), &signed, &root, refusal);
    }
    let mut forged = issued.signed_again_with_pss(&root, &pss(256, 256, 20), &RSA_PSS_SHA256, 20);
    *forged.chain[0].last_mut().unwrap() ^= 1;
    cases.both("RSA-PSS with a changed signature", &forged, &root, wrong);
}

fn long_chains(cases: &mut Cases) {
    let root = root();
    let below = |top: &Signed, count: usize| {
        let mut issued = leaf().signed_by(&authorities(top, &vec![vec![]; count]));
        // Java counts the root too, if it is sent.
        issued.chain.pop();
        issued
    };
    cases.both("10 certificates", &below(&root, 9), &root, None);
    // A key store of Barnabas presents the first 10.
    cases.server("11 certificates", &below(&root, 10), &root, Some(UNTRUSTED));
    cases.client("11 certificates", &below(&root, 10), &root, Some("sent no certificate"));
    cases.both("10 certificates of another root", &below(&self::root(), 9), &root, Some("wrong signature"));
    let limited =
        |length: u8| named("top").with(|it| it.is_ca = IsCa::Ca(BasicConstraints::Constrained(length)));
    for (name, top, refusal) in [
        ("within the path length", limited(8), None),
        ("beyond the path length", limited(7), Some("path length")),
        ("with an expired authority", limited(8).expired(), Some("expired")),
    ] {
        cases.both(&format!("10 certificates {name}"), &below(&top.signed_by(&root), 8), &root, refusal);
    }
}

/// The certificate with which an authority signs its own next key counts for no limit.
fn new_keys(cases: &mut Cases) {
    let root = root();
    let limits = [name_constraints(&[organization("Acme")], &[]), require_policy(2)];
    let old = named("the middle").with(|it| it.is_ca = IsCa::Ca(BasicConstraints::Constrained(0)));
    let old = old.extended(&limits).signed_by(&root);
    let new = named("the middle").authority().signed_by(&old);
    let member = leaf().with(|it| it.distinguished_name = subject(&[(DnType::OrganizationName, "Acme")]));
    cases.both("an authority with a new key", &member.signed_by(&new), &root, None);
    cases.both("a new key keeps the constraints", &leaf().signed_by(&new), &root, NOT_ALLOWED);
    let namesake = named("the middle").hosts(&[HOST]).signed_by(&old);
    cases.both("a leaf with the name of its authority", &namesake, &root, NOT_ALLOWED);
}

fn issuer_names(cases: &mut Cases) {
    let root = root();
    let mut middle = named("the middle").authority().signed_by(&root.signing_as("ROOT"));
    // Without the root, a client must recognize the name that the listener sends.
    middle.chain.pop();
    cases.both(
        "issuers in another spelling",
        &leaf().signed_by(&middle.signing_as("The  Middle")),
        &root,
        None,
    );
    cases.server(
        "an issuer of another name",
        &leaf().signed_by(&middle.signing_as("themiddle")),
        &root,
        Some(UNTRUSTED),
    );
}
