//! One broker uploads a topic and reads it back: its processor time, the reader's rate, and what a producer notices.

use std::process::Command;

use anyhow::{Result, ensure};

use super::setup::{EXPIRING, PARTITIONS, Setup, TIERED, store_folder, wait_until_deleted};
use crate::bench::broker::control::Control;
use crate::bench::broker::loads::GIB;
use crate::bench::broker::run::{Figure, Seen, less, measured, more, warm_up};
use crate::bench::warm_up::warm_up_longer;
use crate::support::install::quietly;
use crate::support::quorum_nodes::call;
use crate::support::subject::Subject;
use crate::support::topic::Topic;

const HISTORY: &str = "history";
const LIVE: &str = "live";

struct Run<'a> {
    setup: &'a Setup<'a>,
    subject: Subject,
    figures: Vec<Figure>,
}

pub fn measure(setup: &Setup<'_>) -> Result<Vec<Figure>> {
    let mut run = Run { setup, subject: setup.start()?, figures: Vec::new() };
    let bytes = setup.bench.sizes.bytes;
    run.warm_up(bytes / 4)?;
    run.fill("unread", TIERED, bytes / 8)?;
    let first_ms = run.load("firstbytes", "unread", &[])?.number("p50")? / 1000.0;
    run.upload(bytes)?;
    run.catch_up(bytes)?;
    run.figures.push(less("time to the first remote records", first_ms, "ms"));
    run.latencies()?;
    run.figures.push(less("resident at the end", run.subject.resident_kib()? as f64 / 1024.0, "MiB"));
    Ok(run.figures)
}

impl Run<'_> {
    fn load(&self, load: &str, topic: &str, more: &[(&str, String)]) -> Result<Seen> {
        let options = [("topic", topic.to_owned()), ("partitions", PARTITIONS.to_string())];
        self.setup.bench.load(&self.subject.settings.bootstrap(), load, &[&options, more].concat())
    }

    fn create(&self, topic: &str, configs: &[&str]) -> Result<()> {
        Topic::create(&self.subject.settings.bootstrap(), topic, PARTITIONS, configs).map(drop)
    }

    /// Creates and fills a topic, and waits until its records have left the disk. Returns the broker's CPU seconds.
    fn fill(&self, topic: &str, configs: &[&str], bytes: u64) -> Result<f64> {
        self.create(topic, configs)?;
        let ((), cpu) = measured(&self.subject, || {
            self.load("produce", topic, &[("bytes", bytes.to_string())])?;
            wait_until_deleted(&self.subject.settings.data(), topic)
        })?;
        Ok(cpu)
    }

    /// Each pass has new topics, so that no cache holds their records.
    fn warm_up(&self, bytes: u64) -> Result<()> {
        let mut passes = 0;
        warm_up_longer(&[self.subject.process.id()], || {
            passes += 1;
            let topic = format!("warm-up-{passes}");
            self.fill(&format!("{topic}-expiring"), EXPIRING, bytes / 2)?;
            self.fill(&topic, TIERED, bytes)?;
            self.load("catchup", &topic, &[])?;
            // Kafka runs periodic tasks for each tiered partition, which would count in the figures.
            call(&self.subject.settings.bootstrap(), "kafka-topics --delete --topic warm-up-.*")
        })
    }

    fn upload(&mut self, bytes: u64) -> Result<()> {
        let gib = bytes as f64 / GIB;
        let plain = self.fill("expiring", EXPIRING, bytes)? / gib;
        let requests = self.requests()?;
        let tiered = self.fill(HISTORY, TIERED, bytes)? / gib;
        self.figures.push(less("CPU to produce without tiering", plain, "s/GiB"));
        self.figures.push(less("CPU to produce and upload", tiered, "s/GiB"));
        self.add_requests("requests to upload", requests, gib)
    }

    fn catch_up(&mut self, bytes: u64) -> Result<()> {
        let requests = self.requests()?;
        let (seen, cpu) = measured(&self.subject, || self.load("catchup", HISTORY, &[]))?;
        let read = seen.number("bytes")?;
        ensure!(read >= bytes as f64, "only {read} of {bytes} bytes were read back");
        let gib = read / GIB;
        self.figures.push(less("CPU to read back", cpu / gib, "s/GiB"));
        self.figures.push(more("catch-up rate", gib * 1024.0 / seen.number("seconds")?, "MiB/s"));
        self.add_requests("requests to read back", requests, gib)
    }

    fn latencies(&mut self) -> Result<()> {
        let seconds = self.setup.bench.sizes.seconds;
        self.create(LIVE, &[])?;
        self.load("create", LIVE, &[])?;
        warm_up(&self.subject, || self.produce_p99_ms(seconds / 2 + 1))?;
        let usual = self.produce_p99_ms(seconds)?;
        let mut processes = vec![self.subject.process.id()];
        // The reader and the S3 server share the producer's processor. They must not delay the producer itself.
        if let Some(server) = &self.setup.s3 {
            processes.push(server.process.id());
            let process = server.process.id().to_string();
            quietly(Command::new("chrt").args(["--all-tasks", "--idle", "--pid", "0", &process]))?;
        }
        let bench = self.setup.bench;
        let folder = store_folder(bench);
        let control = Control { bench, processes, folder: &folder, seconds: seconds + 1 };
        let address = self.subject.settings.bootstrap();
        let options = [
            ("topic", HISTORY.to_owned()),
            ("partitions", PARTITIONS.to_string()),
            ("seconds", control.seconds.to_string()),
        ];
        let reader = || bench.load_when_idle(&address, "catchups", &options);
        let compared = control.compare(reader, || self.produce_p99_ms(seconds))?;
        self.figures.push(less("produce p99, alone", usual, "ms"));
        self.figures.extend(compared);
        Ok(())
    }

    fn produce_p99_ms(&self, seconds: u64) -> Result<f64> {
        let options = [
            ("connections", PARTITIONS.to_string()),
            ("rate", "1000".to_owned()),
            ("seconds", seconds.to_string()),
        ];
        Ok(self.load("single", LIVE, &options)?.number("p99")? / 1000.0)
    }

    /// Only the S3 server counts requests.
    fn requests(&self) -> Result<Option<u64>> {
        self.setup.s3.as_ref().map(|server| server.requests_served()).transpose()
    }

    fn add_requests(&mut self, metric: &'static str, before: Option<u64>, gib: f64) -> Result<()> {
        if let Some((before, after)) = before.zip(self.requests()?) {
            self.figures.push(less(metric, (after - before) as f64 / gib, "1/GiB"));
        }
        Ok(())
    }
}
