//! A standalone consumer. It reads its partitions without joining a group, and commits offsets under its own group id.
//! It resumes from the committed offsets, and sometimes deletes them or the whole group.

use protocol::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use protocol::messages::{
    DeleteGroupsRequest, OffsetCommitResponse, OffsetDeleteRequest, OffsetDeleteResponse, OffsetFetchResponse,
};
use protocol::{ApiKey, ErrorCode, Request, Response, Str};

use super::Program;
use super::consuming::{Consuming, Fetching};
use super::coordinator::{self, Coordinator};
use super::exchange::Exchange;
use super::offsets::{self, NamedPartition};
use crate::commands::{ClientContext, Reply};
use crate::invariants::commits::{self, NONE, OffsetKey};
use crate::invariants::liveness::Progress;
use crate::model::{Model, Topic};

/// The request that has no answer yet. `Option<i32>` is the epoch of the coordinator when the request was sent.
enum AwaitedReply {
    Coordinator,
    Offsets(Option<i32>),
    Fetch(Fetching),
    Commit(Vec<(OffsetKey, i64)>),
    /// A request that deletes these offsets, either individually or by deleting the whole group.
    Delete(Vec<OffsetKey>, Option<i32>),
}

pub struct StandaloneConsumer {
    group: String,
    partitions: Vec<NamedPartition>,
    consuming: Consuming,
    coordinator: Coordinator,
    /// Whether the connected node is known to be the group's coordinator.
    found: bool,
    exchange: Exchange<AwaitedReply>,
    commits_after_faults: u64,
}

impl StandaloneConsumer {
    pub fn new(number: u64) -> StandaloneConsumer {
        StandaloneConsumer {
            group: format!("solo-{number}"),
            partitions: Vec::new(),
            consuming: Consuming::default(),
            coordinator: Coordinator::default(),
            found: false,
            exchange: Exchange::default(),
            commits_after_faults: 0,
        }
    }

    fn send(
        &mut self,
        api: &mut ClientContext<'_>,
        version: i16,
        request: impl Into<Request>,
        pending: AwaitedReply,
    ) {
        self.exchange.send(api, version, request, pending);
    }

    fn places(&self) -> Vec<OffsetKey> {
        let place = |(topic, partition): &NamedPartition| (self.group.clone(), topic.clone(), *partition);
        self.partitions.iter().map(place).collect()
    }

    /// Chooses the partitions to consume: partition 0 of each topic that the simulation never deletes.
    fn choose(&mut self, api: &ClientContext<'_>) {
        let first = |topic: &Topic| (topic.name.to_string(), 0);
        self.partitions = api.model.lasting_topics().map(first).collect();
    }

    fn find_coordinator(&mut self, api: &mut ClientContext<'_>) {
        Coordinator::search(api, &mut self.exchange, &self.group, AwaitedReply::Coordinator);
    }

    fn fetch_offsets(&mut self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::OffsetFetch, 1, 9);
        let request = offsets::fetch(&self.group, version, &self.partitions);
        let epoch = coordinator::epoch(api, &self.group);
        self.send(api, version, request, AwaitedReply::Offsets(epoch));
    }

    fn consume(&mut self, api: &mut ClientContext<'_>) {
        let (version, request, asked) = self.consuming.fetch(api);
        if request.topics.is_empty() {
            return self.commit(api);
        }
        self.send(api, version, request, AwaitedReply::Fetch(asked));
    }

    fn commit(&mut self, api: &mut ClientContext<'_>) {
        let version = api.version(ApiKey::OffsetCommit, 2, 9);
        let (request, made) = offsets::commit(api, &self.group, &self.consuming.positions());
        self.send(api, version, request, AwaitedReply::Commit(made));
    }

    /// Sends `request` to delete the committed offsets in `places`, and forgets the consumer's fetch positions.
    fn delete(&mut self, api: &mut ClientContext<'_>, places: Vec<OffsetKey>, request: impl Into<Request>) {
        for place in &places {
            api.model.commits.sent(place, NONE, api.machine, api.now);
        }
        let request = request.into();
        let version = request.api_key().previous_stable_versions().max;
        self.consuming.clear();
        let epoch = coordinator::epoch(api, &self.group);
        self.send(api, version, request, AwaitedReply::Delete(places, epoch));
    }

    fn delete_offset(&mut self, api: &mut ClientContext<'_>) {
        let places = self.places();
        let place = places[api.random.below(places.len() as u64) as usize].clone();
        let topic = OffsetDeleteRequestTopic {
            name: Str::from(place.1.clone()),
            partitions: vec![OffsetDeleteRequestPartition { partition_index: place.2 }],
        };
        let request = OffsetDeleteRequest { group_id: Str::from(self.group.clone()), topics: vec![topic] };
        self.delete(api, vec![place], request);
    }

    fn delete_group(&mut self, api: &mut ClientContext<'_>) {
        let request = DeleteGroupsRequest { groups_names: vec![Str::from(self.group.clone())] };
        let places = self.places();
        self.delete(api, places, request);
    }

    fn on_offsets(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &OffsetFetchResponse,
        asked: Option<i32>,
        asked_at: u64,
    ) {
        let is_current = asked.is_some() && asked == coordinator::epoch(api, &self.group);
        let found = match offsets::fetched(response) {
            Ok(found) => found,
            Err(code) => {
                self.found = false;
                return api.count_error(ApiKey::OffsetFetch, code);
            }
        };
        for (of, offset, code) in found {
            api.count_error(ApiKey::OffsetFetch, code);
            if code != 0 {
                self.found = false;
                continue;
            }
            let place = (self.group.clone(), of.0.clone(), of.1);
            let found = api.model.delivered_offsets.committed(&place, offset);
            api.model.violations.extend(found);
            commits::check(api.model, &place, offset, (asked_at, api.now), is_current);
            self.consuming.continue_from(of, offset);
        }
    }

    fn on_committed(
        &mut self,
        api: &mut ClientContext<'_>,
        response: &OffsetCommitResponse,
        made: &[(OffsetKey, i64)],
        sent_at: u64,
    ) {
        for topic in &response.topics {
            for answer in &topic.partitions {
                api.count_error(ApiKey::OffsetCommit, answer.error_code);
                let place = (self.group.clone(), topic.name.to_string(), answer.partition_index);
                let Some((_, value)) = made.iter().find(|(other, _)| *other == place) else { continue };
                match answer.error_code {
                    0 => {
                        if coordinator::is_lasting(api, &self.group) {
                            api.model.commits.acknowledged(&place, *value, sent_at, api.now);
                        }
                        self.commits_after_faults += u64::from(api.model.faults_ended);
                    }
                    _ => self.found = false,
                }
            }
        }
    }

    fn on_deleted(
        &mut self,
        api: &mut ClientContext<'_>,
        (places, asked): (&[OffsetKey], Option<i32>),
        code: i16,
        sent_at: u64,
    ) {
        let is_current = asked.is_some() && asked == coordinator::epoch(api, &self.group);
        let is_certain = code == 0 || is_current;
        match ErrorCode::from(code) {
            // Treat GROUP_ID_NOT_FOUND as success, because a group that does not exist has no offsets.
            ErrorCode::None | ErrorCode::GroupIdNotFound => {
                api.coverage.count("transition", "offsets deleted");
                if is_certain && coordinator::is_lasting(api, &self.group) {
                    for place in places {
                        api.model.commits.acknowledged(place, NONE, sent_at, api.now);
                    }
                }
            }
            _ => self.found = false,
        }
    }
}

