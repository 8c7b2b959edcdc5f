//! Fetch: reads the partitions of the request or its session, and waits if they have too few records. Every
//! shard reads its own partitions. The shard of the connection keeps the waiting fetch and assembles the
//! response.

use std::sync::Arc;

use actor::authorizer::{Operation, Resource};
use actor::call::Call;
use actor::event::ShardId;
use actor::fetch_part::{FetchConditions, FetchPart, PartitionFetch, PartitionFetchResult, TopicKey};
use actor::message::{Message, Part, PartReply, WorkId};
use protocol::messages::fetch_request::FetchRequest;
use protocol::messages::fetch_response::{FetchResponse, FetchableTopicResponse, NodeEndpoint};
use protocol::{ErrorCode, Records, Response};
use types::TopicIdPartition;

use crate::fetch_session::{Answered, FetchKind, SessionRequest};
use crate::handlers::replica_fetch;
use crate::partition_read::{ReadBudget, ServedElsewhere};
use crate::purgatory::NEVER;
use crate::shard::{Answer, Origin, Shard, Turn};
use crate::watch::Watcher;

/// A partition and the shard that owns it, or the reason why this node cannot read it.
type Location = Result<(TopicIdPartition, ShardId), ErrorCode>;

/// A fetch that has no response yet.
pub(crate) struct FetchWait {
    call: Call,
    kind: FetchKind,
    conditions: FetchConditions,
    min_bytes: u64,
    items: Vec<PartitionFetch>,
    /// For each entry of `items`: the partition and the shard that owns it.
    locations: Vec<Location>,
    /// For each entry of `items`: the result of the most recent read.
    outcomes: Vec<PartitionFetchResult>,
    /// For each entry of `items` in an incremental fetch: what the session has last told the client.
    reported: Vec<Answered>,
    /// Other shards that own some of the requested partitions.
    elsewhere: Vec<ShardId>,
    /// The number of replies that this fetch still expects from other shards.
    missing: usize,
    /// True if the fetch must stop waiting and respond, even with fewer than `min_bytes`.
    expired: bool,
}

pub(crate) fn handle(shard: &mut Shard, turn: &mut Turn, call: Call, request: FetchRequest) -> Answer {
    let replica_id = replica_id(&call, &request);
    let max_bytes = request.max_bytes.min(shard.node.settings.fetch_max_bytes).max(0);
    let finds_nearest = shard.node.settings.replica_selector_rack_aware && replica_id < 0;
    let conditions = FetchConditions {
        api_version: call.api_version,
        replica_id,
        broker_epoch: if call.api_version >= 15 { request.replica_state.replica_epoch } else { -1 },
        is_first_read: true,
        max_bytes,
        read_committed: request.isolation_level == 1,
        needs_whole_batches: shard.has_fetch_quota(&call),
        client_rack: (finds_nearest && !request.rack_id.is_empty()).then(|| request.rack_id.detached()),
    };
    if let Some(answer) = replica_fetch::handle(shard, turn, call, &request, conditions.clone()) {
        return answer;
    }
    let (kind, items) = match begin_session(shard, turn, &call, &request) {
        Ok(begun) => begun,
        Err(error) => return refuse(error),
    };
    let locations: Vec<Location> = items.iter().map(|item| locate(shard, &call, &conditions, item)).collect();
    let wait = FetchWait {
        call,
        kind,
        min_bytes: request.min_bytes.min(max_bytes).max(0) as u64,
        outcomes: items
            .iter()
            .zip(&locations)
            .map(|(item, location)| first_outcome(shard, item, location))
            .collect(),
        reported: shard.requests.sessions.reported(kind),
        elsewhere: other_owners(shard.id, &locations),
        items,
        locations,
        conditions,
        missing: 0,
        expired: false,
    };
    start(shard, turn, wait, request.max_wait_ms)
}

/// The id of the broker that fetches. It is negative for a consumer.
pub(crate) fn replica_id(call: &Call, request: &FetchRequest) -> i32 {
    if call.api_version >= 15 { request.replica_state.replica_id } else { request.replica_id }
}

