//! `topics`, `groups`, `acls` and `quotas`: their tables, their errors, and what they print into a pipe.

use serde_json::{Value, json};

use super::secured::{AS_ADMIN, secured_node, until};
use super::user::{Node, User};

/// A node with ten records in each of the two partitions of `orders`. The group `billing` has read four of each.
fn shop(user: &User) -> (Node, impl Fn(i32, &str, &str) -> String) {
    let node = user.start("barnabas");
    let server = format!("--bootstrap-server localhost:{}", node.port);
    user.run(0, &format!("barnabas topics create orders --partitions 2 --config retention.ms=3d {server}"));
    user.run(0, &format!("for p in 0 1; do seq 10 | barnabas produce orders --partition $p {server}; done"));
    user.run(0, &format!("barnabas groups reset billing --topic orders --to-offset 4 --execute {server}"));
    let run = move |code, line: &str, part: &str| {
        user.expect(code, &format!("set -o pipefail; barnabas {line} {server} 2>&1 | tr -s ' '"), part)
    };
    (node, run)
}

#[test]
fn a_pipe_gets_the_output_of_kafkas_tools() {
    let user = User::new();
    let (node, _) = shop(&user);
    let printed = |line: &str| {
        user.run(0, &format!("barnabas {line} --bootstrap-server localhost:{} 2>/dev/null", node.port))
    };
    for (own, of_kafka) in [
        ("topics list", "kafka-topics --list"),
        ("topics describe orders", "kafka-topics --describe --topic orders"),
        ("groups list", "kafka-groups --list"),
        ("groups describe billing", "kafka-consumer-groups --describe --group billing"),
        ("groups describe --state", "kafka-consumer-groups --describe --all-groups --state"),
        (
            "groups reset billing --all-topics --by-duration 0s",
            "kafka-consumer-groups --reset-offsets --group billing --all-topics --by-duration PT0S",
        ),
    ] {
        let output = printed(own);
        assert!(output.contains("orders") || output.contains("billing"), "{own}: {output}");
        assert_eq!(output, printed(of_kafka), "{own}");
    }
}

#[test]
fn a_terminal_gets_sizes_settings_and_lags() {
    let user = User::new();
    let (node, run) = shop(&user);
    let list = format!("barnabas groups list --bootstrap-server localhost:{}", node.port);
    user.expect(0, &format!("script -qec '{list}' /dev/null | tr -s ' '"), "billing Classic Empty 12");
    run(0, "groups describe billing --table", "Group billing: Empty, 0 members, lag 12");
    run(0, "groups reset billing --all-topics --shift-by -1 --table", "billing orders 1 4 3 7");
    let described = run(0, "topics describe orders --table", "retention.ms 259200000 (3d) topic");
    assert!(described.contains("\n1 1 1 1 0 10 ") && !described.contains("segment.ms"), "{described}");
    run(0, "topics describe orders --configs", "segment.ms 604800000 (7d) default");
    let topics: Value = run(0, "topics describe orders --json", "").parse().unwrap();
    let size = topics[0]["size"].as_i64().unwrap();
    assert!(size > 100, "{topics}");
    run(0, "topics list --table", &format!("orders 2 1 {size} B"));
}

#[test]
fn a_mistake_gets_a_near_miss_and_the_next_command() {
    let user = User::new();
    let (_node, run) = shop(&user);
    for (line, part) in [
        ("topics describe ordres", "Did you mean 'orders'? To see the topics: barnabas topics list"),
        ("topics empty ordres", "Did you mean 'orders'?"),
        ("consume ordres", "Did you mean 'orders'?"),
        ("topics create t --config retention.sm=1", "Did you mean 'retention.ms'?"),
        ("topics create orders", "barnabas topics describe orders"),
        ("topics list --partitions 3", "--partitions cannot be used with 'topics list'"),
        ("groups describe biling", "Did you mean 'billing'? To see the groups: barnabas groups list"),
        ("groups delete biling", "Did you mean 'billing'?"),
        ("groups delete billing --topic orders", "barnabas groups delete-offsets"),
        ("groups reset billing --topic ordres --to-earliest", "Did you mean 'orders'?"),
        ("groups reset billing --topic orders:7 --to-earliest", "has no partition 7"),
        ("groups reset billing --to-earliest", "add --topic TOPIC or --all-topics"),
        ("groups reset billing --all-topics --to-datetime noon", "is not a time such as"),
        ("groups reset billing --from-file <(echo orders,0,1; echo orders,0,5)", "more than once"),
        ("acls list", "no authorizer"),
        ("acls allow alice --consumer --topic orders", "--group"),
        ("quotas set --user a --config producer_rate=1", " producer_byte_rate"),
    ] {
        let output = run(1, line, part);
        assert!(output.lines().count() == 1 && !output.contains("org.apache"), "{line}: {output}");
    }
    run(
        0,
        "groups reset billing --all-topics --to-datetime 2026-01-31",
        "Nothing was changed. With --execute",
    );
}

