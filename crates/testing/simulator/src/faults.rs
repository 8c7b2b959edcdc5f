//! The faults of a run. Most of them are chosen randomly in advance and spread over the first part of the run. Clients
//! can request additional faults, for example while a topic is being created.

use platform::Random;
use platform::memory::Fault as DiskFault;

use crate::clock::NORMAL_PACE;
use crate::invariants::clocks::MONTH_MS;
use crate::invariants::durability::Death;
use crate::node::Node;
use crate::world::{MachineIndex, NodeEvent, SECOND, World, WorldEvent};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    Kill,
    PowerLoss,
    /// Kills the process during one of its next mutating file system calls.
    KillInCall,
    PowerLossInCall,
    /// The machine loses power, even if its node is not ready yet.
    PowerCut,
    Stop,
    SlowFlush,
    SyncError,
    WriteError,
    TornWrite,
    ReadError,
    FullDisk,
    ClockJump,
    Stall,
    Disconnect,
    /// Flips one bit in a log file.
    BitRot,
    /// A write lands at the wrong position in its log, or in the wrong log.
    MisdirectedWrite,
    /// Cuts the network between a node and some others, in both directions.
    Partition,
    /// Cuts the network between a node and some others, in one direction.
    OneWay,
    /// The whole node freezes for a while.
    Pause,
    /// All nodes are asked to stop at the same time.
    StopTogether,
    /// All file system calls on one log directory fail until the node restarts. The directory with the metadata log is
    /// never chosen.
    DirectoryFails,
    /// Any file write may be slow.
    SlowWrite,
    /// The clocks run much faster or slower for a while.
    ClockPace,
    /// Messages between nodes are lost, and the connections that carried them break.
    LostMessages,
    /// The leader of a busy partition crashes or pauses.
    HitLeader,
    /// The active controller crashes or pauses.
    HitController,
    /// The coordinator of a group crashes or pauses.
    HitCoordinator,
    /// The leader of a busy partition hangs, and a controller failover happens before that broker has been fenced.
    HangOverElection,
    /// All nodes are shut down cleanly and restarted, one after another.
    RollingRestart,
    /// The wall clock is a month ahead until it jumps again or the faults end.
    ClockMonthAhead,
}

/// Faults that need several nodes.
const AMONG_NODES: [Fault; 4] = [Fault::Partition, Fault::OneWay, Fault::Pause, Fault::StopTogether];

const ALL: [Fault; 17] = [
    Fault::Kill,
    Fault::PowerLoss,
    Fault::KillInCall,
    Fault::PowerLossInCall,
    Fault::Stop,
    Fault::SlowFlush,
    Fault::SyncError,
    Fault::WriteError,
    Fault::TornWrite,
    Fault::ReadError,
    Fault::FullDisk,
    Fault::ClockJump,
    Fault::Stall,
    Fault::Disconnect,
    Fault::BitRot,
    Fault::MisdirectedWrite,
    Fault::DirectoryFails,
];

/// The faults that never lose written data. The first two are crashes.
const LOSSLESS: [Fault; 7] = [
    Fault::Kill,
    Fault::KillInCall,
    Fault::Stop,
    Fault::SlowFlush,
    Fault::ClockJump,
    Fault::Stall,
    Fault::Disconnect,
];

/// The faults that `plan_extra` chooses from. The first two also apply to single-node runs. Only the `Hit` faults can
/// lose written data, by cutting the power, and they do not do so in runs where disks must lose no data.
const EXTRA: [Fault; 8] = [
    Fault::SlowWrite,
    Fault::ClockPace,
    Fault::LostMessages,
    Fault::HitLeader,
    Fault::HitController,
    Fault::HitCoordinator,
    Fault::HangOverElection,
    Fault::RollingRestart,
];

