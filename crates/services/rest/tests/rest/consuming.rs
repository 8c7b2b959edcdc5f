//! Consumer instances: what they commit, their limits, and a load balancer before them.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use rest::Limits;
use serde_json::{Value, json};
use testkit::{TestNode, Wait, Web};

use crate::{NODE, create_topic, produce, root, serve};

/// Returns the path of an instance that reads JSON from the start of the topic.
fn subscribe(web: &Web, group: &str, topic: &str) -> String {
    let settings =
        json!({"format": "json", "auto.offset.reset": "earliest", "consumer.request.timeout.ms": 100});
    let created = web.post(&format!("/consumers/{group}"), &settings);
    let path =
        created.json["base_uri"].as_str().expect(&created.text).strip_prefix(&web.url).unwrap().to_owned();
    assert_eq!(web.post(&format!("{path}/subscription"), &json!({"topics": [topic]})).status, 204);
    path
}

fn read_once(web: &Web, instance: &str, query: &str) -> Vec<i64> {
    let answer = web.get(&format!("{instance}/records{query}"));
    answer
        .json
        .as_array()
        .expect(&answer.text)
        .iter()
        .map(|record| record["value"].as_i64().unwrap())
        .collect()
}

fn read(web: &Web, instance: &str, query: &str) -> Vec<i64> {
    let mut values = Vec::new();
    Wait::MINUTE.until(|| {
        values = read_once(web, instance, query);
        !values.is_empty()
    });
    values
}

fn committed(web: &Web, instance: &str, topic: &str) -> Value {
    let wanted = json!({"partitions": [{"topic": topic, "partition": 0}]}).to_string();
    web.send("GET", &format!("{instance}/offsets"), wanted.as_bytes()).json["offsets"][0]["offset"].clone()
}

#[test]
fn records_that_exceed_max_bytes_are_neither_lost_nor_committed() {
    let web = serve();
    create_topic(&web, "rationed", 1);
    produce(&web, "rationed", 0, 0..9);
    let first = subscribe(&web, "rationed", "rationed");
    assert_eq!(read(&web, &first, "?max_bytes=2"), [0, 1]);
    web.send("POST", &format!("{first}/offsets"), b"");
    assert_eq!(committed(&web, &first, "rationed"), 2);
    assert_eq!(read(&web, &first, "?max_bytes=3"), [2, 3, 4]);
    assert_eq!(web.send("DELETE", &first, b"").status, 204);
    assert_eq!(read(&web, &subscribe(&web, "rationed", "rationed"), ""), [5, 6, 7, 8]);
}

#[test]
fn a_record_that_is_no_json_stops_the_instance_until_it_is_skipped() {
    let web = serve();
    create_topic(&web, "mixed", 1);
    web.post("/topics/mixed", &json!({"records": [{"value": "MQ=="}, {"value": "/w=="}, {"value": "Mw=="}]}));
    let instance = subscribe(&web, "mixed", "mixed");
    assert_eq!(read(&web, &instance, ""), [1]);
    for _ in 0..2 {
        Wait::MINUTE.until(|| web.get(&format!("{instance}/records")).json["error_code"] == 40801);
    }
    web.post(
        &format!("{instance}/positions"),
        &json!({"offsets": [{"topic": "mixed", "partition": 0, "offset": 2}]}),
    );
    assert_eq!(read(&web, &instance, ""), [3]);
    web.post(&format!("{instance}/positions/beginning"), &json!({"partitions": []}));
    assert_eq!(read(&web, &instance, ""), [1]);
}

#[test]
fn two_instances_share_the_partitions_and_read_each_record_once() {
    let web = serve();
    create_topic(&web, "shared", 2);
    (0..2).for_each(|partition| {
        produce(&web, "shared", partition, i64::from(partition) * 50..i64::from(partition) * 50 + 50)
    });
    let first = subscribe(&web, "shared", "shared");
    let mut values = read(&web, &first, "?max_bytes=10");
    let both = [first, subscribe(&web, "shared", "shared")];
    let has_one = |instance: &String| {
        web.get(&format!("{instance}/assignments")).json["partitions"].as_array().unwrap().len() == 1
    };
    Wait::MINUTE.until(|| {
        both.iter().for_each(|instance| values.extend(read_once(&web, instance, "?max_bytes=10")));
        values.len() >= 100 && both.iter().all(has_one)
    });
    both.iter().for_each(|instance| values.extend(read_once(&web, instance, "")));
    values.sort();
    assert_eq!(values, (0..100).collect::<Vec<_>>());
}

