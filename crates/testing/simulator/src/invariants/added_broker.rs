//! Checks broker registrations, and the broker that is added during a run. The added broker may be registered only
//! while its operator wants it in the cluster. New replicas must be placed on registered brokers, and a broker may be
//! unfenced only after it has read its own registration. At the end of the run, a broker that was added must be
//! unfenced and have replicas, and a broker that was removed must not be listed by any partition.

use std::collections::{BTreeMap, BTreeSet};

use metadata::image::MetadataImage;
use protocol::Str;
use types::TopicIdPartition;

use crate::replicas::PartitionState;
use crate::world::MachineIndex;

/// The stages through which the operator takes the added broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Not started yet. Its disk is empty.
    Off,
    /// Running.
    Running,
    /// Running, while its replicas are being moved to other brokers.
    Draining,
    /// The broker has been asked to stop and stay down.
    Stopping,
    /// Stopped, but still registered.
    Stopped,
    /// Stopped and unregistered.
    Unregistered,
}

pub struct AddedBroker {
    pub machine: MachineIndex,
    pub stage: Stage,
    /// Whether the broker is fenced in the latest metadata image, or `None` if it is not registered.
    pub is_fenced: Option<bool>,
    /// Partitions that list the broker as a replica, with the names of their topics.
    pub held: BTreeMap<TopicIdPartition, Str>,
    /// Whether any partition lists the broker as an eligible leader replica (KIP-966). As in Kafka, a broker stays in
    /// that list after it is unregistered, and then no other replica may become the leader.
    pub is_eligible: bool,
    /// Whether a client has asked to unregister the broker. That request may take effect late, or twice.
    pub unregister_requested: bool,
    /// The broker was unregistered although the operator wants to keep it in the cluster. It has to restart in order to
    /// register again.
    pub must_reregister: bool,
    /// The broker was not registered when it stopped, so a registration that it has sent may still take effect.
    pub may_register_late: bool,
    /// Whether the broker is to start again, with a new empty disk, after it has been unregistered.
    pub starts_again: bool,
    /// Whether the broker has held any replicas since fault injection ended.
    pub had_replicas: bool,
}

impl AddedBroker {
    pub fn new(machine: MachineIndex) -> AddedBroker {
        AddedBroker {
            machine,
            stage: Stage::Off,
            is_fenced: None,
            held: BTreeMap::new(),
            is_eligible: false,
            unregister_requested: false,
            must_reregister: false,
            may_register_late: false,
            starts_again: false,
            had_replicas: false,
        }
    }

    /// Whether the broker's machine is currently supposed to stay switched off.
    pub fn is_off(&self) -> bool {
        matches!(self.stage, Stage::Off | Stage::Stopping | Stage::Stopped | Stage::Unregistered)
    }

    /// Whether partitions may be moved to the broker.
    pub fn takes_replicas(&self) -> bool {
        self.stage == Stage::Running && self.is_fenced.is_some()
    }

    /// Whether the broker has finished joining or leaving the cluster, so that nothing more is due to happen to it once
    /// faults have ended.
    pub fn is_at_rest(&self) -> bool {
        match self.stage {
            Stage::Running => self.is_fenced == Some(false) && self.had_replicas,
            Stage::Unregistered => self.held.is_empty() && !self.starts_again,
            _ => false,
        }
    }

