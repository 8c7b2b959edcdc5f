//! A compacted topic that is read from its start and then followed. The offsets, configs and states of a cluster of
//! workers are such topics. Three tasks serve it on the runtime that has opened it, so any thread may use a handle.

use std::sync::Arc;
use std::time::Duration;

use client::raw::PartitionReader;
use client::{
    Admin, Bytes, ClientKind, Cluster, ConsumerConfig, ConsumerRecord, EARLIEST, ErrorCode, IsolationLevel,
    LATEST, Producer, ProducerRecord, Properties, TopicPartition, boxed, list_offsets,
};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep};

use crate::clients::{self, with_retries};
use crate::topics::{self, NewTopic};
use crate::{Error, WorkerSettings};

/// How long `open` waits for enough brokers to hold a new topic. The brokers may start together with the worker.
const BROKERS_WAIT: Duration = Duration::from_secs(60);
const RETRY_BACKOFF: Duration = Duration::from_secs(1);
const TOPIC_RESOURCE: i8 = 2;

/// A topic in which workers keep their state.
#[derive(Clone, Debug)]
pub struct InternalTopic {
    /// The name of the topic.
    pub name: String,
    /// The property that holds the name.
    pub(crate) key: String,
    /// Whether the topic must have exactly one partition.
    pub(crate) is_ordered: bool,
    pub(crate) creation: NewTopic,
}

/// The properties of the three clients of a log.
#[derive(Clone)]
pub(crate) struct LogClients {
    pub admin: Properties,
    pub consumer: Properties,
    pub producer: Properties,
}

impl LogClients {
    pub fn of_worker(settings: &WorkerSettings, topic: &InternalTopic) -> LogClients {
        let of_kind =
            |kind| settings.client_properties(kind, topic.key.split('.').next().unwrap_or_default());
        LogClients {
            admin: of_kind(ClientKind::Admin),
            consumer: of_kind(ClientKind::Consumer),
            producer: of_kind(ClientKind::Producer),
        }
    }
}

/// A handle to a followed topic. The log ends when its last handle is dropped.
#[derive(Clone)]
pub struct TopicLog {
    topic: Arc<str>,
    writes: mpsc::UnboundedSender<Write>,
    lookups: mpsc::UnboundedSender<Lookup>,
    progress: watch::Receiver<Progress>,
}

enum Write {
    Record(ProducerRecord, oneshot::Sender<Result<(), Error>>),
    Flush(oneshot::Sender<()>),
}

/// A request for the end offsets of all partitions.
type Lookup = oneshot::Sender<Result<Vec<i64>, Error>>;

/// The offset of the next record of each partition, or the error that keeps the log from reading.
type Progress = Result<Vec<i64>, Error>;

impl TopicLog {
    /// Creates the topic if it is missing, and refuses one that is not compacted. Returns when `on_record` has seen all
    /// committed records. It gets later records too, in the order of each partition. Waits while the brokers are away.
    pub async fn open(
        settings: &WorkerSettings,
        topic: &InternalTopic,
        on_record: impl FnMut(ConsumerRecord) + Send + 'static,
    ) -> Result<TopicLog, Error> {
        TopicLog::open_with(LogClients::of_worker(settings, topic), topic, Box::new(on_record)).await
    }

    pub(crate) async fn open_with(
        mut clients: LogClients,
        topic: &InternalTopic,
        on_record: Box<dyn FnMut(ConsumerRecord) + Send>,
    ) -> Result<TopicLog, Error> {
        let partitions = prepare(&topics::cluster(&clients.admin)?, topic).await?;
        clients.producer.remove("enable.idempotence");
        clients.producer.extend([("acks", "all"), ("linger.ms", "0")].map(|(a, b)| (a.into(), b.into())));
        let producer = clients::producer(&clients::with_producer_defaults(clients.producer))?;
        let cluster = clients::cluster(&clients.consumer)?;
        let config = ConsumerConfig {
            isolation_level: IsolationLevel::ReadCommitted,
            allow_auto_create_topics: false,
            ..ConsumerConfig::default()
        };
        let name: Arc<str> = topic.name.as_str().into();
        let (report, progress) = watch::channel(Ok(Vec::new()));
        let (count, counts) = watch::channel(partitions);
        let (writes, queued) = mpsc::unbounded_channel();
        let (lookups, wanted) = mpsc::unbounded_channel();
        let reader = PartitionReader::new(&cluster, config);
        let follower = Follower { cluster: cluster.clone(), topic: name.clone(), reader, on_record };
        tokio::spawn(boxed(follower.run(counts, report)));
        tokio::spawn(boxed(look_up_ends(cluster, name.clone(), wanted, count)));
        tokio::spawn(boxed(write(producer, queued)));
        let log = TopicLog { topic: name, writes, lookups, progress };
        log.read_to_end().await?;
        Ok(log)
    }

