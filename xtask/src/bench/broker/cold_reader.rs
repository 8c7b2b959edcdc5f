//! The latency of new records while a consumer reads old ones that are not in the page cache.

use std::fs::{self, File};
use std::path::Path;
use std::thread;
use std::time::Duration;

use anyhow::{Result, anyhow};
use rustix::fs::{Advice, fadvise};

use super::MeasuredSystem;
use super::loads::broker;
use super::run::{Bench, Figure, less, more, warm_up};

pub fn beside(bench: &Bench, party: MeasuredSystem) -> Result<Vec<Figure>> {
    let Some(settings) = bench.settings(party)? else { return Ok(Vec::new()) };
    let subject = broker(bench, &settings, 1)?;
    let address = settings.bootstrap();
    let on_old = |load, more: (&'static str, u64)| {
        let options =
            [("topic", "old".to_owned()), ("partitions", "1".to_owned()), (more.0, more.1.to_string())];
        bench.load_when_idle(&address, load, &options)
    };
    on_old("create", ("count", 1))?;
    on_old("produce", ("bytes", bench.sizes.bytes))?;
    let old = settings.data().join("old-0");
    evict(&old)?;
    let seconds = bench.sizes.seconds / 2;
    let p99_ms = || -> Result<f64> {
        let options = [("rate", "3000".to_owned()), ("seconds", seconds.to_string())];
        Ok(bench.load(&address, "endtoend", &options)?.number("p99")? / 1000.0)
    };
    warm_up(&subject, p99_ms)?;
    let before = p99_ms()?;
    let (during, read) = thread::scope(|scope| {
        let reader = scope.spawn(|| on_old("catchups", ("seconds", seconds + 2)));
        let measure = scope.spawn(p99_ms);
        // The reader begins again when it has reached the end.
        while !reader.is_finished() {
            thread::sleep(Duration::from_millis(500));
            evict(&old)?;
        }
        let panicked = |_| anyhow!("a thread of the benchmark has panicked");
        anyhow::Ok((measure.join().map_err(panicked)??, reader.join().map_err(panicked)??))
    })?;
    subject.stop()?;
    Ok(vec![
        less("end-to-end p99 before", before, "ms"),
        less("end-to-end p99 beside", during, "ms"),
        more(
            "rate of the reader",
            read.number("bytes")? / read.number("seconds")? / f64::from(1 << 20),
            "MiB/s",
        ),
    ])
}

/// Removes the files of a log from the page cache.
fn evict(folder: &Path) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let file = File::open(entry?.path())?;
        file.sync_data()?;
        fadvise(&file, 0, None, Advice::DontNeed)?;
    }
    Ok(())
}
