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