/// The first error code in an answer to OffsetDelete; 0 if there is none.
fn code_of(response: &OffsetDeleteResponse) -> i16 {
    let partitions = response.topics.iter().flat_map(|topic| &topic.partitions);
    partitions.map(|one| one.error_code).chain([response.error_code]).find(|code| *code != 0).unwrap_or(0)
}

impl Program for StandaloneConsumer {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.begin_connection() {
            self.found = self.coordinator.connect(api);
        }
        if self.exchange.is_waiting() {
            return;
        }
        let wanted = if api.model.is_cluster { 1 } else { 2 };
        if !self.found || self.partitions.len() < wanted {
            self.choose(api);
        }
        let deletes = !api.model.faults_ended && api.random.one_in(30);
        match api.random.below(4) {
            _ if !self.found || self.partitions.len() < wanted => self.find_coordinator(api),
            0 | 1 if deletes => self.delete_group(api),
            2 | 3 if deletes => self.delete_offset(api),
            _ if self.consuming.len() < self.partitions.len() => self.fetch_offsets(api),
            0 => self.commit(api),
            1 if api.random.one_in(3) => self.fetch_offsets(api),
            _ => self.consume(api),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(pending) = self.exchange.answered(api, &reply, "a standalone consumer") else { return };
        match (&reply.response, pending) {
            (Response::FindCoordinator(response), AwaitedReply::Coordinator) => {
                self.found = self.coordinator.is_connected(api, &mut self.exchange, response);
            }
            (Response::OffsetFetch(response), AwaitedReply::Offsets(epoch)) => {
                self.on_offsets(api, response, epoch, reply.sent_at);
            }
            (Response::Fetch(response), AwaitedReply::Fetch(asked)) => {
                self.consuming.on_fetched(api, &self.group, response, &asked);
            }
            (Response::OffsetCommit(response), AwaitedReply::Commit(made)) => {
                self.on_committed(api, response, &made, reply.sent_at);
            }
            (Response::OffsetDelete(response), AwaitedReply::Delete(places, epoch)) => {
                api.count_error(ApiKey::OffsetDelete, code_of(response));
                self.on_deleted(api, (&places, epoch), code_of(response), reply.sent_at);
            }
            (Response::DeleteGroups(response), AwaitedReply::Delete(places, epoch)) => {
                let code = response.results.first().map_or(-1, |result| result.error_code);
                api.count_error(ApiKey::DeleteGroups, code);
                self.on_deleted(api, (&places, epoch), code, reply.sent_at);
            }
            _ => {
                api.model.violation("a standalone consumer got a response to a request that it did not send")
            }
        }
        api.wake_in_about(30_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        self.consuming.clear();
        api.wake_in_about(20_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        match self.commits_after_faults {
            _ if self.partitions.is_empty() => Progress::Good,
            0 => Progress::Stuck("no offset was committed since the faults ended".into()),
            _ => Progress::Good,
        }
    }

    fn name(&self) -> &'static str {
        "standalone consumer"
    }
}
