//! The balancer's jobs. Apache Kafka has no balancer, so it must refuse them.

use serde_json::{Value, json};
use tempfile::TempDir;

use super::brokers::two_brokers;
use super::{Site, check};

const STATUS: &str = "/balancer?fresh=true";

fn set_up(folder: &TempDir) -> Option<Site> {
    let site = two_brokers(Site::start(), folder);
    if site.nodes.is_empty() {
        check(&site.get("/balancer"), json!({"mode": null, "jobs": []}));
        site.refuses("POST", "/balancer/jobs", json!({"kind": "balance"}), 409, "no balancer");
        site.refuses("PUT", "/balancer/mode", json!({"mode": "off"}), 409, "no balancer");
        return None;
    }
    // The disk of the machine that runs the tests may be nearly full.
    let limit = client::ConfigChange::set("barnabas.balancer.disk.max.percent", "100");
    site.run(site.admin().alter_configs(&client::ConfigResource::BrokerDefaults, &[limit])).unwrap();
    site.ok("PUT", "/balancer/mode", json!({"mode": "off"}));
    site.until(STATUS, json!({"mode": "off", "jobs": []}));
    Some(site)
}

fn replicas(first: usize, second: usize) -> Value {
    json!({"jobs": [], "moves": [], "brokers": [{"load": {"replicas": first}}, {"load": {"replicas": second}}]})
}

#[test]
fn a_broker_is_removed_taken_back_and_filled_again() {
    let folder = TempDir::new().unwrap();
    let Some(site) = set_up(&folder) else { return };
    site.create("cargo", 2, &[]);
    site.refuses("PUT", "/balancer/mode", json!({"mode": "fast"}), 400, "off, scaling or continuous");
    let all = json!({"kind": "remove", "brokers": [1, 2]});
    let refusals = json!(["No broker would be left. Add a broker first."]);
    check(&site.ok("POST", "/balancer/plan", all.clone()), json!({"refusals": refusals}));
    site.refuses("POST", "/balancer/jobs", all, 400, "No broker would be left");

    let remove = json!({"kind": "remove", "brokers": [2]});
    let brokers = json!([{"after": {"replicas": 2}}, {"before": {"replicas": 1}, "after": {"replicas": 0}}]);
    let plan = json!({"moves": [{"from": [2], "to": [1]}], "reasons": {"drain": 1}, "brokers": brokers});
    check(&site.ok("POST", "/balancer/plan", remove.clone()), plan);
    check(&site.get(STATUS), replicas(1, 1));
    site.ok("POST", "/balancer/jobs", remove.clone());
    site.until("/brokers?fresh=true", json!({"items": [{"intent": "active"}, {"intent": "removed"}]}));
    site.until(STATUS, replicas(2, 0));
    check(&site.ok("POST", "/balancer/jobs/cancel", remove), json!({"cancelled": true}));
    site.until(STATUS, json!({"brokers": [{"state": "active"}, {"state": "active"}]}));

    let moved = json!({"moves": [{"topic": "cargo", "partition": 0, "to": [2]}]});
    site.ok("POST", "/reassignments", moved);
    site.until(STATUS, replicas(1, 1));
    site.ok("POST", "/reassignments", json!({"moves": [{"topic": "cargo", "partition": 0, "to": [1]}]}));
    check(&site.until(STATUS, replicas(2, 0)), json!({"pinned_topics": ["cargo"]}));
    let balance = json!({"kind": "balance"});
    check(&site.ok("POST", "/balancer/plan", balance.clone()), json!({"moves": []}));
    site.ok("DELETE", "/balancer/pinned/cargo", Value::Null);
    site.until(STATUS, json!({"pinned_topics": []}));
    check(&site.ok("POST", "/balancer/jobs", balance), json!({"reasons": {"even_replicas": 1}}));
    site.until(STATUS, replicas(1, 1));
}

#[test]
fn a_broker_in_maintenance_becomes_safe_to_stop_and_is_no_fault() {
    let folder = TempDir::new().unwrap();
    let Some(mut site) = set_up(&folder) else { return };
    site.create("cargo", 2, &[]);
    let maintenance = json!({"kind": "maintenance", "broker": 2});
    let plan = site.ok("POST", "/balancer/plan", maintenance.clone());
    assert!(plan["stop_safety"]["never_safe"][0].as_str().unwrap().contains("go offline"), "{plan}");
    let factor = |factor: usize| json!({"kind": "replication_factor", "topic": "cargo", "factor": factor});
    site.refuses("POST", "/balancer/jobs", factor(3), 400, "from 1 to 2");
    site.ok("POST", "/balancer/jobs", factor(2));
    site.until(STATUS, replicas(2, 2));

    site.ok("POST", "/balancer/jobs", maintenance.clone());
    site.refuses("POST", "/balancer/jobs", json!({"kind": "maintenance", "broker": 1}), 409, "maintenance");
    let brokers = json!([{"load": {"leaders": 2}}, {"state": "maintenance"}]);
    site.until(
        "/balancer",
        json!({"maintenance": [{"broker": 2, "is_safe_to_stop": true}], "brokers": brokers}),
    );
    site.nodes.pop();
    let has_finding = |kind: &str| {
        let overview = site.get("/overview?fresh=true");
        overview["findings"].as_array().unwrap().iter().any(|one| one["kind"] == kind)
    };
    site.until("/overview?fresh=true", json!({"brokers_online": 1, "loading": false, "healthy": false}));
    assert!(has_finding("brokers_in_maintenance"));
    assert!(!has_finding("brokers_offline") && !has_finding("partitions_under_replicated"));
    check(&site.get("/balancer"), json!({"replacements": [{"broker": 2, "risks": []}]}));
    site.ok("POST", "/balancer/jobs/cancel", maintenance);
    site.until("/brokers?fresh=true", json!({"items": [{}, {"intent": "active"}]}));
    assert!(has_finding("brokers_offline") && has_finding("partitions_under_replicated"));
}
