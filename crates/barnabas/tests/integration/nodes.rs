//! Runs three Barnabas nodes on this machine, for tests that need a real cluster.

use std::io::Write;
use std::process::{Command, Stdio};

use tempfile::TempDir;
use testkit::free_ports;

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_barnabas");

/// Three nodes that stop when this is dropped.
pub struct Nodes {
    pub folder: TempDir,
    pub port: u16,
}

impl Nodes {
    pub fn start() -> Nodes {
        Nodes::start_with(&[])
    }

    /// Starts the nodes with these environment variables.
    pub fn start_with(environment: &[(&str, &str)]) -> Nodes {
        let nodes = Nodes { folder: TempDir::new().unwrap(), port: free_ports(6) };
        let folder = nodes.folder.path().to_str().unwrap();
        let mut command = Command::new(PROGRAM);
        command.args(["cluster", "--folder", folder, "start", "--nodes", "3", "--port"]);
        run(command.arg(nodes.port.to_string()).envs(environment.iter().copied()), "");
        nodes
    }

    pub fn cluster(&self, arguments: &[&str]) {
        let folder = self.folder.path().to_str().unwrap();
        run(Command::new(PROGRAM).args(["cluster", "--folder", folder]).args(arguments), "");
    }

    pub fn server(&self) -> String {
        format!("localhost:{}", self.port)
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        let folder = self.folder.path();
        let _ = Command::new(PROGRAM).args(["cluster", "stop", "--folder"]).arg(folder).output();
    }
}

pub fn run(command: &mut Command, input: &str) -> String {
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}
