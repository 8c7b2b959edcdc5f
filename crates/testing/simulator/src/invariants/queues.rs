//! Invariants of a share group that has dead letters and delays.
//!
//! - A record whose acceptance or rejection was confirmed is never delivered again.
//! - After a confirmed release, a record comes with a higher delivery count, whichever leader and share coordinator it
//!   has by then. The count never exceeds the limit.
//! - While one leader has the partition, a record is not delivered to a second consumer within its lock, which
//!   a renewal starts again.
//! - With `read_committed`, no record of a transaction is delivered unless its producer has asked for the commit.
//! - No record is delivered before its time, or before its retry delay has passed, whatever crashes meanwhile.
//! - In the end each record is accepted or has one dead letter, never both unless its lock ended before the acceptance.
//!   A record that no consumer has rejected has a letter only after as many deliveries as the limit allows.
//! - The headers of a letter name its record, its group, and why the record was given up.
//! - With key order, no record is delivered while an earlier one of its key is locked, or after a later one of its key.
//!
//! A deposed leader may still deliver from its memory, as in Kafka. So deliveries count only if the node was the newest
//! leader from the request to the response.
//!
//! The workers are not members, and may fetch before the group has recorded that the state exists. Until then a new
//! coordinator creates the state again, as in Kafka. So a delivery before any assignment, and its outcome, may be
//! forgotten. The later deliveries of the same job are checked.

use std::collections::{BTreeMap, BTreeSet};

use metadata::image::{ConfigResource, MetadataImage};
use types::{TopicIdPartition, Uuid};

use crate::clock::{Clock, NORMAL_PACE};

pub const GROUP: &str = "workers";
pub const TOPIC: &str = "jobs";
pub const DEAD_LETTER_TOPIC: &str = "dlq.jobs";
/// It has the name of a topic for dead letters, but does not accept them.
pub const DISABLED_LETTER_TOPIC: &str = "dlq.disabled";
/// It accepts a dead letter only without the copy of a large job.
pub const SMALL_LETTER_TOPIC: &str = "dlq.small";
pub const SMALL_LETTER_BYTES_MAX: usize = 1000;
pub const DRILL_TOPIC: &str = "drills";
pub const PARTITIONS: i32 = 2;
pub const LOCK_MS: u64 = 1000;
pub const LOCKS_MAX: usize = 100;
/// The shortest session and heartbeat interval that a group may have.
pub const SESSION_MS: u64 = 500;
pub const HEARTBEAT_MS: u64 = 100;
pub const DELIVERY_LIMIT: i16 = 3;

pub const GAP: i8 = 0;
pub const ACCEPT: i8 = 1;
pub const RELEASE: i8 = 2;
pub const REJECT: i8 = 3;
pub const RENEW: i8 = 4;

/// A partition and an offset.
pub type JobId = (i32, i64);

/// A client, and the number of its share session.
pub type Session = (usize, u64);

#[derive(Clone, Copy, Debug)]
pub struct Delivery {
    pub session: Session,
    pub count: i16,
    /// When the fetch was sent.
    pub asked_at: u64,
    /// The leader epoch and `Model::restarts`, if they were the same from the request to the response.
    pub leadership: Option<(i32, u64)>,
}

impl Delivery {
    fn is_before(self, time: Option<u64>) -> bool {
        time.is_none_or(|time| self.asked_at < time)
    }
}

#[derive(Debug, Default)]
struct Job {
    key: Option<u64>,
    has_early_delivery: bool,
    is_delayed: bool,
    /// Whether a delivery from before the assignment may have ended with a dead letter.
    may_have_early_letter: bool,
    /// The last delivery, until its consumer acknowledges it.
    holder: Option<Delivery>,
    last_delivery: Option<Delivery>,
    may_be_accepted: bool,
    may_be_rejected: bool,
    /// The confirmed acceptance or rejection, and when the confirmation arrived.
    settled: Option<(i8, u64)>,
    /// The delivery count of the last confirmed release, and when the release was sent.
    released: Option<(i16, u64)>,
    /// The highest delivery count whose release was confirmed, and when the confirmation arrived.
    counted: Option<(i16, u64)>,
    /// The offset of the dead letter.
    letter: Option<i64>,
}

#[derive(Default)]
pub struct Queues {
    pub is_used: bool,
    /// True if no crash in this run can lose acknowledged records of the topics. Otherwise nothing is checked.
    pub is_checked: bool,
    pub retry_delay_ms: u64,
    pub has_transactions: bool,
    pub orders_keys: bool,
    /// The numbers of the transactions that may be committed.
    pub asked_to_commit: BTreeSet<i64>,
    pub topic_id: Option<Uuid>,
    pub drill_topic_id: Option<Uuid>,
    /// Topic id and number of partitions of `__share_group_state`.
    pub state_topic: Option<(Uuid, i32)>,
    pub dead_letter_partition: Option<TopicIdPartition>,
    /// When a member first had all partitions.
    pub assigned_at: Option<u64>,
    jobs: BTreeMap<JobId, Job>,
    /// The delivered jobs of each key, each with the time of its first delivery.
    by_key: BTreeMap<u64, BTreeMap<JobId, u64>>,
    /// Deliveries within a lock, with their times. They are wrong if the holder's session turns out to be alive.
    suspicions: Vec<(Session, u64, String)>,
    /// The highest pace that a node's clocks have had, and the lowest and highest sum of their jumps.
    pace_max: u64,
    jumps_ms: (i64, i64),
    /// No node can have believed that it is later.
    latest_wall_ms: i64,
}

