//! Uses the guarded topic without a pause, whether it may or not, and checks each answer against
//! `invariants::permissions`. It keeps its connection for long, so that the broker remembers verdicts for it. Any broker
//! will do, because one that does not lead a partition authorizes before it says so.

use actor::response_error::first_error;
use protocol::messages::create_partitions_request::CreatePartitionsTopic;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::metadata_request::MetadataRequestTopic;
use protocol::messages::{CreatePartitionsRequest, FetchRequest, FetchResponse, MetadataRequest};
use protocol::{ApiKey, ErrorCode, Request, Response};
use types::Uuid;

use super::{GUEST, PARTITIONS, TOPIC, produce};
use crate::clients::Program;
use crate::clients::exchange::Exchange;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;

const NAME: &str = "a guest";

#[derive(Default)]
pub struct Guest {
    exchange: Exchange<ApiKey>,
    /// Zero until a Metadata response has shown the topic.
    topic_id: Uuid,
    offsets: [i64; PARTITIONS as usize],
}

impl Guest {
    fn next_request(&self, api: &mut ClientContext<'_>) -> Request {
        match api.random.below(12) {
            choice if choice < 2 || self.topic_id.is_zero() => {
                let topics =
                    Some(vec![MetadataRequestTopic { name: Some(TOPIC.into()), topic_id: Uuid::ZERO }]);
                MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() }.into()
            }
            // The controller authorizes this request.
            2 => {
                let topics = vec![CreatePartitionsTopic {
                    name: TOPIC.into(),
                    count: 2 * PARTITIONS,
                    assignments: None,
                }];
                CreatePartitionsRequest { topics, timeout_ms: 1000, validate_only: true }.into()
            }
            3..7 => produce(api, self.topic_id, PARTITIONS).into(),
            choice => self.fetch(api, choice == 7).into(),
        }
    }

    /// A fetch that `waits` asks for more bytes than it can get.
    fn fetch(&self, api: &mut ClientContext<'_>, waits: bool) -> FetchRequest {
        let partition = api.random.below(PARTITIONS as u64) as i32;
        let fetch_offset = self.offsets[partition as usize];
        let partitions = vec![FetchPartition {
            partition,
            fetch_offset,
            partition_max_bytes: 1 << 20,
            ..Default::default()
        }];
        FetchRequest {
            max_wait_ms: if waits { 100 + api.random.below(300) as i32 } else { 0 },
            min_bytes: 1 << 20,
            max_bytes: 1 << 20,
            session_epoch: -1,
            topics: vec![FetchTopic { topic: TOPIC.into(), topic_id: self.topic_id, partitions }],
            ..Default::default()
        }
    }

    fn on_records(&mut self, api: &mut ClientContext<'_>, machine: usize, response: &FetchResponse) {
        for data in response.responses.iter().flat_map(|topic| &topic.partitions) {
            match ErrorCode::from(data.error_code) {
                ErrorCode::None => self.offsets[data.partition_index as usize] = data.high_watermark,
                ErrorCode::OffsetOutOfRange => self.offsets[data.partition_index as usize] = 0,
                _ => {}
            }
            check_records(api, machine, NAME, &data.records.bytes().unwrap_or_default());
        }
    }
}

/// Checks that a client has got no record that was written after its permission had ended.
pub(super) fn check_records(api: &mut ClientContext<'_>, machine: usize, client: &str, bytes: &[u8]) {
    let newest = records::Batches::new(bytes).flatten().filter_map(|batch| written_at(&batch)).max();
    if newest.and_then(|at| api.model.permissions.promise(machine, at)) == Some(false) {
        api.model.violation(format!(
            "node {machine} gave {client} a record that was written after its permission had ended"
        ));
    }
}

fn written_at(batch: &records::Batch<'_>) -> Option<u64> {
    batch.verify_crc().ok()?;
    let data = batch.data(1 << 10).ok()?;
    let value = batch.records(&data).next()?.ok()?.value?;
    value.try_into().ok().map(u64::from_be_bytes)
}

/// Whether a response shows that the request was allowed. `None` if it has failed before it was authorized.
fn is_allowed(response: &Response) -> Option<bool> {
    match first_error(response) {
        ErrorCode::TopicAuthorizationFailed => Some(false),
        ErrorCode::None | ErrorCode::NotLeaderOrFollower | ErrorCode::OffsetOutOfRange => Some(true),
        _ => None,
    }
}

impl Program for Guest {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.is_waiting() {
            return;
        }
        if self.exchange.begin_connection() {
            api.connect();
        }
        let request = self.next_request(api);
        let api_key = request.api_key();
        let version = api.version(api_key, if api_key == ApiKey::Metadata { 10 } else { 0 }, i16::MAX);
        self.exchange.send(api, version, request, api_key);
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        let (Some(api_key), Some(machine)) = (self.exchange.answered(api, &reply, NAME), api.machine) else {
            return;
        };
        let promised = api.model.permissions.promise(machine, reply.sent_at);
        if let Some((promised, allowed)) = promised.zip(is_allowed(&reply.response)) {
            let (verdict, change) = if allowed { ("allowed", "taken") } else { ("refused", "given") };
            api.coverage.count("transition", format!("guest {verdict}"));
            if allowed != promised {
                api.model.violation(format!(
                    "node {machine} {verdict} {api_key} of {NAME} after its permission was {change}"
                ));
            }
        }
        match &reply.response {
            Response::Metadata(response) if self.topic_id.is_zero() => {
                self.topic_id = response.topics[0].topic_id
            }
            Response::Fetch(response) => self.on_records(api, machine, response),
            _ => {}
        }
        if api.random.one_in(100) {
            api.close();
            self.exchange.on_closed();
        }
        if !api.model.producing_ended || !matches!(self.exchange.progress(NAME), Progress::Good) {
            api.wake_in_about(10_000);
        }
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        api.wake_in_about(50_000);
    }

    fn progress(&self, _: &Model) -> Progress {
        self.exchange.progress(NAME)
    }

    fn principal(&self) -> Option<&'static str> {
        Some(GUEST)
    }

    fn name(&self) -> &'static str {
        NAME
    }
}
