//! The follower role. A follower fetches from the leader, appends to and truncates its log, and downloads snapshots. If
//! the leader is unknown or unreachable, it fetches from a bootstrap server instead.

use types::{LeaderEpoch, NodeId, Offset};

use crate::code::RaftErrorCode;
use crate::connections::RequestKind;
use crate::log::{EpochEnd, SnapshotId};
use crate::machine::{Fatal, Output, Raft, RaftTurn};
use crate::message::{Destination, FetchRequest, FetchSnapshotRequest, Fetched, Request, SnapshotChunk};
use crate::role::{Follower, Role};

/// How long the leader may hold back its answer to a fetch if it has no new records. `fetch_wait_ms` shortens this time
/// if the fetch timeout is short.
const FETCH_WAIT_MS_MAX: u64 = 500;
/// How long a voter waits before starting an election after it finds the leader unreachable. This gives the other
/// voters time to notice the failure too, because they reject pre-votes until they have.
const UNREACHABLE_GRACE_MS: u64 = 10;
/// The amount by which voters stagger their elections when they all lose the leader at the same time. It is longer than
/// one round of voting.
const ELECTION_STAGGER_MS: u64 = 50;

impl Raft {
    pub(crate) fn poll_follower(&mut self, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        let Role::Follower(role) = &self.role else {
            debug_assert!(false, "`poll` goes by the role");
            return Ok(());
        };
        let is_voter = self.is_voter();
        if is_voter && role.fetch_deadline <= turn.now && self.shutdown_deadline.is_none() {
            self.become_prospective(turn);
            return Ok(());
        }
        if self.poll_membership(turn) || self.connections.any_in_flight() || !self.may_fetch(turn) {
            return Ok(());
        }
        let Role::Follower(role) = &self.role else { return Ok(()) };
        let (leader, download) = (role.leader, role.download);
        let to = self.destination(leader, &role.endpoints);
        if self.connections.is_backing_off(leader) {
            self.fetch_from_bootstrap(turn)?;
        } else if let Some(to) = to {
            match download {
                Some((id, downloaded)) => self.send_fetch_snapshot(to, id, downloaded, turn),
                None => self.send_fetch(to, turn)?,
            }
        }
        Ok(())
    }

    /// Whether this node may send a fetch. A controller must flush its log first, because the leader takes the fetch
    /// offset as confirmation that all earlier records are on disk.
    fn may_fetch(&self, turn: &RaftTurn<'_>) -> bool {
        !self.settings.is_controller || self.flushed >= turn.log.end_offset()
    }

    pub(crate) fn follower_deadline(&self, role: &Follower) -> Option<u64> {
        let may_stand = self.is_voter() && self.shutdown_deadline.is_none();
        // A membership request cannot be sent while the connections are busy, so ignore its deadline until they are
        // free. The connections' own deadlines wake the node in the meantime.
        let is_free = !self.connections.any_in_flight() && self.connections.is_ready(role.leader);
        let has_update = is_free && self.membership_is_due(role);
        [may_stand.then_some(role.fetch_deadline), has_update.then_some(role.update_deadline)]
            .into_iter()
            .flatten()
            .min()
    }

    /// Fetches from a random bootstrap server or voter, which may know the leader. One request is in flight at a time.
    pub(crate) fn fetch_from_bootstrap(&mut self, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        if self.connections.any_in_flight() || !self.may_fetch(turn) {
            return Ok(());
        }
        let mut servers = self.settings.bootstrap_servers.clone();
        // The voters may have changed since the configuration was written, and a new leader contacts only them.
        let voters = (!self.is_voter()).then(|| self.voters().iter());
        for voter in voters.into_iter().flatten() {
            let Some(to) = self.destination(voter.key.id, &voter.endpoints) else { continue };
            if !servers
                .iter()
                .any(|server| server.id == to.id || (server.host == to.host && server.port == to.port))
            {
                servers.push(to);
            }
        }
        servers.retain(|server| server.id != self.settings.key.id && self.connections.is_ready(server.id));
        if !servers.is_empty() {
            let index = self.random.below(servers.len() as u64) as usize;
            self.send_fetch(servers.swap_remove(index), turn)?;
        }
        Ok(())
    }

    fn send_fetch(&mut self, to: Destination, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        debug_assert!(self.may_fetch(turn), "a controller flushes before it fetches");
        let request = FetchRequest {
            replica: self.settings.key,
            epoch: self.epoch,
            offset: turn.log.end_offset(),
            last_epoch: turn.log.last_epoch(),
            max_wait_ms: self.fetch_wait_ms(),
            max_bytes: self.settings.fetch_bytes_max,
            high_watermark: self.high_watermark.unwrap_or(Offset(-1)),
        };
        let request = self.check_log_with(request, turn)?;
        self.send(to, RequestKind::Fetch, Request::Fetch(request), turn);
        Ok(())
    }

