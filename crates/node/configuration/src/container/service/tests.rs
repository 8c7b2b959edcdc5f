//! Tests of what a container becomes. `packaging/tests/compose/stack.yaml` runs such containers.

use super::*;

pub(super) const REGISTRY: &str = "SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS=k:1";
pub(super) const CONNECT: &str = "CONNECT_BOOTSTRAP_SERVERS=k:1";
pub(super) const REST: &str = "KAFKA_REST_BOOTSTRAP_SERVERS=k:1";
pub(super) const UI: &str = "KAFKA_CLUSTERS_0_BOOTSTRAPSERVERS=k:1";
const DEBEZIUM: &str = "BOOTSTRAP_SERVERS=k:1|CONFIG_STORAGE_TOPIC=c";
const KAFDROP: &str = "KAFKA_BROKERCONNECT=k:1";
const CONTROL_CENTER: &str = "CONTROL_CENTER_BOOTSTRAP_SERVERS=k:1";

/// Describes the outcome in lines. Bars separate the variables.
pub(super) fn outcome_in(root: &Path, variables: &str) -> String {
    let pairs = variables.split('|').filter_map(|pair| pair.split_once('='));
    match Role::read(root, &pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()) {
        Err(error) => format!("refused {error}"),
        Ok(Role::Node { warning }) => format!("node {}", warning.unwrap_or_default()),
        Ok(Role::Service(service)) => {
            let mut lines =
                vec![format!("{:?}", service.program), format!("hosts {}", service.hosts.join(" "))];
            lines.extend(service.properties.iter().map(|(key, value)| format!("{key}={value}")));
            lines.extend(service.warnings.iter().map(|warning| format!("warning {warning}")));
            lines.join("\n") + "\n"
        }
    }
}

pub(super) fn outcome(variables: &str) -> String {
    outcome_in(Path::new("/nonexistent"), variables)
}

#[test]
fn only_the_variable_with_the_brokers_selects_a_service() {
    for (variables, expected) in [
        (REGISTRY, "SchemaRegistry\n"),
        (CONNECT, "Connect\n"),
        (DEBEZIUM, "Connect\n"),
        (REST, "RestProxy\n"),
        ("kafka.clusters.0.bootstrapServers=k:1", "Console\n"),
        (&format!("{REGISTRY}|KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1"), "SchemaRegistry\n"),
        (
            "SCHEMA_REGISTRY_PORT=tcp://a:1|CONNECT_SERVICE_HOST=a|AKHQ_PORT_80_TCP_PORT=80|AKHQ_PORT=tcp://a:1",
            "node ",
        ),
        ("SCHEMA_REGISTRY_URL=http://a|BOOTSTRAP_SERVERS=k:1|CONNECT_BOOTSTRAP_SERVERS= ", "node "),
        (&format!("{CONNECT}|KAFKA_NODE_ID=1"), "node CONNECT_BOOTSTRAP_SERVERS: no effect"),
        (&format!("{REST}|KAFKA_CFG_NUM_PARTITIONS=1"), "node KAFKA_REST_BOOTSTRAP_SERVERS: no effect"),
        ("KAFKA_BROKERS=k:1|KAFKA_LISTENERS=A://:1", "node "),
        ("KAFKA_BROKERS=k:1|KAFKA_NUM_PARTITIONS=3", "node KAFKA_BROKERS: no effect"),
        ("APICURIO_URL=a|BARNABAS_SHARDS=1", "node APICURIO_URL: no effect"),
        ("KAFKA_BROKERS=k:1|KAFKA_SSL_TRUSTSTORE_LOCATION=a|NUM_PARTITIONS=3", "refused"),
        (&format!("{CONNECT}|{REST}"), "refused"),
    ] {
        assert!(outcome(variables).starts_with(expected), "{variables}: {}", outcome(variables));
    }
}

#[test]
fn a_container_with_the_files_of_a_broker_stays_one() {
    for (file, text) in [
        ("var/lib/kafka/data/meta.properties", ""),
        ("b/meta.properties", ""),
        ("mnt/shared/config/server.properties", ""),
        ("bitnami/kafka/config/server.properties", ""),
        ("proc/self/mountinfo", "2 1 8:1 /a /opt/kafka/config/server.properties rw - ext4 /dev/a rw"),
    ] {
        let root = tempfile::tempdir().unwrap();
        let variables = format!("{REGISTRY}|KAFKA_LOG_DIRS=/a, /b");
        let path = root.path().join(file);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        assert!(outcome_in(root.path(), &variables).starts_with("SchemaRegistry"));
        std::fs::write(path, text).unwrap();
        assert!(outcome_in(root.path(), &variables).starts_with("node SCHEMA_REGISTRY_"), "{file}");
    }
}

