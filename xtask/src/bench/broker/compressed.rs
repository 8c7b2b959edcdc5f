//! The benchmark of compressed batches, which a broker decompresses to validate their records.

use anyhow::Result;

use super::MeasuredSystem;
use super::loads::{GIB, broker};
use super::run::{Bench, Figure, less, measured, warm_up};

pub fn produce(bench: &Bench, party: MeasuredSystem, codec: &str) -> Result<Vec<Figure>> {
    let Some(settings) = bench.settings(party)? else { return Ok(Vec::new()) };
    let options = [
        ("codec", codec.to_owned()),
        ("topic", "bench".to_owned()),
        ("connections", "4".to_owned()),
        ("bytes", bench.sizes.bytes.to_string()),
    ];
    let send = || bench.load(&settings.bootstrap(), "compressed", &options);
    let subject = broker(bench, &settings, 6)?;
    warm_up(&subject, send)?;
    let (seen, cpu) = measured(&subject, send)?;
    subject.stop()?;
    Ok(vec![less("broker CPU", cpu * GIB / seen.number("bytes")?, "s/GiB")])
}
