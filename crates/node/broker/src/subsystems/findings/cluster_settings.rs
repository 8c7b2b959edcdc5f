//! Findings in the metadata of the whole cluster. Every broker raises the same ones, so they need no controller.

use actor::findings::{Finding, Impact, Subject};

use super::{Check, Condition, duration};
use crate::cluster::Cluster;

const MAINTENANCE_LEFT_ON: &str = "maintenance_left_on";
const BALANCER_WAITING: &str = "balancer_waiting";
const BROKERS_CORDONED: &str = "brokers_cordoned";
/// How long a broker may run in maintenance before its restart, and after it.
const BEFORE_RESTART_SECONDS: u64 = 900;
const AFTER_RESTART_SECONDS: u64 = 60;
const BALANCER_WAIT_SECONDS: u64 = 60;

pub(super) fn check(check: &mut Check, cluster: &Cluster) {
    check_maintenance(check, cluster);
    check_balancer(check, cluster);
    check_cordons(check, cluster);
}

fn check_maintenance(check: &mut Check, cluster: &Cluster) {
    let intents = cluster.image.balancer_state().intents();
    for (id, _) in intents.filter(|(_, intent)| intent.is_maintenance()) {
        let Some(broker) = cluster.image.cluster.broker(id) else { continue };
        let (seconds, first_epoch) = check.seconds_and_first_value(Condition::Maintenance(id), broker.epoch);
        if broker.fenced {
            continue;
        }
        let running_seconds = check.seconds_of(Condition::RunsInMaintenance(id, broker.epoch));
        let has_restarted = broker.epoch != first_epoch;
        if running_seconds < if has_restarted { AFTER_RESTART_SECONDS } else { BEFORE_RESTART_SECONDS } {
            continue;
        }
        let restart = if has_restarted { ", and has restarted since" } else { "" };
        let finding = Finding {
            subject: Subject::Node(id),
            impact: Impact::Warning,
            summary: format!("broker {id} runs, but leaves its leaderships to the other brokers"),
            cause: "its maintenance mode was not ended, which also keeps other brokers from theirs"
                .to_owned(),
            evidence: format!("it has been in maintenance for at least {}{restart}", duration(seconds)),
            remedy: "end the maintenance".to_owned(),
            command: format!("barnabas broker maintenance {id} --end"),
        };
        check.add(MAINTENANCE_LEFT_ON, finding);
    }
}

/// The balancer's own reason may name topics, so the finding only says where to read it.
fn check_balancer(check: &mut Check, cluster: &Cluster) {
    let image = &cluster.image;
    // It always waits for a broker that is offline, which is a problem already.
    if image.balancer_state().waiting().is_none()
        || image.cluster.brokers.values().any(|broker| broker.fenced)
    {
        return;
    }
    let seconds = check.seconds_of(Condition::WaitingBalancer);
    if seconds < BALANCER_WAIT_SECONDS {
        return;
    }
    let finding = Finding {
        subject: Subject::Cluster,
        impact: Impact::Warning,
        summary: "the balancer has a job, but starts no move".to_owned(),
        cause: "it waits for a broker, a replica or disk space".to_owned(),
        evidence: format!("it has waited for at least {}", duration(seconds)),
        remedy: "see what it waits for, and remove that or cancel the job".to_owned(),
        command: "barnabas cluster balance --status".to_owned(),
    };
    check.add(BALANCER_WAITING, finding);
}

/// A cordon does harm if too few brokers are left for a topic like the existing ones.
fn check_cordons(check: &mut Check, cluster: &Cluster) {
    let brokers = &cluster.image.cluster.brokers;
    let cordoned = brokers.values().filter(|broker| broker.is_wholly_cordoned());
    let cordoned: Vec<i32> = cordoned.map(|broker| broker.id).collect();
    let Some(first) = cordoned.first() else { return };
    let ids: Vec<String> = cordoned.iter().map(i32::to_string).collect();
    let left = brokers.len() - cordoned.len();
    let first_partitions = cluster.image.topics.iter().filter_map(|topic| topic.partitions.values().next());
    let largest = first_partitions.map(|partition| partition.target_replicas().len()).max().unwrap_or(0);
    let factor = largest.max(usize::try_from(cluster.number("default.replication.factor")).unwrap_or(1));
    if left >= factor {
        return;
    }
    let finding = Finding {
        subject: Subject::Cluster,
        impact: Impact::Warning,
        summary: format!("no topic or partition with replication factor {factor} can be created"),
        cause: format!("cordoned.log.dirs covers all log directories of broker {}", ids.join(", ")),
        evidence: format!("{left} of {} brokers take new replicas", brokers.len()),
        remedy: "remove the cordon, also from the broker's file if it is set there".to_owned(),
        command: format!(
            "barnabas configs --alter --entity-type brokers --entity-name {first} --delete-config cordoned.log.dirs"
        ),
    };
    check.add(BROKERS_CORDONED, finding);
}
