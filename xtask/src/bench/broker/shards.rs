//! The cost of handing requests over between shards. All shards run on one processor, so that the figures compare their
//! work and not the machine's cores.

use anyhow::Result;

use super::MeasuredSystem;
use super::loads::broker;
use super::run::{Bench, Figure, less, measured, processors};

/// Each of 16 shards owns some.
const PARTITIONS: u64 = 48;

pub fn hand_over(bench: &Bench, party: MeasuredSystem) -> Result<Vec<Figure>> {
    if party != MeasuredSystem::Barnabas {
        return Ok(Vec::new());
    }
    let one = cpu_per_request(bench, 1)?;
    Ok(vec![
        less("CPU per request, one shard", one * 1e6, "µs"),
        less("the same with 4 shards", cpu_per_request(bench, 4)? / one, "times"),
        less("the same with 16 shards", cpu_per_request(bench, 16)? / one, "times"),
    ])
}

fn cpu_per_request(bench: &Bench, shards: usize) -> Result<f64> {
    let settings = bench.settings(MeasuredSystem::Barnabas)?.expect("only the floor has no settings");
    let mut settings = settings.property("barnabas.shards", shards);
    settings.processors = Some(processors(1));
    let subject = broker(bench, &settings, PARTITIONS)?;
    let options = [
        ("record-bytes", "100".to_owned()),
        ("partitions", PARTITIONS.to_string()),
        ("seconds", (bench.sizes.seconds / 2).to_string()),
    ];
    let (seen, cpu) = measured(&subject, || bench.load(&settings.bootstrap(), "single", &options))?;
    subject.stop()?;
    Ok(cpu / seen.number("count")?)
}
