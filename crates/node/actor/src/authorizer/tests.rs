//! Tests the rules against cases from Kafka's documented behaviour, and the index against a search through all ACLs.

use std::net::IpAddr;
use std::sync::Arc;

use metadata::acl::{self, ALL, ALLOW, DENY, HostPattern, LITERAL, PREFIXED};
use metadata::configs::Properties;
use metadata::image::Acls;
use platform::Random;
use protocol::ApiKey;
use protocol::records::metadata::AccessControlEntryRecord;
use types::Uuid;

use super::Operation::*;
use super::*;
use crate::event::Effect;

const ALICE: Client<'_> =
    Client { principal: "User:alice", address: IpAddr::V4(std::net::Ipv4Addr::LOCALHOST) };

fn authorizer(allows_without_acl: bool) -> Authorizer {
    let properties = [
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", " User:root ;;User:CN=a,O=b"),
        ("allow.everyone.if.no.acl.found", if allows_without_acl { " TRUE" } else { "false" }),
    ];
    Authorizer::from_properties(&properties.map(|(name, value)| (name.into(), value.into())).into()).unwrap()
}

/// Parses ACLs on topics, separated by commas: `+` or `-`, user, operation, host and name. `>` ends a prefix.
fn acls(text: &str) -> Acls {
    let mut acls = Acls::default();
    for (id, line) in (1..).zip(text.split(',').filter(|line| !line.is_empty())) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let [permission, user, operation, host, name] = words[..] else { panic!("{line}") };
        acls.insert(&AccessControlEntryRecord {
            id: Uuid::from_halves(1, id),
            resource_type: acl::TOPIC,
            resource_name: name.trim_end_matches('>').into(),
            pattern_type: if name.ends_with('>') { PREFIXED } else { LITERAL },
            principal: format!("User:{user}").into(),
            host: host.into(),
            operation: (1..16).find(|code| acl::OPERATIONS.name(*code) == operation).unwrap(),
            permission_type: if permission == "+" { ALLOW } else { DENY },
        });
    }
    acls
}

#[test]
fn the_acls_decide() {
    // The two results are without and with `allow.everyone.if.no.acl.found`.
    for (text, operation, expected) in [
        ("", Read, [false, true]),
        ("+ alice Read * other, + alice Read * order, + alice Read * orders-eu>", Read, [false, true]),
        ("+ bob Read * orders", Read, [false; 2]),
        ("+ bob Read * *", Read, [false; 2]),
        ("- bob Read * ord>", Read, [false; 2]),
        ("+ alice Read * orders", Read, [true; 2]),
        ("+ Alice Read * orders", Read, [false; 2]),
        ("+ alice Read * orders", Write, [false; 2]),
        ("+ * Read * orders", Read, [true; 2]),
        ("+ alice Read * *", Read, [true; 2]),
        ("+ alice Read * *>", Read, [false, true]),
        ("+ alice Read * orders>", Read, [true; 2]),
        ("+ alice Read * o>, + bob Read * oa>, + bob Read * orders>", Read, [true; 2]),
        ("+ alice All * orders", Delete, [true; 2]),
        ("+ alice Read * orders, - alice Read * o>", Read, [false; 2]),
        ("+ alice Read * orders, - * All * *", Read, [false; 2]),
        ("+ alice Read 127.0.0.1 orders", Read, [true; 2]),
        ("+ alice Read 127.0.0.2 orders", Read, [false; 2]),
        ("+ alice Read localhost orders", Read, [false; 2]),
        ("+ alice Read 127.0.0.0/8 orders, - alice Read 127.1.0.0/16 orders", Read, [true; 2]),
        ("+ alice Read 127.0.0.0/8 orders, - alice Read 127.0.0.0/16 orders", Read, [false; 2]),
        ("+ alice Read * orders", Describe, [true; 2]),
        ("+ alice Write * orders", Describe, [true; 2]),
        ("+ alice Delete * orders", Describe, [true; 2]),
        ("+ alice Alter * orders", Describe, [true; 2]),
        ("+ alice Create * orders, + alice AlterConfigs * orders", Describe, [false; 2]),
        ("+ alice AlterConfigs * orders", DescribeConfigs, [true; 2]),
        ("+ alice Alter * orders", DescribeConfigs, [false; 2]),
        ("+ alice Read * orders, - alice Read * orders", Describe, [true; 2]),
        ("+ alice Read * orders, - alice Describe * orders", Read, [true; 2]),
        ("+ alice Read * orders, - alice Describe * orders", Describe, [false; 2]),
    ] {
        let allows = |open| authorizer(open).allows(&acls(text), ALICE, operation, Resource::Topic("orders"));
        assert_eq!([false, true].map(allows), expected, "{text}: {operation}");
    }
}

