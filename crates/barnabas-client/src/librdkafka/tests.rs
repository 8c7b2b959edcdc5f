//! librdkafka's properties work, warn or are refused, and no message quotes a secret.

use std::time::Duration;

use super::*;
use crate::*;

const SCRAM: &str = "security.protocol=sasl_ssl\nsasl.mechanisms=SCRAM-SHA-512\n";
const KINDS: [ClientKind; 2] = [ClientKind::Producer, ClientKind::Consumer];

fn given(text: &str) -> Properties {
    parse_properties(text.as_bytes()).unwrap()
}

#[test]
fn every_name_of_librdkafka_is_known_and_takes_its_default() {
    let all = given(include_str!("../../testdata/librdkafka.properties"));
    for (name, default) in &all {
        assert!(is_known(name) != keys::definition(name).is_some(), "{name}");
        if !default.is_empty() {
            check_properties(&KINDS, &given(&format!("security.protocol=sasl_ssl\n{name}={default}")))
                .unwrap();
        }
    }
    for name in names() {
        assert!(all.contains_key(name) || all.contains_key(name.trim_start_matches("topic.")), "{name}");
    }
}

#[test]
fn names_and_values_become_those_of_java() {
    for (text, expected) in [
        ("metadata.broker.list=a,b:1, [::1],ssl://c", "bootstrap.servers=a:9092,b:1,[::1]:9092,ssl://c:9092"),
        ("auto.offset.reset=smallest", "auto.offset.reset=earliest"),
        ("topic.auto.offset.reset=Beginning", "auto.offset.reset=earliest"),
        ("auto.offset.reset=end", "auto.offset.reset=latest"),
        ("auto.offset.reset=error", "auto.offset.reset=none"),
        ("compression.codec=GZIP\ncompression.level=12", "compression.type=gzip\ncompression.gzip.level=9"),
        ("compression.codec=zstd\ncompression.level=-1", "compression.type=zstd"),
        ("message.timeout.ms=0", "delivery.timeout.ms=2147483647"),
        (
            "queue.buffering.max.ms=0.1\nqueue.buffering.max.kbytes=4194304",
            "linger.ms=0\nbuffer.memory=4294967296",
        ),
        (
            "enable.auto.commit=0\nenable.auto.offset.store=F",
            "enable.auto.commit=false\nenable.auto.offset.store=false",
        ),
        ("ssl.endpoint.identification.algorithm=none", "ssl.endpoint.identification.algorithm="),
        ("acks=all\nrequest.required.acks=ALL", "acks=all"),
        ("enable.partition.eof=false\nstatistics.interval.ms=0\nsocket.max.fails=1\nsasl.username=", ""),
    ] {
        assert_eq!(*translate(&given(text)), given(expected), "{text}");
        assert_eq!(
            check_properties(&KINDS, &given(text)).unwrap().len(),
            usize::from(text.starts_with("ssl."))
        );
    }
}

#[test]
fn clients_read_the_translated_properties() {
    let text = "message.timeout.ms=5000\nmessage.max.bytes=9000\ngroup.id=g\nfetch.wait.max.ms=7\n\
                partition.assignment.strategy=range, roundrobin,cooperative-sticky";
    let producer = ProducerConfig::from_properties(&given(text)).unwrap();
    assert_eq!((producer.delivery_timeout, producer.max_request_bytes), (Duration::from_secs(5), 9000));
    let consumer = ConsumerConfig::from_properties(&given(text)).unwrap();
    assert_eq!(consumer.assignors, [Assignor::Range, Assignor::RoundRobin, Assignor::CooperativeSticky]);
    let share = ShareConsumerConfig::from_properties(&given("group.id=g\nfetch.wait.max.ms=7")).unwrap();
    assert_eq!([consumer.fetch_max_wait, share.fetch_max_wait], [Duration::from_millis(7); 2]);
}

