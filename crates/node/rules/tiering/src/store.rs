//! What a shard asks of the object store. The server and the simulator carry it out.

use std::ops::Range;
use std::sync::Weak;

use bytes::Bytes;
use protocol::RecordsPart;
use records::Batches;

/// A request with its timeout. Exactly one `StoreReply` with the same id follows, unless the node stops.
#[derive(Debug)]
pub struct StoreCall {
    pub id: u64,
    /// The call fails with `StoreError::Timeout` when it has moved no data for this long.
    pub timeout_ms: i64,
    pub request: StoreRequest,
}

/// Keys are complete: they begin with the cluster's prefix.
#[derive(Debug)]
pub enum StoreRequest {
    /// Writes the concatenated parts as one object. Success means that it is durable. After an error the object may
    /// exist, or still appear later, but never in part.
    ///
    /// The upload is cancelled when the shard drops `owner`. No time limits a slow upload, so it could otherwise end
    /// after the next leader has deleted it as abandoned.
    Put { key: String, parts: Vec<RecordsPart>, owner: Weak<()> },
    /// Reads a range of an object, or all of it. With `is_compressed`, the range consists of whole zstd frames, and the
    /// reply has their content (see `layout::decompress`).
    Get { key: String, range: Option<Range<u64>>, is_compressed: bool },
    /// Deletes objects. One that does not exist counts as deleted.
    Delete { keys: Vec<String> },
}

#[derive(Debug)]
pub struct StoreReply {
    pub id: u64,
    /// The bytes of a `Get`. Other requests have none.
    pub result: Result<Body, StoreError>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Body {
    pub bytes: Bytes,
    /// True if the bytes are known to be batches with the right CRCs, and at most the base offset of another.
    pub(crate) has_valid_crcs: bool,
}

impl Body {
    /// Checks the CRCs if the bytes are batches. Called on another thread, this saves the shard that work.
    pub fn checked(bytes: Bytes) -> Body {
        let batches = Batches::new(&bytes).map_while(Result::ok);
        let valid = batches.take_while(|batch| batch.verify_crc().is_ok());
        let valid_bytes: usize = valid.map(|batch| batch.bytes().len()).sum();
        Body { has_valid_crcs: bytes.len() - valid_bytes <= size_of::<i64>(), bytes }
    }
}

impl From<Bytes> for Body {
    fn from(bytes: Bytes) -> Body {
        Body { bytes, has_valid_crcs: false }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    #[error("the object does not exist")]
    NotFound,
    #[error("the object store did not respond in time")]
    Timeout,
    /// The text is for the operator. It has the cause and, if one is known, the remedy, and never a secret.
    #[error("{0}")]
    Failed(String),
}
