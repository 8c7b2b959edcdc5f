//! The findings about queues: a record that is retried for ever, dead letters that cannot be written, and keys that stop
//! a partition.

use actor::cluster_event::Quoted;
use actor::findings::{Finding, Impact, Subject};
use protocol::extensions::findings::shell_word;

use share_partition::LOOK_AHEAD;
use types::Offset;

use super::Shares;
use super::queue::Queue;
use crate::partitions::{Partition, Partitions};
use crate::subsystems::findings::{Check, Condition};

/// A backlog of few keys fills the look-ahead too, but moves on.
const BLOCKED_SECONDS: u64 = 20;

impl Shares {
    pub fn add_findings(&self, check: &mut Check, partitions: &Partitions) {
        for queue in self.queues.iter() {
            let Some(partition) = partitions.get(&queue.id) else { continue };
            if let Some(finding) = failing_jobs(queue, partition) {
                check.add("queue_jobs_failing", finding);
            }
            if let Some(finding) = waiting_letters(queue, partition, check.now_us) {
                check.add("queue_dead_letters_waiting", finding);
            }
            if let Some(finding) = full_look_ahead(queue, partition, check) {
                check.add("queue_keys_blocked", finding);
            }
        }
    }
}

fn failing_jobs(queue: &Queue, partition: &Partition) -> Option<Finding> {
    let (offset, deliveries) = queue.records.as_ref()?.first_poison_record()?;
    Some(Finding {
        subject: Subject::Topic(partition.topic.to_string()),
        impact: Impact::Warning,
        summary: format!("jobs of {} keep failing in share group {}", partition.name(), Quoted(&queue.group)),
        cause: "its workers release them, or their locks end. They are retried with a growing delay".to_owned(),
        evidence: format!("offset {offset} has had {deliveries} deliveries"),
        remedy: "repair the workers, let them reject such jobs, or give the group a dead letter queue. To see the job"
            .to_owned(),
        command: show_job(queue, partition, offset),
})
}

fn waiting_letters(queue: &Queue, partition: &Partition, now_us: u64) -> Option<Finding> {
    let (topic, reason) = queue.dead_letter_failure(now_us)?;
    let offset = queue.records.as_ref()?.dead_letters().next()?.offset;
    Some(Finding {
        subject: Subject::Topic(partition.topic.to_string()),
        impact: Impact::Warning,
        summary: format!("share group {} waits for its dead letter topic {topic}", Quoted(&queue.group)),
        cause: format!("the topic takes no letters: {reason}"),
        evidence: format!("offset {offset} of {} is given up, and stays unfinished", partition.name()),
        remedy: "make the topic accept writes. To create it, or to enable it for dead letters".to_owned(),
        command: format!("barnabas dead-letters setup --group {}", shell_word(&queue.group)),
    })
}

fn full_look_ahead(queue: &Queue, partition: &Partition, check: &mut Check) -> Option<Finding> {
    let key = queue.records.as_ref()?.slowest_key().filter(|key| key.delays_others)?;
    if check.seconds_of(Condition::BlockedQueue(queue.id, Offset(key.offset))) < BLOCKED_SECONDS {
        return None;
    }
    Some(Finding {
        subject: Subject::Topic(partition.topic.to_string()),
        impact: Impact::Warning,
        summary: format!("share group {} gets no new jobs from {}", Quoted(&queue.group), partition.name()),
        cause: format!(
            "it keeps the order of keys, and {LOOK_AHEAD} jobs wait for an earlier job or for their time"
        ),
        evidence: format!(
            "offset {} is unfinished, and {} jobs of its key wait behind it",
            key.offset, key.waiting
        ),
        remedy: "let the workers finish or reject that job. To see it".to_owned(),
        command: format!("{} --keys", show_job(queue, partition, key.offset)),
    })
}

fn show_job(queue: &Queue, partition: &Partition, offset: i64) -> String {
    let topic = shell_word(&partition.topic);
    format!("barnabas consume {topic} --partition {} --offset {offset} --max 1", queue.id.partition)
}
