//! How the program ends if its output cannot be written.

use std::fs::OpenOptions;
use std::io::Write;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use crate::nodes::PROGRAM;

/// A pipe whose reader is closed.
fn closed_pipe() -> Stdio {
    let (reader, mut writer) = std::io::pipe().unwrap();
    drop(reader);
    // A child that another test is spawning holds a copy of the reader until its `exec`.
    while writer.write(b"x").is_ok() {
        std::thread::sleep(Duration::from_millis(1));
    }
    writer.into()
}

fn run(arguments: &str, out: impl Into<Stdio>, error: impl Into<Stdio>) -> (Option<i32>, String, String) {
    let mut command = Command::new(PROGRAM);
    command.args(arguments.split_whitespace()).stdin(Stdio::null()).stdout(out).stderr(error);
    let Output { status, stdout, stderr } = command.spawn().unwrap().wait_with_output().unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    (status.code(), text(stdout), text(stderr))
}

#[test]
fn closed_output_ends_the_program_like_sigpipe() {
    for arguments in [
        "--help",
        "--version",
        "completion bash",
        "kafka-cluster --help",
        "kafka-features --help",
        "kafka-metadata-quorum --help",
        "kafka-producer-perf-test --help",
        "kafka-storage --help",
        "kafka-storage random-uuid",
        "kafka-topics --version",
        "quorum replicas --help",
    ] {
        let expected = (Some(141), String::new(), String::new());
        assert_eq!(run(arguments, closed_pipe(), Stdio::piped()), expected, "{arguments}");
    }
    // These commands print on stderr.
    for arguments in ["kafka-topics --help", "kafka-topics --list", "nothing-of-the-kind"] {
        assert_eq!(run(arguments, Stdio::piped(), closed_pipe()).0, Some(141), "{arguments}");
    }
}

#[test]
fn full_disk_is_reported() {
    for arguments in ["--help", "kafka-topics --version"] {
        let full = OpenOptions::new().write(true).open("/dev/full").unwrap();
        let (code, _, error) = run(arguments, full, Stdio::piped());
        assert_eq!(code, Some(1), "{arguments}: {error}");
        let begin = "failed printing to stdout: No space left on device";
        assert!(error.starts_with(begin) && error.lines().count() == 1, "{arguments}: {error}");
    }
}
