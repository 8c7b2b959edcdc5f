//! No command reports success for something other than what was asked.

use serde_json::{Value, json};

use super::user::{User, unused_ports};

#[test]
fn a_failure_of_a_part_is_a_failure() {
    let user = User::new();
    let node = user.start("barnabas");
    let server = format!("--bootstrap-server localhost:{}", node.port);
    user.run(0, &format!("barnabas topics create keyed --config cleanup.policy=compact {server}"));
    let partition = |topic| json!({ "topic": topic, "partition": 0, "offset": 99 });
    std::fs::write(user.path("plan"), json!({ "partitions": [partition("keyed")] }).to_string()).unwrap();
    let perf = "producer-perf-test --topic keyed --num-records 1 --record-size 1 --throughput -1";
    for (line, code) in [
        ("echo a | barnabas kafka-console-producer --topic keyed", 1),
        ("echo a | barnabas console-producer --topic keyed --sync", 1),
        ("barnabas console-producer --topic keyed < /", 1),
        (
            r"printf 'a\tb\rc\td\r\n' | barnabas console-producer --topic keyed --reader-property parse.key=true",
            0,
        ),
        (&format!("barnabas {perf}"), 1),
        ("barnabas delete-records --offset-json-file plan", 1),
        ("barnabas kafka-delete-records --offset-json-file plan", 0),
        ("barnabas consumer-groups --delete --group none", 1),
        ("barnabas console-consumer --topic keyed --from-beginning --max-messages 1 > /dev/full", 1),
    ] {
        user.run(code, &format!("{line} {server}"));
    }
    user.expect(0, &format!("barnabas get-offsets --topic keyed {server}"), "keyed:0:2\n");
}

#[test]
fn the_request_latency_of_the_performance_test_excludes_lingering() {
    let user = User::new();
    let node = user.start("barnabas");
    let server = format!("--bootstrap-server localhost:{}", node.port);
    let load = "--num-records 3 --record-size 1 --throughput 2 --command-property linger.ms=60000";
    let output =
        user.run(0, &format!("barnabas producer-perf-test --topic t {load} --print-metrics {server}"));
    let last_number = |text: &str| text.rsplit(' ').next().unwrap().parse::<f64>().unwrap();
    let record_ms = last_number(output.rsplit_once(" ms max latency").unwrap().0);
    let request_ms = last_number(output.lines().find(|line| line.contains("request-latency-max")).unwrap());
    assert!(0.0 < request_ms && request_ms < record_ms, "{output}");
}

#[test]
fn each_argument_takes_effect_or_is_named() {
    let user = User::new();
    let node = user.start("barnabas");
    let run = |code, line: &str, part| {
        user.expect(code, &format!("barnabas {line} --bootstrap-server localhost:{}", node.port), part)
    };
    run(0, "topics create a b c d --config retention.ms=60000 cleanup.policy=compact", "Created topic d.");
    let described: Value = run(0, "topics describe b d --json", "").parse().unwrap();
    assert_eq!(described[1]["configs"], json!({ "cleanup.policy": "compact", "retention.ms": "60000" }));
    run(1, "topics delete a none b", "'none' does not exist");
    run(1, "topics delete c --if-exists d", "The argument 'd' has no effect");
    run(1, "groups delete g --dry-run", "--dry-run has no effect without 'groups reset'");
    assert!(!run(1, "users add alice canary", "The password is asked for").contains("canary"));
    let alter = "configs --alter --entity-type brokers --entity-default --add-config min.insync.replica=2";
    run(0, alter, "Did you mean min.insync.replicas?");
    run(0, "topics list c", "WARN The argument 'c' has no effect");
    run(0, "kafka-topics --describe --topic c d", "WARN The argument 'd' has no effect");
    assert_eq!(run(0, "topics list", ""), "c\nd\n");
}