#[test]
fn instances_are_limited_and_an_idle_one_commits_and_ends() {
    let limits = Limits { instances_per_login_max: 1, ..Limits::default() };
    let web = Web::serve(rest::routes_with(limits), &NODE);
    create_topic(&web, "idle", 1);
    produce(&web, "idle", 0, 0..3);
    let only = subscribe(&web, "limited", "idle");
    assert_eq!(web.post("/consumers/limited", &json!({})).status, 429);
    web.send("DELETE", &only, b"");
    subscribe(&web, "limited", "idle");

    let limits = Limits { instance_idle_time: Duration::from_secs(1), ..Limits::default() };
    let web = Web::serve(rest::routes_with(limits), &NODE);
    let mut instance = String::new();
    // On a busy machine, an instance may expire between two of these requests.
    Wait::MINUTE.until(|| {
        let created = web.post("/consumers/idle", &json!({"auto.offset.reset": "earliest"}));
        instance = format!("/consumers/idle/instances/{}", created.json["instance_id"].as_str().unwrap());
        web.get(&format!("{instance}/topics/idle")).json[2]["offset"] == 2
    });
    let group = format!("{}/consumer-groups/idle", root(&web));
    Wait::MINUTE.until(|| web.get(&group).json["state"] == "EMPTY");
    assert_eq!(web.get(&format!("{group}/lags")).json["data"][0]["current_offset"], 3);
    assert_eq!(web.get(&format!("{instance}/records")).json["error_code"], 40403);
}

#[test]
fn any_node_passes_a_request_on_to_the_one_that_has_the_instance() {
    let node = TestNode::secured(&[]);
    let [holder, other] = Web::serve_pair(rest::routes, &node).map(|web| web.user("admin"));
    create_topic(&holder, "balanced", 1);
    produce(&holder, "balanced", 0, 0..2);
    let instance = subscribe(&holder, "a%20group%2F1", "balanced");
    assert_eq!(read(&other, &instance, "?max_bytes=1"), [0]);
    assert_eq!(read(&holder, &instance, ""), [1]);
    other.send("POST", &format!("{instance}/offsets"), b"");
    assert_eq!(committed(&other, &instance, "balanced"), 2);
    assert_eq!(other.user("ann").get(&format!("{instance}/records")).json["error_code"], 40403);

    let same_name = json!({"name": instance.rsplit('/').next()});
    assert_eq!(other.post("/consumers/a%20group%2F1", &same_name).json["error_code"], 40902);
    assert_eq!(other.send("DELETE", &instance, b"").status, 204);
    for web in [&holder, &other] {
        assert_eq!(web.get(&format!("{instance}/records")).json["error_code"], 40403);
    }
    let balancer = other.header("x-forwarded-proto", "https").header("x-forwarded-host", "kafka.example");
    let created = balancer.post("/consumers/a%20group%2F1", &same_name);
    assert_eq!(created.json["base_uri"], format!("https://kafka.example{instance}"));
}

#[test]
fn an_instance_joins_classic_members_in_their_protocol() {
    let web = serve();
    create_topic(&web, "classic", 2);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let config = client::ConsumerConfig {
        group_id: Some("classic".to_owned()),
        heartbeat_interval: Duration::from_millis(50),
        ..Default::default()
    };
    let mut member = client::Consumer::new(runtime.block_on(NODE.cluster()), config);
    member.subscribe(vec!["classic".to_owned()]).unwrap();
    let mut partitions_of_member = || {
        runtime.block_on(member.poll(Duration::from_millis(50))).unwrap();
        member.assignment().count()
    };
    Wait::MINUTE.until(|| partitions_of_member() == 2);
    let instance = subscribe(&web, "classic", "classic");
    let group = format!("{}/consumer-groups/classic", root(&web));
    Wait::MINUTE.until(|| {
        read_once(&web, &instance, "").is_empty()
            && partitions_of_member() == 1
            && web.get(&group).json["state"] == "STABLE"
    });
    let described = web.get(&group).json;
    assert_eq!((&described["type"], &described["partition_assignor"]), (&json!("CLASSIC"), &json!("range")));
    let lags = web.get(&format!("{group}/lags")).json;
    assert_ne!(lags["data"][0]["consumer_id"], lags["data"][1]["consumer_id"]);
}

