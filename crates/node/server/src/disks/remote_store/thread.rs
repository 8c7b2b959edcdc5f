//! The threads that make the calls of all shards to the object store. Each call is a task, and is answered exactly once.
//! Reads of files and decompression run on further threads. Nothing waits for these threads when the node stops.

use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak, mpsc};
use std::time::{Duration, Instant};

use bytes::Bytes;
use client::boxed;
use object_stores::{Content, Error, Location, Store};
use protocol::RecordsPart;
use tiering::store::{Body, StoreCall, StoreError, StoreReply, StoreRequest};
use tokio::runtime::{Builder, Handle};
use tokio::sync::{OnceCell, oneshot};

use crate::system::priority;

/// The threads of crate `object-stores` have names that start like this too.
const THREAD_NAME: &str = "store";
/// Shards take precedence, but a busy one leaves these threads a tenth of its processor, so uploads go on.
const NICENESS: i32 = 10;
/// Most indexes are smaller. They cost little, and new replicas wait for them.
const LARGE_DOWNLOAD_BYTES: u64 = 256 << 10;
/// If the idle thread waits longer for a processor, downloads use the usual one for `STARVED_DURATION`.
const IDLE_DELAY_MAX: Duration = Duration::from_millis(100);
const STARVED_DURATION: Duration = Duration::from_secs(60);
const CHECK_TIMEOUT: Duration = Duration::from_secs(30);
const OWNER_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Whether a panic on the current thread only fails a call to the store.
pub fn is_store_thread() -> bool {
    std::thread::current().name().is_some_and(|name| name.starts_with(THREAD_NAME))
}

/// The threads end when this is dropped.
#[derive(Debug)]
pub struct RemoteStore {
    usual: StoreThread,
    /// For consumers' downloads. It has its own client, because a connection runs on the thread that has opened it.
    idle: StoreThread,
    started: Instant,
    /// In seconds since `started`. A shard must not wait for a lock that a starving thread holds.
    starved_until: Arc<AtomicU64>,
}

#[derive(Debug)]
struct StoreThread {
    runtime: Handle,
    client: Arc<Client>,
    _stop: oneshot::Sender<()>,
}

#[derive(Debug)]
struct Client {
    location: Location,
    store: OnceCell<Store>,
}

impl StoreThread {
    fn start(
        name: String,
        location: Location,
        lower_priority: fn() -> io::Result<()>,
    ) -> io::Result<StoreThread> {
        let runtime = Builder::new_current_thread().enable_all().thread_name(format!("{name}-io")).build()?;
        let handle = runtime.handle().clone();
        let (stop, stopped) = oneshot::channel();
        std::thread::Builder::new().name(name).spawn(move || {
            // After an error, the thread keeps its priority.
            let _ = lower_priority();
            let _ = runtime.block_on(stopped);
            runtime.shutdown_background();
        })?;
        let client = Arc::new(Client { location, store: OnceCell::new() });
        Ok(StoreThread { runtime: handle, client, _stop: stop })
    }
}

impl RemoteStore {
    pub fn start(location: Location) -> io::Result<RemoteStore> {
        let usual =
            StoreThread::start(THREAD_NAME.to_owned(), location.clone(), || priority::lower(NICENESS))?;
        let idle = StoreThread::start(format!("{THREAD_NAME}-idle"), location, priority::lower_to_idle)?;
        Ok(RemoteStore { usual, idle, started: Instant::now(), starved_until: Arc::default() })
    }

    /// Returns at once. `reply` runs on the store's thread.
    pub fn call(&self, call: StoreCall, reply: impl FnOnce(StoreReply) + Send + 'static) {
        let StoreCall { id, timeout_ms, request } = call;
        let timeout = Duration::from_millis(timeout_ms.try_into().unwrap_or(0));
        let thread = self.choose_thread(&request);
        let client = Arc::clone(&thread.client);
        let task = thread.runtime.spawn(async move { client.run(request, timeout).await });
        self.usual.runtime.spawn(boxed(async move {
            let result = task.await.unwrap_or_else(|_| Err(panicked()));
            reply(StoreReply { id, result });
        }));
    }

    /// With only a nice value, ten downloads together weigh as much as a shard, which then waits for their time slices.
    fn choose_thread(&self, request: &StoreRequest) -> &StoreThread {
        let StoreRequest::Get { range: Some(range), .. } = request else { return &self.usual };
        let started = self.started;
        let is_starved = started.elapsed().as_secs() < self.starved_until.load(Ordering::Relaxed);
        if is_starved || range.end - range.start < LARGE_DOWNLOAD_BYTES {
            return &self.usual;
        }
        let starved_until = Arc::clone(&self.starved_until);
        let probe = self.idle.runtime.spawn(async {});
        self.usual.runtime.spawn(async move {
            if tokio::time::timeout(IDLE_DELAY_MAX, probe).await.is_err() {
                starved_until.store((started.elapsed() + STARVED_DURATION).as_secs(), Ordering::Relaxed);
            }
        });
        &self.idle
    }

