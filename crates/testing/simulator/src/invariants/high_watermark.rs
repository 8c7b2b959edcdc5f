//! Invariant: the high watermark that a client sees is never beyond the end of the log, and never decreases on one
//! connection. It covers all records that were acknowledged before the request. Consumers receive no record at or above
//! it.

use types::TopicIdPartition;

use crate::model::Model;

/// The offsets that a Fetch response reports for a partition, and their lower bounds.
pub struct Reported {
    pub high_watermark: i64,
    /// The offset after the last record in the Fetch response.
    pub records_end: Option<i64>,
    /// Consumers could read all records below this offset when the request was sent.
    pub floor: i64,
    /// The last high watermark received on this connection.
    pub before: i64,
}

pub fn check(model: &mut Model, partition: TopicIdPartition, reported: &Reported, source: &str) {
    let Reported { high_watermark, records_end, floor, before } = *reported;
    let bound = model.log(partition).end_bound;
    if high_watermark > bound {
        model.violation(format!(
            "{source}: the high watermark of {partition} is {high_watermark}, but only {bound} records were sent"
        ));
    }
    if high_watermark < floor {
        model.violation(format!(
            "{source}: the high watermark of {partition} is {high_watermark}, but {floor} was acknowledged before"
        ));
    }
    if high_watermark < before {
        model.violation(format!(
            "{source}: the high watermark of {partition} went back from {before} to {high_watermark}"
        ));
    }
    if let Some(end) = records_end.filter(|end| *end > high_watermark) {
        model.violation(format!(
            "{source}: {partition} returned records up to {end}, past the high watermark {high_watermark}"
        ));
    }
}
