//! Streams applications. The browser's scenario has running ones on both protocols.

use client::messages::StreamsGroupHeartbeatRequest;
use client::messages::streams_group_heartbeat_request::{Endpoint, Subtopology, TopicInfo, Topology};
use serde_json::{Value, json};
use testkit::wait_until;

use super::{Site, check, has, now_ms};

const REPARTITION: &str = "tally-by-word-repartition";
const CHANGELOG: &str = "tally-counts-changelog";

fn joining() -> StreamsGroupHeartbeatRequest {
    let internal =
        |name: &str| vec![TopicInfo { name: name.into(), replication_factor: 1, ..Default::default() }];
    let first = Subtopology {
        subtopology_id: "0".into(),
        source_topics: vec!["lines".into()],
        repartition_sink_topics: vec![REPARTITION.into()],
        ..Default::default()
    };
    let second = Subtopology {
        subtopology_id: "1".into(),
        repartition_source_topics: internal(REPARTITION),
        state_changelog_topics: internal(CHANGELOG),
        ..Default::default()
    };
    StreamsGroupHeartbeatRequest {
        group_id: "tally".into(),
        member_id: "m".into(),
        rebalance_timeout_ms: 60_000,
        topology: Some(Topology { epoch: 0, subtopologies: vec![first, second] }),
        active_tasks: Some(Vec::new()),
        standby_tasks: Some(Vec::new()),
        warmup_tasks: Some(Vec::new()),
        process_id: Some("p".into()),
        user_endpoint: Some(Endpoint { host: "north".into(), port: 7070 }),
        ..Default::default()
    }
}

#[test]
fn a_streams_group_has_a_topology_with_lag_and_sizes() {
    let site = Site::start();
    site.create("lines", 2, &[]);
    site.produce("lines", 0, [now_ms(); 3]);
    site.commit("tally", "lines", &[1]);
    let mut heartbeat = joining();
    wait_until(|| {
        heartbeat.member_epoch =
            site.ask_coordinator("tally", &heartbeat, |answer| answer.error_code).member_epoch;
        heartbeat.topology = None;
        has(&site.send("GET", "/streams/tally", &Value::Null).json, &json!({"active_tasks": 4}))
    });
    site.produce(CHANGELOG, 1, [now_ms()]);
    let size = site.get(&format!("/topics/{CHANGELOG}"))["size"].clone();
    assert!(size.as_i64() > Some(1000), "{size}");
    let subtopologies = json!([
        {"tasks": 2, "sources": [{"topic": "lines", "lag": 2}], "repartition_sinks": [REPARTITION], "stores": []},
        {"sources": [{"is_repartition": true}], "stores": [{"store": "counts", "changelog": CHANGELOG, "size": size}]},
    ]);
    site.until("/streams/tally", json!({"lag": 2, "state_size": size, "subtopologies": subtopologies}));
    let tasks = json!([
        {"task": "0_0", "active": "north:7070", "lag": 2, "state_size": null},
        {"task": "0_1", "lag": 0},
        {"task": "1_0", "state_size": 0},
        {"task": "1_1", "state_size": size},
    ]);
    site.until("/streams/tally/tasks", json!({"items": tasks}));
    check(
        &site.get("/streams/tally/instances")["items"],
        json!([{"process_id": "p", "lag": 2, "state_size": size}]),
    );
    site.until(
        "/streams?search=tally&fresh=true",
        json!({"items": [{"instances": 1, "lag": 2, "state_size": size}]}),
    );
}

#[test]
fn a_stopped_classic_application_is_known_by_its_topics() {
    let site = Site::start();
    site.create("sales", 1, &[]);
    site.create("shop-eu-totals-changelog", 1, &[]);
    site.produce("sales", 0, [now_ms(); 2]);
    ["shop", "shop-eu"].into_iter().for_each(|group| site.commit(group, "sales", &[1]));
    site.until(
        "/streams?search=shop&fresh=true",
        json!({"items": [{"id": "shop-eu", "protocol": "classic"}]}),
    );
    check(
        &site.get("/streams/shop-eu"),
        json!({"lag": 1, "subtopologies": [], "other_stores": [{"store": "totals"}]}),
    );
    site.refuses("GET", "/streams/shop", Value::Null, 404, "not a Streams application");
    site.refuses("GET", "/streams/shop-us/tasks", Value::Null, 404, "does not exist");
}
