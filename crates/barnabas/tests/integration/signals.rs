//! The signals that shut a node down cleanly: its logs are closed, and the next start needs no recovery.

use std::path::Path;
use std::process::Command;

use rustix::process::Signal;
use testkit::NodeProcess;

use crate::nodes::PROGRAM;

const SETTINGS: &str = "process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=127.0.0.1:0
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0
barnabas.shards=1
barnabas.metrics.listener=
";

/// Starts a node and waits until it serves. The node ignores the signal `ignoring`, as programs under `nohup`
/// ignore SIGHUP.
fn start(folder: &Path, ignoring: Option<&str>) -> NodeProcess {
    let (script, settings) =
        (format!("trap '' {}; exec \"$0\" \"$@\"", ignoring.unwrap_or("USR2")), folder.join("s"));
    let text = format!("{SETTINGS}log.dirs={}\n", folder.join("data").display());
    std::fs::write(&settings, text).unwrap();
    // Reset the signal handlers to their defaults. If the tests themselves run under `nohup`, the node would otherwise
    // inherit an ignored SIGHUP.
    let mut command = Command::new("env");
    command.args(["--default-signal", "sh", "-c", &script, PROGRAM, "server"]).arg(settings);
    let mut node = NodeProcess::spawn(&mut command, folder.join("log"));
    node.wait_until(|log| log.contains("is ready on"));
    node
}

/// Reads the signal mask called `name` from the node's `/proc/PID/status`.
fn mask(node: &NodeProcess, name: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", node.id())).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix(name)).unwrap();
    u64::from_str_radix(line.trim_start_matches(':').trim(), 16).unwrap()
}

#[test]
fn each_signal_shuts_a_node_down_cleanly() {
    for signal in [Signal::HUP, Signal::TERM, Signal::INT] {
        let folder = tempfile::tempdir().unwrap();
        let node = start(folder.path(), None);
        let is_clean = || folder.path().join("data/.kafka_cleanshutdown").exists();
        assert!(!is_clean());
        node.stop_with(signal);
        assert!(is_clean(), "{signal:?}");
    }
}

#[test]
fn node_ignores_hangup_if_it_was_started_with_nohup() {
    let folder = tempfile::tempdir().unwrap();
    let node = start(folder.path(), Some("HUP"));
    let hang_up = 1 << (Signal::HUP.as_raw() - 1);
    assert_eq!((mask(&node, "SigIgn") & hang_up, mask(&node, "SigCgt") & hang_up), (hang_up, 0));
    node.signal(Signal::HUP);
    node.stop();
}
