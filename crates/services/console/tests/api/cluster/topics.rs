//! Topics, the search, and the sample for history.

use serde_json::{Value, json};

use super::{Site, check, now_ms};

#[test]
fn lists_and_samples_have_the_figures_of_a_topic() {
    let site = Site::start();
    site.create("fig-orders", 2, &[]);
    site.create("fig", 1, &[]);
    site.produce("fig-orders", 0, [now_ms(); 3]);
    site.produce("fig-orders", 1, [now_ms(); 2]);
    site.commit("fig-billing", "fig-orders", &[1, 0]);
    let orders = json!({"name": "fig-orders", "partitions": 2, "replication_factor": 1, "records": 5, "groups": 1, "lag": 4});
    let empty = json!({"name": "fig", "records": 0, "size": 0, "groups": 0, "lag": null});
    let list = site.until("/topics?search=FIG&sort=-size", json!({"total": 2, "items": [orders, empty]}));
    let size = list["items"][0]["size"].as_i64().unwrap();
    assert!((5000..6000).contains(&size), "{size}");
    check(
        &site.get("/topics/fig-orders"),
        json!({"records": 5, "size": size, "lag": 4, "cleanup_policy": "delete"}),
    );
    let partitions =
        json!([{"partition": 1, "end_offset": 2, "size": size / 5 * 2}, {"partition": 0, "records": 3}]);
    check(&site.get("/topics/fig-orders/partitions?sort=records")["items"], partitions);
    check(&site.get("/topics/fig-orders/groups")["items"], json!([{"id": "fig-billing", "lag": 4}]));
    check(&site.get("/topics?search=__consumer"), json!({"total": 0}));
    check(&site.get("/topics?search=__consumer&internal=true")["items"], json!([{"internal": true}]));
    let hits = json!([{"kind": "topic", "name": "fig"}, {"name": "fig-orders"}, {"kind": "group", "detail": "classic"}]);
    check(&site.get("/search?q=Fig")["items"], hits);
    let sample = site.run(console::cluster::sample(&site.cluster)).unwrap();
    let topic = sample.topics.iter().find(|topic| topic.name == "fig-orders").unwrap();
    let group = sample.groups.iter().find(|group| group.id == "fig-billing").unwrap();
    assert_eq!((topic.end_offsets, topic.size, group.lag), (Some(5), Some(size), Some(4)));
    assert!(sample.disks[0].usable > Some(0));
}

#[test]
fn a_topic_is_cloned_and_emptied() {
    let site = Site::start();
    site.create("source", 2, &[("retention.ms", "5000000"), ("segment.ms", "7000000")]);
    site.create("compacted", 1, &[("cleanup.policy", "compact")]);
    site.produce("source", 0, [now_ms(); 3]);
    site.produce("source", 1, [now_ms()]);
    check(&site.get("/topics?search=twin"), json!({"total": 0}));
    site.ok("POST", "/topics/source/clone", json!({"name": "twin"}));
    check(&site.get("/topics?search=twin")["items"], json!([{"partitions": 2}]));
    let configs = json!([
        {"name": "retention.ms", "value": "5000000", "default": "604800000", "source": "topic", "type": "long"},
        {"name": "segment.ms", "value": "7000000", "default": "604800000"},
        {"name": "cleanup.policy", "value": "delete", "default": "delete", "source": "default"},
    ]);
    site.until("/topics/twin/configs?page_size=3", json!({"items": configs}));
    check(
        &site.ok("POST", "/topics/source/empty", json!({"partitions": [1, 1]})),
        json!({"records": 1, "failed": []}),
    );
    check(&site.get("/topics/source"), json!({"records": 3}));
    check(&site.ok("POST", "/topics/source/empty", json!({})), json!({"records": 3}));
    for (method, path, body, status, words) in [
        ("POST", "/topics/source/clone", json!({"name": "twin"}), 400, "already exists"),
        ("POST", "/topics/source/clone", json!({"name": "a", "partition": 1}), 400, "unknown field"),
        ("POST", "/topics/source/empty", json!({"partitions": [-1]}), 404, "no partition -1"),
        ("POST", "/topics/compacted/empty", json!({}), 400, "cleanup.policy"),
        ("GET", "/topics/missing", Value::Null, 404, "'missing' does not exist"),
        ("GET", "/topics/a%20b/configs", Value::Null, 404, "'a b' does not exist"),
        ("GET", "/topics?page=x", Value::Null, 400, "page"),
    ] {
        site.refuses(method, path, body, status, words);
    }
    check(&site.get("/topics/source/access"), json!({"authorizer": false, "total": 0}));
}

#[test]
fn a_topic_may_span_several_responses() {
    let site = Site::of(testkit::TestNode::start_with(&[("max.request.partition.size.limit", "3")]));
    for (name, partitions) in [("a", 2), ("b", 8), ("c", 2)] {
        site.create(name, partitions, &[]);
    }
    let expected = json!([{"name": "a", "partitions": 2}, {"name": "b", "partitions": 8}, {"name": "c", "partitions": 2}]);
    check(&site.get("/topics")["items"], expected);
    site.run(site.admin().delete_topics(&["b".to_owned()])).unwrap();
    site.until("/topics/b", json!({"error_code": 40403}));
    check(&site.get("/topics?fresh=true")["items"], json!([{"name": "a"}, {"name": "c"}]));
}
