//! The simulated bucket, cluster and clock, and the scheduler of the writers.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::ops::Range;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use futures_util::future::join_all;
use metadata::controller::bootstrap_records;
use metadata::features::MetadataVersion;
use metadata::image::MetadataImage;
use platform::Random;
use protocol::extensions::cut::Commits;
use protocol::records::metadata::{ConfigRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord};
use types::Uuid;

use super::partition::Partition;
use super::transactions::Commit;
use crate::error::{Error, Result};
use crate::manifest::PartitionId;
use crate::snapshot::IDENTITY_TOPIC;
use crate::source::{End, Fetched, Location, Source};
use crate::{Bucket, Settings, SpecialTopics, Status, WritableBucket, Writer};

pub const NODES: i32 = 2;
pub const INTERVAL_MS: i64 = 1000;
pub const COMPACTED: &str = "compacted";
/// A compacted topic that is taken for the offsets of Connect.
pub const NAMED_OFFSETS: &str = "CO2-offsets";

pub struct State {
    pub random: Random,
    pub now_ms: i64,
    /// What the wall clock shows more than `now_ms`.
    pub clock_error_ms: i64,
    pub retention_ms: i64,
    pub has_faults: bool,
    pub ignores_conditions: bool,
    /// The next fetch of each of these partitions meets a quota.
    pub throttled: BTreeSet<PartitionId>,
    pub identity: Uuid,
    pub objects: BTreeMap<String, Bytes>,
    /// Writes that have timed out, and may still land. The flag means conditional.
    pub late_writes: Vec<(String, Option<Bytes>, bool)>,
    pub topics: BTreeMap<Uuid, (&'static str, Vec<Partition>)>,
    pub deleted_topics: BTreeMap<Uuid, (&'static str, Vec<Partition>)>,
    /// In the order of their decisions.
    pub commits: Vec<Commit>,
    pub statuses: Vec<Status>,
    /// The topic of each fetch.
    pub fetches: Vec<String>,
    pub special: SpecialTopics,
    /// Of all brokers.
    pub incarnation_id: Uuid,
    pub interval_ms: i64,
    /// Uploads that have these bytes fail.
    pub refused_content: Option<Vec<u8>>,
}

#[derive(Clone)]
pub struct World(pub Rc<RefCell<State>>);

pub type Task = Pin<Box<dyn Future<Output = ()>>>;

impl State {
    pub fn create_topic(&mut self, name: &'static str, partitions: i32) {
        let partition = |index| Partition::led_by(index % NODES);
        self.topics.insert(self.random.uuid(), (name, (0..partitions).map(partition).collect()));
    }

    /// Returns false if the condition has failed.
    pub fn write(&mut self, (key, bytes, is_conditional): (String, Option<Bytes>, bool)) -> bool {
        if is_conditional && !self.ignores_conditions && self.objects.contains_key(&key) {
            return false;
        }
        match bytes {
            Some(bytes) => self.objects.insert(key, bytes),
            None => self.objects.remove(&key),
        };
        true
    }

    fn fails(&mut self, one_in: u64) -> bool {
        self.has_faults && self.random.one_in(one_in)
    }

    pub fn partition(&mut self, location: &Location) -> Result<&mut Partition> {
        let fails = self.fails(60);
        let topic = self.topics.get_mut(&location.id.0.topic_id);
        let found = topic.map(|(_, partitions)| &mut partitions[location.id.0.partition as usize]);
        let found = found.filter(|partition| partition.epoch == location.leader_epoch && !fails);
        found.ok_or_else(|| Error::Cluster("not the leader".to_owned()))
    }
}

impl World {
    pub fn new(random: Random) -> World {
        let mut state = State {
            random,
            now_ms: 1_000_000,
            clock_error_ms: 0,
            retention_ms: 4 * INTERVAL_MS,
            has_faults: false,
            ignores_conditions: false,
            throttled: BTreeSet::new(),
            identity: Uuid([7; 16]),
            objects: BTreeMap::new(),
            late_writes: Vec::new(),
            topics: BTreeMap::new(),
            deleted_topics: BTreeMap::new(),
            commits: Vec::new(),
            statuses: Vec::new(),
            fetches: Vec::new(),
            special: SpecialTopics::default(),
            incarnation_id: Uuid([0; 16]),
            interval_ms: INTERVAL_MS,
            refused_content: None,
        };
        for (name, partitions) in [("plain", 3), (COMPACTED, 2), ("_schemas", 1)] {
            state.create_topic(name, partitions);
        }
        World(Rc::new(RefCell::new(state)))
    }

    pub fn writer(&self, node_id: i32) -> Task {
        let settings = Settings {
            node_id,
            node_properties: Default::default(),
            interval_ms: self.0.borrow().interval_ms,
            special: self.0.borrow().special.clone(),
            retention_ms: self.0.borrow().retention_ms,
            object_bytes: 2000,
        };
        let random = self.0.borrow_mut().random.fork();
        let mut writer = Writer::new(self.clone(), self.clone(), None, settings, random);
        let world = self.clone();
        Box::pin(async move {
            loop {
                writer.turn(|status| world.0.borrow_mut().statuses.push(status)).await;
            }
        })
    }

    async fn read<T>(&self, read: impl FnOnce(&mut State) -> T) -> Result<T> {
        pause().await;
        let outcome = read(&mut self.0.borrow_mut());
        pause().await;
        if self.0.borrow_mut().fails(100) { Err(Error::Store("timeout".to_owned())) } else { Ok(outcome) }
    }

    /// The calls arrive at different times.
    async fn call_each<T>(
        &self,
        locations: &[Location],
        call: impl Fn(&mut State, &Location) -> Result<T>,
    ) -> Result<BTreeMap<PartitionId, T>> {
        let calls = locations.iter().map(async |location| {
            let delay = self.0.borrow_mut().random.below(3);
            for _ in 0..delay {
                pause().await;
            }
            Ok((location.id, call(&mut self.0.borrow_mut(), location)?))
        });
        join_all(calls).await.into_iter().collect()
    }

    async fn write(&self, key: &str, bytes: Option<Bytes>, is_conditional: bool) -> Result<bool> {
        let write = (key.to_owned(), bytes, is_conditional);
        let written = self.read(|state| {
            if state.fails(40) {
                state.late_writes.push(write);
                return Err(Error::Store("timeout".to_owned()));
            }
            let is_written = state.write(write);
            // A retry can conflict with its own first attempt.
            Ok(is_written && !(is_conditional && state.fails(20)))
        });
        written.await?
    }
}

/// Lets the scheduler run something else.
async fn pause() {
    let mut has_paused = false;
    let poll = |context: &mut Context<'_>| {
        context.waker().wake_by_ref();
        if std::mem::replace(&mut has_paused, true) { Poll::Ready(()) } else { Poll::Pending }
    };
    poll_fn(poll).await;
}

pub fn advance(task: &mut Task) {
    let _ = task.as_mut().poll(&mut Context::from_waker(Waker::noop()));
}

pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    loop {
        if let Poll::Ready(outcome) = future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            return outcome;
        }
    }
}

