//! Signals that end a tool which runs until it is interrupted: Ctrl-C, SIGTERM, and SIGHUP when the terminal
//! is closed.

use std::time::Duration;

use tokio::signal::unix::{SignalKind, signal};

use crate::ToolExit;

/// Signals that arrive within this time are treated as one, because a single cause can send two. For example, `timeout`
/// signals its child and then the whole process group. Likewise, when a terminal is closed, both the shell and the
/// kernel signal its jobs.
const SAME_CAUSE: Duration = Duration::from_millis(200);

/// Waits for the first termination signal, and returns the exit code for it.
pub async fn interrupted() -> ToolExit {
    ToolExit::Code(next_signal().await)
}

/// Like `interrupted`, right after a first signal.
pub async fn interrupted_later() -> ToolExit {
    tokio::time::sleep(SAME_CAUSE).await;
    interrupted().await
}

/// Waits for a second termination signal, and returns the exit code for it.
pub async fn interrupted_again() -> u8 {
    next_signal().await;
    tokio::time::sleep(SAME_CAUSE).await;
    next_signal().await
}

async fn next_signal() -> u8 {
    tokio::select! {
        () = arrival(SignalKind::interrupt()) => 130,
        () = arrival(SignalKind::terminate()) => 143,
        () = hangup() => 129,
    }
}

async fn arrival(kind: SignalKind) {
    match signal(kind) {
        Ok(mut signal) => drop(signal.recv().await),
        Err(_) => std::future::pending().await,
    }
}

/// Waits for SIGHUP, which means that the terminal was closed. Never returns under `nohup`, because the tool must then
/// keep running. `nohup` can be detected only on Linux, so no handler is installed on other systems: `nohup` still
/// works there, and without it SIGHUP ends the tool immediately.
async fn hangup() {
    let status = std::fs::read_to_string("/proc/self/status").ok();
    match status.is_none_or(|status| ignores_hangup(&status)) {
        true => std::future::pending().await,
        false => arrival(SignalKind::hangup()).await,
    }
}

/// Whether a process ignores SIGHUP (signal 1), judging by the contents of its `/proc/PID/status`. The file is used
/// because the equivalent system call would need `unsafe`.
fn ignores_hangup(status: &str) -> bool {
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    ignored.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).is_some_and(|mask| mask & 1 == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignored_hangup_is_read_from_the_signal_mask() {
        for (status, ignored) in [
            ("SigBlk:\t0000000000000001\nSigIgn:\t0000000000001000\n", false),
            ("SigBlk:\t0000000000000000\nSigIgn:\t0000000000001001\n", true),
            ("", false),
        ] {
            assert_eq!(ignores_hangup(status), ignored, "{status}");
        }
    }
}
