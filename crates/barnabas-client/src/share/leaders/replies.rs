//! What the leaders answer, and changes of the leaders.

use std::time::Duration;

use protocol::ErrorCode;
use protocol::messages::{ShareAcknowledgeResponse, ShareFetchResponse};
use tokio::time::Instant;
use types::{NodeId, TopicIdPartition};

use super::{Buffered, Leaders};
use crate::Error;
use crate::raw::Connection;
use crate::share::held::Source;

pub enum Reply {
    Connected(Connection),
    /// With the time at which the response has arrived.
    Fetched(ShareFetchResponse, Instant),
    Acknowledged(ShareAcknowledgeResponse),
}

impl Leaders {
    /// Handles what has arrived, without waiting.
    pub fn handle_replies(&mut self) {
        if self.routes.has_changed().unwrap_or(false) {
            self.follow_routes();
        }
        while let Some(Ok((node, reply))) = self.in_flight.try_join_next() {
            self.on_reply(node, reply);
        }
    }

    /// Waits for one reply or for new leaders, and handles that. The future can be dropped at any time.
    pub async fn wait(&mut self) {
        tokio::select! {
            biased;
            Some(Ok((node, reply))) = self.in_flight.join_next() => self.on_reply(node, reply),
            _ = self.routes.changed() => self.follow_routes(),
        }
    }

    /// A session without partitions stays, because the application may still acknowledge its records.
    fn follow_routes(&mut self) {
        self.sessions.values_mut().for_each(|session| session.route.partitions.clear());
        for (node, route) in self.routes.borrow_and_update().iter() {
            self.names.extend(route.partitions.iter().map(|(id, name)| (id.topic_id, name.clone())));
            self.sessions.entry(*node).or_default().route = route.clone();
        }
    }

    fn on_reply(&mut self, node: NodeId, reply: Result<Reply, Error>) {
        let Some(session) = self.sessions.get_mut(&node) else { return };
        (session.is_busy, session.fetch_overdue) = (false, None);
        let outcome = reply.and_then(|reply| match reply {
            Reply::Connected(connection) => {
                self.sessions.entry(node).or_default().connection = Some(connection);
                Ok(())
            }
            Reply::Fetched(response, received) => self.on_fetched(node, response, received),
            Reply::Acknowledged(response) => self.on_acknowledged(node, response),
        });
        let Err(error) = outcome else {
            // Only a broken broker leaves out a partition whose acknowledgements it was sent.
            for (id, sent) in std::mem::take(&mut self.sessions.entry(node).or_default().sent) {
                let error =
                    Error::Malformed("the response lacks the result of an acknowledgement".to_owned());
                self.outcomes.report(self.named(id), sent, Err(error));
            }
            return;
        };
        self.end_session(node, &error);
        self.back_off(node);
        match error.code() {
            _ if !error.is_retriable() => self.failure = Some(error.naming_group(&self.member.group_id)),
            Some(ErrorCode::ShareSessionLimitReached) => (self.cluster.config().warn)(&format!(
                "Broker {node} has no capacity for another share session. Raise its group.share.max.share.sessions."
            )),
            _ => {}
        }
    }

    fn on_fetched(
        &mut self,
        node: NodeId,
        response: ShareFetchResponse,
        received: Instant,
    ) -> Result<(), Error> {
        Error::check(response.error_code, response.error_message.as_ref())?;
        self.note_lock_duration(response.acquisition_lock_timeout_ms);
        let generation = self.sessions.entry(node).or_default().generation;
        let (mut has_records, mut has_error) = (false, false);
        for topic in response.responses {
            for data in topic.partitions {
                let partition =
                    TopicIdPartition { topic_id: topic.topic_id, partition: data.partition_index };
                let result =
                    Error::check(data.acknowledge_error_code, data.acknowledge_error_message.as_ref());
                self.report(node, partition, result);
                if let Err(error) = Error::check(data.error_code, data.error_message.as_ref()) {
                    has_error = true;
                    self.on_partition_error(partition, error);
                } else if !data.acquired_records.is_empty() {
                    has_records = true;
                    let (source, bytes) =
                        (Source { node, generation, partition }, data.records.bytes().unwrap_or_default());
                    self.buffered.push_back(Buffered {
                        source,
                        received,
                        bytes,
                        ranges: data.acquired_records,
                    });
                }
            }
        }
        let turn = &mut self.turn;
        (turn.fetches_left, turn.empty_fetches) = match has_records {
            true => (turn.fetches_left.saturating_sub(1), 0),
            false => (0, turn.empty_fetches.saturating_add(1)),
        };
        match has_error && !has_records {
            true => self.back_off(node),
            false => self.sessions.entry(node).or_default().failures = 0,
        }
        Ok(())
    }

    fn on_partition_error(&mut self, partition: TopicIdPartition, error: Error) {
        self.member.stale_routes.notify_one();
        let partition = self.named(partition);
        match error.code() {
            Some(ErrorCode::TopicAuthorizationFailed | ErrorCode::CorruptMessage) => {
                self.failure = Some(error.naming_topic(&partition.topic));
            }
            // Unlike a change of leader, a failure of the object store can last for hours.
            Some(code @ ErrorCode::KafkaStorageError) => {
                (self.cluster.config().warn)(&format!(
                    "A fetch from {partition} has failed, and is repeated: {code}"
                ));
            }
            _ if error.is_retriable() => {}
            _ => (self.cluster.config().warn)(&format!("A fetch from {partition} has failed: {error}")),
        }
    }

    fn on_acknowledged(&mut self, node: NodeId, response: ShareAcknowledgeResponse) -> Result<(), Error> {
        Error::check(response.error_code, response.error_message.as_ref())?;
        self.note_lock_duration(response.acquisition_lock_timeout_ms);
        for topic in response.responses {
            for data in topic.partitions {
                let partition =
                    TopicIdPartition { topic_id: topic.topic_id, partition: data.partition_index };
                self.report(node, partition, Error::check(data.error_code, data.error_message.as_ref()));
            }
        }
        Ok(())
    }

    fn note_lock_duration(&mut self, ms: i32) {
        if ms > 0 {
            self.lock_duration = Some(Duration::from_millis(ms.unsigned_abs().into()));
        }
    }

    fn report(&mut self, node: NodeId, id: TopicIdPartition, result: Result<(), Error>) {
        if let Some(sent) = self.sessions.get_mut(&node).and_then(|session| session.sent.remove(&id)) {
            self.outcomes.report(self.named(id), sent, result);
        }
    }

    pub(super) fn end_session(&mut self, node: NodeId, error: &Error) {
        for (id, lost) in self.sessions.entry(node).or_default().end() {
            self.outcomes.report(self.named(id), lost, Err(error.clone()));
        }
    }

    /// Looks for new leaders, and lets the next fetch from this one wait.
    fn back_off(&mut self, node: NodeId) {
        let session = self.sessions.entry(node).or_default();
        session.backoff_until = Instant::now().checked_add(self.cluster.config().backoff(session.failures));
        session.failures = session.failures.saturating_add(1);
        self.member.stale_routes.notify_one();
    }
}
