//! The leader's answers to Fetch and FetchSnapshot: it compares the follower's log with its own, lets fetches wait
//! for new records, and sends snapshots in chunks.

use types::{LeaderEpoch, Offset};

use crate::code::RaftErrorCode;
use crate::leader::WaitingFetch;
use crate::log::{EpochEnd, RaftLog, SnapshotId};
use crate::machine::{Fatal, Output, Raft, RaftTurn, Requester};
use crate::message::{Answer, Body, FetchRequest, FetchSnapshotRequest, Fetched, SnapshotChunk};
use crate::role::Role;

/// How the end of a follower's log relates to the leader's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Position {
    /// The follower's log is a prefix of the leader's.
    Valid,
    /// The follower must truncate its log to this epoch and offset.
    Diverging(EpochEnd),
    /// The leader no longer has the next records, so the follower must load this snapshot.
    Snapshot(SnapshotId),
}

/// Compares a follower's log, which ends at `offset` in `last_epoch`, with the leader's log.
pub(crate) fn position(log: &dyn RaftLog, offset: Offset, last_epoch: LeaderEpoch) -> Position {
    let latest = log.latest_snapshot();
    if let Some(id) = latest
        && offset == Offset::ZERO
        && id != SnapshotId::BOOTSTRAP
    {
        // Send a follower with an empty log to the snapshot, even if the leader's log still has all records.
        return Position::Snapshot(id);
    }
    if offset == Offset::ZERO && log.start_offset() == Offset::ZERO {
        return Position::Valid;
    }
    let earliest = log.earliest_snapshot();
    if let (Some(earliest), Some(latest)) = (earliest, latest) {
        let start = log.start_offset();
        let is_before_log = offset < start || offset == start && last_epoch != earliest.epoch;
        if is_before_log || last_epoch < earliest.epoch {
            return Position::Snapshot(latest);
        }
    }
    let mut end = log.end_of_epoch(last_epoch);
    if let Some(earliest) = earliest
        && end.end_offset == earliest.end_offset
        && end.epoch == last_epoch
    {
        end = EpochEnd { epoch: earliest.epoch, end_offset: earliest.end_offset };
    }
    if end.epoch != last_epoch || end.end_offset < offset {
        Position::Diverging(end)
    } else {
        Position::Valid
    }
}

impl Raft {
    pub(crate) fn on_fetch(
        &mut self,
        requester: Requester,
        request: FetchRequest,
        turn: &mut RaftTurn<'_>,
    ) -> Result<(), Fatal> {
        if request.max_wait_ms < 0
            || request.offset.0 < 0
            || request.last_epoch.0 < 0
            || request.last_epoch > request.epoch
        {
            self.refuse_fetch(&requester, RaftErrorCode::INVALID_REQUEST, turn);
            return Ok(());
        }
        self.note_fetcher(&request, turn);
        let (answer, is_due) = self.serve_fetch(&requester, &request, turn)?;
        if !is_due && let Role::Leader(leader) = &mut self.role {
            let wait = u64::try_from(request.max_wait_ms).unwrap_or(0);
            let deadline = turn.now + wait;
            leader.waiting_fetches.push(WaitingFetch {
                requester,
                request,
                deadline,
                answer_at_deadline: answer,
            });
        } else {
            turn.out.push(Output::Answer { token: requester.token, answer });
        }
        // The follower has all records below its fetch offset, so the high watermark may advance.
        self.update_leader_high_watermark(turn)
    }

    fn refuse_fetch(&self, requester: &Requester, code: RaftErrorCode, turn: &mut RaftTurn<'_>) {
        let fetched = Fetched::nothing(None, turn.log.start_offset());
        self.reply(requester, code, Body::Fetch(fetched), turn);
    }

    /// Returns the response to a fetch, and a flag that is false if the fetch should wait for new records instead of
    /// being answered now.
    fn serve_fetch(
        &mut self,
        requester: &Requester,
        request: &FetchRequest,
        turn: &mut RaftTurn<'_>,
    ) -> Result<(Answer, bool), Fatal> {
        let start = turn.log.start_offset();
        let mut refusal = self.leadership_error(Some(request.epoch));
        if refusal.is_none() && request.replica.id == self.settings.key.id {
            refusal = Some(RaftErrorCode::UNKNOWN_SERVER_ERROR);
        }
        if let Some(code) = refusal {
            let body = Body::Fetch(Fetched::nothing(None, start));
            return Ok((self.answer(requester, code, body), true));
        }
        let mut fetched = Fetched::nothing(self.high_watermark, start);
        match position(turn.log, request.offset, request.last_epoch) {
            Position::Diverging(end) => fetched.diverging = Some(end),
            Position::Snapshot(id) => fetched.snapshot = Some(id),
            Position::Valid => {
                if request.offset < turn.log.end_offset() {
                    let bytes_max = usize::try_from(request.max_bytes).unwrap_or(0);
                    fetched.records = turn.log.read(request.offset, bytes_max)?;
                }
                self.update_replica_progress(request.replica, request.offset, turn);
            }
        }
        let is_due = !fetched.records.is_empty()
            || fetched.diverging.is_some()
            || fetched.snapshot.is_some()
            || request.max_wait_ms == 0
            || self.high_watermark.is_some_and(|known| request.high_watermark < known);
        Ok((self.answer(requester, RaftErrorCode::NONE, Body::Fetch(fetched)), is_due))
    }

