//! A member of a streams group (KIP-1071). The broker assigns the tasks; the member sends heartbeats:
//!
//! epoch 0 (join) -> epoch n -> epoch -1 (leave). A fenced member returns to epoch 0 once its thread has dropped its tasks.
//!
//! Every heartbeat lists all tasks that the thread runs or may start, so the broker gives none of them to another member.
//!
//! Kafka sends an assignment only once. So after a heartbeat whose response may have been lost, the member reads its tasks
//! from the group's description. Joining again would work too, but the thread would have to close all its tasks first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::messages::streams_group_heartbeat_request::{Endpoint, KeyValue, TaskIds};
use protocol::messages::streams_group_heartbeat_response as response;
use protocol::messages::{
    StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse, streams_group_describe_response as described,
};
use protocol::{ErrorCode, Str};
use types::TopicPartition;

use super::handover::{Assignment, Ending, Handover, Host, Hosts, Identity, Profile, Step};
use super::layout::{Counts, Topics};
use super::streams_topology;
use crate::{Error, TaskId};

const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
/// After a change the member sends heartbeats sooner than it must, because one change often follows another. The delay
/// begins with this value and doubles up to the group's interval.
const HEARTBEAT_DELAY_FIRST_MS: i64 = 5;
/// The longest delay while the broker says that the assignment is not ready.
const NOT_READY_DELAY_MAX_MS: i64 = 200;
/// For this long, the broker may still execute a heartbeat that the member has given up.
const LATE_HEARTBEAT_MS: i64 = 60_000;

mod status {
    pub const STALE_TOPOLOGY: i8 = 0;
    pub const MISSING_SOURCE_TOPICS: i8 = 1;
    pub const INCORRECTLY_PARTITIONED_TOPICS: i8 = 2;
    pub const MISSING_INTERNAL_TOPICS: i8 = 3;
    pub const SHUTDOWN_APPLICATION: i8 = 4;
}

/// What the member needs from the cluster.
#[derive(Debug, PartialEq)]
pub enum Request {
    /// Send this to the group's coordinator, and call `on_heartbeat`.
    Heartbeat(Box<StreamsGroupHeartbeatRequest>),
    /// Send this to the group's coordinator, and call `on_described`.
    Describe(StreamsGroupDescribeRequest),
    /// Look up the partition counts of the topics, and call `on_counts`.
    CountPartitions,
}

/// The tasks of the broker's latest assignment.
#[derive(Debug, Default, PartialEq)]
struct Granted {
    active: BTreeSet<TaskId>,
    standby: BTreeSet<TaskId>,
    warmup: BTreeSet<TaskId>,
}

/// The state of one member.
#[derive(Debug)]
pub struct StreamsMember {
    profile: Profile,
    topics: Arc<Topics>,
    member_id: String,
    epoch: i32,
    /// Whether the broker may count this member as present.
    may_be_known: bool,
    has_ended: bool,
    granted: Granted,
    /// A failed heartbeat may change the assignment until this time. Only tasks that are learned later end the doubt.
    doubt_until_ms: Option<i64>,
    /// Set by each heartbeat that is accepted without tasks during such a doubt.
    must_describe: bool,
    /// Older Kafka refuses to let a member join again while it still knows it.
    must_leave: bool,
    /// When to look up the input partitions of the granted tasks. Until then the thread does not have them.
    count_at_ms: Option<i64>,
    /// The tasks that the broker has ever called warm-up tasks and that the thread may still run.
    warmups: BTreeSet<TaskId>,
    reported: [BTreeSet<TaskId>; 3],
    endpoints_epoch: i32,
    heartbeat_at_ms: i64,
    heartbeat_delay_ms: i64,
    interval_ms: i64,
    sources_missing_since_ms: Option<i64>,
    /// Why the broker cannot assign tasks, if it has said so in the last response.
    pub obstacle: Option<String>,
}