/// Applies the request to its session, and returns the partitions to read.
fn begin_session(
    shard: &mut Shard,
    turn: &Turn,
    call: &Call,
    request: &FetchRequest,
) -> Result<(FetchKind, Vec<PartitionFetch>), ErrorCode> {
    // A session names topics, so only the principal that has created it may use it. Sessions have no id 0.
    let is_foreign = principal(shard, call)
        .is_some_and(|own| shard.requests.sessions.is_of_other(request.session_id, own));
    let session = SessionRequest {
        session: if is_foreign { 0 } else { request.session_id },
        epoch: request.session_epoch,
        uses_topic_ids: call.api_version >= 13,
        privileged: replica_id(call, request) >= 0
            && shard.is_authorized(call, Operation::ClusterAction, Resource::Cluster),
    };
    shard.requests.sessions.begin(turn.now, session, items_of(request).collect(), &forgotten(request))
}

/// The client's principal, if the node has an authorizer.
fn principal<'a>(shard: &'a Shard, call: &Call) -> Option<&'a Arc<str>> {
    shard.has_authorizer().then(|| Some(&shard.requests.connections.get(&call.connection)?.principal))?
}

/// Returns a response with no partitions to a consumer that is over its quota. An existing fetch session stays valid.
pub(crate) fn answer_empty(shard: &mut Shard, turn: &Turn, call: &Call, request: &FetchRequest) -> Answer {
    let session_id = match begin_session(shard, turn, call, request) {
        Ok((FetchKind::Incremental { session }, _)) => session,
        Ok(_) => 0,
        Err(error) => return refuse(error),
    };
    Answer::Response(Response::Fetch(FetchResponse { session_id, ..Default::default() }))
}

fn refuse(error: ErrorCode) -> Answer {
    Answer::Response(Response::Fetch(FetchResponse { error_code: error.code(), ..Default::default() }))
}

pub(super) fn items_of(request: &FetchRequest) -> impl Iterator<Item = PartitionFetch> {
    request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| PartitionFetch {
            topic: TopicKey { id: topic.topic_id, name: topic.topic.clone() },
            partition: partition.partition,
            fetch_offset: partition.fetch_offset,
            max_bytes: partition.partition_max_bytes,
            current_leader_epoch: partition.current_leader_epoch,
            last_fetched_epoch: partition.last_fetched_epoch,
            log_start_offset: partition.log_start_offset,
        })
    })
}

fn forgotten(request: &FetchRequest) -> Vec<(TopicKey, i32)> {
    let mut forgotten = Vec::new();
    for topic in &request.forgotten_topics_data {
        let key = TopicKey { id: topic.topic_id, name: topic.topic.clone() };
        forgotten.extend(topic.partitions.iter().map(|&partition| (key.clone(), partition)));
    }
    forgotten
}

/// Finds the shard that owns the partition, if the client may read it.
fn locate(shard: &Shard, call: &Call, conditions: &FetchConditions, item: &PartitionFetch) -> Location {
    let id = TopicIdPartition { topic_id: item.topic.id, partition: item.partition };
    // This shard's own partitions are cheaper to find than those of the metadata image.
    let location = match shard.partitions.slot(&id) {
        Some(_) => Ok((id, shard.id)),
        None => shard.cluster.resolve(&item.topic, item.partition),
    };
    authorize(shard, call, conditions, item, &location).and(location)
}

fn authorize(
    shard: &Shard,
    call: &Call,
    conditions: &FetchConditions,
    item: &PartitionFetch,
    location: &Location,
) -> Result<(), ErrorCode> {
    match location {
        _ if conditions.is_from_replica() => shard
            .authorize(call, Operation::ClusterAction, Resource::Cluster)
            .map_err(|_| ErrorCode::TopicAuthorizationFailed),
        Ok((id, _)) => shard.authorize_topic_id(call, Operation::Read, id.topic_id),
        Err(_) => shard.authorize_topic(call, Operation::Read, item.topic.id, &item.topic.name),
    }
}

/// Authorizes the waiting fetches again after the ACLs have changed. A fetch that has lost a permission is answered at
/// once, and drops what it has read of those partitions.
pub(crate) fn authorize_waiting(shard: &mut Shard, turn: &mut Turn) {
    for id in shard.requests.fetches.find(|_| true) {
        let Some((deadline, mut wait)) = shard.requests.fetches.take_with_deadline(id) else { continue };
        for ((item, location), outcome) in wait.items.iter().zip(&mut wait.locations).zip(&mut wait.outcomes)
        {
            if location.is_ok()
                && let Err(error) = authorize(shard, &wait.call, &wait.conditions, item, location)
            {
                (*location, *outcome) = (Err(error), PartitionFetchResult::failed(error));
            }
        }
        shard.requests.fetches.insert(id, deadline, wait);
        complete_if_satisfied(shard, turn, id);
    }
}

