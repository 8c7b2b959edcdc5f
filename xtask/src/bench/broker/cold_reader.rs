//! The latency of new records while a consumer reads old ones that are not in the page cache.

use anyhow::Result;

use super::MeasuredSystem;
use super::control::{Control, together};
use super::loads::broker;
use super::run::{Bench, Figure, less, warm_up};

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
    let seconds = bench.sizes.seconds / 2;
    let p99_ms = || -> Result<f64> {
        let options = [("rate", "3000".to_owned()), ("seconds", seconds.to_string())];
        Ok(bench.load(&address, "endtoend", &options)?.number("p99")? / 1000.0)
    };
    warm_up(&subject, p99_ms)?;
    let mut figures = vec![less("end-to-end p99 before", p99_ms()?, "ms")];
    let control =
        Control { bench, processes: vec![subject.process.id()], folder: &old, seconds: seconds + 2 };
    let reader = || {
        // The reader begins again when it has reached the end, so the log must leave the page cache again and again.
        let (_, read) =
            together(|| control.run("--evict"), || on_old("catchups", ("seconds", control.seconds)))?;
        Ok(read)
    };
    figures.extend(control.compare(reader, p99_ms)?);
    subject.stop()?;
    Ok(figures)
}
