//! Fetches records, with one request in flight for each broker. Responses are buffered until they are read. A leader
//! may name a replica that is closer to this client (KIP-392). That replica is used until it fails or until the
//! metadata expires.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use protocol::messages::fetch_response::PartitionData;
use protocol::messages::{FetchRequest, FetchResponse};
use protocol::{ApiKey, ErrorCode};
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tokio::time::Instant;
use types::{NodeId, TopicPartition, Uuid};

use super::config::{ConsumerConfig, IsolationLevel};
use super::fetched::Fetched;
use super::session::{Session, Wanted};
use super::validation::{self, Divergence, Unvalidated, Verdict};
use crate::boxed::boxed;
use crate::cluster::{Role, TIMEOUT_MAX};
use crate::metrics::Meter;
use crate::raw::Connection;
use crate::{Cluster, ConsumerMetrics, Error};

/// An error that a broker returned for a partition.
#[derive(Debug)]
pub struct PartitionError {
    pub partition: TopicPartition,
    pub fetch_offset: i64,
    pub code: ErrorCode,
    /// With `OffsetOutOfRange`: how the log differs from what this client has read.
    pub divergence: Option<Divergence>,
}

/// Where the next fetch of a partition begins.
pub struct FetchPosition {
    pub partition: TopicPartition,
    pub offset: i64,
    /// The leader epoch of the batch before `offset`, if it is known.
    pub last_epoch: Option<i32>,
}

enum Reply {
    Fetched(Answer),
    Validated(Validated),
}

struct Validated {
    node: NodeId,
    positions: BTreeMap<TopicPartition, Unvalidated>,
    outcome: Result<BTreeMap<TopicPartition, Verdict>, Error>,
}

struct Answer {
    node: NodeId,
    /// The value of `Node::interruptions` when the request was sent.
    interruptions: u64,
    fetch_offsets: BTreeMap<TopicPartition, i64>,
    outcome: Result<FetchResponse, Error>,
    /// If the response has OFFSET_OUT_OF_RANGE, the newest leader epochs that are known since.
    confirmed_epochs: BTreeMap<TopicPartition, i32>,
    latency: Duration,
}

pub struct Fetcher {
    cluster: Cluster,
    nodes: BTreeMap<NodeId, Node>,
    sender: mpsc::UnboundedSender<Reply>,
    answers: mpsc::UnboundedReceiver<Reply>,
    pub buffered: VecDeque<Fetched>,
    /// The offset up to which each fetched partition could be read at the last response.
    pub end_offsets: BTreeMap<TopicPartition, i64>,
    /// The last error of each partition whose fetches have made no progress since.
    pub failures: BTreeMap<TopicPartition, Error>,
    /// For each partition that is fetched from a preferred read replica instead of the leader, that replica and the
    /// time at which the preference expires.
    preferred_replica: BTreeMap<TopicPartition, (NodeId, Instant)>,
    /// For each partition, the leader epoch in which its position is known to be in the log.
    validated: BTreeMap<TopicPartition, i32>,
    /// For each partition, the topic to which its position belongs.
    topic_ids: BTreeMap<TopicPartition, Uuid>,
    pub meter: Meter<ConsumerMetrics>,
}

#[derive(Default)]
struct Node {
    session: Session,
    busy: bool,
    not_before: Option<Instant>,
    /// The partitions that need no validation are fetched until then.
    validates_not_before: Option<Instant>,
    /// The task of the last request, and how long the broker may hold that request.
    request: Option<(AbortHandle, Duration)>,
    interruptions: u64,
    /// The partitions that were forgotten since the last fetch was sent.
    outdated: BTreeSet<TopicPartition>,
}

impl Fetcher {
    pub fn new(cluster: Cluster) -> Fetcher {
        let (sender, answers) = mpsc::unbounded_channel();
        Fetcher {
            cluster,
            nodes: BTreeMap::new(),
            sender,
            answers,
            buffered: VecDeque::new(),
            end_offsets: BTreeMap::new(),
            failures: BTreeMap::new(),
            preferred_replica: BTreeMap::new(),
            validated: BTreeMap::new(),
            topic_ids: BTreeMap::new(),
            meter: Meter::default(),
        }
    }