    /// Checks the added broker's state in the latest metadata image. `fenced` says, for the machine of each registered
    /// broker, whether that broker is fenced.
    fn check_image(
        &mut self,
        image: &MetadataImage,
        fenced: &BTreeMap<MachineIndex, bool>,
    ) -> Result<(), String> {
        let node = self.machine as i32 + 1;
        let before = std::mem::replace(&mut self.is_fenced, fenced.get(&self.machine).copied());
        self.held.clear();
        self.is_eligible = false;
        for topic in image.topics.iter() {
            for (partition, state) in topic.partitions.iter().filter(|(_, one)| one.replicas.contains(&node))
            {
                self.is_eligible |= state.eligible_leader_replicas.contains(&node);
                let id = TopicIdPartition { topic_id: topic.id, partition: *partition };
                self.held.insert(id, topic.name.clone());
            }
        }
        let is_wanted = matches!(self.stage, Stage::Running | Stage::Draining);
        self.must_reregister =
            self.is_fenced.is_none() && (self.must_reregister || (before.is_some() && is_wanted));
        match (self.stage, before, self.is_fenced) {
            (Stage::Unregistered, _, Some(_)) if self.may_register_late => {
                self.stage = Stage::Stopped;
                Ok(())
            }
            (Stage::Off | Stage::Unregistered, _, Some(_)) => {
                Err(format!("broker {node} is registered although it is {:?}", self.stage))
            }
            (stage, Some(_), None) if !self.unregister_requested => Err(format!(
                "broker {node} is {stage:?} and no longer registered, although nobody unregistered it"
            )),
            (Stage::Stopped, Some(_), None) => {
                self.stage = Stage::Unregistered;
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Checks, once the cluster has recovered from all faults, that the added broker has fully joined or fully left.
    pub fn check_end(&self, partitions: &BTreeMap<TopicIdPartition, PartitionState>) -> Result<(), String> {
        let AddedBroker { machine, stage, is_fenced, .. } = self;
        let names_it = |partition: &PartitionState| {
            let mut all = partition.replicas.iter().chain(&partition.in_sync).chain(&partition.leader);
            all.any(|one| one == machine)
        };
        let named = partitions.iter().find(|(_, partition)| names_it(partition));
        match (stage, named) {
            (Stage::Unregistered, Some((id, partition))) => {
                Err(format!("machine {machine} was unregistered, but {id} still lists it: {partition:?}"))
            }
            _ if self.is_at_rest() => Ok(()),
            _ => Err(format!(
                "the broker added on machine {machine} is {stage:?} at the end, fenced: {is_fenced:?}, {} replicas",
                self.held.len()
            )),
        }
    }
}

/// Tracks the registrations of all brokers. It is also used in runs that add no broker.
#[derive(Default)]
pub struct Registrations {
    /// Whether each registered broker is fenced in the newest image.
    fenced: BTreeMap<MachineIndex, bool>,
    /// Brokers, with their epochs, that were unfenced in an earlier image.
    unfenced: BTreeSet<(MachineIndex, i64)>,
}

impl Registrations {
    /// Checks the newest image, given the state of the partitions before and after it. `shown` holds the offset of the
    /// newest image on each machine.
    pub fn check_image(
        &mut self,
        image: &MetadataImage,
        (before, after): (
            &BTreeMap<TopicIdPartition, PartitionState>,
            &BTreeMap<TopicIdPartition, PartitionState>,
        ),
        shown: &BTreeMap<MachineIndex, i64>,
        added_broker: Option<&mut AddedBroker>,
    ) -> Result<(), String> {
        let mut fenced = BTreeMap::new();
        for broker in image.cluster.brokers.values() {
            let Some(machine) = usize::try_from(broker.id - 1).ok() else { continue };
            fenced.insert(machine, broker.fenced);
            let is_new = !broker.fenced && self.unfenced.insert((machine, broker.epoch));
            let heard = shown.get(&machine).copied().unwrap_or(-1);
            if is_new && heard < broker.epoch {
                let epoch = broker.epoch;
                return Err(format!(
                    "the broker of machine {machine} registered at {epoch}, and is unfenced although \
                     it has read only up to {heard}"
                ));
            }
        }
        // Also accept brokers that were registered in the previous metadata image, because a broker may be unregistered
        // right after a reassignment names it.
        let known =
            |machine: &MachineIndex| fenced.contains_key(machine) || self.fenced.contains_key(machine);
        for (id, partition) in after {
            let old_replicas = before.get(id).map_or(&[][..], |before| &before.replicas);
            let mut new = partition.replicas.iter().filter(|one| !old_replicas.contains(one));
            if let Some(one) = new.find(|one| !known(one)) {
                return Err(format!(
                    "{id}: machine {one} becomes a replica and is not registered: {partition:?}"
                ));
            }
        }
        let found = added_broker.map_or(Ok(()), |broker| broker.check_image(image, &fenced));
        self.fenced = fenced;
        found
    }
}

#[cfg(test)]
mod tests {
    use types::Uuid;

    use super::*;

    const ID: TopicIdPartition = TopicIdPartition { topic_id: Uuid([1; 16]), partition: 0 };

    fn partitions(replicas: &[MachineIndex]) -> BTreeMap<TopicIdPartition, PartitionState> {
        [(ID, PartitionState { replicas: replicas.to_vec(), ..PartitionState::default() })].into()
    }

    #[test]
    fn an_added_broker_ends_with_replicas_and_a_removed_one_without() {
        for (stage, is_fenced, had_replicas, replicas, holds) in [
            (Stage::Running, Some(false), true, vec![0, 3], true),
            (Stage::Running, Some(true), true, vec![0, 3], false),
            (Stage::Running, None, true, vec![0, 3], false),
            (Stage::Running, Some(false), false, vec![0], false),
            (Stage::Draining, Some(false), true, vec![0, 3], false),
            (Stage::Stopped, Some(true), true, vec![0], false),
            (Stage::Off, None, false, vec![0], false),
            (Stage::Unregistered, None, true, vec![0], true),
            (Stage::Unregistered, None, true, vec![0, 3], false),
        ] {
            let added_broker = AddedBroker { stage, is_fenced, had_replicas, ..AddedBroker::new(3) };
            assert_eq!(
                added_broker.check_end(&partitions(&replicas)).is_ok(),
                holds,
                "{stage:?} {replicas:?}"
            );
        }
    }

    #[test]
    fn a_new_replica_is_a_registered_broker() {
        for (known, before, after, holds) in [
            (vec![0, 1, 3], vec![0, 1], vec![0, 3], true),
            (vec![0, 1], vec![0, 1], vec![0, 3], false),
            // An unregistered broker may stay in a partition's replica list until it is explicitly removed.
            (vec![0, 1], vec![0, 3], vec![0, 3], true),
        ] {
            let fenced = known.iter().map(|machine| (*machine, false)).collect();
            let mut all = Registrations { fenced, ..Registrations::default() };
            let image = MetadataImage::default();
            let found =
                all.check_image(&image, (&partitions(&before), &partitions(&after)), &BTreeMap::new(), None);
            assert_eq!(found.is_ok(), holds, "{known:?} {before:?} {after:?}");
        }
    }

    #[test]
    fn the_added_broker_is_registered_only_while_it_is_wanted() {
        use Stage::*;
        for (stage, unregister_requested, before, now, then) in [
            (Off, false, None, Some(true), None),
            (Running, false, None, Some(true), Some(Running)),
            (Running, false, Some(false), None, None),
            (Running, true, Some(false), None, Some(Running)),
            (Stopped, true, Some(true), None, Some(Unregistered)),
            (Stopped, true, Some(true), Some(true), Some(Stopped)),
            (Unregistered, true, None, Some(true), None),
        ] {
            let mut added_broker =
                AddedBroker { stage, unregister_requested, is_fenced: before, ..AddedBroker::new(3) };
            let fenced = now.map(|fenced| (3, fenced)).into_iter().collect();
            let found = added_broker.check_image(&MetadataImage::default(), &fenced);
            assert_eq!(found.is_ok(), then.is_some(), "{stage:?} {before:?} {now:?}");
            assert_eq!(added_broker.stage, then.unwrap_or(stage), "{stage:?} {before:?} {now:?}");
        }
    }
}