    /// How long the leader may hold back its answer to a fetch: at most half the fetch timeout, so that a live leader
    /// answers twice before the timeout runs out.
    fn fetch_wait_ms(&self) -> i32 {
        i32::try_from(FETCH_WAIT_MS_MAX.min(self.settings.fetch_timeout_ms / 2)).unwrap_or(0)
    }

    fn send_fetch_snapshot(
        &mut self,
        to: Destination,
        id: SnapshotId,
        downloaded: u64,
        turn: &mut RaftTurn<'_>,
    ) {
        let request = Request::FetchSnapshot(FetchSnapshotRequest {
            replica: self.settings.key,
            epoch: self.epoch,
            id,
            position: i64::try_from(downloaded).unwrap_or(i64::MAX),
            max_bytes: self.settings.fetch_snapshot_bytes_max,
        });
        self.send(to, RequestKind::FetchSnapshot, request, turn);
    }

    pub(crate) fn on_fetch_answer(
        &mut self,
        code: RaftErrorCode,
        fetched: Fetched,
        turn: &mut RaftTurn<'_>,
    ) -> Result<bool, Fatal> {
        // After the leader has resigned, a longer log would make this node refuse the vote of a successor whose
        // pre-vote it has granted.
        let follows = matches!(&self.role, Role::Follower(role) if !role.has_leader_resigned);
        if code.is_error() || !follows {
            return Ok(false);
        }
        if let Some(may_repeat) = self.check_fetched(&fetched, turn)? {
            self.restart_fetch_timeout(turn);
            return Ok(may_repeat);
        }
        let mut may_repeat = true;
        if let Some(end) = fetched.diverging {
            self.truncate_to_common(end, turn)?;
        } else if let Some(id) = fetched.snapshot {
            if id.end_offset.0 < 0 || id.epoch.0 < 0 {
                return Ok(false);
            }
            self.begin_download(id, turn)?;
        } else {
            may_repeat = self.append_fetched(&fetched, turn)?;
        }
        self.restart_fetch_timeout(turn);
        Ok(may_repeat)
    }

    /// Restarts the fetch timeout after a response from the leader. Each voter uses a different timeout, so that they
    /// do not all start an election at once if the leader hangs.
    pub(crate) fn restart_fetch_timeout(&mut self, turn: &RaftTurn<'_>) {
        let fetch_timeout = self.settings.fetch_timeout_ms;
        let Role::Follower(Follower { leader, .. }) = &self.role else { return };
        let stagger = self.election_stagger_ms(*leader);
        if let Role::Follower(role) = &mut self.role
            && !role.has_leader_resigned
        {
            role.has_fetched = true;
            role.fetch_deadline = turn.now + fetch_timeout + stagger;
        }
    }

    /// This voter's election delay relative to the first voter, for the case where all voters lose the leader at the
    /// same time.
    fn election_stagger_ms(&self, leader: NodeId) -> u64 {
        let own = self.settings.key.id;
        ELECTION_STAGGER_MS * self.voters().ids().filter(|id| *id != leader && *id < own).count() as u64
    }

    /// Called when this node refuses a pre-vote because its own log is longer. If the leader has resigned, this node
    /// stands without the long backoff of a later successor, after one round in which the others may still elect one.
    pub(crate) fn shorten_successor_backoff(&mut self, turn: &RaftTurn<'_>) {
        let Role::Follower(Follower { leader, has_leader_resigned: true, .. }) = &self.role else { return };
        let wait_ms = ELECTION_STAGGER_MS + self.election_stagger_ms(*leader);
        if let Role::Follower(role) = &mut self.role {
            role.fetch_deadline = role.fetch_deadline.min(turn.now + wait_ms);
        }
    }

    /// Called when this node cannot connect to `peer`. If `peer` is the leader, this node soon starts an election. Each
    /// voter waits for a different time, so that they do not split the vote.
    pub(crate) fn on_peer_unreachable(&mut self, peer: NodeId, turn: &mut RaftTurn<'_>) {
        let wait_ms = UNREACHABLE_GRACE_MS + self.election_stagger_ms(peer);
        if let Role::Follower(role) = &mut self.role
            && role.leader == peer
            && role.has_fetched
        {
            role.has_fetched = false;
            role.fetch_deadline = role.fetch_deadline.min(turn.now + wait_ms);
        }
    }

