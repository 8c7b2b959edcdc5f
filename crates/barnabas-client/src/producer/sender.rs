//! The sending task. It collects the batches that are ready, groups them into one request per broker, and handles the
//! responses.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use protocol::messages::produce_response::PartitionProduceResponse;
use protocol::messages::{InitProducerIdRequest, ProduceRequest, ProduceResponse};
use protocol::{ApiKey, ErrorCode, Str};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use types::{NodeId, ProducerEpoch, ProducerId, TopicPartition, Uuid};

use super::Inner;
use super::accumulator::{Accumulator, Queue, Ready};
use super::batch::{Identity, PendingBatch};
use super::config::Acks;
use super::shutdown::InFlight;
use crate::boxed::boxed;
use crate::cluster::Role;
use crate::connection::LATE_AFTER;
use crate::raw::Connection;
use crate::{Error, retry};

/// A batch on its way to a broker, with its partition.
pub(super) struct Sent {
    topic: Arc<str>,
    topic_id: Uuid,
    partition: i32,
    batch: PendingBatch,
}

/// A queue whose first batch is ready.
struct Candidate<'a> {
    topic: &'a Arc<str>,
    topic_id: Uuid,
    partition: i32,
    queue: &'a mut Queue,
}

/// What one look at all queues has found.
#[derive(Default)]
struct Round {
    /// When to look again.
    next: Option<Instant>,
    leaderless: Vec<TopicPartition>,
    /// The brokers that have batches ready but are not connected yet.
    unconnected: BTreeSet<NodeId>,
    by_node: BTreeMap<NodeId, Vec<Sent>>,
}

pub async fn run(inner: &Arc<Inner>) {
    loop {
        let deadline = inner.send_ready();
        if inner.is_finished() {
            return;
        }
        match deadline {
            Some(deadline) => tokio::select! {
                () = inner.wake.notified() => {}
                () = sleep_until(deadline) => {}
            },
            None => inner.wake.notified().await,
        }
    }
}

impl Inner {
    fn is_finished(&self) -> bool {
        let state = self.state();
        state.closed && state.incomplete.is_empty()
    }

    /// Sends the batches that are ready. Returns when to check again.
    fn send_ready(self: &Arc<Self>) -> Option<Instant> {
        let now = Instant::now();
        self.expire(now);
        self.fail_all(|state| state.transaction.as_ref()?.failure().cloned());
        self.check_connections();
        let mut round = Round { next: self.next_expiry(now), ..Round::default() };
        if self.has_identity() {
            self.collect(now, &mut round);
        }
        for id in round.unconnected {
            self.connect(id);
        }
        if let Some(time) = self.refresh(round.leaderless, now) {
            soonest(&mut round.next, time);
        }
        for (id, sent) in round.by_node {
            match self.cluster.open_node(id) {
                Some(connection) => self.send(id, &connection, sent),
                None => {
                    sent.into_iter().for_each(|sent| self.requeue(sent));
                    self.connect(id);
                }
            }
        }
        round.next
    }

    /// Takes the ready batches out of their queues, for each broker that can accept another request.
    fn collect(&self, now: Instant, round: &mut Round) {
        let mut state = self.state();
        let skip_linger = state.skip_linger > 0 || state.closed;
        let rules = self.rules();
        let mut candidates: BTreeMap<NodeId, Vec<Candidate<'_>>> = BTreeMap::new();
        let Accumulator { topics, identity, transaction, .. } = &mut *state;
        for (name, topic) in topics {
            let known = self.cluster.known_topic(name);
            if let Some(known) = &known {
                topic.set_id(known.id);
            }
            for (&partition, queue) in &mut topic.queues {
                if transaction.as_ref().is_some_and(|transaction| !transaction.admits(queue)) {
                    continue;
                }
                if rules.idempotence && queue.needs_epoch() {
                    queue.start_epoch(identity, rules.compression);
                    if identity.is_none() {
                        // The epochs of this producer id are exhausted. Wake the sending task again, so that its next
                        // round requests a new producer id.
                        return self.wake.notify_one();
                    }
                }
                match queue.ready(now, skip_linger, rules, self.config.max_in_flight) {
                    Ready::Never => continue,
                    Ready::At(time) => {
                        soonest(&mut round.next, time);
                        continue;
                    }
                    Ready::Now => {}
                }
                let Some(leader) = known.as_ref().and_then(|topic| topic.partition(partition)?.leader) else {
                    round.leaderless.push(TopicPartition { topic: Arc::clone(name), partition });
                    if known.is_some() && queue.needs_leaderless_warning(now) {
                        let text = format!(
                            "[Producer] partition {name}-{partition} has no leader, so its records have to wait"
                        );
                        (self.cluster.config().warn)(&text);
                    }
                    continue;
                };
                let candidate = Candidate { topic: name, topic_id: topic.id, partition, queue };
                candidates.entry(leader).or_default().push(candidate);
            }
        }
        for (leader, candidates) in candidates {
            if self.can_send_to(leader, now, round) {
                round.by_node.insert(leader, self.fill_request(candidates));
            }
        }
    }

