//! Tests the text of a whole scrape with made-up values.

use actor::metrics::{GroupRow, PartitionRow, QuorumRow, SharePartitionRow, TopicCounts};
use metadata::image::MetadataImage;
use platform::Random;
use protocol::records::metadata::register_broker_record::BrokerEndpoint;
use protocol::records::metadata::{MetadataRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord};
use protocol::{ApiKey, ErrorCode};
use types::Uuid;

use super::*;

fn row(topic: &'static str, partition: i32, end: i64) -> PartitionRow {
    PartitionRow {
        topic: topic.into(),
        partition,
        counts: TopicCounts { messages_in: end as u64, bytes_in: end as u64 * 70, ..TopicCounts::default() },
        leader: 1,
        is_leader: true,
        is_in_sync: true,
        replicas: 1,
        in_sync_replicas: 1,
        min_in_sync_replicas: 1,
        is_offline: false,
        size: end as u64 * 70,
        segments: 1,
        log_start_offset: 0,
        log_end_offset: end,
        high_watermark: end,
        last_stable_offset: end,
        follower_lag: None,
    }
}

/// Brokers from 1 on, and the topic `a`, whose partitions have one replica each.
fn image(are_fenced: &[bool], leaders: &[i32]) -> Option<Arc<MetadataImage>> {
    let topic_id = Uuid::from_halves(1, 1);
    let mut records = vec![MetadataRecord::Topic(TopicRecord { name: "a".into(), topic_id })];
    for (broker_id, &fenced) in (1..).zip(are_fenced) {
        let end_points = vec![BrokerEndpoint { host: "localhost".into(), port: 9092, ..Default::default() }];
        let record = RegisterBrokerRecord { broker_id, fenced, end_points, ..Default::default() };
        records.push(MetadataRecord::RegisterBroker(record));
    }
    for (partition_id, &leader) in (0..).zip(leaders) {
        let replicas = vec![leader.max(1)];
        let isr = replicas.clone();
        let record = PartitionRecord { topic_id, partition_id, leader, replicas, isr, ..Default::default() };
        records.push(MetadataRecord::Partition(record));
    }
    let mut image = MetadataImage::default();
    for record in &records {
        image.apply(record, 0, &mut Default::default()).unwrap();
    }
    Some(Arc::new(image))
}

fn values(text: &str, start: &str) -> Vec<i64> {
    let lines = text.lines().filter(|line| line.starts_with(start));
    lines.map(|line| line.rsplit_once(' ').unwrap().1.parse().unwrap()).collect()
}

fn pushed(client_id: &str) -> telemetry::Pushed {
    let mut pushed = telemetry::Pushed::default();
    pushed.identity.push(("client_id".into(), client_id.into()));
    for name in ["kafka_client_lag", "kafka_client_sent_total"] {
        let labels = vec![("topic".into(), "\"\n".into())];
        pushed.values.insert(telemetry::Series { name: name.into(), labels }, 2.5);
    }
    pushed
}

