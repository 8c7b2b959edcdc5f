//! Messages, access and metadata, and what their tests share.

mod access;
mod chosen_schemas;
mod export;
mod live;
mod produce;
mod read;
mod tree;
mod with_schema;

use client::messages::create_topics_request::CreatableTopic;
use client::{
    Acl, AclOperation, Admin, Codec, Compression, Producer, ProducerConfig, ProducerRecord, ResourcePattern,
};
use serde_json::Value;
use testkit::{Answer, TestNode, Web, wait_until};
use tokio::runtime::Runtime;

/// A console with a node, and a client that may do everything.
struct Site {
    web: Web,
    /// `/api/clusters/ID`.
    api: String,
    admin: Admin,
    runtime: Runtime,
    _node: TestNode,
}

impl Site {
    fn start() -> Site {
        Site::on(TestNode::start())
    }

    fn secured(settings: &[(&str, &str)]) -> Site {
        let site = Site::on(TestNode::secured(settings));
        Site { web: site.web.user("admin"), ..site }
    }

    fn on(node: TestNode) -> Site {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let admin = Admin::new(runtime.block_on(node.cluster()));
        let id = runtime.block_on(admin.metadata(Some(&[]))).unwrap().cluster_id.unwrap();
        let web = Web::serve(console::routes(), &node);
        Site { web, api: format!("/api/clusters/{id}"), admin, runtime, _node: node }
    }

    fn url(&self, path: &str) -> String {
        format!("{}{path}", self.api)
    }

    fn get(&self, path: &str) -> Answer {
        self.web.get(&self.url(path))
    }

    fn send(&self, method: &str, path: &str, body: Value) -> Answer {
        self.web.send(method, &self.url(path), body.to_string().as_bytes())
    }

    fn create(&self, name: &str, num_partitions: i32) {
        let topic =
            CreatableTopic { name: name.into(), num_partitions, replication_factor: 1, ..Default::default() };
        self.runtime.block_on(self.admin.create_topics(vec![topic])).unwrap().remove(0).1.unwrap();
        wait_until(|| self.get(&format!("/topics/{name}/messages")).status == 200);
    }

    fn produce(&self, codec: Codec, records: impl IntoIterator<Item = ProducerRecord>) {
        self.runtime.block_on(async {
            let config = ProducerConfig { compression: Compression::new(codec), ..Default::default() };
            let (producer, mut deliveries) = (Producer::new(self.admin.cluster.clone(), config), Vec::new());
            for record in records {
                deliveries.push(producer.send(record).await.unwrap());
            }
            for delivery in deliveries {
                delivery.wait().await.unwrap();
            }
        });
    }

    fn allow(&self, user: &str, operation: AclOperation, resource: ResourcePattern) {
        let acl = Acl::allow(format!("User:{user}"), operation, resource);
        self.runtime.block_on(self.admin.create_acls(&[acl])).unwrap();
    }

    /// The messages of a response, and its last event.
    fn read(&self, topic: &str, query: &str) -> (Vec<Value>, Value) {
        let answer = self.get(&format!("/topics/{topic}/messages?{query}"));
        assert_eq!(answer.status, 200, "{query}: {}", answer.text);
        let mut events: Vec<Value> =
            answer.text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let end = events.pop().unwrap();
        assert_eq!((events[0]["type"].as_str(), end["type"].as_str()), (Some("start"), Some("end")), "{end}");
        events.retain(|event| event["type"] == "message");
        (events, end)
    }

    /// The event with the result of a count or a check.
    fn count(&self, topic: &str, query: &str) -> Value {
        let text = self.get(&format!("/topics/{topic}/messages?{query}")).text;
        text.lines().nth_back(1).unwrap().parse().unwrap()
    }

    fn values(&self, topic: &str, query: &str) -> Vec<String> {
        self.read(topic, query).0.iter().map(value).collect()
    }
}

fn value(message: &Value) -> String {
    message["value"]["text"].as_str().unwrap_or("null").to_owned()
}

fn record(topic: &str, partition: i32, value: impl Into<Vec<u8>>) -> ProducerRecord {
    let value = Some(value.into().into());
    ProducerRecord { topic: topic.into(), partition: Some(partition), value, ..Default::default() }
}

#[track_caller]
fn refused(answer: &Answer, status: u16, text: &str) {
    let message = answer.json["message"].as_str().unwrap_or_default();
    assert!(
        answer.status == status && message.contains(text),
        "{status} {text}: {} {}",
        answer.status,
        answer.text
    );
}
