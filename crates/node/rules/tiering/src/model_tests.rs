//! Random histories of leaders, uploads and deletions, compared with a model that knows the epoch of each record.

use platform::Random;
use storage::{Retention, SegmentSummary};
use types::{LeaderEpoch, Offset, Uuid};

use crate::{Chain, Change, LeaderView, Lineage, RemoteLog, RemoteSegment, SegmentState};

const RECORD_BYTES: u32 = 10;

/// The leader epoch of each record of a log.
type Records = Vec<i32>;

fn epochs_of(records: &[i32], from: usize) -> Vec<(LeaderEpoch, Offset)> {
    let firsts = (from..records.len()).filter(|at| *at == from || records[*at] != records[at - 1]);
    firsts.map(|at| (LeaderEpoch(records[at]), Offset(at as i64))).collect()
}

/// The upload of the records from `start` on.
fn segment(id: Uuid, records: &[i32], start: usize) -> RemoteSegment {
    RemoteSegment {
        id,
        start_offset: Offset(start as i64),
        end_offset: Offset(records.len() as i64 - 1),
        max_timestamp_ms: records.len() as i64,
        size: (records.len() - start) as u32 * RECORD_BYTES,
        state: SegmentState::CopyStarted,
        is_transaction_index_empty: true,
        epochs: epochs_of(records, start).into(),
        custom_metadata: None,
    }
}

fn update(id: Uuid, state: SegmentState) -> Change {
    Change::Update { id, state, custom_metadata: None }
}

/// The current log, and each uploaded segment with the log of its leader up to its end.
struct History {
    log: Records,
    remote: RemoteLog,
    uploads: Vec<(Uuid, Records)>,
}

fn history(random: &mut Random, has_unclean_elections: bool) -> History {
    let mut history = History { log: Vec::new(), remote: RemoteLog::default(), uploads: Vec::new() };
    for epoch in 0..1 + random.below(6) as i32 {
        if has_unclean_elections && random.one_in(3) {
            history.log.truncate(random.below(history.log.len() as u64 + 1) as usize);
        }
        history.log.extend((0..random.below(30)).map(|_| epoch));
        while !random.one_in(6) {
            let epochs = epochs_of(&history.log, 0);
            let lineage = Lineage { epochs: &epochs, end_offset: Offset(history.log.len() as i64) };
            let uploaded = Chain::new(&history.remote, lineage).uploaded_end(Offset::ZERO).0 as usize;
            let start = uploaded.saturating_sub(random.below(4) as usize);
            let Some(records) = history.log.get(..uploaded + 1 + random.below(8) as usize) else { break };
            let id = random.uuid();
            history.remote.apply(Change::Add(segment(id, records, start)));
            history.uploads.push((id, records.to_vec()));
            if !random.one_in(5) {
                history.remote.apply(update(id, SegmentState::CopyFinished));
            }
        }
    }
    history
}

impl History {
    fn has_record(&self, segment: &RemoteSegment, offset: usize) -> bool {
        let (_, records) = self.uploads.iter().find(|(id, _)| *id == segment.id).unwrap();
        segment.state == SegmentState::CopyFinished
            && offset as i64 >= segment.start_offset.0
            && records.get(..=offset).is_some_and(|records| self.log.starts_with(records))
    }

    fn is_remote(&self, offset: usize) -> bool {
        self.remote.segments().iter().any(|segment| self.has_record(segment, offset))
    }
}

#[test]
fn the_chain_has_exactly_the_records_of_the_log() {
    for seed in 0..2_000 {
        let history = history(&mut Random::new(seed), true);
        let epochs = epochs_of(&history.log, 0);
        let chain = Chain::new(
            &history.remote,
            Lineage { epochs: &epochs, end_offset: Offset(history.log.len() as i64) },
        );
        for offset in 0..history.log.len() + 3 {
            let link = chain.links_from(Offset(offset as i64)).next();
            assert_eq!(link.is_some(), history.is_remote(offset), "seed {seed}, offset {offset}");
            if let Some(link) = link {
                let segment = &history.remote.segments()[link.index];
                assert!(history.has_record(segment, link.to.0 as usize - 1), "seed {seed}, offset {offset}");
            }
        }
    }
}

#[test]
fn lost_epochs_are_found_in_the_remote_segments() {
    for seed in 0..2_000 {
        let random = &mut Random::new(seed);
        let history = history(random, false);
        let uploaded = (0..).take_while(|offset| history.is_remote(*offset)).count();
        let local = epochs_of(&history.log, random.below(uploaded as u64 + 1) as usize);
        let lineage = Lineage { epochs: &local, end_offset: Offset(history.log.len() as i64) };
        let mut all = lineage.missing_epochs(&history.remote, Offset::ZERO);
        all.extend(&local);
        all.dedup_by_key(|entry| entry.0);
        assert_eq!(all, epochs_of(&history.log, 0), "seed {seed}");
    }
}

