//! Counts where the configuration, or a table that the user has designed, makes the table differ from the records.

use std::collections::BTreeMap;
use std::sync::Arc;

use connect_api::Health;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Loss {
    Delete,
    Truncate,
    Null,
    ChangedValue,
    ChangedKey,
    Fraction,
    AmbiguousTime,
    Srid,
    Unavailable,
    NoRow,
    SeveralRows,
    SimilarKey,
}

impl Loss {
    fn description(self, place: &str) -> String {
        match self {
            Loss::Delete => format!(
                "The sink skips deletes and tombstones of the topic {place}. To apply them, set delete.enabled=true \
                 and reset the connector's offsets."
            ),
            Loss::Truncate => format!(
                "The sink skips truncates of the topic {place}. To apply them, set truncate.enabled=true and reset \
                 the connector's offsets."
            ),
            Loss::Null => format!(
                "The sink writes the default for nulls of the column {place}. To keep them, set \
                 replace.null.with.default=false and reset the connector's offsets."
            ),
            Loss::ChangedValue => format!(
                "The type of the column {place} rounds or changes values. To keep them, give it a wider type."
            ),
            Loss::ChangedKey => format!(
                "The type of the key column {place} rounds or changes values, so different keys can share a row, \
                 and deletes can miss it. Widen the column."
            ),
            Loss::Fraction => format!(
                "Times in the column {place} lose their last fractional digits. To keep them, send the field as a \
                 plain number or string."
            ),
            Loss::AmbiguousTime => format!(
                "The column {place} gets local times that the zone's clock repeats or skips, so they read back \
                 differently. Use the zone UTC, or a column of the source's type."
            ),
            Loss::Srid => format!("Geometries lose their SRID in the column {place}. Use a column of text."),
            Loss::Unavailable => format!(
                "New rows of {place} lack a large value that the change event did not have. Set REPLICA IDENTITY \
                 FULL on the source's table."
            ),
            Loss::NoRow => format!(
                "Updates match no row of {place}, and are skipped. To add such rows, set insert.mode=upsert."
            ),
            Loss::SeveralRows => format!(
                "Updates or deletes change additional rows of {place}, because the record's key is not unique \
                 there. Give the records and the table the same key."
            ),
            Loss::SimilarKey => format!(
                "Upserts overwrite rows of {place} whose key differs in case, accents or trailing spaces. To keep \
                 such rows apart, make the key plain text with a binary collation, which on MySQL must be NO PAD."
            ),
        }
    }
}

/// The losses of an open transaction, by topic, table or column. They count only once it commits.
#[derive(Default)]
pub struct Losses(BTreeMap<(Loss, Arc<str>), u64>);

impl Losses {
    pub fn add(&mut self, loss: Loss, place: &Arc<str>, count: u64) {
        if count > 0 {
            *self.0.entry((loss, place.clone())).or_default() += count;
        }
    }

    pub fn merge(&mut self, other: Losses) {
        for ((loss, place), count) in other.0 {
            self.add(loss, &place, count);
        }
    }

    pub fn publish(self, health: &Health) {
        for ((loss, place), count) in self.0 {
            health.count_loss(&format!("loss {} of {place}", loss as u8), count, loss.description(&place));
        }
    }
}
