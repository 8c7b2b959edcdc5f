//! Starts a node or a worker in the background, for `-daemon` and for `barnabas cluster start`.
//!
//! Until the process has opened its log file, its output is a pipe to the command that has started it. It keeps that
//! pipe to report its progress and its fatal error.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufRead, BufReader, PipeReader, Write};
use std::os::fd::AsFd;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Duration;

use anyhow::{Context, Result, bail};

/// The hidden flag with which a process reports its progress.
const REPORT_FLAG: &str = "--report-progress";
/// How long a node that needs no other gets between opening its logs and serving.
const READY_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a process gets that needs others. They are often started by the next lines of the same script.
const GRACE_PERIOD: Duration = Duration::from_secs(2);

/// How far a process has come.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    /// The node has its ports and its logs, and is its own quorum.
    StartedAlone,
    /// The process has its ports and its files, and needs other processes before it can serve.
    Started,
    Ready,
}

impl Progress {
    const ALL: [Progress; 3] = [Progress::StartedAlone, Progress::Started, Progress::Ready];

    fn line(self) -> &'static str {
        match self {
            Progress::StartedAlone => "progress: started alone",
            Progress::Started => "progress: started",
            Progress::Ready => "progress: ready",
        }
    }
}

/// The background process's end of the pipe.
pub struct Reporter(Option<File>);

impl Reporter {
    /// Call this before the output is redirected. Without `is_wanted`, the reporter does nothing.
    pub fn new(is_wanted: bool) -> io::Result<Reporter> {
        let pipe = is_wanted.then(|| io::stdout().as_fd().try_clone_to_owned()).transpose()?;
        Ok(Reporter(pipe.map(File::from)))
    }

    pub fn report(&self, progress: Progress) {
        if let Some(mut pipe) = self.0.as_ref() {
            // The write fails if the command has stopped waiting.
            let _ = writeln!(pipe, "{}", progress.line());
        }
    }
}

/// The log file with this name in the folder that Kafka's `-daemon` uses.
pub fn default_log(name: &str) -> PathBuf {
    std::env::var_os("LOG_DIR").map_or_else(|| PathBuf::from("logs"), PathBuf::from).join(name)
}

/// Starts `barnabas NAME` with the arguments, detached from the terminal, and returns at once.
pub fn start(name: &str, arguments: &[OsString], log: &Path) -> Result<Child> {
    Ok(detached(name, log)?.args(arguments).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?)
}

/// Like `start`, but returns when the process is ready or only waits for others, and fails with its error.
pub fn start_and_wait(name: &str, arguments: &[OsString], log: &Path) -> Result<()> {
    let (reader, writer) = io::pipe()?;
    // The command is dropped with this statement, so that the pipe closes when the process exits.
    let mut child = detached(name, log)?
        .arg(REPORT_FLAG)
        .args(arguments)
        .stdout(writer.try_clone()?)
        .stderr(writer)
        .spawn()?;
    let lines = lines_of(reader);
    let log = log.display();
    let mut timeout = Duration::MAX;
    let mut errors = Vec::new();
    let state = loop {
        match lines.recv_timeout(timeout) {
            Ok(line) => match Progress::ALL.into_iter().find(|progress| progress.line() == line) {
                Some(Progress::Ready) => break "is ready",
                Some(Progress::StartedAlone) => timeout = READY_TIMEOUT,
                Some(Progress::Started) => timeout = GRACE_PERIOD,
                // The command has printed the same warnings.
                None if line.starts_with("barnabas: warning: ") => {}
                None => {
                    errors.push(line.strip_prefix("barnabas: ").unwrap_or(&line).to_owned());
                    timeout = Duration::MAX;
                }
            },
            Err(RecvTimeoutError::Timeout) => break "has started, and serves once it has reached its cluster",
            Err(RecvTimeoutError::Disconnected) => {
                let status = child.wait()?;
                if errors.is_empty() {
                    errors.push(format!("the process has ended before it was ready ({status})"));
                }
                bail!("{}\nThe log is {log}", errors.join("\n"));
            }
        }
    };
    println!("Process {} {state}. The log is {log}", child.id());
    Ok(())
}

fn lines_of(pipe: PipeReader) -> Receiver<String> {
    let (sender, lines) = mpsc::channel();
    let mut all = BufReader::new(pipe).lines().map_while(io::Result::ok);
    std::thread::spawn(move || all.try_for_each(|line| sender.send(line)));
    lines
}

fn detached(name: &str, log: &Path) -> Result<Command> {
    // A detached node has nowhere to report that it cannot open its log file, so try to open the file here first.
    crate::log_file::open(log).with_context(|| format!("cannot write to {}", log.display()))?;
    let mut command = Command::new(std::env::current_exe()?);
    command.arg(name).arg("--log-file").arg(std::path::absolute(log)?).stdin(Stdio::null());
    // SAFETY: setsid is async-signal-safe and nothing else runs between fork and exec
    unsafe {
        command.pre_exec(|| {
            rustix::process::setsid()?;
            Ok(())
        });
    }
    Ok(command)
}
