//! A share consumer. It stays with the leader of one partition, and its session has all partitions. What it does with a
//! job follows from the job's offset, so that some jobs fail at every delivery.

use std::collections::BTreeMap;

use protocol::messages::*;
use protocol::{ApiKey, Response};
use records::Batches;

use super::{REQUEST_TIMEOUT, jobs_partition, leader_of, report};
use crate::clients::{Program, fetch_checks};
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::invariants::queues::{
    ACCEPT, Delivery, GAP, GROUP, JobId, LOCK_MS, PARTITIONS, REJECT, RELEASE, RENEW,
};
use crate::model::Model;

/// A slow job is renewed after this time, and accepted after as much again. Together that is longer than one lock.
const SLOW_US: u64 = LOCK_MS * 650;

type Leaderships = [Option<(i32, u64)>; PARTITIONS as usize];

#[derive(Default)]
pub struct Worker {
    partition: i32,
    connected: Option<usize>,
    session: u64,
    epoch: i32,
    /// The acknowledgements of the next request or of the one in flight, each with its delivery count.
    acknowledgements: BTreeMap<JobId, (i8, i16)>,
    /// The acknowledgements of slow jobs, each with the time at which it is due.
    later: BTreeMap<JobId, (u64, (i8, i16))>,
    /// The leaderships when the request in flight was sent.
    asked: Option<Leaderships>,
}

/// The leader epoch of each partition whose newest leader is the connected node, with `Model::restarts`.
fn leaderships(api: &ClientContext<'_>) -> Leaderships {
    std::array::from_fn(|index| {
        let id = jobs_partition(api, index as i32)?;
        Some((if api.model.is_cluster { fetch_checks::epoch_of(api, id)? } else { 0 }, api.model.restarts))
    })
}

/// The acknowledge type for a job, or `None` to let its lock expire.
fn decide(api: &mut ClientContext<'_>, offset: i64, count: i16) -> Option<i8> {
    match offset % 13 {
        _ if !api.model.faults_ended && api.random.one_in(25) => None,
        3 => Some(REJECT),
        5 => Some(RELEASE),
        7 | 8 if count == 1 => Some(RELEASE),
        9 if count == 1 && !api.model.faults_ended => Some(RENEW),
        _ => Some(ACCEPT),
    }
}

/// The partitions of a ShareFetch or a ShareAcknowledge with their acknowledgements.
macro_rules! partitions {
    ($worker:expr, $module:ident::$partition:ident, $wanted:expr) => {
        Vec::from_iter((0..PARTITIONS).filter($wanted).map(|partition_index| {
            let own = $worker.acknowledgements.iter().filter(|(id, _)| id.0 == partition_index);
            let batches = own.map(|(&(_, offset), &(kind, _))| $module::AcknowledgementBatch {
                first_offset: offset,
                last_offset: offset,
                acknowledge_types: vec![kind],
            });
            $module::$partition { partition_index, acknowledgement_batches: batches.collect() }
        }))
    };
}

impl Worker {
    pub fn new(partition: i32) -> Worker {
        Worker { partition, ..Worker::default() }
    }

    fn end_session(&mut self, api: &mut ClientContext<'_>) {
        if self.connected.is_some() {
            api.close();
        }
        *self = Worker { session: self.session + 1, ..Worker::new(self.partition) };
    }

    fn send(&mut self, api: &mut ClientContext<'_>, topic_id: types::Uuid) {
        let (group_id, member_id) =
            (Some(GROUP.into()), Some(format!("{}-{}", api.client, self.session).into()));
        let due = self.later.extract_if(.., |_, (at, _)| *at <= api.now);
        self.acknowledgements.extend(due.map(|(id, (_, acknowledgement))| (id, acknowledgement)));
        let is_renew_ack = self.acknowledgements.values().any(|(kind, _)| *kind == RENEW);
        let (version, share_session_epoch) =
            (if is_renew_ack { 2 } else { 1 + api.random.below(2) as i16 }, self.epoch);
        self.epoch += 1;
        self.acknowledgements
            .iter()
            .filter(|(_, (kind, _))| ![GAP, RENEW].contains(kind))
            .for_each(|(id, (kind, _))| api.model.queues.on_acknowledging(*id, *kind));
        if is_renew_ack || !self.acknowledgements.is_empty() && api.random.one_in(3) {
            let has_some = |index: &i32| self.acknowledgements.keys().any(|id| id.0 == *index);
            let partitions = partitions!(self, share_acknowledge_request::AcknowledgePartition, has_some);
            let topics = vec![share_acknowledge_request::AcknowledgeTopic { topic_id, partitions }];
            let request =
                ShareAcknowledgeRequest { group_id, member_id, share_session_epoch, is_renew_ack, topics };
            api.send(version, request);
            return;
        }
        let partitions = partitions!(self, share_fetch_request::FetchPartition, |_| true);
        let request = ShareFetchRequest {
            group_id,
            member_id,
            share_session_epoch,
            max_wait_ms: 100,
            max_records: 1 + api.random.below(20) as i32,
            batch_size: 10,
            share_acquire_mode: i8::from(version == 2 && api.random.one_in(2)),
            topics: vec![share_fetch_request::FetchTopic { topic_id, partitions }],
            ..Default::default()
        };
        api.send(version, request);
    }

