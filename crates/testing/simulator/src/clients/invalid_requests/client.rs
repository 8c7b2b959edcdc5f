//! The client that sends invalid requests. It creates its topic, draws a sample of the rows, and sends one row at a time
//! on a new connection. Some rows wait for the end of the faults, and the probes come last.

use std::collections::VecDeque;

use actor::response_error::first_error;
use protocol::Response;
use types::Uuid;

use super::answers::{is_temporary, leftover};
use super::row::{Call, Row, Target};
use super::{
    cluster, configs, groups, metadata_quorum, policies, queues, records, streams_groups, topics,
    transactions,
};
use crate::clients::{CLIENTS, CONTROLLERS, Program, acls};
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::{Model, partition_of_key};
use crate::world::MachineIndex;

const SAMPLE_SIZE: usize = 25;
/// So many rows of the sample wait for the end of the faults.
const LATE_ROWS: usize = 5;
/// A row is given up after so many attempts without a verdict. A feature may be off, or a log directory may have
/// failed, until the end of the run.
const ATTEMPTS_MAX: u32 = 5;
const PAUSE_US: u64 = 250_000;

struct Task {
    row: Row,
    attempts: u32,
    is_probe: bool,
}

#[derive(Default)]
pub struct InvalidRequestClient {
    has_topic: bool,
    rows: VecDeque<Task>,
    probes: VecDeque<Task>,
    /// The task in flight. It is `None` for the requests that create the topic.
    current: Option<Task>,
    /// The correlation id of the request whose answer is checked.
    awaited: Option<i32>,
    has_answer_after_faults: bool,
}

impl InvalidRequestClient {
    fn draw_sample(&mut self, api: &mut ClientContext<'_>, topic_id: Uuid) {
        let tables = [
            records::rows(),
            topics::rows(),
            configs::rows(),
            if api.model.schema_ids.has_registry { Vec::new() } else { configs::rows_without_registry() },
            policies::rows(),
            if api.model.permissions.has_authorizer { policies::acl_rows() } else { Vec::new() },
            groups::rows(),
            streams_groups::rows(),
            transactions::rows(),
            queues::rows(topic_id),
            cluster::rows(api.model),
            metadata_quorum::rows(),
        ];
        let is_possible = |(_, _, call): &Row| has_target(api.model, &call.target);
        let mut rows: Vec<Row> = tables.into_iter().flatten().filter(is_possible).collect();
        let probes = [
            records::probes(),
            topics::probes(),
            configs::probes(),
            groups::probes(),
            transactions::probes(),
            cluster::probes(api.model),
        ];
        let probes = probes.into_iter().flatten().filter(is_possible);
        self.probes = probes.map(|row| Task { row, attempts: 0, is_probe: true }).collect();
        for _ in 0..SAMPLE_SIZE {
            let row = rows.swap_remove(api.random.below(rows.len() as u64) as usize);
            self.rows.push_back(Task { row, attempts: 0, is_probe: false });
        }
    }

    fn on_topic_described(&mut self, api: &mut ClientContext<'_>, response: &Response) {
        if let Response::Metadata(answer) = response
            && let Some(topic) = answer.topics.first().filter(|topic| topic.error_code == 0)
        {
            self.has_topic = true;
            self.draw_sample(api, topic.topic_id);
        }
    }

    fn check(&mut self, api: &mut ClientContext<'_>, task: Task, reply: &Reply) {
        let (what, expected, call) = &task.row;
        let error = first_error(&reply.response);
        let request = format!("{} v{} ({what})", call.request.api_key(), reply.version);
        api.log_line(|| format!("{request} is answered with {error}"));
        if error != *expected && is_temporary(call, *expected, error) {
            return self.retry(api, task);
        }
        let found = match (error == *expected, task.is_probe) {
            (true, false) => return api.coverage.count("transition", "invalid request refused"),
            (true, true) => {
                leftover(&reply.response).map(|what| format!("a refused request has left {what}"))
            }
            (false, false) => Some(format!("the invalid {request} gets {error} instead of {expected}")),
            (false, true) => {
                Some(format!("a refused request had an effect: {request} gets {error} instead of {expected}"))
            }
        };
        api.model.violations.extend(found);
    }

