//! The benchmark of compressed batches, which a broker decompresses to validate their records.

use anyhow::Result;

use super::MeasuredSystem;
use super::floor::Floor;
use super::loads::{GIB, broker};
use super::run::{Bench, Figure, Seen, less, measured, warm_up};

pub fn produce(bench: &Bench, party: MeasuredSystem, codec: &str) -> Result<Vec<Figure>> {
    let send = |address: &str, topic: &str| {
        let options = [
            ("codec", codec.to_owned()),
            ("topic", topic.to_owned()),
            ("connections", "4".to_owned()),
            ("bytes", bench.sizes.bytes.to_string()),
        ];
        bench.load(address, "compressed", &options)
    };
    let figures =
        |(seen, cpu): (Seen, f64)| Ok(vec![less("broker CPU", cpu * GIB / seen.number("bytes")?, "s/GiB")]);
    let Some(settings) = bench.settings(party)? else {
        let floor = Floor::start(bench, "unpack")?;
        return figures(floor.measured(|| send(&floor.address, ""))?);
    };
    let subject = broker(bench, &settings, 6)?;
    warm_up(&subject, || send(&settings.bootstrap(), "bench"))?;
    let outcome = measured(&subject, || send(&settings.bootstrap(), "bench"))?;
    subject.stop()?;
    figures(outcome)
}
