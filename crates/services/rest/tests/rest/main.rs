//! Tests of the REST API, against nodes in this process.

mod consuming;
mod growth;
mod producing;
mod queues;
mod streaming;
mod table;
mod with_schema;

use std::io::{BufRead, BufReader, Read};
use std::sync::LazyLock;
use std::time::Duration;

use serde_json::{Value, json};
use testkit::{TestNode, Web};

/// The node of all tests that need no logins. Each test has topics and groups of its own.
static NODE: LazyLock<TestNode> = LazyLock::new(|| {
    let heartbeats = [
        ("group.consumer.min.heartbeat.interval.ms", "50"),
        ("group.consumer.heartbeat.interval.ms", "50"),
        ("group.consumer.assignment.interval.ms", "0"),
        ("group.initial.rebalance.delay.ms", "0"),
    ];
    TestNode::start_with(&heartbeats)
});

fn serve() -> Web {
    Web::serve(rest::routes(), &NODE)
}

/// The path of the cluster in v3.
fn root(web: &Web) -> String {
    format!("/v3/clusters/{}", web.get("/v3/clusters").json["data"][0]["cluster_id"].as_str().unwrap())
}

fn create_topic(web: &Web, name: &str, partitions: i32) {
    let answer = web
        .post(&format!("{}/topics", root(web)), &json!({"topic_name": name, "partitions_count": partitions}));
    assert_eq!(answer.status, 201, "{answer:?}");
}

/// Produces the numbers as JSON.
fn produce(web: &Web, topic: &str, partition: i32, numbers: std::ops::Range<i64>) {
    let records: Vec<Value> = numbers.map(|number| json!({"value": number})).collect();
    let web = web.header("content-type", "application/vnd.kafka.json.v2+json");
    let answer = web.post(&format!("/topics/{topic}/partitions/{partition}"), &json!({"records": records}));
    assert!(
        answer.json["offsets"].as_array().unwrap().iter().all(|one| one["error"].is_null()),
        "{answer:?}"
    );
}

fn lines(text: &str) -> Vec<Value> {
    text.lines().filter(|line| !line.is_empty()).map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// The lines of a response that does not end, with its status.
fn open(web: &Web, path: &str, headers: &[(&str, &str)]) -> (u16, impl Iterator<Item = String> + use<>) {
    let config = ureq::Agent::config_builder().http_status_as_error(false).proxy(None);
    let agent = config.timeout_global(Some(TIMEOUT)).build().new_agent();
    let request = headers.iter().fold(agent.get(format!("{}{path}", web.url)), |request, (name, value)| {
        request.header(*name, *value)
    });
    let response = request.call().unwrap();
    let status = response.status().as_u16();
    let body: Box<dyn Read> = Box::new(response.into_body().into_reader());
    (status, BufReader::new(body).lines().map(Result::unwrap))
}

const TIMEOUT: Duration = Duration::from_secs(60);