    fn can_send_to(&self, leader: NodeId, now: Instant, round: &mut Round) -> bool {
        let mut nodes = self.nodes();
        let node = nodes.entry(leader).or_default();
        if let Some(time) = node.not_before.filter(|time| *time > now) {
            soonest(&mut round.next, time);
            return false;
        }
        if node.connecting || node.in_flight >= self.config.max_in_flight {
            return false;
        }
        if self.cluster.open_node(leader).is_none() {
            round.unconnected.insert(leader);
            return false;
        }
        true
    }

    /// Takes as many batches as `max.request.size` allows. The oldest come first, so that no partition starves.
    fn fill_request(&self, mut candidates: Vec<Candidate<'_>>) -> Vec<Sent> {
        candidates.sort_by_key(|candidate| candidate.queue.batches.front().map(|batch| batch.number));
        let mut sent = Vec::new();
        let mut size = 0;
        let mut has_more = false;
        for Candidate { topic, topic_id, partition, queue } in candidates {
            let first = queue.batches.front().map_or(0, |batch| batch.reserved);
            if (sent.is_empty() || size + first <= self.config.max_request_bytes)
                && let Some(batch) = queue.take()
            {
                size += first;
                sent.push(Sent { topic: Arc::clone(topic), topic_id, partition, batch });
            }
            has_more |= !queue.batches.is_empty();
        }
        if has_more {
            // The next request need not wait for the response to this one.
            self.wake.notify_one();
        }
        sent.sort_by(|a, b| a.topic.cmp(&b.topic));
        sent
    }

    /// Sends all these batches in one request.
    fn send(self: &Arc<Self>, id: NodeId, connection: &Connection, mut sent: Vec<Sent>) {
        let without_id = sent.iter().any(|sent| sent.topic_id.is_zero());
        let version = connection.version(ApiKey::Produce).map(|v| if without_id { v.min(12) } else { v });
        let request = self.request(&mut sent);
        let (mut version, mut request) = match (version, request) {
            (Ok(version), Ok(request)) => (version, request),
            (Err(error), _) | (_, Err(error)) => return self.failed(sent, &error),
        };
        if let Some(transaction) = &self.state().transaction {
            request.transactional_id = Some(transaction.transactional_id.clone());
            version = version.min(transaction.protocol.produce_version_max());
        }
        self.count_request(&sent);
        if self.config.acks == Acks::None {
            self.nodes().entry(id).or_default().unanswered_on = Some(connection.clone());
        }
        match self.config.acks {
            // With acks=0 there is no response. The batches count as written once the operating system has the request.
            Acks::None => match connection.start_unanswered(&request, version) {
                Ok(written) => {
                    self.handle_later(id, connection, sent, async move { written.await.map(|()| None) })
                }
                Err(error) => self.failed(sent, &error),
            },
            _ => match connection.start(&request, version) {
                Ok(answer) => self.handle_later(id, connection, sent, async move { answer.await.map(Some) }),
                Err(error) => self.failed(sent, &error),
            },
        }
    }

