//! Tells the operator of damage: in events, findings and metrics, and in the answers to the commands.

use std::ops::Range;
use std::path::PathBuf;

use actor::cluster_event::{EventKind, examples, list_examples};
use actor::findings::{Finding, Impact};
use actor::message::OffsetLookup;
use actor::metrics::DamagedLog;
use protocol::ErrorCode;
use protocol::extensions::repair::{DIGEST_AT, DIGEST_RANGE, Digest, GIVE_UP, LOST, State, VERIFY};
use protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use storage::Damage;
use types::{Offset, TopicIdPartition};

use super::{Obstacle, Repairs};
use crate::partitions::{Partition, Partitions, empty_offset_result};
use crate::runtime::{Timer, Turn};
use crate::subsystems::findings::{Check, topic_of};

const LOG_DAMAGED: &str = "log_damaged";
const LOG_REPAIRED: &str = "log_repaired";
const LOG_LOST_RECORDS: &str = "log_lost_records";
const HISTORY_MAX: usize = 100;
/// How long a repair stays a finding, unless the node restarts.
const HISTORY_US: u64 = 7 * 86_400_000_000;

pub(super) struct Repaired {
    id: TopicIdPartition,
    directory: PathBuf,
    offsets: Range<Offset>,
    /// The replica had to lead without these records.
    fate: Fate,
    at_us: u64,
}

/// What has become of the damaged records.
enum Fate {
    Restored,
    /// An operator has given them up.
    Discarded,
    /// They were at the end of the log, so new records get their offsets.
    Lost,
}

impl Repairs {
    /// Reports what the surveys have found since the last call.
    pub(super) fn report_damage(&mut self, turn: &mut Turn, partition: &Partition) {
        let all = partition.log.stored.damage();
        let reported = &mut self.damaged.entry(partition.id).or_default().reported;
        let is_new = |damage: &&Damage| {
            !reported.iter().any(|known| known.offsets.end == damage.offsets.end && known.file == damage.file)
        };
        let mut new = Vec::from_iter(all.iter().filter(is_new).cloned());
        *reported = all;
        let name = partition.name();
        for index in new.extract_if(.., |damage| damage.position.is_none()) {
            report_index(turn, partition, &index);
        }
        let Some(Damage { file, position: Some(position), reason, .. }) = new.first() else { return };
        let text = format!(
            "{name} is damaged at {}, and these records are not served: {} at position {position}: {reason}",
            offsets_of(&new),
            file.display()
        );
        turn.report(EventKind::LogDamaged, text);
    }

    pub(super) fn report_repair(
        &mut self,
        turn: &mut Turn,
        partition: &Partition,
        replaced: &[Damage],
        kept_in: Option<PathBuf>,
    ) {
        let Some(offsets) = span_of(replaced) else { return };
        let given_up = self.damaged.get(&partition.id).and_then(|damaged| damaged.given_up.as_ref());
        let (what, fate) = if replaced.iter().all(|damage| damage.position.is_none()) {
            ("has rebuilt its indexes", Fate::Restored)
        } else if given_up
            .is_some_and(|given_up| given_up.start < offsets.end && offsets.start < given_up.end)
        {
            ("has given up the records that no replica had intact", Fate::Discarded)
        } else if partition.log.stored.is_tiered() {
            ("is repaired from other replicas or the object store", Fate::Restored)
        } else {
            ("is repaired from other replicas", Fate::Restored)
        };
        let directory = partition.log.stored.directory();
        let kept =
            kept_in.map(|path| format!(". The damaged bytes are in {}", path.display())).unwrap_or_default();
        let text = format!(
            "{} {what}, at {}. Check the disk of {}{kept}",
            partition.name(),
            offsets_of(replaced),
            directory.display()
        );
        turn.report(EventKind::LogRepaired, text);
        self.remember(turn, partition, offsets, fate);
    }

    pub(super) fn report_restored_file(&mut self, turn: &mut Turn, partition: &Partition, damage: &Damage) {
        let name = partition.name();
        let file = damage.file.display();
        turn.report(EventKind::LogDamaged, format!("{name} has a damaged file {file}: {}", damage.reason));
        turn.report(EventKind::LogRepaired, format!("{name} has restored {file}. Check its disk"));
        self.remember(turn, partition, damage.offsets.clone(), Fate::Restored);
    }

    /// Called when a replica whose log was found too short is in sync again.
    pub(super) fn report_lost_end(&mut self, turn: &mut Turn, partition: &Partition, lost_end: Offset) {
        let name = partition.name();
        let end = partition.log.log_end_offset();
        let directory = partition.log.stored.directory().display();
        if partition.replica.is_leader() && end < lost_end {
            let text = format!(
                "{name} has lost the offsets {end} to {}, which were synced, and no replica with them has returned. This \
                 replica leads without them. Check the disk of {directory}",
                lost_end.plus(-1)
            );
            turn.report(EventKind::LogDamaged, text);
            self.remember(turn, partition, end..lost_end, Fate::Lost);
        } else {
            let text = format!(
                "{name} had lost records below offset {lost_end}, and is in sync again. Check the disk of {directory}"
            );
            turn.report(EventKind::LogRepaired, text);
            self.remember(turn, partition, partition.log.log_start_offset()..lost_end, Fate::Restored);
        }
    }

