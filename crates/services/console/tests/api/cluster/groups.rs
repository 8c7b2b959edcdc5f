//! Groups of all kinds: their lag, its reasons, resets and deletion.

use std::time::Duration;

use client::messages::join_group_request::JoinGroupRequestProtocol;
use client::messages::streams_group_heartbeat_request::{Subtopology, Topology};
use client::messages::{JoinGroupRequest, StreamsGroupHeartbeatRequest};
use client::{Consumer, Properties};
use serde_json::{Value, json};
use testkit::wait_until;

use super::{Site, check, has, now_ms};

const HOUR_MS: i64 = 3_600_000;

#[test]
fn a_stopped_group_is_explained_reset_and_deleted() {
    let (site, now) = (Site::start(), now_ms());
    let (id, group) = ("=stopped/<b>\u{1b}", "/groups/%3Dstopped%2F%3Cb%3E%1B");
    site.create("events", 2, &[]);
    site.produce("events", 0, [4, 3, 2, 1].map(|hours| now - hours * HOUR_MS));
    site.commit(id, "events", &[2, 0]);
    let found = site.get(group);
    check(
        &found,
        json!({"id": id, "kind": "classic", "status": "lagging", "lag": 2, "findings": [{"kind": "no_members"}]}),
    );
    let listed =
        site.until("/groups?status=lagging&search=stopped", json!({"items": [{"lag": 2, "members": 0}]}));
    for seconds in [&found["lag_seconds"], &listed["items"][0]["lag_seconds"]] {
        assert!((7200.0..10800.0).contains(&seconds.as_f64().unwrap()), "{seconds}");
    }
    let csv = site.send("GET", "/groups?search=stopped&format=csv", &Value::Null).text;
    assert!(csv.contains("\r\n'=stopped/<b>\\u{1b},classic,Empty,lagging,0,1,2,"), "{csv}");
    let reset = format!("{group}/reset");
    for (to, value, offset) in [
        ("earliest", None, 0),
        ("latest", None, 4),
        ("time", Some(now - 3 * HOUR_MS), 1),
        ("time", Some(now), 4),
        ("offset", Some(99), 4),
        ("shift", Some(i64::MIN), 0),
        ("shift", Some(1), 3),
    ] {
        let preview = site.ok("POST", &reset, json!({"to": to, "value": value, "preview": true}));
        let partitions =
            json!([{"old_offset": 2, "new_offset": offset, "new_lag": 4 - offset}, {"new_offset": 0}]);
        check(&preview, json!({"applied": false, "skipped": (offset - 2).max(0), "partitions": partitions}));
    }
    site.refuses("POST", &reset, json!({"to": "offset", "preview": false}), 400, "needs a value");
    let topics = |partition| json!([{"topic": "events", "partitions": [partition]}]);
    site.refuses(
        "POST",
        &reset,
        json!({"to": "latest", "topics": topics(2), "preview": false}),
        404,
        "no partition 2",
    );
    let applied = site.ok("POST", &reset, json!({"to": "earliest", "topics": topics(0), "preview": false}));
    check(&applied, json!({"applied": true, "repeated": 2, "partitions": [{"partition": 0}]}));
    check(
        &site.get(&format!("{group}/offsets"))["items"],
        json!([{"committed_offset": 0, "lag": 4}, {"lag": 0}]),
    );
    site.ok("POST", "/topics/events/empty", json!({}));
    check(
        &site.get(group),
        json!({"findings": [{"kind": "records_lost", "count": 4, "topics": ["events"]}]}),
    );
    site.ok("DELETE", &format!("{group}/offsets/events"), Value::Null);
    check(&site.get(&format!("{group}/offsets")), json!({"total": 0}));
    site.commit(id, "events", &[4]);
    site.ok("DELETE", group, Value::Null);
    check(&site.get("/groups?search=stopped"), json!({"total": 0}));
    site.refuses("GET", group, Value::Null, 404, "does not exist");
}

