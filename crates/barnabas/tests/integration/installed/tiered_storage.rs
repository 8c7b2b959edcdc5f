//! `barnabas tiered-storage`, and what `cluster status` says while the store fails.

use serde_json::{Value, json};

use super::user::{User, wait_until};

#[test]
fn a_tiered_topic_is_shown_and_verified_and_a_failing_store_is_named() {
    let user = User::new();
    let bucket = user.path("bucket");
    std::fs::create_dir(&bucket).unwrap();
    let url = format!("file://{}", bucket.display());
    let node = user.start(&format!(
        "barnabas --override barnabas.remote.url={url} --override barnabas.console.listener= \
         --override log.retention.check.interval.ms=100 --override rlmm.config.remote.log.metadata.topic.num.partitions=2"
    ));
    let line = |words: &str| format!("barnabas {words} --bootstrap-server localhost:{}", node.port);
    let status = || user.run(0, &line("tiered-storage status t --json")).parse::<Value>().unwrap()[0].clone();
    let produce = || user.run(0, &format!("seq -f %09999.0f 300 | {}", line("produce t")));
    let verify = |more: &str| line(&format!("tiered-storage verify --url {url} {more}"));

    user.expect(0, &line("tiered-storage status"), "No topic is tiered.");
    user.expect(1, &line("tiered-storage verify"), "Name the store");
    user.run(
        0,
        &line(
            "topics create t --config remote.storage.enable=true segment.bytes=1MiB local.retention.bytes=1",
        ),
    );
    produce();
    wait_until(|| status()["partitions"][0]["local_start_offset"].as_i64() > Some(100));
    assert!(status()["remote_bytes"].as_i64() > Some(1_000_000));
    user.expect(0, &format!("{} | wc -l", line("consume t")), "300");
    user.expect(0, &verify("--deep"), "Errors: 0. Warnings: 0.");

    user.run(0, &format!("rm {}/t-*/0/00000000000000000000-*.indexes", bucket.display()));
    let report: Value = user.run(1, &verify("t --json 2>/dev/null")).parse().unwrap();
    assert_eq!(report["errors"][0]["kind"], json!("missing_object"), "{report}");

    std::fs::rename(&bucket, user.path("away")).unwrap();
    std::fs::write(&bucket, "").unwrap();
    produce();
    wait_until(|| status()["problem"].as_str().is_some_and(|text| text.contains("bucket")));
    user.expect(1, &line("cluster status"), "tiered storage fails for 1 replica: broker 1: ");
}

#[test]
fn the_tools_name_a_failing_store() {
    let user = User::new();
    let bucket = user.path("bucket");
    std::fs::create_dir(&bucket).unwrap();
    let node = user.start(&format!(
        "barnabas --override barnabas.remote.url=file://{} --override barnabas.console.listener= \
         --override log.retention.check.interval.ms=100 --override rlmm.config.remote.log.metadata.topic.num.partitions=2",
        bucket.display()
    ));
    let line = |words: &str| format!("barnabas {words} --bootstrap-server localhost:{}", node.port);
    let status = || user.run(0, &line("tiered-storage status t --json")).parse::<Value>().unwrap()[0].clone();
    user.run(
        0,
        &line(
            "topics create t --config remote.storage.enable=true segment.bytes=1MiB local.retention.bytes=1",
        ),
    );
    user.run(0, &line("topics create local"));
    user.run(0, &format!("seq -f %09999.0f 300 | {}", line("produce t")));
    user.run(0, &format!("seq 3 | {}", line("produce local")));
    for (group, topic) in [("a", "local"), ("b", "t")] {
        user.run(0, &line(&format!("groups reset {group} --topic {topic} --to-latest --execute")));
    }
    wait_until(|| status()["partitions"][0]["local_start_offset"].as_i64() > Some(100));
    std::fs::rename(&bucket, user.path("away")).unwrap();
    std::fs::write(&bucket, "").unwrap();

    let cause = "Its disk or object store cannot be read. Tiered storage fails: broker 1: t-0: ";
    let offsets = || user.run(0, &line("consumer-groups --describe --all-groups"));
    let before = offsets();
    std::fs::write(user.path("short.properties"), "request.timeout.ms=5000").unwrap();
    for command in [
        "consumer-groups --reset-offsets --all-groups --all-topics --to-datetime 2020-01-01T00:00:00.000 --execute",
        "get-offsets --topic t --time 1",
        "consume t --since 1h",
    ] {
        user.expect(1, &line(&format!("{command} --command-config short.properties")), cause);
    }
    assert_eq!(offsets(), before);
    let consume = "kafka-console-consumer --topic t --partition 0 --offset 0 --timeout-ms 5000";
    user.expect(0, &line(consume), &format!("t-0 was not read to its end: KAFKA_STORAGE_ERROR: {cause}"));

    user.run(0, &line("topics delete t"));
    let failure = "broker 1: t-0 (deleted topic): cannot delete remote segments: ";
    wait_until(|| user.run(0, &line("tiered-storage status")).contains(failure));
    assert_eq!(status()["tiered"], json!(false));
    user.expect(1, &line("cluster status"), failure);
}
