//! Help, misspelled words, exit codes, JSON and completion.

use serde_json::{Value, json};

use super::user::{Node, User};

#[test]
fn a_mistake_gets_one_line() {
    let user = User::new();
    for (line, code, part) in [
        ("topcis list", 2, "did you mean topics?"),
        ("kafka-topic.sh", 2, "did you mean kafka-topics?"),
        ("help grups", 2, "did you mean groups?"),
        ("a.properties", 2, "did you mean barnabas server a.properties?"),
        ("--prot 1", 2, "did you mean --port?"),
        ("--verison", 2, "did you mean --version?"),
        ("check-config f --overide a=b", 2, "did you mean --override?"),
        ("cluster strat", 2, "did you mean start?"),
        ("cluster start --node 3", 2, "did you mean --nodes?"),
        ("completion bsah", 2, "did you mean bash?"),
        ("topics lsit", 2, "did you mean list?"),
        ("topics list --jsno", 1, "did you mean --json?"),
        ("topics create t --partition 3", 1, "did you mean --partitions?"),
        ("topics create", 1, "TOPIC is missing"),
        ("topics delete t --json", 1, "only supported for list and describe"),
        ("kafka-topics --zookeeper z", 1, "did you mean --bootstrap-server?"),
        ("kafka-features descrbe", 1, "did you mean describe?"),
        ("kafka-metadata-quorum describe --staus", 1, "did you mean --status?"),
        ("kafka-metadata-shell --snapshto f", 1, "did you mean --snapshot?"),
        ("storage fromat", 1, "did you mean format?"),
        ("storage format --standalon", 1, "did you mean --standalone?"),
        ("acls alow alice", 2, "did you mean allow?"),
        ("dead-letters resend dlq.jobs", 1, "either --letter PARTITION:OFFSET or --all"),
        ("run-class kafka.tools.JmxTool", 1, "no JMX"),
        ("run-class kafka.tools.GetOfsetShell", 1, "did you mean GetOffsetShell?"),
    ] {
        let text = user.expect(code, &format!("barnabas {line}"), part);
        assert_eq!(text.lines().count(), 1, "{text}");
    }
    user.expect(1, "exec -a connect-standalone.sh barnabas f", "f: No such file");
}

#[test]
fn nouns_show_their_verbs() {
    let user = User::new();
    for (noun, code, verb) in [
        ("topics", 1, "create"),
        ("groups", 1, "reset"),
        ("leaders", 1, "elect"),
        ("quorum", 1, "replicas"),
        ("reassignments", 1, "cancel"),
        ("features", 1, "upgrade"),
        ("transactions", 1, "find-hanging"),
        ("storage", 1, "random-uuid"),
        ("cluster", 2, "status"),
    ] {
        user.expect(code, &format!("barnabas {noun}"), verb);
        user.expect(0, &format!("barnabas help {noun}"), &format!("\n  {verb} "));
    }
    user.expect(1, "barnabas kafka-e2e-latency --help", "--producer-acks");
    user.expect(0, "barnabas help groups", "see: barnabas kafka-consumer-groups --help");
    user.expect(0, "barnabas help check-config", "Usage: barnabas check-config ");
    user.expect(0, "barnabas help topics create", "usage: barnabas topics create TOPIC");
    for command in user.run(0, "barnabas completion -- barnabas ''").lines() {
        assert!(!user.run(0, &format!("barnabas help {command} 2>/dev/null")).is_empty(), "{command}");
    }
}

/// Starts a node with the topic `orders` and a group whose name contains shell syntax that must never be executed. Also
/// returns the `--bootstrap-server` argument for the node.
fn node_with_group(user: &User) -> (Node, String) {
    let node = user.start("barnabas");
    let server = format!("--bootstrap-server localhost:{}", node.port);
    user.run(0, &format!("barnabas topics create {server} orders"));
    user.run(0, &format!("barnabas groups reset 'a $(b)' --topic orders --to-latest --execute {server}"));
    (node, server)
}

#[test]
fn short_forms_exit_with_1_after_a_failure() {
    let user = User::new();
    let (_node, server) = node_with_group(&user);
    let plan =
        json!({ "version": 1, "partitions": [{ "topic": "orders", "partition": 0, "replicas": [7] }] });
    std::fs::write(user.path("plan"), plan.to_string()).unwrap();
    for (line, code) in [
        ("topics create orders", 1),
        ("topics delete none", 1),
        ("groups describe none", 1),
        ("groups describe none --json", 1),
        ("groups delete none", 1),
        ("groups reset g --topic none --to-latest --execute", 1),
        ("reassignments execute plan", 1),
        ("reassignments verify plan", 1),
        ("groups describe", 0),
        ("groups describe --state 'a $(b)'", 0),
        ("leaders elect", 0),
        // With Kafka's own command syntax, the exit codes are the same as Kafka's.
        ("kafka-consumer-groups --delete --group none", 0),
        ("topics stray --list", 0),
    ] {
        user.run(code, &format!("barnabas {line} {server}"));
    }
    let class = format!("exec -a kafka-run-class.sh barnabas kafka.tools.GetOffsetShell {server}");
    user.expect(0, &class, "orders:0:0");
}

#[test]
fn all_that_list_or_describe_print_json() {
    let user = User::new();
    let (_node, server) = node_with_group(&user);
    for (line, pointer, expected) in [
        ("topics list --exclude-internal", "/0/name", json!("orders")),
        ("topics describe orders", "/0/partitions/0/isr", json!([1])),
        ("topics describe --under-replicated-partitions", "", json!([])),
        ("groups list", "/0/group", json!("a $(b)")),
        ("groups list --share", "", json!([])),
        ("groups describe", "/0/offsets/0/lag", json!(0)),
        ("quorum describe", "/leader", json!(1)),
        ("quorum replicas", "/0/role", json!("leader")),
        ("reassignments list", "", json!([])),
    ] {
        let value: Value = user.run(0, &format!("barnabas {line} --json {server}")).parse().unwrap();
        assert_eq!(value.pointer(pointer), Some(&expected), "{line}: {value}");
    }
}

#[test]
fn bash_completes_topics_groups_and_values() {
    let user = User::new();
    let (_node, server) = node_with_group(&user);
    let server = server.replace(':', " : ");
    for (words, expected) in [
        (format!("barnabas topics describe {server} o"), "orders"),
        (format!("kafka-console-consumer.sh {server} --topic = o"), "orders"),
        (format!("barnabas groups delete {server} ''"), r"a\ \$\(b\)"),
        (format!("barnabas configs {server} --entity-type brokers --entity-name ''"), "1"),
        ("barnabas topics create t --config cleanup.policy =".to_owned(), "compact delete"),
        ("barnabas --po".to_owned(), "--port"),
    ] {
        let complete = r#"COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _barnabas; echo -n "${COMPREPLY[*]}""#;
        let line = format!("eval \"$(barnabas completion bash)\"; COMP_WORDS=({words}); {complete}");
        // Retry, because completion offers nothing if the node answers too slowly, which can happen on a busy machine.
        let offered = (0..20).map(|_| user.run(0, &line)).find(|text| !text.is_empty());
        assert_eq!(offered.as_deref(), Some(expected), "{words}");
    }
}