    /// Returns when `on_record` has seen everything that was written before this call. Waits for open transactions, and
    /// while the brokers are away. The future can be dropped at any time.
    pub async fn read_to_end(&self) -> Result<(), Error> {
        let (answer, ends) = oneshot::channel();
        self.lookups.send(answer).map_err(|_| ended())?;
        let ends = ends.await.map_err(|_| ended())??;
        let is_there =
            |next: &Vec<i64>| next.len() >= ends.len() && next.iter().zip(&ends).all(|(a, b)| a >= b);
        let mut progress = self.progress.clone();
        let reached = progress.wait_for(|progress| progress.as_ref().map_or(true, is_there)).await;
        reached.map_err(|_| ended())?.clone().map(drop)
    }

    /// Queues a record at once, so the records of one key keep the order of the calls. The future gives the
    /// acknowledgement, and may be dropped.
    pub fn write(
        &self,
        key: Bytes,
        value: Option<Bytes>,
    ) -> impl Future<Output = Result<(), Error>> + Send + use<> {
        let (answer, outcome) = oneshot::channel();
        let record =
            ProducerRecord { topic: self.topic.clone(), key: Some(key), value, ..Default::default() };
        let _ = self.writes.send(Write::Record(record, answer));
        async { outcome.await.map_err(|_| ended())? }
    }

    /// Waits until all queued records have an outcome.
    pub async fn flush(&self) {
        let (answer, flushed) = oneshot::channel();
        let _ = self.writes.send(Write::Flush(answer));
        let _ = flushed.await;
    }
}

fn ended() -> Error {
    Error::Failed("The worker is shutting down.".to_owned())
}

/// Creates or checks the topic. Returns the number of its partitions.
async fn prepare(cluster: &Cluster, topic: &InternalTopic) -> Result<usize, Error> {
    let InternalTopic { name, key, creation, .. } = topic;
    let (deadline, mut has_warned) = (Instant::now() + BROKERS_WAIT, false);
    let partitions = loop {
        match creation.try_ensure(cluster, name).await {
            Err(error)
                if error.code() == Some(ErrorCode::InvalidReplicationFactor) && Instant::now() < deadline =>
            {
                if !std::mem::replace(&mut has_warned, true) {
                    tracing::warn!("{} The worker tries for one minute.", creation.explain(name, error));
                }
                sleep(RETRY_BACKOFF).await;
            }
            outcome => break outcome.map_err(|error| creation.explain(name, error))?,
        }
    };
    let required = format!("Topic '{name}' supplied via the '{key}' property is required to have");
    if topic.is_ordered && partitions > 1 {
        return Err(Error::Invalid(format!(
            "{required} a single partition in order to guarantee consistency of connector configurations, but found {partitions} partitions."
        )));
    }
    match cleanup_policy(cluster, name).await? {
        Some(policy) if policy.trim() != "compact" => Err(Error::Invalid(format!(
            "{required} 'cleanup.policy=compact', but it has 'cleanup.policy={policy}', which deletes the workers' state. Change the topic's setting, or name another topic."
        ))),
        _ => Ok(partitions),
    }
}

/// None if this client may not read the topic's settings.
async fn cleanup_policy(cluster: &Cluster, name: &str) -> Result<Option<String>, Error> {
    let (admin, names) = (Admin::new(cluster.clone()), [name.to_owned()]);
    let attempt = || admin.configs(TOPIC_RESOURCE, &names, false);
    let results = match with_retries(cluster, &format!("read the settings of {name}"), attempt).await {
        Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => return Ok(None),
        results => results?,
    };
    let found = results.iter().flat_map(|result| &result.configs).find(|one| &*one.name == "cleanup.policy");
    Ok(found.and_then(|one| one.value.as_ref()).map(ToString::to_string))
}

async fn write(producer: Producer, mut queued: mpsc::UnboundedReceiver<Write>) {
    while let Some(write) = queued.recv().await {
        match write {
            Write::Record(record, answer) => match producer.send(record).await {
                Ok(delivery) => drop(tokio::spawn(boxed(async {
                    let _ = answer.send(delivery.wait().await.map(drop).map_err(Error::from));
                }))),
                Err(error) => drop(answer.send(Err(error.into()))),
            },
            Write::Flush(answer) => {
                let producer = producer.clone();
                tokio::spawn(boxed(async move {
                    _ = producer.try_flush().await;
                    let _ = answer.send(());
                }));
            }
        }
    }
}

