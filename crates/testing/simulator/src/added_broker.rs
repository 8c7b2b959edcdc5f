//! A broker that is added during the run. Its machine is switched on with an empty disk, and with an id that the
//! cluster does not know yet. In some runs the broker is drained and stopped, and then starts again with another empty
//! disk.

use std::collections::BTreeMap;

use platform::Random;
use platform::memory::MemoryFileSystem;
use types::TopicIdPartition;

use crate::commands::BrokerAction;
use crate::faults;
use crate::invariants::added_broker::{AddedBroker, Stage};
use crate::invariants::durability::Death;
use crate::replicas::PartitionState;
use crate::world::{MachineIndex, SECOND, World, WorldEvent};

/// How often the simulator checks whether the added broker has stopped.
const CHECK_INTERVAL: u64 = 100_000;

/// The time limit, counted from `Model::settled_at`, within which the broker must be completely added or removed.
const REST_MAX: u64 = 9 * SECOND;

impl World {
    /// Randomly chooses when the added broker is started and drained, and plans faults that affect only this broker.
    /// The added broker runs on the last machine.
    pub fn plan_added_broker(&mut self, random: &mut Random, is_lossless: bool, faults_end: u64) {
        let machine = self.machines.len() - 1;
        let starts_again = random.one_in(2);
        self.model.added_broker = Some(AddedBroker { starts_again, ..AddedBroker::new(machine) });
        let left = faults_end - 4 * SECOND;
        let starts_at = 2 * SECOND + random.below(left / 2);
        self.schedule(starts_at, WorldEvent::AddedBroker(BrokerAction::Start));
        let drained_at = starts_at + 3 * SECOND / 2 + random.below(left / 2);
        if !random.one_in(3) {
            self.schedule(drained_at, WorldEvent::DrainAddedBroker);
        }
        for (fault, at) in faults::plan_for_added_broker(random, is_lossless, starts_at, faults_end) {
            self.schedule(at, WorldEvent::Fault(machine, fault));
        }
    }

    /// Whether `machine` hosts the broker that is added during the run, and that broker must stay switched off for now.
    pub fn is_off(&self, machine: MachineIndex) -> bool {
        self.model.added_broker.as_ref().is_some_and(|broker| broker.machine == machine && broker.is_off())
    }

    /// Returns all machines. The added broker's machine is left out while it is supposed to stay switched off.
    pub fn active_machines(&self) -> Vec<MachineIndex> {
        (0..self.machines.len()).filter(|machine| !self.is_off(*machine)).collect()
    }

    /// Updates coverage by comparing the latest metadata image with the previous one. Counts the partitions in which
    /// the added broker has become the leader or joined the ISR.
    pub fn count_added_broker(&mut self, partitions: &BTreeMap<TopicIdPartition, PartitionState>) {
        let Some(added_broker) = &mut self.model.added_broker else { return };
        let machine = added_broker.machine;
        added_broker.had_replicas |=
            self.model.faults_ended && added_broker.stage == Stage::Running && !added_broker.held.is_empty();
        for (id, partition) in partitions {
            let before = self.model.partitions.get(id);
            let leads = |partition: &PartitionState| partition.leader == Some(machine);
            if leads(partition) && !before.is_some_and(leads) {
                self.coverage.count("node added", "leads a partition");
            }
            let is_in_sync = |partition: &PartitionState| partition.in_sync.contains(&machine);
            if is_in_sync(partition) && !before.is_some_and(is_in_sync) {
                self.coverage.count("node added", "is in sync in a partition");
            }
        }
    }

    /// Moves the added broker to lifecycle stage `stage`. Returns the machine that it runs on.
    fn enter(&mut self, stage: Stage) -> Option<MachineIndex> {
        let added_broker = self.model.added_broker.as_mut()?;
        added_broker.stage = stage;
        let machine = added_broker.machine;
        self.log_line(|| format!("added broker on machine {machine}: {stage:?}"));
        self.trace.add(stage as u64);
        Some(machine)
    }

    pub fn change_added_broker(&mut self, what: BrokerAction) {
        match what {
            BrokerAction::Start => self.start_added_broker(),
            BrokerAction::CancelDrain => self.restart_added_broker(Stage::Running),
            BrokerAction::RestartToDrain => self.restart_added_broker(Stage::Draining),
            BrokerAction::Reregister => self.reregister_added_broker(),
            BrokerAction::Stop => self.stop_added_broker(),
        }
    }

