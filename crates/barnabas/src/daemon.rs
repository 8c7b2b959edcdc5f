//! Starts a node or a worker in the background, for `-daemon` and for `barnabas cluster start`.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result};

/// The log file with this name in the folder that Kafka's `-daemon` uses.
pub fn default_log(name: &str) -> PathBuf {
    std::env::var_os("LOG_DIR").map_or_else(|| PathBuf::from("logs"), PathBuf::from).join(name)
}

/// Starts `barnabas NAME` with the arguments, detached from the terminal, and returns at once.
pub fn start(name: &str, arguments: &[OsString], log: &Path) -> Result<Child> {
    // A detached node has nowhere to report that it cannot open its log file, so try to open the file here first.
    crate::log_file::open(log).with_context(|| format!("cannot write to {}", log.display()))?;
    let mut command = Command::new(std::env::current_exe()?);
    command.arg(name).arg("--log-file").arg(std::path::absolute(log)?).args(arguments);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    // SAFETY: setsid is async-signal-safe and nothing else runs between fork and exec
    unsafe {
        command.pre_exec(|| {
            rustix::process::setsid()?;
            Ok(())
        });
    }
    Ok(command.spawn()?)
}