#[test]
fn what_is_not_followed_warns_or_is_refused() {
    for (text, expected) in [
        (
            "linger.ms=1\nqueue.buffering.max.ms=2",
            Ok("'queue.buffering.max.ms' has no effect, because 'linger.ms'"),
        ),
        ("ssl.ca.pem=a\nssl.ca.location=b", Ok("'ssl.ca.location' has no effect, because 'ssl.ca.pem'")),
        ("sasl.jaas.config=canary\nsasl.password=canary", Ok("because 'sasl.jaas.config'")),
        ("sasl.kerberos.keytab=a", Ok("with sasl.mechanism=SCRAM-SHA-512.")),
        ("fetch.wait.max.ms=1", Ok("'fetch.wait.max.ms' has no effect on this client")),
        ("enable.auto.offset.store=false", Ok("another kind of client")),
        ("batch.num.messages=1", Ok("Use batch.size.")),
        ("compression.level=3", Ok("no such level")),
        ("enable.ssl.certificate.verification=false", Ok("always verifies")),
        ("sasl.usernme=a", Ok("Did you mean 'sasl.username'?")),
        ("ssl.key.pem=-----BEGIN PRIVATE KEY-----\ncanary", Ok("A line is not a setting")),
        ("ssl.crl.location=a", Err("revoked certificate")),
        ("partitioner=mine", Err("String must be one of")),
        ("message.timeout.ms=soon", Err("Invalid value soon for configuration message.timeout.ms")),
        (
            "queue.buffering.max.kbytes=-1",
            Err("Invalid value -1 for configuration queue.buffering.max.kbytes"),
        ),
    ] {
        let found = check_properties(&[ClientKind::Producer], &given(&format!("{SCRAM}{text}")));
        let (message, part) = match (found, expected) {
            (Ok(warnings), Ok(part)) if warnings.len() == 1 => (warnings.concat(), part),
            (Err(error), Err(part)) => (error.to_string(), part),
            (found, _) => panic!("{text}: {found:?}"),
        };
        assert!(message.contains(part) && !message.contains("canary"), "{text}: {message}");
    }
}

#[test]
fn only_the_client_that_reads_a_setting_refuses_it() {
    use ClientKind::*;
    for (text, reader) in [
        ("compression.codec=1", Producer),
        ("partitioner=mine", Producer),
        ("offset.store.method=file", Consumer),
    ] {
        for kind in [Producer, Consumer, Admin] {
            let warnings = check_properties(&[kind], &given(text)).ok().map(|warnings| warnings.len());
            assert_eq!(warnings, (kind != reader).then_some(1), "{text} {kind:?}");
        }
        let options = ClientConfig::from_properties(&given(text)).unwrap();
        assert_eq!(options.security.warnings.len(), usize::from(text.starts_with("partitioner")), "{text}");
    }
}

#[test]
fn removed_names_get_a_warning_and_never_leave_a_connection_unprotected() {
    for (text, left, part) in [
        ("request.required.acks=0\nlinger.ms=1", "linger.ms=1", "Use 'acks'."),
        ("partitioner=random", "", "'partitioner' has no effect"),
        (
            "security.protocol=ssl\nssl.ca.location=a",
            "security.protocol=ssl",
            "Use 'ssl.truststore.location'.",
        ),
        ("sasl.password=canary", "sasl.password=canary", "Use 'sasl.jaas.config'."),
    ] {
        let mut properties = given(text);
        let warnings = remove_names(&mut properties).concat();
        assert!(warnings.contains(part) && !warnings.contains("canary"), "{text}: {warnings}");
        assert_eq!(properties, given(left), "{text}");
    }
    let of_producer = "request.required.acks=0\nmessage.send.max.retries=0\ntopic.partitioner=random";
    let mut properties = given(&format!("{SCRAM}{of_producer}"));
    assert_eq!(remove_producer_names(&mut properties).len(), 3);
    assert_eq!(properties, given(SCRAM));
}

#[test]
fn a_cluster_warns_of_two_lists_of_brokers() {
    let options =
        ClientConfig::from_properties(&given("bootstrap.servers=a:1\nmetadata.broker.list=b:1")).unwrap();
    assert_eq!(options.bootstrap_servers, ["a:1"]);
    assert!(options.security.warnings.concat().contains("'metadata.broker.list' has no effect"));
}

