//! Runs a load before it is measured, until a JVM has compiled the code that the load needs.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::Result;

use crate::support::subject::cpu_seconds;

/// A JVM is warm when its compilers take less than this part of its CPU time.
const COMPILER_SHARE_MAX: f64 = 0.05;
/// The share must stay that low for this long, because the compilers pause while the JVM collects new profiles.
const QUIET_TIME_MIN: Duration = Duration::from_secs(8);
const TIME_MAX: Duration = Duration::from_secs(90);
const LONGER_TIME_MAX: Duration = Duration::from_secs(240);
/// This bounds the disk space of a load that produces, to about 16 GiB.
const PASSES_MAX: usize = 64;

/// Repeats `pass` while the JIT compilers of these processes work. Without a JVM, it runs once.
pub fn warm_up<T>(processes: &[u32], pass: impl FnMut() -> Result<T>) -> Result<()> {
    warm_up_within(TIME_MAX, processes, pass)
}

/// For loads whose code a JVM is still compiling after the usual time.
pub fn warm_up_longer<T>(processes: &[u32], pass: impl FnMut() -> Result<T>) -> Result<()> {
    warm_up_within(LONGER_TIME_MAX, processes, pass)
}

fn warm_up_within<T>(limit: Duration, processes: &[u32], mut pass: impl FnMut() -> Result<T>) -> Result<()> {
    let began = Instant::now();
    let mut quiet_since = began;
    for passes in 1.. {
        let before = Usage::of(processes)?;
        pass()?;
        let after = Usage::of(processes)?;
        let share = (after.compilers - before.compilers) / (after.all - before.all).max(0.01);
        if share >= COMPILER_SHARE_MAX {
            quiet_since = Instant::now();
        }
        let has_jvm = after.compilers > 0.0;
        if !has_jvm || quiet_since.elapsed() >= QUIET_TIME_MIN {
            break;
        }
        if passes == PASSES_MAX || began.elapsed() > limit {
            println!("    the JIT compilers still take {:.0} % after the warm-up", share * 100.0);
            break;
        }
    }
    // The measured load must not wait for the warm-up's writes.
    rustix::fs::sync();
    Ok(())
}

/// CPU seconds.
#[derive(Default)]
struct Usage {
    all: f64,
    compilers: f64,
}

impl Usage {
    fn of(processes: &[u32]) -> Result<Usage> {
        let mut usage = Usage::default();
        for process in processes {
            usage.all += cpu_seconds(*process)?;
            for thread in fs::read_dir(format!("/proc/{process}/task"))? {
                // A thread that has just ended reads as empty.
                let folder = thread?.path();
                let read = |name| fs::read_to_string(folder.join(name)).unwrap_or_default();
                if read("comm").contains(" CompilerThre") {
                    let nanoseconds = read("schedstat").split(' ').next().and_then(|ns| ns.parse().ok());
                    usage.compilers += nanoseconds.unwrap_or(0.0) / 1e9;
                }
            }
        }
        Ok(usage)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_without_a_compiler_gets_one_pass() {
        let mut passes = 0;
        let pass = || {
            passes += 1;
            Ok(())
        };
        warm_up(&[std::process::id()], pass).unwrap();
        assert_eq!(passes, 1);
    }
}
