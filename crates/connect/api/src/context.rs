//! What the worker lends to a connector or a task. The worker and the test kit build these; plugins use them.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;

use crate::{
    Error, Health, Metrics, Result, SinkOffsets, SinkRecord, SourceOffset, SourcePartition, TopicPartition,
};

/// The stored offsets of one connector. The worker implements it.
pub trait OffsetStore {
    /// The last committed offset of each partition, in the same order.
    fn read<'a>(
        &'a self,
        partitions: &'a [SourcePartition],
    ) -> LocalBoxFuture<'a, Result<Vec<Option<SourceOffset>>>>;
}

/// Tells a source where to resume.
#[derive(Clone)]
pub struct OffsetReader(Rc<dyn OffsetStore>);

impl OffsetReader {
    /// A reader of this store.
    pub fn new(store: impl OffsetStore + 'static) -> OffsetReader {
        OffsetReader(Rc::new(store))
    }

    /// The last committed offset, or `None` if the partition is new.
    pub async fn get(&self, partition: &SourcePartition) -> Result<Option<SourceOffset>> {
        Ok(self.0.read(std::slice::from_ref(partition)).await?.pop().flatten())
    }

    /// The same for many partitions with one request, in the same order.
    pub async fn get_all(&self, partitions: &[SourcePartition]) -> Result<Vec<Option<SourceOffset>>> {
        self.0.read(partitions).await
    }
}

/// A connector's way to the worker.
#[derive(Clone)]
pub struct ConnectorContext {
    /// The connector's name.
    pub connector: Arc<str>,
    /// The offsets of a source's tasks. A sink has none.
    pub offsets: Option<OffsetReader>,
    /// The worker's side of [`ConnectorContext::request_task_reconfiguration`].
    pub on_reconfiguration: Arc<dyn Fn() + Send + Sync>,
    /// The worker's side of [`ConnectorContext::fail`].
    pub on_failure: Arc<dyn Fn(Error) + Send + Sync>,
}

impl ConnectorContext {
    /// Makes the worker ask for the task configs again, for example because a table is new.
    pub fn request_task_reconfiguration(&self) {
        (self.on_reconfiguration)();
    }

    /// Puts the connector into the state FAILED.
    pub fn fail(&self, error: Error) {
        (self.on_failure)(error);
    }
}

/// A source task's way to the worker.
#[derive(Clone)]
pub struct SourceContext {
    /// The connector's name.
    pub connector: Arc<str>,
    /// The task's number, from 0.
    pub task: u32,
    /// Where to resume.
    pub offsets: OffsetReader,
    /// True with exactly-once delivery and `transaction.boundary=connector`: the task must end its transactions.
    pub defines_transactions: bool,
    /// The task's own metrics.
    pub metrics: Metrics,
}

impl SourceContext {
    /// The task's warnings and retries, which its status shows.
    pub fn health(&self) -> &Health {
        self.metrics.health()
    }
}

/// What a sink task has asked of the worker.
#[derive(Debug)]
pub enum SinkRequest {
    /// Read this partition from this offset.
    Seek(TopicPartition, i64),
    /// Stop reading these partitions.
    Pause(Vec<TopicPartition>),
    /// Read these partitions again.
    Resume(Vec<TopicPartition>),
    /// Wait this long before a `put` is repeated.
    RetryAfter(Duration),
    /// Commit soon.
    Commit,
    /// Handle this record as `errors.*` says, before its offset is committed.
    Report(Box<SinkRecord>, Error),
}

/// The worker's side of the questions that a [`SinkContext`] asks the brokers.
#[doc(hidden)]
pub trait ClusterView {
    /// The current number of the topic's partitions.
    fn partition_count<'a>(&'a self, topic: &'a str) -> LocalBoxFuture<'a, Result<usize>>;

    /// See [`SinkContext::topic_id`].
    fn topic_id<'a>(&'a self, _topic: &'a str) -> LocalBoxFuture<'a, Result<Option<String>>> {
        Box::pin(async { Ok(None) })
    }

    /// See [`SinkContext::committed_offsets`].
    fn committed_offsets(&self) -> LocalBoxFuture<'_, Result<SinkOffsets>> {
        Box::pin(async { Ok(SinkOffsets::new()) })
    }
}