    /// Starts the added broker with an empty disk, either for the first time or after it was unregistered.
    pub fn start_added_broker(&mut self) {
        let is_back =
            self.model.added_broker.as_ref().is_some_and(|broker| broker.stage == Stage::Unregistered);
        let Some(machine) = self.enter(Stage::Running) else { return };
        if let Some(added_broker) = &mut self.model.added_broker {
            added_broker.starts_again &= !is_back;
        }
        let how = if is_back { "started again with an empty disk" } else { "started" };
        self.coverage.count("node added", how);
        if is_back {
            let files = MemoryFileSystem::new(self.draws.extra.next_u64());
            if self.log_path.is_some() {
                files.start_trace();
            }
            self.machines[machine].empty(files);
            self.model.replica_progress.forget(machine);
        }
        self.machines[machine].format();
        self.start(machine);
    }

    /// Starts moving replicas off the added broker, as soon as that broker is registered.
    pub fn drain_added_broker(&mut self) {
        if self.model.faults_ended {
            return;
        }
        match self.model.added_broker.as_ref().is_some_and(AddedBroker::takes_replicas) {
            true => {
                self.coverage.count("node added", "drained");
                self.enter(Stage::Draining);
            }
            false => self.schedule(CHECK_INTERVAL, WorldEvent::DrainAddedBroker),
        }
    }

    /// Moves the broker back to an earlier stage, and starts it if it has stopped. This happens when draining is
    /// cancelled, or when a partition still needs the broker's replica, which then has to be moved first.
    fn restart_added_broker(&mut self, stage: Stage) {
        let why = if stage == Stage::Running { "no longer drained" } else { "started again to be drained" };
        self.coverage.count("node added", why);
        if let Some(machine) = self.enter(stage) {
            self.start(machine);
        }
    }

    /// Restarts the added broker after it was unregistered by mistake. If it is not ready yet, it is killed, because an
    /// unregistered broker never becomes ready.
    fn reregister_added_broker(&mut self) {
        let Some(added_broker) = &mut self.model.added_broker else { return };
        added_broker.must_reregister = false;
        let machine = added_broker.machine;
        let Some(node) = &self.machines[machine].node else { return };
        self.coverage.count("node added", "restarted to register again");
        match (node.is_ready, node.is_stopping) {
            (_, true) => {}
            (true, false) => {
                let is_orderly = !self.draws.extra.one_in(4);
                self.begin_orderly_stop(machine, is_orderly);
            }
            (false, false) => self.take_down(machine, Death::Kill),
        }
    }

    /// Stops the broker permanently. The request is repeated until the broker is down, because the simulator stops
    /// only nodes that are ready. A broker that is unregistered while it starts never becomes ready, so it is killed.
    pub fn stop_added_broker(&mut self) {
        let Some(AddedBroker { stage, machine, is_fenced, .. }) = self.model.added_broker else { return };
        match stage {
            Stage::Draining => self.enter(Stage::Stopping),
            Stage::Stopping => None,
            _ => return,
        };
        let Some(node) = &self.machines[machine].node else {
            self.coverage.count("node added", "stopped for good");
            if let Some(added_broker) = &mut self.model.added_broker {
                added_broker.may_register_late = is_fenced.is_none();
            }
            self.enter(if is_fenced.is_some() { Stage::Stopped } else { Stage::Unregistered });
            return;
        };
        if !node.is_ready && is_fenced.is_none() {
            self.take_down(machine, Death::Kill);
        } else {
            let is_orderly = !self.draws.extra.one_in(4);
            self.begin_orderly_stop(machine, is_orderly);
        }
        self.schedule(CHECK_INTERVAL, WorldEvent::AddedBroker(BrokerAction::Stop));
    }

    /// Whether the added broker has finished joining or leaving the cluster. Reports a violation if it has not done so
    /// in time after the last fault.
    pub fn is_added_broker_at_rest(&mut self) -> bool {
        let Some(added_broker) = &self.model.added_broker else { return true };
        let is_late = self.now > self.model.settled_at + REST_MAX;
        if is_late && let Err(text) = added_broker.check_end(&self.model.partitions) {
            self.model.violation(text);
        }
        self.model.added_broker.as_ref().is_none_or(AddedBroker::is_at_rest)
    }
}