    /// Called when the position comes from elsewhere than this client's own fetches.
    pub fn validate_again(&mut self, partition: &TopicPartition) {
        self.validated.remove(partition);
    }

    /// Drops what was fetched or is being fetched of a partition, because its position has moved or is gone.
    pub fn forget(&mut self, partition: &TopicPartition) {
        self.buffered.retain(|fetched| fetched.partition != *partition);
        self.topic_ids.remove(partition);
        self.failures.remove(partition);
        for node in self.nodes.values_mut().filter(|node| node.session.partitions.contains_key(partition)) {
            node.outdated.insert(partition.clone());
        }
    }

    /// Like `forget`, for all partitions.
    pub fn forget_all(&mut self) {
        self.buffered.clear();
        self.topic_ids.clear();
        self.failures.clear();
        for node in self.nodes.values_mut() {
            node.outdated = node.session.partitions.keys().cloned().collect();
        }
    }

    /// Frees the brokers whose requests have ended with the runtime of an earlier poll.
    fn drop_cancelled(&mut self) {
        for node in self.nodes.values_mut().filter(|node| node.busy) {
            // A task sends its answer before it finishes, so the order of the two checks matters.
            if node.request.as_ref().is_some_and(|(task, _)| task.is_finished()) && self.answers.is_empty() {
                *node = Node { interruptions: node.interruptions + 1, ..Node::default() };
            }
        }
    }

    /// Gives up the requests that brokers may hold for longer than `wait`. The next requests use new connections,
    /// because a broker answers the requests of a connection in order.
    pub fn interrupt(&mut self, wait: Duration) {
        for (id, node) in self.nodes.iter_mut().filter(|(_, node)| node.busy) {
            let Some((task, _)) = node.request.take_if(|(_, held)| *held > wait) else { continue };
            task.abort();
            if let Some(connection) = self.cluster.open_node(*id) {
                connection.retire();
            }
            *node = Node { interruptions: node.interruptions + 1, ..Node::default() };
        }
    }

    /// Whether a request is in flight, and no broker waits for a retry.
    pub fn is_fetching(&self) -> bool {
        let now = Instant::now();
        self.nodes.values().any(|node| node.busy)
            && self.nodes.values().all(|node| node.not_before.is_none_or(|time| time <= now))
    }

    /// Sends a fetch for these positions to every broker that has no request in flight. Returns the topics whose
    /// leaders are unknown.
    pub fn send(
        &mut self,
        positions: impl Iterator<Item = FetchPosition>,
        config: &ConsumerConfig,
    ) -> BTreeSet<Arc<str>> {
        let now = Instant::now();
        self.drop_cancelled();
        let mut missing = BTreeSet::new();
        let buffered: BTreeSet<_> = self.buffered.iter().map(|fetched| fetched.partition.clone()).collect();
        // The brokers with a partition that cannot be fetched before the application has taken its records.
        let mut draining = BTreeSet::new();
        let mut by_node: BTreeMap<NodeId, BTreeMap<TopicPartition, Wanted>> = BTreeMap::new();
        let mut to_validate: BTreeMap<NodeId, BTreeMap<TopicPartition, Unvalidated>> = BTreeMap::new();
        for FetchPosition { partition, offset, last_epoch } in positions {
            if buffered.contains(&partition) {
                draining.extend(
                    self.preferred_replica(&partition, now).or_else(|| self.cluster.known_leader(&partition)),
                );
                continue;
            }
            let topic = self.cluster.known_topic(&partition.topic);
            let found = topic.as_ref().and_then(|topic| {
                let partition = topic.partition(partition.partition)?;
                Some((topic.id, partition.leader?, partition.leader_epoch))
            });
            let Some((topic_id, leader, leader_epoch)) = found else {
                missing.insert(Arc::clone(&partition.topic));
                continue;
            };
            // The epochs of another topic say nothing about the position.
            if self.validated.get(&partition) != Some(&leader_epoch)
                && !self.is_recreated(&partition, topic_id)
            {
                if let Some(last_epoch) = last_epoch.filter(|last| *last < leader_epoch) {
                    let position = Unvalidated { offset, last_epoch, current_epoch: leader_epoch };
                    to_validate.entry(leader).or_default().insert(partition, position);
                    continue;
                }
                self.validated.insert(partition.clone(), leader_epoch);
            }
            let node = self.preferred_replica(&partition, now).unwrap_or(leader);
            let bytes_max = config.max_partition_fetch_bytes;
            let later_epoch = last_epoch.filter(|last| (0..*last).contains(&leader_epoch));
            let wanted = Wanted { topic_id, offset, leader_epoch, later_epoch, bytes_max };
            by_node.entry(node).or_default().insert(partition, wanted);
        }
        // A validation takes the place of the next fetch, because it would wait behind that.
        for (id, positions) in to_validate {
            let node = self.nodes.entry(id).or_default();
            if !node.busy && node.validates_not_before.is_none_or(|time| time <= now) {
                self.validate(id, positions);
            }
        }
        for (id, wanted) in by_node {
            let has_records =
                |(partition, wanted): (_, &Wanted)| self.end_offsets.get(partition) > Some(&wanted.offset);
            // The broker would hold a fetch of empty partitions, and the busy ones would have to wait for it.
            if draining.contains(&id) && !wanted.iter().any(has_records) {
                continue;
            }
            let node = self.nodes.entry(id).or_default();
            if !node.busy && node.not_before.is_none_or(|time| time <= now) {
                self.fetch(id, wanted, config);
            }
        }
        missing
    }

