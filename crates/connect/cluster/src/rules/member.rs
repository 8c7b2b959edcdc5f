//! A worker as a member of its group: which jobs it owns, when it must join again, and what it says as the leader.
//!
//! ```text
//! must_join -> prepare_join -> (wait until the jobs that it no longer owns have stopped) -> claims
//!           -> JoinGroup -> lead, if it is the leader -> SyncGroup -> on_assignment
//! ```

use std::collections::BTreeMap;

use super::assignor::{Assignor, Load, assign_eagerly};
use super::config_record::{ConfigRecord, Restart};
use super::config_state::ConfigState;
use super::job::{Job, Jobs, has_task};
use super::wire::{Assignment, Claim, Protocol};

/// The answer to the leader's JoinGroup.
pub struct Election {
    pub protocol: Protocol,
    pub leader: String,
    /// By member id.
    pub claims: BTreeMap<String, Claim>,
}

impl Election {
    /// How far the workers have read the config topic.
    pub fn config_offset(&self) -> i64 {
        self.claims.values().map(|claim| claim.config_offset).max().unwrap_or(-1)
    }
}

pub struct Member {
    url: String,
    protocol_max: Protocol,
    /// The protocol of the last round.
    protocol: Protocol,
    owned: Jobs,
    /// The last assignment, without its jobs. `None` outside the group.
    last: Option<Assignment>,
    is_leader: bool,
    is_outdated: bool,
    join_at_ms: Option<u64>,
    assignor: Assignor,
    /// The workers of the last round that this one has led.
    loads: Vec<Load>,
}

impl Member {
    pub fn new(url: String, protocol: Protocol, delay_ms_max: u64) -> Member {
        Member {
            url,
            protocol_max: protocol,
            protocol,
            owned: Jobs::new(),
            last: None,
            is_leader: false,
            is_outdated: true,
            join_at_ms: None,
            assignor: Assignor::new(delay_ms_max),
            loads: Vec::new(),
        }
    }

    pub fn owned(&self) -> &Jobs {
        &self.owned
    }

    pub fn is_leader(&self) -> bool {
        self.is_leader
    }

    pub fn leader_url(&self) -> Option<&str> {
        self.last.as_ref().map(|last| last.leader_url.as_str())
    }

    /// Only the leader knows the other workers.
    pub fn worker_urls(&self) -> Vec<String> {
        self.loads.iter().map(|load| load.url.clone()).collect()
    }

    pub fn owner_url(&self, job: &Job) -> Option<&str> {
        let owner = self.loads.iter().find(|load| load.keep.contains(job) || load.start.contains(job));
        owner.map(|load| load.url.as_str())
    }

    /// Whether a worker has had or got a task of the connector in the last round. A worker that must stop a task joins
    /// the next round only when the task has stopped.
    pub fn may_run_tasks(&self, connector: &str) -> bool {
        self.loads
            .iter()
            .flat_map(|load| [&load.keep, &load.start, &load.stop])
            .any(|jobs| has_task(jobs, connector))
    }

    /// The jobs that this leader holds back, because their owners have left.
    pub fn waiting(&self) -> &Jobs {
        self.assignor.waiting()
    }

    /// What the leader writes for connectors whose tasks it has lost to compaction. The owner of such a connector may
    /// still see the tasks, and would never publish them again. An empty commit gives all workers the same view.
    pub fn repairs(&self, configs: &ConfigState) -> Vec<ConfigRecord> {
        let is_assigned = |name: &str| {
            self.loads.iter().any(|load| has_task(&load.keep, name) || has_task(&load.start, name))
        };
        let lost =
            configs.names().filter(|name| self.is_leader && configs.is_damaged(name) && !is_assigned(name));
        // A worker of Apache Kafka compares the tasks only when the connector starts.
        lost.flat_map(|name| {
            [ConfigRecord::Commit(name.clone(), 0), ConfigRecord::Restart(name.clone(), Restart::default())]
        })
        .collect()
    }

    /// When the delay that the leader has announced ends.
    pub fn join_at_ms(&self) -> Option<u64> {
        self.join_at_ms
    }