    /// Writes, reads and deletes a probe. The outcome is logged, unless it is a refusal that `waiter` still takes.
    pub(super) fn check(&self, waiter: mpsc::Sender<object_stores::Result<()>>) {
        let client = Arc::clone(&self.usual.client);
        self.usual.runtime.spawn(boxed(async move {
            let outcome = async { client.store().await?.check(CHECK_TIMEOUT).await }.await;
            let is_taken = waiter.send(outcome.clone()).is_ok();
            match outcome {
                Ok(()) => tracing::info!("tiered storage uses {}", client.location),
                Err(Error::Refused(_)) if is_taken => {}
                Err(error) => tracing::error!(
                    "tiered storage does not work, so segments stay on the local disks until it does: {error}"
                ),
            }
        }));
    }
}

impl Client {
    /// A failure is not kept, so a file of credentials that appears later needs no restart.
    async fn store(&self) -> object_stores::Result<&Store> {
        let open = || async {
            let location = self.location.clone();
            let opened = tokio::task::spawn_blocking(move || Store::open(&location)).await;
            opened.unwrap_or_else(|_| Err(Error::Failed(panicked().to_string())))
        };
        self.store.get_or_try_init(open).await
    }

    async fn run(&self, request: StoreRequest, timeout: Duration) -> Result<Body, StoreError> {
        let opened = tokio::time::timeout(timeout, self.store()).await;
        let store = opened.map_err(|_| StoreError::Timeout)?.map_err(convert)?;
        let done = match request {
            StoreRequest::Put { key, parts, owner } => tokio::select! {
                outcome = store.put(&key, content(parts), timeout) => outcome,
                () = dropped(owner) => Err(Error::Failed("the upload is no longer needed".to_owned())),
            },
            StoreRequest::Delete { keys } => store.delete(&keys, timeout).await,
            StoreRequest::Get { key, range, is_compressed } => {
                return get(store, &key, range, is_compressed, timeout).await.map(Body::checked);
            }
        };
        done.map(|()| Body::default()).map_err(convert)
    }
}

async fn dropped(owner: Weak<()>) {
    while owner.strong_count() > 0 {
        tokio::time::sleep(OWNER_POLL_INTERVAL).await;
    }
}

async fn get(
    store: &Store,
    key: &str,
    range: Option<Range<u64>>,
    is_compressed: bool,
    timeout: Duration,
) -> Result<Bytes, StoreError> {
    let bytes = store.get(key, range, timeout).await.map_err(convert)?;
    if !is_compressed {
        return Ok(bytes);
    }
    let plain = tokio::task::spawn_blocking(move || tiering::layout::decompress(&bytes)).await;
    let plain = plain.map_err(|_| panicked())?;
    plain.map(Bytes::from).map_err(|error| StoreError::Failed(format!("{key}: {error}")))
}

fn content(parts: Vec<RecordsPart>) -> Content {
    let mut content = Content::default();
    for part in parts {
        match part {
            RecordsPart::Bytes(bytes) => content.push_bytes(bytes),
            RecordsPart::File(slice) => content.push_reader(slice.size, move |buffer, position| {
                let read = slice.file.read_at(buffer, slice.position + position)?;
                if read < buffer.len() { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(()) }
            }),
        }
    }
    content
}

fn convert(error: Error) -> StoreError {
    match error {
        Error::NotFound => StoreError::NotFound,
        Error::Timeout(_) => StoreError::Timeout,
        other => StoreError::Failed(other.to_string()),
    }
}

fn panicked() -> StoreError {
    StoreError::Failed("a call to the object store has panicked. This is a bug in Barnabas".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn download(bytes: u64) -> StoreRequest {
        StoreRequest::Get { key: "key".to_owned(), range: Some(0..bytes), is_compressed: false }
    }

    #[test]
    fn large_downloads_use_the_idle_thread_until_it_starves() {
        let properties = [("url".to_owned(), "file:///unused".to_owned())].into_iter().collect();
        let store = RemoteStore::start(Location::from_properties(&properties, "").unwrap().unwrap()).unwrap();
        let is_idle = |request: StoreRequest| std::ptr::eq(store.choose_thread(&request), &store.idle);
        assert!(!is_idle(download(1000)));
        assert!(!is_idle(StoreRequest::Delete { keys: Vec::new() }));

        let (resume, paused) = mpsc::channel::<()>();
        store.idle.runtime.spawn(async move { paused.recv() });
        assert!(is_idle(download(4 << 20)));
        let has_given_up = (0..300).any(|_| {
            std::thread::sleep(IDLE_DELAY_MAX);
            !is_idle(download(4 << 20))
        });
        assert!(has_given_up);
        drop(resume);
    }
}