impl StreamsMember {
    /// `member_id` must be random: no other member may ever have it.
    pub fn new(profile: Profile, topics: Arc<Topics>, member_id: String) -> StreamsMember {
        StreamsMember {
            profile,
            topics,
            member_id,
            epoch: JOIN_EPOCH,
            may_be_known: false,
            has_ended: false,
            granted: Granted::default(),
            doubt_until_ms: None,
            must_describe: false,
            must_leave: false,
            count_at_ms: None,
            warmups: BTreeSet::new(),
            reported: Default::default(),
            endpoints_epoch: -1,
            heartbeat_at_ms: i64::MIN,
            heartbeat_delay_ms: HEARTBEAT_DELAY_FIRST_MS,
            interval_ms: 5000,
            sources_missing_since_ms: None,
            obstacle: None,
        }
    }

    /// What to do now.
    pub fn step(&mut self, now_ms: i64, handover: &mut Handover) -> Step<Request> {
        let is_stuck = self.profile.is_stuck(now_ms, handover);
        if handover.ending.is_some() || is_stuck {
            if std::mem::take(&mut self.may_be_known) {
                let shutdown_application = handover.ending == Some(Ending::ShutDownApplication);
                self.lose(handover);
                let request =
                    StreamsGroupHeartbeatRequest { shutdown_application, ..self.request(LEAVE_EPOCH) };
                return Step::Do(Request::Heartbeat(Box::new(request)));
            }
            return if handover.ending.is_some() {
                Step::End
            } else {
                Step::WaitUntil(now_ms + self.interval_ms)
            };
        }
        if self.has_ended || (self.epoch == JOIN_EPOCH && !handover.is_settled()) {
            return Step::WaitUntil(now_ms + self.interval_ms);
        }
        if std::mem::take(&mut self.must_leave) {
            self.may_be_known = false;
            return Step::Do(Request::Heartbeat(Box::new(self.request(LEAVE_EPOCH))));
        }
        if std::mem::take(&mut self.must_describe) {
            let group_ids = vec![Str::from(&self.profile.group_id)];
            return Step::Do(Request::Describe(StreamsGroupDescribeRequest {
                group_ids,
                ..Default::default()
            }));
        }
        if self.count_at_ms.is_some_and(|time| time <= now_ms) {
            return Step::Do(Request::CountPartitions);
        }
        let held = self.held(handover);
        let has_news = std::mem::take(&mut handover.wants_heartbeat) || held != self.reported;
        if now_ms < self.heartbeat_at_ms && !has_news {
            return Step::WaitUntil(self.heartbeat_at_ms.min(self.count_at_ms.unwrap_or(i64::MAX)));
        }
        if has_news {
            self.heartbeat_delay_ms = HEARTBEAT_DELAY_FIRST_MS;
        }
        (self.reported, self.may_be_known) = (held, true);
        Step::Do(Request::Heartbeat(Box::new(self.heartbeat())))
    }

    /// The active, standby and warm-up tasks that no other member may get.
    fn held(&mut self, handover: &Handover) -> [BTreeSet<TaskId>; 3] {
        let active = handover.held().flat_map(|one| one.active.keys()).chain(&self.granted.active);
        let copies = handover
            .held()
            .flat_map(|one| &one.standby)
            .chain(&self.granted.standby)
            .chain(&self.granted.warmup);
        let (warmup, standby): (BTreeSet<TaskId>, _) = copies.partition(|task| self.warmups.contains(task));
        self.warmups.clone_from(&warmup);
        [active.copied().collect(), standby, warmup]
    }

    fn request(&self, member_epoch: i32) -> StreamsGroupHeartbeatRequest {
        StreamsGroupHeartbeatRequest {
            group_id: Str::from(&self.profile.group_id),
            member_id: Str::from(&self.member_id),
            member_epoch,
            endpoint_information_epoch: self.endpoints_epoch,
            ..Default::default()
        }
    }

    fn heartbeat(&self) -> StreamsGroupHeartbeatRequest {
        let mut request = self.request(self.epoch);
        [request.active_tasks, request.standby_tasks, request.warmup_tasks] =
            self.reported.each_ref().map(|tasks| Some(task_lists(tasks)));
        if self.epoch == JOIN_EPOCH {
            let Profile { host, rack, tags, .. } = &self.profile;
            request.topology = Some(streams_topology::describe(&self.topics));
            request.rebalance_timeout_ms = self.profile.rebalance_timeout_ms;
            request.process_id = Some(self.profile.process_name().into());
            request.user_endpoint =
                host.as_ref().map(|own| Endpoint { host: Str::from(&own.host), port: own.port });
            request.rack_id = rack.as_ref().map(Str::from);
            request.client_tags = Some(
                tags.iter().map(|(key, value)| KeyValue { key: key.into(), value: value.into() }).collect(),
            );
        }
        request
    }