fn scrape() -> Scrape {
    let mut metrics = Metrics {
        partitions: vec![row("a", 0, 5), row("a", 1, 0), row("empty", 0, 0)],
        image: image(&[false], &[1, 1]),
        ..Metrics::default()
    };
    metrics.all_topics = TopicCounts { messages_in: 7, bytes_in: 490, ..TopicCounts::default() };
    metrics.groups = vec![GroupRow {
        protocol: "classic",
        group: "a \"group\"\n".into(),
        state: "Stable",
        members: 2,
        offsets: vec![("a".into(), 0, 3), ("a".into(), 1, 0), ("gone".into(), 0, 9)],
    }];
    let account = quota::Account { kind: quota::Kind::Produce, user: "".into(), client_id: "c".into() };
    metrics
        .quotas
        .insert(account, quota::Usage { rate: 1024.0, throttles: 2, throttle_ms: 50, balance: 0.0 });
    let request = actor::legacy_clients::LegacyRequest {
        client_id: "sarama".into(),
        principal: "User:shop".into(),
        host: [10, 0, 0, 7].into(),
        api_key: ApiKey::OffsetCommit,
        version: 1,
    };
    metrics.legacy_clients.add(request, actor::legacy_clients::Usage { count: 3, last_seen_ms: 0 });
    metrics.telemetry = Some(telemetry::Snapshot {
        instances: vec![pushed("a").into(), pushed("b").into()],
        ..Default::default()
    });
    metrics.errors.insert((ApiKey::Produce, ErrorCode::KafkaStorageError.code()), 2);
    metrics.quorum = Some(QuorumRow {
        state: "leader",
        leader: 1,
        vote: 1,
        activity: actor::metrics::LogActivity {
            duration_us: 40_000_000,
            appended_records: 80,
            fetched_records: 20,
            commits: 4,
            commit_latency_us: 6000,
        },
        epoch: 2,
        high_watermark: 40,
        log_end_offset: 40,
        log_end_epoch: 2,
        voters: 1,
        is_active_controller: true,
        metadata_version: 30,
        last_applied_offset: 39,
        active_brokers: 1,
        topics: 2,
        partitions: 3,
        ..QuorumRow::default()
    });
    let mut traffic = Traffic::default();
    traffic.on_opened(0);
    traffic.on_opened(0);
    traffic.on_closed(0);
    for _ in 0..10 {
        let api = traffic.api_mut(ApiKey::Produce.code()).unwrap();
        api.on_request(12);
        api.on_response(1500);
    }
    assert!(traffic.api_mut(-1).is_none() && traffic.api_mut(i16::MAX).is_none());
    let listeners = Arc::from(["PLAINTEXT".to_owned()]);
    Scrape {
        node_id: 1,
        listeners,
        certificates: Vec::new(),
        events: Default::default(),
        findings: Vec::new(),
        services: Default::default(),
        backups: None,
        mirrors: None,
        has_exporter_names: true,
        metrics,
        traffic: vec![(ActorId::Quorum, traffic)],
        ..Scrape::default()
    }
}

fn text(scrape: &Scrape) -> String {
    let mut text = Vec::new();
    scrape.write(&mut text).unwrap();
    let text = String::from_utf8(text).unwrap();
    // The metrics of the process differ between runs, so they are left out.
    text.split("# HELP process_cpu_seconds_total").next().unwrap().to_owned()
}

/// Compares a scrape with `testdata/metrics.txt`. To regenerate that file, run `REWRITE=1 cargo test -p server
/// metrics`.
#[test]
fn the_text_of_a_scrape_is_unchanged() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/testdata/metrics.txt");
    let text = text(&scrape());
    if std::env::var_os("REWRITE").is_some() {
        std::fs::write(path, &text).unwrap();
    }
    assert_eq!(text, std::fs::read_to_string(path).unwrap());
}

/// `REWRITE=1 cargo test -p server metrics` rewrites the manual's table too.
#[test]
fn the_manual_lists_every_metric() {
    // Services, share partitions, tiered topics and quotas have metrics only while they exist.
    let mut scrape = scrape();
    scrape.services.insert("console", ServiceStatus::default());
    scrape.metrics.remote.insert("a".into(), Default::default());
    scrape.backups = Some(Default::default());
    let received = std::time::Instant::now();
    scrape.mirrors = Some(MirrorStatus {
        received,
        report: "".into(),
        gauges: [("m".to_owned(), Default::default())].into(),
        failure: None,
    });
    scrape.metrics.shares.partitions.push(SharePartitionRow {
        group: "g".into(),
        topic: "a".into(),
        partition: 0,
        sizes: Default::default(),
        lag: 0,
        lock_timeouts: 0,
    });
    for kind in [quota::Kind::Fetch, quota::Kind::Request, quota::Kind::Mutation] {
        let account = quota::Account { kind, user: "".into(), client_id: "c".into() };
        let usage = quota::Usage { rate: 0.0, throttles: 0, throttle_ms: 0, balance: 0.0 };
        scrape.metrics.quotas.insert(account, usage);
    }
    scrape.metrics.telemetry = Some(telemetry::Snapshot::default());
    let mut text = Vec::new();
    scrape.write(&mut text).unwrap();

    let mut rows = Vec::new();
    for family in String::from_utf8(text).unwrap().split("# HELP ").skip(1) {
        let mut lines = family.lines();
        let (name, help) = lines.next().unwrap().split_once(' ').unwrap();
        let (_, kind) = lines.next().unwrap().rsplit_once(' ').unwrap();
        rows.push([format!("`{name}`"), kind.to_owned(), help.to_owned()]);
    }
    rows.sort();
    testkit::manual::assert_table("reference/metrics.md", ["Name", "Type", "Meaning"], &rows);
}

