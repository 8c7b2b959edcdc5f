//! Mirrors one node to another, promotes the copy, and lets the old primary follow it.

use super::http::Http;
use super::user::{Node, User, unused_ports, wait_until};

#[test]
fn a_topic_and_its_group_move_to_another_cluster_and_back() {
    let user = User::new();
    let nodes = ["a", "b"].map(|name| user.start(&format!("barnabas server --data {name}")));
    let [a, b] = nodes.each_ref().map(|node| format!("127.0.0.1:{}", node.port));
    let [at_a, at_b] = [&a, &b].map(|address| format!("--bootstrap-server {address}"));
    user.run(0, &format!("barnabas topics create orders --config retention.ms=987654321 {at_a}"));
    user.run(0, &format!("printf 'first\\nsecond\\n' | barnabas produce orders {at_a}"));
    user.run(0, &format!("barnabas groups reset g --topic orders --to-offset 1 --execute {at_a}"));

    user.expect(1, &format!("barnabas mirror create old --source {b} {at_b}"), "is this cluster");
    let create = format!("barnabas mirror create old --source {a} --topics orders {at_b}");
    user.expect(1, &format!("{create} --config topics.exlude=x"), "Did you mean topics.exclude?");
    user.expect(
        0,
        &format!("{create} --config security.protocol=PLAINTEXT --config ssl.key.password=canary"),
        "1 topic with 1 partition, 1 group",
    );
    assert!(!user.run(0, &format!("barnabas mirror status --json {at_b}")).contains("canary"));
    user.expect(1, &format!("echo early | barnabas produce orders {at_b}"), "is a mirror");
    user.run(0, r#"echo '{"partitions":[{"topic":"orders","partition":0,"offset":-1}]}' > all.json"#);
    let delete = format!("barnabas kafka-delete-records --offset-json-file all.json {at_b} || true");
    user.expect(0, &delete, "PolicyViolation");
    for change in ["--partitions 2", "--config retention.ms=1ms", "--delete-config retention.ms"] {
        user.expect(
            1,
            &format!("barnabas topics alter orders {change} {at_b}"),
            "is a copy of the mirror old",
        );
    }
    for config in ["retention.ms=987654321", "unclean.leader.election.enable=true"] {
        user.run(0, &format!("barnabas topics alter orders --config {config} {at_b}"));
    }
    user.expect(0, &format!("barnabas mirror freeze-acls old {at_b}"), "no longer follow");
    user.expect(1, &format!("barnabas mirror delete old {at_b}"), "needs the mirror");
    user.expect(1, &format!("barnabas mirror promote old {at_b}"), "--all-topics");
    user.expect(0, &format!("barnabas mirror promote old --all-topics {at_b}"), "orders  0          2");
    user.expect(0, &format!("barnabas topics describe orders {at_b}"), "retention.ms=987654321");
    // As a coordinator does that was frozen during the promotion.
    user.run(0, "echo client.id=barnabas-mirror-coordinator-1 > frozen");
    let rewind = "barnabas groups reset g --topic orders --to-offset 0 --execute --command-config frozen";
    user.expect(1, &format!("{rewind} {at_b}"), "olicy");
    user.expect(0, &format!("barnabas groups describe g {at_b} | tr -s ' '"), "g orders 0 1 2 1");

    user.run(0, &format!("echo third | barnabas produce orders {at_b}"));
    user.run(0, &format!("echo late | barnabas produce orders {at_a}"));
    user.run(0, &format!("barnabas mirror create back --source {b} --topics orders {at_a}"));
    user.expect(1, &format!("barnabas mirror follow back --all-topics {at_a}"), "add --discard");
    user.expect(
        0,
        &format!("barnabas mirror follow back --all-topics --discard {at_a}"),
        "not in the source",
    );
    wait_until(|| user.run(0, &format!("barnabas consume orders {at_a}")).contains("first\nsecond\nthird\n"));
    user.expect(0, &format!("barnabas mirror verify back {at_a}"), "no difference");
    user.run(0, &format!("barnabas mirror delete old {at_b}"));
    for node in nodes {
        node.stop();
    }
}

#[test]
fn a_source_that_is_restored_from_an_older_copy_stops_the_mirror() {
    let user = User::new();
    let at = |node: &Node| format!("--bootstrap-server 127.0.0.1:{}", node.port);
    let destination = user.start("barnabas server --data b");
    let at_b = at(&destination);
    let source = user.start("barnabas server --data a");
    user.run(0, &format!("barnabas topics create t {0} && echo kept | barnabas produce t {0}", at(&source)));
    source.stop();
    user.run(0, "cp -a a older");

    let source = user.start("barnabas server --data a");
    user.run(
        0,
        &format!("echo lost | barnabas produce t {0} && echo lost | barnabas produce t {0}", at(&source)),
    );
    user.run(0, &format!("barnabas mirror create m --source 127.0.0.1:{} --topics t {at_b}", source.port));
    wait_until(|| user.run(0, &format!("barnabas consume t {at_b}")).contains("kept\nlost\nlost\n"));
    source.stop();

    // It gives the same offsets and the same leader epoch to other records.
    let source = user.start("barnabas server --data older");
    user.run(0, &format!("printf 'new\\nnew\\nnew\\n' | barnabas produce t {}", at(&source)));
    let alter = |node: &Node| format!("barnabas mirror alter m --source 127.0.0.1:{} {at_b}", node.port);
    user.expect(1, &alter(&destination), "the mirror was created for");
    user.run(0, &alter(&source));
    wait_until(|| {
        user.run(0, &format!("barnabas mirror status {at_b} || true")).contains("has lost records")
    });
    let follow = format!("barnabas mirror follow m --topic t --discard {at_b} | tr -s ' '");
    user.expect(0, &follow, "t 0 1 2 not in the source");
    wait_until(|| user.run(0, &format!("barnabas consume t {at_b}")).contains("kept\nnew\nnew\nnew\n"));
    source.stop();
    destination.stop();
}

#[test]
fn pauses_hidden_groups_and_interrupted_promotions_are_reported() {
    let user = User::new();
    let port = unused_ports();
    user.run(0, &format!("barnabas secure --host localhost --port {port} --folder c"));
    let source = user.launch("barnabas server c/node-1.properties", 1);
    let metrics = format!("127.0.0.1:{}", unused_ports());
    let destination =
        user.start(&format!("env BARNABAS_METRICS_LISTENER={metrics} barnabas server --data b"));
    let at_b = format!("--bootstrap-server 127.0.0.1:{}", destination.port);
    wait_until(|| user.read("1.out").contains("is ready"));
    user.run(0, "barnabas profiles set admin --from-file c/admin.properties");
    let as_admin = |line: &str| user.run(0, &format!("{line} --profile admin"));
    as_admin("echo secret | barnabas users add reader");
    as_admin("barnabas topics create t");
    as_admin("barnabas groups reset g --topic t --to-offset 0 --execute");
    as_admin("barnabas acls allow reader --topic t --operation Read --operation DescribeConfigs");
    user.run(0, "echo secret | barnabas profiles set reader --from-file c/admin.properties --user reader --share-login");

    let login = "--source-config .config/barnabas/profiles/reader.properties";
    let create = format!("barnabas mirror create m --source localhost:{port} {login} {at_b}");
    user.expect(0, &create, "may not see all groups");
    user.run(0, &format!("barnabas mirror pause m {at_b}"));
    wait_until(|| {
        let text = Http::default().get(&format!("http://{metrics}/metrics"));
        let lag = text.lines().find(|line| line.starts_with("barnabas_mirror_lag_seconds"));
        lag.is_some_and(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap() > 1.5)
    });
    user.run(0, &format!("barnabas mirror resume m {at_b}"));

    let promote = format!("barnabas mirror promote m --all-topics {at_b}");
    user.expect(1, &promote, "or add --skip-hidden-groups");
    as_admin("barnabas acls allow reader --cluster --operation Describe");
    user.expect(1, &format!("{promote} --skip-hidden-groups --timeout 4s"), "the group g cannot be read");

    let status = format!("barnabas mirror status --json {at_b}");
    let is_promoting = format!("until {status} | grep -q promoting; do sleep 0.05; done");
    user.expect(
        130,
        &format!("set -m; {promote} & {is_promoting}; kill -INT $!; wait $!"),
        "Nothing was promoted. The mirror goes on.",
    );
    assert!(!user.run(0, &format!("{status} || true")).contains("promoting"));

    as_admin("barnabas acls allow reader --group g --operation Describe");
    as_admin(
        "barnabas kafka-acls --remove --force --allow-principal User:reader --cluster --operation Describe",
    );
    user.expect(1, &promote, "or add --skip-hidden-groups");
    user.expect(0, &format!("{promote} --skip-hidden-groups"), "may not see all groups");
    user.expect(0, &format!("barnabas groups describe g {at_b} | tr -s ' '"), "g t 0 0 0 0");
    source.stop();
    destination.stop();
}

#[test]
fn an_incomplete_copy_is_not_promoted() {
    let user = User::new();
    let quick = "env KAFKA_LOG_CLEANER_BACKOFF_MS=100 KAFKA_LOG_RETENTION_CHECK_INTERVAL_MS=100";
    let nodes = ["a", "b"].map(|name| user.start(&format!("{quick} barnabas server --data {name}")));
    let [a, b] = nodes.each_ref().map(|node| format!("127.0.0.1:{}", node.port));
    let at_a = |line: &str| user.run(0, &format!("barnabas {line} --bootstrap-server {a}"));
    let at_b = |code, line: &str| user.run(code, &format!("barnabas {line} --bootstrap-server {b} 2>&1"));
    let compacted =
        "--config cleanup.policy=compact --config delete.retention.ms=1 --config max.compaction.lag.ms=1";
    for (topic, configs) in [("deleted", compacted), ("updated", compacted), ("emptied", "")] {
        at_a(&format!("topics create {topic} {configs}"));
        at_a(&format!("produce {topic} --key gone --value first"));
    }
    at_b(0, &format!("mirror create m --source {a} --topics '.*ed' --config refresh.interval.ms=200"));
    for topic in ["deleted", "updated", "emptied"] {
        wait_until(|| at_b(0, &format!("consume {topic}")).contains("first"));
    }

    at_b(0, "mirror pause m");
    at_a("produce deleted --key gone --tombstone");
    at_a("produce updated --key gone --value second --value third");
    wait_until(|| {
        at_a("produce deleted --key other --value value");
        !at_a("consume deleted --json").contains("gone") && !at_a("consume updated").contains("second")
    });
    at_b(0, "mirror alter m --config topic.properties.exclude=retention.ms");
    at_b(0, "topics alter emptied --config retention.ms=1ms");
    wait_until(|| !at_b(0, "consume emptied").contains("first"));
    at_b(0, "mirror alter m --delete-config topic.properties.exclude");
    at_b(0, "mirror resume m");

    let defects = [("deleted", "differs from the source in 1 key"), ("emptied", "lacks the offsets 0 to 0")];
    for (topic, defect) in defects {
        wait_until(|| at_b(0, "mirror status m").contains(defect));
        for (code, command) in
            [(1, "verify m"), (1, "follow m"), (1, "promote m --timeout 1s"), (0, "failover m")]
        {
            let output = at_b(code, &format!("mirror {command} --topic {topic}"));
            assert!(output.contains(defect), "{command}: {output}");
        }
    }
    at_b(0, "mirror promote m --topic updated");
    for node in nodes {
        node.stop();
    }
}

#[test]
fn a_tiered_primary_has_a_tiered_standby_and_fails_back_with_its_history() {
    let user = User::new();
    let quick = "env KAFKA_LOG_RETENTION_CHECK_INTERVAL_MS=100 KAFKA_LOG_INITIAL_TASK_DELAY_MS=0 \
                 BARNABAS_LOG=info KAFKA_RLMM_CONFIG_REMOTE_LOG_METADATA_TOPIC_NUM_PARTITIONS=1";
    let nodes = ["a", "b"].map(|name| {
        user.run(0, &format!("mkdir {name}-store"));
        user.start(&format!(
            "{quick} BARNABAS_REMOTE_URL=file://$PWD/{name}-store barnabas server --data {name}"
        ))
    });
    let [a, b] = nodes.each_ref().map(|node| format!("127.0.0.1:{}", node.port));
    let at =
        |address: &str, line: &str| user.run(0, &format!("barnabas {line} --bootstrap-server {address}"));
    let wait_for_upload = |address: &str, end: i64| {
        wait_until(|| {
            at(address, "kafka-get-offsets --topic t --time earliest-local").contains(&format!("t:0:{end}"))
        });
    };
    at(&a, "topics create t --config remote.storage.enable=true --config local.retention.ms=1");
    at(&a, "produce t --value history");
    wait_for_upload(&a, 1);
    at(&b, &format!("mirror create m --source {a} --topics t"));
    wait_for_upload(&b, 1);
    let turn_off = "barnabas topics alter t --config remote.storage.enable=false --config remote.log.delete.on.disable=true";
    user.expect(1, &format!("{turn_off} --bootstrap-server {b}"), "would delete its remote records");

    at(&b, "mirror failover m --all-topics");
    at(&a, "produce t --value late");
    wait_for_upload(&a, 2);
    at(&b, "produce t --value new");
    at(&a, &format!("mirror create back --source {b} --topics t"));
    at(&a, "mirror follow back --all-topics --discard");
    wait_for_upload(&a, 2);
    assert!(at(&a, "consume t").contains("history\nnew\n"));
    assert!(at(&a, "mirror verify back").contains("no difference"));
    // The old primary has not copied its history again.
    user.run(0, "grep 'continues at offset 1,' *.out");
    at(&a, "mirror promote back --all-topics");
    for node in nodes {
        node.stop();
    }
}
