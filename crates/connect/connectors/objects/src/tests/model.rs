//! A store in memory whose calls can fail, and a worker for one partition.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock, Mutex};

use connect_api::testing::properties;
use connect_api::{
    ConfigDef, Error, Metrics, Origin, Record, Result, SinkConnector, SinkContext, SinkRecord, SinkRequest,
    TimestampType, TopicPartition,
};

use crate::FolderSink;
use crate::store::{Finished, Staged, Store, Stored};
use crate::task::Sink;

static KEYS: LazyLock<ConfigDef> = LazyLock::new(FolderSink::config_def);

#[derive(Default)]
pub struct Objects {
    pub markers: BTreeMap<String, Vec<u8>>,
    pub staged: BTreeMap<String, Vec<u8>>,
    pub files: BTreeMap<String, String>,
    uploads: u64,
}

/// One task's way to the objects. `fault` gets the number of each step: one before a call takes effect, one after.
pub struct Model {
    objects: Arc<Mutex<Objects>>,
    pub steps: AtomicU64,
    fault: Box<dyn Fn(u64) -> Result<()> + Send + Sync>,
}

impl Model {
    pub fn new(
        objects: &Arc<Mutex<Objects>>,
        fault: impl Fn(u64) -> Result<()> + Send + Sync + 'static,
    ) -> Arc<Model> {
        Arc::new(Model { objects: objects.clone(), steps: AtomicU64::new(0), fault: Box::new(fault) })
    }

    fn call<T>(&self, work: impl FnOnce(&mut Objects) -> T) -> Result<T> {
        let step = || (self.fault)(self.steps.fetch_add(1, Ordering::Relaxed));
        step()?;
        let answer = work(&mut self.objects.lock().unwrap());
        step().map(|()| answer)
    }
}

impl Store for Model {
    fn read(&self, marker: &str) -> Result<Option<Stored>> {
        self.call(|all| Some(Stored { bytes: all.markers.get(marker)?.clone(), etag: String::new() }))
    }

    fn replace(&self, marker: &str, expected: Option<&Stored>, bytes: &[u8]) -> Result<bool> {
        self.call(|all| {
            let is_same = all.markers.get(marker) == expected.map(|old| &old.bytes);
            is_same.then(|| all.markers.insert(marker.to_owned(), bytes.to_vec())).is_some()
        })
    }

    fn stage(&self, _: &str, file: &Finished) -> Result<Staged> {
        let mut bytes = Vec::new();
        file.body.write_to(&mut bytes)?;
        self.call(|all| {
            all.uploads += 1;
            let staged = Staged { name: file.name.clone(), id: all.uploads.to_string(), ..Staged::default() };
            all.staged.insert(staged.id.clone(), bytes);
            staged
        })
    }

    fn publish(&self, file: &Staged) -> Result<bool> {
        self.call(|all| {
            if let Some(bytes) = all.staged.remove(&file.id) {
                all.files.insert(file.name.clone(), String::from_utf8_lossy(&bytes).into());
            }
            all.files.contains_key(&file.name)
        })
    }

    fn has(&self, name: &str) -> Result<bool> {
        self.call(|all| all.files.contains_key(name))
    }

    fn discard(&self, file: &Staged) {
        drop(self.call(|all| all.staged.remove(&file.id)));
    }

    fn leftovers(&self, _: &str) -> Vec<Staged> {
        let list = |all: &mut Objects| {
            all.staged.keys().map(|id| Staged { id: id.clone(), ..Staged::default() }).collect()
        };
        self.call(list).unwrap_or_default()
    }
}

pub struct Worker {
    sink: Sink,
    context: SinkContext,
    pub position: i64,
    pub now_ms: i64,
    pub reported: Vec<i64>,
}

fn partition() -> TopicPartition {
    TopicPartition { topic: "t".into(), partition: 0 }
}

impl Worker {
    /// `keys` are pairs with `=`, between blanks.
    pub async fn start(store: Arc<dyn Store>, keys: &str, position: i64, now_ms: i64) -> Result<Worker> {
        let keys =
            format!("store.url=unused format.class=JsonFormat flush.size=1000 retry.backoff.ms=0 {keys}");
        let pairs: Vec<_> = keys.split(' ').filter_map(|pair| pair.split_once('=')).collect();
        let config = KEYS.parse(&properties(&pairs))?;
        let context = SinkContext::new("test".into(), 0, Metrics::default(), true);
        let mut sink = Sink::new(crate::confluent::setup(&config, store)?, &config, context.clone());
        sink.open(&[partition()], now_ms).await?;
        Ok(Worker { sink, context, position, now_ms, reported: Vec::new() })
    }

    /// One `put` of up to `count` records. After a retriable error the same records come again.
    pub async fn put(&mut self, log: &[Record], count: usize) -> Result<()> {
        let at = |(record, offset): (&Record, i64)| {
            let origin = Origin { partition: partition(), offset, timestamp_type: TimestampType::CreateTime };
            SinkRecord { record: record.clone(), origin, raw: None }
        };
        let records: Vec<_> = log.iter().zip(0..).skip(self.position as usize).take(count).map(at).collect();
        match self.sink.put(&records, self.now_ms).await {
            Ok(()) => self.position += records.len() as i64,
            Err(error) if error.is_retriable() => {}
            Err(error) => return Err(error),
        }
        self.serve();
        Ok(())
    }

    pub async fn tick(&mut self, passed_ms: i64) -> Result<()> {
        self.now_ms += passed_ms;
        self.sink.tick(self.now_ms).await.map(|()| self.serve())
    }

    /// The offset that Kafka may commit.
    pub async fn safe(&mut self) -> i64 {
        self.sink.pre_commit([(partition(), self.position)].into(), self.now_ms).await[&partition()]
    }

    fn serve(&mut self) {
        for request in self.context.take_requests() {
            match request {
                SinkRequest::Seek(_, offset) => self.position = offset,
                SinkRequest::Report(record, _) => self.reported.push(record.origin.offset),
                _ => {}
            }
        }
    }
}

/// A fault that lasts from this step on.
pub fn crash_at(first: u64) -> impl Fn(u64) -> Result<()> + Send + Sync {
    move |step| if step < first { Ok(()) } else { Err(Error::failed("crash")) }
}