#[test]
fn the_mounted_file_of_a_service_stops_the_start() {
    for (variables, file) in [
        ("", "app/application.yml"),
        (UI, "config/application.yml"),
        (DEBEZIUM, "kafka/config/connect-distributed.properties"),
    ] {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(root.path().join(file)).unwrap();
        assert!(outcome_in(root.path(), variables).starts_with(&format!("refused /{file}")), "{file}");
    }
}

#[test]
fn a_worker_with_the_variables_of_both_images_gets_no_other_topics() {
    let both = format!("{DEBEZIUM}|{CONNECT}|CONNECT_CONFIG_STORAGE_TOPIC=other");
    assert!(outcome(&both).contains("\nconfig.storage.topic=c\n"));
    let for_either = format!("{both}|CONNECT_REST_ADVERTISED_HOST_NAME=a");
    assert!(outcome(&for_either).starts_with("refused environment variable CONFIG_STORAGE_TOPIC"));
    assert!(outcome(&for_either.replace("=other", "=c")).starts_with("Connect"));
}

#[test]
fn other_services_stop_with_the_line_to_use() {
    for (variables, advice) in [
        ("SCHEMA_REGISTRY_KAFKASTORE_CONNECTION_URL=z:1", "`SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS: "),
        ("SCHEMA_REGISTRY_KAFKA_BROKERS=k:1", "`SCHEMA_REGISTRY_KAFKASTORE_BOOTSTRAP_SERVERS: "),
        ("KARAPACE_BOOTSTRAP_URI=k:1|KARAPACE_KARAPACE_REST=false", "`SCHEMA_REGISTRY_KAFKASTORE_"),
        ("KARAPACE_BOOTSTRAP_URI=k:1|KARAPACE_KARAPACE_REST=true", "`KAFKA_REST_BOOTSTRAP_SERVERS: "),
        ("CONFIG_STORAGE_TOPIC=c", "`BOOTSTRAP_SERVERS: "),
        ("AKHQ_CONFIGURATION=akhq:", "`KAFKA_CLUSTERS_0_BOOTSTRAPSERVERS: "),
        ("KAFKA_BROKERS=k:1", "`KAFKA_CLUSTERS_0_BOOTSTRAPSERVERS: "),
        ("ZOOKEEPER_CLIENT_PORT=2181", "remove that service"),
    ] {
        let found = outcome(variables);
        assert!(found.starts_with("refused") && found.contains(advice), "{variables}: {found}");
    }
}

#[test]
fn variables_become_settings() {
    for (service, variables, line) in [
        (REGISTRY, "", "listeners=http://0.0.0.0:8081"),
        (REGISTRY, "SCHEMA_REGISTRY_PORT=tcp://10.0.0.1:1", "listeners=http://0.0.0.0:8081"),
        (REGISTRY, "SCHEMA_REGISTRY_CUB_KAFKA_TIMEOUT=300", "kafkastore.init.timeout.ms=360000"),
        (
            REGISTRY,
            "SCHEMA_REGISTRY_KAFKASTORE_SASL_JAAS_CONFIG=a \\\n b;",
            "kafkastore.sasl.jaas.config=a b;",
        ),
        (REGISTRY, "SCHEMA_REGISTRY_HOST_NAME=a.b|BARNABAS_HTTP_HOSTS=c.d, e.f", "hosts c.d e.f 0.0.0.0 a.b"),
        (CONNECT, "CONNECT_REST_PORT=1", "listeners=http://:1"),
        (CONNECT, "CONNECT_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM=", "ssl.endpoint.identification.algorithm="),
        (CONNECT, "CONNECT_PRODUCER_INTERCEPTOR_CLASSES=a.Encrypt", "producer.interceptor.classes=a.Encrypt"),
        (DEBEZIUM, "", "offset.storage.replication.factor=1"),
        (DEBEZIUM, "CONNECT_GROUP_ID=a", "group.id=1"),
        (DEBEZIUM, "CONNECT_KEY_CONVERTER_SCHEMAS_ENABLE=false", "key.converter.schemas.enable=false"),
        (REST, "", "listener=0.0.0.0:8082"),
        (REST, "KAFKA_REST_LISTENERS=http://rest:1/", "listener=rest:1"),
        (REST, "KAFKA_REST_SCHEMA_REGISTRY_URL=r:1", "kafka.schema.registry.url=http://r:1"),
        (REST, "KAFKA_REST_CLIENT_SECURITY_PROTOCOL=SSL", "kafka.security.protocol=SSL"),
        (
            REST,
            "KAFKA_REST_LISTENERS=https://:1|KAFKA_REST_SSL_KEYSTORE_LOCATION=a|KAFKA_REST_SSL_CLIENT_AUTH=true",
            "ssl.client.auth=true",
        ),
        (UI, "KAFKA_CLUSTERS_0_NAME=a|KAFKA_CLUSTERS_1_BOOTSTRAPSERVERS=l:1", "clusters=a,cluster-1"),
        (UI, "KAFKA_CLUSTERS_0_READONLY=true", "read.only=true"),
        (UI, "JAVA_OPTS=-Xmx1g -Dkafka.clusters[0].read-only=true", "read.only=true"),
        (UI, "BARNABAS_CONSOLE_READ_ONLY=true", "read.only=true"),
        (UI, r"KAFKA_CLUSTERS_0_PROPERTIES_SSL_KEY_PASSWORD=a\t", r"cluster-0.ssl.key.password=a\t"),
        (KAFDROP, "SERVER_PORT=1|CMD_ARGS=--server.port=2", "listener=0.0.0.0:2"),
        (KAFDROP, "", "listener=0.0.0.0:9000"),
        (CONTROL_CENTER, "CONTROL_CENTER_SCHEMA_REGISTRY_URLS=r:1", "kafka.schema.registry.url=http://r:1"),
        (
            CONTROL_CENTER,
            "CONTROL_CENTER_CONNECT_CONNECT-DEFAULT_CLUSTER=c:1",
            "kafka.connect.url=http://c:1",
        ),
    ] {
        let found = outcome(&format!("{service}|{variables}"));
        assert!(found.lines().any(|it| it == line), "{variables}: {found}");
    }
}

