//! A program of `compat/migration`, which runs with the clients of the Kafka under test. It answers each command with one
//! line, and exits if one of its checks fails.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::mpsc::Receiver;
use std::time::Duration;

use anyhow::{Result, bail};

use crate::support::process::Process;
use crate::support::shell::root;
use crate::support::subject::Settings;
use crate::support::tail;

/// Longer than the programs' own timeouts, whose messages say more.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(400);

pub struct JavaProgram {
    process: Process,
    answers: Receiver<String>,
    log: PathBuf,
}

impl JavaProgram {
    /// Java compiles the source file when it starts, against the jars that `settings` select.
    pub fn start(name: &str, settings: &Settings, folder: &Path, arguments: &[&str]) -> Result<JavaProgram> {
        let source = root().join(format!("compat/migration/{name}.java"));
        let log = folder.join(format!("{name}.log"));
        let mut command = settings.kafka(&source.to_string_lossy())?;
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(File::create(&log)?);
        let mut process = Process::spawn(name, &mut command)?;
        Ok(JavaProgram { answers: process.lines()?, process, log })
    }

    pub fn ask(&mut self, command: &str) -> Result<String> {
        if self.process.write_line(command).is_ok()
            && let Ok(answer) = self.answers.recv_timeout(ANSWER_TIMEOUT)
        {
            return Ok(answer);
        }
        bail!("{} has failed; {}", self.process.name, tail::see(&self.log))
    }
}
