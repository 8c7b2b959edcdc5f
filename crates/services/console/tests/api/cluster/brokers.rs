//! Brokers, their health, and moves between them.

use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::TestNode;

use super::{Site, check, now_ms};

/// Adds broker 2 to a site that has its own node. That broker keeps its data in `folder`.
pub fn two_brokers(mut site: Site, folder: &TempDir) -> Site {
    if !site.nodes.is_empty() {
        let listeners =
            site.get("/brokers/1/configs?search=listeners+CONTROLLER://127")["items"][0]["value"].clone();
        let (_, controller) = listeners.as_str().unwrap().rsplit_once("://").unwrap();
        let cluster_id = site.run(site.admin().metadata(Some(&[]))).unwrap().cluster_id.unwrap();
        let identity = format!("version=1\nnode.id=2\ncluster.id={cluster_id}\n");
        std::fs::write(folder.path().join("meta.properties"), identity).unwrap();
        site.nodes.push(TestNode::start_with(&[
            ("log.dirs", folder.path().to_str().unwrap()),
            ("node.id", "2"),
            ("process.roles", "broker"),
            ("listeners", "PLAINTEXT://127.0.0.1:0"),
            ("controller.quorum.bootstrap.servers", controller),
        ]));
    }
    site.until(
        "/brokers?fresh=true",
        json!({"items": [{"id": 1, "online": true}, {"id": 2, "online": true}]}),
    );
    site
}

#[test]
fn a_broker_has_disks_versions_and_a_quorum() {
    let site = Site::start();
    let quorum = site.get("/quorum");
    check(&quorum, json!({"metadata_version": "4.3-IV0"}));
    let path = format!("/brokers/{}", quorum["leader"]);
    let broker =
        site.until(&path, json!({"controller": true, "version": "4.3", "log_dirs": [{"online": true}]}));
    check(&broker["apis"][0], json!({"key": 0, "name": "Produce"}));
    site.refuses("GET", "/brokers/x", Value::Null, 404, "does not exist");
}

#[test]
fn the_clients_of_all_brokers_are_listed() {
    let folder = TempDir::new().unwrap();
    let mut site = two_brokers(Site::of(TestNode::start()), &folder);
    let row = json!({"client_id": "*", "address": "127.0.0.1"});
    site.until("/clients?by=address&sort=-requests", json!({"items": [row], "window_minutes": 5}));
    site.refuses("GET", "/clients?by=topic", Value::Null, 400, "client-id");
    site.nodes.pop();
    site.until("/clients", json!({"missing": {"2": "it is down or fenced"}}));
}

#[test]
fn a_stopped_broker_is_a_finding() {
    let folder = TempDir::new().unwrap();
    let mut site = two_brokers(Site::of(TestNode::start()), &folder);
    site.create("spread", 2, &[]);
    site.until("/overview?fresh=true", json!({"brokers_online": 2, "offline_partitions": 0}));
    site.nodes.pop();
    let overview = site.until(
        "/overview?fresh=true",
        json!({"health": "critical", "brokers_online": 1, "brokers_total": 2}),
    );
    let finding =
        |kind| overview["findings"].as_array().unwrap().iter().find(|found| found["kind"] == kind).unwrap();
    check(finding("partitions_offline"), json!({"severity": "critical", "count": 1, "topics": ["spread"]}));
    assert!(finding("partitions_offline")["cause"].as_str().unwrap().starts_with("each waits for broker 2"));
    check(finding("brokers_offline"), json!({"severity": "warning", "brokers": [2]}));
    let health = site.send("GET", "/health", &Value::Null);
    assert_eq!(
        (health.status, &health.json["healthy"], &overview["healthy"]),
        (503, &json!(false), &json!(false))
    );
    let offline = json!({"severity": "warning", "text": "broker 2 is offline", "kind": "brokers_offline", "brokers": [2]});
    assert!(health.json["problems"].as_array().unwrap().contains(&offline), "{}", health.text);
    // The evidence grows when the eligible leaders have been looked up.
    for key in ["kind", "summary", "cause", "command"] {
        assert_eq!(health.json["findings"][0][key], finding("partitions_offline")[key]);
    }
    check(&site.get("/topics/spread"), json!({"offline_partitions": 1}));
    site.refuses("POST", "/reassignments/plan", json!({"brokers": [2]}), 400, "not online");
}

#[test]
fn what_a_stopped_broker_knew_is_unknown() {
    let folder = TempDir::new().unwrap();
    let node = TestNode::start_with(&[
        ("offsets.topic.num.partitions", "2"),
        ("offsets.topic.replication.factor", "1"),
    ]);
    let mut site = two_brokers(Site::of(node), &folder);
    site.create("spread", 2, &[]);
    for partition in [0, 1] {
        site.produce("spread", partition, [now_ms()]);
    }
    // These two ids belong to different partitions of the offsets topic.
    for group in ["a", "b"] {
        site.commit(group, "spread", &[0, 0]);
    }
    site.until("/overview?fresh=true", json!({"groups": 2, "lag": 4, "records": 2}));
    site.nodes.pop();
    let unknown = json!({"loading": false, "brokers_online": 1, "groups": null, "lag": null, "records": null, "size": null});
    site.until("/overview", unknown);
    let groups = site.until("/groups", json!({"items": [{"lag": null, "topics": 1}]}));
    assert!(groups["omission"].as_str().unwrap().starts_with("Some groups may be missing"), "{groups}");
    site.refuses("GET", "/groups?format=csv", Value::Null, 503, "may be missing");
    let group = format!("/groups/{}", groups["items"][0]["id"].as_str().unwrap());
    check(&site.get(&group), json!({"lag": null, "topic_lags": [{"lag": null}]}));
    check(&site.get("/topics/spread"), json!({"records": null, "size": null, "groups": null, "lag": null}));
}

