//! Takes a fetch session (KIP-227) through its life, and sends requests that do not fit its state on the way. They must
//! be refused and must leave the session as it is. In a cluster, a follower's session may evict it at any time.

use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use protocol::messages::{FetchRequest, FetchResponse};
use protocol::{ApiKey, ErrorCode, Response};

use super::Program;
use super::exchange::Exchange;
use super::stray_batches::TOPIC;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::model::Model;
use crate::world::SECOND;

const NAME: &str = "the client of fetch sessions";
/// The topic has neither of these partitions. So each response has their errors for as long as the session has them.
const PARTITIONS: [i32; 2] = [1, 2];
/// The last version that names topics, and the first that has their ids.
const BY_NAME: i16 = 12;
const BY_ID: i16 = 13;

#[derive(Debug)]
struct Step {
    version: i16,
    epoch: i32,
    forgets: &'static [i32],
    error: ErrorCode,
    answered: &'static [i32],
}

const ACCEPTED: Step =
    Step { version: BY_NAME, epoch: 0, forgets: &[], error: ErrorCode::None, answered: &[] };

const STEPS: [Step; 8] = [
    Step { answered: &PARTITIONS, ..ACCEPTED },
    Step { epoch: 2, error: ErrorCode::InvalidFetchSessionEpoch, ..ACCEPTED },
    Step { version: BY_ID, epoch: 1, error: ErrorCode::FetchSessionTopicIdError, ..ACCEPTED },
    Step { epoch: 1, answered: &PARTITIONS, ..ACCEPTED },
    Step { epoch: 1, error: ErrorCode::InvalidFetchSessionEpoch, ..ACCEPTED },
    Step { epoch: 2, forgets: &[1], answered: &[2], ..ACCEPTED },
    // A session ends with its last partition. In half of the rounds, this request closes it with epoch -1 instead.
    Step { epoch: 3, forgets: &[2], ..ACCEPTED },
    Step { epoch: 4, error: ErrorCode::FetchSessionIdNotFound, ..ACCEPTED },
];

#[derive(Default)]
pub struct FetchSessionClient {
    exchange: Exchange<()>,
    /// The index of the next step.
    step: usize,
    session_id: i32,
}

impl FetchSessionClient {
    fn request(&self, api: &mut ClientContext<'_>) -> FetchRequest {
        let step = &STEPS[self.step];
        let mut request = FetchRequest { session_epoch: step.epoch, ..Default::default() };
        if self.step == 0 {
            let partitions = PARTITIONS.map(|partition| FetchPartition { partition, ..Default::default() });
            request.topics.push(FetchTopic {
                topic: TOPIC.into(),
                partitions: partitions.into(),
                ..Default::default()
            });
            return request;
        }
        request.session_id = self.session_id;
        if step.forgets == [2] && api.random.one_in(2) {
            request.session_epoch = -1;
        } else if !step.forgets.is_empty() {
            let partitions = step.forgets.to_vec();
            request.forgotten_topics_data.push(ForgottenTopic {
                topic: TOPIC.into(),
                partitions,
                ..Default::default()
            });
        }
        request
    }

    /// Returns whether the round goes on.
    fn on_fetched(&mut self, api: &mut ClientContext<'_>, response: &FetchResponse) -> bool {
        api.count_error(ApiKey::Fetch, response.error_code);
        let step = &STEPS[self.step];
        let error = ErrorCode::from(response.error_code);
        if error == ErrorCode::FetchSessionIdNotFound && self.step > 0 && api.model.is_cluster {
            return false;
        }
        let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
        let answered: Vec<i32> = partitions.map(|partition| partition.partition_index).collect();
        if error != step.error || answered != step.answered {
            api.model.violation(format!(
                "a fetch session answers {error} and partitions {answered:?} to {step:?}"
            ));
        }
        if self.step == 0 {
            self.session_id = response.session_id;
        }
        self.step += 1;
        // The id is 0 if the cache of sessions is full.
        self.session_id != 0 && self.step < STEPS.len()
    }
}

impl Program for FetchSessionClient {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        if self.exchange.begin_connection() {
            api.connect();
        }
        let request = self.request(api);
        self.exchange.send(api, STEPS[self.step].version, request, ());
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        self.exchange.answered(api, &reply, NAME);
        let Response::Fetch(response) = &reply.response else { return };
        if self.on_fetched(api, response) {
            return api.wake_in_about(1000);
        }
        self.step = 0;
        api.wake_in_about(3 * SECOND);
    }

    /// A session belongs to the shard of its connection, so the next connection begins another one.
    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        self.exchange.on_closed();
        self.step = 0;
        api.wake_in_about(SECOND / 4);
    }

    fn progress(&self, _: &Model) -> Progress {
        self.exchange.progress(NAME)
    }

    fn name(&self) -> &'static str {
        "client of fetch sessions"
    }
}
