//! `produce`, `consume`, `schemas`, `connectors` and `profiles`.

use client::{ClientConfig, ProducerRecord, TransactionalConfig, TransactionalProducer};
use serde_json::{Value, json};

use super::user::{Node, User, unused_ports, wait_until};

const ORDER: &str = r#"{"type": "record", "name": "Order", "fields": [
    {"name": "id", "type": "string"},
    {"name": "count", "type": ["null", "int"], "default": null},
    {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}}
]}"#;

/// Starts a node, and saves its addresses as the profile `p`.
pub fn node_with_profile(user: &User, flags: &str) -> (Node, Value) {
    let node = user.launch(&format!("barnabas --temporary {flags} > addresses"), 1);
    wait_until(|| user.read("addresses").ends_with('\n'));
    let addresses: Value = user.read("addresses").parse().unwrap();
    user.run(0, &format!("barnabas profiles set p --bootstrap-server {}", addresses["bootstrap_servers"]));
    (node, addresses)
}

#[track_caller]
pub fn run(user: &User, code: i32, line: &str, part: &str) -> String {
    user.expect(code, &format!("export BARNABAS_PROFILE=p; {line}"), part)
}

#[test]
fn records_keep_their_keys_headers_and_bytes() {
    let user = User::new();
    let (node, _) = node_with_profile(&user, "");
    run(&user, 1, "barnabas produce t --value a", "does not exist");
    run(&user, 0, "barnabas topics create t", "");
    run(
        &user,
        0,
        r"printf 'k:a:b\r\n\nl:\xff' | barnabas produce t --key-separator : --header h=1",
        "2 records",
    );
    run(&user, 0, "barnabas produce --key k --tombstone t", "Wrote 1 record to t.");
    assert_eq!(run(&user, 0, "barnabas consume t --max 1 --keys --headers", ""), "h=1\tk\ta:b\n");
    let lines = run(&user, 0, "barnabas consume t --offset 1 --json", "");
    let lines: Vec<Value> = lines.lines().map(|line| line.parse().unwrap()).collect();
    assert_eq!(
        [&lines[0]["value_base64"], &lines[1]["value"], &lines[1]["offset"]],
        [&json!("/w=="), &Value::Null, &json!(2)]
    );
    run(&user, 1, "barnabas consume t > /dev/full", "");
    let refusal =
        run(&user, 1, "(echo a; printf %2000000s) > large; barnabas produce t --file large", "line 2: ");
    assert!(refusal.contains("Wrote 0 records") && refusal.contains("max.message.bytes"), "{refusal}");
    run(&user, 0, "barnabas topics create big --config max.message.bytes=3MB", "");
    run(&user, 0, r"printf '\r\377' >> large; barnabas produce big --format binary < large", "1 record");
    run(&user, 0, "barnabas consume big | head -c -1 | cmp - large", "");
    run(
        &user,
        0,
        "barnabas produce big --key= --value=x; barnabas consume big --last 1 --json",
        r#""key":"","value":"x""#,
    );
    run(&user, 1, r"barnabas produce big --value $'\xff'", "not UTF-8");
    run(&user, 1, r"printf '{\n}\n' | barnabas produce big", "--format json");
    assert_eq!(
        run(&user, 0, r"printf 'id,name\n{\n' | barnabas produce big", ""),
        "Wrote 2 records to big.\n"
    );
    run(&user, 0, r"printf 'id,name\n7,tea\n' | barnabas produce big", "add --format csv");
    run(&user, 0, "barnabas consume t --json | barnabas produce big", "are not restored");
    run(&user, 0, "barnabas topics create copy --config message.timestamp.type=LogAppendTime", "");
    let dump = r#"echo '{"barnabas_dump":1,"timestamp":5,"key":"k","value":null}'"#;
    run(&user, 0, &format!("{dump} | barnabas produce copy --header h=1"), "LogAppendTime");
    run(&user, 1, r"printf 'a:1\nb\n' | barnabas produce copy --key-separator :", "add --skip 1.");
    run(&user, 0, r"barnabas produce copy --key-separator : --skip 1 --file <(printf 'a:1\nb:2')", "");
    run(&user, 0, "barnabas consume copy --keys --headers", "h=1\tk\tnull\n\ta\t1\n\tb\t2\n");
    run(&user, 0, "barnabas produce big --value a --header token:YQ==", "not NAME:VALUE");
    run(&user, 1, "barnabas consume t --offset -5", "--last COUNT");
    run(&user, 1, "barnabas consume t -g g", "Use --group");
    run(&user, 1, "barnabas topics alter t --delete-config retention.mss", "did you mean retention.ms?");
    run(&user, 0, "barnabas topics alter t --config cleanup.policy=compact retention.ms=3d", "Changed");
    run(&user, 0, "barnabas topics describe t", "retention.ms=259200000");
    run(&user, 1, "barnabas produce t --value keyless", "no key, which a compacted topic needs");
    // The input stays open.
    let too_large = r"printf '%2000000s\n' >&3 & barnabas produce t --key k -X max.request.size=3000000 <&3";
    run(&user, 1, &format!("mkfifo pipe; exec 3<>pipe; {too_large}"), "Wrote 0 records to t. 1 failed.");
    let interrupt =
        "until barnabas consume big --last 1 | grep -q sent; do sleep 0.1; done; kill $!; wait $!";
    let line = format!("exec 3<>pipe; echo sent >&3; barnabas produce big <&3 & {interrupt}");
    run(&user, 143, &line, "No record after that of line 1");
    // The second signal ends the wait for a broker that does not respond.
    let broker = node.id();
    let line = format!(
        "exec 3<>pipe; echo first >&3; barnabas produce big <&3 & \
         until barnabas consume big --last 1 | grep -q first; do sleep 0.1; done; \
         kill -STOP {broker}; echo second >&3; for _ in $(seq 60); do sleep 0.3; kill $! || break; done; \
         kill -9 $!; kill -CONT {broker}; wait $!"
    );
    run(&user, 143, &line, "Wrote ");
    run(
        &user,
        0,
        "barnabas topics alter t --delete-config retention.ms --partitions 2",
        "keys of topic t move",
    );
    assert!(!run(&user, 0, "barnabas topics describe t", "PartitionCount: 2").contains("retention.ms"));
    node.stop();
}