    fn count_request(&self, sent: &[Sent]) {
        let now = Instant::now();
        let mut counts = self.meter.counts();
        counts.request_total += 1;
        for Sent { batch, .. } in sent.iter().filter(|sent| sent.batch.tries == 0) {
            counts.record_queue_time.add(now - batch.created);
        }
    }

    fn count_response(&self, response: &ProduceResponse, latency: Duration) {
        let mut counts = self.meter.counts();
        counts.request_latency.add(latency);
        if let Ok(ms @ 1..) = u64::try_from(response.throttle_time_ms) {
            counts.produce_throttle_time.add(Duration::from_millis(ms));
        }
    }

    /// Spawns a task that handles the Produce response when it arrives. With acks=0, `answer` yields `None` instead of
    /// a response.
    fn handle_later(
        self: &Arc<Self>,
        id: NodeId,
        connection: &Connection,
        sent: Vec<Sent>,
        answer: impl Future<Output = Result<Option<ProduceResponse>, Error>> + Send + 'static,
    ) {
        let mut in_flight = InFlight::new(self, id, sent);
        let connection = connection.clone();
        tokio::spawn(async move {
            let inner = Arc::clone(&in_flight.inner);
            let mut answer = pin!(answer);
            let start = Instant::now();
            let late_at = start + LATE_AFTER;
            let first_check = inner.next_expiry_of(&in_flight.sent).map_or(late_at, |at| at.min(late_at));
            let answer = match timeout_at(first_check, &mut answer).await {
                Ok(answer) => answer,
                Err(_) => Box::pin(inner.wait_for_late((id, &connection), &mut in_flight.sent, answer)).await,
            };
            let sent = in_flight.finish();
            match answer {
                Ok(Some(answer)) => {
                    inner.count_response(&answer, start.elapsed());
                    inner.handle_response(sent, answer);
                }
                Ok(None) => sent.into_iter().for_each(|sent| inner.succeed(sent, None)),
                Err(error) => inner.failed(sent, &error),
            }
            inner.wake.notify_one();
        });
    }

    /// Waits for a response until the leader has moved, and fails the records that expire meanwhile.
    async fn wait_for_late<T>(
        &self,
        (id, connection): (NodeId, &Connection),
        sent: &mut [Sent],
        mut answer: Pin<&mut impl Future<Output = Result<T, Error>>>,
    ) -> Result<T, Error> {
        let partition =
            |sent: &Sent| TopicPartition { topic: Arc::clone(&sent.topic), partition: sent.partition };
        let partitions: Vec<_> = sent.iter().map(|sent| (partition(sent), Role::Leader)).collect();
        let mut moved = pin!(self.cluster.role_lost(id, &partitions));
        loop {
            let expiry = self.next_expiry_of(sent);
            tokio::select! {
                biased;
                answer = &mut answer => return answer,
                () = sleep_until(expiry.unwrap_or_else(Instant::now)), if expiry.is_some() => {
                    self.expire_sent(sent, Instant::now());
                }
                () = &mut moved => return Err(self.cluster.abandon(id, Some(connection))),
            }
        }
    }

    fn request(&self, sent: &mut [Sent]) -> Result<ProduceRequest, Error> {
        let timeout_ms = i32::try_from(self.config.request_timeout.as_millis()).unwrap_or(i32::MAX);
        let mut request =
            ProduceRequest { acks: self.config.acks_number(), timeout_ms, ..Default::default() };
        for sent in sent {
            let records = Some(sent.batch.bytes()?);
            let data = PartitionProduceData { index: sent.partition, records };
            match request.topic_data.last_mut() {
                // Batches are sorted by topic, so a topic that is already in the request is the last one.
                Some(last) if last.name == *sent.topic => last.partition_data.push(data),
                _ => request.topic_data.push(TopicProduceData {
                    name: Str::from(&*sent.topic),
                    topic_id: sent.topic_id,
                    partition_data: vec![data],
                }),
            }
        }
        Ok(request)
    }

    fn handle_response(&self, sent: Vec<Sent>, answer: ProduceResponse) {
        for sent in sent {
            let topic = answer.responses.iter().find(|topic| match topic.name.is_empty() {
                true => topic.topic_id == sent.topic_id,
                false => topic.name == *sent.topic,
            });
            let partition =
                topic.and_then(|topic| topic.partition_responses.iter().find(|p| p.index == sent.partition));
            match partition {
                Some(partition) => self.handle_partition(sent, partition),
                None => {
                    self.failed(vec![sent], &Error::Malformed("the response lacks a partition".to_owned()))
                }
            }
        }
    }

