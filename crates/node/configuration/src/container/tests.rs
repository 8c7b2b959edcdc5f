//! Tests of the configurations that containers get. `packaging/tests/docker.sh` runs such containers.

use super::*;

pub(super) const BITNAMI: &str = "CFG_NODE_ID=0|CFG_PROCESS_ROLES=controller,broker|CFG_CONTROLLER_QUORUM_VOTERS=0@k:9093|\
    CFG_CONTROLLER_LISTENER_NAMES=CONTROLLER|CFG_LISTENERS=CLIENT://:9092,CONTROLLER://:9093|\
    CFG_INTER_BROKER_LISTENER_NAME=CLIENT|CFG_LISTENER_SECURITY_PROTOCOL_MAP=CONTROLLER:PLAINTEXT,CLIENT:";
const APACHE: &str =
    "NODE_ID=2|PROCESS_ROLES=broker|CONTROLLER_QUORUM_VOTERS=1@k:9093|CONTROLLER_LISTENER_NAMES=C";
const SINGLE: &str = "ZOOKEEPER_CONNECT=z:2181|BARNABAS_REPLACE_ZOOKEEPER=single";
const LIST: &str = "BROKER_ID=1|BARNABAS_REPLACE_ZOOKEEPER=1@a, 2@b:7";
const VOLUME: &str = "var/lib/kafka/data";
pub(super) const PLAIN: &str = "listener.name.client.plain.sasl.jaas.config";

type File<'a> = (&'a str, &'a str);