#[test]
fn a_pattern_changes_only_the_topics_that_were_meant() {
    let user = User::new();
    let node = user.start("barnabas");
    let line = |line: &str| format!("barnabas {line} --bootstrap-server localhost:{}", node.port);
    let run = |code, words: &str, part| user.expect(code, &line(words), part);
    let on_terminal = |code, words: &str, answer: &str| {
        user.expect(code, &format!("echo {answer} | script -qec \"{}\" /dev/null", line(words)), "(y/n)")
    };
    run(0, "topics create orders orders-1 orders-2 orders-3 a.b a-b c.d c-d e", "");
    for words in [
        "topics delete 'orders-*'",
        "topics delete --topic 'e,orders-*'",
        "topics alter 'orders-*' --config retention.ms=1ms",
        "topics alter 'orders-*' --partitions 2",
        "topics alter 'orders-*' --replication-factor 1",
        &format!("mirror create m --source localhost:{} --topics 'orders-*'", node.port),
    ] {
        assert!(run(1, words, "orders-.*'").contains("orders(-)*'"));
    }
    assert_eq!(run(0, "topics delete --topic a.b", ""), "Deleted topic a.b.\n");
    assert!(!run(0, "topics delete c.d,e", "Deleted topic e.").contains("c-d"));
    assert!(on_terminal(1, "topics delete 'orders.*'", "n").contains("matches 4 topics"));
    on_terminal(1, "topics alter 'orders.*' --partitions 2", "n");
    on_terminal(0, "topics delete 'orders-[1]'", "yes");
    assert_eq!(user.run(0, &format!("{} 2>/dev/null", line("topics delete '.*2'"))), "");
    assert_eq!(run(0, "topics list", ""), "a-b\nc-d\norders\norders-3\n");
    run(0, "topics describe orders", "PartitionCount: 1");
    run(0, "topics alter orders --partitions 2", "Added partitions to topic orders.");
    let output = run(1, "topics alter 'orders.*' --partitions 2", "Added partitions to topic orders-3.");
    assert!(output.contains("topic orders was refused"), "{output}");

    assert_eq!(run(0, "kafka-topics --delete --topic 'orders-*,a.b'", ""), "");
    assert_eq!(run(0, "topics list", ""), "c-d\norders-3\n");
}

#[test]
fn partitions_without_an_offset_count_for_the_lag_and_the_reset() {
    let user = User::new();
    let node = user.start("barnabas");
    let server = format!("--bootstrap-server localhost:{}", node.port);
    let run = |line: &str, part| user.expect(0, &format!("{line} {server}"), part);
    run("barnabas topics create t --partitions 2", "");
    run("seq 20 | sed 's/$/\tx/' | barnabas console-producer --topic t --reader-property parse.key=true", "");
    run("barnabas groups reset g --topic t:0 --to-earliest --execute", "");
    let lags = || {
        let groups: Value = run("barnabas groups describe g --json", "").parse().unwrap();
        Vec::from_iter(
            groups[0]["offsets"].as_array().unwrap().iter().map(|row| row["lag"].as_i64().unwrap()),
        )
    };
    let before = lags();
    assert!(before.iter().sum::<i64>() == 20 && before[1] > 0, "{before:?}");
    run("barnabas kafka-consumer-groups --describe --group g", "in 1 partition of its topics, such as t-1");
    run("barnabas groups reset g --all-topics --to-current --execute", "They stay without one");
    assert_eq!(lags(), before);
    run("barnabas groups reset g --all-topics --to-latest --execute", "");
    assert_eq!(lags(), [0, 0]);
}

#[test]
fn a_directory_with_a_suspicious_name_is_formatted_only_on_request() {
    let user = User::new();
    let standard = include_str!("../../../../../config/server.properties").replace("://:", "://localhost:");
    for (value, words) in [("d # my disk", "a comment"), ("~/d", "home directory"), ("$HOME/d", "variable")] {
        std::fs::write(user.path("f"), format!("log.dirs={value}\n{}", standard.replace("log.dirs", "#")))
            .unwrap();
        let text = user.expect(1, "barnabas check-config f", "warning: f:1: log.dirs: ");
        assert!(text.contains(words), "{text}");
        let text = user.expect(1, &format!("barnabas server f --port {}", unused_ports()), "not formatted");
        assert!(!user.path(value).exists());
        user.expect(0, text.rsplit_once("format it first: ").unwrap().1, "f:1: log.dirs: ");
        assert!(user.start("barnabas server f").output.contains("warning: f:1: log.dirs: "));
    }
}

#[test]
fn every_kind_of_properties_file_gets_the_warnings() {
    let user = User::new();
    // The second line ends each command before it connects.
    user.run(0, r#"printf 'client.id="a"\nsecurity.protocol=NONE\n' > f"#);
    for line in [
        "topics list --command-config f",
        "kafka-console-producer --topic t --producer.config f --bootstrap-server localhost:1",
        "connect-standalone f",
        "connect-distributed f",
        "connect-mirror-maker f",
        "schema-registry f --override listeners=none",
        "console f",
        "streams-demo word-count f",
        "check-config /dev/null --override barnabas.alerts.file=f",
    ] {
        let text = user.run(1, &format!("barnabas {line}"));
        assert_eq!(
            text.matches("f:1: client.id: the quotes are part of the value").count(),
            1,
            "{line}: {text}"
        );
    }
}

#[test]
fn an_invalid_log_filter_is_named() {
    let user = User::new();
    let node = user.start("env BARNABAS_LOG=server=loud barnabas server --data data");
    assert!(node.output.contains("BARNABAS_LOG=server=loud is ignored"), "{}", node.output);
}
