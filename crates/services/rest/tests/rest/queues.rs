//! Instances of queues: what comes again, and a load balancer before them.

use client::messages::IncrementalAlterConfigsRequest;
use client::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use client::{Admin, Cluster, Properties};
use serde_json::{Value, json};
use testkit::{TestNode, Wait, Web};

use crate::{create_topic, produce};

/// The locks of records never end during a test.
pub const SETTINGS: [(&str, &str); 3] = [
    ("share.coordinator.state.topic.num.partitions", "1"),
    ("group.share.max.record.lock.duration.ms", "3600000"),
    ("group.share.record.lock.duration.ms", "3600000"),
];

/// Lets a share group start at the first record. A broker that knows a topic that is created later knows this too.
pub fn start_at_earliest(properties: &Properties, group: &str) {
    let config = AlterableConfig {
        name: "share.auto.offset.reset".into(),
        config_operation: 0,
        value: Some("earliest".into()),
    };
    let resource =
        AlterConfigsResource { resource_type: 32, resource_name: group.into(), configs: vec![config] };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let admin = Admin::new(Cluster::from_properties(properties).unwrap());
    assert_eq!(runtime.block_on(admin.call(&request)).unwrap().responses[0].error_code, 0);
}

fn create(web: &Web) -> String {
    let created = web.post("/queues/a%2Fb", &json!({"topics": ["jobs"]}));
    created.json["base_uri"].as_str().expect(&created.text).strip_prefix(&web.url).unwrap().to_owned()
}

/// Takes records until they have these values and delivery counts. No take may bring more than it asks for.
#[track_caller]
fn take(web: &Web, instance: &str, expected: &[(i64, i64)]) -> Vec<Value> {
    let mut records: Vec<Value> = Vec::new();
    Wait::MINUTE.until(|| {
        let answer =
            web.post(&format!("{instance}/take"), &json!({"max_records": expected.len() - records.len()}));
        records.extend(answer.json["records"].as_array().expect(&answer.text).clone());
        records.len() >= expected.len()
    });
    let found = records
        .iter()
        .map(|it| (it["value"]["data"].as_i64().unwrap(), it["delivery_count"].as_i64().unwrap()));
    assert_eq!(Vec::from_iter(found), expected);
    records
}

#[test]
fn only_released_and_abandoned_records_come_again_through_any_node() {
    let node = TestNode::secured(&SETTINGS);
    start_at_earliest(&node.properties(), "a/b");
    let [holder, other] = Web::serve_pair(rest::routes, &node).map(|web| web.user("admin"));
    create_topic(&holder, "jobs", 1);
    produce(&holder, "jobs", 0, 0..6);
    let (first, second) = (create(&holder), create(&other));
    let tell = |instance: &str, verb, records: &[Value]| {
        other.post(&format!("{instance}/{verb}"), &json!({"records": records}))
    };
    let held = take(&other, &first, &[(0, 1), (1, 1), (2, 1), (3, 1)]);
    assert_eq!(tell(&second, "acknowledge", &held[..1]).json["error_code"], 40904);
    for (verb, record) in ["acknowledge", "reject", "release", "renew"].into_iter().zip(held.chunks(1)) {
        assert_eq!(tell(&first, verb, record).status, 204, "{verb}");
    }
    let mut again = take(&holder, &second, &[(2, 2), (4, 1), (5, 1)]);
    assert_eq!(other.user("ann").post(&format!("{first}/take"), &json!({})).json["error_code"], 40403);
    assert_eq!(other.send("DELETE", &first, b"").status, 204);
    again.extend(take(&holder, &second, &[(3, 2)]));

    again.push(held[0].clone());
    let refusal = tell(&second, "acknowledge", &again).json;
    assert_eq!(
        refusal["failures"].as_array().map(|all| (all.len(), &all[0]["offset"])),
        Some((1, &json!(0)))
    );
    // An empty take leaves no fetch behind that would lock the next record.
    let empty = other.post(&format!("{second}/take"), &json!({"timeout_ms": 0})).json;
    assert_eq!(empty, json!({"records": [], "lock_ms": null}));
    produce(&holder, "jobs", 0, 6..7);
    take(&holder, &create(&holder), &[(6, 1)]);
}
