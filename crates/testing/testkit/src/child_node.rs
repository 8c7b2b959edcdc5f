//! A node in a child process, with a directory for its properties file, its data and its log.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use rustix::process::Signal;
use tempfile::TempDir;

use crate::NodeProcess;

const DEFAULTS: &str = "process.roles=broker,controller\nnode.id=1\ncontroller.listener.names=CONTROLLER\nbarnabas.metrics.listener=";

/// A node that is killed when this is dropped.
pub struct ChildNode {
    // This comes first, so that the node is killed before its directory is removed.
    process: Option<NodeProcess>,
    folder: TempDir,
}

impl Default for ChildNode {
    fn default() -> ChildNode {
        ChildNode { process: None, folder: TempDir::new().unwrap() }
    }
}

impl ChildNode {
    /// A file in the node's directory. The data directory is `data`.
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Writes the properties file of a combined node with id 1, and returns its path. `properties` override those.
    pub fn configure(&self, properties: &str) -> PathBuf {
        let file = self.path("server.properties");
        fs::write(&file, format!("{DEFAULTS}\nlog.dirs={}\n{properties}\n", self.path("data").display()))
            .unwrap();
        file
    }

    /// Stops the node if it runs, and runs `server` with the properties file as its last argument. Does not wait.
    pub fn start(&mut self, server: &mut Command, properties: &str) -> &mut NodeProcess {
        self.stop_with(Signal::TERM);
        self.process.insert(NodeProcess::spawn(server.arg(self.configure(properties)), self.path("log")))
    }

    pub fn process(&self) -> &NodeProcess {
        self.process.as_ref().expect("the node runs")
    }

    /// Sends `signal` if the node runs, and waits for a clean exit.
    #[track_caller]
    pub fn stop_with(&mut self, signal: Signal) {
        if let Some(process) = self.process.take() {
            process.stop_with(signal);
        }
    }
}
