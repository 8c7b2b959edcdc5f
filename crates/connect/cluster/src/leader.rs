//! Writes to the config topic. The leader makes one change at a time: it reads the topic to its end, decides, writes,
//! and reads its own records. With exactly-once sources it writes in transactions, under an id that fences every earlier
//! leader (KIP-618).

use std::sync::Arc;
use std::time::Duration;

use client::{ClientKind, ProducerRecord, TransactionalConfig, TransactionalProducer, boxed};
use connect_worker::{ExactlyOnce, TopicLog};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::sync::OwnedMutexGuard;
use tokio::time::{sleep, timeout};

use crate::config::CONFIG_STORAGE;
use crate::local::Local;
use crate::rules::config_record::ConfigRecord;
use crate::rules::member::Member;
use crate::rules::session_key::{KeyRules, SessionKey};
use crate::shared::{CONFIG_TOPIC_TIME_LIMIT, Shared, backoff, wall_clock_ms};
use crate::{Error, InternalRequest};

/// The HTTP status for a config that does not fit into a record.
pub const TOO_LARGE: u16 = 413;
/// The default of `max.request.size`.
const REQUEST_BYTES_DEFAULT: usize = 1 << 20;
const BATCH_OVERHEAD_BYTES: usize = 100;
const PATH_SEGMENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

#[derive(Default)]
pub struct Writer {
    /// The producer, and the term in which this worker has created it.
    transactional: Option<(u64, TransactionalProducer)>,
}

/// The right to make the next change.
pub struct Leader {
    shared: Arc<Shared>,
    writer: OwnedMutexGuard<Writer>,
}

impl Leader {
    /// Fails with `Error::Forward` at another worker than the leader.
    pub async fn acquire(shared: &Arc<Shared>) -> Result<Leader, Error> {
        let term = || {
            shared
                .read(|local| local.is_leader().then_some(local.rounds.term).ok_or_else(|| local.to_leader()))
        };
        term()?;
        let mut writer = Arc::clone(&shared.writer).lock_owned().await;
        shared.until(|local| !local.rounds.has_failed_write || !local.is_leader()).await;
        let now = term()?;
        if shared.exactly_once() != ExactlyOnce::Disabled
            && writer.transactional.as_ref().is_none_or(|(claimed, _)| *claimed != now)
        {
            // This also ends a transaction that the last leader has left open, and for which the read would wait.
            writer.transactional = Some((now, fence_earlier_leaders(shared).await?));
        }
        shared.read_to_end(CONFIG_TOPIC_TIME_LIMIT).await?;
        term()?;
        Ok(Leader { shared: Arc::clone(shared), writer })
    }

    /// Writes the records and waits until the state has them. The write goes on if the caller stops waiting.
    pub async fn write(self, records: Vec<ConfigRecord>) -> Result<(), Error> {
        let Leader { shared, mut writer } = self;
        check_sizes(&shared, &records)?;
        let write = async move {
            let Some((_, producer)) = &mut writer.transactional else {
                return write_plainly(&shared, records).await;
            };
            let topic = shared.worker.settings().internal_topic(CONFIG_STORAGE, 1)?.name;
            if let Err(error) = in_time(commit(producer, &topic, records)).await {
                writer.transactional = None;
                shared.update(|local| {
                    local.rounds.has_failed_write = true;
                    local.member.iter_mut().for_each(Member::request_join);
                });
                return Err(error);
            }
            shared.read_to_end(CONFIG_TOPIC_TIME_LIMIT).await
        };
        tokio::spawn(boxed(write)).await.map_err(Error::internal)?
    }
}

/// Refuses what the producer would refuse, because a failed transaction costs the group a rebalance.
fn check_sizes(shared: &Shared, records: &[ConfigRecord]) -> Result<(), Error> {
    let given = shared.worker.settings().properties.get("max.request.size");
    let limit = given.and_then(|text| text.trim().parse().ok()).unwrap_or(REQUEST_BYTES_DEFAULT);
    for (key, value) in records.iter().filter(|_| shared.distributed.is_some()).map(ConfigRecord::encode) {
        let bytes = key.len() + value.map_or(0, |value| value.len()) + BATCH_OVERHEAD_BYTES;
        if bytes > limit {
            let message = format!(
                "The record {key} of the config topic has {bytes} bytes, but max.request.size is {limit}. Make the \
                 config smaller, or raise that setting of the workers and max.message.bytes of the topic"
            );
            return Err(Error::new(TOO_LARGE, message));
        }
    }
    Ok(())
}

/// Writes without a transaction. Any worker may do so for a pause, a resume and a log level.
pub async fn write_plainly(shared: &Shared, records: Vec<ConfigRecord>) -> Result<(), Error> {
    let Some(log) = shared.config_log() else {
        for record in records {
            shared.update(|local| local.on_config_record(local.configs.offset().max(0), record));
        }
        return Ok(());
    };
    in_time(append(log, records)).await?;
    shared.read_to_end(CONFIG_TOPIC_TIME_LIMIT).await
}