/// Returns the initial result for a partition that has not been read yet.
fn first_outcome(shard: &Shard, item: &PartitionFetch, location: &Location) -> PartitionFetchResult {
    let error = location.as_ref().err().copied().unwrap_or_default();
    let mut outcome = PartitionFetchResult::failed(error);
    if error == ErrorCode::NotLeaderOrFollower {
        outcome.leader = shard.cluster.leader_by_key(&item.topic, item.partition);
    }
    outcome
}

fn other_owners(own: ShardId, locations: &[Location]) -> Vec<ShardId> {
    let mut owners = Vec::new();
    for &(_, owner) in locations.iter().flatten() {
        if owner != own && !owners.contains(&owner) {
            owners.push(owner);
        }
    }
    owners
}

fn start(shard: &mut Shard, turn: &mut Turn, mut wait: FetchWait, max_wait_ms: i32) -> Answer {
    wait.read_here(shard, turn);
    let part_conditions = wait.conditions.clone();
    wait.conditions.is_first_read = false;
    if wait.elsewhere.is_empty() && (max_wait_ms <= 0 || wait.is_satisfied()) {
        return Answer::Response(wait.finish(shard, turn, &mut ServedElsewhere::new()));
    }
    let id = shard.new_work();
    let waits = max_wait_ms > 0 && shard.requests.fetches.len() < shard.node.limits.purgatory_rows;
    wait.expired = !waits;
    wait.missing = wait.elsewhere.len();
    for &owner in &wait.elsewhere {
        let part = FetchPart { conditions: part_conditions.clone(), ..wait.part_for(owner, waits) };
        shard.send_part(turn, owner, id, Part::Fetch(part));
    }
    if waits {
        let is_replica = wait.conditions.is_from_replica();
        shard.watch(Watcher { shard: shard.id, id }, &wait.partitions_of(shard.id), is_replica);
    }
    let deadline = if waits { turn.after_ms(i64::from(max_wait_ms)) } else { NEVER };
    if let Some(connection) = shard.requests.connections.get_mut(&wait.call.connection) {
        connection.fetch = Some(id);
    }
    shard.requests.fetches.insert(id, deadline, wait);
    Answer::Later
}

/// Reads this shard's partitions for a fetch that another shard is handling.
pub(crate) fn run_part(shard: &mut Shard, turn: &mut Turn, origin: Origin, part: FetchPart) {
    let mut outcomes = Vec::with_capacity(part.items.len());
    let mut budget = ReadBudget::new(part.conditions.max_bytes);
    let mut partitions = Vec::new();
    for (index, id, item) in part.items {
        let outcome = shard.read_partition(turn, &id, &item, &part.conditions, &mut budget);
        outcomes.push((index, outcome));
        partitions.push(id);
    }
    if let (true, Origin::There(from, id)) = (part.watch, origin) {
        shard.watch(Watcher { shard: from, id }, &partitions, part.conditions.is_from_replica());
    }
    shard.reply_part(turn, origin, PartReply::Fetch(outcomes));
}

/// Stores another shard's read results in the waiting fetch.
pub(crate) fn on_reply(
    shard: &mut Shard,
    turn: &mut Turn,
    id: WorkId,
    outcomes: Vec<(u32, PartitionFetchResult)>,
) {
    let Some(wait) = shard.requests.fetches.get_mut(id) else { return };
    for (index, outcome) in outcomes {
        // The client may have lost its permission for the partition while the other shard was reading.
        if let Some(last) = wait.outcomes.get_mut(index as usize)
            && wait.locations.get(index as usize).is_some_and(Result::is_ok)
        {
            *last = outcome;
        }
    }
    wait.missing = wait.missing.saturating_sub(1);
    complete_if_satisfied(shard, turn, id);
}

/// Called when partitions on this shard have changed while a fetch is waiting for them. `changed` is sorted.
pub(crate) fn on_wake_here(shard: &mut Shard, turn: &mut Turn, id: WorkId, changed: &[TopicIdPartition]) {
    let Some((deadline, mut wait)) = shard.requests.fetches.take_with_deadline(id) else { return };
    // A follower is not woken for a new high watermark, so any of its results may be out of date.
    let is_replica = wait.conditions.is_from_replica();
    wait.read_here_if(shard, turn, |id, item, last| {
        is_replica || item.fetch_offset < last.high_watermark || changed.binary_search(id).is_ok()
    });
    shard.requests.fetches.insert(id, deadline, wait);
    complete_if_satisfied(shard, turn, id);
}

