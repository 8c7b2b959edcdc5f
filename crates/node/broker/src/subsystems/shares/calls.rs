//! A ShareFetch or ShareAcknowledge on the shard of its connection. It is answered when its acknowledgements are
//! stored and its fetch has ended.
//!
//! An acquisition cannot be taken back, so shards do not acquire for one fetch at the same time. If one shard has all
//! partitions, the fetch waits there. Otherwise the shards are asked in a round, one after another, each for what is
//! still wanted. After a round without records all of them get a probe, and the first reply starts the next round.

use std::collections::BTreeMap;

use actor::call::Call;
use actor::event::ShardId;
use actor::message::{Part, WorkId};
use actor::share_part::{ShareAcknowledgePart, ShareFetchPart, ShareFetchReply, ShareSessionKey};
use protocol::messages::share_fetch_response::PartitionData;
use protocol::{ErrorCode, Str};
use share_partition::{Acknowledgement, Demand, Refusal};
use types::TopicIdPartition;

use super::{Completed, Shares};
use crate::runtime::{Origin, Turn};
use crate::subsystems::logs::OpenLogs;
use crate::subsystems::remote::Remote;

pub(super) type Calls = BTreeMap<WorkId, ShareCall>;

pub(crate) struct ShareCall {
    pub call: Call,
    pub session: ShareSessionKey,
    /// The partitions of the response.
    pub results: BTreeMap<TopicIdPartition, PartitionData>,
    unsent: BTreeMap<ShardId, Vec<(TopicIdPartition, Vec<Acknowledgement>)>>,
    /// The number of shards that have not answered their acknowledgements, plus one until all parts are sent.
    missing: usize,
    /// `None` when the fetch has ended.
    fetch: Option<Fetch>,
}

/// What a ShareFetch asks for.
pub(crate) struct Fetch {
    demand: Demand,
    min_bytes: u64,
    /// In monotonic microseconds.
    deadline_us: u64,
    owners: Vec<(ShardId, Vec<TopicIdPartition>)>,
    /// How many of `owners` this round has asked. `None` while the probes wait.
    asked: Option<usize>,
    is_last_round: bool,
    step: u32,
}

impl Fetch {
    pub fn new(demand: Demand, min_bytes: u64, deadline_us: u64) -> Fetch {
        Fetch {
            demand,
            min_bytes,
            deadline_us,
            owners: Vec::new(),
            asked: Some(0),
            is_last_round: false,
            step: 0,
        }
    }

    pub fn add(&mut self, owner: ShardId, id: TopicIdPartition) {
        match self.owners.iter_mut().find(|(shard, _)| *shard == owner) {
            Some((_, partitions)) => partitions.push(id),
            None => self.owners.push((owner, vec![id])),
        }
    }

    /// A part without partitions, which takes the place of the one that waits and is answered at once. It has the same
    /// step, so records that are already on their way still count. `None` if no part waits.
    fn interruption(&self, session: &ShareSessionKey) -> Option<(ShardId, ShareFetchPart)> {
        if self.asked.is_some() && self.owners.len() > 1 {
            return None;
        }
        let (owner, _) = self.owners.first()?;
        let part = ShareFetchPart {
            session: session.clone(),
            partitions: Vec::new(),
            demand: self.demand,
            min_bytes: 0,
            deadline_us: 0,
            is_probe: false,
            step: self.step,
        };
        Some((*owner, part))
    }

    /// The parts to send next. None are left when the fetch has ended.
    fn next_parts(
        &mut self,
        session: &ShareSessionKey,
        has_errors: bool,
        now_us: u64,
    ) -> Vec<(ShardId, ShareFetchPart)> {
        let (asked, count) = (self.asked.unwrap_or(0), self.owners.len());
        if asked == 0 {
            self.is_last_round = count == 1 || has_errors || now_us >= self.deadline_us;
        }
        let is_probe = asked == count;
        if self.demand.is_met() || (is_probe && (self.is_last_round || self.demand.has_records || has_errors))
        {
            return Vec::new();
        }
        (self.asked, self.step) = ((!is_probe).then_some(asked + 1), self.step.wrapping_add(1));
        let waits = is_probe || (count == 1 && !has_errors);
        let takes_all = !waits && (self.is_last_round || self.demand.has_records);
        let part = |(owner, partitions): &(ShardId, Vec<TopicIdPartition>)| {
            let part = ShareFetchPart {
                session: session.clone(),
                partitions: partitions.clone(),
                demand: self.demand,
                min_bytes: if takes_all { 0 } else { self.min_bytes.div_ceil(count as u64) },
                deadline_us: if waits { self.deadline_us } else { 0 },
                is_probe,
                step: self.step,
            };
            (*owner, part)
        };
        self.owners[if is_probe { 0..count } else { asked..asked + 1 }].iter().map(part).collect()
    }
}

impl ShareCall {
    pub fn new(call: Call, session: ShareSessionKey) -> ShareCall {
        ShareCall {
            call,
            session,
            results: BTreeMap::new(),
            unsent: BTreeMap::new(),
            missing: 1,
            fetch: None,
        }
    }

    /// The entry of a partition in the response. It is created if it is missing.
    pub fn result(&mut self, id: TopicIdPartition) -> &mut PartitionData {
        self.results
            .entry(id)
            .or_insert_with(|| PartitionData { partition_index: id.partition, ..Default::default() })
    }

