//! The API of topics, groups, brokers, transactions and reassignments. Each test starts its own nodes, unless
//! `CONSOLE_TEST_BOOTSTRAP` names a cluster of two brokers: `cargo xtask interop console` gives it Apache Kafka's.

mod balancing;
mod brokers;
mod connect;
mod groups;
mod queues;
mod rights;
mod schemas;
mod streams;
mod topics;
mod transactions;

use std::time::SystemTime;

use client::messages::OffsetCommitRequest;
use client::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use client::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use client::raw::CoordinatorKind;
use client::{Admin, ApiRequest, Cluster, Producer, ProducerRecord, Properties};
use gateway::{Options, Target};
use serde_json::Value;
use testkit::{Answer, TestNode, Wait, Web, wait_until_async};
use tokio::runtime::Runtime;

const SETTINGS: [(&str, &str); 3] = [
    ("barnabas.shards", "2"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("transaction.partition.verification.enable", "false"),
];

/// A console, and a client that prepares what it shows.
struct Site {
    web: Web,
    cluster: Cluster,
    runtime: Runtime,
    nodes: Vec<TestNode>,
}

impl Site {
    fn start() -> Site {
        let Ok(bootstrap) = std::env::var("CONSOLE_TEST_BOOTSTRAP") else {
            return Site::of(TestNode::start_with(&SETTINGS));
        };
        let properties = Properties::from([("bootstrap.servers".to_owned(), bootstrap)]);
        let cluster = Cluster::from_properties(&properties).unwrap();
        let target = Target::new("test", properties).unwrap();
        let web = Web::serve_with(console::routes(), vec![target], Options::default());
        Site { web, cluster, runtime: runtime(), nodes: Vec::new() }
    }

    fn of(node: TestNode) -> Site {
        let cluster = Cluster::from_properties(&node.properties()).unwrap();
        Site { web: Web::serve(console::routes(), &node), cluster, runtime: runtime(), nodes: vec![node] }
    }

    fn run<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.block_on(future)
    }

    fn admin(&self) -> Admin {
        Admin::new(self.cluster.clone())
    }

    fn send(&self, method: &str, path: &str, body: &Value) -> Answer {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.web.send(method, &format!("/api/clusters/test{path}"), body.as_bytes())
    }

    /// The JSON of a request that must succeed.
    #[track_caller]
    fn ok(&self, method: &str, path: &str, body: Value) -> Value {
        let answer = self.send(method, path, &body);
        assert!(answer.status < 300, "{method} {path}: {} {}", answer.status, answer.text);
        answer.json
    }

    #[track_caller]
    fn get(&self, path: &str) -> Value {
        self.ok("GET", path, Value::Null)
    }

    #[track_caller]
    fn refuses(&self, method: &str, path: &str, body: Value, status: u16, words: &str) {
        let answer = self.send(method, path, &body);
        let has_words = answer.json["message"].as_str().is_some_and(|message| message.contains(words));
        assert!(
            answer.status == status && has_words,
            "{method} {path} {body}: {} {}",
            answer.status,
            answer.text
        );
    }

    /// Reads a path until its answer has all that `expected` has.
    #[track_caller]
    fn until(&self, path: &str, expected: Value) -> Value {
        Wait::LONG.every_ms(50).until(|| match self.send("GET", path, &Value::Null) {
            answer if has(&answer.json, &expected) => Ok(answer.json),
            answer => Err(format!("{path}: {} lacks {expected}", answer.text)),
        })
    }

    /// Makes a topic with one replica, and waits for its leaders.
    fn create(&self, name: &str, num_partitions: i32, configs: &[(&str, &str)]) {
        let config = |(name, value): &(&str, &str)| CreatableTopicConfig {
            name: (*name).into(),
            value: Some((*value).into()),
        };
        let configs = configs.iter().map(config).collect();
        let topic = CreatableTopic {
            name: name.into(),
            num_partitions,
            replication_factor: 1,
            configs,
            assignments: Vec::new(),
        };
        self.run(self.admin().create_topics(vec![topic])).unwrap().remove(0).1.unwrap();
        self.until(
            &format!("/topics/{name}/partitions?sort=-end_offset&page_size=1&page={num_partitions}"),
            serde_json::json!({"items": [{"end_offset": 0}]}),
        );
    }

    /// Writes one batch of 1,000 bytes for each time.
    fn produce(&self, topic: &str, partition: i32, times: impl IntoIterator<Item = i64>) {
        self.run(async {
            let producer = Producer::new(self.cluster.clone(), Default::default());
            for time in times {
                let record = ProducerRecord { timestamp: Some(time), ..record(topic, partition) };
                producer.send(record).await.unwrap().wait().await.unwrap();
            }
            _ = producer.try_close().await;
        });
    }

    /// Sends a request to the coordinator of a group until `code` finds no error in the response.
    fn ask_coordinator<R: ApiRequest>(
        &self,
        group: &str,
        request: &R,
        code: fn(&R::Response) -> i16,
    ) -> R::Response {
        self.run(wait_until_async(async || {
            let connection = self.cluster.coordinator(CoordinatorKind::Group, group).await.unwrap();
            let response = connection.call_at_most(request, 9).await.unwrap();
            let outcome = client::Error::check(code(&response), None);
            outcome.map(|()| response).inspect_err(|error| assert!(error.is_retriable(), "{error:?}"))
        }))
    }

    /// Commits an offset for each partition from 0 on.
    fn commit(&self, group: &str, topic: &str, offsets: &[i64]) {
        let partitions = (0..).zip(offsets).map(|(partition_index, offset)| OffsetCommitRequestPartition {
            partition_index,
            committed_offset: *offset,
            ..Default::default()
        });
        let topic = OffsetCommitRequestTopic {
            name: topic.into(),
            partitions: partitions.collect(),
            ..Default::default()
        };
        let request =
            OffsetCommitRequest { group_id: group.into(), topics: vec![topic], ..Default::default() };
        self.ask_coordinator(group, &request, |response| response.topics[0].partitions[0].error_code);
    }
}

fn runtime() -> Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}

fn record(topic: &str, partition: i32) -> ProducerRecord {
    let value = Some(vec![b'x'; 1000].into());
    ProducerRecord {
        topic: topic.into(),
        partition: Some(partition),
        timestamp: None,
        key: Some("k".into()),
        value,
        headers: Vec::new(),
    }
}

fn now_ms() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() as i64
}

/// Whether `found` is `expected`, apart from more fields in its objects.
fn has(found: &Value, expected: &Value) -> bool {
    match (found, expected) {
        (Value::Object(found), Value::Object(expected)) => {
            expected.iter().all(|(key, value)| found.get(key).is_some_and(|found| has(found, value)))
        }
        (Value::Array(found), Value::Array(expected)) => {
            found.len() == expected.len() && found.iter().zip(expected).all(|(a, b)| has(a, b))
        }
        _ => found == expected,
    }
}

#[track_caller]
fn check(found: &Value, expected: Value) {
    assert!(has(found, &expected), "{found} lacks {expected}");
}