/// In half of the runs, picks additional random faults from `EXTRA`, with their start times.
pub fn plan_extra(random: &mut Random, nodes: usize, until: u64) -> Vec<(Fault, u64)> {
    if random.one_in(2) {
        return Vec::new();
    }
    let all = if nodes > 1 { EXTRA.len() } else { 2 } as u64;
    let kinds = [random.below(all), random.below(all)];
    let count = 1 + random.below(5);
    (0..count)
        .map(|_| {
            let kind = kinds[random.below(2) as usize];
            (EXTRA[kind as usize], 2 * SECOND + random.below(until))
        })
        .collect()
}

/// Picks random faults that affect only the broker that is added during the run, timed after its start.
pub fn plan_for_added_broker(
    random: &mut Random,
    is_lossless: bool,
    starts_at: u64,
    until: u64,
) -> Vec<(Fault, u64)> {
    let all = if is_lossless { &LOSSLESS[..] } else { &ALL[..] };
    let kinds: Vec<Fault> =
        all.iter().chain(&[Fault::Partition, Fault::OneWay, Fault::Pause]).copied().collect();
    let count = random.below(4);
    let kind = |random: &mut Random| kinds[random.below(kinds.len() as u64) as usize];
    (0..count)
        .map(|_| (kind(random), starts_at + random.below(until.saturating_sub(starts_at).max(1))))
        .collect()
}

/// Randomly picks a run's faults and their start times.
pub fn plan(random: &mut Random, nodes: usize, is_lossless: bool, until: u64) -> Vec<(Fault, u64)> {
    let (all, crashes) = if is_lossless { (&LOSSLESS[..], &LOSSLESS[..2]) } else { (&ALL[..], &ALL[..4]) };
    // Use only a few kinds of fault per run, so that each kind is also tested without the others.
    let mut kinds: Vec<Fault> =
        (0..2 + random.below(5)).map(|_| all[random.below(all.len() as u64) as usize]).collect();
    if nodes > 1 {
        kinds.extend((0..1 + random.below(3)).map(|_| AMONG_NODES[random.below(4) as usize]));
    }
    let count = 3 + random.below(8) + nodes.saturating_sub(3) as u64;
    let mut plan: Vec<_> = (0..count)
        .map(|_| (kinds[random.below(kinds.len() as u64) as usize], 2 * SECOND + random.below(until)))
        .collect();
    let crash = crashes[random.below(crashes.len() as u64) as usize];
    plan.push((crash, 3 * SECOND + random.below(until)));
    plan
}

/// How long a lost message can affect the cluster: a lost heartbeat is sent again after 4.5 s, and a broker session
/// lasts 2.5 s.
pub const UNHEARD: u64 = 7 * SECOND;

/// How long after the last fault response times must be back to normal. By then, replicas have caught up and no node is
/// waiting to retry.
const SETTLING: u64 = 5 * SECOND;

impl World {
    /// Postpones other faults, so that a fault with several steps can run to completion. Otherwise another crash or
    /// election would nearly always cut it short. Faults that are due within the next microsecond are not postponed.
    pub fn postpone_other_faults(&mut self, lasts: u64) {
        self.undisturbed = self.now + 2..self.undisturbed.end.max(self.now + lasts);
    }