#[test]
fn retention_keeps_its_limits_and_every_record_from_the_new_start() {
    let mut deleted = 0;
    for seed in 0..2_000 {
        let random = &mut Random::new(seed);
        let mut history = history(random, true);
        let end = Offset(history.log.len() as i64);
        let epochs = epochs_of(&history.log, 0);
        let lineage = Lineage { epochs: &epochs, end_offset: end };
        let chain = Chain::new(&history.remote, lineage);
        let local_start = Offset(random.below(chain.uploaded_end(Offset::ZERO).0 as u64 + 1) as i64);
        let size = (end.0 - local_start.0) as u32 * RECORD_BYTES;
        let local = [SegmentSummary { base: local_start, end, size, max_timestamp_ms: end.0 }];
        let limit = |random: &mut Random, max| if random.one_in(2) { -1 } else { random.below(max) as i64 };
        let retention = Retention { ms: limit(random, 100), bytes: limit(random, 600) };
        let mut view = LeaderView {
            remote: &history.remote,
            chain: &chain,
            lineage,
            start_offset: Offset::ZERO,
            local_start_offset: local_start,
            retention,
            epoch_of_copy: None,
        };
        assert_eq!(view.first_existing_offset(), Offset::ZERO, "seed {seed}");
        let start = view.retained_start(&local, end, 100);
        // The record at offset N has the timestamp N + 1.
        let is_old = retention.ms >= 0 && 100 - start.0 > retention.ms;
        let is_large = retention.bytes >= 0 && (end.0 - start.0) * i64::from(RECORD_BYTES) >= retention.bytes;
        assert!(start == Offset::ZERO || is_old || is_large, "seed {seed}");
        view.start_offset = start;
        let unneeded: Vec<Uuid> = view.unneeded(100, |_| true).map(|segment| segment.id).collect();
        deleted += unneeded.len();
        for id in unneeded {
            history.remote.apply(update(id, SegmentState::DeleteStarted));
        }
        for offset in start.0..local_start.0 {
            assert!(history.is_remote(offset as usize), "seed {seed}, offset {offset}");
        }
    }
    assert!(deleted > 2_000, "{deleted}");
}

#[test]
fn changes_that_a_state_does_not_allow_are_dropped() {
    use SegmentState::*;
    let segment = history(&mut Random::new(3), false).remote.segments()[0].clone();
    for (states, expected) in [
        (&[CopyFinished, CopyFinished][..], Some(CopyFinished)),
        (&[DeleteStarted, CopyFinished], Some(DeleteStarted)),
        (&[CopyFinished, DeleteFinished], Some(CopyFinished)),
        (&[CopyFinished, CopyStarted], Some(CopyFinished)),
        (&[CopyFinished, DeleteStarted, DeleteFinished, CopyFinished], None),
    ] {
        let mut remote = RemoteLog::default();
        let add = Change::Add(RemoteSegment { state: CopyStarted, ..segment.clone() });
        for change in
            [add.clone(), add].into_iter().chain(states.iter().map(|state| update(segment.id, *state)))
        {
            remote.apply(change);
        }
        let found: Vec<_> = remote.segments().iter().map(|segment| segment.state).collect();
        assert_eq!(found, Vec::from_iter(expected), "{states:?}");
    }
}

#[test]
fn a_segment_of_a_lost_leader_does_not_hide_a_deletion() {
    let lost = [0, 0, 0, 0];
    let log = [0, 0, 2, 2];
    let mut remote = RemoteLog::default();
    for (id, records, start) in [(1, &lost[..], 2), (2, &log[..3], 0), (3, &log[..], 3)] {
        let id = Uuid([id; 16]);
        remote.apply(Change::Add(segment(id, records, start)));
        remote.apply(update(id, SegmentState::CopyFinished));
    }
    remote.apply(update(Uuid([2; 16]), SegmentState::DeleteStarted));
    let epochs = epochs_of(&log, 0);
    let lineage = Lineage { epochs: &epochs, end_offset: Offset(4) };
    let view = LeaderView {
        remote: &remote,
        chain: &Chain::new(&remote, lineage),
        lineage,
        start_offset: Offset::ZERO,
        local_start_offset: Offset(4),
        retention: Retention { ms: -1, bytes: -1 },
        epoch_of_copy: None,
    };
    assert_eq!(view.first_existing_offset(), Offset(3));
}

#[test]
fn a_former_leader_of_a_copy_spares_the_upload_of_its_successor() {
    let mut remote = RemoteLog::default();
    remote.apply(Change::Add(segment(Uuid([1; 16]), &[0, 0, 0, 0], 2)));
    let epochs = epochs_of(&[0, 0], 0);
    let lineage = Lineage { epochs: &epochs, end_offset: Offset(2) };
    for (epoch_of_copy, deletions) in [(None, 1), (Some(LeaderEpoch(10)), 0)] {
        let view = LeaderView {
            remote: &remote,
            chain: &Chain::new(&remote, lineage),
            lineage,
            start_offset: Offset::ZERO,
            local_start_offset: Offset::ZERO,
            retention: Retention { ms: -1, bytes: -1 },
            epoch_of_copy,
        };
        assert_eq!(view.unneeded(0, |_| true).count(), deletions);
    }
}
