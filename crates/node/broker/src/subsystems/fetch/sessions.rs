//! Incremental fetch sessions (KIP-227): a client lists its partitions once, and responses contain only those that
//! changed. A session belongs to the shard that created it. If the client connects to another shard, it has to start a
//! new session there, because that shard does not know the id of the old one.
//!
//! There are two kinds of fetch session. Those in this module are for consumers, and for followers that fetch
//! by topic name. Followers that fetch by topic id use `replica_sessions`.
//!
//! A consumer's fetch that may wait leaves out the partitions that are idle, and their shards report changes
//! (`session_watch`). Each partition then goes round:
//!
//! ```text
//! Due ── a fetch begins ──> InFetch ── the response ──> WatchedFrom ── a change, or another offset ──> Due
//!                              └──── a change while a fetch waits ───┘
//! ```

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use actor::fetch_part::{FetchConditions, PartitionFetch, TopicKey};
use actor::message::WorkId;
use platform::Time;
use protocol::ErrorCode;

/// A session that has been idle for longer than this expires, and may be evicted in favour of any new session.
const EVICTION_MS: u64 = 120_000;
/// A fetch also reads the idle partitions if that was last done this long ago. A result can change although its partition
/// does not: a replica may have come into the consumer's rack, for example.
const READ_ALL_MS: u64 = 500;

/// The fields of a partition's fetch result that decide whether the response must contain the partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Answered {
    pub error: ErrorCode,
    pub high_watermark: i64,
    pub log_start_offset: i64,
    pub has_records: bool,
    /// True if the result has a diverging epoch or a preferred read replica.
    pub redirects_fetcher: bool,
    /// The offset from which the partition's shard watches it, if it has reported no change since the read.
    pub watched_from: Option<i64>,
}

/// Whether a partition of a session must be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    Due,
    /// The partition has this index in the session's last fetch.
    InFetch(u32),
    /// The partition has no records from this offset on, and its shard will report the next change.
    WatchedFrom(i64),
}

#[derive(Debug)]
struct Cached {
    item: PartitionFetch,
    high_watermark: i64,
    log_start_offset: i64,
    /// Partitions are read in the order of their positions. Those that returned records move to the end, so that each gets
    /// its turn.
    position: u64,
    progress: Progress,
}

impl Cached {
    fn is_idle(&self) -> bool {
        self.progress == Progress::WatchedFrom(self.item.fetch_offset)
    }
}

/// What the sessions leave for the shard to clean up.
#[derive(Debug, Default)]
pub struct Leftovers {
    /// Fetches that still wait, although their session has ended or has a newer fetch.
    pub fetches: VecDeque<WorkId>,
    /// Sessions that have ended, and for which shards may watch partitions.
    pub watched_sessions: VecDeque<i32>,
}

#[derive(Debug)]
struct Session {
    epoch: i32,
    uses_topic_ids: bool,
    privileged: bool,
    /// The principal that has created the session, if the node has an authorizer.
    owner: Option<Arc<str>>,
    created_ms: u64,
    used_ms: u64,
    partitions: BTreeMap<(TopicKey, i32), Cached>,
    next_position: u64,
    /// The conditions of the last fetch that has had its partitions watched.
    watched_with: Option<FetchConditions>,
    /// A fetch from this time on reads all partitions.
    read_all_at_ms: u64,
    /// The fetch that takes the changes of watched partitions.
    waiting: Option<WorkId>,
}

impl Session {
    fn insert(&mut self, item: PartitionFetch, high_watermark: i64, log_start_offset: i64) {
        let item = detached(item);
        let position = self.next_position;
        self.next_position += 1;
        let cached = Cached { item, high_watermark, log_start_offset, position, progress: Progress::Due };
        self.partitions.insert(key_of(&cached.item), cached);
    }

    fn update(&mut self, wanted: Vec<PartitionFetch>, forgotten: &[(TopicKey, i32)]) {
        for item in wanted {
            let Some(cached) = self.partitions.get_mut(&key_of(&item)) else {
                self.insert(item, -1, -1);
                continue;
            };
            // The watch reads with the limit and the epochs of the last read, so only the offset may move on.
            cached.item.fetch_offset = item.fetch_offset;
            if cached.item != item {
                cached.item = PartitionFetch { topic: cached.item.topic.clone(), ..item };
                cached.progress = Progress::Due;
            }
        }
        for key in forgotten {
            self.partitions.remove(key);
        }
    }