    fn lose(&mut self, handover: &mut Handover) {
        (self.epoch, self.endpoints_epoch, self.count_at_ms) = (JOIN_EPOCH, -1, None);
        (self.granted, self.reported) = Default::default();
        self.heartbeat_at_ms = i64::MIN;
        self.must_describe = false;
        handover.lose();
    }

    fn fail(&mut self, error: Error, handover: &mut Handover) {
        self.has_ended = true;
        handover.fail(error);
    }

    /// Takes the outcome of a heartbeat.
    pub fn on_heartbeat(
        &mut self,
        now_ms: i64,
        outcome: Result<StreamsGroupHeartbeatResponse, Error>,
        handover: &mut Handover,
    ) {
        if !self.may_be_known {
            return;
        }
        self.heartbeat_at_ms = now_ms + self.profile.retry_backoff_ms;
        let checked = outcome.and_then(|response| {
            Error::check(response.error_code, response.error_message.as_ref()).map(|()| response)
        });
        match checked {
            Ok(response) => self.on_accepted(now_ms, &response, handover),
            Err(error) => match error.code() {
                Some(ErrorCode::FencedMemberEpoch) if self.epoch == JOIN_EPOCH => self.must_leave = true,
                Some(ErrorCode::FencedMemberEpoch | ErrorCode::UnknownMemberId) => self.lose(handover),
                Some(ErrorCode::GroupIdNotFound) if self.epoch != JOIN_EPOCH => self.lose(handover),
                _ if error.is_retriable() => {
                    let late_ms = if matches!(error, Error::Unanswered(_)) { LATE_HEARTBEAT_MS } else { 0 };
                    self.doubt_until_ms = self.doubt_until_ms.max(Some(now_ms + late_ms));
                }
                _ => self.fail(refusal(error), handover),
            },
        }
    }

    fn on_accepted(
        &mut self,
        now_ms: i64,
        response: &StreamsGroupHeartbeatResponse,
        handover: &mut Handover,
    ) {
        let has_new_epoch = std::mem::replace(&mut self.epoch, response.member_epoch) != self.epoch;
        handover.identity = Some(Identity { member_id: self.member_id.clone(), generation: self.epoch });
        if response.active_tasks.is_some() {
            let [active, standby, warmup] =
                [&response.active_tasks, &response.standby_tasks, &response.warmup_tasks].map(task_ids);
            self.grant(now_ms, Granted { active, standby, warmup });
        }
        self.must_describe = self.doubt_until_ms.is_some() && response.active_tasks.is_none();
        // A new epoch without new tasks may mean that an input has got more partitions.
        if has_new_epoch || response.active_tasks.is_some() {
            (self.count_at_ms, self.heartbeat_delay_ms) = (Some(now_ms), HEARTBEAT_DELAY_FIRST_MS);
        }
        if let Some(endpoints) = &response.partitions_by_user_endpoint {
            handover.hosts = Some(hosts(endpoints));
        }
        self.endpoints_epoch = response.endpoint_information_epoch;
        self.interval_ms = i64::from(response.heartbeat_interval_ms).max(1);
        let statuses = response.status.as_deref().unwrap_or_default();
        let is_delayed = statuses.iter().any(|one| one.status_code != status::STALE_TOPOLOGY);
        let delay_max_ms =
            if is_delayed { self.interval_ms.min(NOT_READY_DELAY_MAX_MS) } else { self.interval_ms };
        self.heartbeat_delay_ms = self.heartbeat_delay_ms.min(delay_max_ms);
        self.heartbeat_at_ms = now_ms + self.heartbeat_delay_ms;
        self.heartbeat_delay_ms *= 2;
        handover.is_stable = !is_delayed && self.count_at_ms.is_none();
        self.on_statuses(now_ms, statuses, handover);
    }

    fn grant(&mut self, now_ms: i64, granted: Granted) {
        self.warmups.extend(&granted.warmup);
        self.granted = granted;
        self.doubt_until_ms.take_if(|until_ms| *until_ms <= now_ms);
    }

