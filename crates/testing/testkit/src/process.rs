//! A node, or another server, in a child process. The test gives the command, so this needs none of the node's code.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::wait_until;

/// A child process that is killed when this is dropped.
pub struct NodeProcess {
    child: Child,
    log: PathBuf,
}

impl NodeProcess {
    /// Runs `command` without input. Its stdout and stderr replace the file `log`.
    pub fn spawn(command: &mut Command, log: PathBuf) -> NodeProcess {
        let file = File::create(&log).unwrap();
        command.stdin(Stdio::null()).stdout(file.try_clone().unwrap()).stderr(file);
        NodeProcess { child: command.spawn().unwrap(), log }
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// All that the process has printed so far.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.log).unwrap()).into_owned()
    }

    /// Waits until `is_ready` accepts the log, and returns that log. Panics if the process exits or takes too long.
    #[track_caller]
    pub fn wait_until(&mut self, mut is_ready: impl FnMut(&str) -> bool) -> String {
        wait_until(|| {
            let status = self.child.try_wait().unwrap();
            let log = self.log();
            assert!(status.is_none(), "the process has exited ({status:?}): {log}");
            if is_ready(&log) { Ok(log) } else { Err(log) }
        })
    }

    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Sends SIGTERM, and waits for a clean exit.
    #[track_caller]
    pub fn stop(self) {
        self.stop_with(Signal::TERM);
    }

    /// Sends `signal`, and waits for a clean exit.
    #[track_caller]
    pub fn stop_with(mut self, signal: Signal) {
        self.signal(signal);
        let status = self.child.wait().unwrap();
        assert!(status.success(), "{status} after {signal:?}: {}", self.log());
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