/// A sink task's way to the worker. Requests take effect when the task's current call returns.
#[derive(Clone)]
pub struct SinkContext {
    /// The connector's name.
    pub connector: Arc<str>,
    /// The task's number, from 0.
    pub task: u32,
    /// The task's own metrics.
    pub metrics: Metrics,
    can_report: bool,
    handles_placeholders: Rc<Cell<bool>>,
    requests: Rc<RefCell<Vec<SinkRequest>>>,
    cluster: Option<Rc<dyn ClusterView>>,
}

impl SinkContext {
    /// `can_report` is true if the connector has a dead letter topic or logs errors.
    pub fn new(connector: Arc<str>, task: u32, metrics: Metrics, can_report: bool) -> SinkContext {
        SinkContext {
            connector,
            task,
            metrics,
            can_report,
            handles_placeholders: Rc::default(),
            requests: Rc::default(),
            cluster: None,
        }
    }

    /// For the worker: a context that can ask the brokers.
    #[doc(hidden)]
    pub fn with_cluster(self, cluster: Rc<dyn ClusterView>) -> SinkContext {
        SinkContext { cluster: Some(cluster), ..self }
    }

    /// Asks for the topic's id, which changes when the topic is recreated. Old brokers have none.
    pub async fn topic_id(&self, topic: &str) -> Result<Option<String>> {
        let Some(cluster) = &self.cluster else { return Ok(None) };
        cluster.topic_id(topic).await
    }

    /// Asks for the committed offsets of the connector's group.
    pub async fn committed_offsets(&self) -> Result<SinkOffsets> {
        let Some(cluster) = &self.cluster else { return Ok(SinkOffsets::new()) };
        cluster.committed_offsets().await
    }

    /// Call this before an `operation` on a whole table, such as a truncate. It is a data error if the record's topic has
    /// several partitions, because their records have no common order. Other errors mean that Kafka has not answered.
    pub async fn require_single_partition(&self, record: &SinkRecord, operation: &str) -> Result<()> {
        let TopicPartition { topic, partition } = &record.origin.partition;
        let count = match &self.cluster {
            Some(cluster) => cluster.partition_count(topic).await?,
            None => 1,
        };
        if count == 1 && *partition == 0 {
            return Ok(());
        }
        Err(Error::data(format_args!(
            "The {operation} is refused, because the topic {topic} has several partitions. It is not ordered with the \
             records of the other partitions, so it could delete later rows or keep earlier ones. Use a topic with \
             one partition, or delete the rows one by one in the source."
        )))
    }

    /// The task's warnings and retries, which its status shows.
    pub fn health(&self) -> &Health {
        self.metrics.health()
    }

    /// The task keeps the stored value where a change event has Debezium's placeholder for an unchanged one. Without this
    /// call, the worker refuses such records.
    pub fn handle_placeholders(&self) {
        self.handles_placeholders.set(true);
    }

    /// For the worker: whether the task has called [`SinkContext::handle_placeholders`].
    #[doc(hidden)]
    pub fn handles_placeholders(&self) -> bool {
        self.handles_placeholders.get()
    }

    /// The next record of the partition will be the one at `offset`.
    pub fn seek(&self, partition: TopicPartition, offset: i64) {
        self.request(SinkRequest::Seek(partition, offset));
    }

    /// No records of these partitions come until they are resumed.
    pub fn pause(&self, partitions: &[TopicPartition]) {
        self.request(SinkRequest::Pause(partitions.to_vec()));
    }

    /// Undoes [`SinkContext::pause`].
    pub fn resume(&self, partitions: &[TopicPartition]) {
        self.request(SinkRequest::Resume(partitions.to_vec()));
    }

    /// How long the worker waits after the retriable error that `put` is about to return.
    pub fn retry_after(&self, delay: Duration) {
        self.request(SinkRequest::RetryAfter(delay));
    }

    /// Asks for a commit before `offset.flush.interval.ms` has passed.
    pub fn request_commit(&self) {
        self.request(SinkRequest::Commit);
    }

    /// Hands over a record that the other system refuses, for the dead letter topic and the error log. If the connector
    /// has neither, this returns `error`, so that `context.report(record, error)?` fails the task.
    pub fn report(&self, record: &SinkRecord, error: Error) -> Result<()> {
        if !self.can_report {
            return Err(error);
        }
        self.request(SinkRequest::Report(Box::new(record.clone()), error));
        Ok(())
    }

    /// For the worker: the requests since the last call, in order.
    pub fn take_requests(&self) -> Vec<SinkRequest> {
        self.requests.take()
    }

    fn request(&self, request: SinkRequest) {
        self.requests.borrow_mut().push(request);
    }
}