    /// Returns false if the log has taken none of the records. The leader would send them again at once, so the next
    /// fetch must back off.
    fn append_fetched(&mut self, fetched: &Fetched, turn: &mut RaftTurn<'_>) -> Result<bool, Fatal> {
        debug_assert!(matches!(self.role, Role::Follower(_)), "only a follower appends fetched records");
        let before = turn.log.end_offset();
        if !fetched.records.is_empty() {
            for (offset, record) in turn.log.append_fetched(self.epoch, &fetched.records)? {
                self.quorum.add(offset, &record);
            }
            if turn.log.end_offset() > before {
                turn.out.push(Output::Flush { generation: self.log_generation });
            }
        }
        self.update_follower_high_watermark(fetched.high_watermark, turn)?;
        Ok(fetched.records.is_empty() || turn.log.end_offset() > before)
    }

    /// Truncates a log that has diverged from the leader's log. `leader_end` holds the leader's highest epoch that does
    /// not exceed this log's last epoch, and the end offset of that epoch. The next fetch reveals whether more needs to
    /// be truncated.
    fn truncate_to_common(&mut self, leader_end: EpochEnd, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        debug_assert!(matches!(self.role, Role::Follower(_)), "only a follower truncates");
        let known = self.committed_offset(turn);
        if leader_end.end_offset < known {
            let text = format!(
                "the leader's log ends at {}, below the high watermark {known}",
                leader_end.end_offset
            );
            return Err(Fatal::OtherHistory(text));
        }
        let end = if leader_end.epoch == LeaderEpoch(0) {
            leader_end.end_offset.min(turn.log.end_offset())
        } else {
            let own = turn.log.end_of_epoch(leader_end.epoch);
            if own.epoch == leader_end.epoch {
                own.end_offset.min(leader_end.end_offset)
            } else {
                own.end_offset
            }
        };
        if end < known {
            return Err(Fatal::OtherHistory(format!(
                "a truncation to {end} would drop records below the high watermark {known}"
            )));
        }
        turn.log.truncate_to(end)?;
        self.log_generation += 1;
        self.flushed = self.flushed.min(end);
        self.quorum.truncate_to(end);
        Ok(())
    }

    fn begin_download(&mut self, id: SnapshotId, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        if turn.log.snapshot_size(id)?.is_some() {
            return Ok(());
        }
        turn.log.begin_download(id)?;
        if let Role::Follower(role) = &mut self.role {
            role.download = Some((id, 0));
        }
        Ok(())
    }

    pub(crate) fn on_fetch_snapshot_answer(
        &mut self,
        code: RaftErrorCode,
        chunk: SnapshotChunk,
        turn: &mut RaftTurn<'_>,
    ) -> Result<bool, Fatal> {
        let Role::Follower(role) = &mut self.role else { return Ok(true) };
        let Some((id, downloaded)) = role.download else { return Ok(true) };
        let is_deleted =
            code == RaftErrorCode::SNAPSHOT_NOT_FOUND || chunk.id.end_offset.0 < 0 || chunk.id.epoch.0 < 0;
        if is_deleted {
            role.download = None;
            turn.log.drop_download()?;
            return Ok(true);
        }
        if code.is_error() {
            return Ok(false);
        }
        if chunk.id != id || u64::try_from(chunk.position) != Ok(downloaded) {
            let text = format!(
                "the leader sent the wrong part of a snapshot: requested {id:?} from byte {downloaded}, received \
                 {:?} from byte {}",
                chunk.id, chunk.position
            );
            return Err(Fatal::Protocol(text));
        }
        turn.log.write_download(downloaded, &chunk.bytes)?;
        let downloaded = downloaded + chunk.bytes.len() as u64;
        role.download = Some((id, downloaded));
        if i64::try_from(downloaded).is_ok_and(|downloaded| downloaded >= chunk.size) {
            role.download = None;
            self.finish_download(id, turn)?;
        }
        self.restart_fetch_timeout(turn);
        Ok(true)
    }

    fn finish_download(&mut self, id: SnapshotId, turn: &mut RaftTurn<'_>) -> Result<(), Fatal> {
        if id.end_offset <= turn.log.end_offset() && self.high_watermark.is_some_and(|at| at >= id.end_offset)
        {
            return Err(Fatal::Protocol(format!(
                "the leader sent snapshot {id:?}, but this node already has all of its records"
            )));
        }
        self.check_download(turn)?;
        let records = turn.log.finish_download()?;
        self.quorum.reset_to_snapshot(id, &records);
        self.log_generation += 1;
        self.flushed = id.end_offset;
        turn.out.push(Output::SnapshotLoaded(id));
        self.high_watermark = Some(id.end_offset);
        turn.out.push(Output::HighWatermark(id.end_offset));
        Ok(())
    }
}