    pub fn begin_fault(&mut self, machine: MachineIndex, fault: Fault) {
        if self.undisturbed.contains(&self.now) {
            let at = self.undisturbed.end + self.draws.extra.below(2 * SECOND);
            return self.scheduler.at(at, WorldEvent::Fault(machine, fault));
        }
        let Some(machine) = self.targeted_machine(fault, machine) else { return };
        let is_hit = |node: &Node| node.is_ready || fault == Fault::PowerCut;
        if !self.machines[machine].node.as_ref().is_some_and(is_hit) || self.model.faults_ended {
            return;
        }
        self.coverage.count("fault", format!("{fault:?}"));
        if machine >= self.model.nodes {
            self.coverage.count("node added", "has a fault of its own");
        }
        self.log_line(|| format!("fault of node {machine}: {fault:?}"));
        self.trace.add(fault as u64);
        if EXTRA.contains(&fault) {
            return self.begin_extra(machine, fault);
        }
        let lasts = 100_000 + self.draws.faults.below(SECOND);
        if !matches!(fault, Fault::PowerLoss | Fault::PowerCut) {
            self.model.fault_periods.add(machine, self.now + lasts);
        }
        let rate = 2 + self.draws.faults.below(40);
        match fault {
            Fault::Kill => return self.take_down(machine, Death::Kill),
            Fault::PowerLoss | Fault::PowerCut => return self.take_down(machine, Death::PowerLoss),
            Fault::KillInCall | Fault::PowerLossInCall => {
                self.machines[machine].halt_loses_power = fault == Fault::PowerLossInCall;
                let calls = self.draws.faults.below(40);
                return self.files(machine).plan_fault(calls, DiskFault::Halt);
            }
            Fault::Stop => return self.begin_stop(machine),
            Fault::StopTogether => return (0..self.machines.len()).for_each(|one| self.begin_stop(one)),
            Fault::ClockJump => return self.jump(machine),
            Fault::ClockMonthAhead => {
                self.machines[machine].clock.offset_ms = MONTH_MS;
                return self.model.skip_response_times_until(self.now);
            }
            Fault::Stall => return self.stall(machine, lasts),
            Fault::Disconnect => return self.disconnect(machine),
            Fault::BitRot | Fault::MisdirectedWrite => return self.damage(machine, fault),
            Fault::Partition | Fault::OneWay => return self.cut_off(machine, fault),
            Fault::Pause => return self.pause(machine),
            Fault::DirectoryFails => return self.fail_directory(machine),
            Fault::SlowFlush => {
                self.set_slow_flush(machine, true);
                self.model.skip_response_times_until(self.now + lasts + SECOND);
                return self.end_fault_in(lasts, machine, fault);
            }
            Fault::FullDisk => {
                let free_space = self.draws.faults.below(4000);
                return self.fill_disk(machine, free_space, lasts);
            }
            Fault::SyncError | Fault::WriteError | Fault::TornWrite | Fault::ReadError => {
                self.set_fault_rate(machine, fault, rate);
            }
            _ => return,
        }
        if let Some(node) = &mut self.machines[machine].node {
            node.disk_failed = true;
        }
        self.end_fault_in(lasts, machine, fault);
    }

    /// Whether the machine's disk has been full or has returned errors at or after `since`.
    pub fn has_disk_fault_since(&self, machine: MachineIndex, since: u64) -> bool {
        let faults =
            [Fault::FullDisk, Fault::SyncError, Fault::WriteError, Fault::TornWrite, Fault::ReadError];
        faults
            .iter()
            .any(|fault| self.machines[machine].faults.get(fault).is_some_and(|ends_at| *ends_at >= since))
    }

    pub fn fill_disk(&mut self, machine: MachineIndex, free_space: u64, lasts: u64) {
        let used = self.files(machine).used();
        self.files(machine).set_capacity(used + free_space);
        if let Some(node) = &mut self.machines[machine].node {
            node.disk_failed = true;
        }
        self.end_fault_in(lasts, machine, Fault::FullDisk);
    }

    /// Sets how often the disk error `fault` is injected on a machine. The rates of other disk errors are unchanged.
    fn set_fault_rate(&mut self, machine: MachineIndex, fault: Fault, rate: u64) {
        let mut rates = self.files(machine).fault_rates();
        match fault {
            Fault::SyncError => rates.sync_error = rate,
            Fault::WriteError => rates.write_error = rate,
            Fault::TornWrite => rates.write_torn = rate,
            Fault::ReadError => rates.read_error = rate,
            _ => return,
        }
        self.files(machine).set_fault_rates(rates);
    }

    /// Schedules `fault` to end after `lasts` microseconds. If the same fault is injected on this machine more than
    /// once, the latest end time applies.
    fn end_fault_in(&mut self, lasts: u64, machine: MachineIndex, fault: Fault) {
        let ends_at = self.machines[machine].faults.entry(fault).or_default();
        *ends_at = (self.now + lasts).max(*ends_at);
        self.schedule(lasts, WorldEvent::FaultEnds(machine, fault));
    }

