//! TLS, and the logins of an application's clients.

use barnabas_streams::{RunError, Streams};
use testkit::TestNode;
use tls::{Authority, Validity};

use super::setup::*;

#[test]
fn two_threads_count_over_tls_with_a_client_certificate() {
    let authority = Authority::new("authority").unwrap();
    let mut stores = authority.issue("node", &["127.0.0.1"], Validity::days(1)).unwrap().properties();
    stores.extend(authority.properties());
    let mut settings = Vec::from_iter(stores.iter().map(|(key, value)| (key.as_str(), value.as_str())));
    settings.extend(QUICK_GROUPS);
    settings.extend([
        ("listener.security.protocol.map", "PLAINTEXT:SSL,CONTROLLER:PLAINTEXT"),
        ("inter.broker.listener.name", "PLAINTEXT"),
        ("ssl.client.auth", "required"),
    ]);
    let mut setup = Setup::on(TestNode::start_with(&settings));
    let config = setup.config("only", "streams", EXACTLY_ONCE).set("num.stream.threads", 2);
    // The second run restores the counts.
    for _ in 0..2 {
        Streams::clean_up(&config).unwrap();
        let streams = start(&word_count(), &config);
        setup.write_words();
        setup.check_counts();
        streams.close().unwrap();
    }

    let stranger = Authority::new("stranger").unwrap();
    let distrustful = config.set("ssl.truststore.certificates", stranger.certificate_pem());
    let outcome = Streams::start(&word_count(), &distrustful).unwrap().wait();
    assert!(matches!(&outcome, Err(RunError::Cluster(client::Error::Tls(_)))), "{outcome:?}");
}

#[test]
fn internal_topics_are_created_with_the_login_of_the_admin_client() {
    let setup = Setup::on(TestNode::secured(QUICK_GROUPS));
    let login = r#"org.apache.kafka.common.security.plain.PlainLoginModule required username="bob" password="bob-secret";"#;
    let config = setup.config("only", "classic", "at_least_once").set("admin.sasl.jaas.config", login);
    let error = Streams::start(&word_count(), &config).unwrap().wait().unwrap_err();
    assert!(error.to_string().contains("authorization failed"), "{error}");
}