    fn remember(&mut self, turn: &mut Turn, partition: &Partition, offsets: Range<Offset>, fate: Fate) {
        if self.history.len() == HISTORY_MAX {
            self.history.pop_front();
        }
        let directory = partition.log.stored.directory().to_owned();
        self.history.push_back(Repaired {
            id: partition.id,
            directory,
            offsets,
            fate,
            at_us: turn.now.monotonic_us,
        });
        turn.timers.set(Timer::Findings, turn.now.monotonic_us);
    }

    pub fn add_findings(&mut self, check: &mut Check, partitions: &Partitions) {
        for (id, damaged) in &self.damaged {
            let found = partitions.get(id).zip(damaged.obstacle.as_ref());
            if let Some(finding) = found.and_then(|(partition, obstacle)| damage_finding(partition, obstacle))
            {
                check.add(LOG_DAMAGED, finding);
            }
        }
        self.history.retain(|repaired| check.now_us.saturating_sub(repaired.at_us) < HISTORY_US);
        self.scan.expire(check.now_us, partitions);
        for Repaired { id, directory, offsets, fate, .. } in self.history.iter().rev() {
            let Some(partition) = partitions.get(id) else { continue };
            let broker = partition.replica.node;
            let finding = Finding {
                subject: topic_of(partition),
                impact: Impact::Warning,
                summary: format!(
                    "{} was damaged on broker {broker}, and is readable again",
                    partition.name()
                ),
                cause: "its disk has altered or lost data, and may do so again".to_owned(),
                evidence: format!(
                    "offsets {} to {} in {}",
                    offsets.start,
                    offsets.end.plus(-1),
                    directory.display()
                ),
                remedy: "replace the disk. To look for more damage on it".to_owned(),
                command: format!("barnabas topics verify --broker {broker}"),
            };
            match fate {
                Fate::Restored => check.add(LOG_REPAIRED, finding),
                Fate::Discarded => {
                    let name = partition.name();
                    let summary =
                        format!("{name} is readable again on broker {broker}, without the discarded records");
                    check.add(LOG_REPAIRED, Finding { summary, ..finding });
                }
                Fate::Lost => check.add(LOG_LOST_RECORDS, as_loss(finding, partition)),
            }
        }
    }

    pub fn metrics(&self, partitions: &Partitions) -> Vec<DamagedLog> {
        let current = self.damaged.keys().filter_map(|id| {
            let log = &partitions.get(id)?.log.stored;
            Some((*id, log.directory(), span_of(&log.damage())?, false))
        });
        let past =
            self.history.iter().rev().map(|it| (it.id, it.directory.as_path(), it.offsets.clone(), true));
        let mut logs: Vec<(TopicIdPartition, DamagedLog)> = Vec::new();
        for (id, directory, offsets, is_repaired) in current.chain(past) {
            if let Some(partition) = partitions.get(&id)
                && logs.iter().all(|(known, _)| *known != id)
            {
                let log = DamagedLog {
                    topic: partition.topic.clone(),
                    partition: id.partition,
                    directory: directory.parent().unwrap_or(directory).to_owned(),
                    offsets: offsets.start.0..offsets.end.0,
                    is_repaired,
                };
                logs.push((id, log));
            }
        }
        logs.into_iter().map(|(_, log)| log).collect()
    }

    /// Answers the timestamps of `extensions::repair`.
    pub fn on_command(
        &mut self,
        turn: &mut Turn,
        partition: &Partition,
        command: &OffsetLookup,
    ) -> Result<ListOffsetsPartitionResponse, ErrorCode> {
        partition.check_epoch(command.current_leader_epoch)?;
        let mut result = empty_offset_result(partition.id.partition);
        if command.timestamp == DIGEST_RANGE || command.timestamp <= DIGEST_AT {
            return Ok(self.digest_result(partition, command.timestamp).unwrap_or(result));
        }
        if command.timestamp == VERIFY {
            self.scan.request(turn, partition.id);
        }
        let state = self.state_of(partition);
        result.leader_epoch = state as i32;
        if !matches!(command.timestamp, LOST | GIVE_UP) {
            result.timestamp = self.scan.bytes_left(partition).cast_signed();
            result.offset = self.scan.is_verified(&partition.id).into();
            return Ok(result);
        }
        let lost = span_of(&partition.log.stored.damaged_batches());
        let (State::Lost, Some(lost), Some(damaged)) = (state, lost, self.damaged.get_mut(&partition.id))
        else {
            return Ok(result);
        };
        result.offset = lost.start.0;
        result.timestamp = lost.end.0 - 1;
        if command.timestamp == GIVE_UP {
            damaged.given_up = Some(lost);
            damaged.obstacle = None;
            damaged.retry_us = 0;
            turn.timers.set(Timer::Repair, turn.now.monotonic_us);
        }
        Ok(result)
    }

