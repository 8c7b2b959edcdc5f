//! Tests of TLS, logins and refusals. Each refusal must reach the caller as an error that is not retriable: a client
//! that retried would end with a timeout instead.

use std::time::Duration;

use protocol::messages::{FetchRequest, MetadataRequest, fetch_request};
use protocol::{ApiKey, ErrorCode};
use tls::{Authority, ServerTls, Validity};
use types::TopicPartition;

use crate::test_broker::TestBroker;
use crate::*;

const POLL_TIMEOUT: Duration = Duration::from_secs(60);

/// A broker whose listener has this protocol, and the properties of a client that suits it.
fn secured(protocol: &str) -> (TestBroker, Properties) {
    secured_with(protocol, "127.0.0.1", "none")
}

fn secured_with(protocol: &str, host: &str, client_auth: &str) -> (TestBroker, Properties) {
    let (broker, authority) = (TestBroker::start(), Authority::new("authority").unwrap());
    let mut server = authority.issue("broker", &[host], Validity::days(99)).unwrap().properties();
    server.extend(authority.properties());
    server.insert("ssl.client.auth".to_owned(), client_auth.to_owned());
    broker.state().guard.tls = protocol.ends_with("SSL").then(|| ServerTls::load(&server).unwrap().config);
    broker.state().guard.password = protocol.starts_with("SASL").then_some("secret");
    let text = format!(
        "bootstrap.servers=127.0.0.1:{}\nsecurity.protocol={protocol}\nsasl.mechanism=PLAIN\n{}",
        broker.state().port,
        jaas("plain.PlainLoginModule", "secret")
    );
    (broker, changed(&authority.properties(), &text))
}

fn jaas(module: &str, password: &str) -> String {
    format!(
        "sasl.jaas.config=org.apache.kafka.common.security.{module} required username=\"u\" password=\"{password}\";"
    )
}

fn changed(properties: &Properties, text: &str) -> Properties {
    properties.clone().into_iter().chain(parse_properties(text.as_bytes()).unwrap()).collect()
}

fn cluster(properties: &Properties) -> Cluster {
    Cluster::from_properties(properties).unwrap()
}

async fn send(producer: &Producer, value: &str) -> Result<RecordMetadata, Error> {
    let record =
        ProducerRecord { topic: "t".into(), value: Some(value.to_owned().into()), ..Default::default() };
    producer.send(record).await?.wait().await
}

/// A consumer of the topic, in a group or with a fixed position.
fn consumer(cluster: Cluster, in_group: bool) -> Consumer {
    let config = ConsumerConfig {
        group_id: in_group.then(|| "g".to_owned()),
        offset_reset: OffsetReset::Earliest,
        heartbeat_interval: Duration::from_millis(10),
        fetch_max_wait: Duration::from_millis(10),
        ..Default::default()
    };
    let mut consumer = Consumer::new(cluster, config);
    let partition = TopicPartition { topic: "t".into(), partition: 0 };
    if in_group {
        consumer.subscribe(vec!["t".to_owned()]).unwrap();
    } else {
        consumer.assign([partition.clone()]);
        consumer.seek(&partition, 0);
    }
    consumer
}

/// The errors of a new producer, of both kinds of consumer, and of an admin client.
async fn errors(properties: &Properties) -> [Error; 4] {
    [
        send(&Producer::new(cluster(properties), ProducerConfig::default()), "a").await.unwrap_err(),
        consumer(cluster(properties), true).poll(POLL_TIMEOUT).await.unwrap_err(),
        consumer(cluster(properties), false).poll(POLL_TIMEOUT).await.unwrap_err(),
        Admin::new(cluster(properties)).brokers().await.unwrap_err(),
    ]
}

async fn assert_refused(properties: &Properties, part: &str) {
    for error in errors(properties).await {
        assert!(!error.is_retriable() && error.to_string().contains(part), "{part}: {error:?}");
    }
}

#[tokio::test]
async fn records_pass_through_each_protocol() {
    // The value is larger than the buffers of a TLS connection.
    let value = "v".repeat(300_000);
    for protocol in ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"] {
        let (_broker, properties) = secured(protocol);
        send(&Producer::new(cluster(&properties), ProducerConfig::default()), &value).await.unwrap();
        let records = consumer(cluster(&properties), true).poll(POLL_TIMEOUT).await.unwrap();
        assert_eq!(records[0].value.as_deref(), Some(value.as_bytes()), "{protocol}");
    }
}

