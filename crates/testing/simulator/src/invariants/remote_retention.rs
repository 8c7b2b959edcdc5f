//! Invariant: tiered storage deletes nothing within retention. The log start offset of a replica passes a record only
//! if DeleteRecords has asked for it, if tiering was turned off, if the record is older than `retention.ms`, or if the
//! rest of the log still has `retention.bytes`. A record that is both local and remote counts once.

#[derive(Clone, Copy, Debug, Default)]
pub struct Retention {
    pub ms: Option<i64>,
    pub bytes: Option<i64>,
}

/// The first records of a log, which may be due for deletion.
#[derive(Clone, Copy, Debug)]
pub struct Prefix {
    pub age_ms: i64,
    /// The size of the log without them.
    pub bytes_after: i64,
}

impl Retention {
    pub fn expires(&self, prefix: Prefix) -> bool {
        self.ms.is_some_and(|ms| prefix.age_ms >= ms)
            || self.bytes.is_some_and(|bytes| prefix.bytes_after >= bytes)
    }
}
