//! Tests `barnabas apply` and its run at startup.

use super::http::Http;
use super::secured::{AS_ADMIN, secured_node, until};
use super::user::{User, unused_ports, wait_until};

const SAMPLE: &str = include_str!("../../../../admin/tools/testdata/cluster.yaml");

#[test]
fn a_node_creates_the_file_and_the_command_changes_it() {
    let user = User::new();
    let write = |text: &str| std::fs::write(user.path("cluster.yaml"), text).unwrap();
    write(SAMPLE);
    let port = unused_ports();
    let node = user.start(&format!(
        "env SHOP_PASSWORD=s3cr3t BARNABAS_APPLY_FILE=cluster.yaml KAFKA_CREATE_TOPICS=bad:x:1,extra:2:1:compact \
         barnabas server --override super.users=User:ANONYMOUS --override group.initial.rebalance.delay.ms=0 \
         --override authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer \
         --override connect.listeners=http://127.0.0.1:{port} --override barnabas.schema.registry.listener=127.0.0.1:{}",
        port + 1
    ));
    let connect = format!("--connect-url http://127.0.0.1:{port}");
    wait_until(|| user.run(0, &format!("barnabas connectors list {connect}; true")).contains("archive"));
    assert!(user.read(&format!("{}.out", node.port)).contains("\"bad:x:1\" is not NAME:PARTITIONS"));
    let apply = |code, arguments: &str, part: &str| {
        let server = format!("--bootstrap-server 127.0.0.1:{}", node.port);
        let output = user.expect(
            code,
            &format!("SHOP_PASSWORD=s3cr3t barnabas apply {arguments} {server} {connect}"),
            part,
        );
        assert!(!output.contains("s3cr3t"), "{output}");
        output
    };
    apply(0, "cluster.yaml", "Only the secrets that cannot be compared");
    let exported = apply(0, "--export", "- name: extra\n    partitions: 2");

    // One impossible change prevents the possible ones.
    let changed = SAMPLE.replace("7d", "1d").replace("1MiB", "2MiB").replace("orders.txt", "other.txt");
    for (old, new, error) in [
        ("partitions: 3", "partitions: 2", "partitions cannot be removed"),
        ("Factor: 1", "Factor: 2", "topics alter orders --replication-factor 2"),
        ("0.50", "much", "Invalid value much"),
        (r#""S", "#, "", "not compatible"),
        ("topics: orders", "tasks.max: many", "tasks.max"),
    ] {
        write(&changed.replace(old, new));
        apply(1, "cluster.yaml", error);
    }
    write(&changed);
    apply(0, "cluster.yaml --dry-run", "retention.ms: 604800000 -> 86400000");
    write(&exported);
    let delete_all = "cluster.yaml --delete topics,users,quotas,acls,schemas,connectors,configs";
    assert_eq!(apply(0, delete_all, ""), "Nothing to change.\n");

    write(&changed.replace("partitions: 3", "partitions: 4").replace(r#""L""#, r#""L", "XL""#));
    apply(0, "cluster.yaml", "0 created, 4 updated, 0 deleted.");
    user.run(0, &format!(
"S='--bootstrap-server 127.0.0.1:{}'; barnabas topics create dlq.jobs $S --config errors.deadletterqueue.group.enable=true && \
             barnabas configs $S --alter --group jobs --add-config errors.deadletterqueue.topic.name=dlq.jobs", node.port));
    write("{topics: [name: extra, name: 007]}");
    let kept = apply(0, "cluster.yaml --delete topics", "Nothing to change.");
    assert!(kept.contains("= topic dlq.jobs") && kept.contains("= topic orders"), "{kept}");
    let without_url =
        format!("barnabas apply cluster.yaml --delete topics --bootstrap-server 127.0.0.1:{}", node.port);
    user.expect(0, &without_url, "= topic orders");

    let rest = "users: []\nquotas: []\nacls: []\nschemas: []\nconnectors: []\n...\n";
    write("topics: [{name: orders}]\n");
    apply(1, "cluster.yaml --delete topics", "three dots");
    write(&format!("topics: []\n{rest}"));
    apply(1, delete_all, "lists no topic");
    write(&format!("topics: [{{name: orders}}]\n{rest}"));
    apply(0, delete_all, "0 created, 1 updated, 12 deleted.");
    let groups = "groups:\n  - name: jobs\n    config:\n      errors.deadletterqueue.topic.name: dlq.jobs\n";
    let rest = rest.replace("acls:", &format!("{groups}acls:"));
    apply(0, "--export", &format!("partitions: 4\n    replicationFactor: 1\n{rest}"));
}

#[test]
fn passwords_are_compared_and_the_caller_keeps_its_access() {
    let user = User::new();
    let _node = secured_node(&user);
    let file = "users: [{name: alice, password: {env: WORD}, mechanisms: SCRAM-SHA-256}]\n\
                acls: [{principal: 'User:alice', cluster: true, operations: [Alter, DescribeConfigs]}]";
    std::fs::write(user.path("alice.yaml"), file).unwrap();
    let as_admin =
        |password: &str| user.run(0, &format!("{AS_ADMIN} WORD='{password}' barnabas apply alice.yaml"));
    assert!(as_admin("first").contains("3 created"));
    assert!(as_admin("a b").contains("1 updated"));
    wait_until(|| as_admin("a b") == "Nothing to change.\n");
    let as_alice = "barnabas apply --command-config alice.properties -";
    let output = user.expect(
        0,
        &format!("{as_alice} --delete users,acls <<< '{{users: [], acls: []}}'"),
        "Nothing to change.",
    );
    assert_eq!(output.matches("your own access").count(), 3, "{output}");
    user.expect(
        1,
        &format!("{as_alice} --create-only <<< 'topics: [name: orders]'"),
        "Describe --topic orders",
    );
}

#[test]
fn a_team_manages_its_prefix_with_only_its_own_rights() {
    let user = User::new();
    let _node = secured_node(&user);
    std::fs::create_dir(user.path("shop")).unwrap();
    let write = |name: &str, text: &str| std::fs::write(user.path(name), text).unwrap();
    write(
        "platform.yaml",
        "topics: [name: billing.a, name: shop.old]\nusers: [{name: alice, password: {env: WORD}}]\nacls:\n\
         - {principal: 'User:alice', topic: shop., patternType: prefixed, operations: All}\n\
         - {principal: 'User:alice', group: shop., patternType: prefixed, operations: All}\n\
         - {principal: 'User:alice', topic: billing.a, operations: All}",
    );
    user.run(0, &format!("{AS_ADMIN} WORD='a b' barnabas apply platform.yaml"));
    until(&user, "barnabas topics list --command-config alice.properties", "shop.old");
    write("shop/topics.yaml", "prefix: shop.\ntopics:\n- name: shop.a\n  partitions: ${var.count}\n...");
    write("shop/prod.yaml", "count: 2");
    write(
        "queue.json",
        r#"{"groups": [{"name": "shop.q", "config": {"share.auto.offset.reset": "earliest"}}]}"#,
    );
    let apply = |code, flags: &str, part: &str| {
        let line = "barnabas apply shop queue.json --delete topics,configs --command-config alice.properties";
        user.expect(code, &format!("{line} {flags}"), part)
    };
    apply(1, "", "the variable count is not defined");
    apply(2, "--var-file shop/prod.yaml --check", "Drift in 3 resources");
    apply(0, "--var-file shop/prod.yaml", "2 created, 0 updated, 1 deleted.");
    apply(0, "--var-file shop/prod.yaml --check", "No drift.");
    apply(2, "--var-file shop/prod.yaml --var count=3 --check", "partitions: 2 -> 3");
    user.expect(0, &format!("{AS_ADMIN} barnabas topics list"), "billing.a\norders\nshop.a\n");

    write("queue.json", r#"{"groups": [{"name": "shop.q", "deadLetterTopic": "shop.dlq"}]}"#);
    apply(1, "--var count=2", "must begin with 'dlq.'");
    write("queue.json", r#"{"groups": [{"name": "shop.q", "config": {}}]}"#);
    apply(0, "--var count=2", "share.auto.offset.reset: earliest -> (removed)");
    write("shop/topics.yaml", "{prefix: shop., topics: []}");
    apply(1, "", "shop/topics.yaml lists no topic");

    let rules = "{quotas: [{user: 'User:a', config: {request_percentage: 1}}], \
                 acls: [{principal: 'User:a', topic: a, host: localhost, operations: Read}]}";
    write("rules.yaml", rules);
    let refused = user.expect(1, &format!("{AS_ADMIN} barnabas apply rules.yaml"), "never matches the host");
    assert!(refused.contains("is a principal"), "{refused}");
}

#[test]
fn many_changes_take_few_requests() {
    let user = User::new();
    let port = unused_ports();
    let node = user.start(&format!("barnabas server --override barnabas.metrics.listener=127.0.0.1:{port}"));
    let list = |item: fn(usize) -> String| Vec::from_iter((0..30).map(item)).join(", ");
    let file = format!(
        "{{topics: [{}], quotas: [{}], groups: [{}]}}",
        list(|n| format!("name: t{n}")),
        list(|n| format!("{{user: u{n}, config: {{request_percentage: 1}}}}")),
        list(|n| format!("{{name: g{n}, config: {{share.auto.offset.reset: earliest}}}}")),
    );
    std::fs::write(user.path("many.yaml"), file).unwrap();
    for line in [
        "apply many.yaml",
        "topics alter 't.+' --config retention.ms=2d --partitions 2",
        "topics delete 't.+'",
    ] {
        user.run(0, &format!("barnabas {line} --bootstrap-server 127.0.0.1:{}", node.port));
    }
    let metrics = Http::default().get(&format!("http://127.0.0.1:{port}/metrics"));
    for name in
        ["CreateTopics", "CreatePartitions", "DeleteTopics", "IncrementalAlterConfigs", "AlterClientQuotas"]
    {
        let label = format!("request=\"{name}\"");
        let lines = metrics.lines().filter(|line| line.starts_with("kafka_network_requestmetrics_requests"));
        let counts = lines.filter(|line| line.contains(&label)).filter_map(|line| line.rsplit(' ').next());
        let count: u32 = counts.map(|count| count.parse::<u32>().unwrap()).sum();
        assert!((1..10).contains(&count), "{name}: {count}");
    }
}
