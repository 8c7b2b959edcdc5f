//! Whether a node can stop without an outage: it leads nothing that another replica can lead, each of its partitions
//! keeps `min.insync.replicas`, and the quorum keeps a majority that has caught up. Another node in maintenance may stop
//! at any moment, so it counts as stopped.

use std::collections::BTreeSet;

use balancer::state::Intent;
use cluster_view::quorum::{Quorum, Voter};
use serde::Serialize;
use utoipa::ToSchema;

use crate::Snapshot;
use crate::snapshot::{Partition, examples};

/// A working voter reaches the end of the log twice a second. One that has just stopped must not count for long.
const VOTER_DELAY_MS_MAX: i64 = 2000;

/// The node is safe to stop if both lists are empty. They hold sentences.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
pub struct StopSafety {
    /// What has to happen first, and usually does by itself.
    pub waiting_for: Vec<String>,
    /// The harm that waiting cannot prevent, such as to partitions with one replica. The operator has to accept it.
    pub never_safe: Vec<String>,
}

impl StopSafety {
    pub fn is_safe(&self) -> bool {
        self.waiting_for.is_empty() && self.never_safe.is_empty()
    }
}

#[derive(Default)]
struct Findings<'a> {
    led: Vec<&'a Partition>,
    short: Vec<&'a Partition>,
    catching_up: Vec<&'a Partition>,
    single: Vec<&'a Partition>,
    tight: Vec<&'a Partition>,
    unknown: Vec<&'a Partition>,
}

impl Snapshot {
    pub fn stop_safety(&self, id: i32) -> StopSafety {
        let mut safety = StopSafety::default();
        // A broker that is down serves no partition, but its node may still be a controller.
        if self.brokers.get(&id).is_some_and(|broker| broker.is_online) {
            self.check_partitions(id, &mut safety);
        }
        self.check_quorum(id, &mut safety);
        safety
    }

    /// Why the followers of this broker cannot get back in sync until someone repairs the network.
    pub fn unreachable_leader(&self, id: i32) -> Option<String> {
        let reason = self.unreachability(id)?;
        self.findings(id).short.iter().any(|partition| partition.leader == Some(id)).then_some(reason)
    }

    /// What may be lost if the node starts with empty directories, as sentences.
    pub fn replacement_risks(&self, id: i32) -> Vec<String> {
        let mut safety = StopSafety::default();
        self.check_quorum(id, &mut safety);
        let mut risks = safety.waiting_for;
        let offline = Vec::from_iter(
            self.partitions.iter().filter(|one| one.leader.is_none() && one.replicas.contains(&id)),
        );
        if !offline.is_empty() {
            let names = examples(offline.iter().map(|one| self.name_of(one)));
            risks.push(format!(
                "These partitions have no leader, and may lose records that only node {id} had: {names}."
            ));
        }
        risks
    }

    /// Why it may be too early to judge a replacement. Just after a node has stopped, its broker is not fenced yet, and
    /// the other controllers may be in an election.
    pub fn unsettled(&self, id: i32) -> Option<String> {
        if self.brokers.get(&id).is_some_and(|broker| broker.is_online && !broker.has_responded) {
            return Some(format!("Broker {id} does not respond, and is not fenced yet."));
        }
        let mut safety = StopSafety::default();
        self.check_quorum(id, &mut safety);
        safety.waiting_for.pop()
    }

    fn is_in_maintenance(&self, id: i32) -> bool {
        self.state().intent(id).is_some_and(Intent::is_maintenance)
    }

