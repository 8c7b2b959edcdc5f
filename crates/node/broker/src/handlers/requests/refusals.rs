//! Tells the first shard of the refused requests of producers and consumers, with the topic, group or transactional id.

use actor::call::Call;
use actor::connection::ClientConnection;
use actor::event::ShardId;
use actor::findings::{RefusedRequest, Subject};
use actor::message::Message;
use protocol::{ErrorCode, Request, Response, Str};
use types::Uuid;

use crate::handlers::Broker;
use crate::runtime::Turn;
use crate::subsystems::findings::explain_refusal;

/// A shard reports the same refusal at most once in this time.
const REPEAT_US: u64 = 1_000_000;

/// Remembers the group or the transactional id of a request, because its response does not repeat it. Such a request
/// is not pipelined, so the next response is its own.
#[inline]
pub(super) fn note_subject(connection: &mut ClientConnection, request: &Request) {
    let (is_group, name) = match request {
        Request::JoinGroup(request) => (true, &request.group_id),
        Request::SyncGroup(request) => (true, &request.group_id),
        Request::Heartbeat(request) => (true, &request.group_id),
        Request::OffsetCommit(request) => (true, &request.group_id),
        Request::ConsumerGroupHeartbeat(request) => (true, &request.group_id),
        Request::ShareGroupHeartbeat(request) => (true, &request.group_id),
        Request::StreamsGroupHeartbeat(request) => (true, &request.group_id),
        Request::AddPartitionsToTxn(request) => (false, &request.v3_and_below_transactional_id),
        Request::AddOffsetsToTxn(request) => (false, &request.transactional_id),
        Request::TxnOffsetCommit(request) => (false, &request.transactional_id),
        Request::EndTxn(request) => (false, &request.transactional_id),
        Request::InitProducerId(request) => {
            return remember(connection, false, request.transactional_id.as_deref().unwrap_or_default());
        }
        Request::FindCoordinator(request) => match request.coordinator_keys.as_slice() {
            [key] => (request.key_type == 0, key),
            _ => (request.key_type == 0, &request.key),
        },
        _ => return,
    };
    remember(connection, is_group, name);
}

fn remember(connection: &mut ClientConnection, is_group: bool, name: &str) {
    connection.subject = match (&connection.subject, is_group) {
        (Subject::Group(known), true) | (Subject::TransactionalId(known), false) if known == name => return,
        _ if name.is_empty() => Subject::Cluster,
        (_, true) => Subject::Group(name.to_owned()),
        (_, false) => Subject::TransactionalId(name.to_owned()),
    };
}

impl Broker {
    /// `error` is the first one in `response`.
    #[cold]
    pub(crate) fn note_refusal(
        &mut self,
        turn: &mut Turn,
        call: &Call,
        error: ErrorCode,
        response: &Response,
    ) {
        if explain_refusal(error).is_some()
            && let Some(refused) = self.describe_refusal(call, error, response)
        {
            self.report_refusal(turn, refused);
        }
    }

    pub(super) fn note_failed_login(&mut self, turn: &mut Turn) {
        let error = ErrorCode::SaslAuthenticationFailed;
        self.report_refusal(turn, RefusedRequest { subject: Subject::Cluster, error, message: None });
    }

    fn report_refusal(&mut self, turn: &mut Turn, refused: RefusedRequest) {
        let now_us = turn.now.monotonic_us;
        if let Some((last, at_us)) = &self.requests.last_refusal
            && *last == refused
            && now_us < at_us + REPEAT_US
        {
            return;
        }
        self.requests.last_refusal = Some((refused.clone(), now_us));
        match self.cluster.shard {
            ShardId(0) => self.checks.refused.add(now_us, refused),
            _ => turn.send(ShardId(0), Message::RequestRefused(Box::new(refused))),
        }
    }

    /// `None` for the requests of administrators, who see their errors themselves.
    fn describe_refusal(&self, call: &Call, error: ErrorCode, response: &Response) -> Option<RefusedRequest> {
        let mut message = None;
        let subject = match response {
            // The coordinator refuses a fenced producer too, and knows its transactional id.
            Response::Produce(_) if error == ErrorCode::InvalidProducerEpoch => return None,
            Response::Produce(response) => response.responses.iter().find_map(|topic| {
                let failed = topic.partition_responses.iter().find(|it| it.error_code == error.code())?;
                let of_record =
                    failed.record_errors.first().and_then(|it| it.batch_index_error_message.as_ref());
                message = of_record.or(failed.error_message.as_ref()).map(Str::to_string);
                self.topic_subject(&topic.name, topic.topic_id)
            })?,
            // A consumer's own library reports a damaged batch.
            Response::Fetch(response) if error == ErrorCode::TopicAuthorizationFailed => {
                let mut topics = response.responses.iter();
                let topic =
                    topics.find(|topic| topic.partitions.iter().any(|it| it.error_code == error.code()))?;
                self.topic_subject(&topic.topic, topic.topic_id)?
            }
            Response::Metadata(response) => {
                let topic = response.topics.iter().find(|topic| topic.error_code == error.code())?;
                Subject::Topic(topic.name.as_ref()?.to_string())
            }
            Response::JoinGroup(_)
            | Response::SyncGroup(_)
            | Response::Heartbeat(_)
            | Response::OffsetCommit(_)
            | Response::ConsumerGroupHeartbeat(_)
            | Response::ShareGroupHeartbeat(_)
            | Response::StreamsGroupHeartbeat(_)
            | Response::AddPartitionsToTxn(_)
            | Response::AddOffsetsToTxn(_)
            | Response::TxnOffsetCommit(_)
            | Response::EndTxn(_)
            | Response::InitProducerId(_)
            | Response::FindCoordinator(_) => {
                self.requests.connections.get(&call.connection)?.subject.clone()
            }
            _ => return None,
        };
        Some(RefusedRequest { subject, error, message })
    }

    fn topic_subject(&self, name: &Str, id: Uuid) -> Option<Subject> {
        let name = if id.is_zero() { name } else { self.cluster.topic_by_id(id)?.name() };
        Some(Subject::Topic(name.to_string()))
    }
}