    fn validate(&mut self, id: NodeId, positions: BTreeMap<TopicPartition, Unvalidated>) {
        let node = self.nodes.entry(id).or_default();
        node.busy = true;
        let cluster = self.cluster.clone();
        let sender = self.sender.clone();
        let task = tokio::spawn(boxed(async move {
            let wanted = &positions;
            let ask = |connection: Connection| async move { validation::validate(&connection, wanted).await };
            let roles = wanted.keys().map(|partition| (partition.clone(), Role::Leader)).collect();
            let outcome = cluster.ask_replica(id, roles, Duration::ZERO, ask).await;
            let _ = sender.send(Reply::Validated(Validated { node: id, positions, outcome }));
        }));
        node.request = Some((task.abort_handle(), Duration::ZERO));
    }

    fn handle_validation(&mut self, validated: Validated) -> Result<Vec<PartitionError>, Error> {
        let Validated { node, positions, outcome } = validated;
        let node = self.nodes.entry(node).or_default();
        node.busy = false;
        let mut errors = Vec::new();
        for (partition, position) in positions {
            let verdict = outcome.as_ref().ok().and_then(|verdicts| verdicts.get(&partition));
            match verdict.copied().unwrap_or(Verdict::Retry) {
                Verdict::Valid => {
                    self.validated.insert(partition, position.current_epoch);
                    continue;
                }
                Verdict::Truncated(end_offset) => errors.push(PartitionError {
                    partition,
                    fetch_offset: position.offset,
                    code: ErrorCode::OffsetOutOfRange,
                    divergence: Some(Divergence::Truncated(end_offset)),
                }),
                Verdict::Retry => self.cluster.forget_leaders(&partition.topic),
            }
            node.validates_not_before = Some(Instant::now() + self.cluster.config().retry_backoff);
        }
        outcome.err().filter(Error::prevents_connecting).map_or(Ok(errors), Err)
    }

    fn preferred_replica(&mut self, partition: &TopicPartition, now: Instant) -> Option<NodeId> {
        let &(node, until) = self.preferred_replica.get(partition)?;
        if now < until {
            return Some(node);
        }
        self.preferred_replica.remove(partition);
        None
    }

    /// If `node` is the partition's preferred read replica, switches back to fetching from the leader and returns true.
    fn return_to_leader(&mut self, partition: &TopicPartition, node: NodeId) -> bool {
        let was_used = self.preferred_replica.get(partition).is_some_and(|(named, _)| *named == node);
        was_used && self.preferred_replica.remove(partition).is_some()
    }

