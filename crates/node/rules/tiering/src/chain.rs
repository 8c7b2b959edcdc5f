//! Which remote segments hold the records of a replica's log.
//!
//! Two logs that have the same leader epoch at an offset are equal up to that offset. So a segment belongs to the log
//! up to the last offset at which both have the same epoch. Only after an unclean election is that not its end.

use types::{LeaderEpoch, Offset};

use crate::remote_log::RemoteLog;
use crate::segment::{RemoteSegment, SegmentState};

/// The leader epochs of a local log, and where it ends.
#[derive(Clone, Copy, Debug)]
pub struct Lineage<'a> {
    pub epochs: &'a [(LeaderEpoch, Offset)],
    pub end_offset: Offset,
}

impl Lineage<'_> {
    /// The offset up to which the segment has the log's records. `None` if it has none of them.
    pub fn common_end(&self, segment: &RemoteSegment) -> Option<Offset> {
        let mut end = segment.end_offset.plus(1);
        for &(epoch, start) in segment.epochs.iter().rev() {
            if let Ok(at) = self.epochs.binary_search_by_key(&epoch, |entry| entry.0) {
                let local_end = self.epochs.get(at + 1).map_or(self.end_offset, |next| next.1);
                let common = end.min(local_end);
                // The log's first record of the epoch does not matter: compaction or retention may have moved it.
                if start.max(segment.start_offset) < common {
                    return Some(common);
                }
            }
            end = end.min(start);
        }
        None
    }

    /// The epochs of the remote records from `start` up to the first known epoch. A replica that has rebuilt its epoch
    /// checkpoint from the local segments lacks them.
    pub fn missing_epochs(&self, remote: &RemoteLog, start: Offset) -> Vec<(LeaderEpoch, Offset)> {
        let mut missing: Vec<(LeaderEpoch, Offset)> = Vec::new();
        let (mut epoch, mut known_from) =
            self.epochs.first().copied().unwrap_or((LeaderEpoch(i32::MAX), self.end_offset));
        let mut candidates: Vec<&RemoteSegment> = Vec::new();
        let mut earlier = remote.finished().rev().peekable();
        while known_from > start {
            let last = known_from.plus(-1);
            // A segment that begins earlier than the last gap in the list may still reach this offset, but only if it is
            // far larger than its neighbours. A bounded window keeps the search linear.
            candidates.retain(|segment| segment.start_offset <= last);
            while let Some(segment) = earlier.next_if(|_| candidates.len() < CANDIDATES_MAX) {
                if segment.start_offset <= last {
                    candidates.push(segment);
                }
            }
            // A segment that also has the first known record is certain. Otherwise the latest epoch is the best guess.
            let rank = |segment: &&RemoteSegment| {
                (epoch_at(segment, known_from) == Some(epoch), epoch_at(segment, last))
            };
            let fitting =
                candidates.iter().copied().filter(|one| epoch_at(one, last).is_some_and(|at| at <= epoch));
            let Some(segment) = fitting.max_by_key(rank) else { break };
            let entries = segment.epochs.iter().rev().filter(|entry| entry.1 <= last);
            missing.extend(entries.map(|&(epoch, first)| (epoch, first.max(segment.start_offset))));
            (epoch, known_from) = missing[missing.len() - 1];
        }
        missing.reverse();
        missing.dedup_by_key(|entry| entry.0);
        missing
    }
}

const CANDIDATES_MAX: usize = 256;

/// The leader epoch of the segment's record at this offset.
pub fn epoch_at(segment: &RemoteSegment, offset: Offset) -> Option<LeaderEpoch> {
    let entry = segment.epochs.iter().rev().find(|entry| entry.1 <= offset)?;
    (segment.start_offset..=segment.end_offset).contains(&offset).then_some(entry.0)
}

/// A range of offsets that one remote segment serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Link {
    pub from: Offset,
    /// Exclusive.
    pub to: Offset,
    /// The index in `RemoteLog::segments`.
    pub index: usize,
}

/// The readable remote records of a log. It must be built again when the `RemoteLog` or the `Lineage` changes.
#[derive(Clone, Debug, Default)]
pub struct Chain {
    /// Segments that belong to the log as a whole, in order and without overlap.
    whole: Vec<Link>,
    /// Segments of which an unclean election has left only the beginning.
    partial: Vec<Link>,
}

impl Chain {
    pub fn new(remote: &RemoteLog, lineage: Lineage<'_>) -> Chain {
        let mut chain = Chain { whole: Vec::with_capacity(remote.segments().len()), partial: Vec::new() };
        for (index, segment) in remote.segments().iter().enumerate() {
            if segment.state != SegmentState::CopyFinished {
                continue;
            }
            let Some(to) = lineage.common_end(segment) else { continue };
            let covered = chain.whole.last().map_or(Offset::ZERO, |last| last.to);
            debug_assert!(segment.start_offset < to, "a link has an offset");
            if to <= segment.end_offset {
                chain.partial.push(Link { from: segment.start_offset, to, index });
            } else if to > covered {
                chain.whole.push(Link { from: segment.start_offset.max(covered), to, index });
            }
        }
        chain
    }

    /// The links from `offset` on, up to the first offset that no segment has.
    pub fn links_from(&self, mut offset: Offset) -> impl Iterator<Item = Link> + '_ {
        let mut next = self.whole.partition_point(|link| link.to <= offset);
        std::iter::from_fn(move || {
            while self.whole.get(next).is_some_and(|link| link.to <= offset) {
                next += 1;
            }
            let has_offset = |link: &&Link| (link.from..link.to).contains(&offset);
            let link =
                self.whole.get(next).filter(has_offset).or_else(|| self.partial.iter().find(has_offset))?;
            let from = std::mem::replace(&mut offset, link.to);
            Some(Link { from, ..*link })
        })
    }

    /// The first offset from `offset` on that a segment has.
    pub fn first_offset_from(&self, offset: Offset) -> Option<Offset> {
        let whole = self.whole.get(self.whole.partition_point(|link| link.to <= offset));
        let partial = self.partial.iter().filter(|link| link.to > offset);
        whole.into_iter().chain(partial).map(|link| link.from.max(offset)).min()
    }

    /// The links from `offset` on, also those after a gap.
    pub fn all_links_from(&self, mut offset: Offset) -> Vec<Link> {
        let mut links = Vec::new();
        while let Some(first) = self.first_offset_from(offset) {
            links.extend(self.links_from(first));
            offset = links[links.len() - 1].to;
        }
        links
    }

    /// The end of the whole segments that follow each other from `offset` on. Uploads continue there.
    pub fn uploaded_end(&self, offset: Offset) -> Offset {
        let mut end = offset;
        for link in &self.whole[self.whole.partition_point(|link| link.to <= offset)..] {
            if link.from > end {
                break;
            }
            end = link.to;
        }
        end
    }

    /// The end of the records that can be read from `offset` on, also from partial segments.
    pub fn readable_end(&self, offset: Offset) -> Offset {
        self.links_from(offset).last().map_or(offset, |link| link.to)
    }

    /// The last offset of the newest whole segment.
    pub fn highest_offset(&self) -> Option<Offset> {
        self.whole.last().map(|link| link.to.plus(-1))
    }
}
