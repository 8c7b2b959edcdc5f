//! Separates the delays that a broker's background reads cause from those of the disk. In the control, another process
//! reads the same files at the pace at which the broker has read from the disk.

use std::path::Path;
use std::time::Duration;
use std::{fs, thread};

use anyhow::{Context, Result, anyhow};

use super::run::{Bench, Figure, Seen, less, median_of_three, more, processors};
use crate::support::install::quietly;
use crate::support::launch;
use crate::support::shell::root;

const MIB: f64 = (1 << 20) as f64;

pub struct Control<'a> {
    pub bench: &'a Bench,
    /// The processes whose reads the control repeats.
    pub processes: Vec<u32>,
    pub folder: &'a Path,
    /// How long the background work runs. It begins before a latency is measured, and must end after it.
    pub seconds: u64,
}

impl Control<'_> {
    /// Measures a latency beside the reader and beside the control, in turns.
    pub fn compare(
        &self,
        reader: impl Fn() -> Result<Seen> + Sync,
        p99_ms: impl Fn() -> Result<f64>,
    ) -> Result<Vec<Figure>> {
        let after_start = || {
            thread::sleep(Duration::from_millis(500));
            p99_ms()
        };
        median_of_three(|| {
            let before = self.read_bytes()?;
            let (read, beside_reader) = together(&reader, after_start)?;
            let seconds = read.number("seconds")?;
            let pace = (self.read_bytes()? - before) / seconds;
            let (control_pace, beside_control) =
                together(|| self.run(&format!("--read={pace}")), after_start)?;
            Ok(vec![
                less("p99 beside the reader", beside_reader, "ms"),
                less("p99 beside the control", beside_control, "ms"),
                less("p99, reader against control", beside_reader / beside_control, "times"),
                more("rate of the reader", read.number("bytes")? / seconds / MIB, "MiB/s"),
                more("disk reads for the reader", pace / MIB, "MiB/s"),
                more("disk reads of the control", control_pace / MIB, "MiB/s"),
            ])
        })
    }

    /// Runs `bench/disk_control.py` on the broker's processors. Returns the bytes per second that it has read.
    pub fn run(&self, option: &str) -> Result<f64> {
        let mut command = launch::supervised("taskset");
        command.args(["-c", &processors(self.bench.shards), "python3"]);
        command.arg(root().join("bench/disk_control.py")).arg(self.folder);
        let rates = quietly(command.args([&self.seconds.to_string(), option]))?;
        Ok(rates.split(' ').next().unwrap_or_default().parse()?)
    }

    fn read_bytes(&self) -> Result<f64> {
        let mut bytes = 0.0;
        for process in &self.processes {
            let counters = fs::read_to_string(format!("/proc/{process}/io"))?;
            let value = counters.lines().find_map(|line| line.strip_prefix("read_bytes: "));
            bytes += value.context("/proc/PID/io has no read_bytes")?.parse::<f64>()?;
        }
        Ok(bytes)
    }
}

/// Runs both at the same time.
pub fn together<A: Send, B>(
    first: impl FnOnce() -> Result<A> + Send,
    second: impl FnOnce() -> Result<B>,
) -> Result<(A, B)> {
    thread::scope(|scope| {
        let first = scope.spawn(first);
        let second = second()?;
        Ok((first.join().map_err(|_| anyhow!("a thread of the benchmark has panicked"))??, second))
    })
}