    /// Begins one of the faults in `EXTRA`.
    fn begin_extra(&mut self, machine: MachineIndex, fault: Fault) {
        let lasts = SECOND / 5 + self.draws.extra.below(3 * SECOND);
        match fault {
            Fault::LostMessages => self.model.fault_periods.add_for_all(self.now + lasts + UNHEARD),
            Fault::ClockPace => self.model.fault_periods.add_for_all(self.now + lasts),
            _ => self.model.fault_periods.add(machine, self.now + lasts),
        }
        match fault {
            Fault::SlowWrite => self.machines[machine].slow_write = true,
            Fault::LostMessages => self.machines[machine].loses_messages = true,
            Fault::ClockPace => {
                let paces = [NORMAL_PACE / 4, NORMAL_PACE / 2, NORMAL_PACE * 3 / 2, NORMAL_PACE * 4];
                let pace = paces[self.draws.extra.below(4) as usize];
                self.model.fault_periods.add_for_clocks(self.now + lasts);
                self.set_pace(machine, pace);
            }
            Fault::RollingRestart => return self.begin_rolling_restart(false),
            Fault::HangOverElection => return self.hang_over_election(machine),
            _ => return self.crash_or_pause(machine),
        }
        self.model.skip_response_times_until(self.now + lasts + 2 * SECOND);
        self.end_fault_in(lasts, machine, fault);
    }

    pub fn end_fault(&mut self, machine: MachineIndex, fault: Fault) {
        if self.machines[machine].faults.get(&fault).is_some_and(|ends_at| *ends_at > self.now) {
            return;
        }
        match fault {
            Fault::SlowWrite => self.machines[machine].slow_write = false,
            Fault::LostMessages => self.machines[machine].loses_messages = false,
            Fault::ClockPace => self.set_pace(machine, self.machines[machine].own_pace),
            Fault::Partition | Fault::OneWay => self.heal_network(self.now),
            Fault::SlowFlush => {
                self.set_slow_flush(machine, false);
                self.model.skip_response_times_until(self.now + SECOND);
            }
            Fault::FullDisk => self.files(machine).set_capacity(u64::MAX),
            _ => self.set_fault_rate(machine, fault, 0),
        }
    }

    /// Makes one log directory fail. The node loses what was not synced there, and continues with its other log
    /// directories.
    fn fail_directory(&mut self, machine: MachineIndex) {
        let others = self.machines[machine].directories.len().saturating_sub(1) as u64;
        if others == 0 {
            return;
        }
        let place = 1 + self.draws.faults.below(others) as usize;
        let path = self.machines[machine].directories[place].clone();
        self.log_line(|| format!("{} of node {machine} fails", path.display()));
        self.coverage.count("transition", "log directory fails");
        self.files(machine).break_path(&path);
        if let Some(node) = &mut self.machines[machine].node {
            node.disk_failed = true;
        }
    }

    /// Makes a machine's wall clock jump by setting it up to two hours ahead of or behind the true time, or by
    /// correcting it.
    fn jump(&mut self, machine: MachineIndex) {
        let hours = 2 * 3_600_000;
        let to = self.draws.faults.below(2 * hours) as i64 - hours as i64;
        let clock = &mut self.machines[machine].clock;
        match self.draws.faults.one_in(3) {
            true => clock.set_right(self.now),
            false => clock.offset_ms = to,
        }
        self.model.skip_response_times_until(self.now);
    }

    /// Freezes one actor for a while.
    fn stall(&mut self, machine: MachineIndex, lasts: u64) {
        let shards = u64::from(self.machines[machine].shards);
        let actor = self.draws.faults.below(shards + 1) as usize;
        self.stall_actor(machine, actor, lasts);
        self.model.skip_response_times_until(self.now + lasts);
    }

    /// Freezes one actor. If it is already frozen, it resumes when the longer of the two stalls ends.
    pub fn stall_actor(&mut self, machine: MachineIndex, actor: usize, lasts: u64) {
        let Some(node) = &mut self.machines[machine].node else { return };
        let until = node.stalled_until[actor].get_or_insert(0);
        *until = (self.now + lasts).max(*until);
        self.schedule_in_node(lasts, machine, actor, NodeEvent::Resume);
        self.start_watcher(machine);
    }

