//! Seeded property tests and fuzz tests of a container's variables.

use metadata::configs::Properties;
use testkit::fuzzing::{each_seed, mutate, pick};

use super::tests::{BITNAMI, PLAIN, configure};

#[test]
fn any_password_stays_text() {
    each_seed(20, |random| {
        let pieces = ["\"", "\\", "\n", ";", ",", " user_x=y", "'", "${a}", "é", "//", "]", "\\n"];
        let middle: String = (0..5).map(|_| *pick(&pieces, random)).collect();
        let variables =
            format!("{BITNAMI}SASL_PLAINTEXT|INTER_BROKER_USER=a@b|INTER_BROKER_PASSWORD=<{middle}>");
        let line = configure(&[], &variables).unwrap().given.values().remove(PLAIN).unwrap();
        let login = Properties::from([("sasl.jaas.config".to_owned(), line)]);
        assert_eq!(sasl::user_info(&login).unwrap(), format!("a@b:<{middle}>"));
    });
}

#[test]
fn an_added_controller_is_as_secure_as_the_brokers_whatever_the_listeners_are_called() {
    each_seed(40, |random| {
        let inside = pick(&["CONTROLLER", "inside", "PLAINTEXT", "SASL_SSL"], random);
        let outside = pick(&["KRAFT_CONTROLLER", "Outside", "SSL"], random);
        let protocol = pick(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"], random);
        let (brokers, port) = pick(&[("single", 9181), ("single", 9093), ("1@a,2@b", 9093)], random);
        let variables = format!(
            "BARNABAS_REPLACE_ZOOKEEPER={brokers}|BROKER_ID=2|INTER_BROKER_LISTENER_NAME={inside}|\
             ADVERTISED_LISTENERS={outside}://h:{port},{inside}://b:9092|\
             LISTENER_SECURITY_PROTOCOL_MAP={outside}:PLAINTEXT, {inside}:{protocol}|\
             LISTENER_NAME_{}_SSL_CLIENT_AUTH=required",
            inside.replace('_', "__")
        );
        let config = configure(&[], &variables).unwrap().given.check().unwrap();
        let controller = &config.listeners[2];
        assert_eq!(controller.protocol.name(), *protocol);
        assert!(
            config.is_given(&format!("listener.name.{}.ssl.client.auth", controller.name.to_lowercase()))
        );
        assert_eq!(config.advertised_listeners.len(), 2);
    });
}

#[test]
fn mutated_values_cause_no_panic() {
    each_seed(50, |random| {
        let bitnami = format!("{BITNAMI}SASL_PLAINTEXT|CLIENT_USERS=a,b|CLIENT_PASSWORDS=c;d");
        let zookeeper =
            "BARNABAS_REPLACE_ZOOKEEPER=1@a,2@b:7|ADVERTISED_LISTENERS=PLAINTEXT://[::1]:1|PORT=1";
        let bytes = mutate(pick(&[bitnami.as_str(), zookeeper], random).as_bytes(), random);
        // With an id, no host name is looked up.
        let variables = format!("{}|NODE_ID=1", String::from_utf8_lossy(&bytes));
        if let Ok(container) = configure(&[], &variables.replace("0@k", "1@k")) {
            container.given.warnings();
        }
    });
}