impl Queues {
    pub fn update_topics(&mut self, image: &MetadataImage, is_lossless: bool) {
        let id = |name| image.topics.by_name(name).map(|topic| topic.id);
        self.topic_id = id(TOPIC);
        self.drill_topic_id = id(DRILL_TOPIC);
        let states = image.topics.by_name("__share_group_state");
        self.state_topic = states.map(|topic| (topic.id, topic.partitions.len() as i32));
        self.dead_letter_partition =
            id(DEAD_LETTER_TOPIC).map(|topic_id| TopicIdPartition { topic_id, partition: 0 });
        let offsets = image.properties(&ConfigResource::topic("__consumer_offsets"));
        self.is_checked = self.topic_id.is_some() && (is_lossless || offsets.contains_key("flush.messages"));
    }

    pub fn note_clock(&mut self, clock: &Clock, now: u64) {
        self.pace_max = self.pace_max.max(clock.pace());
        self.jumps_ms = (self.jumps_ms.0.min(clock.offset_ms), self.jumps_ms.1.max(clock.offset_ms));
        let wall_ms = clock.time(now).wall_ms - clock.offset_ms + self.jumps_ms.1;
        self.latest_wall_ms = self.latest_wall_ms.max(wall_ms);
    }

    /// Whether a clock has been set back so far that a delayed record may not be due by the end of the run.
    pub fn may_be_late(&self) -> bool {
        self.jumps_ms.0 < -3000
    }

    /// The shortest time in which a node's clock can advance by so many milliseconds.
    pub fn at_least_us(&self, ms: u64) -> u64 {
        ms * 990 * NORMAL_PACE / self.pace_max.max(NORMAL_PACE)
    }

    pub fn on_produced(&mut self, id: JobId, key: Option<u64>, is_delayed: bool) {
        let job = self.jobs.entry(id).or_default();
        job.key = key;
        job.is_delayed = is_delayed;
    }

    /// `due_ms` is the time in the record's header, or 0, or the negative number of the record's transaction.
    pub fn on_delivered(&mut self, now: u64, id: JobId, due_ms: i64, new: Delivery) -> Result<(), String> {
        let (lock_us, delay_us) = (self.at_least_us(LOCK_MS), self.at_least_us(self.retry_delay_ms));
        let job = self.jobs.entry(id).or_default();
        if !(1..=DELIVERY_LIMIT).contains(&new.count) {
            return Err(format!("job {id:?} has the delivery count {}", new.count));
        }
        if due_ms < 0 && !self.asked_to_commit.contains(&-due_ms) {
            return Err(format!("job {id:?} was delivered, but its transaction is not committed"));
        }
        if due_ms > self.latest_wall_ms + 1 {
            return Err(format!("job {id:?} was delivered {} ms early", due_ms - self.latest_wall_ms));
        }
        // The producer may not have got its response.
        job.is_delayed |= due_ms > 0;
        job.last_delivery = Some(new);
        job.may_have_early_letter |= new.is_before(self.assigned_at) && new.count == DELIVERY_LIMIT;
        if new.leadership.is_none() || new.is_before(self.assigned_at) {
            return Ok(());
        }
        if let Some((kind, _)) = job.settled.filter(|(_, at)| *at < new.asked_at) {
            return Err(format!("job {id:?} was delivered again after an acknowledgement of type {kind}"));
        }
        if let Some((count, _)) = job.counted.filter(|(count, at)| new.count <= *count && *at < new.asked_at)
        {
            return Err(format!(
                "job {id:?} has the delivery count {} after delivery {count} was released",
                new.count
            ));
        }
        if job.released.is_some_and(|(count, at)| new.count > count && now < at + delay_us) {
            return Err(format!("job {id:?} was delivered again within its retry delay"));
        }
        if let Some(old) = job.holder.replace(new)
            && old.leadership == new.leadership
            && old.count <= new.count
            && now < old.asked_at.min(new.asked_at) + lock_us
        {
            self.suspicions.push((
                old.session,
                now,
                format!("job {id:?} was delivered twice within its lock"),
            ));
        }
        Ok(())
    }