    fn handle_partition(&self, sent: Sent, answer: &PartitionProduceResponse) {
        match ErrorCode::from(answer.error_code) {
            ErrorCode::None | ErrorCode::DuplicateSequenceNumber => self.succeed(sent, Some(answer)),
            ErrorCode::MessageTooLarge if sent.batch.count() > 1 && !sent.batch.is_reported() => {
                self.split(sent)
            }
            code @ ErrorCode::TopicAuthorizationFailed => {
                let error = Error::Broker(code, None).naming_topic(&sent.topic);
                self.failed(vec![sent], &error);
            }
            code => {
                let text = answer.error_message.as_ref().map(|text| text.to_string());
                let record_error = |row: usize| {
                    let errors = &answer.record_errors;
                    errors.iter().find(|error| usize::try_from(error.batch_index) == Ok(row))
                };
                let error = Error::Broker(code, text);
                let of_record = |row: usize| match record_error(row) {
                    Some(wrong) => {
                        let text = wrong.batch_index_error_message.as_ref().map(|text| text.to_string());
                        Error::Broker(
                            code,
                            text.or_else(|| answer.error_message.as_ref().map(|t| t.to_string())),
                        )
                    }
                    None if answer.record_errors.is_empty() => error.clone(),
                    None => Error::Broker(code, Some(OTHER_RECORD_INVALID.to_owned())),
                };
                self.retry_or_fail(sent, &error, of_record);
            }
        }
    }

    /// Splits a batch that is too large for the broker. Both halves take its place in the queue.
    fn split(&self, mut sent: Sent) {
        let Some(mut other) = sent.batch.split(self.rules().compression) else {
            let error = Error::Broker(ErrorCode::MessageTooLarge, None);
            return self.retry_or_fail(sent, &error, |_| error.clone());
        };
        for batch in [&mut sent.batch, &mut other] {
            // Mark both halves as retries, because a batch with `tries` above 0 is sent before all newer batches.
            batch.tries += 1;
        }
        self.state().incomplete.insert(other.number);
        self.meter.counts().batch_split_total += 1;
        let (topic, topic_id, partition) = (Arc::clone(&sent.topic), sent.topic_id, sent.partition);
        // Requeue the second half first. The first half still counts as in flight until it is requeued, which stops
        // newer batches from being sent ahead of it.
        self.requeue(Sent { topic, topic_id, partition, batch: other });
        self.requeue(sent);
    }

    fn succeed(&self, sent: Sent, answer: Option<&PartitionProduceResponse>) {
        let Sent { topic, topic_id, partition, batch } = sent;
        let number = batch.number;
        if let Some(topic) = self.state().topics.get_mut(&topic)
            && let Some(queue) = topic.queues.get_mut(&partition)
        {
            match topic.id == topic_id {
                true => queue.acknowledge(number),
                false => drop(queue.in_flight.remove(&number)),
            }
        }
        if !batch.is_reported() {
            let mut counts = self.meter.counts();
            counts.record_send_total += u64::from(batch.count().unsigned_abs());
            counts.byte_total += batch.built_bytes() as u64;
        }
        self.memory.add_permits(batch.reserved);
        let append_time = answer.map(|a| a.log_append_time_ms).filter(|time| *time >= 0);
        batch.succeed(partition, answer.map_or(-1, |a| a.base_offset), append_time);
        self.finish(number);
    }

    pub(super) fn failed(&self, sent: Vec<Sent>, error: &Error) {
        for sent in sent {
            self.retry_or_fail(sent, error, |_| error.clone());
        }
    }