const BITNAMI_VOLUME: File<'static> = ("proc/self/mountinfo", "1 2 0:3 / /bitnami rw - ext4 /dev/a rw");
const EARLIER_DATA: [File<'static>; 3] = [
    BITNAMI_VOLUME,
    ("var/lib/kafka/data/meta.properties", "version=1\nnode.id=1\ncluster.id=a"),
    ("var/lib/kafka/data/__cluster_metadata-0/quorum-state", r#"{"currentVoters":[{"voterId":1}]}"#),
];

/// Bars separate the variables. Their names lack `KAFKA_`, except for commands.
pub(super) fn configure(files: &[File<'_>], variables: &str) -> Result<Container, Invalid> {
    let root = tempfile::tempdir().unwrap();
    for (name, content) in files {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    let full =
        |name: &str| if name.ends_with("_COMMAND") { name.to_owned() } else { format!("KAFKA_{name}") };
    let pairs = variables.split('|').filter_map(|pair| pair.split_once('='));
    let container =
        Container::read(root.path(), pairs.map(|(name, value)| (full(name), value.to_owned())).collect())?;
    container.given.check()?;
    Ok(container)
}

#[track_caller]
fn check(files: &[File<'_>], variables: &str, key: &str, end: &str) {
    let value = configure(files, variables).unwrap().given.values().remove(key).unwrap_or("unset".to_owned());
    assert!(value.ends_with(end), "{key}={value}");
}

#[track_caller]
fn warns(files: &[File<'_>], variables: &str, part: &str) {
    let warnings = configure(files, variables).unwrap().given.warnings().join("\n");
    assert!(warnings.contains(part), "{warnings}");
}

#[track_caller]
fn refuses(files: &[File<'_>], variables: &str, part: &str) {
    let error = configure(files, variables).map(drop).unwrap_err().to_string();
    assert!(error.contains(part) && !error.contains("canary"), "{error}");
}

#[test]
fn variables_override_the_file_and_defaults_fill_the_gaps() {
    let file = [(MOUNTED_FILE, "num.partitions=2")];
    check(&file, "", "num.partitions", "2");
    check(&file, "NUM_PARTITIONS=3", "num.partitions", "3");
    check(&[], "BROKER_ID=7", VOTERS, "7@localhost:9093");
    check(&[], "", "group.initial.rebalance.delay.ms", "0");
    check(&[], APACHE, "group.initial.rebalance.delay.ms", "unset");
    check(&[], APACHE, "offsets.topic.replication.factor", "unset");
    check(&[], &format!("{APACHE}|ADVERTISED_LISTENERS="), ADVERTISED, "unset");
    let advertised = format!("{APACHE}|ADVERTISED_LISTENERS=PLAINTEXT://a:1,SSL://[::1]:2,");
    check(&[], &advertised, LISTENERS, "PLAINTEXT://:1,SSL://:2");
    warns(&[], "CONNECT_ENABLE=true", "Set connect.enable in");
    warns(&[], "HEAP_OPTS=-Xmx1g|OPTS=-Djava.security.auth.login.config=/f", "KAFKA_HEAP_OPTS: no effect");
    warns(&[], "JMX_PORT=9101", "KAFKA_JMX_PORT: no JMX port opens");
    let options =
        "OPTS=-Djava.security.auth.login.config=/f -javaagent:/jmx_prometheus_javaagent.jar=7071:/k.yml";
    warns(&[], options, "KAFKA_OPTS: the JMX exporter's -javaagent is not loaded");
}

#[test]
fn the_data_goes_where_a_volume_is() {
    let on_volume = EARLIER_DATA[1];
    check(&[BITNAMI_VOLUME], APACHE, "log.dirs", VOLUME);
    check(&[], "LOG_DIR=/data", "log.dirs", "unset");
    check(&[("tmp/kafka-logs/.lock", "")], APACHE, "log.dirs", "kafka-logs");
    check(&[("tmp/kafka-logs/.lock", ""), on_volume], APACHE, "log.dirs", VOLUME);
    check(&[("tmp/kafka-logs/meta.properties", ""), on_volume], APACHE, "log.dirs", "kafka-logs");
    check(&[], &format!("{BITNAMI}PLAINTEXT"), "log.dirs", VOLUME);
    check(&[BITNAMI_VOLUME], &format!("{BITNAMI}PLAINTEXT"), "log.dirs", "bitnami/kafka/data");
    check(&[(BITNAMI_VOLUME.0, "1 2 0:3 / /kafka rw - ext4")], SINGLE, "log.dirs", "kafka/kafka-logs-1");
    let of_kraft =
        [(BITNAMI_VOLUME.0, "1 2 0:3 / /kafka rw - ext4"), ("kafka/kafka-logs-2/__cluster_metadata-0/a", "")];
    check(&of_kraft, APACHE, "log.dirs", "kafka/kafka-logs-2");
    let of_old_host = [of_kraft[0], ("kafka/kafka-logs-3f2a/orders-0/a", "")];
    warns(&of_old_host, SINGLE, "kafka-logs-3f2a are not used");
    warns(&[BITNAMI_VOLUME], APACHE, "the volume at /bitnami/kafka/data: no effect");
    let example =
        [BITNAMI_VOLUME, ("opt/bitnami/kafka/config/server.properties", "log.dirs=/tmp/kafka-logs")];
    check(&example, &format!("{BITNAMI}PLAINTEXT"), "log.dirs", "bitnami/kafka/data");
    for directories in
        ["CFG_LOG_DIRS=/var/lib/kafka/data,/d2", "CFG_LOG_DIRS=/d2|CFG_METADATA_LOG_DIR=/var/lib/kafka/data"]
    {
        check(
            &[on_volume, ("d2/meta.properties", "")],
            &format!("{BITNAMI}PLAINTEXT|{directories}"),
            "log.dirs",
            "/d2",
        );
    }
}

#[test]
fn the_example_directory_gives_way_to_a_mounted_volume() {
    let example = format!("{APACHE}|LOG_DIRS=/tmp/kraft-combined-logs");
    let mount = |volume: &str| format!("1 2 0:3 /volumes/{volume}/_data /{VOLUME} rw - ext4");
    let named = (BITNAMI_VOLUME.0, &*mount("kafka"));
    check(&[named], &example, "log.dirs", "var/lib/kafka/data/node.2");
    let with_tmpfs = format!("{}\n1 2 0:4 / /tmp rw - tmpfs", named.1);
    check(&[(named.0, &with_tmpfs)], &example, "log.dirs", "node.2");
    check(&[named], &format!("{APACHE}|LOG_DIRS=/tmp/mine"), "log.dirs", "/tmp/mine");
    check(&[named, ("tmp/kraft-combined-logs/meta.properties", "")], &example, "log.dirs", "combined-logs");
    check(&[(named.0, &mount(&"a".repeat(64)))], &example, "log.dirs", "combined-logs");
}

#[test]
fn any_password_keeps_the_known_one_out() {
    let one = format!("{BITNAMI}SASL_PLAINTEXT|CLIENT_USERS=ann|CLIENT_PASSWORDS=canary");
    let line = configure(&[], &one).unwrap().given.values().remove(PLAIN).unwrap();
    assert!(line.contains("user_ann") && !line.contains("bitnami"), "{line}");
    let three = format!("{one}|CFG_CONTROLLER_QUORUM_VOTERS=0@a:1,1@b:1,2@c:1");
    refuses(&[], &three, "KAFKA_INTER_BROKER_PASSWORD");
}

#[test]
fn stored_data_keeps_its_identity_or_is_refused() {
    let one = format!("{BITNAMI}PLAINTEXT|CFG_LOG_DIRS=/other|CFG_DEFAULT_REPLICATION_FACTOR=3");
    let three = format!("{one}|CFG_NODE_ID=1|CFG_CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1,3@c:1");
    let broker = "CFG_NODE_ID=4|CFG_PROCESS_ROLES=broker|CFG_CONTROLLER_QUORUM_VOTERS=1@a:1";
    for variables in [&one, &three, broker, "CFG_ZOOKEEPER_CONNECT=z:1|CFG_BROKER_ID=5"] {
        check(&EARLIER_DATA, variables, VOTERS, "1@localhost:9181");
        check(&EARLIER_DATA, variables, "log.dirs", VOLUME);
        check(&EARLIER_DATA, variables, "default.replication.factor", "unset");
        warns(&EARLIER_DATA, variables, "keeps this id");
    }
    refuses(&EARLIER_DATA, LIST, "brokers {1}, but");
    refuses(&[(EARLIER_DATA[1].0, "version=0\nbroker.id=1")], SINGLE, "only ZooKeeper knows");
}

#[test]
fn leftovers_of_bitnami_bring_none_of_its_defaults() {
    let variables = format!(
        "{APACHE}|LISTENER_SECURITY_PROTOCOL_MAP=C:SSL,PLAINTEXT:SASL_SSL|SASL_ENABLED_MECHANISMS=SCRAM-SHA-256|\
         CFG_BROKER_ID=9|KRAFT_CLUSTER_ID=x|INTER_BROKER_USER=node"
    );
    let container = configure(&[], &variables).unwrap();
    assert!(container.scram_users.is_empty() && container.cluster_id.is_none());
    check(&[], &variables, "ssl.client.auth", "unset");
    check(&[], &variables, "offsets.topic.replication.factor", "unset");
    warns(&[], &variables, "KAFKA_CFG_BROKER_ID: no effect");
    check(&[], &format!("{APACHE}|CFG_LOG_RETENTION_MS=1"), "log.retention.ms", "unset");
    refuses(&[], &format!("{APACHE}|CFG_SSL_CLIENT_AUTH=required"), "the CFG_ in its name");
    check(&[], "CFG_NUM_PARTITIONS=2", ADVERTISED, "localhost:9092");
}

#[test]
fn users_of_bitnami_become_jaas_lines() {
    let sasl = format!("{BITNAMI}SASL_PLAINTEXT");
    let users = format!("{sasl}|CLIENT_USERS=ann;user|CLIENT_PASSWORDS_FILE=/secret");
    check(
        &[("secret", "\u{feff}a,b\r\n")],
        &users,
        PLAIN,
        r#"password="b" user_ann="a" user_user="b" username="user";"#,
    );
    refuses(&[], &users, "Mount a file");
    refuses(&[("secret", "\n")], &users, "is empty");
    refuses(&[("secret", "canary")], &users, "one password for each");
    warns(&[], &sasl, "default password. Set KAFKA_CLIENT_PASSWORDS");
    warns(&[], &format!("{BITNAMI}PLAINTEXT|CLIENT_USERS=a"), "no listener uses SASL");
    refuses(&[], &format!("{sasl}|LISTENER_SECURITY_PROTOCOL_MAP=CLIENT:PLAINTEXT"), "Remove one");
    let file = [("bitnami/kafka/config/kafka_jaas.conf", "KafkaServer { M required user_x=y; };")];
    check(&file, &sasl, PLAIN, r#""user_x"="y";"#);
    assert!(configure(&file, &sasl).unwrap().scram_users.is_empty());
    let line = format!("{sasl}|CFG_LISTENER_NAME_CLIENT_PLAIN_SASL_JAAS_CONFIG=M required user_x=y;");
    assert!(configure(&[], &line).unwrap().scram_users.is_empty());
}

#[test]
fn certificates_of_bitnami_are_found_or_demanded() {
    let tls = format!("{BITNAMI}SSL|CERTIFICATE_PASSWORD=canary");
    let stores = [
        ("opt/bitnami/kafka/config/certs/kafka.keystore.jks", ""),
        ("bitnami/kafka/config/certs/kafka.truststore.jks", ""),
    ];
    check(&stores, &tls, "ssl.client.auth", "required");
    let appended = [stores[0], stores[1], ("opt/bitnami/kafka/config/server.properties", "num.partitions=3")];
    check(&appended, &tls, "ssl.client.auth", "required");
    check(&stores, &tls, "ssl.truststore.password", "canary");
    check(
        &stores,
        &format!("{tls}|TLS_CLIENT_CLIENT_AUTH=none"),
        "listener.name.client.ssl.client.auth",
        "none",
    );
    refuses(&stores[..1], &tls, "kafka.truststore.jks");
    refuses(&stores, &format!("{tls}|TLS_TYPE=PEM"), "kafka.keystore.pem");
    refuses(&stores, &format!("{tls}|TLS_CLIENT_AUTH=yes"), "none, requested or required");
    refuses(&stores, &format!("{tls}|TLS_CLINET_CLIENT_AUTH=required"), "CLINET is not");
}

#[test]
fn one_variable_replaces_zookeeper() {
    refuses(&[], "ZOOKEEPER_CONNECT=z:2181", "\n  BARNABAS_REPLACE_ZOOKEEPER=single\n");
    refuses(&[], "CFG_ZOOKEEPER_CONNECT=z:2181", "KAFKA_CFG_ZOOKEEPER_CONNECT");
    check(
        &[],
        "CFG_ZOOKEEPER_CONNECT=z:1|CFG_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092",
        "node.id",
        "1",
    );
    warns(&[], &format!("{SINGLE}|SASL_ENABLED_MECHANISMS=SCRAM-SHA-256"), "List them in KAFKA_CLIENT_USERS");
    check(&[], LIST, ADVERTISED, "CONTROLLER://a:9181");
    check(&[], LIST, VOTERS, "1@a:9181,2@b:7");
    check(&[], "BARNABAS_REPLACE_ZOOKEEPER=1@192.0.2.1,2@127.0.0.1", "node.id", "2");
    refuses(&[], &format!("{LIST}|BROKER_ID=3"), "Add 3@HOST");
    refuses(&[], &format!("{LIST}|BROKER_ID=one"), "must be a number");
    refuses(&[], "BARNABAS_REPLACE_ZOOKEEPER=true", "Write `single`");
    refuses(&[], "BROKER_ID=1|BARNABAS_REPLACE_ZOOKEEPER=1@a:9092", "Leave the ports out");
    warns(&[], &format!("{APACHE}|{SINGLE}"), "ZOOKEEPER_CONNECT): no effect");
}

#[test]
fn host_variables_of_wurstmeister_give_the_advertised_listener() {
    for (variables, end) in [
        ("ADVERTISED_HOST_NAME=h|PORT=tcp://10.0.0.1:1", "//h:9092"),
        ("ADVERTISED_HOST_NAME=h|ADVERTISED_PORT=1|HOSTNAME_COMMAND=false", "//h:1"),
        ("HOSTNAME_COMMAND=echo h|PORT=2", "//h:2"),
        ("ADVERTISED_LISTENERS=PLAINTEXT://h:_{PORT_COMMAND}|PORT_COMMAND=echo 3", "//h:3"),
    ] {
        check(&[], &format!("{SINGLE}|{variables}"), ADVERTISED, end);
    }
    refuses(&[], &format!("{SINGLE}|HOSTNAME_COMMAND=true"), "print one line");
}

#[test]
fn a_mounted_file_that_is_not_read_is_named() {
    for (point, file, is_read) in [
        ("opt/kafka/config/kraft/server.properties", "opt/kafka/config/kraft/server.properties", false),
        ("opt/kafka/config", "opt/kafka/config/server.properties", false),
        ("mnt/shared/config", MOUNTED_FILE, true),
        ("bitnami", "bitnami/kafka/config/server.properties", true),
        ("bitnami/kafka/config", "bitnami/kafka/config/server.properties", true),
    ] {
        let table = format!("2 1 8:1 /a /{point} rw - ext4 /dev/a rw");
        let variables =
            if point.starts_with("bitnami") { format!("{BITNAMI}PLAINTEXT") } else { String::new() };
        let container = configure(&[("proc/self/mountinfo", &table), (file, "")], &variables).unwrap();
        let warning = mounted_files::unread_warning(&Path::new("/").join(file));
        assert_eq!(container.given.read_warnings.contains(&warning), !is_read, "{point}");
    }
}

#[test]
fn replacing_zookeeper_gives_no_warning_about_its_variables() {
    let warnings = configure(&[], SINGLE).unwrap().given.warnings().join("\n");
    assert!(!warnings.contains("zookeeper."), "{warnings}");
}
