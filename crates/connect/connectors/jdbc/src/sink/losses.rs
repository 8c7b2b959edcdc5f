//! The ways in which a table could differ from the records. The sink refuses such a record, unless the user accepts that.

use connect_api::{Health, Loss, Result};

#[derive(Clone, Copy, PartialEq)]
pub enum Difference {
    ChangedValue,
    ChangedKey,
    Fraction,
    AmbiguousTime,
    Srid,
    Unavailable,
    SeveralRows,
    SimilarKey,
}

impl Difference {
    /// The caller adds the table and the column to the error.
    pub fn check(self, health: &Health) -> Result<()> {
        let (loss, what, keep) = match self {
            Difference::ChangedValue => {
                (Loss::Rounding, "its type would round or change the value", "give the column a wider type")
            }
            Difference::ChangedKey => (
                Loss::MergedKeys,
                "its type would round or change the key, so different keys could share a row",
                "give the column a wider type",
            ),
            Difference::Fraction => (
                Loss::Rounding,
                "the time would lose its last fractional digits",
                "send the field as a plain number or string",
            ),
            Difference::AmbiguousTime => (
                Loss::InvalidDate,
                "the zone's clock repeats or skips the local time, so it would read back differently",
                "use the zone UTC, or a column of the source's type",
            ),
            Difference::Srid => {
                (Loss::OmittedField, "the geometry would lose its SRID", "use a column of text")
            }
            Difference::Unavailable => (
                Loss::UnavailableValue,
                "the row is new, and would lack a large value that the change event does not have",
                "copy the row into this table, and set REPLICA IDENTITY FULL on the source's table",
            ),
            Difference::SeveralRows => (
                Loss::MergedKeys,
                "the record would change several rows, because its key is not unique there",
                "give the records and the table the same key",
            ),
            Difference::SimilarKey => (
                Loss::MergedKeys,
                "the upsert would overwrite a row whose key differs in case, accents or trailing spaces",
                "make the key plain text with a binary collation, which on MySQL must be NO PAD",
            ),
        };
        health.check_loss(loss, what, keep)
    }
}