#[test]
fn running_consumers_own_partitions_and_prevent_changes() {
    let site = Site::start();
    site.create("jobs", 2, &[]);
    site.produce("jobs", 1, [now_ms() - HOUR_MS; 2]);
    for kind in ["classic", "consumer"] {
        let (id, group) = (format!("run-{kind}"), format!("/groups/run-{kind}"));
        site.commit(&id, "jobs", &[0, 0]);
        let properties =
            [("group.id", id.as_str()), ("group.protocol", kind), ("enable.auto.commit", "false")];
        let properties =
            Properties::from_iter(properties.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let consumer = site.run(async {
            let mut consumer =
                Consumer::from_properties(site.cluster.with_own_connections(), &properties).unwrap();
            consumer.subscribe(vec!["jobs".to_owned()]).unwrap();
            while consumer.poll(Duration::from_secs(1)).await.unwrap().is_empty() {}
            consumer
        });
        let findings = json!([{"kind": "one_partition", "partition": 1, "percent": 100}]);
        check(
            &site.get(&group),
            json!({"kind": kind, "state": "Stable", "status": "lagging", "findings": findings}),
        );
        let member =
            json!({"host": "127.0.0.1", "lag": 2, "assignment": [{"topic": "jobs", "partitions": [0, 1]}]});
        check(&site.get(&format!("{group}/members"))["items"], json!([member]));
        site.until(
            &format!("/groups?kind={kind}&search=run-&fresh=true"),
            json!({"items": [{"id": id, "members": 1}]}),
        );
        let reset = format!("{group}/reset");
        check(&site.ok("POST", &reset, json!({"to": "latest", "preview": true})), json!({"members": 1}));
        site.refuses("POST", &reset, json!({"to": "latest", "preview": false}), 409, "Stop its consumers");
        site.refuses("DELETE", &format!("{group}/offsets/jobs"), Value::Null, 409, "Stop its consumers");
        site.refuses("DELETE", &group, Value::Null, 409, "Stop its consumers");
        site.run(consumer.try_close()).unwrap();
    }
}

#[test]
fn streams_and_connect_groups_have_members() {
    let site = Site::start();
    site.create("words", 2, &[]);
    let subtopology =
        Subtopology { subtopology_id: "0".into(), source_topics: vec!["words".into()], ..Default::default() };
    let mut heartbeat = StreamsGroupHeartbeatRequest {
        group_id: "counter".into(),
        member_id: "m".into(),
        rebalance_timeout_ms: 60_000,
        topology: Some(Topology { epoch: 0, subtopologies: vec![subtopology] }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        process_id: Some("p".into()),
        ..Default::default()
    };
    let assigned = json!([{"assignment": [{"topic": "words", "partitions": [0, 1]}]}]);
    wait_until(|| {
        heartbeat.member_epoch =
            site.ask_coordinator("counter", &heartbeat, |response| response.error_code).member_epoch;
        heartbeat.topology = None;
        has(&site.send("GET", "/groups/counter/members", &Value::Null).json["items"], &assigned)
    });
    let join = JoinGroupRequest {
        group_id: "counter-workers".into(),
        session_timeout_ms: 300_000,
        rebalance_timeout_ms: 300_000,
        group_instance_id: Some("worker".into()),
        protocol_type: "connect".into(),
        protocols: vec![JoinGroupRequestProtocol { name: "sessioned".into(), metadata: "opaque".into() }],
        ..Default::default()
    };
    site.ask_coordinator("counter-workers", &join, |response| response.error_code);
    let groups = json!([{"kind": "streams", "members": 1}, {"kind": "connect", "members": 1, "lag": 0}]);
    site.until("/groups?search=counter", json!({"items": groups}));
    check(
        &site.get("/groups/counter-workers/members")["items"],
        json!([{"instance_id": "worker", "assignment": []}]),
    );
}

#[test]
fn a_share_group_is_reset_and_deleted() {
    use client::messages::ShareGroupHeartbeatRequest;

    let site = Site::start();
    site.create("queue", 1, &[]);
    site.produce("queue", 0, [now_ms(); 3]);
    let mut heartbeat = ShareGroupHeartbeatRequest {
        group_id: "sharers".into(),
        member_id: "m".into(),
        subscribed_topic_names: Some(vec!["queue".into()]),
        ..Default::default()
    };
    let assigned = json!([{"assignment": [{"topic": "queue", "partitions": [0]}]}]);
    wait_until(|| {
        heartbeat.member_epoch =
            site.ask_coordinator("sharers", &heartbeat, |response| response.error_code).member_epoch;
        has(&site.send("GET", "/groups/sharers/members", &Value::Null).json["items"], &assigned)
    });
    site.until("/groups?kind=share", json!({"items": [{"id": "sharers", "members": 1}]}));
    site.ask_coordinator(
        "sharers",
        &ShareGroupHeartbeatRequest { member_epoch: -1, ..heartbeat },
        |response| response.error_code,
    );
    site.ok(
        "POST",
        "/groups/sharers/reset",
        json!({"to": "offset", "value": 1, "topics": [{"topic": "queue"}], "preview": false}),
    );
    site.until("/groups/sharers/offsets", json!({"items": [{"committed_offset": 1, "lag": 2}]}));
    site.until("/groups?kind=share", json!({"items": [{"lag": 2, "status": "lagging"}]}));
    site.ok("DELETE", "/groups/sharers/offsets/queue", Value::Null);
    site.until("/groups/sharers/offsets", json!({"total": 0}));
    site.ok("DELETE", "/groups/sharers", Value::Null);
    site.refuses("GET", "/groups/sharers", Value::Null, 404, "does not exist");
}

#[test]
fn partitions_without_an_offset_count_as_lag_and_are_reset() {
    let site = Site::start();
    site.create("half", 2, &[]);
    site.produce("half", 0, [now_ms(); 2]);
    site.produce("half", 1, [now_ms(); 3]);
    site.commit("halfway", "half", &[2]);
    let findings = json!([{"kind": "no_members"}, {"kind": "no_commits", "count": 1}]);
    check(&site.get("/groups/halfway"), json!({"lag": 3, "status": "lagging", "findings": findings}));
    check(
        &site.get("/groups/halfway/offsets")["items"],
        json!([{"lag": 0}, {"committed_offset": null, "lag": 3}]),
    );
    site.until("/groups?search=halfway", json!({"items": [{"lag": 3, "status": "lagging"}]}));
    let sample = site.run(console::cluster::sample(&site.cluster)).unwrap();
    assert_eq!(sample.groups.iter().find(|group| group.id == "halfway").unwrap().lag, Some(3));
    let shifted =
        site.ok("POST", "/groups/halfway/reset", json!({"to": "shift", "value": -1, "preview": true}));
    check(&shifted, json!({"partitions": [{"partition": 0, "new_offset": 1}]}));
    let reset = site.ok("POST", "/groups/halfway/reset", json!({"to": "latest", "preview": false}));
    check(
        &reset,
        json!({"skipped": 3, "partitions": [{"new_offset": 2}, {"old_offset": null, "new_offset": 3}]}),
    );
    check(&site.get("/groups/halfway"), json!({"lag": 0, "status": "idle"}));
}

#[test]
fn a_sink_is_slow_only_when_it_has_missed_a_commit() {
    let site = Site::start();
    for (number, (id, client_id, seconds, status)) in (0..).zip([
        ("connect-archive", "app", 15, "active"),
        ("own-name", "connector-consumer-archive-0", 15, "active"),
        ("plain", "app", 15, "slow"),
        ("connect-slow", "app", 75, "slow"),
        ("connect-late", "app", 125, "lagging"),
    ]) {
        let topic = format!("sunk-{number}");
        site.create(&topic, 1, &[]);
        site.produce(&topic, 0, [now_ms() - seconds * 1000]);
        site.commit(id, &topic, &[0]);
        let mut options = site.cluster.config().clone();
        options.client_id = client_id.into();
        let properties = [("group.id", id), ("enable.auto.commit", "false")];
        let properties = Properties::from(properties.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let consumer = site.run(async {
            let mut consumer = Consumer::from_properties(client::Cluster::new(options), &properties).unwrap();
            consumer.subscribe(vec![topic.clone()]).unwrap();
            while consumer.poll(Duration::from_secs(1)).await.unwrap().is_empty() {}
            consumer
        });
        check(&site.get(&format!("/groups/{id}")), json!({"status": status}));
        site.until(&format!("/topics/{topic}/groups"), json!({"items": [{"members": 1, "status": status}]}));
        site.run(consumer.try_close()).unwrap();
    }
}