#[test]
fn a_plan_gives_a_cordoned_broker_no_replica() {
    let folder = TempDir::new().unwrap();
    let site = Site::of(TestNode::start());
    site.create("cargo", 4, &[]);
    let site = two_brokers(site, &folder);
    let cordon = [client::ConfigChange::set("cordoned.log.dirs", "*")];
    site.run(site.admin().alter_configs(&client::ConfigResource::Broker(client::NodeId(2)), &cordon))
        .unwrap();
    site.until("/brokers/2/configs?search=cordoned.log.dirs", json!({"items": [{"value": "*"}]}));
    let spread = json!({"topics": ["cargo"], "brokers": [1, 2]});
    assert_eq!(site.ok("POST", "/reassignments/plan", spread)["moves"], json!([]));
    let copy = json!({"topics": ["cargo"], "brokers": [1, 2], "replication_factor": 2});
    site.refuses("POST", "/reassignments/plan", copy, 400, "cordoned");
}

#[test]
fn a_plan_runs_under_a_throttle_that_ends_with_it() {
    let folder = TempDir::new().unwrap();
    let site = two_brokers(Site::start(), &folder);
    site.create("cargo", 2, &[]);
    for partition in [0, 1] {
        site.produce("cargo", partition, [now_ms(); 2]);
    }
    let plan = |body: Value| site.ok("POST", "/reassignments/plan", body);
    check(&plan(json!({"topics": ["cargo"], "brokers": [1, 2]})), json!({"moves": [], "bytes": 0}));
    site.refuses(
        "POST",
        "/reassignments/plan",
        json!({"brokers": [1], "replication_factor": 2}),
        400,
        "from 1 to 1",
    );
    let drain = plan(json!({"topics": ["cargo"], "brokers": [1]}));
    let bytes = site.get("/topics/cargo/partitions")["items"][0]["size"].clone();
    let brokers =
        json!([{"replicas_after": 2, "bytes_in": bytes}, {"replicas_after": 0, "bytes_out": bytes}]);
    check(
        &drain,
        json!({"moves": [{"from": [2], "to": [1], "bytes": bytes, "reason": "drain"}], "brokers": brokers}),
    );
    site.refuses(
        "POST",
        "/reassignments",
        json!({"moves": drain["moves"], "throttle_bytes_per_second": 0}),
        400,
        "at least",
    );
    let nowhere = json!({"moves": [{"topic": "cargo", "partition": 0, "to": [9]}]});
    site.refuses("POST", "/reassignments", nowhere, 400, "9");

    // A fetch takes one such batch, after which the throttle holds the others back for minutes.
    let partition = drain["moves"][0]["partition"].as_i64().unwrap() as i32;
    site.run(async {
        let producer = client::Producer::new(site.cluster.clone(), Default::default());
        for _ in 0..12 {
            let record = client::ProducerRecord {
                value: Some(vec![0; 900_000].into()),
                ..super::record("cargo", partition)
            };
            producer.send(record).await.unwrap().wait().await.unwrap();
        }
    });
    let start = json!({"moves": drain["moves"], "throttle_bytes_per_second": 1024});
    check(&site.ok("POST", "/reassignments", start.clone()), json!({"partitions": 1, "failed": []}));
    let moving = json!({"items": [{"topic": "cargo", "adding": [1], "removing": [2]}], "throttle_bytes_per_second": 1024});
    let progress = site.until("/reassignments", moving.clone());
    assert!(progress["bytes_copied"].as_i64() < progress["bytes"].as_i64(), "{progress}");
    site.refuses(
        "POST",
        "/reassignments/plan",
        json!({"topics": ["cargo"], "brokers": [1]}),
        409,
        "is moving",
    );
    check(&site.ok("POST", "/reassignments/cancel", json!({})), json!({"partitions": 1}));
    let ended = json!({"total": 0, "throttle_bytes_per_second": null});
    site.until("/reassignments", ended.clone());
    site.ok("POST", "/reassignments", start);
    site.until("/reassignments", moving);
    site.ok("PUT", "/reassignments/throttle", json!({"bytes_per_second": 1_000_000_000}));
    site.until("/reassignments", ended);
    site.until("/topics/cargo/partitions", json!({"items": [{"replicas": [1]}, {"replicas": [1]}]}));
    site.until("/topics/cargo/configs?search=throttled", json!({"items": [{"value": ""}, {"value": ""}]}));

    let copy = plan(json!({"topics": ["cargo"], "brokers": [1, 2], "replication_factor": 2}));
    check(&copy, json!({"replicas_to_copy": 2, "brokers": [{"leaders_after": 1}, {"leaders_after": 1}]}));
    site.ok("POST", "/reassignments", json!({"moves": copy["moves"]}));
    site.until("/topics/cargo", json!({"replication_factor": 2, "under_replicated_partitions": 0}));
    site.until("/topics/cargo/partitions?search=1+2", json!({"total": 2}));
    site.until("/reassignments", json!({"total": 0}));
    site.ok("POST", "/elect-leaders", json!({"topics": ["cargo"]}));
    site.until("/topics/cargo/partitions?sort=leader", json!({"items": [{"leader": 1}, {"leader": 2}]}));
}
