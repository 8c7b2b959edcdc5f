//! Tests the commands of Kafka Connect, and the worker inside a node.

use super::http::{Http, assert_contains};
use super::records::{node_with_profile, run};
use super::user::{Node, User, unused_ports, wait_until};

const CONFIG: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../config");
const NODE: &str = "env BARNABAS_CONSOLE_LISTENER= KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0 barnabas server";

/// Starts step 6 of Kafka's quick start. Only the addresses and the offsets file differ.
fn start_worker(user: &User, broker: &Node) -> Node {
    let files =
        ["standalone", "file-source", "file-sink"].map(|name| format!("config/connect-{name}.properties"));
    let line = format!(
        "bin/connect-standalone.sh {} --override bootstrap.servers=127.0.0.1:{} --override listeners=http://127.0.0.1:0 \
         --override offset.storage.file.filename=offsets",
        files.join(" "),
        broker.port
    );
    user.launch(&line, 0)
}

#[test]
fn the_quick_start_copies_a_file_and_goes_on_after_a_restart() {
    let user = User::new();
    let broker = user.start(&format!("{NODE} --data a"));
    user.run(0, &format!("barnabas links bin && cp -r '{CONFIG}' config"));
    user.run(0, r#"echo "plugin.path=libs/connect-file-4.3.1.jar" >> config/connect-standalone.properties"#);
    user.run(0, r#"echo -e "foo\nbar" > test.txt"#);
    let worker = start_worker(&user, &broker);
    wait_until(|| user.read("test.sink.txt") == "foo\nbar\n");
    assert!(user.read("0.out").contains("'plugin.path' has no effect"), "{}", user.read("0.out"));
    let consumer = format!("bin/kafka-console-consumer.sh --bootstrap-server 127.0.0.1:{}", broker.port);
    let record = r#"{"schema":{"type":"string","optional":false},"payload":"foo"}"#;
    user.expect(0, &format!("{consumer} --topic connect-test --from-beginning --max-messages 1"), record);
    worker.stop();

    user.run(0, r#"echo "Another line" >> test.txt"#);
    let worker = start_worker(&user, &broker);
    wait_until(|| user.read("test.sink.txt").ends_with("line\n"));
    assert_eq!(user.read("test.sink.txt"), "foo\nbar\nAnother line\n");
    worker.stop();
}

#[test]
fn a_node_runs_a_worker_and_mirror_maker_copies_its_topic() {
    let user = User::new();
    let url = format!("http://127.0.0.1:{}", unused_ports());
    let keys = format!("--override connect.listeners={url} --override connect.offset.storage.partitions=1");
    let (one, other) =
        (user.start(&format!("{NODE} --data a {keys}")), user.start(&format!("{NODE} --data b")));
    assert!(
        one.output.contains(&format!("Kafka Connect: {url}")) && !one.output.contains("connect."),
        "{}",
        one.output
    );
    assert!(!other.output.contains("Connect"), "{}", other.output);
    let config = r#"{"connector.class": "FileStreamSource", "file": "in.txt", "topic": "lines"}"#;
    user.run(0, "echo mirrored > in.txt");
    let http = Http::default();
    let created = http.send("PUT", &format!("{url}/connectors/lines/config"), "application/json", config);
    assert_contains(&created, r#""type":"source""#);
    wait_until(|| {
        http.get(&format!("{url}/metrics")).contains(r#"records_out_total{connector="lines",task="0"} 1"#)
    });

    let mut file = format!(
        "clusters=a,b\na->b.enabled=true\nemit.heartbeats.enabled=false\nemit.checkpoints.enabled=false\n\
        replication.factor=1\noffset.storage.partitions=1\na.bootstrap.servers=127.0.0.1:{}\nb.bootstrap.servers=127.0.0.1:{}\n",
        one.port, other.port
    );
    for topic in ["config.storage", "offset.storage", "status.storage", "offset-syncs.topic"] {
        file += &format!("{topic}.replication.factor=1\n");
    }
    std::fs::write(user.path("mm2.properties"), file).unwrap();
    let mirror = user.launch("barnabas connect-mirror-maker mm2.properties", 0);
    let offsets = format!("barnabas get-offsets --bootstrap-server 127.0.0.1:{}; true", other.port);
    wait_until(|| user.run(0, &offsets).contains("a.lines:0:1\n"));
    mirror.stop();
    one.stop();
}

#[test]
fn a_mistake_ends_the_command_with_its_reason() {
    let user = User::new();
    user.run(0, &format!("cp '{CONFIG}/connect-standalone.properties' w; printf 'name=a\nconnector.class=com.example.A' > a"));
    let local = format!(
        "--override listeners=http://127.0.0.1:0 --override bootstrap.servers=127.0.0.1:{}",
        unused_ports()
    );
    for (code, line, part) in [
        (1, format!("standalone w a {local} --override offset.storage.file.filename=o"), "com.example.A"),
        (
            1,
            "standalone -daemon w --override rest.extension.classes=com.example.Guard".to_owned(),
            "is Java code",
        ),
        (1, "distributed w".to_owned(), "w: Missing required configuration \"group.id\""),
        (1, "mirror-maker w".to_owned(), "\"clusters\""),
        (0, "plugin-path list".to_owned(), "FileStreamSinkConnector\tFileStreamSink\t4.3.1\tsink"),
    ] {
        user.expect(code, &format!("barnabas connect-{line}"), part);
    }
}

#[test]
fn an_empty_key_leaves_the_login_of_a_secured_node_on() {
    let user = User::new();
    user.run(0, "barnabas secure --host localhost --folder s");
    let check = "barnabas check-config s/node-1.properties --override connect.listeners=http://0.0.0.0:1 --override connect.";
    for key in ["rest.extension.classes=", "rest.extension.classes=,", "authentication.method="] {
        user.expect(
            0,
            &format!("{check}{key}"),
            "http://0.0.0.0:1 has no TLS, so the network sees passwords",
        );
    }
    user.expect(0, &format!("{check}authentication.method=NONE"), "http://0.0.0.0:1 without authentication");
}

#[test]
fn mirror_maker_continues_where_the_source_has_lost_records() {
    let user = User::new();
    let start_source = format!("{NODE} --data a");
    let source = user.start(&start_source);
    let port = source.port;
    let (target, addresses) =
        node_with_profile(&user, "--connect --override connect.offset.flush.interval.ms=100");
    let on_source = |line: &str| user.run(0, &format!("{line} --bootstrap-server 127.0.0.1:{port}"));
    let connectors = |line: &str| run(&user, 0, &format!("barnabas connectors {line}"), "");
    let copy = |name: &str| run(&user, 0, &format!("barnabas consume {name}.t || true"), "");
    on_source("barnabas topics create t");
    on_source("barnabas produce t --value kept");
    user.run(0, "cp a/t-0/*.log kept");
    on_source("barnabas produce t --value lost");
    for name in ["running", "stopped"] {
        connectors(&format!(
            "create {name} --config connector.class=MirrorSourceConnector topics=t source.cluster.alias={name} \
             source.cluster.bootstrap.servers=127.0.0.1:{port} target.cluster.bootstrap.servers={} \
             replication.factor=1 offset-syncs.topic.replication.factor=1 {{key,value,header}}.converter=ByteArrayConverter",
            addresses["bootstrap_servers"]
        ));
        wait_until(|| copy(name) == "kept\nlost\n");
    }
    connectors("stop stopped");
    wait_until(|| connectors("describe stopped").contains("STOPPED"));

    source.stop();
    user.run(0, "cp kept a/t-0/*.log");
    let _source = user.launch(&format!("{start_source} --port {port}"), 2);
    wait_until(|| user.read("2.out").contains("quickstart-events"));
    // Without a new offset, each restart of the task would repeat the warning.
    let offsets = format!("{}/connectors/running/offsets", addresses["connect"].as_str().unwrap());
    wait_until(|| Http::default().get(&offsets).contains(r#""offset":0"#));
    on_source("seq 2 | barnabas produce t");
    connectors("resume stopped");
    for name in ["stopped", "running"] {
        wait_until(|| copy(name).ends_with("2\n"));
        assert_eq!(copy(name), "kept\nlost\n1\n2\n", "{name}");
        wait_until(|| connectors(&format!("describe {name}")).contains("lost its records from offset 1 on"));
    }
    target.stop();
}