    /// Takes the group's description. Unless it has this member at its epoch, the next heartbeat leads to another attempt.
    pub fn on_described(&mut self, now_ms: i64, response: &StreamsGroupDescribeResponse) {
        let mut members = response.groups.iter().flat_map(|group| &group.members);
        let Some(own) = members.find(|one| one.member_id == self.member_id && one.member_epoch == self.epoch)
        else {
            return;
        };
        let described::Assignment { active_tasks, standby_tasks, warmup_tasks } = &own.assignment;
        let [active, standby, warmup] = [active_tasks, standby_tasks, warmup_tasks]
            .map(|lists| numbered(lists.iter().map(|list| (&list.subtopology_id, &list.partitions))));
        let granted = Granted { active, standby, warmup };
        if granted != self.granted {
            self.count_at_ms = Some(now_ms);
        }
        self.grant(now_ms, granted);
    }

    fn on_statuses(&mut self, now_ms: i64, statuses: &[response::Status], handover: &mut Handover) {
        let detail = |code| {
            statuses.iter().find(|one| one.status_code == code).map(|one| one.status_detail.to_string())
        };
        self.obstacle =
            detail(status::MISSING_SOURCE_TOPICS).or_else(|| detail(status::MISSING_INTERNAL_TOPICS));
        if detail(status::SHUTDOWN_APPLICATION).is_some() {
            self.fail(Error::ShutdownRequested, handover);
        }
        if let Some(text) = detail(status::INCORRECTLY_PARTITIONED_TOPICS) {
            self.fail(Error::Partitions(text), handover);
        }
        let Some(text) = detail(status::MISSING_SOURCE_TOPICS) else {
            return self.sources_missing_since_ms = None;
        };
        // The coordinator may learn of a new topic later than its creator does.
        if now_ms - *self.sources_missing_since_ms.get_or_insert(now_ms) > 2 * self.interval_ms {
            let names = text.trim_start_matches("Source topics ").trim_end_matches(" are missing.");
            self.fail(Error::MissingSourceTopics(names.to_owned()), handover);
        }
    }

    /// Takes the partition counts, and offers the granted tasks to the thread. Counts from a broker that lags behind the
    /// coordinator are asked for again.
    pub fn on_counts(&mut self, now_ms: i64, outcome: Result<Counts, Error>, handover: &mut Handover) {
        self.count_at_ms = Some(now_ms + self.profile.retry_backoff_ms.max(1));
        let counts = match outcome {
            Ok(counts) => counts,
            Err(error) if error.is_retriable() => return,
            Err(error) => return self.fail(error, handover),
        };
        let with_inputs = |task: &TaskId| Some((*task, self.topics.partitions_of(*task, &counts)?));
        let Some(active) = self.granted.active.iter().map(with_inputs).collect() else { return };
        let assignment = Assignment { active, standby: &self.granted.standby | &self.granted.warmup };
        if !handover.is_settled() || *handover.running() != assignment {
            handover.offer(assignment);
        }
        self.count_at_ms = None;
    }
}

fn refusal(error: Error) -> Error {
    let advice = match (&error, error.code()) {
        (Error::Unsupported(_), _) | (_, Some(ErrorCode::UnsupportedVersion)) => {
            "The cluster has no streams groups. Set group.protocol=classic."
        }
        (_, Some(ErrorCode::GroupIdNotFound)) => {
            "Stop the members that use another group.protocol, and wait until their sessions have expired."
        }
        (_, Some(ErrorCode::InvalidRequest | ErrorCode::StreamsInvalidTopologyEpoch)) => {
            "If the topology has changed, use a new application.id, or delete the group after stopping all instances."
        }
        _ => return error,
    };
    Error::Group(format!("The broker has refused this member: {error} {advice}"))
}

fn task_lists(tasks: &BTreeSet<TaskId>) -> Vec<TaskIds> {
    let mut lists: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
    tasks.iter().for_each(|task| lists.entry(task.subtopology).or_default().push(task.partition));
    lists
        .into_iter()
        .map(|(id, partitions)| TaskIds { subtopology_id: id.to_string().into(), partitions })
        .collect()
}

fn task_ids(lists: &Option<Vec<response::TaskIds>>) -> BTreeSet<TaskId> {
    numbered(lists.iter().flatten().map(|list| (&list.subtopology_id, &list.partitions)))
}

