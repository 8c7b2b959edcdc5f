//! Chains that a peer presents, with the verdict on each. `verification.rs` asks this crate, and `java.rs` asks Kafka.

use rcgen::{
    BasicConstraints, CidrSubnet, CustomExtension, ExtendedKeyUsagePurpose as Purpose, GeneralSubtree, IsCa,
    KeyUsagePurpose as Usage, NameConstraints,
};
use tls::Properties;

use super::certificates::{Draft, Signed, named};
use super::{joined, paths, with};

pub const HOST: &str = "kafka.example.com";
pub(super) const UNTRUSTED: &str = "not from a trusted certificate authority";
const CONSTRAINED: &str = "name constraints";
const USAGE: &str = "key usage";
const EXPIRED: &str = "expired on 2020-02-03";

pub struct Case {
    pub name: String,
    pub client: Properties,
    pub server: Properties,
    pub host: &'static str,
    /// A part of the explanation, if the handshake fails.
    pub refusal: Option<&'static str>,
    /// Java accepts the chain although Barnabas refuses it. The opposite must never happen.
    pub is_stricter_than_java: bool,
}

#[derive(Default)]
pub(super) struct Cases(Vec<Case>);

impl Cases {
    /// A server presents `leaf`.
    pub(super) fn server(
        &mut self,
        name: &str,
        leaf: &Signed,
        trusted: &Signed,
        refusal: Option<&'static str>,
    ) -> &mut Case {
        let (client, server) = (trusted.trust_store(), leaf.key_store());
        let name = format!("server: {name}");
        self.0.push(Case { name, client, server, host: HOST, refusal, is_stricter_than_java: false });
        self.0.last_mut().unwrap()
    }

    /// A client presents `leaf`.
    pub(super) fn client(
        &mut self,
        name: &str,
        leaf: &Signed,
        trusted: &Signed,
        refusal: Option<&'static str>,
    ) -> &mut Case {
        let own = named("server").hosts(&[HOST]).self_signed();
        let server =
            with(&joined(&own.key_store(), &trusted.trust_store()), &[("ssl.client.auth", "required")]);
        let client = joined(&leaf.key_store(), &own.trust_store());
        let name = format!("client: {name}");
        self.0.push(Case { name, client, server, host: HOST, refusal, is_stricter_than_java: false });
        self.0.last_mut().unwrap()
    }

    /// Each side presents `leaf`.
    pub(super) fn both(
        &mut self,
        name: &str,
        leaf: &Signed,
        trusted: &Signed,
        refusal: Option<&'static str>,
    ) -> &mut [Case] {
        self.server(name, leaf, trusted, refusal);
        self.client(name, leaf, trusted, refusal);
        self.0.last_chunk_mut::<2>().unwrap()
    }
}

pub(super) fn stricter(cases: &mut [Case]) {
    cases.iter_mut().for_each(|case| case.is_stricter_than_java = true);
}

pub fn all() -> Vec<Case> {
    let mut cases = Cases::default();
    let ordinary = named(HOST).hosts(&[HOST]);
    let forms = [
        ("ordinary", ordinary.clone()),
        ("without alternative names", named(HOST)),
        ("version 1", named(HOST).version_1()),
        ("CA:TRUE", ordinary.clone().authority()),
    ];
    for (form, leaf) in &forms {
        let first = cases.0.len();
        issuers(&mut cases, leaf);
        false_issuers(&mut cases, leaf);
        dates(&mut cases, leaf);
        constraints(&mut cases, leaf);
        if *form != "version 1" {
            usages(&mut cases, leaf);
        }
        cases.0[first..].iter_mut().for_each(|case| case.name += &format!(" ({form})"));
    }
    host_names(&mut cases);
    address_constraints(&mut cases);
    paths::add(&mut cases);
    cases.0
}

pub fn root() -> Signed {
    named("root").authority().self_signed()
}