#[tokio::test]
async fn wrong_protocol_names_the_setting() {
    for (listener, client, part) in [
        ("SSL", "PLAINTEXT", "uses TLS. Set security.protocol=SSL"),
        ("SASL_SSL", "SASL_PLAINTEXT", "uses TLS. Set security.protocol=SASL_SSL"),
        ("PLAINTEXT", "SSL", "does not use TLS"),
        ("SASL_PLAINTEXT", "SASL_SSL", "or set security.protocol=SASL_PLAINTEXT"),
        ("SASL_PLAINTEXT", "PLAINTEXT", "requires authentication. Set security.protocol=SASL_PLAINTEXT"),
        ("SASL_SSL", "SSL", "sasl.mechanism to one of: PLAIN"),
        ("SSL", "SASL_SSL", "does not accept SASL authentication"),
    ] {
        let (_broker, properties) = secured(listener);
        assert_refused(&changed(&properties, &format!("security.protocol={client}")), part).await;
    }
}

#[tokio::test]
async fn closed_connection_of_a_listener_without_logins_is_retriable() {
    let (broker, properties) = secured("PLAINTEXT");
    let connection = cluster(&properties).any().await.unwrap();
    broker.state().disconnects = true;
    assert!(connection.call(&MetadataRequest::default()).await.unwrap_err().is_retriable());
}

#[tokio::test]
async fn refused_certificate_says_what_to_check() {
    let (_broker, mut properties) = secured("SSL");
    properties.extend(Authority::new("stranger").unwrap().properties());
    assert_refused(&properties, "ssl.truststore.location").await;
    let (_broker, properties) = secured_with("SSL", "elsewhere.example", "none");
    assert_refused(&properties, "not for 127.0.0.1").await;
    cluster(&changed(&properties, "ssl.endpoint.identification.algorithm=")).any().await.unwrap();
    let (_broker, properties) = secured_with("SSL", "127.0.0.1", "required");
    assert_refused(&properties, "ssl.keystore.location").await;
    let error = cluster(&properties).any().await.unwrap_err();
    assert!(matches!(error, Error::Tls(_)) && io_source(&error).is_some(), "{error:?}");
}

fn io_source(error: &Error) -> Option<&std::io::Error> {
    std::error::Error::source(error)?.downcast_ref()
}

#[tokio::test]
async fn refused_connection_keeps_its_source() {
    // The socket is bound but does not listen.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let bootstrap_servers = vec![closed.local_addr().unwrap().to_string()];
    let cluster = Cluster::new(ClientConfig { bootstrap_servers, ..Default::default() });
    let error = cluster.any().await.unwrap_err();
    assert_eq!(io_source(&error).map(std::io::Error::kind), Some(std::io::ErrorKind::ConnectionRefused));
}

#[tokio::test]
async fn refused_login_is_not_retried() {
    let (broker, properties) = secured("SASL_SSL");
    let wrong = changed(&properties, &jaas("plain.PlainLoginModule", "guess"));
    let error = send(&Producer::new(cluster(&wrong), ProducerConfig::default()), "a").await.unwrap_err();
    assert_eq!(error.code(), Some(ErrorCode::SaslAuthenticationFailed));
    assert_eq!(broker.state().requests[&ApiKey::SaslAuthenticate], 1);
    assert!(!format!("{error:?} {:?}", cluster(&wrong)).contains("guess"));
    assert_refused(&wrong, "check the username and the password").await;
    let scram = format!("sasl.mechanism=SCRAM-SHA-256\n{}", jaas("scram.ScramLoginModule", "secret"));
    assert_refused(&changed(&properties, &scram), "Set sasl.mechanism to one of: PLAIN").await;
}

#[tokio::test]
async fn connection_logs_in_again_behind_requests_in_flight() {
    for (session_lifetime_ms, logs_in_again) in [(1, true), (3_600_000, false), (0, false)] {
        let (broker, properties) = secured("SASL_SSL");
        broker.state().guard.session_lifetime_ms = session_lifetime_ms;
        let connection = cluster(&properties).any().await.unwrap();
        let count = |api_key| broker.state().requests.get(&api_key).copied().unwrap_or(0);
        let partitions = vec![fetch_request::FetchPartition::default()];
        let topics = vec![fetch_request::FetchTopic { partitions, ..Default::default() }];
        let fetch = FetchRequest { max_wait_ms: 60_000, topics, ..Default::default() };
        let held = connection.start(&fetch, 12).unwrap();
        broker.until(|state| state.requests.contains_key(&ApiKey::Fetch)).await;
        // Let the shortest session expire.
        tokio::time::sleep(Duration::from_millis(2)).await;
        let later = [(); 3].map(|()| connection.start(&MetadataRequest::default(), 9).unwrap());
        let logins_before = count(ApiKey::SaslAuthenticate);
        broker.state().add_empty_batch();
        assert_eq!(held.await.unwrap().responses.len(), 1);
        for response in later {
            assert_eq!(response.await.unwrap().brokers.len(), 1);
        }
        assert_eq!(count(ApiKey::SaslAuthenticate) > logins_before, logs_in_again, "{session_lifetime_ms}");
        assert_eq!(count(ApiKey::ApiVersions), 1);
    }
}

