//! Runs the command lines of a check: in the terminal, or at a low priority with their output in a file.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{IsTerminal, Seek, SeekFrom, Write};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::process::{Signal, set_parent_process_death_signal, setpriority_process};

use crate::support::shell::{cargo_program, root};

const NICE_MAX: i32 = 19;

/// The share of the processors that a runner's commands get. All but `Normal` run in the background.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Priority {
    #[default]
    Normal,
    Low,
    /// Less than `Low`, and any other program that wakes up gets the processor at once.
    Idle,
}

#[derive(Default)]
pub struct Runner {
    /// The file for the commands' output. Without one, they write to the terminal.
    log: Option<PathBuf>,
    priority: Priority,
    variables: Vec<(&'static str, OsString)>,
}

impl Runner {
    /// A runner that keeps its commands' output in a file with this name.
    pub fn named(name: &str, priority: Priority) -> Result<Runner> {
        match priority {
            Priority::Normal => Runner::in_foreground(name),
            Priority::Low | Priority::Idle => Runner::in_background(name, priority),
        }
    }

    fn in_background(name: &str, priority: Priority) -> Result<Runner> {
        let log = create_log(name)?;
        println!("==> {name} runs in the background, with its output in {}", log.display());
        Ok(Runner { log: Some(log), priority, ..Runner::default() })
    }

    /// A runner that prints its commands' output, and also keeps it unless they need the terminal for their progress.
    fn in_foreground(name: &str) -> Result<Runner> {
        if std::io::stdout().is_terminal() {
            return Ok(Runner::default());
        }
        Ok(Runner { log: Some(create_log(name)?), ..Runner::default() })
    }

    pub fn set_variable(&mut self, name: &'static str, value: impl Into<OsString>) {
        self.variables.push((name, value.into()));
    }

    /// Runs a line of words that are separated by spaces. Its program is `cargo`, `xtask`, or a path.
    pub fn run(&self, line: &str) -> Result<()> {
        let mut words = line.split_whitespace();
        let program = match words.next().context("empty command line")? {
            "cargo" => cargo_program(),
            // Not `cargo xtask`, which would wait for the lock of a build in the background.
            "xtask" => "/proc/self/exe".to_owned(),
            path => path.to_owned(),
        };
        self.run_command(line, Command::new(program).args(words))
    }

    /// Runs a command, which messages call `name`.
    pub fn run_command(&self, name: &str, command: &mut Command) -> Result<()> {
        command.current_dir(root()).stdin(Stdio::null()).envs(self.variables.iter().cloned());
        remove_package_variables(command);
        if let Some(log) = &self.log {
            let output = File::options().append(true).open(log)?;
            command.stdout(output.try_clone()?).stderr(output);
        }
        if self.is_in_background() {
            lower_priority(command, self.priority);
        }
        self.print(&format!("==> {name}"))?;
        let start = Instant::now();
        let status = match &self.log {
            Some(log) if !self.is_in_background() => run_and_follow(command, log),
            _ => command.status(),
        };
        let status = status.with_context(|| format!("{name} could not be started"))?;
        ensure!(status.success(), "{name}: {status}");
        self.print(&format!("    {name}: {:.1} s", start.elapsed().as_secs_f64()))
    }

    /// Prints what the commands wrote in the background.
    pub fn print_log(&self) -> Result<()> {
        if let Some(log) = &self.log {
            std::io::stdout().write_all(&fs::read(log)?)?;
        }
        Ok(())
    }

    /// What the commands wrote, if it was kept.
    pub fn output(&self) -> Option<String> {
        let bytes = fs::read(self.log.as_ref()?).ok()?;
        Some(String::from_utf8_lossy(&bytes).into_owned())
    }

    fn is_in_background(&self) -> bool {
        self.priority != Priority::Normal
    }

    fn print(&self, line: &str) -> Result<()> {
        if let Some(log) = &self.log {
            writeln!(File::options().append(true).open(log)?, "{line}")?;
        }
        if !self.is_in_background() {
            println!("{line}");
        }
        Ok(())
    }
}

fn create_log(name: &str) -> Result<PathBuf> {
    let log = directory()?.join(format!("{name}.log"));
    File::create(&log)?;
    Ok(log)
}

/// Prints what the command appends to `log`. A pipe would stay open as long as any server that the command leaves behind.
fn run_and_follow(command: &mut Command, log: &Path) -> std::io::Result<ExitStatus> {
    let mut output = File::open(log)?;
    output.seek(SeekFrom::End(0))?;
    let mut child = command.spawn()?;
    loop {
        let status = child.try_wait()?;
        std::io::copy(&mut output, &mut std::io::stdout())?;
        match status {
            Some(status) => return Ok(status),
            None => std::thread::sleep(Duration::from_millis(100)),
        }
    }
}

/// Runs `first` on another thread and `second` on this one, and waits for both.
pub fn in_parallel<A: Send, B>(first: impl FnOnce() -> A + Send, second: impl FnOnce() -> B) -> (A, B) {
    std::thread::scope(|scope| {
        let thread = scope.spawn(first);
        let second = second();
        (thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), second)
    })
}

/// The directory for the logs and programs of a run.
pub fn directory() -> Result<PathBuf> {
    let directory = root().join("target/ci");
    fs::create_dir_all(&directory)?;
    Ok(directory)
}

/// `cargo run` describes xtask's package in variables. Some build scripts watch these, and would run again whenever a
/// developer changes between `cargo test` and `cargo xtask test`.
fn remove_package_variables(command: &mut Command) {
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(&name);
        }
    }
}

fn lower_priority(command: &mut Command, priority: Priority) {
    // SAFETY: between fork and exec, the closure makes only system calls and allocates nothing. All zeros are a valid
    // `sched_param`.
    unsafe {
        command.pre_exec(move || {
            set_parent_process_death_signal(Some(Signal::KILL))?;
            if priority == Priority::Idle {
                // Some sandboxes refuse this, and then the nice value has to do.
                libc::sched_setscheduler(0, libc::SCHED_IDLE, &std::mem::zeroed());
            }
            Ok(setpriority_process(None, NICE_MAX)?)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_command_is_an_error_that_names_it() {
        let runner = Runner::default();
        runner.run("cargo --version").unwrap();
        let error = runner.run("cargo --no-such-flag").unwrap_err().to_string();
        assert_eq!(error, "cargo --no-such-flag: exit status: 1");
    }
}