    /// Called after `on_delivered` for a job with a key. No two partitions have the same key.
    pub fn check_key_order(&mut self, now: u64, id: JobId, key: u64, new: Delivery) -> Result<(), String> {
        let lock_us = self.at_least_us(LOCK_MS);
        let job = self.jobs.entry(id).or_default();
        job.key = Some(key);
        job.has_early_delivery |= new.is_before(self.assigned_at);
        if job.has_early_delivery {
            return Ok(());
        }
        let delivered = self.by_key.entry(key).or_default();
        delivered.entry(id).or_insert(now);
        if new.leadership.is_none() {
            return Ok(());
        }
        if let Some((later, _)) = delivered.iter().find(|(other, at)| **other > id && **at < new.asked_at) {
            return Err(format!("job {id:?} was delivered after a later job of its key, {later:?}"));
        }
        for (earlier, _) in delivered.range(..id) {
            if let Some(held) = self.jobs[earlier].holder
                && held.leadership == new.leadership
                && now < held.asked_at + lock_us
            {
                let violation = format!(
                    "job {id:?} was delivered while an earlier job of its key was locked, {earlier:?}"
                );
                self.suspicions.push((held.session, now, violation));
            }
        }
        Ok(())
    }

    /// Called when a session has served a request that was sent at `asked_at`.
    pub fn on_session_alive(&mut self, session: Session, asked_at: u64) -> Result<(), String> {
        match self.suspicions.iter().find(|(of, at, _)| *of == session && *at <= asked_at) {
            Some((.., violation)) => Err(violation.clone()),
            None => Ok(()),
        }
    }

    pub fn on_acknowledging(&mut self, id: JobId, kind: i8) {
        let job = self.jobs.entry(id).or_default();
        job.holder = None;
        job.may_be_accepted |= kind == ACCEPT;
        job.may_be_rejected |= kind == REJECT;
        job.may_have_early_letter |=
            kind == REJECT && job.last_delivery.is_some_and(|last| last.is_before(self.assigned_at));
    }

    /// Called when a renewal that was sent at `asked_at` is confirmed.
    pub fn on_renewed(&mut self, id: JobId, session: Session, asked_at: u64) {
        let holder = self.jobs.get_mut(&id).and_then(|job| job.holder.as_mut());
        holder.into_iter().filter(|held| held.session == session).for_each(|held| held.asked_at = asked_at);
    }

    /// Called when an acknowledgement of the delivery `count`, sent at `asked_at`, is confirmed.
    pub fn on_acknowledged(&mut self, (asked_at, now): (u64, u64), id: JobId, kind: i8, count: i16) {
        let lock_us = self.at_least_us(LOCK_MS);
        let job = self.jobs.entry(id).or_default();
        if job.last_delivery.is_some_and(|last| last.is_before(self.assigned_at)) {
            return;
        }
        // The record may be finished already: by a later delivery, or because the lock of its last one has ended.
        let is_late = job.last_delivery.is_some_and(|last| {
            count < last.count || count == DELIVERY_LIMIT && now >= last.asked_at + lock_us
        });
        match kind {
            RELEASE => {
                job.released = Some((count, asked_at));
                job.counted = job.counted.filter(|(highest, _)| *highest >= count).or(Some((count, now)));
            }
            // As in Kafka, the broker confirms and ignores an acknowledgement below the start offset.
            _ if is_late => {}
            _ => job.settled = Some((kind, now)),
        }
    }

    pub fn on_letter(&mut self, offset: i64, id: JobId, count: i16) -> Result<(), String> {
        let job = self.jobs.entry(id).or_default();
        if let Some(other) = job.letter.replace(offset).filter(|other| *other != offset)
            && !job.may_have_early_letter
        {
            return Err(format!("job {id:?} has two dead letters, at {other} and {offset}"));
        }
        match job.may_be_rejected || count == DELIVERY_LIMIT {
            true => Ok(()),
            false => Err(format!("job {id:?} was given up after {count} deliveries")),
        }
    }

    /// The first record that has not come to a proper end.
    pub fn unfinished(&self) -> Option<String> {
        let is_finished = |job: &Job| match job.settled {
            Some((kind, _)) => {
                job.letter.is_some() == (kind == REJECT) || (kind == ACCEPT && job.may_have_early_letter)
            }
            None => {
                let may_wait = job.is_delayed || job.key.is_some();
                job.letter.is_some() || job.may_be_accepted || may_wait && self.may_be_late()
            }
        };
        let (id, job) = self.jobs.iter().find(|(_, job)| !is_finished(job))?;
        Some(format!("job {id:?} must be either accepted or a dead letter: {job:?}"))
    }
}

/// Checks the headers of a dead letter that are not numbers.
pub fn check_letter_texts(id: JobId, count: i16, [topic, group, message]: [&str; 3]) -> Result<(), String> {
    let reason = if count < DELIVERY_LIMIT { "rejected" } else { "delivery count" };
    if topic == TOPIC && group == GROUP && message.contains(reason) {
        return Ok(());
    }
    Err(format!("the letter of job {id:?} after delivery {count} names {topic:?}, {group:?} and {message:?}"))
}
