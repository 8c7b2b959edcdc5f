//! A node with a properties file of its own, and clients for it.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use client::Cluster;
use tempfile::TempDir;
use testkit::NodeProcess;
use tls::Properties;

use crate::nodes::PROGRAM;

pub struct Node {
    // This comes first, so that the node is killed before its directory is removed.
    process: Option<NodeProcess>,
    folder: TempDir,
}

impl Node {
    pub fn new() -> Node {
        Node { folder: TempDir::new().unwrap(), process: None }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub fn configure(&self, properties: &str) -> PathBuf {
        let (file, data) = (self.path("server.properties"), self.path("data"));
        fs::write(&file, format!("{properties}\nlog.dirs={}\nbarnabas.shards=2\n", data.display())).unwrap();
        file
    }

    /// Stops the node if it runs, and starts it with these properties.
    pub fn launch(&mut self, properties: &str) {
        if let Some(process) = self.process.take() {
            process.stop();
        }
        let mut command = Command::new(PROGRAM);
        command.arg("server").arg(self.configure(properties)).env("BARNABAS_LOG", "info");
        self.process = Some(NodeProcess::spawn(&mut command, self.path("log")));
    }

    pub fn log(&self) -> String {
        fs::read_to_string(self.path("log")).unwrap()
    }

    /// Waits until the node has logged `text` at least `count` times since its start.
    pub async fn until_logged(&self, text: &str, count: usize) {
        until(async || self.log().matches(text).count() >= count, || format!("{text}:\n{}", self.log()))
            .await;
    }
}

pub async fn until(mut holds: impl AsyncFnMut() -> bool, what: impl Fn() -> String) {
    let began = Instant::now();
    while !holds().await {
        assert!(began.elapsed() < Duration::from_secs(90), "waited in vain for {}", what());
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

pub fn cluster(ports: &[u16], mut properties: Properties) -> Cluster {
    let servers: Vec<String> = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
    properties.insert("bootstrap.servers".to_owned(), servers.join(","));
    Cluster::from_properties(&properties).unwrap()
}

pub fn with(mut properties: Properties, more: &[(&str, &str)]) -> Properties {
    properties.extend(more.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
    properties
}