#[test]
fn super_users_ignore_acls_and_acls_keep_to_their_resource_type() {
    let (authorizer, all) = (authorizer(false), acls("- * All * *"));
    for principal in ["User:root", "User:CN=a,O=b"] {
        assert!(authorizer.allows(&all, Client { principal, ..ALICE }, Write, Resource::Topic("t")));
        assert!(authorizer.allows_any_topic(&all, Client { principal, ..ALICE }, Write));
    }
    assert!(!authorizer.allows(&acls("+ * All * *"), ALICE, Read, Resource::Group("t")));
    assert!(Authorizer::from_properties(&Properties::new()).is_none());
}

#[test]
fn writing_to_any_topic_needs_an_acl_that_no_other_cancels() {
    for (text, expected) in [
        ("", [false, true]),
        ("+ bob Write * *", [false; 2]),
        ("+ alice Read * t", [false, true]),
        ("+ alice Write * t", [true; 2]),
        ("+ alice All 127.0.0.0/8 t>", [true; 2]),
        ("+ alice Write 10.0.0.0/8 t", [false, true]),
        ("+ alice Write * t, - * Write * t", [false, true]),
        ("+ alice Write * t, - alice Write * t>", [false, true]),
        ("+ alice Write * t>, - alice Write * t", [true; 2]),
        ("+ alice Write * t>, - alice Write * tt>", [true; 2]),
        ("+ alice Write * tt>, - alice All * t>", [false, true]),
        ("+ alice Write * *, - alice Write * t>", [true; 2]),
        ("+ alice Write * t, - alice Write * *", [false; 2]),
    ] {
        let allows = |open| authorizer(open).allows_any_topic(&acls(text), ALICE, Write);
        assert_eq!([false, true].map(allows), expected, "{text}");
    }
}

/// Decides Read without the index.
fn search_all(acls: &Acls, name: &str, allows_without_acl: bool) -> bool {
    let on_resource = acls.iter().filter(|acl| match acl.pattern_type {
        PREFIXED => name.starts_with(&*acl.resource_name),
        _ => acl.resource_name == name || acl.resource_name == "*",
    });
    let on_resource: Vec<_> = on_resource.collect();
    let has = |permission| {
        on_resource.iter().any(|acl| {
            acl.permission_type == permission
                && [ALL, Read as i8].contains(&acl.operation)
                && ["User:alice", "User:*"].contains(&&*acl.principal)
                && HostPattern::parse(&acl.host).matches(ALICE.address)
        })
    };
    if on_resource.is_empty() { allows_without_acl } else { has(ALLOW) && !has(DENY) }
}

