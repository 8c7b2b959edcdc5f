//! Applies records in order, including metadata transactions. The changes of a transaction become visible when it
//! ends, and never if it is aborted.

use protocol::records::metadata::MetadataRecord;

use super::{ApplyError, Delta, MetadataImage};

#[derive(Clone, Debug, Default)]
pub struct Loader {
    /// The state after all records, including those of an open metadata transaction.
    image: MetadataImage,
    /// While a metadata transaction is open, this holds the image from just before it began, and the changes that were
    /// still unpublished at that point.
    before: Option<Box<(MetadataImage, Delta)>>,
    delta: Delta,
}

impl Loader {
    pub fn new(image: MetadataImage) -> Loader {
        Loader { image, before: None, delta: Delta::default() }
    }

    /// Applies a record at its offset.
    pub fn apply(&mut self, record: &MetadataRecord, offset: i64) -> Result<(), ApplyError> {
        match record {
            MetadataRecord::BeginTransaction(_) if self.before.is_some() => {
                Err(ApplyError::Transaction("it begins inside another one"))
            }
            MetadataRecord::BeginTransaction(_) => {
                self.before = Some(Box::new((self.image.clone(), self.delta.clone())));
                Ok(())
            }
            MetadataRecord::EndTransaction(_) => {
                self.before.take().map(drop).ok_or(ApplyError::Transaction("it ends but has not begun"))
            }
            MetadataRecord::AbortTransaction(_) => {
                let before =
                    self.before.take().ok_or(ApplyError::Transaction("it is aborted but has not begun"))?;
                (self.image, self.delta) = *before;
                Ok(())
            }
            record => self.image.apply(record, offset, &mut self.delta),
        }
    }

    /// The state after all records, including those of an open metadata transaction. The active controller makes its
    /// decisions on this state.
    pub fn head(&self) -> &MetadataImage {
        &self.image
    }

    pub fn in_transaction(&self) -> bool {
        self.before.is_some()
    }

    /// Whether topics were deleted since the last `publish`. Deletions in an open metadata transaction do not count.
    pub fn deletes_topics(&self) -> bool {
        let delta = self.before.as_ref().map_or(&self.delta, |before| &before.1);
        !delta.topics_deleted.is_empty()
    }

    /// Returns the state without the records of an open metadata transaction, and the changes since the last call.
    pub fn publish(&mut self) -> (MetadataImage, Delta) {
        match &mut self.before {
            Some(before) => (before.0.clone(), std::mem::take(&mut before.1)),
            None => (self.image.clone(), std::mem::take(&mut self.delta)),
        }
    }
}