/// Answers all waiting requests with one lookup that starts after them. Tells the follower of new partitions.
async fn look_up_ends(
    cluster: Cluster,
    topic: Arc<str>,
    mut wanted: mpsc::UnboundedReceiver<Lookup>,
    count: watch::Sender<usize>,
) {
    let mut waiting = Vec::new();
    while wanted.recv_many(&mut waiting, usize::MAX).await > 0 {
        let ends = tokio::select! {
            ends = offsets_at(&cluster, &topic, LATEST) => ends,
            () = count.closed() => return,
        };
        if let Ok(ends) = &ends {
            count.send_if_modified(|count| std::mem::replace(count, ends.len().max(*count)) < ends.len());
        }
        waiting.drain(..).for_each(|answer| drop(answer.send(ends.clone())));
    }
}

/// The first offsets, or the high watermarks, of all partitions. The last stable offset would miss the committed records
/// behind an open transaction.
async fn offsets_at(cluster: &Cluster, topic: &Arc<str>, time: i64) -> Result<Vec<i64>, Error> {
    let attempt = || async {
        cluster.forget(topic);
        let partitions = 0..cluster.topic(topic).await?.partitions.len() as i32;
        let partitions: Vec<_> =
            partitions.map(|partition| TopicPartition { topic: topic.clone(), partition }).collect();
        if time == LATEST {
            // With the end offset of a former leader, the worker would use old offsets and configs.
            cluster.confirm_leaders_or_warn(&partitions).await;
        }
        let wanted: Vec<_> = partitions.into_iter().map(|partition| (partition, time)).collect();
        let listed = list_offsets(cluster, IsolationLevel::ReadUncommitted, &wanted).await;
        listed.into_values().map(|found| found.map(|found| found.offset)).collect()
    };
    let found = with_retries(cluster, &format!("find the end of {topic}"), attempt).await;
    found.map_err(|error| Error::from(error).during(format_args!("Could not read the topic '{topic}'")))
}

struct Follower {
    cluster: Cluster,
    topic: Arc<str>,
    reader: PartitionReader,
    on_record: Box<dyn FnMut(ConsumerRecord) + Send>,
}

impl Follower {
    async fn run(mut self, mut count: watch::Receiver<usize>, report: watch::Sender<Progress>) {
        loop {
            let partitions = *count.borrow_and_update();
            let progress = tokio::select! {
                progress = self.read(partitions) => progress,
                () = report.closed() => return,
            };
            let failure = progress.as_ref().err().cloned();
            let is_new =
                report.send_if_modified(|last| std::mem::replace(last, progress.clone()) != progress);
            if let Some(error) = failure {
                if is_new {
                    (self.cluster.config().warn)(&format!(
                        "Could not read the topic {}: {error}",
                        self.topic
                    ));
                }
                sleep(RETRY_BACKOFF).await;
                continue;
            }
            tokio::select! {
                () = self.reader.wait() => {}
                changed = count.changed() => if changed.is_err() { return },
            }
        }
    }

    fn partition(&self, number: usize) -> TopicPartition {
        TopicPartition { topic: self.topic.clone(), partition: number as i32 }
    }

    /// Passes on the records that have arrived, and sends the next fetches.
    async fn read(&mut self, partitions: usize) -> Progress {
        self.reader.poll()?;
        let all: Vec<TopicPartition> = (0..partitions).map(|number| self.partition(number)).collect();
        // A partition has no position if it is new, or if its offset was out of range.
        if all.iter().any(|partition| self.reader.position(partition).is_none()) {
            for (partition, first) in all.iter().zip(offsets_at(&self.cluster, &self.topic, EARLIEST).await?)
            {
                if self.reader.position(partition).is_none() {
                    self.reader.read_from(partition, first);
                }
            }
        }
        for partition in &all {
            loop {
                let records = self.reader.next_records(partition)?;
                if records.is_empty() {
                    break;
                }
                records.into_iter().for_each(&mut self.on_record);
            }
        }
        // No response can arrive without an await, so this call only sends fetches.
        self.reader.poll()?;
        Ok(all.iter().map(|partition| self.reader.position(partition).unwrap_or(0)).collect())
    }
}