#[test]
fn an_instance_reads_where_the_cluster_has_only_the_classic_protocol() {
    let settings =
        [("group.coordinator.rebalance.protocols", "classic"), ("group.initial.rebalance.delay.ms", "0")];
    let node = TestNode::start_with(&settings);
    let web = Web::serve(rest::routes(), &node);
    produce(&web, "old", 0, 0..2);
    assert_eq!(read(&web, &subscribe(&web, "old", "old"), ""), [0, 1]);
    assert_eq!(web.get(&format!("{}/consumer-groups", root(&web))).json["data"][0]["type"], "CLASSIC");
}

#[test]
fn records_for_a_closed_connection_come_again_and_those_for_a_half_closed_one_do_not() {
    let [holder, other] = Web::serve_pair(rest::routes, &NODE);
    create_topic(&holder, "abandoned", 1);
    let settings = json!({"name": "i", "format": "json", "auto.offset.reset": "earliest", "consumer.request.timeout.ms": 60_000});
    assert_eq!(holder.post("/consumers/abandoned", &settings).status, 200);
    let instance = "/consumers/abandoned/instances/i";
    holder.post(&format!("{instance}/subscription"), &json!({"topics": ["abandoned"]}));
    let begin_read = |web: &Web| {
        let address = web.url.trim_start_matches("http://");
        let mut socket = TcpStream::connect(address).unwrap();
        write!(socket, "GET {instance}/records HTTP/1.1\r\nHost: {address}\r\n\r\n").unwrap();
        socket
    };
    drop(begin_read(&holder));
    produce(&holder, "abandoned", 0, 0..1);
    assert_eq!(read(&holder, instance, ""), [0]);

    let mut socket = begin_read(&other);
    socket.shutdown(Shutdown::Write).unwrap();
    produce(&holder, "abandoned", 0, 1..2);
    let mut response = String::new();
    socket.read_to_string(&mut response).unwrap();
    assert!(response.contains(r#""value":1"#), "{response}");

    let mut socket = begin_read(&holder);
    socket.shutdown(Shutdown::Write).unwrap();
    produce(&holder, "abandoned", 0, 2..3);
    socket.read_to_string(&mut response).unwrap();
    produce(&holder, "abandoned", 0, 3..4);
    assert_eq!(read(&holder, instance, ""), [3]);
}

#[test]
fn an_instance_has_the_consumer_properties_of_its_cluster() {
    let properties = format!(
        "bootstrap.servers={}\nconsumer.auto.offset.reset=earliest\nconsumer.max.poll.records=1\nconsumer.group.id=x\n\
         producer.max.request.size=500",
        NODE.bootstrap()
    );
    let target = gateway::Target::new("c", client::parse_properties(properties.as_bytes()).unwrap()).unwrap();
    assert!(
        matches!(&target.warnings[..], [warning] if warning.starts_with("consumer.group.id has no effect"))
    );
    let web = Web::serve_with(rest::routes(), vec![target], Default::default());
    create_topic(&web, "configured", 1);
    produce(&web, "configured", 0, 0..2);
    web.post("/consumers/configured", &json!({"name": "i", "format": "json"}));
    let instance = "/consumers/configured/instances/i";
    web.post(&format!("{instance}/subscription"), &json!({"topics": ["configured"]}));
    assert_eq!(read(&web, instance, ""), [0]);
    let large = json!({"value": {"type": "STRING", "data": "x".repeat(1000)}});
    let answer = web.post(&format!("{}/topics/configured/records", root(&web)), &large);
    assert!(answer.text.contains("max.request.size"), "{}", answer.text);
}
