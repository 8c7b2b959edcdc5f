//! The finding about a coordinator that has failed to load, or that takes too long.

use actor::findings::{Finding, Impact, Subject};
use coordinator::group::GroupCoordinator;
use coordinator::share::ShareCoordinator;
use coordinator::transaction::TransactionCoordinator;

use super::partition::Loading;
use super::{Coordinators, HostedCoordinator};
use crate::partitions::{Partition, Partitions};
use crate::subsystems::findings::{Check, duration};

const COORDINATOR_UNAVAILABLE: &str = "coordinator_unavailable";
/// The default of the clients' `request.timeout.ms`.
const LOADING_SECONDS_MAX: u64 = 30;

impl Coordinators {
    pub fn add_findings(&mut self, check: &mut Check, partitions: &Partitions) {
        self.check_loading::<GroupCoordinator>(check, partitions);
        self.check_loading::<TransactionCoordinator>(check, partitions);
        self.check_loading::<ShareCoordinator>(check, partitions);
    }

    fn check_loading<C: HostedCoordinator>(&mut self, check: &mut Check, partitions: &Partitions) {
        let set = C::set(self);
        set.failures.retain(|id, (epoch, error)| {
            let is_same =
                |partition: &&Partition| !partition.offline && partition.replica.leader_epoch == *epoch;
            let Some(partition) = partitions.get(id).filter(is_same) else { return false };
            check.add(COORDINATOR_UNAVAILABLE, failed(partition, C::SUBJECT, error));
            true
        });
        for (slot, hosted) in set.partitions.iter().filter(|(_, hosted)| !hosted.is_loaded()) {
            let seconds = check.now_us.saturating_sub(hosted.began_us) / 1_000_000;
            if seconds >= LOADING_SECONDS_MAX
                && let Some(partition) = partitions.at(*slot)
            {
                check.add(COORDINATOR_UNAVAILABLE, slow(partition, C::SUBJECT, hosted.loading, seconds));
            }
        }
    }
}

fn unavailable(partition: &Partition, subject: &str) -> Finding {
    Finding {
        subject: Subject::Node(partition.replica.node.0),
        impact: Impact::FailsNow,
        summary: format!("the {subject} of {} have no coordinator", partition.name()),
        ..Finding::default()
    }
}

fn failed(partition: &Partition, subject: &str, error: &str) -> Finding {
    let broker = partition.replica.node;
    let directory = partition.log.stored.directory().display();
    let (remedy, command) = if partition.replica.in_sync_replicas.len() > 1 {
        let remedy = format!(
            "let another replica lead. Then stop broker {broker}, move {directory} out of its log directory, start it \
             again, and end the maintenance"
        );
        (remedy, format!("barnabas broker maintenance {broker}"))
    } else {
        let remedy = format!(
            "no other replica is in sync. Stop broker {broker}, and restore {directory} from a copy. Without one, \
             moving the damaged segment away loses its records"
        );
        (remedy, String::new())
    };
    Finding {
        cause: format!("broker {broker} leads the partition, and cannot read its own copy"),
        evidence: error.to_owned(),
        remedy,
        command,
        ..unavailable(partition, subject)
    }
}

fn slow(partition: &Partition, subject: &str, loading: Loading, seconds: u64) -> Finding {
    let broker = partition.replica.node;
    let (cause, remedy) = match loading {
        Loading::Replaying(offset) => (
            format!(
                "broker {broker} has replayed it to offset {offset} of {}",
                partition.log.log_end_offset()
            ),
            "wait. If the log is large, check that the cleaner compacts it",
        ),
        Loading::AwaitingCommit | Loading::Loaded => (
            format!("broker {broker} waits until enough replicas have its last records"),
            "start the partition's other brokers",
        ),
    };
    Finding {
        cause,
        evidence: format!("it has been loading for {}", duration(seconds)),
        remedy: remedy.to_owned(),
        command: format!("barnabas topics describe {}", partition.topic),
        ..unavailable(partition, subject)
    }
}