    fn digest_result(&self, partition: &Partition, timestamp: i64) -> Option<ListOffsetsPartitionResponse> {
        let digests = self.scan.digests(&partition.id)?;
        let (offset, timestamp, leader_epoch) = if timestamp == DIGEST_RANGE {
            let range = digests.range()?;
            let is_compacted = digests.shows_compaction() || partition.config.cleanup_policy.compact;
            (range.start.0, range.end.0, is_compacted.into())
        } else {
            // Retention may have deleted segments before the scan came to them.
            let offset = Some(Offset(DIGEST_AT - timestamp))
                .filter(|offset| *offset >= partition.log.local_start_offset())?;
            let Digest { hash, missing, cleaned } = digests.at(offset)?;
            (hash, missing, cleaned)
        };
        Some(ListOffsetsPartitionResponse {
            offset,
            timestamp,
            leader_epoch,
            ..empty_offset_result(partition.id.partition)
        })
    }

    pub(super) fn state_of(&self, partition: &Partition) -> State {
        let log = &partition.log.stored;
        match self.damaged.get(&partition.id).and_then(|damaged| damaged.obstacle.as_ref()) {
            _ if !log.has_damage() && self.history.iter().any(|it| it.id == partition.id) => State::Repaired,
            _ if !log.has_damage() => State::Intact,
            Some(Obstacle::Waiting(_)) => State::Waiting,
            Some(Obstacle::NoCopy | Obstacle::OtherCompaction) if !log.is_suspect() => State::Lost,
            _ => State::Repairing,
        }
    }
}

fn report_index(turn: &mut Turn, partition: &Partition, index: &Damage) {
    let offsets = offsets_of(std::slice::from_ref(index));
    let text =
        format!("{} has a damaged index for the {offsets}: {}", partition.name(), index.file.display());
    turn.report(EventKind::LogDamaged, text);
}

pub(super) fn report_loss(turn: &mut Turn, partition: &Partition) {
    let damage = partition.log.stored.damaged_batches();
    if !damage.is_empty() {
        let text = format!(
            "{} cannot be repaired at {}: no replica has a usable copy. `barnabas cluster status` says what to do",
            partition.name(),
            offsets_of(&damage)
        );
        turn.report(EventKind::LogDamaged, text);
    }
}

fn damage_finding(partition: &Partition, obstacle: &Obstacle) -> Option<Finding> {
    let damage = partition.log.stored.damage();
    let lost = span_of(&damage)?;
    let topic = &partition.topic;
    let discard = format!(
        "barnabas topics discard-damaged {topic} --partition {} --offsets {}-{}",
        partition.id.partition,
        lost.start,
        lost.end.plus(-1)
    );
    let (cause, remedy, command) = match obstacle {
        Obstacle::Waiting(reason) => {
            (reason.clone(), "remove that cause, and the repair goes on".to_owned(), String::new())
        }
        Obstacle::OtherCompaction => (
            "the other replicas are compacted differently, and damaged elsewhere".to_owned(),
            "replace the disks. To take their records for these offsets, which can bring back deleted keys"
                .to_owned(),
            discard,
        ),
        Obstacle::NoCopy => (
            "no replica has an intact copy".to_owned(),
            format!(
                "replace the disk. If there is a backup, `barnabas backup restore-topic FILE --topic {topic} --as NEW` has the records. To give \
                 them up, so that consumers go on"
            ),
            discard,
        ),
    };
    // A follower's damage stops consumers as soon as it leads.
    let impact = if partition.replica.is_leader() { Impact::FailsNow } else { Impact::Warning };
    let directory = partition.log.stored.directory().display();
    Some(Finding {
        subject: topic_of(partition),
        impact,
        summary: format!(
            "{} is damaged on broker {}, and its readers stop there",
            partition.name(),
            partition.replica.node
        ),
        cause,
        evidence: format!("{} in {directory}: {}", offsets_of(&damage), damage.first()?.reason),
        remedy,
        command,
    })
}

fn span_of(damage: &[Damage]) -> Option<Range<Offset>> {
    Some(damage.first()?.offsets.start..damage.last()?.offsets.end)
}

/// Such as `offsets 7 to 9, 20 to 20`.
fn offsets_of(damage: &[Damage]) -> String {
    let ranges =
        examples(damage).iter().map(|it| format!("{} to {}", it.offsets.start, it.offsets.end.plus(-1)));
    format!("offsets {}", list_examples(ranges, damage.len()))
}

fn as_loss(finding: Finding, partition: &Partition) -> Finding {
    let name = partition.name();
    let broker = partition.replica.node;
    let cause = "its disk has altered or lost synced data, and no replica with those records has returned";
    let remedy = "replace the disk. A backup or the replicas' directories `truncated-*` may have the records. \
                  To look for more damage";
    Finding {
        summary: format!("{name} has lost records on broker {broker}, and new ones get their offsets"),
        cause: cause.to_owned(),
        remedy: remedy.to_owned(),
        ..finding
    }
}
