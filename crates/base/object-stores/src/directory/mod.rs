//! A directory as a store. Each call runs on a thread of its own, which a hung mount can block without harm: the caller
//! does not wait beyond its deadline, and no runtime waits for the thread when it shuts down.

mod files;
mod pieces;

use std::hash::{BuildHasher, RandomState};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use tokio::sync::{Semaphore, oneshot};

use crate::store::Tag;
use crate::{Content, Error, Object, Result};
use files::{Condition, Files};

/// For reads and for writes each, so that slow uploads do not delay readers.
const THREADS_MAX: usize = 32;

#[derive(Clone)]
pub struct Directory {
    root: Arc<Path>,
    readers: Arc<Semaphore>,
    writers: Arc<Semaphore>,
}

/// A name that no other call or process chooses.
pub fn unique_name() -> String {
    let random = RandomState::new();
    format!("{:016x}{:016x}", random.hash_one(0), random.hash_one(1))
}

impl Directory {
    pub fn new(root: &Path) -> Directory {
        let threads = || Arc::new(Semaphore::new(THREADS_MAX));
        Directory { root: root.into(), readers: threads(), writers: threads() }
    }

    pub async fn put(&self, key: &str, content: Content) -> Result<()> {
        let key = key.to_owned();
        self.run(&self.writers, move |files| files.put(&key, &content, Condition::None)).await
    }

    pub async fn put_if(&self, key: &str, bytes: Bytes, expected: Option<&Tag>) -> Result<Tag> {
        let key = key.to_owned();
        let condition = match expected {
            None => Condition::Absent,
            Some(Tag::Content(old)) => Condition::Equal(old.clone()),
            Some(Tag::Cloud(_)) => return Err(Error::Conflict),
        };
        let content = Content::from(bytes.clone());
        self.run(&self.writers, move |files| files.put(&key, &content, condition)).await?;
        Ok(Tag::Content(bytes))
    }

    pub async fn get(&self, key: &str, range: Option<Range<u64>>) -> Result<Bytes> {
        let key = key.to_owned();
        self.run(&self.readers, move |files| files.get(&key, range)).await
    }

    pub async fn copy(&self, from: &str, to: &str) -> Result<()> {
        let from = from.to_owned();
        let to = to.to_owned();
        self.run(&self.writers, move |files| files.copy(&from, &to)).await
    }

    pub async fn delete(&self, keys: Vec<String>) -> Result<()> {
        self.run(&self.writers, move |files| files.delete(&keys)).await
    }

    pub async fn remove_abandoned_files(&self) -> Result<()> {
        self.run(&self.writers, |files| files.remove_abandoned()).await
    }

    /// All objects below `parent`, one directory at a time.
    pub fn list(&self, parent: String) -> BoxStream<'static, Result<Object>> {
        let pages = stream::try_unfold((self.clone(), vec![parent]), |(this, mut pending)| async move {
            let Some(parent) = pending.pop() else { return Ok::<_, Error>(None) };
            let (objects, children) = this.run(&this.readers, move |files| files.list(&parent)).await?;
            pending.extend(children);
            Ok(Some((stream::iter(objects).map(Ok), (this, pending))))
        });
        pages.try_flatten().boxed()
    }

    async fn run<T: Send + 'static>(
        &self,
        threads: &Arc<Semaphore>,
        work: impl FnOnce(&Files) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let permit = Arc::clone(threads).acquire_owned().await.expect("the semaphore is never closed");
        let (sender, receiver) = oneshot::channel();
        let root = Arc::clone(&self.root);
        let progress = crate::timeout::progress();
        let thread = std::thread::Builder::new().name("store-directory".to_owned()).spawn(move || {
            let outcome = work(&Files { root: &root, progress, is_cancelled: &|| sender.is_closed() });
            drop(permit);
            let _ = sender.send(outcome);
        });
        thread.map_err(|error| Error::Failed(format!("cannot start a thread: {error}")))?;
        receiver
            .await
            .unwrap_or_else(|_| Err(Error::Failed("a call to the directory has panicked".to_owned())))
    }
}