    fn fetch(&mut self, id: NodeId, wanted: BTreeMap<TopicPartition, Wanted>, config: &ConsumerConfig) {
        let fetch_offsets: BTreeMap<TopicPartition, i64> =
            wanted.iter().map(|(partition, wanted)| (partition.clone(), wanted.offset)).collect();
        let role = |partition: &TopicPartition| match self.preferred_replica.contains_key(partition) {
            true => (partition.clone(), Role::Follower),
            false => (partition.clone(), Role::Leader),
        };
        let roles = wanted.keys().map(role).collect();
        let later = |(partition, wanted): (&TopicPartition, &Wanted)| {
            wanted.later_epoch.map(|epoch| (partition.clone(), epoch))
        };
        let later_epochs = wanted.iter().filter_map(later).collect();
        self.meter.counts().fetch_total += 1;
        let by_name = wanted.values().any(|wanted| wanted.topic_id.is_zero());
        let mut request = FetchRequest {
            replica_id: -1,
            max_wait_ms: i32::try_from(config.fetch_max_wait.as_millis()).unwrap_or(i32::MAX),
            min_bytes: config.fetch_min_bytes,
            max_bytes: config.fetch_max_bytes,
            isolation_level: config.isolation_level as i8,
            rack_id: protocol::Str::from(&config.client_rack),
            ..Default::default()
        };
        let node = self.nodes.entry(id).or_default();
        node.busy = true;
        node.outdated.clear();
        node.session.fill(&mut request, wanted);
        let (cluster, sender) = (self.cluster.clone(), self.sender.clone());
        let held = config.fetch_max_wait.min(TIMEOUT_MAX);
        let time_limit = cluster.config().request_timeout.max(held + Duration::from_secs(5));
        let interruptions = node.interruptions;
        let task = tokio::spawn(boxed(async move {
            let request = &request;
            let ask = |connection: Connection| async move {
                let version = connection.version(ApiKey::Fetch)?;
                let version = if by_name { version.min(12) } else { version };
                connection.call_within(request, version, time_limit).await
            };
            let start = Instant::now();
            let outcome = cluster.ask_replica(id, roles, held, ask).await;
            let latency = start.elapsed();
            let mut confirmed_epochs = BTreeMap::new();
            if outcome.as_ref().is_ok_and(has_offset_out_of_range) {
                let partitions = fetch_offsets.keys().cloned().collect();
                confirmed_epochs = Box::pin(newest_epochs(&cluster, partitions, later_epochs)).await;
            }
            let _ = sender.send(Reply::Fetched(Answer {
                node: id,
                interruptions,
                fetch_offsets,
                outcome,
                confirmed_epochs,
                latency,
            }));
        }));
        node.request = Some((task.abort_handle(), config.fetch_max_wait));
    }

    /// Waits for the next response and handles it.
    pub async fn wait(&mut self, config: &ConsumerConfig) -> Result<Vec<PartitionError>, Error> {
        match self.answers.recv().await {
            Some(answer) => self.handle_answer(answer, config),
            None => Ok(Vec::new()),
        }
    }

    /// Handles the responses that have arrived.
    pub fn handle_responses(&mut self, config: &ConsumerConfig) -> Result<Vec<PartitionError>, Error> {
        let mut errors = Vec::new();
        while let Ok(answer) = self.answers.try_recv() {
            errors.extend(self.handle_answer(answer, config)?);
        }
        Ok(errors)
    }

    /// Like `handle_response`, but fails if the client cannot log in at the broker.
    fn handle_answer(&mut self, reply: Reply, config: &ConsumerConfig) -> Result<Vec<PartitionError>, Error> {
        let answer = match reply {
            Reply::Fetched(answer) => answer,
            Reply::Validated(validated) => return self.handle_validation(validated),
        };
        let refusal = answer.outcome.as_ref().err().filter(|error| error.prevents_connecting()).cloned();
        let errors = self.handle_response(answer, config);
        refusal.map_or(Ok(errors), Err)
    }