fn issuers(cases: &mut Cases, leaf: &Draft) {
    let root = root();
    let issued = leaf.clone().signed_by(&root);
    cases.both("signed by the root", &issued, &root, None);
    // Java's client does not present such a certificate to Kafka, because Kafka does not list its issuer.
    cases.server("pinned", &issued, &issued, None);
    cases.both(
        "a sibling is pinned",
        &leaf.clone().signed_by(&root),
        &issued,
        Some("the peer's certificate"),
    );
    cases.server("another root", &issued, &named("other").authority().self_signed(), Some(UNTRUSTED));
    cases.both("another root of the same name", &issued, &self::root(), Some("wrong signature"));
    let old_root = named("root").version_1().self_signed();
    cases.both("a root of version 1", &leaf.clone().signed_by(&old_root), &old_root, None);
    let middle = named("middle").authority().signed_by(&root);
    cases.both("an intermediate", &leaf.clone().signed_by(&middle), &root, None);
    cases.both("a trusted intermediate", &leaf.clone().signed_by(&middle), &middle, None);
    let alone = leaf.clone().self_signed();
    cases.both("self-signed and pinned", &alone, &alone, None);
    cases.both(
        "self-signed, like a pinned one",
        &leaf.clone().self_signed(),
        &alone,
        Some("the peer's certificate"),
    );
    cases.server("self-signed", &alone, &root, Some("the peer's certificate"));
}

fn false_issuers(cases: &mut Cases, leaf: &Draft) {
    let root = root();
    let cannot_issue = named("middle").authority().with(|it| it.key_usages = vec![Usage::DigitalSignature]);
    let issuers = [
        ("a leaf", named("middle").with(|it| it.is_ca = IsCa::ExplicitNoCa)),
        ("a leaf without extensions", named("middle")),
        ("an authority without keyCertSign", cannot_issue),
    ];
    for (name, issuer) in issuers {
        let below_root = leaf.clone().signed_by(&issuer.clone().signed_by(&root));
        cases.both(&format!("signed by {name}"), &below_root, &root, Some(UNTRUSTED));
        let pinned = issuer.self_signed();
        cases.both(
            &format!("signed by {name} that is pinned"),
            &leaf.clone().signed_by(&pinned),
            &pinned,
            Some(UNTRUSTED),
        );
    }
    let old = named("middle").version_1().signed_by(&root);
    cases.both("signed by a leaf of version 1", &leaf.clone().signed_by(&old), &root, Some(UNTRUSTED));
    let last =
        named("last").with(|it| it.is_ca = IsCa::Ca(BasicConstraints::Constrained(0))).signed_by(&root);
    cases.both("within the path length", &leaf.clone().signed_by(&last), &root, None);
    let extra = named("extra").authority().signed_by(&last);
    cases.both("beyond the path length", &leaf.clone().signed_by(&extra), &root, Some("path length"));
}

fn dates(cases: &mut Cases, leaf: &Draft) {
    let root = root();
    let expired = leaf.clone().expired().signed_by(&root);
    cases.both("expired", &expired, &root, Some(EXPIRED));
    let pinned = leaf.clone().expired().self_signed();
    stricter(cases.both("expired and pinned", &pinned, &pinned, Some(EXPIRED)));
    let early = leaf.clone().with(|it| it.not_before = rcgen::date_time_ymd(3000, 1, 1)).signed_by(&root);
    cases.both("not valid yet", &early, &root, Some("not valid before 3000-01-01"));
    let middle = named("middle").authority().expired().signed_by(&root);
    cases.both("an expired intermediate", &leaf.clone().signed_by(&middle), &root, Some(EXPIRED));
}

fn constrained(root: &Signed, permitted: &[GeneralSubtree], excluded: &[GeneralSubtree]) -> Signed {
    let constraints =
        NameConstraints { permitted_subtrees: permitted.to_vec(), excluded_subtrees: excluded.to_vec() };
    named("middle").authority().with(|it| it.name_constraints = Some(constraints)).signed_by(root)
}

fn constraints(cases: &mut Cases, leaf: &Draft) {
    let root = root();
    let dns = |name: &str| [GeneralSubtree::DnsName(name.into())];
    for (name, middle, refusal) in [
        ("a permitted name", constrained(&root, &dns("example.com"), &dns("other.example.com")), None),
        ("a name that is not permitted", constrained(&root, &dns("ample.com"), &[]), Some(CONSTRAINED)),
        (
            "a constraint on e-mail addresses",
            constrained(&root, &[GeneralSubtree::Rfc822Name("a.org".into())], &[]),
            None,
        ),
        ("an excluded name", constrained(&root, &[], &dns("example.com")), Some(CONSTRAINED)),
    ] {
        let issued = leaf.clone().signed_by(&middle);
        cases.both(name, &issued, &root, refusal);
        stricter(cases.both(&format!("{name}, in the trust store"), &issued, &middle, refusal));
    }
}

