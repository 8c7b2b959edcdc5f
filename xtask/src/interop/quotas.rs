//! `cargo xtask interop quotas`: measures the rate that real clients get under a byte quota, and checks that the metrics which
//! they push appear in `/metrics`.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use clap::Args;
use testkit::free_port;

use crate::support::install::{self, quietly};
use crate::support::quorum_nodes::call;
use crate::support::shell::root;
use crate::support::subject::{self, Kind, Settings};
use crate::support::topic::Topic;

/// The largest accepted difference between the quota and the measured rate, as a fraction of the quota.
const TOLERANCE: f64 = 0.05;

/// The metrics that must appear in `/metrics`, each as a name prefix and a label that one of its samples must have.
const EXPECTED_METRICS: [(&str, &str); 5] = [
    ("kafka_server_produce_byte_rate", "client_id=\"limited\""),
    ("kafka_server_fetch_throttle_time", "client_id=\"limited\""),
    ("kafka_client_producer_", "client_software_name=\"confluent-kafka-python\""),
    ("kafka_client_consumer_", "client_software_name=\"confluent-kafka-python\""),
    ("kafka_client_producer_record_send_total", "client_software_name=\"apache-kafka-java\""),
];

#[derive(Args)]
pub struct Quotas {
    /// Numbers of shards to measure
    #[arg(long, value_delimiter = ',', default_value = "1,3")]
    shards: Vec<u16>,
    /// Length of each measurement
    #[arg(long, default_value_t = 20)]
    seconds: u32,
    /// The quota for producing and for fetching, in bytes a second
    #[arg(long, default_value_t = 2_000_000)]
    rate: u32,
}

impl Quotas {
    pub fn run(self) -> Result<()> {
        subject::build(Kind::Barnabas)?;
        let folder = root().join("target/quotas");
        for shards in &self.shards {
            println!("shards: {shards}");
            let _ = std::fs::remove_dir_all(&folder);
            let metrics = format!("127.0.0.1:{}", free_port());
            let settings = Settings::new(Kind::Barnabas, folder.clone())?
                .property("barnabas.shards", shards)
                .property("barnabas.metrics.listener", &metrics);
            let broker = settings.start()?;
            self.configure(&settings.bootstrap())?;
            self.check_rates(&settings.bootstrap())?;
            let mut java = settings.kafka("org.apache.kafka.tools.ProducerPerformance")?;
            java.args("--topic written --num-records 60 --record-size 10 --throughput 10".split(' '));
            quietly(java.args(["--bootstrap-server", &settings.bootstrap()]))?;
            check_metrics(&metrics)?;
            broker.stop()?;
        }
        Ok(std::fs::remove_dir_all(folder)?)
    }

    fn configure(&self, bootstrap: &str) -> Result<()> {
        Topic::create(bootstrap, "read", 3, &[])?;
        Topic::create(bootstrap, "written", 3, &[])?;
        let rates = format!("producer_byte_rate={0},consumer_byte_rate={0}", self.rate);
        call(bootstrap, &format!("kafka-configs --alter --client limited --add-config {rates}"))?;
        call(bootstrap, "kafka-client-metrics --alter --name all --metrics * --interval 1000")?;
        Ok(())
    }

    fn check_rates(&self, bootstrap: &str) -> Result<()> {
        let mut python = Command::new(install::python()?);
        python.arg(root().join("compat/python/quotas.py"));
        let output = quietly(python.args([bootstrap, &self.seconds.to_string(), &self.rate.to_string()]))?;
        for name in ["produce", "fetch"] {
            let rate =
                output.lines().find_map(|line| line.strip_prefix(name)).context("a rate is missing")?;
            let ratio = rate.trim().parse::<f64>()? / f64::from(self.rate);
            println!("  {name}: {ratio:.3} of the quota");
            ensure!((ratio - 1.0).abs() <= TOLERANCE, "the rate differs too much from the quota");
        }
        Ok(())
    }
}

fn check_metrics(address: &str) -> Result<()> {
    let mut socket = TcpStream::connect(address)?;
    socket.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
    let mut text = String::new();
    socket.read_to_string(&mut text)?;
    for (name, label) in EXPECTED_METRICS {
        let count = text.lines().filter(|line| line.starts_with(name) && line.contains(label)).count();
        println!("  {name}* with {label}: {count} series");
        ensure!(count > 0, "/metrics lacks this metric");
    }
    Ok(())
}