    fn findings(&self, id: i32) -> Findings<'_> {
        // A broker that hangs stays in sync until it is fenced.
        let responding = self.brokers.iter().filter(|(_, one)| one.is_online && one.has_responded);
        let mut working = BTreeSet::from_iter(responding.map(|(other, _)| *other));
        working.retain(|other| *other != id && !self.is_in_maintenance(*other));
        // Otherwise the broker hands over its leaderships only when it shuts down.
        let hands_over = self.has_balancer() && !self.state().intent(id).is_some_and(Intent::is_leaving);
        let mut found = Findings::default();
        for partition in self.partitions.iter().filter(|one| one.replicas.contains(&id)) {
            // A move may end between this check and the stop, and take the old replicas with it.
            let replicas = if partition.removing.contains(&id) {
                partition.replicas.clone()
            } else {
                partition.target()
            };
            let is_in_sync = |other: &&i32| working.contains(other) && partition.in_sync.contains(other);
            let in_sync_now = partition.in_sync.iter().filter(is_in_sync).count();
            let in_sync_later = replicas
                .iter()
                .filter(|other| is_in_sync(other) || **other != id && partition.adding.contains(other));
            let others_in_sync = in_sync_now.min(in_sync_later.count());
            let in_sync_min = self.in_sync_min.get(&self.topics[partition.topic].name).copied();
            // A partition needs no more replicas in sync than it has.
            let needed = in_sync_min.unwrap_or(1).clamp(1, replicas.len());
            let others = replicas.len() - 1;
            if others == 0 {
                found.single.push(partition);
            } else if others < needed {
                found.tight.push(partition);
            } else if in_sync_min.is_none() {
                found.unknown.push(partition);
            }
            // The partition already does without this replica, and a restart may be what repairs it.
            if !partition.in_sync.contains(&id) && !partition.adding.contains(&id) {
                continue;
            }
            // A replica in a failed directory has no size, and never catches up.
            let is_catching_up = |other: &i32| {
                working.contains(other)
                    && !partition.in_sync.contains(other)
                    && !partition.adding.contains(other)
                    && partition.bytes_on(*other).is_some()
            };
            if others_in_sync < needed.min(others) {
                found.short.push(partition);
            } else if others_in_sync == 1 && replicas.iter().any(is_catching_up) {
                // With `min.insync.replicas=1`, a rolling restart would otherwise run on a single copy.
                found.catching_up.push(partition);
            } else if partition.leader == Some(id) && in_sync_now > 0 && hands_over {
                found.led.push(partition);
            }
        }
        found
    }

    fn check_partitions(&self, id: i32, safety: &mut StopSafety) {
        let found = self.findings(id);
        let sentence = |partitions: &[&Partition], text: &str| {
            let names = examples(partitions.iter().map(|one| self.name_of(one)));
            (!partitions.is_empty()).then(|| format!("{text}: {names}."))
        };
        safety.waiting_for.extend(sentence(&found.short, "Too few other replicas are in sync"));
        safety.waiting_for.extend(self.unreachable_leader(id));
        safety.waiting_for.extend(sentence(&found.catching_up, "Other replicas are still catching up"));
        safety.waiting_for.extend(sentence(&found.led, &format!("Broker {id} still leads")));
        if !found.led.is_empty() {
            let reason = self.state().waiting();
            safety.waiting_for.extend(reason.map(|reason| format!("The controller waits: {reason}.")));
        }
        let never = &mut safety.never_safe;

        never.extend(sentence(&found.single, "Partitions with no other replica go offline"));
        never.extend(sentence(&found.tight, "Partitions fall below min.insync.replicas and refuse acks=all"));
        never.extend(sentence(&found.unknown, "You may not read min.insync.replicas of"));
        if !self.hidden_topics.is_empty() {
            never
                .push(format!("You may not describe these topics: {}.", examples(self.hidden_topics.iter())));
        }
    }

    /// Why a drained node is still a voter. The controller removes it only if a majority of the other voters runs.
    pub(crate) fn stuck_voter(&self) -> Option<String> {
        let Quorum::Active { leader, voters, .. } = &self.quorum else { return None };
        let is_drained = |id: &i32| {
            self.state().intent(*id) == Some(Intent::Draining)
                && !self.partitions.iter().any(|one| one.replicas.contains(id))
        };
        let id = voters.iter().map(|voter| voter.id).find(is_drained)?;
        let others = voters.iter().filter(|voter| voter.id != id);
        let behind =
            Vec::from_iter(others.filter(|voter| !is_caught_up(voter, *leader)).map(|voter| voter.id));
        let lacks_majority = !behind.is_empty() && behind.len() * 2 >= voters.len() - 1;
        (self.has_dynamic_quorum && lacks_majority).then(|| {
            let behind = examples(behind.iter());
            format!("node {id} cannot leave the quorum while these controllers are down or behind: {behind}")
        })
    }

    fn check_quorum(&self, id: i32, safety: &mut StopSafety) {
        let (leader, voters) = match &self.quorum {
            Quorum::Unknown => return,
            Quorum::Refused(reason) => {
                return safety.never_safe.push(format!("The quorum cannot be checked: {reason}"));
            }
            Quorum::NoController => return safety.waiting_for.push("No controller is active.".to_owned()),
            Quorum::Active { leader, voters, .. } => (*leader, voters),
        };
        if !self.is_voter(id) {
            return;
        }
        let majority = voters.len() / 2 + 1;
        if voters.len() - 1 < majority {
            let text = "The quorum has fewer than three controllers, so no controller is active while this one is down.";
            return safety.never_safe.push(text.to_owned());
        }
        let is_current = |voter: &&Voter| is_caught_up(voter, leader) && !self.is_in_maintenance(voter.id);
        let others = voters.iter().filter(|voter| voter.id != id);
        let (current, behind): (Vec<&Voter>, Vec<&Voter>) = others.partition(is_current);
        if current.len() < majority {
            let behind = examples(behind.iter().map(|voter| voter.id));
            safety.waiting_for.push(format!(
                "The quorum would lose its majority. Controllers in maintenance, down or behind: {behind}."
            ));
        }
    }
}

