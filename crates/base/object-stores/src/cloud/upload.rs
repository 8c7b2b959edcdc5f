//! Uploads. Large content goes in parts, through buffers that all uploads of a store share. An upload that fails or is
//! cancelled is aborted, because a store charges for its parts until then.
//!
//! The timeout applies to each request, but not to the wait for a buffer, whose holders have their own timeouts.

use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::ObjectStoreExt;
use object_store::multipart::PartId;
use object_store::path::Path;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;

use super::{Client, Cloud};
use crate::timeout::within;
use crate::{Content, Error, Result};

const PART_BYTES: u64 = 8 << 20;
/// S3's limit.
const PARTS_MAX: u64 = 10_000;
const PARTS_IN_FLIGHT_MAX: usize = 4;
const BUFFERS_MAX: usize = 12;
const ABORT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a failed upload waits for its abort, so that a command does not exit before it.
const ABORT_WAIT: Duration = Duration::from_secs(1);

/// A new buffer costs a page fault for each page, so buffers are kept while any upload runs.
pub struct Buffers {
    permits: Semaphore,
    free: Mutex<Vec<BytesMut>>,
}

impl Buffers {
    pub fn new() -> Buffers {
        Buffers { permits: Semaphore::new(BUFFERS_MAX), free: Mutex::default() }
    }

    fn free(&self) -> MutexGuard<'_, Vec<BytesMut>> {
        self.free.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

struct Unfinished {
    client: Arc<dyn Client>,
    path: Path,
    id: Option<String>,
}

impl Unfinished {
    fn abort(&mut self) -> Option<JoinHandle<()>> {
        let id = self.id.take()?;
        let client = Arc::clone(&self.client);
        let path = self.path.clone();
        Some(tokio::runtime::Handle::try_current().ok()?.spawn(async move {
            // If this fails too, the bucket's lifecycle rule removes the parts.
            let _ = tokio::time::timeout(ABORT_TIMEOUT, client.abort_multipart(&path, &id)).await;
        }))
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        self.abort();
    }
}

impl Cloud {
    pub async fn put(&self, path: &Path, content: Content, timeout: Duration) -> Result<()> {
        let content = Arc::new(content);
        let outcome = if content.size() <= PART_BYTES {
            let send = |bytes: Bytes| self.clients.usual.put(path, bytes.into());
            self.send_range(path, &content, 0..content.size(), timeout, send).await.map(drop)
        } else {
            self.put_in_parts(path, &content, timeout).await
        };
        if self.buffers.permits.available_permits() == BUFFERS_MAX {
            self.buffers.free().clear();
        }
        outcome
    }

    async fn put_in_parts(&self, path: &Path, content: &Arc<Content>, timeout: Duration) -> Result<()> {
        let id = self.write(path, timeout, self.clients.usual.create_multipart(path)).await?;
        let mut unfinished = Unfinished {
            client: Arc::clone(&self.clients.aborting),
            path: path.clone(),
            id: Some(id.clone()),
        };
        let outcome = self.send_parts(path, content, &id, timeout).await;
        if outcome.is_ok() {
            unfinished.id = None;
        }
        if let Some(abort) = unfinished.abort() {
            let _ = tokio::time::timeout(ABORT_WAIT, abort).await;
        }
        outcome
    }

    async fn send_parts(
        &self,
        path: &Path,
        content: &Arc<Content>,
        id: &String,
        timeout: Duration,
    ) -> Result<()> {
        let size = content.size();
        let part_bytes = PART_BYTES.max(size.div_ceil(PARTS_MAX));
        let sends = stream::iter(0..size.div_ceil(part_bytes)).map(|index| async move {
            let range = index * part_bytes..size.min((index + 1) * part_bytes);
            let send = |bytes: Bytes| self.clients.usual.put_part(path, id, index as usize, bytes.into());
            Ok::<_, Error>((index, self.send_range(path, content, range, timeout, send).await?))
        });
        let mut parts: Vec<(u64, PartId)> = sends.buffer_unordered(PARTS_IN_FLIGHT_MAX).try_collect().await?;
        parts.sort_by_key(|(index, _)| *index);
        let parts = parts.into_iter().map(|(_, part)| part).collect();
        self.write(path, timeout, self.clients.usual.complete_multipart(path, id, parts)).await.map(drop)
    }

    async fn write<T>(
        &self,
        path: &Path,
        timeout: Duration,
        request: impl Future<Output = object_store::Result<T>>,
    ) -> Result<T> {
        let call = async { request.await.map_err(|error| self.explain("write", path, &error)) };
        within(&self.location, timeout, call, || self.explain_timeout()).await
    }

    async fn send_range<T, Sending: Future<Output = object_store::Result<T>>>(
        &self,
        path: &Path,
        content: &Arc<Content>,
        range: Range<u64>,
        timeout: Duration,
        send: impl FnOnce(Bytes) -> Sending,
    ) -> Result<T> {
        if let Some(bytes) = content.slice(&range) {
            return self.write(path, timeout, send(bytes)).await;
        }
        let _permit = self.buffers.permits.acquire().await.expect("the semaphore is never closed");
        let size = (range.end - range.start) as usize;
        let free = self.buffers.free().pop();
        let content = Arc::clone(content);
        let reading = tokio::task::spawn_blocking(move || {
            let mut buffer =
                free.filter(|buffer| buffer.capacity() >= size).unwrap_or_else(|| BytesMut::zeroed(size));
            buffer.resize(size, 0);
            content.read(&mut buffer, range.start).map(|()| buffer.freeze())
        });
        let bytes = tokio::time::timeout(timeout, reading)
            .await
            .map_err(|_| Error::Failed("reading the local data to upload has timed out".to_owned()))?
            .map_err(|_| Error::Failed("reading the local data to upload has panicked".to_owned()))??;
        let outcome = self.write(path, timeout, send(bytes.clone())).await;
        self.buffers.free().extend(bytes.try_into_mut());
        outcome
    }
}
