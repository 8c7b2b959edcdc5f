//! Tests quotas on a cluster of real nodes, using the command-line tools.

use std::process::Command;

use crate::nodes::{Nodes, PROGRAM};

/// Runs a tool, and asserts that it prints the expected text.
fn check(port: u16, line: &str, expected: &str) {
    let server = format!("localhost:{port}");
    let output =
        Command::new(PROGRAM).args(line.split(' ')).args(["--bootstrap-server", &server]).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(text.contains(expected), "{line}: {text}");
}

#[test]
fn the_mutation_quota_holds_for_the_whole_cluster() {
    let nodes = Nodes::start();
    let alter = "kafka-configs --alter --entity-type users --entity-default";
    check(nodes.port, &format!("{alter} --add-config controller_mutation_rate=0.001"), "Completed");
    check(nodes.port, "kafka-topics --create --topic first --partitions 2", "Created topic first.");
    for node in 0..3 {
        check(nodes.port + 2 * node, "kafka-topics --create --topic second", "quota has been exceeded");
    }
    check(nodes.port, &format!("{alter} --delete-config controller_mutation_rate"), "Completed");
    check(nodes.port, "kafka-topics --create --topic second", "Created topic second.");
}
