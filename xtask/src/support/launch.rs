//! The steps with which every command brings up a node: format its directories, start it, and wait for it. The caller
//! supplies the command, so the node may be Barnabas or Apache Kafka, pinned to processors or in a network namespace.

use std::ffi::OsStr;
use std::fs::File;
use std::path::Path;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;

use super::install::quietly;
use super::process::Process;

/// A command whose process is killed when this tool exits, even if the tool is interrupted.
pub fn supervised(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL"]).arg(program);
    command
}

/// Appends all output of `command` to `log`, and gives it no input.
pub fn log_to(command: &mut Command, log: &Path) -> Result<()> {
    let log = File::options().create(true).append(true).open(log)?;
    command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
    Ok(())
}

/// Formats the directories that `properties` names. `storage_tool` runs `kafka-storage` of either implementation.
pub fn format(
    mut storage_tool: Command,
    cluster_id: &str,
    properties: &Path,
    options: &[&str],
) -> Result<()> {
    quietly(storage_tool.args(["format", "-t", cluster_id, "-c"]).arg(properties).args(options))?;
    Ok(())
}

/// Starts a node without waiting for it. `server` runs `kafka-server-start` of either implementation.
pub fn start(name: &str, mut server: Command, properties: &Path, log: &Path) -> Result<Process> {
    log_to(server.arg(properties), log)?;
    Process::spawn(name, &mut server)
}

/// Repeats `attempt` until it returns a value or fails. Returns `None` after `timeout`.
pub fn poll<T>(
    timeout: Duration,
    interval: Duration,
    mut attempt: impl FnMut() -> Result<Option<T>>,
) -> Result<Option<T>> {
    let deadline = Instant::now() + timeout;
    loop {
        let found = attempt()?;
        if found.is_some() || Instant::now() > deadline {
            return Ok(found);
        }
        thread::sleep(interval);
    }
}