    /// Returns the partitions that a new fetch must read, in that order.
    fn begin_fetch(&mut self, now_ms: u64, watch: Option<&FetchConditions>) -> Vec<PartitionFetch> {
        let reads_all =
            watch.is_none() || self.watched_with.as_ref() != watch || now_ms >= self.read_all_at_ms;
        if reads_all {
            self.read_all_at_ms = now_ms + READ_ALL_MS;
            if let Some(conditions) = watch {
                self.watched_with = Some(conditions.clone());
            }
        }
        let mut due: Vec<&mut Cached> =
            self.partitions.values_mut().filter(|cached| reads_all || !cached.is_idle()).collect();
        due.sort_unstable_by_key(|cached| cached.position);
        let mut items = Vec::with_capacity(due.len());
        for cached in due {
            cached.progress = Progress::InFetch(items.len() as u32);
            items.push(cached.item.clone());
        }
        items
    }
}

pub(super) fn next_epoch(epoch: i32) -> i32 {
    if epoch == i32::MAX { 1 } else { epoch + 1 }
}

pub(super) fn unused_id(random: &mut platform::Random, is_used: impl Fn(i32) -> bool) -> i32 {
    loop {
        let id = (random.below(i32::MAX as u64 - 1) + 1) as i32;
        if !is_used(id) {
            return id;
        }
    }
}

fn key_of(item: &PartitionFetch) -> (TopicKey, i32) {
    (item.topic.clone(), item.partition)
}

/// Copies the topic name out of the request frame. Otherwise the name, which is a slice of the frame, would keep the
/// whole frame in memory for as long as the session lives.
fn detached(item: PartitionFetch) -> PartitionFetch {
    let topic = TopicKey { id: item.topic.id, name: item.topic.name.detached() };
    PartitionFetch { topic, ..item }
}

/// The kind of a fetch, which decides which partitions the response contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FetchKind {
    Sessionless,
    /// The response contains all requested partitions. A new session is created for them unless the session cache is
    /// full.
    Full {
        privileged: bool,
        uses_topic_ids: bool,
    },
    /// The response contains only partitions that changed.
    Incremental {
        session: i32,
    },
}

/// The session fields of a fetch request.
#[derive(Clone, Copy, Debug)]
pub struct SessionRequest<'a> {
    pub session: i32,
    pub epoch: i32,
    pub uses_topic_ids: bool,
    /// True if the fetch comes from a follower.
    pub privileged: bool,
    /// The conditions of the fetch, if it has its partitions watched and can therefore leave out the idle ones.
    pub watch: Option<&'a FetchConditions>,
}

/// All sessions of a shard.
#[derive(Debug)]
pub struct FetchSessions {
    slots: usize,
    sessions: BTreeMap<i32, Session>,
    /// The number of partitions in all sessions.
    partitions: usize,
    pub evictions: u64,
    pub leftovers: Leftovers,
}

impl FetchSessions {
    pub fn new(slots: usize) -> FetchSessions {
        FetchSessions {
            slots,
            sessions: BTreeMap::new(),
            partitions: 0,
            evictions: 0,
            leftovers: Leftovers::default(),
        }
    }

    /// The maximum number of sessions on the node.
    pub fn slots(&self) -> usize {
        self.slots
    }

    pub fn contains(&self, id: i32) -> bool {
        self.sessions.contains_key(&id)
    }

    pub fn partitions(&self, id: i32) -> impl Iterator<Item = &(TopicKey, i32)> {
        self.sessions.get(&id).into_iter().flat_map(|session| session.partitions.keys())
    }

    pub fn set_owner(&mut self, id: i32, owner: Option<Arc<str>>) {
        if let Some(session) = self.sessions.get_mut(&id) {
            session.owner = owner;
        }
    }

    /// Whether the session exists and belongs to another principal.
    pub fn is_of_other(&self, id: i32, principal: &str) -> bool {
        self.sessions.get(&id).is_some_and(|session| session.owner.as_deref() != Some(principal))
    }

    pub fn len(&self) -> usize {
        self.sessions.len()
    }

    pub fn partition_count(&self) -> usize {
        self.partitions
    }