    pub fn must_join(&self, now_ms: u64, configs: &ConfigState) -> bool {
        self.is_outdated
            || self.join_at_ms.is_some_and(|due| due <= now_ms)
            || self.last.as_ref().is_none_or(|last| configs.jobs_changed_since(last.config_offset))
    }

    pub fn request_join(&mut self) {
        self.is_outdated = true;
    }

    /// The coordinator has removed this member or may have done so. Other workers may get its jobs.
    pub fn on_loss(&mut self) {
        self.owned.clear();
        self.step_down();
        (self.last, self.is_outdated) = (None, true);
    }

    fn step_down(&mut self) {
        self.is_leader = false;
        self.assignor.forget();
        self.loads.clear();
    }

    pub fn prepare_join(&mut self) {
        if self.protocol == Protocol::Eager {
            self.owned.clear();
        }
    }

    /// The protocols of JoinGroup, with their metadata.
    pub fn claims(&mut self, configs: &ConfigState) -> Vec<(Protocol, Vec<u8>)> {
        (self.is_outdated, self.join_at_ms) = (false, None);
        let held = self.last.clone().map(|last| Assignment { start: self.owned.clone(), ..last });
        let claim = Claim { url: self.url.clone(), config_offset: configs.offset(), held };
        let offered = Protocol::ALL.into_iter().filter(|protocol| *protocol <= self.protocol_max);
        offered.map(|protocol| (protocol, claim.encode(protocol))).collect()
    }

    /// The assignments by member id. `configs` is `None` if this worker could not read as far as the others.
    pub fn lead(
        &mut self,
        now_ms: u64,
        election: Election,
        configs: Option<&ConfigState>,
    ) -> Vec<(String, Assignment)> {
        // After a change to the eager protocol the workers still run their jobs, but do not report them. A round that
        // fails makes them stop.
        let is_downgrade =
            election.protocol == Protocol::Eager && self.protocol != Protocol::Eager && self.last.is_some();
        let configs = configs.filter(|_| !is_downgrade);
        let mut common = Assignment {
            has_failed: configs.is_none(),
            leader_url: self.url.clone(),
            config_offset: election.config_offset().max(configs.map_or(-1, ConfigState::offset)),
            leader: election.leader,
            ..Assignment::default()
        };
        let load = |claim: Claim| Load {
            url: claim.url,
            keep: claim.held.unwrap_or_default().start,
            ..Load::default()
        };
        let ids: Vec<String> = election.claims.keys().cloned().collect();
        self.loads = election.claims.into_values().map(load).collect();
        if let Some(configs) = configs {
            let running: Jobs = self.loads.iter().flat_map(|load| &load.keep).cloned().collect();
            let configured = configs.jobs(&running);
            if election.protocol == Protocol::Eager {
                self.assignor.forget();
                assign_eagerly(&configured, &mut self.loads);
            } else {
                common.delay_ms = self.assignor.assign(now_ms, &configured, &mut self.loads) as u32;
            }
        }
        let assignment =
            |load: &Load| Assignment { start: load.start.clone(), stop: load.stop.clone(), ..common.clone() };
        ids.into_iter().zip(self.loads.iter().map(assignment)).collect()
    }

    pub fn on_assignment(
        &mut self,
        now_ms: u64,
        member_id: &str,
        protocol: Protocol,
        mut assignment: Assignment,
    ) {
        let (start, stop) = (std::mem::take(&mut assignment.start), std::mem::take(&mut assignment.stop));
        self.protocol = protocol;
        self.is_outdated |= assignment.has_failed || !stop.is_empty();
        self.owned.retain(|job| protocol != Protocol::Eager && !stop.contains(job));
        self.owned.extend(start);
        self.join_at_ms = (assignment.delay_ms > 0).then(|| now_ms + u64::from(assignment.delay_ms));
        match assignment.leader == member_id {
            true => self.is_leader = true,
            false => self.step_down(),
        }
        self.last = Some(assignment);
    }
}
