//! `cargo xtask bench connect`: gives the same properties and the same connector JSON to a standalone worker of Barnabas
//! and to one of Apache Kafka, each on a Barnabas node of its own. Compares their records, speed, memory and start.

mod same_records;
mod worker;

use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use clap::Args;
use serde_json::json;

use super::warm_up::warm_up;
use crate::support::connect_rest::{request, running_tasks};
use crate::support::subject::{self, Kind};
use worker::{Stand, Worker};

const MEASUREMENTS: [&str; 6] = ["same-records", "json", "string", "memory", "idle", "start"];
const LINE_BYTES: u64 = 100;
const WARM_UP_LINES: u64 = 500_000;
const STARTS: usize = 3;
const IDLE_CONNECTORS: usize = 170;
const IDLE_TIME: Duration = Duration::from_secs(30);

#[derive(Args)]
pub struct ConnectBench {
    /// What to measure
    #[arg(value_parser = MEASUREMENTS, default_values = MEASUREMENTS)]
    measurements: Vec<String>,
    /// The workers to run
    #[arg(long, value_enum, value_delimiter = ',', default_value = "barnabas,kafka")]
    workers: Vec<Kind>,
    /// Lines of 100 bytes that go from a file to a file
    #[arg(long, default_value_t = 5_000_000)]
    records: u64,
}

impl ConnectBench {
    pub fn run(&self) -> Result<()> {
        subject::build(Kind::Barnabas)?;
        for name in &self.measurements {
            let mut outputs = Vec::new();
            for kind in &self.workers {
                let stand = Stand::new(*kind, name)?;
                let result = match name.as_str() {
                    "same-records" => {
                        let output = same_records::collect(&stand)?;
                        let count = output.len();
                        outputs.push(output);
                        format!("{count} records and lines")
                    }
                    "json" => speed(&stand, "JsonConverter", self.records)?,
                    "string" => speed(&stand, "StringConverter", self.records)?,
                    "memory" => memory(&stand)?,
                    "idle" => idle(&stand)?,
                    _ => start(&stand)?,
                };
                println!("{name}, {}: {result}", kind.name());
                stand.end()?;
            }
            if let [one, other] = &outputs[..] {
                let difference = one.iter().zip(other).find(|(one, other)| one != other);
                ensure!(one == other, "the workers give different records, first {difference:#?}");
                println!("{name}: all are equal");
            }
        }
        Ok(())
    }
}

/// Starts a source of the file `<name>.in`, and a sink to `<name>.out`.
fn copy(stand: &Stand, worker: &Worker, name: &str, converter: &str) -> Result<()> {
    let config = |class, file: &str, topic_key: &str| json!({"connector.class": class, "file": format!("{name}.{file}"), topic_key: name, "value.converter": converter});
    stand.topic(name)?;
    worker.put(&format!("{name}-source"), &config("FileStreamSource", "in", "topic"))?;
    worker.put(&format!("{name}-sink"), &config("FileStreamSink", "out", "topics"))
}

fn write_lines(stand: &Stand, name: &str, count: u64) -> Result<()> {
    let mut file = BufWriter::new(File::create(stand.folder.join(format!("{name}.in")))?);
    let width = LINE_BYTES as usize - 1;
    (0..count)
        .try_for_each(|number| writeln!(file, "{:.<width$}", format!("{number} GET /index.html 200")))?;
    Ok(file.flush()?)
}

fn until_copied(stand: &Stand, worker: &mut Worker, name: &str, count: u64) -> Result<()> {
    let output = stand.folder.join(format!("{name}.out"));
    worker.until("the last line", |_| Ok(fs::metadata(&output)?.len() >= count * LINE_BYTES))
}

/// Copies other files with the same converter first, so that the measurement leaves out the JIT compilers.
fn warm_up_worker(stand: &Stand, worker: &mut Worker, converter: &str) -> Result<()> {
    let mut passes = 0;
    warm_up(&[worker.process_id()], || {
        passes += 1;
        let name = format!("warm-up-{passes}");
        write_lines(stand, &name, WARM_UP_LINES)?;
        copy(stand, worker, &name, converter)?;
        until_copied(stand, worker, &name, WARM_UP_LINES)?;
        for connector in ["source", "sink"] {
            request(&worker.address, "DELETE", &format!("/connectors/{name}-{connector}"), "")?;
        }
        Ok(())
    })
}

fn speed(stand: &Stand, converter: &str, records: u64) -> Result<String> {
    write_lines(stand, "lines", records)?;
    let mut worker = stand.worker()?;
    warm_up_worker(stand, &mut worker, converter)?;
    let (start, before) = (Instant::now(), worker.cpu_seconds()?);
    copy(stand, &worker, "lines", converter)?;
    until_copied(stand, &mut worker, "lines", records)?;
    let (seconds, cpu) = (start.elapsed().as_secs_f64(), worker.cpu_seconds()? - before);
    let mut compare = std::process::Command::new("cmp");
    crate::support::install::quietly(compare.args(["lines.in", "lines.out"]).current_dir(&stand.folder))?;
    let (rate, peak) = (records as f64 / cpu, worker.mib("VmHWM:")?);
    Ok(format!(
        "{rate:.0} records a CPU-second ({cpu:.2} CPU seconds in {seconds:.1} s), at most {peak:.0} MiB"
    ))
}

/// Five sources and five sinks each move 100,000 lines.
fn memory(stand: &Stand) -> Result<String> {
    const LINES: u64 = 100_000;
    let (mut worker, names) = (stand.worker()?, ["a", "b", "c", "d", "e"]);
    names.iter().try_for_each(|name| write_lines(stand, name, LINES))?;
    names.iter().try_for_each(|name| copy(stand, &worker, name, "JsonConverter"))?;
    names.iter().try_for_each(|name| until_copied(stand, &mut worker, name, LINES))?;
    sleep(Duration::from_secs(5));
    let (resident, peak) = (worker.mib("VmRSS:")?, worker.mib("VmHWM:")?);
    Ok(format!(
        "ten connectors take at most {peak:.0} MiB, and {resident:.0} MiB five seconds after their last record"
    ))
}

/// Each connector has moved one line.
fn idle(stand: &Stand) -> Result<String> {
    let mut worker = stand.worker()?;
    let names = Vec::from_iter((0..IDLE_CONNECTORS / 2).map(|number| format!("idle-{number}")));
    for name in &names {
        write_lines(stand, name, 1)?;
        copy(stand, &worker, name, "JsonConverter")?;
    }
    names.iter().try_for_each(|name| until_copied(stand, &mut worker, name, 1))?;
    worker.until("all tasks", |worker| Ok(running_tasks(&worker.address)? == IDLE_CONNECTORS))?;
    sleep(IDLE_TIME / 2);
    let before = worker.cpu_seconds()?;
    sleep(IDLE_TIME);
    let percent = (worker.cpu_seconds()? - before) / IDLE_TIME.as_secs_f64() * 100.0;
    Ok(format!(
        "{IDLE_CONNECTORS} connectors take {percent:.1} % of a core and {:.0} MiB",
        worker.mib("VmRSS:")?
    ))
}

fn start(stand: &Stand) -> Result<String> {
    let times = (0..STARTS).map(|_| Ok(stand.worker()?.start_time.as_millis()));
    Ok(format!("the first answer to GET /connectors comes after {:?} ms", times.collect::<Result<Vec<_>>>()?))
}
