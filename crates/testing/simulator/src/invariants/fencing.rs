//! Invariant: a healthy broker that sends heartbeats is never fenced, whatever happens to other brokers and to
//! controllers. This holds even if the controllers cannot reach the broker's listener.
//!
//! There is one exception. A controller that was removed from the voters is no longer told which node leads the quorum.
//! As in Kafka, it has to ask one controller after another, and waits up to 2 s if it picks a faulty one. Broker
//! sessions in the simulator are barely longer than that, so the broker on that node may be fenced.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use metadata::image::MetadataImage;

use crate::world::{MachineIndex, SECOND};

/// The time that a broker is given to get its heartbeats through after it has found the quorum's leader.
const AFTER_SEARCH: u64 = SECOND;

#[derive(Default)]
pub struct Fencing {
    /// Epochs of the brokers that are not fenced in the newest image.
    unfenced: BTreeMap<MachineIndex, i64>,
    /// When the previous metadata image was checked.
    last_at: u64,
    /// The brokers, with their epochs, that are unfenced in the active controller's own state, which may include
    /// uncommitted changes.
    working: BTreeSet<(MachineIndex, i64)>,
    /// The times at which the active controller decided to fence each broker. While the quorum has no majority, these
    /// decisions cannot be committed, so they appear in the images only later, one after another.
    decided: BTreeMap<(MachineIndex, i64), VecDeque<u64>>,
    /// For each non-voting machine, the time until which it counts as affected by its search for the quorum's leader.
    searches_until: BTreeMap<MachineIndex, u64>,
}

impl Fencing {
    /// Records the state on which the active controller bases its decisions. Called after each step of the controller.
    pub fn update(&mut self, now: u64, image: &MetadataImage) {
        for broker in image.cluster.brokers.values() {
            let Ok(machine) = usize::try_from(broker.id - 1) else { continue };
            let key = (machine, broker.epoch);
            if !broker.fenced {
                self.working.insert(key);
            } else if self.working.remove(&key) {
                self.decided.entry(key).or_default().push_back(now);
            }
        }
    }

    /// Records whether a machine is currently searching for the quorum's leader. Called after each of its steps.
    pub fn update_search(&mut self, now: u64, machine: MachineIndex, searches: bool) {
        let until = self.searches_until.entry(machine).or_insert(0);
        match searches {
            true => *until = u64::MAX,
            false => *until = (*until).min(now + AFTER_SEARCH),
        }
    }

    /// Checks that the latest metadata image does not fence a healthy broker. `is_healthy` says whether a machine has
    /// been free of faults since a given time.
    pub fn check_image(
        &mut self,
        now: u64,
        image: &MetadataImage,
        is_healthy: impl Fn(MachineIndex, u64) -> bool,
    ) -> Result<(), String> {
        let since = std::mem::replace(&mut self.last_at, now);
        for broker in image.cluster.brokers.values() {
            let Ok(machine) = usize::try_from(broker.id - 1) else { continue };
            if !broker.fenced {
                self.unfenced.insert(machine, broker.epoch);
            } else if self.unfenced.remove(&machine) == Some(broker.epoch) {
                let decided = self.decided.get_mut(&(machine, broker.epoch)).and_then(VecDeque::pop_front);
                let decided = decided.unwrap_or(since);
                let since = since.min(decided);
                let searches = self.searches_until.get(&machine).is_some_and(|until| *until > since);
                let mut controllers = image.cluster.controllers.keys().map(|id| *id as MachineIndex - 1);
                let is_held_up = searches && controllers.any(|other| !is_healthy(other, since));
                if !is_held_up && is_healthy(machine, since) {
                    return Err(format!(
                        "the broker of machine {machine} is fenced although it has no fault"
                    ));
                }
            }
        }
        Ok(())
    }
}