    /// Cuts the network between a node and some of the others, in one or both directions.
    fn cut_off(&mut self, machine: MachineIndex, fault: Fault) {
        let way = if fault == Fault::Partition { 2 } else { self.draws.faults.below(2) };
        let all = self.draws.faults.one_in(2);
        let mut cuts = Vec::new();
        for other in (0..self.machines.len()).filter(|other| *other != machine) {
            if all || self.draws.faults.one_in(2) {
                if way != 0 {
                    cuts.push((machine, other));
                }
                if way != 1 {
                    cuts.push((other, machine));
                }
            }
        }
        let lasts = SECOND / 2 + self.draws.faults.below(6 * SECOND);
        cuts.into_iter().for_each(|(from, to)| self.network.cut_until(from, to, self.now + lasts));
        self.model.skip_response_times_until(self.now + lasts);
        self.model.fault_periods.add_for_all(self.now + lasts + UNHEARD);
        self.schedule(lasts, WorldEvent::FaultEnds(machine, fault));
    }

    /// Repairs the network cuts that are due to end at or before `now`.
    fn heal_network(&mut self, now: u64) {
        let over = self.network.cuts.iter().filter(|(_, until)| **until <= now);
        let over: Vec<_> = over.map(|(between, _)| *between).collect();
        over.into_iter().for_each(|(from, to)| self.end_cut(from, to));
    }

    /// Freezes all actors of a node for a while.
    pub fn pause(&mut self, machine: MachineIndex) {
        let lasts = SECOND / 2 + self.draws.faults.below(6 * SECOND);
        self.pause_for(machine, lasts);
    }

    /// Freezes all actors of a node for the given time.
    pub fn pause_for(&mut self, machine: MachineIndex, lasts: u64) {
        self.model.fault_periods.add(machine, self.now + lasts);
        // The pause also counts as a fault for broker-only nodes. Such a node finds the quorum's leader by asking the
        // controllers in random order. It may pick the paused controller repeatedly and wait 2 s each time, which is
        // most of a broker's session.
        for other in self.model.nodes..self.machines.len() {
            self.model.fault_periods.add(other, self.now + lasts);
        }
        for actor in 0..=usize::from(self.machines[machine].shards) {
            self.stall_actor(machine, actor, lasts);
        }
        self.model.skip_response_times_until(self.now + lasts);
    }

    /// Breaks each of a node's connections with a probability of one half.
    fn disconnect(&mut self, machine: MachineIndex) {
        let dialed = self.network.dialed_by(machine);
        for connection in self.network.of(machine).into_iter().chain(dialed) {
            if self.draws.faults.one_in(2) {
                self.cut(connection);
            }
        }
    }

    /// Ends fault injection. From now on, the cluster and its clients are expected to recover.
    pub fn end_all_faults(&mut self) {
        self.log_line(|| "the faults end".into());
        self.model.faults_ended = true;
        self.model.settled_at = self.now + SETTLING;
        self.model.skip_response_times_until(self.now + 2 * SECOND);
        self.clients.iter_mut().for_each(|client| client.program.on_faults_ended());
        self.heal_network(u64::MAX);
        for machine in 0..self.machines.len() {
            self.files(machine).heal();
            self.files(machine).set_capacity(u64::MAX);
            self.set_slow_flush(machine, false);
            self.machines[machine].slow_write = false;
            self.machines[machine].loses_messages = false;
            self.set_pace(machine, self.machines[machine].own_pace);
            self.machines[machine].clock.set_right(self.now);
            // Restart a node that has a failed log directory, because the directory stays offline until a restart.
            if self.machines[machine].disk_failed() {
                self.take_down(machine, Death::PowerLoss);
            } else if self.machines[machine].node.is_some() && self.machines[machine].lost_directory.is_some()
            {
                self.take_down(machine, Death::Kill);
            }
        }
    }
}