    fn handle_response(&mut self, answer: Answer, config: &ConsumerConfig) -> Vec<PartitionError> {
        let node = self.nodes.entry(answer.node).or_default();
        if answer.interruptions != node.interruptions {
            return Vec::new();
        }
        node.busy = false;
        let outcome =
            answer.outcome.and_then(|response| Error::check(response.error_code, None).map(|()| response));
        let response = match outcome {
            Ok(response) => response,
            Err(error) => {
                self.handle_failure(answer.node, answer.fetch_offsets.keys(), &error);
                return Vec::new();
            }
        };
        self.meter.counts().fetch_latency.add(answer.latency);
        let mut answered = BTreeMap::new();
        for topic in response.responses {
            let name: Option<Arc<str>> = match topic.topic.is_empty() {
                true => node.session.topic(topic.topic_id).map(|known| Arc::clone(&known.topic)),
                false => Some(topic.topic.as_str().into()),
            };
            let Some(name) = name else { continue };
            for data in topic.partitions {
                answered.insert(
                    TopicPartition { topic: Arc::clone(&name), partition: data.partition_index },
                    data,
                );
            }
        }
        // A former leader lacks the records that its successor has written.
        for (partition, epoch) in &answer.confirmed_epochs {
            if let Some(data) = answered.get_mut(partition)
                && data.error_code == ErrorCode::OffsetOutOfRange.code()
                && node.session.partitions.get(partition).is_some_and(|wanted| wanted.leader_epoch < *epoch)
            {
                data.error_code = ErrorCode::NotLeaderOrFollower.code();
            }
        }
        if answered.values().any(|data| data.error_code != 0) {
            self.meter.counts().fetch_error_total += 1;
        }
        let mut errors = Vec::new();
        // In the order of the request, so that the partitions take turns.
        let mut asked: Vec<_> = answer.fetch_offsets.into_iter().collect();
        let served =
            asked.partition_point(|(partition, _)| Some(partition) <= node.session.last_served.as_ref());
        asked.rotate_left(served);
        for (partition, fetch_offset) in asked {
            let data = answered.remove(&partition);
            errors.extend(self.handle_partition(answer.node, (partition, fetch_offset), data, config));
        }
        self.nodes.entry(answer.node).or_default().session.on_response(response.session_id);
        errors
    }

