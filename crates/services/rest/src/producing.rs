//! The producer that all requests of one login share, and the outcomes of the records of one request.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use client::messages::DescribeConfigsRequest;
use client::messages::describe_configs_request::DescribeConfigsResource;
use client::{
    Cluster, Error, ErrorCode, Producer, ProducerConfig, ProducerRecord, Properties, RecordMetadata,
};
use cluster_jobs::permissions::Needs;
use gateway::{Access, ApiError};
use tokio::sync::{Notify, OnceCell};
use tokio::time::{Instant, sleep};

use crate::limits::REQUEST_BYTES_MAX;
use crate::lookup;

/// A topic is looked up again after this time, so that a request for a deleted topic fails at once.
const TOPIC_AGE_MAX: Duration = Duration::from_secs(1);
/// How long a request waits for a topic that the cluster creates on first use.
const CREATION_TIME_MAX: Duration = Duration::from_secs(5);
const CREATION_BACKOFF: Duration = Duration::from_millis(20);
const CHECKED_TOPICS_MAX: usize = 10_000;
/// Other requests get a turn after this many records.
const RECORDS_PER_TURN: usize = 1024;

#[derive(Default)]
struct Shared(OnceCell<Arc<LoginProducer>>);

pub struct LoginProducer {
    cluster: Cluster,
    producer: Producer,
    checked: Mutex<HashMap<Arc<str>, Instant>>,
}

impl LoginProducer {
    pub async fn of(access: &Access) -> Result<Arc<LoginProducer>, ApiError> {
        let start = || async {
            let cluster = access.own_cluster().await?;
            let config = producer_config(&access.target().rest_clients.producer)?;
            let producer = Producer::new(cluster.clone(), config);
            Ok(Arc::new(LoginProducer { cluster, producer, checked: Mutex::default() }))
        };
        access.shared::<Shared>().0.get_or_try_init(start).await.cloned()
    }

    /// Makes the next request of this login look the topic up, because the login has changed it.
    pub fn forget(access: &Access, topic: &str) {
        if let Some(producer) = access.shared::<Shared>().0.get() {
            lock(&producer.checked).remove(topic);
        }
    }

    /// Fails unless the topic exists and has all the partitions. The cluster may create the topic.
    pub async fn check(&self, topic: &Arc<str>, partitions: &[i32]) -> Result<(), ApiError> {
        let is_fresh = lock(&self.checked).get(topic).is_some_and(|at| at.elapsed() < TOPIC_AGE_MAX);
        if is_fresh && self.check_cached(topic, partitions).is_ok() {
            return Ok(());
        }
        self.look_up(topic).await?;
        let mut checked = lock(&self.checked);
        if checked.len() >= CHECKED_TOPICS_MAX {
            checked.clear();
        }
        checked.insert(Arc::clone(topic), Instant::now());
        self.check_cached(topic, partitions)
    }

    /// Like `check`, by what the last lookup has found.
    pub fn check_cached(&self, topic: &str, partitions: &[i32]) -> Result<(), ApiError> {
        let known = self.cluster.known_topic(topic);
        let count = known.map(|known| known.partitions.len());
        let count = count.ok_or_else(|| lookup::topic_error(topic, ErrorCode::LeaderNotAvailable))?;
        let missing = partitions.iter().find(|index| !usize::try_from(**index).is_ok_and(|at| at < count));
        missing.map_or(Ok(()), |index| Err(lookup::no_partition(topic, *index)))
    }

    async fn look_up(&self, topic: &str) -> Result<(), ApiError> {
        lookup::check_topic_name(topic)?;
        let deadline = Instant::now() + CREATION_TIME_MAX;
        let mut may_appear = None;
        loop {
            let code = match self.cluster.refresh_or_create(&[topic]).await {
                Ok(response) => response
                    .topics
                    .first()
                    .map_or(ErrorCode::UnknownTopicOrPartition, |one| one.error_code.into()),
                // A broker has just gone, and the next try asks another one.
                Err(Error::Disconnected(_)) if Instant::now() < deadline => ErrorCode::LeaderNotAvailable,
                Err(error) => return Err(error.into()),
            };
            if code == ErrorCode::None {
                return Ok(());
            }
            if code == ErrorCode::UnknownTopicOrPartition && may_appear.is_none() {
                may_appear = Some(self.creates_topics().await != Some(false));
            }
            if !code.is_retriable() || may_appear == Some(false) || Instant::now() >= deadline {
                self.cluster.forget(topic);
                let error = lookup::topic_error(topic, code);
                return Err(ApiError { message: Needs::of_producer().explain(code, error.message), ..error });
            }
            sleep(CREATION_BACKOFF).await;
        }
    }

