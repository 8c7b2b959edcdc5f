//! A simulated monitoring tool. It polls the coordinators for each group's members, and checks that members that have
//! gone silent are removed in time.

use protocol::messages::{DescribeGroupsRequest, DescribeGroupsResponse};
use protocol::{ApiKey, Response};

use super::Program;
use super::coordinator::Coordinator;
use super::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::invariants::sessions;
use crate::model::Model;

enum AwaitedReply {
    Coordinator,
    Members,
}

/// The name of this client in violation reports.
const NAME: &str = "the group monitor";

#[derive(Default)]
pub struct GroupMonitor {
    coordinator: Coordinator,
    exchange: Exchange<AwaitedReply>,
    /// The index of the group that is currently being monitored.
    group: u64,
    found: bool,
}

impl GroupMonitor {
    pub fn new() -> GroupMonitor {
        GroupMonitor::default()
    }

    fn group(&self) -> String {
        format!("group-{}", self.group)
    }

    fn on_members(&mut self, api: &mut ClientContext<'_>, response: &DescribeGroupsResponse, sent_at: u64) {
        let Some(group) = response.groups.first() else { return };
        api.count_error(ApiKey::DescribeGroups, group.error_code);
        self.found = group.error_code == 0;
        if self.found {
            let members = group.members.iter().map(|member| &*member.member_id);
            sessions::check_listed(api, &self.group(), members, sent_at);
        }
    }
}

impl Program for GroupMonitor {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.begin_connection() {
            self.found = self.coordinator.connect(api);
        }
        if self.exchange.is_waiting() {
            return;
        }
        if self.found && api.random.one_in(10) {
            (self.group, self.found) = (api.random.below(2), false);
        }
        let group = self.group();
        if self.found {
            let version = api.version(ApiKey::DescribeGroups, 0, i16::MAX);
            let request = DescribeGroupsRequest { groups: vec![group.into()], ..Default::default() };
            return self.exchange.send(api, version, request, AwaitedReply::Members);
        }
        Coordinator::search(api, &mut self.exchange, &group, AwaitedReply::Coordinator);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(pending) = self.exchange.answered(api, &reply, NAME) else { return };
        match (&reply.response, pending) {
            (Response::FindCoordinator(response), AwaitedReply::Coordinator) => {
                self.found = self.coordinator.is_connected(api, &mut self.exchange, response);
            }
            (Response::DescribeGroups(response), AwaitedReply::Members) => {
                self.on_members(api, response, reply.sent_at);
            }
            _ => api.model.violation(format!("{NAME} got a response to a request that it did not send")),
        }
        api.wake_in_about(100_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        api.wake_in_about(20_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        self.exchange.progress(NAME)
    }

    fn name(&self) -> &'static str {
        NAME
    }
}