/// Called when a partition on another shard has changed while a fetch is waiting for it. Asks that shard to read its
/// partitions again.
pub(crate) fn on_wake_elsewhere(shard: &mut Shard, turn: &mut Turn, owner: ShardId, id: WorkId) {
    let Some(wait) = shard.requests.fetches.get_mut(id) else { return };
    wait.missing += 1;
    let part = wait.part_for(owner, true);
    shard.send_part(turn, owner, id, Part::Fetch(part));
}

pub(crate) fn on_expired(shard: &mut Shard, turn: &mut Turn, id: WorkId, mut wait: FetchWait) {
    wait.expired = true;
    if wait.conditions.is_from_replica() {
        // A follower's fetch is not woken when a high watermark advances, so read the partitions once more to report
        // the current high watermarks.
        wait.read_here(shard, turn);
        wait.missing += wait.elsewhere.len();
        for &owner in &wait.elsewhere {
            shard.send_part(turn, owner, id, Part::Fetch(wait.part_for(owner, false)));
        }
    }
    shard.requests.fetches.insert(id, NEVER, wait);
    complete_if_satisfied(shard, turn, id);
}

/// Drops a waiting fetch because its connection is closed. Otherwise the fetch would be kept until its deadline.
pub(crate) fn abandon(shard: &mut Shard, turn: &mut Turn, id: WorkId) {
    if let Some(wait) = shard.requests.fetches.take(id) {
        forget(shard, turn, id, &wait.elsewhere, ServedElsewhere::new());
    }
}

fn forget(shard: &mut Shard, turn: &mut Turn, id: WorkId, owners: &[ShardId], mut served: ServedElsewhere) {
    shard.unwatch(Watcher { shard: shard.id, id });
    for owner in owners {
        turn.send(*owner, Message::CancelFetchWatch { id, served: served.remove(owner).unwrap_or_default() });
    }
}

fn complete_if_satisfied(shard: &mut Shard, turn: &mut Turn, id: WorkId) {
    let Some(wait) = shard.requests.fetches.get(id) else { return };
    if wait.missing > 0 || !(wait.expired || wait.is_satisfied()) {
        return;
    }
    if let Some(wait) = shard.requests.fetches.take(id) {
        let call = wait.call;
        let owners = wait.elsewhere.clone();
        let mut served = ServedElsewhere::new();
        let response = wait.finish(shard, turn, &mut served);
        forget(shard, turn, id, &owners, served);
        shard.answer(turn, call, Answer::Response(response));
    }
}

impl FetchWait {
    fn read_here(&mut self, shard: &mut Shard, turn: &mut Turn) {
        self.read_here_if(shard, turn, |_, _, _| true);
    }

    /// `is_due` gets the last result of each partition. It must choose all that have records, so that they are counted
    /// against the limit of the response.
    fn read_here_if(
        &mut self,
        shard: &mut Shard,
        turn: &mut Turn,
        is_due: impl Fn(&TopicIdPartition, &PartitionFetch, &PartitionFetchResult) -> bool,
    ) {
        let mut budget = ReadBudget::new(self.conditions.max_bytes);
        for ((item, location), outcome) in self.items.iter().zip(&self.locations).zip(&mut self.outcomes) {
            if let Ok((id, owner)) = location
                && *owner == shard.id
                && is_due(id, item, outcome)
            {
                *outcome = shard.read_partition(turn, id, item, &self.conditions, &mut budget);
            }
        }
    }

    fn partitions_of(&self, owner: ShardId) -> Vec<TopicIdPartition> {
        self.locations.iter().flatten().filter(|(_, at)| *at == owner).map(|(id, _)| *id).collect()
    }

    fn part_for(&self, owner: ShardId, watch: bool) -> FetchPart {
        let mut items = Vec::new();
        for (index, (item, location)) in self.items.iter().zip(&self.locations).enumerate() {
            if let Ok((id, at)) = location
                && *at == owner
            {
                items.push((index as u32, *id, item.clone()));
            }
        }
        FetchPart { items, conditions: self.conditions.clone(), watch }
    }