    fn retry(&mut self, api: &mut ClientContext<'_>, mut task: Task) {
        task.attempts += 1;
        match task.is_probe {
            _ if task.attempts == ATTEMPTS_MAX => {
                api.coverage.count("transition", "invalid request given up")
            }
            true => self.probes.push_back(task),
            false => self.rows.push_back(task),
        }
    }
}

/// Whether the run has such a node. The client does not create the topics of coordinators, which would slow the run down.
fn has_target(model: &Model, target: &Target) -> bool {
    match target {
        Target::TransactionCoordinator(_) => model.exactly_once.is_used,
        Target::ShareCoordinator => model.queues.is_used,
        _ => true,
    }
}

/// The machine for a request, as the newest image says, or else a random one.
fn machine_of(api: &mut ClientContext<'_>, target: &Target) -> MachineIndex {
    let partition = match target {
        Target::FirstBroker => return 0,
        Target::GroupCoordinator(group) => api.model.partition_of_group(group),
        Target::TransactionCoordinator(id) => {
            api.model.exactly_once.state_topic.and_then(|topic| partition_of_key(topic, id))
        }
        Target::AnyBroker | Target::Controller | Target::ShareCoordinator => None,
    };
    let leader = partition.and_then(|id| api.model.partitions.get(&id)?.leader);
    leader.unwrap_or_else(|| api.random.below(api.model.nodes as u64) as usize)
}

/// Sends a call on a new connection, and returns its correlation id.
fn send(api: &mut ClientContext<'_>, call: &Call) -> i32 {
    let machine = machine_of(api, &call.target);
    api.connect_to(Some(machine));
    if let Some(first) = &call.preceded_by {
        api.send(first.api_key().previous_stable_versions().max, (**first).clone());
    }
    let version = api.version(call.request.api_key(), call.versions.0, call.versions.1);
    api.send(version, call.request.clone())
}

impl Program for InvalidRequestClient {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if !self.has_topic {
            self.awaited = Some(send(api, &topics::setup()));
            return;
        }
        if self.rows.len() <= LATE_ROWS && !api.model.faults_ended {
            return api.wake_in_about(PAUSE_US);
        }
        self.current = self.rows.pop_front().or_else(|| self.probes.pop_front());
        self.awaited = self.current.as_ref().map(|task| send(api, &task.row.2));
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        if self.awaited.take_if(|awaited| *awaited == reply.correlation).is_none() {
            return;
        }
        self.has_answer_after_faults |= api.model.faults_ended;
        match self.current.take() {
            Some(task) => self.check(api, task, &reply),
            None => self.on_topic_described(api, &reply.response),
        }
        api.close();
        api.wake_in_about(PAUSE_US);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.awaited = None;
        // A broken connection is no attempt. Otherwise a node that is down for long could use up all rows.
        match self.current.take() {
            Some(task) if task.is_probe => self.probes.push_back(task),
            task => self.rows.extend(task),
        }
        api.wake_in_about(PAUSE_US);
    }

    fn progress(&self, _: &Model) -> Progress {
        match self.has_answer_after_faults {
            true => Progress::Good,
            false => Progress::Stuck("it has had no answer since the faults ended".into()),
        }
    }

    fn listener(&self) -> u16 {
        match &self.current {
            Some(task) if task.row.2.target == Target::Controller => CONTROLLERS,
            _ => CLIENTS,
        }
    }

    /// No ACL may get in the way of a row.
    fn principal(&self) -> Option<&'static str> {
        Some(acls::SUPER_USER)
    }

    fn name(&self) -> &'static str {
        "client with invalid requests"
    }
}