fn address_constraints(cases: &mut Cases) {
    let root = root();
    let middle =
        constrained(&root, &[GeneralSubtree::IpAddress(CidrSubnet::from_v4_prefix([10, 1, 0, 0], 16))], &[]);
    for (address, refusal) in [("10.1.2.3", None), ("10.2.2.3", Some(CONSTRAINED))] {
        let leaf = named("a node").hosts(&[address]).signed_by(&middle);
        cases.server(&format!("a constraint and {address}"), &leaf, &root, refusal).host = address;
    }
    let middle = constrained(&root, &[GeneralSubtree::Rfc822Name("a.org".into())], &[]);
    let address = rcgen::SanType::Rfc822Name("alice@b.org".try_into().unwrap());
    let alice = named("alice").with(|it| it.subject_alt_names = vec![address]).signed_by(&middle);
    cases.client("an e-mail address that is not permitted", &alice, &root, Some(CONSTRAINED));
    let middle = constrained(&root, &[], &[GeneralSubtree::DnsName(HOST.into())]);
    let wildcard = named("*.example.com").version_1().signed_by(&middle);
    cases
        .server("a wildcard over an excluded name", &wildcard, &root, Some(CONSTRAINED))
        .is_stricter_than_java = true;
}

fn usages(cases: &mut Cases, leaf: &Draft) {
    let root = root();
    let purpose =
        |purpose: Purpose| leaf.clone().with(|it| it.extended_key_usages = vec![purpose]).signed_by(&root);
    cases.server("serverAuth", &purpose(Purpose::ServerAuth), &root, None);
    cases.client("serverAuth", &purpose(Purpose::ServerAuth), &root, Some(USAGE));
    cases.server("clientAuth", &purpose(Purpose::ClientAuth), &root, Some(USAGE));
    cases.client("clientAuth", &purpose(Purpose::ClientAuth), &root, None);
    cases.both("any purpose", &purpose(Purpose::Any), &root, None);
    let no_signatures = leaf.clone().with(|it| it.key_usages = vec![Usage::KeyAgreement]).signed_by(&root);
    cases.both("no digitalSignature", &no_signatures, &root, Some(USAGE));
    let mut unknown = CustomExtension::from_oid_content(&[1, 3, 6, 1, 4, 1, 32473, 1], vec![5, 0]);
    unknown.set_criticality(true);
    let strange = leaf.clone().with(|it| it.custom_extensions = vec![unknown]).signed_by(&root);
    cases.both("an unknown critical extension", &strange, &root, Some("critical extension"));
}

fn host_names(cases: &mut Cases) {
    let root = root();
    let wrong = Some(", not for ");
    for (name, leaf, host, refusal) in [
        ("another alternative name", named("a").hosts(&["other"]), HOST, wrong),
        ("the common name beside an alternative name", named(HOST).hosts(&["other"]), HOST, wrong),
        ("the common name beside an address", named(HOST).hosts(&["10.0.0.1"]), HOST, None),
        ("another common name", named("other").version_1(), HOST, wrong),
        ("upper case", named("KAFKA.example.com").version_1(), "kafka.EXAMPLE.com", None),
        ("a wildcard", named("a").hosts(&["*.example.com"]), HOST, None),
        ("a wildcard as the common name", named("*.example.com"), HOST, None),
        ("a part of a label", named("ka*.example.com"), HOST, None),
        ("a wildcard for two labels", named("*.com"), HOST, wrong),
        ("an address", named("a").hosts(&["10.0.0.1", "::1"]), "::1", None),
        ("another address", named("a").hosts(&["10.0.0.1"]), "10.0.0.2", wrong),
        ("an address as the common name", named("10.0.0.1"), "10.0.0.1", wrong),
    ] {
        cases.server(name, &leaf.signed_by(&root), &root, refusal).host = host;
    }
    let pinned = named("other").self_signed();
    cases.server("pinned, with another name", &pinned, &pinned, wrong);
    for (name, leaf, refusal) in [
        ("no check of names", named("other").signed_by(&root), None),
        ("no check of names, and no trust", pinned, Some(UNTRUSTED)),
    ] {
        let case = cases.server(name, &leaf, &root, refusal);
        case.client.insert("ssl.endpoint.identification.algorithm".into(), String::new());
    }
}
