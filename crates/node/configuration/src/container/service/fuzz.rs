//! Seeded property tests and fuzz tests of a service's variables.

use testkit::fuzzing::{each_seed, mutate, pick};

use super::tests::{CONNECT, REGISTRY, REST, UI, outcome};

#[test]
fn a_security_setting_is_passed_on_or_refused() {
    each_seed(200, |random| {
        let services = [
            (REGISTRY, "SCHEMA_REGISTRY_"),
            (CONNECT, "CONNECT_"),
            (REST, "KAFKA_REST_"),
            (UI, "KAFKA_CLUSTERS_0_"),
        ];
        let (service, prefix) = pick(&services, random);
        let part = pick(&["", "KAFKASTORE_", "CLIENT_", "PRODUCER_", "PROPERTIES_", "REST_"], random);
        let setting =
            pick(&["SECURITY_PROTOCOL", "SASL_MECHANISM", "SSL_CLIENT_AUTH", "AUTHORIZER_CLASS"], random);
        let found = outcome(&format!("{service}|{prefix}{part}{setting}=canary"));
        assert!(
            found.starts_with("refused") || found.contains("=canary\n"),
            "{prefix}{part}{setting}: {found}"
        );
    });
}

#[test]
fn mutated_variables_cause_no_panic() {
    each_seed(200, |random| {
        let examples = [
            format!(
                "{REST}|KAFKA_REST_LISTENERS=https://[::1]:1,https://é:1/|KAFKA_REST_SSL_KEYSTORE_LOCATION=a\\n"
            ),
            format!("{REGISTRY}|SCHEMA_REGISTRY_CUB_KAFKA_TIMEOUT=65535|SCHEMA_REGISTRY_A___É__B=1"),
            format!("{UI}|JAVA_OPTS=-Dkafka.clusters[0].name='é' --server.port=1 -D="),
            format!("{UI}|KAFKA_CLUSTERS_0_NAME=a,b|KAFKA_CLUSTERS_0_SCHEMAREGISTRY=a,,b"),
        ];
        outcome(&String::from_utf8_lossy(&mutate(pick(&examples, random).as_bytes(), random)));
    });
}