    /// Answers the waiting fetches for which new records are available.
    pub(crate) fn answer_fetches_with_new_records(&mut self, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        let end = turn.log.end_offset();
        self.answer_waiting_fetches(|fetch| fetch.request.offset < end, turn)
    }

    /// Answers all waiting fetches, because the high watermark has advanced.
    pub(crate) fn answer_all_waiting_fetches(&mut self, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        self.answer_waiting_fetches(|_| true, turn)
    }

    fn answer_waiting_fetches(
        &mut self,
        is_due: impl Fn(&WaitingFetch) -> bool,
        turn: &mut RaftTurn<'_>,
    ) -> Result<(), Fatal> {
        let Role::Leader(leader) = &mut self.role else { return Ok(()) };
        let (due, waiting) = std::mem::take(&mut leader.waiting_fetches).into_iter().partition(is_due);
        leader.waiting_fetches = waiting;
        for fetch in due {
            let (answer, _) = self.serve_fetch(&fetch.requester, &fetch.request, turn)?;
            turn.out.push(Output::Answer { token: fetch.requester.token, answer });
        }
        Ok(())
    }

    pub(crate) fn expire_waiting_fetches(&mut self, turn: &mut RaftTurn<'_>) {
        let Role::Leader(leader) = &mut self.role else {
            debug_assert!(false, "fetches wait only at the leader");
            return;
        };
        let now = turn.now;
        let (due, waiting): (Vec<_>, Vec<_>) =
            std::mem::take(&mut leader.waiting_fetches).into_iter().partition(|fetch| fetch.deadline <= now);
        leader.waiting_fetches = waiting;
        for fetch in due {
            turn.out.push(Output::Answer { token: fetch.requester.token, answer: fetch.answer_at_deadline });
        }
    }

    pub(crate) fn on_fetch_snapshot(
        &mut self,
        requester: &Requester,
        request: &FetchSnapshotRequest,
        turn: &mut RaftTurn<'_>,
    ) -> Result<(), Fatal> {
        let chunk = match self.leadership_error(Some(request.epoch)) {
            Some(code) => Err(code),
            None => read_chunk(turn.log, request)?,
        };
        match chunk {
            Ok(chunk) => {
                self.update_check_quorum_timer(request.replica, turn);
                self.reply(requester, RaftErrorCode::NONE, Body::FetchSnapshot(chunk), turn);
            }
            Err(code) => {
                let chunk = SnapshotChunk { id: request.id, ..SnapshotChunk::default() };
                self.reply(requester, code, Body::FetchSnapshot(chunk), turn);
            }
        }
        Ok(())
    }
}

/// Reads a chunk of a snapshot from the requested position on.
fn read_chunk(
    log: &dyn RaftLog,
    request: &FetchSnapshotRequest,
) -> Result<Result<SnapshotChunk, RaftErrorCode>, Fatal> {
    if request.id == SnapshotId::BOOTSTRAP {
        return Ok(Err(RaftErrorCode::SNAPSHOT_NOT_FOUND));
    }
    let Some(size) = log.snapshot_size(request.id)? else {
        return Ok(Err(RaftErrorCode::SNAPSHOT_NOT_FOUND));
    };
    let position = match u64::try_from(request.position) {
        Ok(position) if position < size => position,
        _ => return Ok(Err(RaftErrorCode::POSITION_OUT_OF_RANGE)),
    };
    if position == 0 && !log.is_snapshot_intact(request.id) {
        return Ok(Err(RaftErrorCode::SNAPSHOT_NOT_FOUND));
    }
    let bytes_max = usize::try_from(request.max_bytes).unwrap_or(0);
    let bytes = log.read_snapshot(request.id, position, bytes_max)?;
    let size = i64::try_from(size).unwrap_or(i64::MAX);
    Ok(Ok(SnapshotChunk { id: request.id, size, position: request.position, bytes }))
}