#[test]
fn the_lag_comes_from_an_in_sync_replica_or_else_from_the_leader() {
    for (committed, is_in_sync, leader, told, lag, unknown) in [
        (3, true, 2, None, Some(2), 0),
        (3, false, 2, Some(9), Some(6), 0),
        (3, false, 2, None, None, 1),
        (3, false, -1, None, None, 0),
        (7, true, 2, None, Some(0), 0),
        (-1, true, 2, None, None, 0),
        // As in kafka_exporter and kafka-consumer-groups, records count after retention has deleted them.
        (0, true, 2, None, Some(5), 0),
    ] {
        let mut scrape = scrape();
        scrape.metrics.image = image(&[false, false], &[leader]);
        scrape.metrics.partitions[0] =
            PartitionRow { leader, is_leader: false, is_in_sync, log_start_offset: 1, ..row("a", 0, 5) };
        scrape.metrics.groups[0].offsets = vec![("a".into(), 0, committed)];
        scrape.high_watermarks = HighWatermarks::from_iter(told.map(|end| (("a".into(), 0), end))).into();
        let text = text(&scrape);
        assert_eq!(values(&text, "kafka_consumergroup_lag{"), Vec::from_iter(lag), "{committed} {told:?}");
        assert_eq!(values(&text, "kafka_consumergroup_lag_sum{"), [lag.unwrap_or(0)]);
        assert_eq!(values(&text, "barnabas_consumergroup_lag{"), [lag.unwrap_or(0)]);
        assert_eq!(values(&text, "barnabas_consumergroup_lag_unknown_partitions "), [unknown]);
    }
}

#[test]
fn one_node_of_any_cluster_serves_each_series_of_the_exporter() {
    for seed in 0..100 {
        let mut random = Random::new(seed);
        let are_fenced: Vec<bool> = (0..3).map(|_| random.one_in(2)).collect();
        let mut leader = || match random.below(3) as usize {
            index if are_fenced[index] => -1,
            index => index as i32 + 1,
        };
        let leaders = [leader(), leader(), leader(), leader()];
        // Fenced brokers may be down, so nothing may depend on them. Node 4 is the active controller.
        let mut all = Vec::new();
        for node_id in (1..=4).filter(|id| are_fenced.get(*id as usize - 1) != Some(&true)) {
            let quorum = Some(QuorumRow { is_active_controller: node_id == 4, ..QuorumRow::default() });
            let metrics = Metrics { image: image(&are_fenced, &leaders), quorum, ..Metrics::default() };
            let scrape = Scrape { node_id, metrics, ..Scrape::default() };
            exporter::write(&scrape, &mut Exposition::new(&mut all)).unwrap();
        }
        let all = String::from_utf8(all).unwrap();
        let active = are_fenced.iter().filter(|is_fenced| !**is_fenced).count();
        assert_eq!(values(&all, "kafka_brokers "), [active as i64], "{seed}");
        assert_eq!(values(&all, "kafka_broker_info{").len(), active, "{seed}");
        assert_eq!(values(&all, "kafka_topic_partitions{"), [4], "{seed}");
        for (index, leader) in leaders.into_iter().enumerate() {
            let of = |name| {
                values(&all, &format!("kafka_topic_partition_{name}{{topic=\"a\",partition=\"{index}\""))
            };
            let is_online = leader >= 0;
            assert_eq!(of("leader"), Vec::from_iter(is_online.then_some(i64::from(leader))), "{seed}");
            assert_eq!(of("in_sync_replica"), [i64::from(is_online)], "{seed}");
            assert_eq!(of("leader_is_preferred"), [i64::from(is_online)], "{seed}");
            assert_eq!(of("under_replicated_partition"), [i64::from(!is_online)], "{seed}");
            assert_eq!(of("replicas"), [1], "{seed}");
        }
    }
}