#[test]
fn errors_of_security_name_what_was_given() {
    for (text, part) in [
        ("sasl.username=a\nsasl.password=canary", "has no effect without security.protocol"),
        (
            "security.protocol=sasl_plaintext\nsasl.username=a\nsasl.password=canary",
            "needs sasl.mechanism=PLAIN",
        ),
        ("security.protocol=sasl_plaintext\nsasl.mechanisms=PLAIN\nsasl.password=canary", "Set both"),
        ("security.protocol=ssl\nssl.ca.location=/missing", "ssl.ca.location (/missing)"),
        ("security.protocol=ssl\nssl.key.location=/missing", "ssl.key.location (/missing)"),
        ("security.protocol=ssl\nssl.key.location=-----BEGIN canary", "belongs in ssl.key.pem"),
        ("security.protocol=ssl\nssl.key.pem=canary\nssl.certificate.pem=a", "ssl.key.pem must be PEM"),
        ("security.protocol=ssl\nssl.crl.location=a", "revocation"),
    ] {
        let error = Cluster::from_properties(&given(text)).unwrap_err().to_string();
        assert!(error.contains(part) && !error.contains("canary"), "{text}: {error}");
    }
}

#[test]
fn tools_of_kafka_keep_the_errors_of_java() {
    for text in ["auto.offset.reset=smallest", "enable.idempotence=1", "delivery.timeout.ms=5000"] {
        assert!(check_as_in_java(&KINDS, &given(text)).is_err(), "{text}");
        assert!(check_properties(&KINDS, &given(text)).is_ok(), "{text}");
    }
}

#[test]
fn options_of_tokens_and_kerberos_become_a_jaas_line() {
    let oauth = "sasl.mechanisms=OAUTHBEARER\nsasl.oauthbearer";
    for (text, part) in [
        (format!("{oauth}.extensions=pool=a, cluster=b"), r#""extension_pool"="a" "extension_cluster"="b";"#),
        (
            format!("{oauth}.config=principal=al scope=a,b\nenable.sasl.oauthbearer.unsecure.jwt=true"),
            r#""unsecuredLoginStringClaim_sub"="al" "unsecuredLoginListClaim_scope"=",a,b";"#,
        ),
        (
            "sasl.kerberos.principal=al\nsasl.kerberos.keytab=k".to_owned(),
            r#""useKeyTab"="true" "keyTab"="k";"#,
        ),
    ] {
        let properties = translate(&given(&format!("security.protocol=sasl_ssl\n{text}"))).into_owned();
        let line = &with_jaas_line(properties).unwrap()[JAAS];
        assert!(line.ends_with(part), "{line}");
    }
}

#[test]
fn any_password_arrives_unchanged() {
    let mut random = platform::Random::new(104);
    let letters = Vec::from_iter("a\"'\\n;= /*\r\n\té$".chars());
    for _ in 0..500 {
        let password: String = (0..8).map(|_| letters[random.below(letters.len() as u64) as usize]).collect();
        let mut properties = given("sasl.mechanism=PLAIN\nsasl.username=u");
        properties.insert("sasl.password".to_owned(), password.clone());
        assert_eq!(sasl::user_info(&with_jaas_line(properties).unwrap()).unwrap(), format!("u:{password}"));
    }
}

/// The tools translate a file before the client does.
#[test]
fn a_second_translation_changes_nothing_and_java_names_count() {
    let mut random = platform::Random::new(105);
    let mut all = Vec::from_iter(names());
    all.extend(["acks", "linger.ms", "compression.type", "retries", "delivery.timeout.ms"].repeat(5));
    let values = ["", "0", "1", "-1", "0.5", "all", "gzip", "true", "smallest", "a:1", "${env:A}"];
    for _ in 0..2000 {
        let mut properties = given("security.protocol=sasl_ssl");
        for _ in 0..12 {
            let value = values[random.below(values.len() as u64) as usize];
            properties.insert(all[random.below(all.len() as u64) as usize].to_owned(), value.to_owned());
        }
        let once = translate(&properties);
        assert_eq!(translate(&once), once, "{properties:?}");
        if let Some(retries) = get(&properties, "retries") {
            assert_eq!(once["retries"], retries);
        }
    }
}