    fn handle_failure<'a>(
        &mut self,
        id: NodeId,
        partitions: impl Iterator<Item = &'a TopicPartition>,
        error: &Error,
    ) {
        let node = self.nodes.entry(id).or_default();
        node.session.reset();
        tracing::debug!(target: "client", broker = id.0, %error, "retrying fetch");
        if matches!(
            error.code(),
            Some(ErrorCode::FetchSessionIdNotFound | ErrorCode::InvalidFetchSessionEpoch)
        ) {
            return;
        }
        node.not_before = Some(Instant::now() + self.cluster.config().retry_backoff);
        self.meter.counts().fetch_error_total += 1;
        if !error.is_retriable() && !error.prevents_connecting() {
            (self.cluster.config().warn)(&format!(
                "A fetch from broker {id} has failed, and is repeated: {error}"
            ));
        }
        for partition in partitions {
            self.cluster.forget_leaders(&partition.topic);
            self.return_to_leader(partition, id);
            self.failures.insert(partition.clone(), error.clone());
        }
    }

    /// `data` is None if the session has left the partition out, because it has neither news nor an error.
    fn handle_partition(
        &mut self,
        id: NodeId,
        (partition, fetch_offset): (TopicPartition, i64),
        data: Option<PartitionData>,
        config: &ConsumerConfig,
    ) -> Option<PartitionError> {
        let code = data.as_ref().map_or(ErrorCode::None, |data| data.error_code.into());
        let committed = config.isolation_level == IsolationLevel::ReadCommitted;
        if let Some(data) = data.as_ref().filter(|data| !code.is_error() && data.preferred_read_replica < 0) {
            let end = if committed { data.last_stable_offset } else { data.high_watermark };
            self.end_offsets.insert(partition.clone(), end);
        }
        let node = self.nodes.get(&id)?;
        if node.outdated.contains(&partition) {
            return None;
        }
        // Metadata may come from a broker that lags, so only the answer to a fetch proves which topic exists.
        if matches!(code, ErrorCode::None | ErrorCode::OffsetOutOfRange)
            && let Some(Wanted { topic_id, .. }) = node.session.partitions.get(&partition).copied()
        {
            if fetch_offset > 0 && self.is_recreated(&partition, topic_id) {
                let divergence = Some(Divergence::Recreated);
                return Some(PartitionError {
                    partition,
                    fetch_offset,
                    code: ErrorCode::OffsetOutOfRange,
                    divergence,
                });
            }
            self.topic_ids.insert(partition.clone(), topic_id);
        }
        if code.is_error() {
            // A follower may not have all of the leader's records, so do not report OFFSET_OUT_OF_RANGE from a
            // follower. The next fetch goes to the leader instead.
            if self.return_to_leader(&partition, id) && code == ErrorCode::OffsetOutOfRange {
                return None;
            }
            return Some(PartitionError { partition, fetch_offset, code, divergence: None });
        }
        self.clear_failure(&partition, fetch_offset, data.as_ref());
        let data = data?;
        if data.preferred_read_replica >= 0 {
            let until = Instant::now() + self.cluster.config().metadata_max_age;
            self.preferred_replica.insert(partition, (NodeId(data.preferred_read_replica), until));
            return None;
        }
        let bytes = records::legacy::convert_fetched(data.records.bytes()?, types::LeaderEpoch::NONE);
        if bytes.is_empty() {
            return None;
        }
        self.nodes.get_mut(&id)?.session.last_served = Some(partition.clone());
        let aborted = committed.then(|| data.aborted_transactions.unwrap_or_default());
        self.buffered.push_back(Fetched::new(partition, fetch_offset, bytes, aborted, config.check_crcs));
        None
    }

    /// An empty response before the end is no progress: a broker sends those between failed reads of its object store.
    fn clear_failure(&mut self, partition: &TopicPartition, fetch_offset: i64, data: Option<&PartitionData>) {
        if self.failures.contains_key(partition)
            && (data.is_some_and(|data| data.records.size() > 0)
                || self.end_offsets.get(partition).is_some_and(|end| *end <= fetch_offset))
        {
            self.failures.remove(partition);
        }
    }

    fn is_recreated(&self, partition: &TopicPartition, topic_id: Uuid) -> bool {
        self.topic_ids
            .get(partition)
            .is_some_and(|known| *known != topic_id && !known.is_zero() && !topic_id.is_zero())
    }

    /// Prepares another fetch after an error that the caller does not handle.
    pub fn retry(&mut self, partition: &TopicPartition, code: ErrorCode) {
        tracing::debug!(target: "client", %partition, error = %code, "retrying fetch");
        let previous = self.failures.insert(partition.clone(), Error::Broker(code, None));
        // Unlike a change of leader, a failure of the object store can last for hours.
        let begins_outage =
            code == ErrorCode::KafkaStorageError && previous.and_then(|it| it.code()) != Some(code);
        if !code.is_retriable() || begins_outage {
            (self.cluster.config().warn)(&format!(
                "A fetch of partition {partition} has failed, and is repeated: {code}"
            ));
        }
        self.cluster.forget_leaders(&partition.topic);
    }
}

/// The newest known leader epoch of each partition. The epochs of the positions count only if a replica does not respond,
/// because a cluster that was restored from a backup has lower ones for good.
async fn newest_epochs(
    cluster: &Cluster,
    partitions: Vec<TopicPartition>,
    of_positions: BTreeMap<TopicPartition, i32>,
) -> BTreeMap<TopicPartition, i32> {
    let confirmation = cluster.confirm_leaders(&partitions).await;
    let known = |partition| cluster.known_leader_epoch(&partition).map(|epoch| (partition, epoch));
    let mut epochs: BTreeMap<_, _> = partitions.into_iter().filter_map(known).collect();
    if let Err(error) = confirmation {
        (cluster.config().warn)(&error.to_string());
        epochs.extend(of_positions);
    }
    epochs
}