    /// Updates the session and returns the partitions to read, in that order.
    pub fn begin(
        &mut self,
        now: Time,
        request: SessionRequest<'_>,
        wanted: Vec<PartitionFetch>,
        forgotten: &[(TopicKey, i32)],
    ) -> Result<(FetchKind, Vec<PartitionFetch>), ErrorCode> {
        let SessionRequest { session: id, epoch, uses_topic_ids, privileged, watch } = request;
        if epoch <= 0 {
            if id != 0 {
                self.remove(id);
            }
            let full = FetchKind::Full { privileged, uses_topic_ids };
            return Ok((if epoch == 0 { full } else { FetchKind::Sessionless }, wanted));
        }
        let session = self.sessions.get_mut(&id).ok_or(ErrorCode::FetchSessionIdNotFound)?;
        if session.epoch != epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        if session.uses_topic_ids != uses_topic_ids {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        let before = session.partitions.len();
        session.update(wanted, forgotten);
        self.partitions = self.partitions + session.partitions.len() - before;
        if session.partitions.is_empty() {
            self.remove(id);
            return Ok((FetchKind::Sessionless, Vec::new()));
        }
        session.epoch = next_epoch(epoch);
        session.used_ms = now.monotonic_ms();
        self.leftovers.fetches.extend(session.waiting.take());
        Ok((FetchKind::Incremental { session: id }, session.begin_fetch(now.monotonic_ms(), watch)))
    }

    /// Removes the sessions that are no longer used. Their clients may have died, or have tried to close them through a new
    /// connection to another shard.
    pub fn expire(&mut self, now: Time) {
        debug_assert_eq!(
            self.partitions,
            self.sessions.values().map(|session| session.partitions.len()).sum::<usize>()
        );
        let is_abandoned = |session: &Session| {
            session.waiting.is_none() && now.monotonic_ms().saturating_sub(session.used_ms) > EVICTION_MS
        };
        let abandoned = self.sessions.iter().filter(|(_, session)| is_abandoned(session));
        let ids: Vec<i32> = abandoned.map(|(id, _)| *id).collect();
        for id in ids {
            self.remove(id);
        }
    }

    pub fn waiting(&self, session: i32) -> Option<WorkId> {
        self.sessions.get(&session)?.waiting
    }

    pub fn set_waiting(&mut self, now: Time, session: i32, waiting: Option<WorkId>) {
        if let Some(session) = self.sessions.get_mut(&session) {
            session.waiting = waiting;
            session.used_ms = now.monotonic_ms();
        }
    }

    fn cached(&self, session: i32, item: &PartitionFetch) -> Option<&Cached> {
        self.sessions.get(&session)?.partitions.get(&key_of(item))
    }

    /// What the client has last asked of the partition that `item` names.
    pub fn item(&self, session: i32, item: &PartitionFetch) -> Option<&PartitionFetch> {
        Some(&self.cached(session, item)?.item)
    }

    pub fn progress(&self, session: i32, item: &PartitionFetch) -> Option<Progress> {
        Some(self.cached(session, item)?.progress)
    }

    pub fn set_progress(&mut self, session: i32, item: &PartitionFetch, progress: Progress) {
        if let Some(session) = self.sessions.get_mut(&session)
            && let Some(cached) = session.partitions.get_mut(&key_of(item))
        {
            cached.progress = progress;
        }
    }

    pub fn idle_items(&self, session: i32) -> Vec<PartitionFetch> {
        let partitions =
            self.sessions.get(&session).into_iter().flat_map(|session| session.partitions.values());
        partitions.filter(|cached| cached.is_idle()).map(|cached| cached.item.clone()).collect()
    }

    /// Makes the next fetch of each session read all its partitions.
    pub fn read_all_next(&mut self) {
        for session in self.sessions.values_mut() {
            session.read_all_at_ms = 0;
        }
    }

    /// Whether an incremental response must include this partition. Also stores its high watermark and log start
    /// offset, to compare with at the next fetch. `item` must be one of those returned by `begin`.
    pub fn must_answer(&mut self, session: i32, item: &PartitionFetch, answered: Answered) -> bool {
        let Some(session) = self.sessions.get_mut(&session) else { return true };
        let Some(cached) = session.partitions.get_mut(&key_of(item)) else { return true };
        let changed = answered.has_records
            || answered.redirects_fetcher
            || answered.error != ErrorCode::None
            || cached.high_watermark != answered.high_watermark
            || cached.log_start_offset != answered.log_start_offset;
        // After an error, cache -1 as the high watermark. It differs from every real offset, which forces the partition
        // to be included in the next response.
        let failed = answered.error != ErrorCode::None;
        cached.high_watermark = if failed { -1 } else { answered.high_watermark };
        cached.log_start_offset = answered.log_start_offset;
        if let Some(offset) = answered.watched_from {
            cached.progress = Progress::WatchedFrom(offset);
        }
        if answered.has_records {
            cached.position = session.next_position;
            session.next_position += 1;
        }
        changed
    }

    /// Creates a session with the partitions of a full fetch. Returns the session id, or 0 if the session cache has no
    /// capacity.
    pub fn create(
        &mut self,
        now: Time,
        random: &mut platform::Random,
        kind: FetchKind,
        sessions_elsewhere: usize,
        answered: impl ExactSizeIterator<Item = (PartitionFetch, Answered)>,
    ) -> i32 {
        let FetchKind::Full { privileged, uses_topic_ids } = kind else {
            debug_assert!(false, "only a full fetch creates a session");
            return 0;
        };
        let count = answered.len();
        let is_full = self.sessions.len() + sessions_elsewhere >= self.slots;
        if count == 0 || is_full && !self.evict(now, privileged, count) {
            return 0;
        }
        let id = unused_id(random, |id| self.contains(id));
        let mut session = Session {
            epoch: 1,
            uses_topic_ids,
            privileged,
            owner: None,
            created_ms: now.monotonic_ms(),
            used_ms: now.monotonic_ms(),
            partitions: BTreeMap::new(),
            next_position: 0,
            watched_with: None,
            read_all_at_ms: 0,
            waiting: None,
        };
        for (item, answered) in answered {
            let failed = answered.error != ErrorCode::None;
            let high_watermark = if failed { -1 } else { answered.high_watermark };
            session.insert(item, high_watermark, answered.log_start_offset);
        }
        self.partitions += session.partitions.len();
        self.sessions.insert(id, session);
        id
    }

    fn remove(&mut self, id: i32) {
        let Some(session) = self.sessions.remove(&id) else { return };
        self.partitions -= session.partitions.len();
        self.leftovers.fetches.extend(session.waiting);
        if session.watched_with.is_some() {
            self.leftovers.watched_sessions.push_back(id);
        }
    }

    /// Evicts a session of this shard for a new one of `size` partitions. Returns false if none may be evicted.
    fn evict(&mut self, now: Time, privileged: bool, size: usize) -> bool {
        let now_ms = now.monotonic_ms();
        let idle = self.sessions.iter().min_by_key(|(_, session)| session.used_ms);
        let evicted = match idle {
            Some((id, session)) if now_ms.saturating_sub(session.used_ms) > EVICTION_MS => Some(*id),
            _ => self.evictable_session(now_ms, privileged, size),
        };
        let Some(evicted) = evicted else { return false };
        self.remove(evicted);
        self.evictions += 1;
        true
    }

    /// Finds the smallest active session that may be evicted for a new session with `size` partitions. A new follower
    /// session may evict any consumer session. In all other cases, the evicted session must be of the same kind as the
    /// new one, older than `EVICTION_MS`, and no larger than `size`.
    fn evictable_session(&self, now_ms: u64, privileged: bool, size: usize) -> Option<i32> {
        let evictable = |session: &Session| {
            now_ms.saturating_sub(session.created_ms) > EVICTION_MS || privileged && !session.privileged
        };
        let (rank, id) = self
            .sessions
            .iter()
            .filter(|(_, session)| evictable(session))
            .map(|(id, session)| ((session.privileged, session.partitions.len()), *id))
            .min()?;
        ((privileged, size) >= rank).then_some(id)
    }
}

#[cfg(test)]
mod tests {
    use platform::Random;