#[test]
fn variables_for_java_change_nothing_and_raise_no_warning() {
    for (service, variables) in [
        (REGISTRY, "SCHEMA_REGISTRY_DEBUG=true|SCHEMA_REGISTRY_JMX_PORT=1|SCHEMA_REGISTRY_HEAP_OPTS=-Xmx1g"),
        (REGISTRY, "SCHEMA_REGISTRY_SERVICE_HOST=a|SCHEMA_REGISTRY_PORT_8081_TCP_ADDR=a|KAFKA_HEAP_OPTS=a"),
        (CONNECT, "CONNECT_PLUGIN_PATH=/a|CONNECT_LOG4J_LOGGERS=a|CONNECT_INTERNAL_KEY_CONVERTER=a"),
        (CONNECT, "CONNECT_CONSUMER_INTERCEPTOR_CLASSES=io.confluent.monitoring.clients.interceptor.A"),
        (CONNECT, "CONNECT_PRODUCER_CONFLUENT_MONITORING_INTERCEPTOR_SASL_MECHANISM=PLAIN"),
        (REST, "KAFKA_REST_ZOOKEEPER_CONNECT=z:1|KAFKA_REST_AUTHENTICATION_METHOD=NONE"),
        (UI, "KAFKA_CLUSTERS_0_METRICS_PORT=1|AUTH_TYPE=DISABLED|DYNAMIC_CONFIG_ENABLED=true"),
        (KAFDROP, "JVM_OPTS=-Xmx1g|SERVER_SERVLET_CONTEXTPATH=/"),
    ] {
        assert_eq!(outcome(&format!("{service}|{variables}")), outcome(service), "{variables}");
    }
}

