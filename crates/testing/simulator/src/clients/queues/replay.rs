//! A second share group on the first partition. Again and again it is reset to the start, takes a few jobs and accepts
//! them. After a confirmed reset, a new session must get the first job again, even if an old session is still open.

use protocol::Response;
use protocol::messages::ShareFetchRequest;
use protocol::messages::alter_share_group_offsets_request::*;
use protocol::messages::share_fetch_request::{AcknowledgementBatch, FetchPartition, FetchTopic};
use protocol::messages::share_fetch_response::AcquiredRecords;
use types::Uuid;

use super::{Line, jobs_partition, report};
use crate::clients::Program;
use crate::commands::{ClientContext, Reply};
use crate::invariants::liveness::Progress;
use crate::invariants::queues::{ACCEPT, TOPIC};
use crate::model::Model;

const GROUP: &str = "replay";

#[derive(Debug, Default)]
enum Step {
    #[default]
    Reset,
    /// Each attempt opens a session.
    Take,
    Accept(AcquiredRecords),
}

#[derive(Default)]
pub struct Replay {
    line: Line,
    step: Step,
    sessions: u64,
    /// The first job that the group has ever got. Offsets below it are markers.
    first: Option<i64>,
    /// A fetch without an answer may take the first job. So this many further replays are not checked.
    doubts: u8,
}

impl Replay {
    fn fetch(&self, api: &mut ClientContext<'_>, topic_id: Uuid, accepted: Option<&AcquiredRecords>) {
        let batch = |range: &AcquiredRecords| AcknowledgementBatch {
            first_offset: range.first_offset,
            last_offset: range.last_offset,
            acknowledge_types: vec![ACCEPT],
        };
        let partition = FetchPartition {
            partition_index: 0,
            acknowledgement_batches: Vec::from_iter(accepted.map(batch)),
        };
        let request = ShareFetchRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(format!("replay-{}", self.sessions).into()),
            share_session_epoch: i32::from(accepted.is_some()),
            max_wait_ms: 100,
            max_records: if accepted.is_some() { 0 } else { 3 },
            batch_size: 10,
            topics: vec![FetchTopic { topic_id, partitions: vec![partition] }],
            ..Default::default()
        };
        api.send(2, request);
    }

    fn on_taken(&mut self, api: &mut ClientContext<'_>, range: &AcquiredRecords) {
        let (first, got) = (*self.first.get_or_insert(range.first_offset), range.first_offset);
        api.coverage.count("transition", "jobs are replayed after a reset");
        if got > first && self.doubts == 0 {
            report(api, Err(format!("a group that was reset begins at offset {got}, not at {first}")));
        }
        (self.step, self.doubts) = (Step::Accept(range.clone()), self.doubts.saturating_sub(1));
    }

    fn on_unanswered(&mut self) {
        match self.step {
            Step::Take => self.doubts = 10,
            _ => self.step = Step::Reset,
        }
    }
}

impl Program for Replay {
    fn wake(&mut self, api: &mut ClientContext<'_>) {
        let Some(jobs) = jobs_partition(api, 0) else { return api.wake_in_about(50_000) };
        if self.line.is_waiting {
            self.on_unanswered();
        }
        // A fetch that gets no job leaves its session open. Such sessions must not fill the broker's cache.
        let has_many_sessions = matches!(self.step, Step::Take) && self.sessions % 6 == 5;
        if has_many_sessions || matches!(self.step, Step::Reset) && api.random.one_in(3) {
            self.line.close(api);
        }
        let target =
            if matches!(self.step, Step::Reset) { api.model.partition_of_group(GROUP) } else { Some(jobs) };
        self.line.open(api, target);
        match &self.step {
            Step::Reset => {
                let partitions =
                    vec![AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset: 0 }];
                let topics =
                    vec![AlterShareGroupOffsetsRequestTopic { topic_name: TOPIC.into(), partitions }];
                api.send(0, AlterShareGroupOffsetsRequest { group_id: GROUP.into(), topics });
            }
            Step::Take => {
                self.sessions += 1;
                self.fetch(api, jobs.topic_id, None);
            }
            Step::Accept(range) => self.fetch(api, jobs.topic_id, Some(range)),
        }
    }

    fn on_reply(&mut self, api: &mut ClientContext<'_>, reply: Reply) {
        self.line.is_waiting = false;
        match (&reply.response, &self.step) {
            (Response::ShareFetch(response), Step::Take) => {
                let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
                if let Some(range) = partitions.flat_map(|one| &one.acquired_records).next() {
                    self.on_taken(api, range);
                }
            }
            // A reset can also fail for its partition alone.
            (Response::AlterShareGroupOffsets(response), Step::Reset) => {
                let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
                if response.error_code == 0 && partitions.all(|one| one.error_code == 0) {
                    self.step = Step::Take;
                }
            }
            _ => self.step = Step::Reset,
        }
        api.wake_in_about(60_000);
    }

    fn on_closed(&mut self, api: &mut ClientContext<'_>) {
        if std::mem::take(&mut self.line).is_waiting {
            self.on_unanswered();
        }
        api.wake_in_about(20_000);
    }

    fn progress(&self, _model: &Model) -> Progress {
        Progress::Good
    }

    fn name(&self) -> &'static str {
        "replayer of jobs"
    }
}