    /// The value of `auto.create.topics.enable`, if the login may read it. Metadata has the same error for a topic that
    /// is being created and for one that will never exist.
    async fn creates_topics(&self) -> Option<bool> {
        let broker = *self.cluster.metadata().brokers.keys().next()?;
        let resource = DescribeConfigsResource {
            resource_type: crate::v3::BROKER_RESOURCE,
            resource_name: broker.0.to_string().into(),
            configuration_keys: Some(vec!["auto.create.topics.enable".into()]),
        };
        let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
        let response = self.cluster.node(broker).await.ok()?.call(&request).await.ok()?;
        response.results.first()?.configs.first()?.value.as_ref()?.parse().ok()
    }

    /// Queues the records in order.
    pub async fn send(&self, records: Vec<ProducerRecord>) -> Deliveries {
        let state = State { outcomes: vec![None; records.len()], missing: records.len() };
        let deliveries = Deliveries(Arc::new((Mutex::new(state), Notify::new())));
        let mut timed_out: Option<Error> = None;
        for (index, record) in records.into_iter().enumerate() {
            if index % RECORDS_PER_TURN == RECORDS_PER_TURN - 1 {
                tokio::task::yield_now().await;
            }
            // Each further record would wait just as long.
            if let Some(error) = &timed_out {
                deliveries.set(index, Err(error.clone()));
                continue;
            }
            let of_record = deliveries.clone();
            let completion =
                Box::new(move |outcome: Outcome| of_record.set(index, outcome.map_err(with_doubt)));
            if let Err(error) = self.producer.send_with(record, completion).await {
                timed_out = matches!(error, Error::TimedOut(_)).then(|| error.clone());
                deliveries.set(index, Err(error));
            }
        }
        deliveries
    }
}

/// A queued record that times out may have reached the broker.
fn with_doubt(error: Error) -> Error {
    match error {
        Error::TimedOut(text) => Error::TimedOut(format!("{text}. The record may have been written")),
        other => other,
    }
}

fn producer_config(given: &Properties) -> Result<ProducerConfig, Error> {
    let defaults = [
        // A request queues all its records before the sending task runs, so batches fill without a wait.
        ("linger.ms", 0),
        ("batch.size", 32 << 10),
        ("buffer.memory", 2 * REQUEST_BYTES_MAX),
        ("max.request.size", REQUEST_BYTES_MAX),
        ("max.block.ms", 10_000),
    ];
    let mut properties = Properties::from(defaults.map(|(key, value)| (key.to_owned(), value.to_string())));
    properties.extend(given.clone());
    let mut config = ProducerConfig::from_properties(&properties)?;
    // The two timeouts depend on each other.
    if !given.contains_key("request.timeout.ms") && !given.contains_key("delivery.timeout.ms") {
        config.request_timeout = Duration::from_secs(15);
        config.delivery_timeout = Duration::from_secs(30) + config.linger;
    }
    Ok(config)
}

pub type Outcome = Result<RecordMetadata, Error>;

/// Collects the outcomes of records, and wakes the request once, after the last one.
#[derive(Clone)]
pub struct Deliveries(Arc<(Mutex<State>, Notify)>);

struct State {
    outcomes: Vec<Option<Outcome>>,
    missing: usize,
}

impl Deliveries {
    fn set(&self, index: usize, outcome: Outcome) {
        // The errors of records are in the body of a response, where no layer can add the missing permission.
        let outcome = outcome.map_err(|error| match error.code() {
            Some(code) => Error::Broker(code, Some(Needs::of_producer().explain(code, error.to_string()))),
            None => error,
        });
        let mut state = lock(&self.0.0);
        if let Some(slot @ None) = state.outcomes.get_mut(index) {
            *slot = Some(outcome);
            state.missing -= 1;
        }
        if state.missing == 0 {
            self.0.1.notify_one();
        }
    }

    /// The outcomes, in the order of the records.
    pub async fn wait(self) -> impl Iterator<Item = Outcome> {
        while lock(&self.0.0).missing > 0 {
            self.0.1.notified().await;
        }
        std::mem::take(&mut lock(&self.0.0).outcomes).into_iter().flatten()
    }
}

pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