    fn retry_or_fail(&self, mut sent: Sent, error: &Error, of_record: impl Fn(usize) -> Error) {
        let now = Instant::now();
        if error.is_retriable() && error.code() != Some(ErrorCode::ConcurrentTransactions) {
            // Drop the topic's cached metadata, so that the next attempt looks it up again. The leader may have
            // changed, or the topic may have been deleted.
            self.cluster.forget_leaders(&sent.topic);
        }
        // Hold the lock until the batch has been either requeued or failed. No other task may send a newer batch or
        // handle a response in the meantime, because both depend on what happens to this batch.
        let mut state = self.state();
        // The producer epoch cannot change in the middle of a transaction, so a transaction that would need a new epoch
        // fails instead.
        let can_start_epoch = state.transaction.is_none();
        let topic = state.topics.entry(Arc::clone(&sent.topic)).or_default();
        let queue = topic.queues.entry(sent.partition).or_default();
        let number = sent.batch.number;
        let is_numbered = sent.batch.numbering.is_some();
        let code = error.code();
        // Whether the broker rejected this batch because an earlier batch is missing. The earlier batch may still be
        // waiting to be sent, or the producer gave up on it, or the broker lost it. This does not apply if a newer
        // batch has been acknowledged, because the broker must then have had this batch too.
        let lacks_older = is_numbered
            && code == Some(ErrorCode::OutOfOrderSequenceNumber)
            && queue.acknowledged < Some(number);
        let needs_epoch = match code {
            Some(ErrorCode::InvalidProducerEpoch | ErrorCode::UnknownProducerId) => is_numbered,
            _ => lacks_older && !queue.has_older(number),
        };
        let will_retry = (error.is_retriable() || needs_epoch || lacks_older)
            && (can_start_epoch || !needs_epoch)
            && sent.batch.tries < self.config.retries
            && now < sent.batch.created + self.config.delivery_timeout;
        queue.is_broken |= needs_epoch || (!will_retry && is_numbered);
        if will_retry {
            sent.batch.in_doubt = is_numbered && !needs_epoch && !lacks_older;
            sent.batch.not_before =
                Some(now + retry::backoff(self.cluster.config(), error, sent.batch.tries));
            sent.batch.tries += 1;
            sent.batch.last_error = Some(Box::new(error.clone()));
            self.meter.counts().record_retry_total += u64::from(sent.batch.count().unsigned_abs());
            let tries = sent.batch.tries;
            queue.put_back(sent.batch);
            // A subscriber may produce its logs, so it must not run under the lock.
            drop(state);
            tracing::debug!(target: "client", topic = &*sent.topic, partition = sent.partition, tries, %error, "retrying a batch");
            return;
        }
        queue.in_flight.remove(&number);
        drop(state);
        self.fail(sent.batch, error, of_record);
    }

    fn requeue(&self, sent: Sent) {
        let mut state = self.state();
        let topic = state.topics.entry(sent.topic).or_default();
        topic.queues.entry(sent.partition).or_default().put_back(sent.batch);
    }

    fn finish(&self, number: u64) {
        self.state().finish(number);
        self.idle.notify_waiters();
    }

    fn expire(&self, now: Instant) {
        let expired = self.state().expired(now, self.config.delivery_timeout);
        for (topic, partition, batch) in expired {
            let error = expiry(&topic, partition, &batch, now);
            self.fail(batch, &error, |_| error.clone());
        }
    }

    /// Reports a batch that is neither queued nor in flight any more. A flush ends only after its callbacks.
    fn fail(&self, batch: PendingBatch, error: &Error, of_record: impl Fn(usize) -> Error) {
        let number = batch.number;
        self.memory.add_permits(batch.reserved);
        self.count_failure(&batch, error);
        batch.fail(of_record);
        self.finish(number);
    }

    /// Returns the earliest expiry time among these batches, ignoring batches whose outcome has already been reported.
    fn next_expiry_of(&self, sent: &[Sent]) -> Option<Instant> {
        let waiting = sent.iter().filter(|sent| !sent.batch.is_reported());
        waiting.map(|sent| sent.batch.created + self.config.delivery_timeout).min()
    }

