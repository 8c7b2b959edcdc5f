//! Fetches the copies for a patch. Each replica is asked until it has no more, so copies that are all damaged in
//! different places still add up to an intact one.

use std::fmt;
use std::ops::Range;

use protocol::extensions::repair::REPAIR_READER;
use protocol::messages::FetchRequest;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use protocol::messages::fetch_response::PartitionData;
use protocol::{ErrorCode, Request, Str};
use storage::{Patch, PatchProgress};
use types::{NodeId, Offset, TopicIdPartition};

use crate::partitions::Partition;
use crate::runtime::Item;

pub(super) const RESPONSE_BYTES_MAX: i32 = 1 << 20;

pub(super) struct CopyRequest {
    pub id: TopicIdPartition,
    pub topic: Str,
    pub offset: Offset,
}

impl Item for CopyRequest {
    type Key = ();

    fn key(&self) {}

    fn request(items: &[CopyRequest]) -> Request {
        let topics = items.iter().map(|CopyRequest { id, topic, offset }| {
            let partition = FetchPartition {
                partition: id.partition,
                fetch_offset: offset.0,
                partition_max_bytes: RESPONSE_BYTES_MAX,
                ..Default::default()
            };
            FetchTopic { topic: topic.clone(), topic_id: id.topic_id, partitions: vec![partition] }
        });
        let replica_state = ReplicaState { replica_id: REPAIR_READER, replica_epoch: -1 };
        FetchRequest {
            replica_state,
            max_bytes: RESPONSE_BYTES_MAX,
            topics: topics.collect(),
            ..Default::default()
        }
        .into()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Broker(NodeId),
    /// The remote segments of a tiered partition.
    ObjectStore,
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Source::Broker(node) => write!(f, "broker {node}"),
            Source::ObjectStore => write!(f, "the object store"),
        }
    }
}

pub(super) struct Copies {
    pub patch: Patch,
    sources: Vec<Source>,
    /// The index of the source to ask.
    current: usize,
    /// How many sources have had nothing at the wanted offset, and the lowest offset from which one of them has more.
    failures: usize,
    resume_offset: Option<Offset>,
    /// How many copies of the current gap have differed.
    differences: usize,
    /// The most copies that have differed for one gap.
    pub differences_max: usize,
    pub is_complete: bool,
    /// A source that may have a copy, but has not given it.
    pub silent_source: Option<Source>,
}

impl Copies {
    pub fn new(patch: Patch, sources: Vec<Source>, down: Option<Source>) -> Copies {
        Copies {
            patch,
            sources,
            current: 0,
            failures: 0,
            resume_offset: None,
            differences: 0,
            differences_max: 0,
            is_complete: true,
            silent_source: down,
        }
    }

    /// Whom to ask next, and from which offset. `None` when all gaps are settled.
    pub fn next_request(
        &mut self,
        given_up: Option<&Range<Offset>>,
    ) -> storage::Result<Option<(Source, Offset)>> {
        loop {
            let Some(wanted) = self.patch.wanted() else { return Ok(None) };
            let is_given_up = given_up.is_some_and(|it| it.start <= wanted.start && wanted.end <= it.end);
            if is_given_up {
                self.patch.accept_any_size();
            }
            if self.failures.max(self.differences) < self.sources.len() {
                return Ok(Some((self.sources[self.current], wanted.start)));
            }
            if is_given_up && self.silent_source.is_none() {
                self.patch.skip_to(self.resume_offset.unwrap_or(wanted.end))?;
            } else {
                self.differences_max = self.differences_max.max(self.differences);
                self.is_complete = false;
                self.patch.leave_gap();
            }
            self.differences = 0;
            self.on_progress();
        }
    }

    /// `data` is `None` if the request has failed.
    pub fn on_response(
        &mut self,
        partition: &Partition,
        data: Option<&PartitionData>,
    ) -> storage::Result<()> {
        let error = data.map_or(ErrorCode::NetworkException, |data| data.error_code.into());
        let records = match (error, data) {
            (ErrorCode::None, Some(data)) => data.records.bytes().unwrap_or_default(),
            _ => Default::default(),
        };
        let wanted = self.patch.wanted().map_or(Offset::ZERO, |wanted| wanted.start);
        // The high watermark of a follower trails that of its leader.
        let is_in_sync =
            matches!(self.sources[self.current], Source::Broker(node) if partition.is_in_sync(node));
        let must_have_it = is_in_sync && wanted < partition.replica.high_watermark();
        let is_final = match error {
            ErrorCode::None => !records.is_empty() || !must_have_it,
            ErrorCode::CorruptMessage | ErrorCode::OffsetOutOfRange => true,
            _ => false,
        };
        let resume = Offset(data.map_or(-1, |data| data.log_start_offset));
        if error.is_error() && resume > wanted {
            self.resume_offset = Some(self.resume_offset.map_or(resume, |known| known.min(resume)));
        }
        self.on_records(&records, is_final)
    }

    /// Takes what the current source has sent. Unless it `is_final`, that source may have more than it has sent.
    pub fn on_records(&mut self, records: &[u8], is_final: bool) -> storage::Result<()> {
        match self.patch.add(records)? {
            PatchProgress::More => self.on_progress(),
            PatchProgress::Filled => {
                self.differences = 0;
                self.on_progress();
            }
            PatchProgress::Differs => {
                self.differences += 1;
                self.on_progress();
                self.current = (self.current + 1) % self.sources.len();
            }
            PatchProgress::Nothing => {
                if !is_final {
                    self.silent_source = Some(self.sources[self.current]);
                }
                self.failures += 1;
                self.current = (self.current + 1) % self.sources.len();
            }
        }
        Ok(())
    }

    fn on_progress(&mut self) {
        self.failures = 0;
        self.resume_offset = None;
    }
}
