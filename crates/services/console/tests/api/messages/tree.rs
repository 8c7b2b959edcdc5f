//! The metadata as a tree.

use std::collections::BTreeMap;

use client::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use serde_json::json;
use testkit::wait_until;

use super::{Site, refused};

/// All files below a path.
fn files(site: &Site, path: &str, found: &mut BTreeMap<String, String>) {
    let answer = site.get(&format!("/metadata?path={path}"));
    assert_eq!(answer.status, 200, "{path}: {}", answer.text);
    for entry in answer.json["items"].as_array().unwrap() {
        let path = entry["path"].as_str().unwrap();
        match entry["value"].as_str() {
            Some(value) => drop(found.insert(path.to_owned(), value.to_owned())),
            None => files(site, path, found),
        }
    }
}

#[test]
fn the_whole_tree_can_be_walked_and_children_come_in_pages() {
    let site = Site::secured(&[]);
    let configs = vec![CreatableTopicConfig { name: "retention.ms".into(), value: Some("5000".into()) }];
    let topic = CreatableTopic {
        name: "t".into(),
        num_partitions: 12,
        replication_factor: 1,
        configs,
        ..Default::default()
    };
    site.runtime.block_on(site.admin.create_topics(vec![topic])).unwrap();
    wait_until(|| site.get("/metadata?path=/image/topics/byName/t").status == 200);
    let mut found = BTreeMap::new();
    files(&site, "/", &mut found);
    let by_id = format!("/image/topics/byId/{}/name", found["/image/topics/byName/t/id"]);
    for (path, part) in [
        (by_id.as_str(), "t"),
        ("/image/topics/byName/t/11", r#""leader":1"#),
        ("/image/configs/TOPIC:t/retention.ms", "5000"),
        ("/image/cluster/brokers/1", r#""fenced":false"#),
        ("/image/cluster/controllers/1", "CONTROLLER://"),
        ("/image/features/metadataVersion", "-IV"),
        ("/quorum/leaderId", "1"),
    ] {
        assert!(found.get(path).is_some_and(|value| value.contains(part)), "{path} in {found:#?}");
    }
    assert!(!found.contains_key("/image/configs/TOPIC:t/segment.bytes"));
    let page = site.get("/metadata?path=/image/topics/byName/t&page=7&page_size=2").json;
    assert_eq!(
        [&page["items"][0]["name"], &page["items"][1]["name"], &page["total"]],
        [&json!("10"), &json!("11"), &json!(14)]
    );
    refused(&site.get("/metadata?path=/image/topics/byName/none"), 404, "does not exist");
    refused(&site.get("/metadata?path=/quorum/leaderId/more"), 404, "is a file");
    let ann = |path: &str| site.web.user("ann").get(&site.url(&format!("/metadata?path={path}")));
    assert_eq!(ann("/image/topics/byName").json["total"], 0);
    assert!(!ann("/image/configs").text.contains("TOPIC:t"));
}