    use protocol::Str;
    use types::Uuid;

    use super::*;

    const FULL: SessionRequest<'_> =
        SessionRequest { session: 0, epoch: 0, uses_topic_ids: true, privileged: false, watch: None };

    fn item(partition: i32, fetch_offset: i64) -> PartitionFetch {
        PartitionFetch {
            topic: TopicKey { id: Uuid([1; 16]), name: Str::default() },
            partition,
            fetch_offset,
            max_bytes: 1000,
            current_leader_epoch: -1,
            last_fetched_epoch: -1,
            log_start_offset: -1,
        }
    }

    fn answer(high_watermark: i64) -> Answered {
        Answered {
            error: ErrorCode::None,
            high_watermark,
            log_start_offset: 0,
            has_records: false,
            redirects_fetcher: false,
            watched_from: None,
        }
    }

    fn at(ms: u64) -> Time {
        Time { monotonic_us: ms * 1000, wall_ms: 0 }
    }

    fn create(sessions: &mut FetchSessions, ms: u64, partitions: i32) -> i32 {
        let items: Vec<_> = (0..partitions).map(|p| item(p, 0)).collect();
        let (kind, items) = sessions.begin(at(ms), FULL, items, &[]).unwrap();
        let answered: Vec<_> = items.into_iter().map(|item| (item, answer(5))).collect();
        sessions.create(at(ms), &mut Random::new(ms), kind, 0, answered.into_iter())
    }