#[test]
fn an_isolated_node_leaves_its_groups_and_partitions_to_their_successors() {
    let mut scrape = scrape();
    scrape.metrics.add(Metrics { is_isolated: true, ..Metrics::default() });
    scrape.metrics.add(Metrics::default());
    let text = text(&scrape);
    for start in ["kafka_broker", "kafka_topic_", "kafka_consumergroup_", "barnabas_consumergroup_lag{"] {
        assert_eq!(values(&text, start), [0; 0], "{start}");
    }
}

#[test]
fn the_setting_turns_off_the_names_of_the_exporter_and_no_others() {
    let is_of_exporter = |line: &&str| {
        ["kafka_broker", "kafka_topic_", "kafka_consumergroup_"].iter().any(|start| line.contains(start))
    };
    let with = text(&scrape());
    let without = text(&Scrape { has_exporter_names: false, ..scrape() });
    assert_eq!(
        Vec::from_iter(without.lines()),
        Vec::from_iter(with.lines().filter(|line| !is_of_exporter(line)))
    );
    for shipped in ["alerts.yml", "dashboard.json"] {
        let path = format!("{}/../../../monitoring/{shipped}", env!("CARGO_MANIFEST_DIR"));
        assert_eq!(std::fs::read_to_string(path).unwrap().lines().find(is_of_exporter), None);
    }
}

#[test]
fn replicas_without_a_log_count_as_offline() {
    let mut scrape = scrape();
    scrape.metrics.partitions[0].is_offline = true;
    scrape.metrics.add(Metrics { replicas_without_log: 2, ..Metrics::default() });
    assert!(text(&scrape).contains("\nkafka_server_replicamanager_offlinereplicacount 3\n"));
}

#[test]
fn tiered_topics_add_up_over_shards_and_a_failure_has_its_reason() {
    let mut scrape = scrape();
    assert!(!text(&scrape).contains("remote"));
    for (topic, problem) in [("a", None), ("a", Some("a-1: \"SlowDown\"")), ("b", None)] {
        let mut statistics =
            tiering::TopicStatistics { problem: problem.map(String::from), ..Default::default() };
        statistics.counters.copy_bytes = 10;
        statistics.gauges.failing_partitions = problem.is_some().into();
        scrape.metrics.add(Metrics { remote: [(topic.into(), statistics)].into(), ..Metrics::default() });
    }
    let text = text(&scrape);
    for line in [
        "kafka_server_brokertopicmetrics_remotecopybytes_total 30",
        r#"kafka_server_brokertopicmetrics_remotecopybytes_total{topic="a"} 20"#,
        "barnabas_remote_failing_partitions 1",
        r#"barnabas_remote_failure_info{reason="a-1: \"SlowDown\""} 1"#,
    ] {
        assert!(text.lines().any(|found| found == line), "{line}");
    }
}

#[test]
fn a_name_is_explained_once_and_before_its_samples() {
    let mut known = std::collections::BTreeSet::new();
    let mut current = String::new();
    for scrape in [scrape(), Scrape::default()] {
        known.clear();
        for line in text(&scrape).lines() {
            if let Some(rest) = line.strip_prefix("# TYPE ") {
                current = rest.split(' ').next().unwrap().to_owned();
                assert!(known.insert(current.clone()), "{current} twice");
            } else if !line.starts_with('#') {
                assert!(line.starts_with(&current), "{line} under {current}");
            }
        }
    }
    assert!(known.contains("kafka_server_brokertopicmetrics_messagesin_total"), "there at zero");
}