    /// Notes the acknowledgements that `confirmed` partitions have stored. Sometimes their leader then crashes.
    fn on_acknowledged(&mut self, api: &mut ClientContext<'_>, reply: &Reply, confirmed: &[i32]) {
        let all = std::mem::take(&mut self.acknowledgements);
        for (id, (kind, count)) in all.into_iter().filter(|(id, _)| confirmed.contains(&id.0)) {
            api.log_line(|| format!("job {id:?}: type {kind} of delivery {count} is confirmed"));
            match kind {
                GAP => api.coverage.count("transition", "abort marker is acknowledged"),
                RENEW => {
                    api.model.queues.on_renewed(id, (api.client, self.session), reply.sent_at);
                    api.coverage.count("transition", "job is renewed");
                    self.later.insert(id, (api.now + SLOW_US, (ACCEPT, count)));
                }
                _ => {
                    api.model.queues.on_acknowledged((reply.sent_at, api.now), id, kind, count);
                    api.coverage.count("transition", "job is acknowledged");
                }
            }
            if !api.model.faults_ended && api.random.one_in(600) {
                api.crash_soon(api.machine);
            }
        }
    }

    fn on_records(
        &mut self,
        api: &mut ClientContext<'_>,
        data: &share_fetch_response::PartitionData,
        like: Delivery,
    ) {
        let (bytes, mut times) = (data.records.bytes().unwrap_or_default(), BTreeMap::new());
        for batch in Batches::new(&bytes).map_while(Result::ok).take_while(|batch| batch.verify_crc().is_ok())
        {
            for record in batch.records(batch.payload()).flatten() {
                let value = || record.value.and_then(|value| value.try_into().ok()).expect("a job");
                let key = record.key.and_then(|key| key.try_into().ok()).map(u64::from_be_bytes);
                times.insert(
                    record.offset.0,
                    (!batch.is_control()).then(|| (i64::from_be_bytes(value()), key)),
                );
            }
        }
        for range in &data.acquired_records {
            for offset in range.first_offset..=range.last_offset {
                let (id, count) = ((data.partition_index, offset), range.delivery_count);
                let result = match times.get(&offset) {
                    Some(None) => {
                        self.acknowledgements.insert(id, (GAP, count));
                        continue;
                    }
                    Some(&Some((due_ms, key))) => {
                        let queues = &mut api.model.queues;
                        let delivery = Delivery { count, ..like };
                        let result = queues.on_delivered(api.now, id, due_ms, delivery);
                        result
                            .and(key.map_or(Ok(()), |key| queues.check_key_order(api.now, id, key, delivery)))
                    }
                    None => Err(format!("job {id:?} is acquired, but the response does not have it")),
                };
                api.log_line(|| format!("job {id:?}: delivery {count}"));
                report(api, result);
                self.later.remove(&id);
                match decide(api, offset, count) {
                    Some(RENEW) => _ = self.later.insert(id, (api.now + SLOW_US, (RENEW, count))),
                    kind => self.acknowledgements.extend(kind.map(|kind| (id, (kind, count)))),
                }
            }
        }
    }

    /// Returns false if the session should end.
    fn on_fetched(
        &mut self,
        api: &mut ClientContext<'_>,
        reply: &Reply,
        response: &ShareFetchResponse,
    ) -> bool {
        let all = Vec::from_iter(response.responses.iter().flat_map(|topic| &topic.partitions));
        let confirmed =
            all.iter().filter(|one| one.acknowledge_error_code == 0).map(|one| one.partition_index);
        self.on_acknowledged(api, reply, &Vec::from_iter(confirmed));
        let (before, after) = (self.asked.unwrap_or_default(), leaderships(api));
        for data in &all {
            api.count_error(ApiKey::ShareFetch, data.error_code);
            api.count_error(ApiKey::ShareAcknowledge, data.acknowledge_error_code);
            let index = data.partition_index as usize;
            let leadership = after[index].filter(|_| after[index] == before[index]);
            let session = (api.client, self.session);
            self.on_records(api, data, Delivery { session, count: 0, asked_at: reply.sent_at, leadership });
        }
        all.iter().all(|one| one.partition_index != self.partition || one.error_code == 0)
    }
}

impl Program for Worker {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.asked.is_some() || !api.model.faults_ended && api.random.one_in(100) {
            self.end_session(api);
        }
        let Some(id) = jobs_partition(api, self.partition) else { return api.wake_in_about(50_000) };
        if self.connected.is_none() {
            self.connected = Some(leader_of(api, Some(id)));
            api.connect_to(self.connected);
        }
        api.machine = self.connected;
        self.asked = Some(leaderships(api));
        self.send(api, id.topic_id);
        api.wake_in(REQUEST_TIMEOUT);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let goes_on = match &reply.response {
            Response::ShareFetch(response) if response.error_code == 0 => {
                self.on_fetched(api, &reply, response)
            }
            Response::ShareAcknowledge(response) if response.error_code == 0 => {
                let all = response.responses.iter().flat_map(|topic| &topic.partitions);
                let confirmed = all.filter(|one| one.error_code == 0).map(|one| one.partition_index);
                self.on_acknowledged(api, &reply, &Vec::from_iter(confirmed));
                true
            }
            _ => false,
        };
        self.asked = None;
        if goes_on {
            let result = api.model.queues.on_session_alive((api.client, self.session), reply.sent_at);
            report(api, result);
        } else {
            self.end_session(api);
        }
        api.wake_in_about(if goes_on { 8_000 } else { 40_000 });
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.connected = None;
        self.end_session(api);
        api.wake_in_about(20_000);
    }

    /// The owner checks that the workers have finished every job.
    fn progress(&self, _model: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "worker"
    }
}