    #[test]
    fn incremental_responses_contain_only_changes() {
        let mut sessions = FetchSessions::new(10);
        let id = create(&mut sessions, 0, 3);
        let request = SessionRequest { session: id, epoch: 1, ..FULL };
        let (kind, items) = sessions.begin(at(1), request, vec![item(1, 7)], &[]).unwrap();
        assert_eq!(kind, FetchKind::Incremental { session: id });
        assert_eq!(
            items.iter().map(|i| (i.partition, i.fetch_offset)).collect::<Vec<_>>(),
            [(0, 0), (1, 7), (2, 0)]
        );
        assert!(!sessions.must_answer(id, &items[0], answer(5)));
        assert!(sessions.must_answer(id, &items[1], answer(6)));
        let failed = Answered { error: ErrorCode::NotLeaderOrFollower, ..answer(5) };
        assert!(sessions.must_answer(id, &items[2], failed));
        assert!(sessions.must_answer(id, &items[2], answer(5)), "shown again after an error");
    }

    #[test]
    fn partitions_that_returned_records_are_read_last() {
        let mut sessions = FetchSessions::new(10);
        let id = create(&mut sessions, 0, 4);
        let orders = [(1, [0, 1, 2, 3], &[0, 2][..]), (2, [1, 3, 0, 2], &[1]), (3, [3, 0, 2, 1], &[])];
        for (epoch, order, with_records) in orders {
            let request = SessionRequest { session: id, epoch, ..FULL };
            let (_, items) = sessions.begin(at(1), request, vec![], &[]).unwrap();
            assert_eq!(items.iter().map(|item| item.partition).collect::<Vec<_>>(), order);
            for item in &items {
                let has_records = with_records.contains(&item.partition);
                assert_eq!(
                    sessions.must_answer(id, item, Answered { has_records, ..answer(5) }),
                    has_records
                );
            }
        }
    }

    #[test]
    fn requests_that_do_not_fit_the_session_are_refused() {
        let mut sessions = FetchSessions::new(10);
        let id = create(&mut sessions, 0, 1);
        for (request, error) in [
            (SessionRequest { session: id + 1, epoch: 1, ..FULL }, ErrorCode::FetchSessionIdNotFound),
            (SessionRequest { session: id, epoch: 2, ..FULL }, ErrorCode::InvalidFetchSessionEpoch),
            (
                SessionRequest { session: id, epoch: 1, uses_topic_ids: false, ..FULL },
                ErrorCode::FetchSessionTopicIdError,
            ),
        ] {
            assert_eq!(sessions.begin(at(0), request, vec![], &[]).unwrap_err(), error);
        }
        // Epoch -1 closes the session.
        let last = SessionRequest { session: id, epoch: -1, ..FULL };
        assert_eq!(sessions.begin(at(0), last, vec![item(0, 0)], &[]).unwrap().0, FetchKind::Sessionless);
        assert_eq!(sessions.len(), 0);
        assert_eq!(sessions.partition_count(), 0);
    }

    #[test]
    fn a_session_without_partitions_ends() {
        let mut sessions = FetchSessions::new(10);
        let id = create(&mut sessions, 0, 1);
        let request = SessionRequest { session: id, epoch: 1, ..FULL };
        let forgotten = [(item(0, 0).topic, 0)];
        // As in Kafka, a partition that is both listed and forgotten leaves the session.
        let (kind, items) = sessions.begin(at(0), request, vec![item(0, 1)], &forgotten).unwrap();
        assert_eq!((kind, items.len(), sessions.len()), (FetchKind::Sessionless, 0, 0));
    }

    #[test]
    fn sessions_are_displaced_when_idle_or_old_and_smaller() {
        for (ms, size, granted) in [(1000, 9, false), (EVICTION_MS + 1, 1, true)] {
            let mut sessions = FetchSessions::new(1);
            assert_ne!(create(&mut sessions, 0, 2), 0);
            assert_eq!(create(&mut sessions, ms, size) != 0, granted, "at {ms}");
        }
        let mut sessions = FetchSessions::new(1);
        let id = create(&mut sessions, 0, 2);
        let used = SessionRequest { session: id, epoch: 1, ..FULL };
        sessions.begin(at(EVICTION_MS), used, vec![], &[]).unwrap();
        assert_eq!(create(&mut sessions, EVICTION_MS + 10, 1), 0, "smaller than the old one");
        assert_ne!(create(&mut sessions, EVICTION_MS + 10, 3), 0, "larger than the old one");
        assert_eq!(sessions.evictions, 1);
    }
}
