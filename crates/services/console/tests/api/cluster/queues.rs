//! The counts of dead letters. The browser's scenario has real letters, and resends them.

use client::messages::ShareGroupHeartbeatRequest;
use client::{
    Acl, AclOperation, ConfigChange, ConfigResource, Header, Producer, ProducerRecord, ResourcePattern,
    ResourceType,
};
use serde_json::json;
use testkit::TestNode;

use super::Site;

const LETTERS: &str = "dlq.jobs";

impl Site {
    /// Makes a share group that writes its dead letters to `dlq.jobs`, which all such groups share.
    pub fn create_queue(&self, group: &str) {
        if self.get("/topics?search=dlq.jobs&fresh=true")["total"] == 0 {
            self.create(LETTERS, 1, &[("errors.deadletterqueue.group.enable", "true")]);
        }
        let heartbeat = ShareGroupHeartbeatRequest {
            group_id: group.into(),
            member_id: "m".into(),
            subscribed_topic_names: Some(vec!["jobs".into()]),
            ..Default::default()
        };
        self.ask_coordinator(group, &heartbeat, |response| response.error_code);
        let change = ConfigChange::set("errors.deadletterqueue.topic.name", LETTERS);
        self.run(self.admin().alter_configs(&ConfigResource::Group(group.to_owned()), &[change])).unwrap();
    }

    fn write_to_letters(&self, headers: &[(&str, &str)], count: usize) {
        let header = |(key, value): &(&str, &str)| Header {
            key: key.to_string(),
            value: Some(value.to_string().into()),
        };
        let headers = headers.iter().map(header).collect();
        let record = ProducerRecord { headers, value: None, ..super::record(LETTERS, 0) };
        self.run(async {
            let producer = Producer::new(self.cluster.clone(), Default::default());
            for _ in 0..count {
                drop(producer.send(record.clone()).await.unwrap());
            }
            _ = producer.try_close().await;
        });
    }

    fn write_letters(&self, group: &str, count: usize) {
        let headers = [
            ("__dlq.errors.group", group),
            ("__dlq.errors.topic", "jobs"),
            ("__dlq.errors.partition", "0"),
            ("__dlq.errors.offset", "0"),
        ];
        self.write_to_letters(&headers, count);
    }
}

#[test]
fn each_queue_counts_its_own_letters_that_are_not_resent() {
    let mut site = Site::of(TestNode::secured(&[]));
    site.web = site.web.user("admin");
    let exactly = |count: u64| json!({"dead_letters": {"count": count, "is_partial": false}});
    site.until("/overview", json!({"loading": false, "dead_letters": null}));
    site.create_queue("a");
    site.create_queue("b");
    site.until("/overview", exactly(0));
    site.write_letters("a", 3);
    site.write_letters("b", 1);
    site.until("/queues?sort=dead_letters", json!({"items": [exactly(1), exactly(3)]}));
    site.write_to_letters(&[("barnabas.resent.offset", "0")], 1);
    site.until("/queues/a", exactly(2));
    site.until("/overview", exactly(3));

    let allow =
        |operation, kind, name: &str| Acl::allow("User:ann", operation, ResourcePattern::literal(kind, name));
    let acls = [
        allow(AclOperation::Describe, ResourceType::Group, "a"),
        allow(AclOperation::Describe, ResourceType::Group, "b"),
        allow(AclOperation::DescribeConfigs, ResourceType::Group, "b"),
        allow(AclOperation::Read, ResourceType::Topic, LETTERS),
    ];
    site.run(site.admin().create_acls(&acls)).unwrap();
    site.web = site.web.user("ann");
    site.until("/queues?sort=id", json!({"items": [{"dead_letters": null}, exactly(1)]}));
    site.write_letters("b", 10_001);
    site.until("/overview", json!({"dead_letters": {"count": 10_000, "is_partial": true}}));
}