#[test]
fn unsupported_security_settings_stop_the_start() {
    for (service, variables) in [
        (REGISTRY, "SCHEMA_REGISTRY_AUTHENTICATION_METHOD=BASIC|SCHEMA_REGISTRY_AUTHENTICATION_ROLES=admin"),
        (REGISTRY, "SCHEMA_REGISTRY_RESOURCE_EXTENSION_CLASS=io.confluent.kafka.schemaregistry.security.A"),
        (REGISTRY, "SCHEMA_REGISTRY_KAFKASTORE_SECURITY_PROTOCL=SSL"),
        (REGISTRY, "SCHEMA_REGISTRY_SSL_CLIENT_AUTHENTICATION=REQUIRED"),
        (CONNECT, "CONNECT_REST_SERVLET_INITIALIZOR_CLASSES=a"),
        (DEBEZIUM, "CONNECT_CONFLUENT_METADATA_BOOTSTRAP_SERVER_URLS=http://a"),
        (REST, "KAFKA_REST_AUTHENTICATION_METHOD=BASIC"),
        (REST, "KAFKA_REST_API_V3_ENABLE=false"),
        (REST, "KAFKA_REST_SSL_CLIENT_AUTH=true"),
        (REST, "KAFKA_REST_LISTENERS=https://:1"),
        (REST, "KAFKA_REST_LISTENERS=http://:1,https://:2"),
        (REST, "KAFKA_REST_PRODUCER_SASL_JAAS_CONFIG=a|KAFKA_REST_CONSUMER_SASL_JAAS_CONFIG=b"),
        (REGISTRY, "KARAPACE_REGISTRY_AUTHFILE=/users.json"),
        (UI, "AKHQ_CONFIGURATION=akhq:"),
        (UI, "AUTH_TYPE=LOGIN_FORM"),
        (UI, "SPRING_CONFIG_ADDITIONAL-LOCATION=/roles.yml"),
        (UI, "KAFKA_CLUSTERS_0_MASKING_0_TYPE=REMOVE"),
        (KAFDROP, "CMD_ARGS=--topic.deleteEnabled=false"),
        (KAFDROP, "KAFKA_PROPERTIES=YQ=="),
        (KAFDROP, "JVM_OPTS=-Xmx1g -Dtopic.deleteEnabled=false"),
        (KAFDROP, "CMD_ARGS=--server.ssl.key-store=/a"),
        (UI, "JAVA_OPTS='-Dauth.type=LOGIN_FORM'"),
        (UI, r#"SPRING_APPLICATION_JSON={"auth":{"type":"LOGIN_FORM"}}"#),
        (UI, "BARNABAS_CONSOLE_SECURITY=SASL_SSL"),
        (CONTROL_CENTER, "CONTROL_CENTER_BROKER_CONFIG_EDIT_ENABLE=false"),
        (CONTROL_CENTER, "CONTROL_CENTER_TOPIC_INSPECTION_ENABLE=false"),
        (CONTROL_CENTER, "CONTROL_CENTER_REST_AUTHENTICATION_METHOD=BASIC"),
    ] {
        let found = outcome(&format!("{service}|{variables}"));
        assert!(found.starts_with("refused"), "{variables}: {found}");
    }
}

#[test]
fn the_login_comes_from_the_jaas_file_of_the_service() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "KafkaClient { a.PlainLoginModule required username=ann; };").unwrap();
    let option = format!("-Djava.security.auth.login.config={}", file.path().display());
    for variables in [
        format!(
            "{REGISTRY}|SCHEMA_REGISTRY_KAFKASTORE_SECURITY_PROTOCOL=SASL_SSL|SCHEMA_REGISTRY_OPTS={option}"
        ),
        format!("{REST}|KAFKA_REST_CLIENT_SECURITY_PROTOCOL=SASL_SSL|KAFKAREST_OPTS={option}"),
    ] {
        let found = outcome(&variables);
        assert!(
            found.lines().any(|line| line.contains(".sasl.jaas.config=") && line.contains("ann")),
            "{found}"
        );
    }
}

#[test]
fn only_the_file_of_a_worker_starts_no_broker() {
    let root = tempfile::tempdir().unwrap();
    std::fs::create_dir_all(root.path().join("proc/self")).unwrap();
    let table = "2 1 8:1 /a /c/connect.properties rw - ext4 /dev/a rw";
    std::fs::write(root.path().join("proc/self/mountinfo"), table).unwrap();
    assert!(
        outcome_in(root.path(), "").contains("`command: barnabas connect-distributed /c/connect.properties`")
    );
    assert_eq!(outcome_in(root.path(), "KAFKA_NUM_PARTITIONS=3"), "node ");
}

#[test]
fn messages_name_the_variables() {
    for (variables, message, expected) in [
        (
            format!(
                "{REGISTRY}|SCHEMA_REGISTRY_KAFKASTORE_SSL_KEY_PASSWORD=a|SCHEMA_REGISTRY_SSL_KEY_PASSWORD=a"
            ),
            "kafkastore.*: 'ssl.key.password' needs security.protocol. See a.b",
            "'SCHEMA_REGISTRY_KAFKASTORE_SSL_KEY_PASSWORD' needs SCHEMA_REGISTRY_KAFKASTORE_SECURITY_PROTOCOL. See a.b",
        ),
        (
            format!("{REGISTRY}|SCHEMA_REGISTRY_A_B=1"),
            "a.b has no effect",
            "SCHEMA_REGISTRY_A_B has no effect",
        ),
        (
            format!("{REST}|KAFKA_REST_CLIENT_SASL_MECHANISM=PLAIN"),
            "cluster kafka: sasl.mechanism needs security.protocol=SASL_SSL",
            "KAFKA_REST_CLIENT_SASL_MECHANISM needs KAFKA_REST_CLIENT_SECURITY_PROTOCOL=SASL_SSL",
        ),
        (format!("{CONNECT}|CONNECT_GROUP_ID=a"), "group.id is wrong", "CONNECT_GROUP_ID is wrong"),
    ] {
        let pairs = variables.split('|').filter_map(|pair| pair.split_once('='));
        let variables = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let Ok(Role::Service(service)) = Role::read(Path::new("/nonexistent"), &variables) else { panic!() };
        assert_eq!(service.name_variables(message), expected);
    }
}