    /// Fails the records of in-flight batches that have expired. The batches themselves stay in flight until a response
    /// arrives or `request.timeout.ms` elapses, because the sequence numbers of later batches depend on their outcome.
    fn expire_sent(&self, sent: &mut [Sent], now: Instant) {
        let expired = |sent: &&mut Sent| now >= sent.batch.created + self.config.delivery_timeout;
        for Sent { topic, partition, batch, .. } in sent.iter_mut().filter(expired) {
            let error = expiry(topic, *partition, batch, now);
            self.count_failure(batch, &error);
            batch.report_failure(|_| error.clone());
            self.finish(batch.number);
        }
        // Wake the sending task, so that it can exit if the producer is closed and this was the last batch.
        self.wake.notify_one();
    }

    fn next_expiry(&self, now: Instant) -> Option<Instant> {
        let state = self.state();
        let queues = state.topics.values().flat_map(|topic| topic.queues.values());
        let created = queues.filter_map(|queue| queue.batches.front().map(|batch| batch.created)).min();
        created.map(|created| (created + self.config.delivery_timeout).max(now))
    }

    /// Whether the producer id that is needed to assign sequence numbers is available. If it is not, requests one.
    fn has_identity(self: &Arc<Self>) -> bool {
        if !self.config.idempotence {
            return true;
        }
        let state = self.state();
        if state.identity.is_some() || state.incomplete.is_empty() {
            return state.identity.is_some();
        }
        if !self.requesting_identity.swap(true, Ordering::AcqRel) {
            let inner = Arc::clone(self);
            tokio::spawn(boxed(async move {
                inner.request_identity().await;
                inner.requesting_identity.store(false, Ordering::Release);
                inner.wake.notify_one();
            }));
        }
        false
    }

    async fn request_identity(&self) {
        let request = InitProducerIdRequest {
            transactional_id: None,
            transaction_timeout_ms: i32::MAX,
            producer_id: ProducerId::NONE.0,
            producer_epoch: ProducerEpoch::NONE.0,
            ..Default::default()
        };
        let identity = async {
            let request = &request;
            let answer =
                self.cluster.ask_any(|connection| async move { connection.call(request).await }).await?;
            Error::check(answer.error_code, None)?;
            Ok::<_, Error>(Identity {
                id: ProducerId(answer.producer_id),
                epoch: ProducerEpoch(answer.producer_epoch),
            })
        };
        match identity.await {
            Ok(identity) => self.state().identity = Some(identity),
            Err(error) if error.is_retriable() => sleep(self.cluster.config().retry_backoff).await,
            Err(error) => self.fail_all(|_| Some(error)),
        }
    }

    /// Fails all queued batches if `reason` returns an error. The lock is held across both steps, so that an error from
    /// one transaction cannot fail the batches of the next transaction.
    fn fail_all(&self, reason: impl FnOnce(&Accumulator) -> Option<Error>) {
        let mut state = self.state();
        let Some(error) = reason(&state) else { return };
        let batches = state.expired(Instant::now(), Duration::ZERO);
        drop(state);
        for (_, _, batch) in batches {
            self.fail(batch, &error, |_| error.clone());
        }
    }

    /// Fails the queued batches of the partitions that `is_chosen` accepts.
    pub(super) fn fail_partitions(&self, error: &Error, is_chosen: impl Fn(&str, i32) -> bool) {
        let batches = self.state().remove(|topic, partition, _| is_chosen(topic, partition));
        for (_, _, batch) in batches {
            self.fail(batch, error, |_| error.clone());
        }
    }
}

/// Builds the error that Kafka's client reports for records that have exceeded `delivery.timeout.ms`.
fn expiry(topic: &str, partition: i32, batch: &PendingBatch, now: Instant) -> Error {
    let cause = batch.last_error.as_ref().map(|error| format!(". Last error: {error}")).unwrap_or_default();
    Error::TimedOut(format!(
        "Expiring {} record(s) for {topic}-{partition}:{} ms has passed since batch creation{cause}",
        batch.count(),
        (now - batch.created).as_millis()
    ))
}

/// The message that Kafka's client reports for a record that was rejected because another record in its batch was
/// invalid.
const OTHER_RECORD_INVALID: &str =
    "Failed to append record because it was part of a batch which had one more more invalid records";

fn soonest(next: &mut Option<Instant>, time: Instant) {
    *next = Some(next.map_or(time, |known| known.min(time)));
}