impl Bucket for World {
    fn url(&self) -> String {
        "model://".to_owned()
    }

    async fn get(&self, key: &str, range: Option<Range<u64>>) -> Result<Option<Bytes>> {
        let part = |bytes: &Bytes| {
            range.map_or(bytes.clone(), |range| bytes.slice(range.start as usize..range.end as usize))
        };
        self.read(|state| state.objects.get(key).map(part)).await
    }

    async fn list(&self, directory: &str, after: &str) -> Result<Vec<String>> {
        let is_wanted = |key: &&String| key.starts_with(directory) && key.as_str() > after;
        self.read(|state| state.objects.keys().filter(is_wanted).cloned().collect()).await
    }
}

impl WritableBucket for World {
    async fn put(&self, key: &str, bytes: Bytes) -> Result<()> {
        let refused = self.0.borrow().refused_content.clone();
        if refused.is_some_and(|content| bytes.windows(content.len()).any(|window| window == content)) {
            return Err(Error::Store("slow down".to_owned()));
        }
        self.write(key, Some(bytes), false).await.map(drop)
    }

    async fn create(&self, key: &str, bytes: Bytes) -> Result<bool> {
        self.write(key, Some(bytes), true).await
    }

    async fn delete(&self, keys: Vec<String>) -> Result<()> {
        for key in keys {
            self.write(&key, None, false).await?;
        }
        Ok(())
    }
}