fn is_caught_up(voter: &Voter, leader: i32) -> bool {
    voter.id == leader || voter.since_caught_up_ms.is_some_and(|ms| ms <= VOTER_DELAY_MS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::cluster;

    fn check(topics: &str, change: impl Fn(&mut Snapshot), waiting_for: &str, never_safe: &str) {
        let mut snapshot = cluster(3, topics, "");
        snapshot.in_sync_min.insert("a".into(), 2);
        change(&mut snapshot);
        let safety = snapshot.stop_safety(3);
        for (found, expected) in [(safety.waiting_for, waiting_for), (safety.never_safe, never_safe)] {
            let found = found.join(" ");
            assert!(found.contains(expected) && found.is_empty() == expected.is_empty(), "{topics}: {found}");
        }
    }

    fn quorum(delays_ms: &[i64]) -> impl Fn(&mut Snapshot) {
        move |snapshot| {
            let voter =
                |(ms, id): (&i64, i32)| Voter { id, since_caught_up_ms: Some(*ms), ..Voter::default() };
            let voters = delays_ms.iter().zip([3, 1, 2]).map(voter).collect();
            snapshot.quorum = Quorum::Active { leader: 3, epoch: 1, voters, observers: Vec::new() };
        }
    }

    #[test]
    fn an_empty_node_is_a_risk_for_partitions_without_a_leader() {
        let mut snapshot = cluster(3, "a:123,32,1", "");
        assert!(snapshot.replacement_risks(3).is_empty());
        snapshot.partitions[1].leader = None;
        snapshot.partitions[2].leader = None;
        assert!(snapshot.replacement_risks(3)[0].ends_with("only node 3 had: a-1."));
    }

    #[test]
    fn a_node_that_has_only_just_stopped_is_not_judged_yet() {
        let mut snapshot = cluster(3, "a:123", "");
        assert_eq!(snapshot.unsettled(3), None);
        quorum(&[0, 300, 9000])(&mut snapshot);
        assert!(snapshot.unsettled(3).unwrap().contains("majority"));
        snapshot.brokers.get_mut(&3).unwrap().has_responded = false;
        assert!(snapshot.unsettled(3).unwrap().contains("not fenced"));
    }

    #[test]
    fn a_node_is_safe_to_stop_if_the_others_can_do_its_work() {
        check("a:123,12", |_| {}, "", "");
        check("a:123,312", |_| {}, "Broker 3 still leads: a-1.", "");
        check("a:312", |it| it.state.clear(), "", "");
        check("a:123", |it| it.partitions[0].in_sync = vec![1, 3], "in sync: a-0", "");
        check("a:123", |it| it.brokers.get_mut(&2).unwrap().has_responded = false, "in sync: a-0", "");
        check("a:3", |_| {}, "", "go offline: a-0");
        check("a:13", |_| {}, "", "refuse acks=all: a-0");
        check("a:31", |it| it.partitions[0].in_sync = vec![3], "in sync: a-0", "refuse acks=all");
        check("a:123", |it| it.in_sync_min.clear(), "", "may not read");
        check("a:123", |it| it.hidden_topics = ["b".into()].into(), "", "may not describe these topics: b");
        check("a:123", quorum(&[0, 300, 300]), "", "");
        check("a:123", quorum(&[0, 300, 9000]), "down or behind: 2.", "");
        check("a:123", quorum(&[0, 300]), "", "fewer than three");
        check("a:123", |it| it.quorum = Quorum::NoController, "No controller", "");
    }

    fn set_intent(snapshot: &mut Snapshot, id: i32, intent: &str) {
        snapshot.state.insert(format!("broker.{id}"), intent.to_owned());
    }

    #[test]
    fn another_node_in_maintenance_counts_as_stopped() {
        check("a:123", |it| set_intent(it, 1, "maintenance"), "in sync: a-0", "");
        let voter_in_maintenance = |it: &mut Snapshot| {
            quorum(&[0, 300, 300])(it);
            set_intent(it, 1, "restart 5");
        };
        check("a:12", voter_in_maintenance, "down or behind: 1.", "");
    }

    #[test]
    fn a_stop_waits_for_the_previous_broker_to_catch_up_unless_it_cannot() {
        let lagging = |it: &mut Snapshot| {
            it.in_sync_min.insert("a".into(), 1);
            it.partitions[0].in_sync = vec![1, 3];
        };
        check("a:123", lagging, "still catching up: a-0", "");
        let failed_disk = |it: &mut Snapshot| {
            lagging(it);
            it.partitions[0].sizes.retain(|(id, _)| *id != 2);
        };
        check("a:123", failed_disk, "", "");
    }

    #[test]
    fn a_stop_does_not_wait_for_what_it_cannot_harm_or_what_never_comes() {
        check("a:123", |it| it.partitions[0].in_sync = vec![1], "", "");
        check("a:312", |it| set_intent(it, 3, "draining"), "", "");
    }

    #[test]
    fn a_running_move_counts_as_finished_where_that_is_worse() {
        let moving = |adding: i32, removing: i32| {
            move |it: &mut Snapshot| {
                it.in_sync_min.insert("a".into(), 1);
                it.partitions[0].in_sync = vec![removing];
                it.partitions[0].adding = vec![adding];
                it.partitions[0].removing = vec![removing];
            }
        };
        check("a:13", moving(3, 1), "", "go offline: a-0");
        check("a:31", moving(1, 3), "in sync: a-0", "");
    }

    #[test]
    fn a_drained_voter_that_cannot_leave_the_quorum_says_why() {
        for (topics, delays_ms, expected) in
            [("a:12", [0, 300, 9000], true), ("a:12", [0, 300, 300], false), ("a:13", [0, 300, 9000], false)]
        {
            let mut snapshot = cluster(3, topics, "broker.3=draining");
            snapshot.has_dynamic_quorum = true;
            quorum(&delays_ms)(&mut snapshot);
            assert_eq!(snapshot.status().waiting.is_some_and(|text| text.ends_with("behind: 2")), expected);
        }
    }
}