#[test]
fn a_deletion_says_what_it_did() {
    let user = User::new();
    let (_node, run) = shop(&user);
    let count = |records: usize| assert_eq!(run(0, "consume orders", "").lines().count(), records);
    run(1, "topics trim orders --offset 3", "one --partition");
    run(1, "topics trim orders --partition 0 --offset 11", "ends at offset 10");
    run(1, "topics empty 'orders-*'", "'orders-.*'");
    run(1, "topics trim orders --before 2999-01-01T00:00Z", "in the future");
    run(0, "topics empty orders --dry-run", "Would delete 20 records");
    run(0, "topics trim orders --before 1h", "Deleted 0 records");
    count(20);
    run(0, "topics trim orders --partition 0 --offset 3", "Deleted 3 records of topic orders.");
    count(17);
    run(0, "topics create keyed --config cleanup.policy=compact", "");
    run(1, "topics empty keyed --dry-run", "Add delete to its cleanup.policy");
    run(1, "topics empty keyed", "Add delete to its cleanup.policy");
    run(1, "groups delete-offsets billing --topic orders --topic keyed", "no such offset");
    run(0, "groups delete-offsets billing --topic orders:1", "in 1 partition of topic orders");
    let groups: Value = run(0, "groups describe billing --json", "").parse().unwrap();
    let offsets = &groups[0]["offsets"];
    assert_eq!([&offsets[0]["current_offset"], &offsets[1]["current_offset"]], [&json!(4), &Value::Null]);
    run(0, "topics empty 'ord.*'", "Deleted 17 records of topic orders.");
    run(0, "groups delete --all-groups", "selects 1 group:\n billing");
}

#[test]
fn an_ordinary_user_gets_what_the_acls_allow() {
    let user = User::new();
    let _node = secured_node(&user);
    let admin = |line: &str| format!("{AS_ADMIN} barnabas {line} 2>&1 | tr -s ' '");
    let alice = |line: &str| {
        format!("set -o pipefail; barnabas {line} --command-config alice.properties 2>&1 | tr -s ' '")
    };
    user.run(0, &format!("{AS_ADMIN} echo 'a b' | barnabas users add alice; barnabas topics create secrets"));
    user.run(0, &admin("groups reset billing --topic orders --topic secrets --to-latest --execute"));
    user.expect(
        0,
        &admin("acls allow alice --consumer --topic orders --group billing --table"),
        "Added 3 ACLs.",
    );
    until(&user, &alice("acls mine"), "GROUP billing Read, Describe");
    user.expect(0, &alice("acls mine --json"), r#""billing""#);
    for (line, reason) in [
        ("acls deny bob --topic 'ord*'", "is no wildcard"),
        ("acls allow bob --topic orders --allow-host localhost --table", "Give an IP address"),
        ("acls allow svc:billing --topic orders", "write User:svc:billing"),
        ("quotas set --user '*' --config request_percentage=5", "the default quota"),
    ] {
        user.expect(1, &format!("{AS_ADMIN} barnabas {line}"), reason);
    }
    let mine = user.expect(0, &alice("acls mine"), "TOPIC orders Read, Describe\n");
    assert!(mine.contains("You are User:alice.") && !mine.contains("secrets"), "{mine}");
    user.expect(0, &alice("acls mine --topic secrets"), "TOPIC secrets unknown");
    let described = user.expect(0, &alice("topics describe orders"), "PartitionCount: 1");
    assert!(described.contains("acls allow alice --operation DescribeConfigs --topic orders"), "{described}");
    user.expect(1, &alice("topics describe orders --configs"), "DescribeConfigs");
    user.run(0, &admin("acls allow alice --operation Describe --topic secretz"));
    until(&user, &alice("topics describe secretz"), "does not exist. To see");
    assert!(!user.expect(0, &alice("groups describe billing --table"), "orders 0 0 0 0").contains("secrets"));
    user.expect(1, &alice("topics empty orders"), "acls allow alice --operation Delete --topic orders");
    user.expect(1, &alice("quotas list"), "--operation DescribeConfigs --cluster");

    user.run(0, &admin("quotas set --user alice --config producer_byte_rate=1MiB request_percentage=50"));
    until(
        &user,
        &admin("quotas list"),
        "alice - - producer_byte_rate=1048576 (1.0 MiB), request_percentage=50",
    );
    user.expect(0, &admin("quotas delete --user alcie"), "Did you mean 'alice'?");
    user.expect(
        0,
        &admin("quotas delete --user alice --key request_percentage"),
        "Deleted request_percentage=50",
    );
    until(&user, &admin("quotas list"), "(1.0 MiB)\n");
}

#[test]
fn kafkas_tools_have_the_default_broker_under_our_names() {
    let user = User::new();
    let (node, _) = shop(&user);
    std::fs::write(user.path("client"), format!("bootstrap.servers=localhost:{}", node.port)).unwrap();
    let line = |tool: &str| format!("BARNABAS_COMMAND_CONFIG=client barnabas {tool} --topic orders");
    user.expect(0, &line("get-offsets"), "orders:1:10");
    user.expect(0, &line("configs --describe"), "retention.ms=259200000");
    user.expect(1, &line("kafka-get-offsets"), "bootstrap-server");
}

#[test]
fn the_help_fits_on_one_screen_and_the_rest_is_one_step_away() {
    let user = User::new();
    let help = user.expect(0, "barnabas --help", "barnabas help all");
    assert!(help.lines().count() < 24 && help.lines().all(|line| line.len() <= 80), "{help}");
    let all = user.run(0, "barnabas help all");
    let words = Vec::from_iter(all.split_whitespace().map(|word| word.trim_start_matches("kafka-")));
    let commands = user.run(0, "barnabas completion -- barnabas ''");
    let is_listed = |command: &&str| words.contains(command) || ["version", "server-start"].contains(command);
    assert_eq!(Vec::from_iter(commands.lines().filter(|command| !is_listed(command))), [""; 0]);
}