fn has_offset_out_of_range(response: &FetchResponse) -> bool {
    let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions.any(|data| data.error_code == ErrorCode::OffsetOutOfRange.code())
}

#[cfg(test)]
mod tests {
    use protocol::messages::fetch_response::FetchableTopicResponse;

    use super::*;
    use crate::ClientConfig;

    fn partition() -> TopicPartition {
        TopicPartition { topic: "t".into(), partition: 0 }
    }

    fn answer(node: i32, code: ErrorCode, preferred_read_replica: i32) -> Answer {
        let data = PartitionData { error_code: code.code(), preferred_read_replica, ..Default::default() };
        let topic =
            FetchableTopicResponse { topic: "t".into(), partitions: vec![data], ..Default::default() };
        let response = FetchResponse { responses: vec![topic], session_id: 5, ..Default::default() };
        Answer {
            node: NodeId(node),
            interruptions: 0,
            fetch_offsets: BTreeMap::from([(partition(), 7)]),
            outcome: Ok(response),
            confirmed_epochs: BTreeMap::new(),
            latency: Duration::ZERO,
        }
    }

    #[test]
    fn preferred_replica_is_used_until_it_fails() {
        let config = ConsumerConfig::default();
        let lost = Answer { outcome: Err(Error::Disconnected("".into())), ..answer(2, ErrorCode::None, -1) };
        for (name, end, errors) in [
            ("out of range", answer(2, ErrorCode::OffsetOutOfRange, -1), 0),
            ("another error", answer(2, ErrorCode::NotLeaderOrFollower, -1), 1),
            ("disconnected", lost, 0),
        ] {
            let mut fetcher = Fetcher::new(Cluster::new(ClientConfig::default()));
            assert_eq!(fetcher.preferred_replica(&partition(), Instant::now()), None);
            assert!(fetcher.handle_response(answer(1, ErrorCode::None, 2), &config).is_empty());
            assert_eq!(fetcher.preferred_replica(&partition(), Instant::now()), Some(NodeId(2)));
            // The preferred replica must stay in use in two cases: when its own response names no preferred replica,
            // and when a late error arrives from the leader.
            fetcher.handle_response(answer(2, ErrorCode::None, -1), &config);
            fetcher.handle_response(answer(1, ErrorCode::NotLeaderOrFollower, -1), &config);
            assert_eq!(fetcher.preferred_replica(&partition(), Instant::now()), Some(NodeId(2)), "{name}");
            assert_eq!(fetcher.handle_response(end, &config).len(), errors, "{name}");
            assert_eq!(fetcher.preferred_replica(&partition(), Instant::now()), None, "{name}");
        }
    }

    #[test]
    fn a_failure_lasts_until_the_fetches_make_progress() {
        for (high_watermark, records, is_failing) in [(8, "", true), (7, "", false), (8, "batch", false)] {
            let mut fetcher = Fetcher::new(Cluster::new(ClientConfig { warn: |_| (), ..Default::default() }));
            fetcher.retry(&partition(), ErrorCode::KafkaStorageError);
            let mut next = answer(1, ErrorCode::None, -1);
            let data = &mut next.outcome.as_mut().unwrap().responses[0].partitions[0];
            data.high_watermark = high_watermark;
            data.last_stable_offset = high_watermark;
            data.records = bytes::Bytes::from(records).into();
            fetcher.handle_response(next, &ConsumerConfig::default());
            assert_eq!(fetcher.failures.contains_key(&partition()), is_failing, "{high_watermark} {records}");
        }
    }

    #[test]
    fn preferred_replica_expires_with_the_metadata() {
        let mut fetcher = Fetcher::new(Cluster::new(ClientConfig::default()));
        fetcher.handle_response(answer(1, ErrorCode::None, 2), &ConsumerConfig::default());
        let late = Instant::now() + fetcher.cluster.config().metadata_max_age;
        assert_eq!(fetcher.preferred_replica(&partition(), late), None);
    }
}