    pub fn acknowledge(&mut self, owner: ShardId, id: TopicIdPartition, all: Vec<Acknowledgement>) {
        self.unsent.entry(owner).or_default().push((id, all));
    }

    pub fn refuse_acknowledgements(&mut self, id: TopicIdPartition, (error, message): Refusal) {
        let result = self.result(id);
        (result.acknowledge_error_code, result.acknowledge_error_message) =
            (error.code(), Some(Str::from_static(message)));
    }

    pub fn refuse_fetch(&mut self, id: TopicIdPartition, error: ErrorCode) {
        self.result(id).error_code = error.code();
    }

    /// `None` if the call does not fetch, or has finished fetching.
    pub fn fetched_partitions(&self) -> Option<impl Iterator<Item = &TopicIdPartition>> {
        Some(self.fetch.as_ref()?.owners.iter().flat_map(|(_, partitions)| partitions))
    }
}

impl Shares {
    /// Sends the acknowledgements of a call. Then it starts the fetch, or ends the session if `closes` is set.
    pub fn start_call(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        mut call: ShareCall,
        fetch: Option<Fetch>,
        closes: bool,
    ) {
        let id = turn.new_work();
        let session = call.session.clone();
        let parts = std::mem::take(&mut call.unsent);
        call.missing += parts.len();
        call.fetch = fetch;
        self.calls.insert(id, call);
        for (owner, partitions) in parts {
            let part = ShareAcknowledgePart { session: session.clone(), partitions };
            if owner == logs.cluster.shard {
                self.run_acknowledge_part(turn, logs.cluster, logs.partitions, Origin::Gather(id), part);
            } else {
                turn.send_part(logs.cluster, owner, id, Part::ShareAcknowledge(Box::new(part)));
            }
        }
        if closes {
            self.end_session(turn, logs.cluster, &session);
        }
        self.continue_fetch(turn, logs, remote, id);
        self.on_acknowledge_reply(id, Vec::new());
    }

    pub fn on_acknowledge_reply(
        &mut self,
        id: WorkId,
        results: Vec<(TopicIdPartition, Result<(), Refusal>)>,
    ) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        for (partition, result) in results {
            result.unwrap_or_else(|refusal| call.refuse_acknowledgements(partition, refusal));
        }
        call.missing -= 1;
        self.finish_call_if_complete(id);
    }

    pub fn on_fetch_reply(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        id: WorkId,
        reply: ShareFetchReply,
    ) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        let Some(fetch) = call.fetch.as_mut().filter(|fetch| fetch.step == reply.step) else { return };
        fetch.demand = reply.demand;
        for (partition, result) in reply.results {
            match result {
                Ok(acquired) => {
                    let result = call.result(partition);
                    (result.records, result.acquired_records) = (acquired.records, acquired.ranges);
                }
                Err(error) => call.refuse_fetch(partition, error),
            }
        }
        self.continue_fetch(turn, logs, remote, id);
    }

    fn continue_fetch(&mut self, turn: &mut Turn, logs: &mut OpenLogs, remote: &mut Remote, id: WorkId) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        let Some(fetch) = &mut call.fetch else { return };
        let has_errors = call.results.values().any(|result| result.error_code != 0);
        let parts = fetch.next_parts(&call.session, has_errors, turn.now.monotonic_us);
        if parts.is_empty() {
            call.fetch = None;
            return self.finish_call_if_complete(id);
        }
        for (owner, part) in parts {
            self.send_fetch_part(turn, logs, remote, owner, id, Box::new(part));
        }
    }

    fn finish_call_if_complete(&mut self, id: WorkId) {
        if self.calls.get(&id).is_some_and(|call| call.missing == 0 && call.fetch.is_none())
            && let Some(complete) = self.calls.remove(&id)
        {
            self.completed.push_back(Completed::Call(complete));
        }
    }

    fn send_fetch_part(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        owner: ShardId,
        id: WorkId,
        part: Box<ShareFetchPart>,
    ) {
        if owner == logs.cluster.shard {
            self.run_fetch_part(turn, logs, remote, Origin::Gather(id), part);
        } else {
            turn.send_part(logs.cluster, owner, id, Part::ShareFetch(part));
        }
    }

    pub fn waiting_calls(&self) -> Vec<WorkId> {
        self.calls.keys().copied().collect()
    }

    pub fn waiting_call(&self, id: WorkId) -> Option<&ShareCall> {
        self.calls.get(&id)
    }

    /// Takes partitions out of a waiting fetch, and ends its wait.
    pub fn refuse_partitions_of(
        &mut self,
        turn: &mut Turn,
        logs: &mut OpenLogs,
        remote: &mut Remote,
        id: WorkId,
        refused: &BTreeMap<TopicIdPartition, ErrorCode>,
    ) {
        let Some(call) = self.calls.get_mut(&id) else { return };
        for (partition, error) in refused {
            call.refuse_fetch(*partition, *error);
        }
        let Some(fetch) = &mut call.fetch else { return };
        // A last round must not lock records that the client cannot get.
        for (_, partitions) in &mut fetch.owners {
            partitions.retain(|partition| !refused.contains_key(partition));
        }
        if let Some((owner, part)) = fetch.interruption(&call.session) {
            self.send_fetch_part(turn, logs, remote, owner, id, Box::new(part));
        }
    }
}
