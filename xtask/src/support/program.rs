//! A program under test, which can be killed and started again. All its output goes to one file.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, bail};

use crate::support::process::Process;
use crate::support::shell::root;
use crate::support::subject::JAVA_SMALL;
use crate::support::{install, launch};

pub struct Program {
    command: Command,
    pub process: Process,
}

/// Builds a command whose process is terminated when this tool exits, even if the tool is interrupted. Its output is
/// appended to `log`.
pub fn command(program: &Path, log: &Path) -> Result<Command> {
    let mut command = launch::supervised(program);
    launch::log_to(&mut command, log)?;
    Ok(command)
}

/// Builds a command that runs a Java class, using the jars and sources of `compat/<project>`.
pub fn java(project: &str, class: &str, folder: &Path) -> Result<Command> {
    let mut java = command(Path::new("java"), &folder.join("program.log"))?;
    let logging = root().join("compat/java/log4j2.properties");
    java.args(JAVA_SMALL).arg(format!("-Dlog4j2.configurationFile={}", logging.display()));
    // Put temporary files into the run's folder, because a killed program leaves them behind.
    java.arg(format!("-Djava.io.tmpdir={}", folder.display()));
    java.args(["-cp", &install::java(project, &[])?, class]);
    Ok(java)
}

impl Program {
    pub fn start(name: &str, mut command: Command) -> Result<Program> {
        Ok(Program { process: Process::spawn(name, &mut command)?, command })
    }

    /// Starts a Java class from `compat/programs`. The properties are written to a file, which is passed as the
    /// argument.
    pub fn with_properties(class: &str, properties: &str, folder: &Path) -> Result<Program> {
        let file = folder.join("program.properties");
        fs::write(&file, properties)?;
        let mut command = java("programs", class, folder)?;
        command.arg(file);
        Program::start(class, command)
    }

    /// Kills the program with SIGKILL, and starts it again.
    pub fn restart(&mut self) -> Result<()> {
        self.process.kill();
        self.process = Process::spawn(&self.process.name, &mut self.command)?;
        Ok(())
    }

    /// Returns an error if the program has exited unexpectedly.
    pub fn check(&mut self) -> Result<()> {
        match self.process.has_ended()? {
            Some(status) => bail!("{} ended by itself with {status}", self.process.name),
            None => Ok(()),
        }
    }
}