#[test]
fn a_tombstone_reaches_the_partition_of_its_key() {
    let user = User::new();
    let (node, _) = node_with_profile(&user, "");
    run(&user, 0, "barnabas topics create t --partitions 4", "");
    run(
        &user,
        0,
        r"printf 'a:1\nb:1\n' | barnabas produce t --key-separator : -X partitioner=consistent",
        "",
    );
    run(&user, 0, "barnabas produce t --key a --tombstone", "Wrote 1 record");
    run(&user, 0, r#"echo '{"barnabas_dump":1,"key":"b","value":null}' | barnabas produce t"#, "");
    assert_eq!(run(&user, 0, "barnabas consume t --keys --partition 3", ""), "a\t1\na\tnull\n");
    assert_eq!(run(&user, 0, "barnabas consume t --keys --partition 1", ""), "b\t1\nb\tnull\n");
    run(&user, 0, "barnabas produce t --key a --tombstone -X partitioner=murmur2", "");
    assert_eq!(run(&user, 0, "barnabas consume t --keys --partition 0", ""), "a\tnull\n");
    node.stop();
}

#[test]
fn consume_selects_by_count_and_time_and_follows() {
    let user = User::new();
    let (node, _) = node_with_profile(&user, "");
    run(&user, 0, "barnabas topics create t --partitions 3", "");
    for (partition, values) in [(0, "1 2"), (1, "3"), (0, "4"), (1, "5")] {
        run(&user, 0, &format!("printf '%s\\n' {values} | barnabas produce t --partition {partition}"), "");
    }
    let third: Value = run(&user, 0, "barnabas consume t --partition 1 --max 1 --json", "").parse().unwrap();
    for (flags, expected) in [
        ("--last 3".to_owned(), "3 4 5 "),
        ("--last 9 --partition 0".to_owned(), "1 2 4 "),
        (format!("--since {} | sort", third["timestamp"]), "3 4 5 "),
        (format!("--until {} --since 1h", third["timestamp"]), "1 2 "),
        ("--since 2999-01-01".to_owned(), ""),
    ] {
        assert_eq!(
            run(&user, 0, &format!("barnabas consume t {flags}"), "").replace('\n', " "),
            expected,
            "{flags}"
        );
    }
    let _follower = user.launch("barnabas consume t --last 1 --follow --profile p", 2);
    wait_until(|| user.read("2.out") == "5\n");
    run(&user, 0, "barnabas produce t --partition 2 --value 6", "");
    wait_until(|| user.read("2.out") == "5\n6\n");
    run(&user, 0, "barnabas topics alter t --partitions 4", "");
    wait_until(|| run(&user, 0, "barnabas produce t --partition 3 --value 7; true", "").contains("Wrote 1"));
    wait_until(|| user.read("2.out") == "5\n6\n7\n");
    run(&user, 0, "barnabas consume t --partition 3 --offset 9", "Its next record gets offset 1.");
    assert_eq!(run(&user, 0, "barnabas consume t --last 1 --follow | head -1", ""), "7\n");
    run(&user, 0, "TZ=CST-8 barnabas consume t --since 2999-01-01", "2999-01-01T00:00:00+08:00");
    run(&user, 0, "barnabas topics delete t", "");
    wait_until(|| user.read("2.out").contains("The topic t was deleted."));

    // The markers of transactions have offsets too.
    run(&user, 0, "barnabas topics create u", "");
    let load = "--num-records 3 --payload-monotonic --throughput 20 --transactional-id x --transaction-duration-ms 1";
    let servers = "$(barnabas profiles show p | cut -d= -f2)";
    let note = if cfg!(debug_assertions) { "This build is unoptimized" } else { "" };
    run(
        &user,
        0,
        &format!("barnabas producer-perf-test --topic u {load} --bootstrap-server {servers}"),
        note,
    );
    wait_until(|| run(&user, 0, "barnabas consume u --last 2", "") == "1\n2\n");
    node.stop();
}

#[tokio::test]
async fn a_follower_gets_the_transaction_that_was_open_at_its_start() {
    let user = User::new();
    let (node, addresses) = node_with_profile(&user, "");
    run(&user, 0, "barnabas topics create t; barnabas produce t --value before", "");
    let bootstrap_servers = vec![addresses["bootstrap_servers"].as_str().unwrap().to_owned()];
    let config = ClientConfig { bootstrap_servers, ..Default::default() };
    let mut producer = TransactionalProducer::init(config, TransactionalConfig::new("x")).await.unwrap();
    let mut transaction = producer.begin().await.unwrap();
    transaction.send(ProducerRecord::to("t").value("inside")).await.unwrap();
    transaction.flush().await.unwrap();
    run(&user, 0, "barnabas consume t", "open transaction at offset 1");
    let _follower = user.launch("barnabas consume t --last 1 --follow --profile p", 2);
    wait_until(|| user.read("2.out") == "before\n");
    transaction.commit().await.unwrap();
    wait_until(|| user.read("2.out") == "before\ninside\n");
    node.stop();
}

#[test]
fn files_are_encoded_with_the_schema_in_the_nodes_registry() {
    let user = User::new();
    let (node, addresses) = node_with_profile(&user, "--schema-registry");
    std::fs::write(user.path("order.avsc"), ORDER).unwrap();
    std::fs::write(user.path("other.avsc"), ORDER.replace("\"string\"", "\"long\"")).unwrap();
    let schemas = |code, line: &str, part| {
        run(
            &user,
            code,
            &format!("barnabas schemas {line} --schema-registry-url {}", addresses["schema_registry"]),
            part,
        )
    };
    schemas(0, "register t-value --file order.avsc", "version 1 of t-value");
    schemas(0, "check t-value --file order.avsc", "is compatible");
    schemas(1, "check t-value --file other.avsc", "is not compatible");
    std::fs::write(user.path("scaled.avsc"), ORDER.replace("\"scale\": 2", "\"scale\": 3")).unwrap();
    schemas(1, "check t-value --file scaled.avsc", "a reader would get wrong values");
    std::fs::write(user.path("scaled.avsc"), ORDER.replace("\"precision\": 9", "\"precision\": 8")).unwrap();
    schemas(0, "check t-value --file scaled.avsc", "WARN The field Order.amount changes");
    user.run(0, "echo 'schemas: [{subject: t-value, file: scaled.avsc}]' > scaled.yaml");
    run(&user, 0, "barnabas apply scaled.yaml --dry-run", "WARN t-value: The field Order.amount changes");
    schemas(1, "compatibility --set NONE", "add --global");
    schemas(1, "compatibility t-valeu --set NONE", "There is no subject t-valeu");
    schemas(0, "compatibility t-value --set none", "t-value is NONE.");
    schemas(0, "compatibility --global --set FULL", "is FULL.");
    schemas(0, "compatibility t-value --unset", "is FULL, the registry's default");
    schemas(1, "check t-valeu --file order.avsc", "There is no subject t-valeu");
    schemas(0, "check new-value --file order.avsc --allow-new", "is compatible");
    schemas(0, "list", "t-value  1        1   AVRO");
    schemas(0, "show t-value", "logicalType");

    run(&user, 0, "barnabas topics create t", "");
    run(&user, 0, "barnabas topics create plain", "");
    run(
        &user,
        0,
        r"printf 'Ann,n/a\nBob,7' | barnabas produce plain --format csv",
        "for the header: Ann, n/a.",
    );
    std::fs::write(user.path("bad.csv"), "id,count,amount\na,1,1\nb,x,1\n").unwrap();
    run(&user, 1, "barnabas produce t --file bad.csv", "bad.csv: line 3: column count: 'x' is not a number");
    run(&user, 1, "cat bad.csv | barnabas produce t", "Add --format csv");
    std::fs::write(user.path("a.csv"), b"id;count;amount\r\n\xb2\xe8;;12.50\r\n").unwrap();
    run(&user, 1, "barnabas produce t --file a.csv", "--encoding");
    run(
        &user,
        0,
        "barnabas produce t --file a.csv --encoding gbk --key-field id",
        "with version 1 of t-value",
    );
    std::fs::write(user.path("b.json"), "\u{feff}[\n {\"id\": \"007\", \"count\": 2, \"amount\": 0.1}\n]")
        .unwrap();
    run(&user, 0, "barnabas produce t --file b.json --key-field id", "1 record");
    let expected = "茶\t{\"id\":\"茶\",\"count\":null,\"amount\":\"12.50\"}\n007\t{\"id\":\"007\",\"count\":2,\"amount\":\"0.10\"}\n";
    assert_eq!(run(&user, 0, "barnabas consume t --keys", ""), expected);
    let local = "echo 'c;;1.234,5' | barnabas produce t --format csv --delimiter ';' --skip 1";
    run(&user, 1, local, "--columns");
    run(&user, 0, &format!("{local} --columns id,,amount --decimal-separator , --date-order dmy"), "Wrote 0");
    run(&user, 0, "barnabas consume t --raw --max 1 | od -An -tx1", " 04 04 e2 0a");
    run(&user, 0, r"printf '\0\0\0\0\77a' | barnabas produce t --raw", "");
    run(&user, 1, "barnabas consume t --last 1", "Offset 2 of partition 0 names an unknown schema");
    let proto =
        "syntax = 'proto3'; message M { bool is_paid = 1; oneof by { string card = 2; int32 coins = 3; } }";
    std::fs::write(user.path("m.proto"), proto).unwrap();
    schemas(0, "register t-value2 --file m.proto", "");
    run(
        &user,
        0,
        r"printf 'isPaid,card,coins\nTRUE,,4\nfalse,visa,' | barnabas produce t --file - --format csv --subject t-value2",
        "2 records",
    );
    run(&user, 0, "barnabas consume t --last 2", r#"{"is_paid":true,"coins":4}"#);
    schemas(0, "delete t-value t-value2", "Deleted");
    assert_eq!(schemas(0, "list --json", ""), "[]\n");
    schemas(1, "delete t-value", "add --permanent");
    schemas(0, "delete t-value --permanent", "permanently");
    schemas(1, "delete t-value --permanent", "40401");
    node.stop();
}

#[test]
fn a_connector_is_created_changed_and_deleted() {
    let user = User::new();
    let (node, _) = node_with_profile(&user, "--connect");
    run(&user, 0, "echo tea > in; printf 'connector.class=FileStreamSource\\nfile=in\\n' > f", "");
    run(&user, 0, "barnabas topics create a b", "");
    wait_until(|| run(&user, 0, "barnabas connectors list; true", "").starts_with("NAME"));
    run(&user, 0, "barnabas connectors plugins", "FileStreamSource");
    run(&user, 1, r"echo 'a=^\d' > g; barnabas connectors create c --file g", "Double the backslash");
    run(&user, 1, r#"echo '{"a":1,"a":2}' > j; barnabas connectors create c --file j"#, "has two values");
    run(&user, 1, "barnabas check-config g", "Double the backslash");
    run(&user, 1, "barnabas connectors create c --config connector.class=None", "Connect responds with");
    run(
        &user,
        0,
        "barnabas connectors create c --file f --config topic=a value.converter=StringConverter",
        "Created",
    );
    assert_eq!(run(&user, 0, "barnabas consume a --follow --max 1", ""), "tea\n");
    run(&user, 1, "barnabas connectors update c --config topic=b user.mask=x", "user.mask");
    run(&user, 0, "barnabas connectors update c --config topic=b topik=b", "topik");
    assert!(!run(&user, 0, "barnabas connectors describe c", "").contains("The key \"topik\""));
    // Some clients read a connector's own status as a map of strings.
    let status = run(&user, 0, "barnabas connectors describe c --json", "");
    let status: serde_json::Value = serde_json::from_str(&status).unwrap();
    assert!(status["connector"].as_object().unwrap().values().all(|value| value.is_string()), "{status}");
    run(&user, 0, "barnabas connectors update c --delete-config topek", "has no key topek");
    run(&user, 0, "barnabas connectors pause c", "");
    wait_until(|| run(&user, 0, "barnabas connectors list", "").contains("PAUSED"));
    run(&user, 0, "barnabas connectors describe c", "  topic=b\n");
    run(&user, 0, "barnabas connectors describe c --json > saved.json", "");
    run(&user, 1, "barnabas connectors update none --file saved.json", "404");
    run(&user, 0, "barnabas connectors update c --file f --config topic=z", "Removed keys: topik");
    run(&user, 0, "barnabas connectors describe c", "  topic=z\n");
    run(&user, 1, "barnabas connectors delete none c", "Deleted connector c.");
    run(&user, 0, "barnabas connectors create d --file saved.json", "\"topik\" is unknown");
    run(&user, 1, "barnabas connectors update d --file saved.json", "is for the connector c.");
    run(&user, 0, "barnabas connectors update d --file saved.json --config name=d", "Changed");
    let mirror = "barnabas connectors create m --config connector.class=MirrorSourceConnector enabled=false \
                  source.cluster.alias=a target.cluster.alias=b key.converter=ByteArrayConverter";
    assert!(!run(&user, 0, mirror, "Set value.converter=ByteArrayConverter").contains("key.converter"));
    node.stop();
}

#[test]
fn retention_for_a_compacted_topic_gets_a_warning() {
    let user = User::new();
    let (node, addresses) = node_with_profile(&user, "");
    run(&user, 0, "barnabas topics create a b c d e --config cleanup.policy=compact", "");
    let kafka = format!(
        "kafka-configs --alter --topic e --delete-config cleanup.policy --bootstrap-server {}",
        addresses["bootstrap_servers"]
    );
    for (command, warns) in [
        ("topics alter a --config cleanup.policy=compact", false),
        ("topics alter a --delete-config cleanup.policy", true),
        ("topics alter b --config cleanup.policy=compact,delete", true),
        ("topics alter c --config cleanup.policy=delete retention.ms=-1", false),
        ("configs --alter --topic d --add-config cleanup.policy=delete", true),
        (kafka.as_str(), false),
    ] {
        let output = run(&user, 0, &format!("barnabas {command}"), "");
        assert_eq!(output.contains("retention deletes"), warns, "{command}: {output}");
    }
    node.stop();
}

#[test]
fn a_profile_logs_in_and_keeps_its_password_private() {
    let user = User::new();
    user.run(0, &format!("barnabas secure --host localhost --port {} --folder c", unused_ports()));
    let _node = user.launch("barnabas server c/node-1.properties", 1);
    wait_until(|| user.read("1.out").contains("is ready"));
    user.run(0, "barnabas profiles set admin --from-file c/admin.properties");
    let password = r#"echo 'canary "\' |"#;
    user.run(0, &format!("{password} barnabas users add alice --profile admin"));
    user.run(
        0,
        &format!(
            "{password} barnabas profiles set alice --from-file c/admin.properties --user alice --share-login"
        ),
    );
    wait_until(|| {
        user.run(0, "barnabas topics create t --profile=alice; true").contains("uthorization failed")
    });
    assert!(!user.expect(0, "barnabas profiles show alice", "sasl.jaas.config=[hidden]").contains("canary"));
    user.expect(0, "stat -c %a .config/barnabas/profiles/alice.properties", "600");
    assert_eq!(user.run(0, "barnabas completion -- barnabas topics list --profile ''"), "admin\nalice\n");
    user.run(0, "echo new | barnabas profiles set alice --user alice");
    assert!(!user.read(".config/barnabas/profiles/alice.properties").contains("canary"));
    user.expect(0, "echo new | barnabas profiles set alice --user bob", "keeps its earlier credentials");
    user.expect(
        1,
        "barnabas profiles set alice --user alice --config security.protocol=SSL",
        "needs security.protocol",
    );
    user.expect(1, "barnabas profiles set alice --connect-url localhost:8083", "must begin with http://");
    user.run(0, "barnabas profiles delete alice");
    user.expect(1, "barnabas topics list --profile alice", "There is no profile 'alice'");
}

#[test]
fn all_tools_take_a_profile_and_name_an_http_port() {
    let user = User::new();
    let (_node, addresses) = node_with_profile(&user, "");
    user.run(0, "barnabas --profile p topics create t");
    for (line, part) in [
        ("get-offsets --topic t", "t:0:0"),
        ("log-dirs --describe --broker-list 1", "t-0"),
        ("kafka-features describe", "metadata.version"),
        ("kafka-cluster cluster-id", "Cluster ID"),
        ("metadata-shell ls /image/topics/byName", "t"),
        ("console-producer --topic t", ""),
        ("cluster status --json", "\"partitions\""),
    ] {
        user.expect(0, &format!("barnabas {line} --profile p"), part);
    }
    run(&user, 0, "barnabas get-offsets --topic t", "t:0:0");
    for line in ["get-offsets", "console", "streams-demo word-count", "cluster status"] {
        user.expect(1, &format!("barnabas {line} --profile none"), "There is no profile 'none'");
    }
    user.expect(1, "barnabas console-consumer --profile p --consumer.config f", "cannot be used with");
    user.expect(1, "barnabas cluster status --folder none", "give --bootstrap-server");

    let console = addresses["console"].as_str().unwrap().trim_start_matches("http://");
    for line in ["topics list", "consume t", "console-consumer --topic t", "cluster status"] {
        run(&user, 1, &format!("barnabas {line} --bootstrap-server {console}"), "speaks HTTP");
    }
}

#[test]
fn likely_typing_mistakes_are_named() {
    let user = User::new();
    let _node = node_with_profile(&user, "");
    run(&user, 1, "barnabas topics create orders 3", "--partitions 3");
    assert_eq!(run(&user, 0, "barnabas topics list", ""), "");
    run(&user, 0, "barnabas topics create orders --config retention.ms=3", "only 3 ms");
    run(&user, 1, "barnabas topics alter orders --config retention.ms=30", "add the unit ms");
    run(
        &user,
        0,
        "barnabas groups reset biling --topic orders --to-earliest --dry-run",
        "There is no group biling",
    );
    let reset = "barnabas groups reset g --topic orders --to-datetime 2026-01-31T09:30 --dry-run";
    run(&user, 0, reset, "UTC: 2026-01-31T09:30:00Z");
}