/// The last record puts the others into effect, so it is sent only when the broker has accepted them.
async fn append(log: &TopicLog, mut records: Vec<ConfigRecord>) -> Result<(), String> {
    let last = records.split_off(records.len().saturating_sub(1));
    for part in [records, last] {
        let send = |(key, value): (String, Option<Vec<u8>>)| log.write(key.into(), value.map(Into::into));
        for written in part.iter().map(ConfigRecord::encode).map(send).collect::<Vec<_>>() {
            written.await.map_err(|error| error.to_string())?;
        }
    }
    Ok(())
}

async fn commit(
    producer: &mut TransactionalProducer,
    topic: &str,
    records: Vec<ConfigRecord>,
) -> Result<(), String> {
    let mut transaction = producer.begin().await.map_err(|error| error.to_string())?;
    for record in records {
        let (key, value) = record.encode();
        let record = ProducerRecord {
            topic: topic.into(),
            partition: Some(0),
            timestamp: None,
            key: Some(key.into()),
            value: value.map(Into::into),
            headers: Vec::new(),
        };
        transaction.send(record).await.map_err(|error| error.to_string())?;
    }
    transaction.commit().await.map_err(|error| error.to_string())
}

async fn in_time<T>(write: impl Future<Output = Result<T, String>>) -> Result<T, Error> {
    let outcome =
        timeout(CONFIG_TOPIC_TIME_LIMIT, write).await.unwrap_or_else(|_| Err("timed out".to_owned()));
    outcome.map_err(|cause| {
        Error::internal(format!(
            "Failed to write to config topic; this may be due to a transient error and the request can be safely \
             retried: {cause}"
        ))
    })
}

async fn fence_earlier_leaders(shared: &Shared) -> Result<TransactionalProducer, Error> {
    let settings = shared.worker.settings();
    let mut properties = settings.client_properties(ClientKind::Producer, "leader");
    let id = format!("connect-cluster-{}", settings.group_id.as_deref().unwrap_or_default());
    for (key, value) in [("transactional.id", id.as_str()), ("enable.idempotence", "true"), ("acks", "all")] {
        properties.insert(key.to_owned(), value.to_owned());
    }
    let config = TransactionalConfig::from_properties(&properties).map_err(Error::internal)?;
    let options = settings.cluster("leader")?.config().clone();
    in_time(async {
        TransactionalProducer::init(options, config).await.map_err(|error| format!("{id}: {error}"))
    })
    .await
}

/// Sends a signed request to `connectors/{name}/{operation}` at the leader.
pub async fn ask_leader(
    shared: &Shared,
    worker_url: String,
    method: &'static str,
    [name, operation]: [&str; 2],
    body: Vec<u8>,
) -> Result<(), Error> {
    let distributed = shared.distributed.as_ref().ok_or(Error::Forward(None))?;
    let signature =
        shared.read(|local| distributed.config.keys.sign(local.configs.session_key.as_ref()?, &body));
    let path = format!("connectors/{}/{operation}", utf8_percent_encode(name, PATH_SEGMENT));
    let late = Error::internal(format!("The leader at {worker_url} has not responded in time"));
    let answer = distributed.surroundings.send(InternalRequest { method, worker_url, path, body, signature });
    timeout(CONFIG_TOPIC_TIME_LIMIT, answer).await.unwrap_or(Err(late))
}

/// What a leader does without being asked: it fences its predecessors, repairs what compaction has damaged, and keeps
/// the session key fresh.
pub async fn perform_duties(shared: &Arc<Shared>, rules: &KeyRules) {
    let mut tries = 0;
    loop {
        shared.until(Local::is_leader).await;
        let round = shared.read(|local| local.rounds.completed);
        let delay = match maintain(shared, rules).await {
            Ok(due_ms) => {
                tries = 0;
                // The limit keeps a very short lifetime from filling the topic.
                Duration::from_millis(
                    due_ms.unwrap_or(i64::MAX).saturating_sub(wall_clock_ms()).clamp(100, 3_600_000) as u64,
                )
            }
            Err(Error::Forward(_)) => continue,
            Err(error) => {
                tracing::warn!("The leader cannot use the config topic, and retries: {error}");
                tries += 1;
                backoff(tries, Duration::from_secs(10))
            }
        };
        tokio::select! {
            () = sleep(delay) => {}
            () = shared.until(|local| local.rounds.completed != round) => {}
        }
    }
}

/// Returns when the next key is due.
async fn maintain(shared: &Arc<Shared>, rules: &KeyRules) -> Result<Option<i64>, Error> {
    let leader = Leader::acquire(shared).await?;
    let due_ms = || shared.read(|local| rules.replace_at_ms(local.configs.session_key.as_ref()));
    let mut records = shared.read(|local| {
        local.member.iter().flat_map(|member| member.repairs(&local.configs)).collect::<Vec<_>>()
    });
    if due_ms().is_some_and(|due| due <= wall_clock_ms()) {
        let mut key = vec![0; rules.key_bytes];
        aws_lc_rs::rand::fill(&mut key).map_err(|_| Error::internal("the system gives no random numbers"))?;
        let key = SessionKey { key, algorithm: rules.key_algorithm.clone(), created_ms: wall_clock_ms() };
        records.push(ConfigRecord::SessionKey(key));
    }
    if !records.is_empty() {
        leader.write(records).await?;
    }
    Ok(due_ms())
}
