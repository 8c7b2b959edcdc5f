//! Sends signals to a console producer whose broker does not respond. After the first signal, the producer must keep
//! trying to send the lines that were typed. The second signal must end it. To give the producer its own process, the
//! test starts a second copy of this test binary.

use std::io::Write;
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, ExitCode, Stdio};
use std::thread::sleep;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

const SERVER: &str = "CONSOLE_PRODUCER_OF_TEST";

#[test]
fn second_signal_ends_the_producer() {
    if let Ok(server) = std::env::var(SERVER) {
        // The producer prints a warning about the unknown property `parse.ky` before it reads the first line.
        let arguments = ["--bootstrap-server", &server, "--topic", "t", "--reader-property", "parse.ky=true"];
        let arguments = arguments.map(Into::into);
        let ended = tools::run("console-producer", arguments.to_vec());
        panic!("the producer ended without a signal: {:?}", ended == Some(ExitCode::SUCCESS));
    }
    for (signal, code) in [(Signal::INT, 130), (Signal::TERM, 143), (Signal::HUP, 129)] {
        let (mut producer, _silent) = start("");
        assert!(survives(&mut producer, signal), "{signal:?}");
        end(producer, signal, code);
    }
    let (mut producer, _silent) = start("trap '' HUP; ");
    for signal in [Signal::HUP, Signal::HUP, Signal::TERM] {
        assert!(survives(&mut producer, signal), "nohup {signal:?}");
    }
    end(producer, Signal::TERM, 143);

    // Writes to standard error fail, as if the terminal were closed. The warning is lost, but the producer still sends
    // its input line.
    let (mut producer, _silent) = start("exec 2>/dev/full; ");
    producer.kill().unwrap();
    producer.wait().unwrap();
}

/// Starts a producer and writes one line to its standard input, which stays open. Its connection is accepted, but never
/// gets a response.
fn start(before: &str) -> (Child, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let program = std::env::current_exe().unwrap();
    let mut producer = Command::new("env")
        // Reset all signals to their default handling. If this test ran under `nohup`, the producer would otherwise
        // ignore SIGHUP too.
        .args([
            "--default-signal",
            "sh",
            "-c",
            &format!("{before}exec \"$0\" --nocapture"),
            program.to_str().unwrap(),
        ])
        .env(SERVER, listener.local_addr().unwrap().to_string())
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    producer.stdin.as_mut().unwrap().write_all(b"a\n").unwrap();
    // Wait for the producer to connect, which shows that it has read its input line.
    listener.set_nonblocking(true).unwrap();
    for _ in 0..1000 {
        if let Ok((connection, _)) = listener.accept() {
            return (producer, connection);
        }
        sleep(Duration::from_millis(10));
    }
    producer.kill().unwrap();
    producer.wait().unwrap();
    panic!("the producer sends nothing");
}

/// Sends a signal and returns whether the process still runs.
fn survives(producer: &mut Child, signal: Signal) -> bool {
    sleep(Duration::from_millis(400));
    kill_process(Pid::from_child(producer), signal).unwrap();
    sleep(Duration::from_millis(100));
    producer.try_wait().unwrap().is_none()
}

/// Repeats the signal until the process exits. One signal may not be enough, because the tool treats signals in quick
/// succession as a single one.
fn end(mut producer: Child, signal: Signal, code: i32) {
    let has_ended = (0..10).any(|_| !survives(&mut producer, signal));
    let _ = producer.kill();
    let output = producer.wait_with_output().unwrap();
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(has_ended && output.status.code() == Some(code), "{}: {text}", output.status);
    assert!(text.contains("Records that may not have been sent: 1"), "{text}");
}