impl Source for World {
    fn wall_ms(&self) -> i64 {
        self.monotonic_ms() + self.0.borrow().clock_error_ms
    }

    fn monotonic_ms(&self) -> i64 {
        self.0.borrow().now_ms
    }

    async fn expiry_ms(&self, _node: i32) -> Result<i64> {
        Ok(self.wall_ms().min(self.monotonic_ms()))
    }

    async fn sleep(&self, ms: i64) {
        let end_ms = self.monotonic_ms() + ms;
        while self.monotonic_ms() < end_ms {
            pause().await;
        }
    }

    async fn cluster_id(&self) -> Result<String> {
        Ok("model".to_owned())
    }

    async fn metadata(&self) -> Result<MetadataImage> {
        self.read(|state| {
            let mut records = bootstrap_records(MetadataVersion::LATEST_PRODUCTION);
            let broker = |broker_id| {
                RegisterBrokerRecord {
                    broker_id,
                    incarnation_id: state.incarnation_id,
                    fenced: false,
                    ..Default::default()
                }
                .into()
            };
            records.extend((0..NODES).map(broker).collect::<Vec<_>>());
            records.push(TopicRecord { name: IDENTITY_TOPIC.into(), topic_id: state.identity }.into());
            for (topic_id, (name, partitions)) in &state.topics {
                records.push(TopicRecord { name: (*name).into(), topic_id: *topic_id }.into());
                for (partition_id, partition) in (0..).zip(partitions) {
                    let record = PartitionRecord {
                        partition_id,
                        topic_id: *topic_id,
                        replicas: (0..NODES).collect(),
                        leader: partition.leader,
                        leader_epoch: partition.epoch,
                        ..Default::default()
                    };
                    records.push(record.into());
                }
            }
            for name in [COMPACTED, NAMED_OFFSETS] {
                let config = ConfigRecord {
                    resource_type: 2,
                    resource_name: name.into(),
                    name: "cleanup.policy".into(),
                    value: Some("compact".into()),
                };
                records.push(config.into());
            }
            MetadataImage::from_snapshot(&records, 0).unwrap()
        })
        .await
    }

    async fn create_identity_topic(&self) -> Result<()> {
        unreachable!("the model's metadata has the topic")
    }

    async fn offsets(&self, location: &Location) -> Result<Range<i64>> {
        self.read(|state| {
            state.partition(location).map(|partition| partition.start_offset..partition.end_offset())
        })
        .await?
    }

    async fn pin(&self, locations: &[Location], ms: i64) -> Result<BTreeMap<PartitionId, Range<i64>>> {
        let pin = |state: &mut State, location: &Location| {
            let partition = state.partition(location)?;
            let offsets = partition.start_offset..partition.end_offset();
            partition.pin = (ms > 0).then(|| partition.pin.clone().unwrap_or(offsets.clone()));
            Ok(offsets)
        };
        self.call_each(locations, pin).await
    }

    async fn ends(&self, locations: &[Location]) -> Result<BTreeMap<PartitionId, End>> {
        let end = |state: &mut State, location: &Location| {
            let partition = state.partition(location)?;
            Ok(End {
                offset: partition.end_offset(),
                last_epoch: partition.epochs.last().copied().unwrap_or(-1),
            })
        };
        self.call_each(locations, end).await
    }

    async fn commits(&self, coordinators: &[Location], command: Commits) -> Result<BTreeSet<i64>> {
        let lists =
            self.call_each(coordinators, |state, location| state.run_commits(location, command)).await?;
        Ok(lists.into_values().flatten().collect())
    }

    async fn fetch(&self, location: &Location, offset: i64, last_epoch: i32, _: bool) -> Result<Fetched> {
        let fetch = |state: &mut State| {
            state.fetches.push(location.topic.to_string());
            if state.throttled.remove(&location.id) {
                return Ok(Fetched::Throttled);
            }
            let count = 1 + state.random.below(6) as usize;
            state
                .partition(location)
                .map(|partition| partition.fetch(offset, last_epoch, count, location.is_pinned))
        };
        self.read(fetch).await?
    }
}
