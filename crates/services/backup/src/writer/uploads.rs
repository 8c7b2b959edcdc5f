//! Uploads the objects of a packer. An object that fails costs only the partitions that it holds.

use std::cell::RefCell;
use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use tokio::sync::mpsc;

use crate::bucket::WritableBucket;
use crate::error::Error;
use crate::keys;
use crate::manifest::ObjectId;
use crate::source::Source;

const PARALLEL_UPLOADS: usize = 4;
const RETRY_BACKOFF_MS: i64 = 500;

#[derive(Default)]
pub struct Uploaded {
    pub bytes: u64,
    pub failed: BTreeMap<ObjectId, Error>,
    /// Since the last success.
    recent_failures: usize,
}

/// Runs until the packer is dropped. It repeats a failed upload for `retry_ms`.
pub async fn upload(
    clock: &impl Source,
    bucket: &impl WritableBucket,
    mut objects: mpsc::Receiver<(ObjectId, Bytes)>,
    retry_ms: i64,
) -> Uploaded {
    let uploaded = &RefCell::new(Uploaded::default());
    let put = |(object, bytes): (ObjectId, Bytes)| async move {
        let mut first_failure_ms = None;
        while let Err(error) = bucket.put(&keys::data(object), bytes.clone()).await {
            let now_ms = clock.monotonic_ms();
            // If the whole store is down, retries of every object would delay the report of that.
            let is_down = uploaded.borrow().recent_failures >= PARALLEL_UPLOADS;
            if is_down || now_ms - *first_failure_ms.get_or_insert(now_ms) >= retry_ms {
                let mut uploaded = uploaded.borrow_mut();
                uploaded.failed.insert(object, error);
                uploaded.recent_failures += 1;
                return;
            }
            clock.sleep(RETRY_BACKOFF_MS).await;
        }
        let mut uploaded = uploaded.borrow_mut();
        uploaded.bytes += bytes.len() as u64;
        uploaded.recent_failures = 0;
    };
    stream::poll_fn(|context| objects.poll_recv(context)).for_each_concurrent(PARALLEL_UPLOADS, put).await;
    uploaded.take()
}