#[test]
fn the_index_agrees_with_a_search_while_acls_come_and_go() {
    let random = &mut Random::new(1);
    let pick = |random: &mut Random, texts: &[&'static str]| texts[random.below(texts.len() as u64) as usize];
    // The last two letters begin with the same byte.
    let name = |random: &mut Random| -> String {
        (0..=random.below(4)).map(|_| pick(random, &["a", "b", "ä", "ö"])).collect()
    };
    let (mut acls, mut allowed) = (Acls::default(), 0);
    for _ in 0..3000 {
        let id = Uuid::from_halves(1, random.below(30) as i64);
        if random.below(3) == 0 {
            acls.remove(id);
        } else {
            acls.insert(&AccessControlEntryRecord {
                id,
                resource_type: acl::TOPIC,
                resource_name: if random.below(60) == 0 { "*".into() } else { name(random).into() },
                pattern_type: [LITERAL, PREFIXED][random.below(2) as usize],
                principal: pick(random, &["User:alice", "User:bob", "User:*"]).into(),
                host: pick(random, &["*", "*", "127.0.0.0/8", "10.0.0.1"]).into(),
                operation: [ALL, Read as i8, Write as i8][random.below(3) as usize],
                permission_type: [ALLOW, ALLOW, DENY][random.below(3) as usize],
            });
        }
        let (name, open) = (name(random), random.below(2) == 0);
        let allows = authorizer(open).allows(&acls, ALICE, Read, Resource::Topic(&name));
        assert_eq!(allows, search_all(&acls, &name, open), "{name} in {acls:?}");
        allowed += usize::from(allows);
    }
    assert!((300..2700).contains(&allowed), "{allowed}");
}

#[test]
fn authorized_operations_are_the_bit_fields_of_kafka() {
    let (authorizer, acls, refusals) = (authorizer(false), acls("+ alice Read * t"), Refusals::default());
    let open = Access {
        authorizer: None,
        acls: &acls,
        client: ALICE,
        api_key: ApiKey::Metadata,
        refusals: &refusals,
    };
    let resources = [Resource::Topic("t"), Resource::Group("g"), Resource::Cluster];
    assert_eq!(resources.map(|resource| open.authorized_operations(resource)), [3576, 3400, 8096]);
    let access = Access { authorizer: Some(&authorizer), ..open };
    assert_eq!(resources.map(|resource| access.authorized_operations(resource)), [264, 0, 0]);
}

#[test]
fn refusals_are_reported_within_limits() {
    let (authorizer, acls) = (authorizer(false), acls("- alice Write * t"));
    let mut refusals = Refusals::default();
    let access = Access {
        authorizer: Some(&authorizer),
        acls: &acls,
        client: ALICE,
        api_key: ApiKey::Produce,
        refusals: &refusals,
    };
    assert!(!access.allows(Write, Resource::Topic("quiet")));
    let numbered = (0..500).map(|number| number.to_string());
    for name in ["t", "t", "a\nb"].map(str::to_owned).into_iter().chain(numbered) {
        assert!(access.check(Write, Resource::Topic(&name)).is_err());
    }
    let bob = Access { client: Client { principal: "User:bob", ..ALICE }, ..access };
    assert!(bob.check(Alter, Resource::Cluster).is_err());
    let mut effects = Vec::new();
    refusals.report(true, &mut effects);
    let (mut lines, mut entries) = (Vec::new(), Vec::new());
    for effect in effects {
        match effect {
            Effect::LogRefusal { text } => lines.push(text),
            Effect::Audit(entry) => entries.push(entry),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!((lines.len(), entries.len()), (101, 101));
    let first =
        "refused Produce from 127.0.0.1: User:alice may not Write on Topic:t, because an ACL denies it";
    assert_eq!(lines[0], first);
    assert!(lines[1].ends_with("Topic:a\u{fffd}b, because no ACL allows it"), "{}", lines[1]);
    assert!(lines[99].ends_with("; 402 more refusals followed"), "{}", lines[99]);
    assert!(lines[100].contains("User:bob may not Alter on Cluster:kafka-cluster"), "{}", lines[100]);
    assert!(entries[0].details.contains(&("resource", "Topic:t".to_owned())));
}

#[test]
fn verdicts_end_with_their_principal() {
    let (alice, bob): (Arc<str>, Arc<str>) = ("User:alice".into(), "User:bob".into());
    let (verdicts, topic, other) = (Verdicts::default(), Uuid([1; 16]), Uuid([2; 16]));
    verdicts.remember_topic(&alice, topic, Operations::of_acl(Write as i8));
    verdicts.remember_transactional_id(&alice, &"x".into());
    assert!(
        verdicts.allow_topic(&alice, topic, Write) && verdicts.allow_transactional_id(&alice, &"x".into())
    );
    assert!(!verdicts.allow_topic(&alice, topic, Read) && !verdicts.allow_topic(&alice, other, Write));
    assert!(!verdicts.allow_transactional_id(&alice, &"y".into()));
    assert!(!verdicts.allow_topic(&bob, topic, Write));
    verdicts.remember_topic(&bob, other, Operations::ALL);
    assert!(!verdicts.allow_topic(&bob, topic, Write) && !verdicts.allow_transactional_id(&bob, &"x".into()));
}