#[tokio::test]
async fn changed_password_reaches_running_clients() {
    let (broker, properties) = secured("SASL_PLAINTEXT");
    broker.state().guard.session_lifetime_ms = 1;
    let producer = Producer::new(cluster(&properties), ProducerConfig::default());
    let mut consumer = consumer(cluster(&properties), false);
    send(&producer, "a").await.unwrap();
    consumer.poll(POLL_TIMEOUT).await.unwrap();
    broker.state().guard.password = Some("new");
    // Let the sessions expire.
    tokio::time::sleep(Duration::from_millis(2)).await;
    let code = Some(ErrorCode::SaslAuthenticationFailed);
    assert_eq!(consumer.poll(POLL_TIMEOUT).await.unwrap_err().code(), code);
    // The first record meets the repeated login, and the second one a new connection.
    for value in ["b", "c"] {
        assert_eq!(send(&producer, value).await.unwrap_err().code(), code);
    }
}

#[tokio::test]
async fn authorization_errors_name_the_topic_or_the_group() {
    let (broker, properties) = secured("PLAINTEXT");
    let producer = Producer::new(cluster(&properties), ProducerConfig::default());
    let mut member = consumer(cluster(&properties), true);
    send(&producer, "a").await.unwrap();
    member.poll(POLL_TIMEOUT).await.unwrap();

    broker.state().guard.refuses_group = true;
    for consumer in [&mut member, &mut consumer(cluster(&properties), true)] {
        assert_eq!(
            consumer.poll(POLL_TIMEOUT).await.unwrap_err().to_string(),
            "Not authorized to access group: g"
        );
    }

    broker.state().guard.refuses_topic = true;
    for error in [
        send(&producer, "b").await.unwrap_err(),
        send(&Producer::new(cluster(&properties), ProducerConfig::default()), "c").await.unwrap_err(),
        consumer(cluster(&properties), true).poll(POLL_TIMEOUT).await.unwrap_err(),
        consumer(cluster(&properties), false).poll(POLL_TIMEOUT).await.unwrap_err(),
    ] {
        assert_eq!(error.to_string(), "Not authorized to access topics: [t]");
    }
}

#[tokio::test]
async fn client_config_holds_security() {
    let (_broker, properties) = secured("SASL_SSL");
    let copy = Cluster::new(cluster(&properties).config().clone());
    send(&Producer::new(copy, ProducerConfig::default()), "a").await.unwrap();
}

#[tokio::test]
async fn librdkafka_names_give_tls_with_a_client_certificate_and_a_login() {
    let (broker, authority) = (TestBroker::start(), Authority::new("authority").unwrap());
    let mut server = authority.issue("broker", &["127.0.0.1"], Validity::days(99)).unwrap().properties();
    server.extend(changed(&authority.properties(), "ssl.client.auth=required"));
    broker.state().guard.tls = Some(ServerTls::load(&server).unwrap().config);
    broker.state().guard.password = Some("secret");
    let own = authority.issue("client", &[], Validity::days(99)).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str| {
        std::fs::write(directory.path().join(name), text).unwrap();
        directory.path().join(name).display().to_string()
    };
    let common = format!(
        "metadata.broker.list=127.0.0.1:{}\nsecurity.protocol=sasl_ssl\nsasl.mechanisms=PLAIN\nsasl.username=u\nsasl.password=secret",
        broker.state().port
    );
    let trusted = authority.certificate_pem();
    for (suffix, values) in [
        (
            "location",
            [file("0123abcd.0", trusted), file("own.pem", &own.chain_pem), file("own.key", &own.key_pem)],
        ),
        (
            "location",
            [
                directory.path().display().to_string(),
                file("own.pem", &own.chain_pem),
                file("own.key", &own.key_pem),
            ],
        ),
        ("pem", [trusted.to_owned(), own.chain_pem.clone(), own.key_pem.clone()]),
    ] {
        let names = ["ca", "certificate", "key"].map(|name| format!("ssl.{name}.{suffix}"));
        let properties = changed(&names.into_iter().zip(values).collect(), &common);
        assert!(ClientConfig::from_properties(&properties).unwrap().security.warnings.is_empty());
        assert!(check_properties(&[ClientKind::Producer], &properties).unwrap().is_empty());
        send(&Producer::from_properties(cluster(&properties), &properties).unwrap(), "a").await.unwrap();
    }
}
