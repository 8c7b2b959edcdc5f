//! Tests of `record` and `layout`: against Kafka's bytes, with random values, and with damaged input.

mod fuzz;
mod golden;

const PLAIN_MANIFEST: &[u8] = include_bytes!("../../testdata/plain.rsm-manifest");
const COMPRESSED_MANIFEST: &[u8] = include_bytes!("../../testdata/compressed.rsm-manifest");
const COMPRESSED_LOG: &[u8] = include_bytes!("../../testdata/compressed.log");

/// The values that Kafka has written, each with its partition of the metadata topic.
fn kafka_records() -> Vec<(i32, Vec<u8>)> {
    let mut records = Vec::new();
    for line in include_str!("../../testdata/records.tsv").lines() {
        let (partition, hex) = line.split_once('\t').unwrap();
        let value = (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap());
        records.push((partition.parse().unwrap(), value.collect()));
    }
    records
}

fn slice<'a>(bytes: &'a [u8], range: &std::ops::Range<u64>) -> &'a [u8] {
    &bytes[range.start as usize..range.end as usize]
}
