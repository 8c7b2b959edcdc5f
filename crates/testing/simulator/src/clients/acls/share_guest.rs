//! A guest that waits in a ShareFetch while its permission comes and goes. The fetch must end when the permission does,
//! and must get no record that was written later. The guest acknowledges nothing: each fetch opens a new session, which
//! releases the records of the previous one, until they reach the delivery limit.

use actor::response_error::first_error;
use protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::share_fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{AlterShareGroupOffsetsRequest, MetadataRequest, ShareFetchRequest};
use protocol::{ErrorCode, Request, Response};
use types::{TopicIdPartition, Uuid};

use super::guest::check_records;
use super::{GUEST, QUIET_PARTITION, SHARE_GROUP, TOPIC};
use crate::clients::Program;
use crate::clients::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;

const NAME: &str = "the share guest";
/// The allowance for the delays of the network and of the messages between shards.
const SLACK_US: u64 = 250_000;
const POLL_US: u64 = 30_000;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Step {
    #[default]
    FindTopic,
    /// Gives the group its state for the partition.
    Reset,
    Fetch,
}

#[derive(Default)]
pub struct ShareGuest {
    exchange: Exchange<()>,
    step: Step,
    topic_id: Uuid,
    sent_at: u64,
    /// Whether the fetch has gone on waiting after its permission ended.
    is_overdue: bool,
}

impl ShareGuest {
    /// The request of the current step, its version, and the partition whose leader has to get it.
    fn request(&self, model: &Model) -> (Request, i16, Option<TopicIdPartition>) {
        match self.step {
            Step::FindTopic => {
                let topics =
                    Some(vec![MetadataRequestTopic { name: Some(TOPIC.into()), topic_id: Uuid::ZERO }]);
                let request =
                    MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
                (request.into(), 12, None)
            }
            Step::Reset => {
                let partition = AlterShareGroupOffsetsRequestPartition {
                    partition_index: QUIET_PARTITION,
                    start_offset: 0,
                };
                let topic = AlterShareGroupOffsetsRequestTopic {
                    topic_name: TOPIC.into(),
                    partitions: vec![partition],
                };
                let request =
                    AlterShareGroupOffsetsRequest { group_id: SHARE_GROUP.into(), topics: vec![topic] };
                (request.into(), 0, model.partition_of_group(SHARE_GROUP))
            }
            Step::Fetch => {
                let partitions =
                    vec![FetchPartition { partition_index: QUIET_PARTITION, ..Default::default() }];
                let request = ShareFetchRequest {
                    group_id: Some(SHARE_GROUP.into()),
                    member_id: Some("guest".into()),
                    max_wait_ms: 1000,
                    max_records: 100,
                    batch_size: 100,
                    topics: vec![FetchTopic { topic_id: self.topic_id, partitions }],
                    ..Default::default()
                };
                (
                    request.into(),
                    2,
                    Some(TopicIdPartition { topic_id: self.topic_id, partition: QUIET_PARTITION }),
                )
            }
        }
    }

    /// Called again and again while a fetch has no answer.
    fn watch_waiting(&mut self, api: &mut ClientContext<'_>) {
        let since = api.now.saturating_sub(SLACK_US);
        if let Some(machine) = api.machine
            && api.is_connected
            && self.sent_at < since
            && api.model.is_calm_since(self.sent_at)
            && api.model.permissions.promise(machine, since) == Some(false)
        {
            self.is_overdue = true;
        }
    }
}

impl Program for ShareGuest {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if api.model.producing_ended {
            return;
        }
        api.wake_in(POLL_US);
        // The queue's owner must create `__share_group_state` with its own configs, before a request of this client does.
        if api.model.queues.topic_id.is_none() {
            return;
        }
        if self.exchange.is_waiting() {
            if self.step == Step::Fetch {
                self.watch_waiting(api);
            }
            return;
        }
        let (request, version, partition) = self.request(api.model);
        if self.exchange.begin_connection() {
            api.connect_to_leader(partition.as_slice());
        }
        self.sent_at = api.now;
        self.is_overdue = false;
        self.exchange.send(api, version, request, ());
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let (Some(()), Some(machine)) = (self.exchange.answered(api, &reply, NAME), api.machine) else {
            return;
        };
        let error = first_error(&reply.response);
        // The refusal of a session is delayed on purpose, and such a fetch locks nothing.
        if self.is_overdue && error != ErrorCode::ShareSessionLimitReached {
            api.model.violation(format!("node {machine} lets a fetch of {NAME} wait without a permission"));
        }
        match &reply.response {
            Response::Metadata(response) if !error.is_error() => {
                self.topic_id = response.topics[0].topic_id;
                self.step = Step::Reset;
            }
            Response::AlterShareGroupOffsets(response)
                if !error.is_error() && response.responses[0].partitions[0].error_code == 0 =>
            {
                self.step = Step::Fetch;
            }
            Response::ShareFetch(response) => {
                for data in response.responses.iter().flat_map(|topic| &topic.partitions) {
                    check_records(api, machine, NAME, &data.records.bytes().unwrap_or_default());
                }
                if error == ErrorCode::None {
                    api.coverage.count("transition", "share guest allowed");
                    return api.wake_in_about(1000);
                }
            }
            _ => {}
        }
        // The next request may need another node.
        api.close();
        self.on_closed(api);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        api.wake_in_about(POLL_US);
    }

    /// The other guests and the queue's workers check progress.
    fn progress(&self, _: &Model) -> Progress {
        Progress::Good
    }

    fn principal(&self) -> Option<&'static str> {
        Some(GUEST)
    }

    fn name(&self) -> &'static str {
        NAME
    }
}