/// The tasks of subtopologies, which are given by their ids and partitions.
fn numbered<'a>(lists: impl Iterator<Item = (&'a Str, &'a Vec<i32>)>) -> BTreeSet<TaskId> {
    lists
        .filter_map(|(id, partitions)| Some((id.parse().ok()?, partitions)))
        .flat_map(|(subtopology, all)| all.iter().map(move |&partition| TaskId { subtopology, partition }))
        .collect()
}

/// The broker lists each member, and the threads of one instance have the same endpoint.
fn hosts(endpoints: &[response::EndpointToPartitions]) -> Hosts {
    let mut hosts = Hosts::default();
    for one in endpoints {
        let host = Host { host: one.user_endpoint.host.to_string(), port: one.user_endpoint.port };
        for (into, topics) in
            [(&mut hosts.active, &one.active_partitions), (&mut hosts.standby, &one.standby_partitions)]
        {
            let partitions = topics.iter().flat_map(|of| {
                of.partitions
                    .iter()
                    .map(|&partition| TopicPartition { topic: of.topic.as_str().into(), partition })
            });
            into.entry(host.clone()).or_default().extend(partitions);
        }
    }
    hosts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::tests::joining;

    struct Alone {
        member: StreamsMember,
        handover: Handover,
        now_ms: i64,
    }

    impl Alone {
        fn new() -> Alone {
            let profile =
                Profile { rebalance_timeout_ms: i32::MAX, retry_backoff_ms: 100, ..Default::default() };
            let member = StreamsMember::new(profile, Arc::new(joining(None)), "own".to_owned());
            Alone { member, handover: Handover::default(), now_ms: 0 }
        }

        /// Lets time pass until the member has a request for the coordinator.
        fn next_request(&mut self) -> Request {
            loop {
                match self.member.step(self.now_ms, &mut self.handover) {
                    Step::Do(Request::CountPartitions) => {
                        self.member.on_counts(self.now_ms, Ok(Counts::new()), &mut self.handover)
                    }
                    Step::Do(request) => return request,
                    Step::WaitUntil(time_ms) => self.now_ms = time_ms,
                    Step::End => panic!("the member has ended"),
                }
            }
        }

        /// Returns the epoch of the heartbeat that gets this outcome.
        fn answer(&mut self, outcome: Result<StreamsGroupHeartbeatResponse, Error>) -> i32 {
            let Request::Heartbeat(request) = self.next_request() else { panic!("no heartbeat") };
            self.member.on_heartbeat(self.now_ms, outcome, &mut self.handover);
            request.member_epoch
        }
    }

    fn accepted() -> Result<StreamsGroupHeartbeatResponse, Error> {
        Ok(StreamsGroupHeartbeatResponse {
            member_epoch: 1,
            heartbeat_interval_ms: 5000,
            ..Default::default()
        })
    }

    #[test]
    fn a_fenced_join_is_repeated_after_a_leave_and_a_backoff() {
        let mut alone = Alone::new();
        assert_eq!(alone.answer(Err(Error::Broker(ErrorCode::FencedMemberEpoch, None))), JOIN_EPOCH);
        assert_eq!(alone.answer(Ok(Default::default())), LEAVE_EPOCH);
        assert_eq!(alone.answer(accepted()), JOIN_EPOCH);
        assert_eq!(alone.now_ms, 100);
    }

    #[test]
    fn the_group_is_described_as_long_as_an_unanswered_heartbeat_may_be_executed() {
        let own = described::Member { member_id: "own".into(), member_epoch: 1, ..Default::default() };
        let group = described::DescribedGroup { members: vec![own], ..Default::default() };
        let description = StreamsGroupDescribeResponse { groups: vec![group], ..Default::default() };
        let mut alone = Alone::new();
        alone.answer(accepted());
        alone.answer(Err(Error::Unanswered(String::new())));
        let doubt_until_ms = alone.now_ms + LATE_HEARTBEAT_MS;
        while alone.now_ms < doubt_until_ms {
            alone.answer(accepted());
            assert!(matches!(alone.next_request(), Request::Describe(_)));
            alone.member.on_described(alone.now_ms, &description);
        }
        alone.answer(accepted());
        assert!(matches!(alone.next_request(), Request::Heartbeat(_)));
    }
}
