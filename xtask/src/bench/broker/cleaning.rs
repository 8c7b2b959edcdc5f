//! The benchmark of the log cleaner. It uses one partition with 1 KiB records, half of which overwrite a random earlier
//! key. The log is written while the broker is stopped, and cleaning is triggered by setting `cleanup.policy=compact`
//! on the topic.

use std::fs;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::MeasuredSystem;
use super::run::{Bench, Figure, less, measured, warm_up};
use crate::support::install::quietly;
use crate::support::subject::{Settings, build_example};

const CLEANING_MAX: Duration = Duration::from_secs(1800);

pub fn clean(bench: &Bench, party: MeasuredSystem, codec: &str) -> Result<Vec<Figure>> {
    let bytes = bench.sizes.cleaning_bytes;
    let Some(settings) = bench.settings(party)? else {
        return Ok(Vec::new());
    };
    // Give the cleaner enough memory to handle all keys of a 10 GiB log in one pass.
    let settings = settings
        .property("log.cleaner.dedupe.buffer.size", 256 << 20)
        .property("log.cleaner.min.cleanable.ratio", 0)
        .property("log.cleaner.backoff.ms", 100)
        .property("log.retention.ms", -1);
    let address = settings.bootstrap();
    let on_topic = |load, topic: &str| {
        bench.load(&address, load, &[("topic", topic.into()), ("partitions", "1".into())])
    };
    let subject = settings.start()?;
    for topic in ["bench", "beside", "alone"] {
        on_topic("create", topic)?;
    }
    subject.stop()?;
    let beside = write_log(&settings, "beside", bytes, codec)?;
    let alone = write_log(&settings, "alone", bytes, codec)?;
    let subject = settings.start()?;
    let p99 = |seconds: u64| {
        bench
            .load(&address, "endtoend", &[("rate", "3000".into()), ("seconds", seconds.to_string())])?
            .number("p99")
    };
    // The first pass of the cleaner warms up its code for the second.
    warm_up(&subject, || p99(bench.sizes.seconds / 2))?;
    let without = [p99(1)?, p99(1)?, p99(1)?];
    let mut during = Vec::new();
    on_topic("compact", "beside")?;
    until_cleaned(&settings, &beside, || p99(1).map(|us| during.push(us)))?;
    let ((), cpu) = measured(&subject, || {
        on_topic("compact", "alone")?;
        until_cleaned(&settings, &alone, || Ok(()))
    })?;
    subject.stop()?;
    let mean_ms = |us: &[f64]| us.iter().sum::<f64>() / us.len() as f64 / 1000.0;
    Ok(vec![
        less("broker CPU", cpu * f64::from(1 << 30) / bytes as f64, "s/GiB"),
        less("end-to-end p99 before", mean_ms(&without), "ms"),
        less("end-to-end p99 beside", mean_ms(&during), "ms"),
    ])
}

/// Fills the log of a topic. Returns the line that the cleaner's checkpoint will contain once this log has been
/// cleaned.
fn write_log(settings: &Settings, topic: &str, bytes: u64, codec: &str) -> Result<String> {
    let program = build_example("cleaner_load")?;
    let mut command = Command::new(program);
    command.args([codec, &bytes.to_string()]).arg(settings.data()).arg(topic);
    Ok(quietly(&mut command)?.trim().to_owned())
}

fn until_cleaned(settings: &Settings, entry: &str, mut meanwhile: impl FnMut() -> Result<()>) -> Result<()> {
    let began = Instant::now();
    let checkpoint = settings.data().join("cleaner-offset-checkpoint");
    while !fs::read_to_string(&checkpoint).is_ok_and(|text| text.lines().any(|line| line == entry)) {
        ensure!(began.elapsed() < CLEANING_MAX, "the checkpoint lacks `{entry}` after {CLEANING_MAX:?}");
        meanwhile()?;
        thread::sleep(Duration::from_millis(50));
    }
    Ok(())
}
