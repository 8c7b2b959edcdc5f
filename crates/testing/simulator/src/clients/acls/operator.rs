//! Creates the guarded topic, and then creates and deletes the ACL of the guests in turn. After each change it writes
//! to the topic, so that a waiting fetch has records to return.

use actor::response_error::first_error;
use metadata::acl::{self, ALL, ALLOW, ANY, LITERAL, PREFIXED};
use protocol::messages::create_acls_request::AclCreation;
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::delete_acls_request::DeleteAclsFilter;
use protocol::messages::{CreateAclsRequest, CreateTopicsRequest, DeleteAclsRequest};
use protocol::{ApiKey, ErrorCode, Request};
use types::Uuid;

use super::{GUEST, PARTITIONS, QUIET_PARTITION, SUPER_USER, TOPIC, produce};
use crate::clients::Program;
use crate::clients::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;

const NAME: &str = "the operator of the ACLs";

#[derive(Clone, Copy, Debug, Default)]
enum Step {
    /// Comes first, because the guests' ACL would otherwise lock the other clients out.
    #[default]
    AllowOthers,
    CreateTopic,
    Change {
        allows: bool,
    },
    Write {
        allows: bool,
    },
}

#[derive(Default)]
pub struct Operator {
    exchange: Exchange<Step>,
    next: Step,
    has_changed_after_faults: bool,
}

/// Allows the principal everything on the topic, by one of several patterns and hosts.
fn allowing(api: &mut ClientContext<'_>, principal: &str) -> Request {
    let (resource_pattern_type, name) =
        if api.random.one_in(2) { (LITERAL, TOPIC) } else { (PREFIXED, &TOPIC[..5]) };
    let creation = AclCreation {
        resource_type: acl::TOPIC,
        resource_name: name.into(),
        resource_pattern_type,
        principal: principal.into(),
        host: ["*", "127.0.0.1", "127.0.0.0/8"][api.random.below(3) as usize].into(),
        operation: ALL,
        permission_type: ALLOW,
    };
    CreateAclsRequest { creations: vec![creation] }.into()
}

fn revoking() -> Request {
    let filter = DeleteAclsFilter {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: Some(GUEST.into()),
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    DeleteAclsRequest { filters: vec![filter] }.into()
}

fn creation(api: &mut ClientContext<'_>) -> Request {
    let replication_factor = api.model.nodes.min(3) as i16;
    let topic = CreatableTopic {
        name: TOPIC.into(),
        num_partitions: QUIET_PARTITION + 1,
        replication_factor,
        ..Default::default()
    };
    CreateTopicsRequest { topics: vec![topic], timeout_ms: 1000, validate_only: false }.into()
}

impl Program for Operator {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.is_waiting() || (api.model.producing_ended && self.has_changed_after_faults) {
            return;
        }
        if self.exchange.begin_connection() {
            api.connect();
        }
        let request = match self.next {
            Step::AllowOthers => allowing(api, "User:ANONYMOUS"),
            Step::CreateTopic => creation(api),
            Step::Change { allows } => {
                api.model.permissions.on_change_sent();
                if allows { allowing(api, GUEST) } else { revoking() }
            }
            Step::Write { .. } => {
                // Without a record in the quiet partition, only the change itself can end a fetch that waits there.
                let partitions = PARTITIONS + api.random.below(2) as i32;
                produce(api, Uuid::ZERO, partitions).into()
            }
        };
        let version = api.version(
            request.api_key(),
            0,
            if request.api_key() == ApiKey::Produce { 12 } else { i16::MAX },
        );
        self.exchange.send(api, version, request, self.next);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let Some(step) = self.exchange.answered(api, &reply, NAME) else { return };
        let error = first_error(&reply.response);
        api.log_line(|| format!("{NAME}: {step:?} is answered with {error}"));
        self.next = match (step, error) {
            (Step::AllowOthers, ErrorCode::None) => Step::CreateTopic,
            (Step::CreateTopic, ErrorCode::None | ErrorCode::TopicAlreadyExists) => {
                Step::Change { allows: true }
            }
            (Step::Change { allows }, ErrorCode::None) => {
                api.model.permissions.on_change_answered(api.now, allows);
                api.coverage
                    .count("transition", if allows { "permission given" } else { "permission taken" });
                self.has_changed_after_faults |= api.model.faults_ended;
                self.next = Step::Write { allows };
                return api.wake_in(1);
            }
            (Step::Write { allows }, _) => Step::Change { allows: !allows },
            (step, _) => step,
        };
        if api.random.one_in(4) {
            api.close();
            self.exchange.on_closed();
        }
        let delay = if api.random.one_in(2) { 30_000 } else { 300_000 };
        api.wake_in_about(delay);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        api.wake_in_about(50_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        match self.has_changed_after_faults {
            true => Progress::Good,
            false => {
                Progress::Stuck(format!("no ACL was changed since the faults ended, at {:?}", self.next))
            }
        }
    }

    fn principal(&self) -> Option<&'static str> {
        Some(SUPER_USER)
    }

    fn name(&self) -> &'static str {
        NAME
    }
}