    /// Whether the response can be sent, because it either has enough bytes or contains information that the client
    /// needs immediately.
    fn is_satisfied(&self) -> bool {
        let bytes: u64 = self.outcomes.iter().map(|outcome| outcome.size).sum();
        self.items.is_empty()
            || bytes >= self.min_bytes
            || self.outcomes.iter().any(PartitionFetchResult::is_urgent)
    }

    /// Trims the response to its size limit. This is necessary because each shard may have read up to the full limit.
    /// The client gets the dropped records with its next fetch. The first partition that has records always keeps them,
    /// even if they exceed the limit.
    fn keep_within_limit(&mut self) {
        let mut remaining = self.conditions.max_bytes.max(0) as u64;
        let mut is_first = true;
        for outcome in self.outcomes.iter_mut().filter(|outcome| outcome.size > 0) {
            if !is_first && outcome.size > remaining {
                outcome.records = Records::Empty;
                outcome.size = 0;
                continue;
            }
            is_first = false;
            remaining = remaining.saturating_sub(outcome.size);
        }
    }

    fn finish(mut self, shard: &mut Shard, turn: &mut Turn, served: &mut ServedElsewhere) -> Response {
        if !self.elsewhere.is_empty() {
            self.keep_within_limit();
        }
        let session_id = match self.kind {
            FetchKind::Sessionless => 0,
            FetchKind::Incremental { session } => session,
            FetchKind::Full { .. } => {
                let answered: Vec<_> =
                    self.items.iter().cloned().zip(self.outcomes.iter().map(answered)).collect();
                let owner = principal(shard, &self.call).cloned();
                let sessions = &mut shard.requests.sessions;
                let session = sessions.create(turn.now, &mut shard.random, self.kind, answered.into_iter());
                sessions.set_owner(session, owner);
                session
            }
        };
        let mut response = FetchResponse { session_id, ..Default::default() };
        // Report the current leader only from version 16 on. Older responses cannot carry the leader's address, and a
        // client may fail if it is told about a leader whose address it does not know.
        let names_leaders = self.call.api_version >= 16;
        let mut leaders = Vec::new();
        let locations = self.locations.into_iter();
        let mut reported = self.reported.into_iter();
        for ((item, mut outcome), location) in self.items.into_iter().zip(self.outcomes).zip(locations) {
            // Most partitions are idle, and this spares them a search in the session.
            if reported.next() == Some(answered(&outcome)) {
                continue;
            }
            if let FetchKind::Incremental { session } = self.kind
                && !shard.requests.sessions.must_answer(session, &item, answered(&outcome))
            {
                continue;
            }
            match self.conditions.is_from_replica() {
                true => shard.metrics.replication_bytes_out += outcome.size,
                false => shard.count_read(location.ok(), &outcome, served),
            }
            if !names_leaders {
                outcome.leader = None;
            }
            leaders.extend(outcome.leader.map(|(node, _)| node));
            let data = outcome.into_data(item.partition, self.conditions.read_committed);
            match response.responses.last_mut() {
                Some(last) if last.topic == item.topic.name && last.topic_id == item.topic.id => {
                    last.partitions.push(data);
                }
                _ => response.responses.push(FetchableTopicResponse {
                    topic: item.topic.name,
                    topic_id: item.topic.id,
                    partitions: vec![data],
                }),
            }
        }
        if !leaders.is_empty() {
            response.node_endpoints = endpoints(shard, &self.call, &leaders);
        }
        Response::Fetch(response)
    }
}

fn answered(outcome: &PartitionFetchResult) -> Answered {
    Answered {
        error: outcome.error,
        high_watermark: outcome.high_watermark,
        log_start_offset: outcome.log_start_offset,
        has_records: outcome.size > 0,
        redirects_fetcher: outcome.redirects_fetcher(),
    }
}

fn endpoints(shard: &Shard, call: &Call, leaders: &[types::NodeId]) -> Vec<NodeEndpoint> {
    let endpoints = shard.cluster.endpoints(leaders, shard.listener_name(call));
    let endpoint = |endpoint: crate::cluster::Endpoint| NodeEndpoint {
        node_id: endpoint.node.0,
        host: endpoint.host,
        port: i32::from(endpoint.port),
        rack: endpoint.rack,
    };
    endpoints.into_iter().map(endpoint).collect()
}
