//! Findings about a topic's own settings and its files.

use actor::findings::{Finding, Impact};
use metadata::image::ConfigResource;
use platform::Time;

use super::{Check, Condition, alter_topic, date, topic_of};
use crate::cluster::Cluster;
use crate::partitions::Partition;

const MIN_ISR_TOO_HIGH: &str = "min_isr_too_high";
const UNCLEAN_ELECTION_ENABLED: &str = "unclean_election_enabled";
const READS_FAIL: &str = "reads_fail";
const RETENTION_BLOCKED: &str = "retention_blocked";
/// The default of `message.timestamp.after.max.ms`.
const TOLERATED_LEAD_MS: i64 = 3_600_000;
const UNCLEAN_KEY: &str = "unclean.leader.election.enable";

pub(super) fn check_minimum(check: &mut Check, cluster: &Cluster, partition: &Partition) {
    let replicas = partition.replica.replicas.len();
    let minimum = partition.replica.min_in_sync_replicas;
    if minimum < replicas.max(2) || !check.lacks_warning(MIN_ISR_TOO_HIGH, partition) {
        return;
    }
    let topic = &partition.topic;
    let brokers = cluster.image.cluster.brokers.len();
    let own_configs = cluster.image.properties(&ConfigResource::topic(topic));
    // A cluster of two has no better choice, and a topic with one replica may just have inherited the minimum.
    let is_intended = replicas < 3 && brokers < 3
        || replicas == 1 && (partition.is_internal || !own_configs.contains_key("min.insync.replicas"));
    if is_intended {
        return;
    }
    let summary = match replicas {
        1 => format!("topic {topic} acknowledges acks=all with one copy, although it asks for {minimum}"),
        _ => format!("topic {topic} refuses acks=all as soon as one of its brokers stops"),
    };
    let (remedy, command) = if replicas < 3 {
        ("give the topic three replicas", format!("barnabas topics alter {topic} --replication-factor 3"))
    } else {
        let change = format!("--add-config min.insync.replicas={}", replicas - 1);
        ("lower the minimum", alter_topic(partition, &change))
    };
    let finding = Finding {
        subject: topic_of(partition),
        impact: Impact::Warning,
        summary,
        cause: "min.insync.replicas is not below the replication factor".to_owned(),
        evidence: format!("min.insync.replicas={minimum}, replication factor {replicas}"),
        remedy: remedy.to_owned(),
        command,
    };
    check.add(MIN_ISR_TOO_HIGH, finding);
}

/// A timestamp in the future does harm if it more than doubles the time for which records stay.
pub(super) fn check_future_timestamp(check: &mut Check, cluster: &Cluster, partition: &Partition, now: Time) {
    let Some((base, timestamp_ms)) = partition.future_timestamp else { return };
    let retention_ms = partition.log.stored.config().retention_ms;
    let lead_ms = timestamp_ms.saturating_sub(now.wall_ms);
    let does_harm = retention_ms >= 0 && lead_ms > retention_ms.max(TOLERATED_LEAD_MS);
    if !does_harm || cluster.clock.is_in_doubt(now) || !check.lacks_warning(RETENTION_BLOCKED, partition) {
        return;
    }
    let finding = Finding {
        subject: topic_of(partition),
        impact: Impact::Warning,
        summary: format!("a timestamp in the future blocks the retention of topic {}", partition.topic),
        cause: "a producer has sent a wrong timestamp, and retention.ms deletes neither its segment nor later ones \
                before that time"
            .to_owned(),
        evidence: format!("segment {:020} of {} has a record of {}", base.0, partition.name(), date(timestamp_ms)),
        remedy: "correct the producer's clock or timestamps. To free the segment once it is closed, give up its records \
                 with `barnabas delete-records`, or set retention.bytes. To refuse such timestamps"
            .to_owned(),
        command: alter_topic(partition, &format!("--add-config message.timestamp.after.max.ms={TOLERATED_LEAD_MS}")),
    };
    check.add(RETENTION_BLOCKED, finding);
}

/// The setting does harm once only the leader is in sync.
pub(super) fn check_unclean_election(check: &mut Check, cluster: &Cluster, partition: &Partition) {
    let replica = &partition.replica;
    if replica.in_sync_replicas.len() > 1 || replica.replicas.len() == 1 {
        return;
    }
    let topic = &partition.topic;
    let layers = [ConfigResource::topic(topic), ConfigResource::cluster()];
    let dynamic = layers.iter().find_map(|layer| cluster.image.properties(layer).get(UNCLEAN_KEY));
    let value = dynamic.or_else(|| cluster.node.properties.get(UNCLEAN_KEY));
    let is_enabled = value.is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
    if !is_enabled || !check.lacks_warning(UNCLEAN_ELECTION_ENABLED, partition) {
        return;
    }
    let leader = replica.node;
    let finding = Finding {
        subject: topic_of(partition),
        impact: Impact::Warning,
        summary: format!("topic {topic} loses acknowledged records if broker {leader} fails now"),
        cause: format!("{UNCLEAN_KEY}=true lets a replica lead that is not in sync"),
        evidence: format!("only broker {leader} is in sync for {}", partition.name()),
        remedy: "unless availability matters more than these records, turn the setting off".to_owned(),
        command: alter_topic(partition, &format!("--add-config {UNCLEAN_KEY}=false")),
    };
    check.add(UNCLEAN_ELECTION_ENABLED, finding);
}

pub(super) fn check_reads(check: &mut Check, partition: &Partition) {
    let Some(error) = partition.log.read_error() else { return };
    // One failure may have passed.
    if check.seconds_of(Condition::FailedRead(partition.id)) == 0 {
        return;
    }
    let broker = partition.replica.node;
    let finding = Finding {
        subject: topic_of(partition),
        impact: Impact::FailsNow,
        summary: format!("broker {broker} cannot read {}", partition.name()),
        cause: "a segment is damaged, or its disk fails".to_owned(),
        evidence: error.to_owned(),
        remedy: "check the disk, and meanwhile let other replicas lead".to_owned(),
        command: format!("barnabas broker maintenance {broker}"),
    };
    check.add(READS_FAIL, finding);
}
