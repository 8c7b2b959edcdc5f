//! Measures a running node without logins: the records that it takes for one second of CPU, over REST and from our
//! client, and the time until a new consumer instance has its first record. It needs Linux's `/proc`.
//!
//! Over REST the node also runs a producer, so the figure of our client counts this process too.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Parser;
use client::{Bytes, ClientConfig, Cluster, Producer, ProducerConfig, ProducerRecord};
use serde_json::{Value, json};

const RECORDS_PER_REQUEST: usize = 100;
const RECORD_BYTES: usize = 100;

#[derive(Parser)]
struct Arguments {
    /// The URL of the node's console, such as http://127.0.0.1:8080
    url: String,
    /// The node's process id
    pid: u32,
    /// The number of requests of each load
    #[arg(long, default_value_t = 20_000)]
    requests: usize,
    /// The number of consumer instances
    #[arg(long, default_value_t = 50)]
    instances: usize,
}

struct Node {
    agent: ureq::Agent,
    url: String,
}

impl Node {
    fn send(&self, method: &str, path: &str, content_type: &str, body: &str) -> Result<String> {
        let request = ureq::http::Request::builder().method(method).uri(format!("{}{path}", self.url));
        let mut response = self.agent.run(request.header("content-type", content_type).body(body)?)?;
        let text = response.body_mut().read_to_string()?;
        ensure!(response.status().is_success(), "{method} {path}: {text}");
        Ok(text)
    }

    fn json(&self, method: &str, path: &str, body: Option<Value>) -> Result<Value> {
        let text = self.send(
            method,
            path,
            "application/json",
            &body.map(|body| body.to_string()).unwrap_or_default(),
        )?;
        Ok(serde_json::from_str(&text).unwrap_or_default())
    }
}

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let agent = ureq::Agent::config_builder().http_status_as_error(false).proxy(None).build().new_agent();
    let node = Node { agent, url: arguments.url.trim_end_matches('/').to_owned() };
    let clusters = node.json("GET", "/v3/clusters", None)?;
    let root = format!("/v3/clusters/{}", clusters["data"][0]["cluster_id"].as_str().context("no cluster")?);
    let topic = format!("rest-benchmark-{}", std::process::id());
    node.json("POST", &format!("{root}/topics"), Some(json!({"topic_name": topic, "partitions_count": 1})))?;
    let outcome =
        produce(&node, &root, &topic, &arguments).and_then(|()| consume(&node, &topic, arguments.instances));
    node.json("DELETE", &format!("{root}/topics/{topic}"), None)?;
    outcome
}

fn produce(node: &Node, root: &str, topic: &str, arguments: &Arguments) -> Result<()> {
    let broker = node.json("GET", &format!("{root}/brokers"), None)?["data"][0].take();
    let address = format!("{}:{}", broker["host"].as_str().context("no broker")?, broker["port"]);
    let mut written = 0;
    let mut measure = |processes: &[u32], load: &dyn Fn() -> Result<()>| {
        let cpu_seconds = || processes.iter().map(|pid| cpu_seconds(*pid)).sum::<Result<f64>>();
        let before = cpu_seconds()?;
        load()?;
        let (seconds, records) = (cpu_seconds()? - before, arguments.requests * RECORDS_PER_REQUEST);
        written += records;
        let end =
            node.json("GET", &format!("/topics/{topic}/partitions/0/offsets"), None)?["end_offset"].take();
        ensure!(end == written, "the topic has {end} records instead of {written}");
        Ok(records as f64 / seconds)
    };
    let native = measure(&[arguments.pid, std::process::id()], &|| {
        produce_natively(&address, topic, arguments.requests)
    })?;
    println!("{:<12}{native:>10.0} records a CPU-second (node and client)", "our client");
    // Each value has RECORD_BYTES in the topic.
    let (text, base64) =
        ("x".repeat(RECORD_BYTES - r#"{"a":""}"#.len()), "eHh4".repeat(RECORD_BYTES / 3) + "eA==");
    let list =
        |value: Value| json!({"records": vec![json!({"value": value}); RECORDS_PER_REQUEST]}).to_string();
    let stream =
        json!({"value": {"type": "JSON", "data": {"a": text}}}).to_string().repeat(RECORDS_PER_REQUEST);
    for (name, path, content_type, body) in [
        (
            "v2 JSON",
            format!("/topics/{topic}"),
            "application/vnd.kafka.json.v2+json",
            list(json!({"a": text})),
        ),
        (
            "v2 binary",
            format!("/topics/{topic}"),
            "application/vnd.kafka.binary.v2+json",
            list(json!(base64)),
        ),
        ("v3 JSON", format!("{root}/topics/{topic}/records"), "application/json", stream),
    ] {
        let load = || {
            (0..arguments.requests).try_for_each(|_| node.send("POST", &path, content_type, &body).map(drop))
        };
        let rate = measure(&[arguments.pid], &load)?;
        println!(
            "{name:<12}{rate:>10.0} records a CPU-second (node), {:.0} % of our client's",
            100.0 * rate / native
        );
    }
    Ok(())
}

/// Like the requests over REST, it sends the next records after the last ones are acknowledged.
fn produce_natively(address: &str, topic: &str, requests: usize) -> Result<()> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let cluster =
            Cluster::new(ClientConfig { bootstrap_servers: vec![address.to_owned()], ..Default::default() });
        let producer = Producer::new(cluster, ProducerConfig::default());
        let (topic, value): (Arc<str>, _) = (topic.into(), Bytes::from(vec![b'x'; RECORD_BYTES]));
        for _ in 0..requests {
            for _ in 0..RECORDS_PER_REQUEST {
                let record =
                    ProducerRecord { topic: topic.clone(), value: Some(value.clone()), ..Default::default() };
                producer.send(record).await?;
            }
            producer.flush().await;
        }
        Ok(())
    })
}

/// Each instance has a new group. The time covers three requests: create, subscribe, and read.
fn consume(node: &Node, topic: &str, instances: usize) -> Result<()> {
    let mut times: Vec<Duration> = Vec::new();
    for number in 0..instances {
        let (start, group) = (Instant::now(), format!("/consumers/{topic}-{number}"));
        let settings = json!({"name": "one", "auto.offset.reset": "earliest", "auto.commit.enable": false});
        node.json("POST", &group, Some(settings))?;
        node.json("POST", &format!("{group}/instances/one/subscription"), Some(json!({"topics": [topic]})))?;
        while node.json("GET", &format!("{group}/instances/one/records?max_bytes=10000"), None)?[0].is_null()
        {
        }
        times.push(start.elapsed());
        node.json("DELETE", &format!("{group}/instances/one"), None)?;
    }
    let first = *times.first().context("no instance")?;
    times.sort();
    let (median, slowest) = (times[times.len() / 2], times[times.len() - 1]);
    println!(
        "first record of a new instance: median {median:.1?}, slowest {slowest:.1?}, the first instance {first:.1?}"
    );
    Ok(())
}

/// The time that the threads of a process have run.
fn cpu_seconds(pid: u32) -> Result<f64> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // After the name come the state and ten more fields, then the hundredths of a second in user and in kernel mode.
    let ticks = stat.rsplit(") ").next().unwrap_or_default().split(' ').skip(11).take(2);
    Ok(ticks.map(str::parse::<f64>).sum::<Result<f64, _>>()? / 100.0)
}
