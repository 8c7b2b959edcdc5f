//! Invariant: a group member is removed if it is silent for longer than its session timeout, and never sooner. This
//! holds even if the coordinator restarts or moves to another node, because a coordinator gives every member a full
//! session after loading its groups.

use std::collections::BTreeMap;

use protocol::{ApiKey, ErrorCode};
use types::{TopicIdPartition, Uuid};

use crate::commands::ClientContext;
use crate::model::Model;
use crate::world::MachineIndex;

/// The allowance for the combined delays of the network, the actors and their timers.
const SLACK_US: u64 = 400_000;

/// A placeholder for all partitions of `__consumer_offsets` in a single-node run, where the node always leads all of
/// them.
pub const OF_SINGLE_NODE: TopicIdPartition = TopicIdPartition { topic_id: Uuid::ZERO, partition: 0 };

/// A period during which one node, without restarting, leads a partition of `__consumer_offsets`.
#[derive(Clone, Copy, Debug)]
struct Term {
    number: u64,
    machine: MachineIndex,
    epoch: i32,
    since: u64,
    /// When the node went down.
    down_at: Option<u64>,
    /// When a client first saw that the coordinator had finished loading its groups.
    loaded_at: Option<u64>,
}

/// A member that stalls or has died.
#[derive(Clone, Copy, Debug)]
struct Silent {
    since: u64,
    session_us: u64,
}

#[derive(Default)]
pub struct Sessions {
    /// For each partition of `__consumer_offsets`, its terms (periods of uninterrupted leadership by one node), oldest
    /// first.
    terms: BTreeMap<TopicIdPartition, Vec<Term>>,
    last_term: u64,
    /// Members that have stalled or died, by group and member id.
    silent: BTreeMap<(String, String), Silent>,
}

impl Sessions {
    /// Records that a node leads a partition in this epoch.
    pub fn leads(&mut self, id: TopicIdPartition, machine: MachineIndex, epoch: i32, now: u64) {
        let terms = self.terms.entry(id).or_default();
        let is_known = |last: &Term| {
            last.epoch > epoch || last.epoch == epoch && last.machine == machine && last.down_at.is_none()
        };
        if !terms.last().is_some_and(is_known) {
            self.last_term += 1;
            let number = self.last_term;
            terms.push(Term { number, machine, epoch, since: now, down_at: None, loaded_at: None });
        }
    }

    /// Called when the longest log has won an election. It may end with a removal that a deposed coordinator had not
    /// committed, so the new coordinator is not required to know the members of earlier ones.
    pub fn on_recovery(&mut self, id: TopicIdPartition) {
        let terms = self.terms.entry(id).or_default();
        terms.drain(..terms.len().saturating_sub(1));
    }

    pub fn went_down(&mut self, machine: MachineIndex, now: u64) {
        for term in self.terms.values_mut().flatten().filter(|term| term.machine == machine) {
            term.down_at.get_or_insert(now);
        }
    }

    /// Called after a power loss. The groups' records may have been lost, so a later coordinator is not required to
    /// know the members of an earlier one.
    pub fn lose_power(&mut self) {
        self.terms.clear();
        self.silent.clear();
    }

    /// Records that a member has fallen silent: it sends nothing from now on, and has no request in flight.
    pub fn fell_silent(&mut self, group: &str, member: &str, limits: Limits, since: u64) {
        let silent = Silent { since, session_us: limits.session_us };
        self.silent.insert((group.to_owned(), member.to_owned()), silent);
    }

    /// Records that a member has sent a request, so it is no longer silent.
    pub fn spoke(&mut self, group: &str, member: &str) {
        self.silent.remove(&(group.to_owned(), member.to_owned()));
    }

    /// Returns the time from which the partition's newest coordinator measures the session of a member that was last
    /// heard from at `heard`, during term `number`. Each new coordinator restarts the session. Returns `None` if an
    /// earlier coordinator may already have removed the member.
    fn counts_from(&self, id: &TopicIdPartition, number: u64, heard: Heard, most: Limits) -> Option<Heard> {
        let terms = self.terms.get(id)?;
        let first = terms.iter().position(|term| term.number == number)?;
        terms[first..].windows(2).try_fold(heard, |heard, pair| {
            let over_at = pair[0].down_at.unwrap_or(u64::MAX).min(pair[1].since);
            heard
                .is_within(over_at, most)
                .then_some(Heard { at: pair[1].since, no_rebalance_at: pair[1].since })
        })
    }
}

/// When a coordinator last heard from a member.
#[derive(Clone, Copy, Debug)]
struct Heard {
    at: u64,
    /// The send time of the member's last request whose response showed that no rebalance was in progress. Commits are
    /// ignored here, because the response to a commit never reports a rebalance.
    no_rebalance_at: u64,
}

impl Heard {
    /// Whether the coordinator must still know the member at this time. It may remove a member that is silent for a
    /// session, or that does not join again within the rebalance timeout. The coordinator's clock may be faster than
    /// the client's.
    fn is_within(&self, now: u64, most: Limits) -> bool {
        now.saturating_sub(self.at) < most.session_us / 5 * 4
            && now.saturating_sub(self.no_rebalance_at) < most.rebalance_us / 5 * 4
    }
}

/// The session timeout and the rebalance timeout of a member.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub session_us: u64,
    pub rebalance_us: u64,
}

/// A member's most recent contact with a coordinator. It determines how long coordinators must keep a member that
/// follows the protocol.
#[derive(Clone, Copy, Debug)]
pub struct SignOfLife {
    heard: Heard,
    /// The number of the `Term` (period of uninterrupted leadership) in which the coordinator responded.
    term: u64,
}

/// The partition that stores a group, and its latest leadership term. `None` if the client is not connected to the
/// leader of that term.
fn current(api: &ClientContext<'_>, group: &str) -> Option<(TopicIdPartition, Term)> {
    let id = partition_of(api.model, group)?;
    let term = api.model.sessions.terms.get(&id)?.last()?;
    (api.machine == Some(term.machine)).then_some((id, *term))
}

/// Whether a new coordinator is guaranteed to know all groups of its predecessor. This is always true in a single-node
/// run, because the recorded terms are discarded after a power loss there.
fn keeps_groups(model: &Model) -> bool {
    !model.is_cluster || model.is_lossless
}

fn partition_of(model: &Model, group: &str) -> Option<TopicIdPartition> {
    if model.is_cluster { model.partition_of_group(group) } else { Some(OF_SINGLE_NODE) }
}

/// Records that the connected node has loaded its groups, as the response that it just sent proves.
pub fn loaded(api: &mut ClientContext<'_>, group: &str) {
    let Some((id, _)) = current(api, group) else { return };
    if let Some(term) = api.model.sessions.terms.get_mut(&id).and_then(|terms| terms.last_mut()) {
        term.loaded_at.get_or_insert(api.now);
    }
}

impl SignOfLife {
    /// Updates a member's last sign of life from the response to a request that it sent at `sent_at`.
    ///
    /// A coordinator that is still loading its groups answers every heartbeat without an error, as Apache Kafka's does,
    /// even for a member that its predecessor removed. So a heartbeat counts only if the coordinator is known to have
    /// loaded its groups in this epoch.
    pub fn next(
        before: Option<SignOfLife>,
        api: &mut ClientContext<'_>,
        group: &str,
        (api_key, code, sent_at): (ApiKey, ErrorCode, u64),
        most: Limits,
    ) -> Option<SignOfLife> {
        // a response from a node that is not the coordinator says nothing about the member, so ignore it
        let Some((id, term)) = current(api, group) else { return before };
        let assigns = matches!(
            api_key,
            ApiKey::SyncGroup | ApiKey::ConsumerGroupHeartbeat | ApiKey::StreamsGroupHeartbeat
        );
        let is_loaded = term.loaded_at.is_some_and(|at| at <= sent_at) || assigns;
        match (code, before) {
            (ErrorCode::None, _) if assigns || api_key == ApiKey::Heartbeat => {
                if !is_loaded {
                    return before;
                }
                api.coverage.count("transition", "group knows a member");
                let heard = Heard { at: sent_at, no_rebalance_at: sent_at };
                Some(SignOfLife { heard, term: term.number })
            }
            (ErrorCode::None, Some(before)) => {
                let mut heard = Heard { at: sent_at, ..before.heard };
                // Only a new coordinator restarts a rebalance. After `lose_power`, a new term may have the old one.
                let is_known = api.model.sessions.terms[&id].iter().any(|known| known.number == before.term);
                if is_known && before.term != term.number {
                    heard.no_rebalance_at = heard.no_rebalance_at.max(term.since);
                }
                Some(SignOfLife { heard, term: term.number })
            }
            (ErrorCode::UnknownMemberId, Some(before)) => {
                before.check_removal(api, &id, &term, most);
                None
            }
            (ErrorCode::FencedInstanceId, _) => None,
            _ => before,
        }
    }

    /// Called when the newest coordinator reports that it does not know the member. Reports a violation if the member
    /// was removed too early.
    fn check_removal(&self, api: &mut ClientContext<'_>, id: &TopicIdPartition, term: &Term, most: Limits) {
        let has_moved = term.number != self.term;
        let heard = api.model.sessions.counts_from(id, self.term, self.heard, most);
        let Some(heard) = heard.filter(|_| keeps_groups(api.model) || !has_moved) else { return };
        if heard.is_within(api.now, most)
            && api.model.fault_periods.clocks_until() <= self.heard.no_rebalance_at
        {
            let silent = (api.now - heard.at) / 1000;
            api.model.violation(match has_moved {
                true => format!("a member was removed only {silent} ms after another coordinator took over"),
                false => format!("a member was removed although it was silent for only {silent} ms"),
            });
        }
    }
}

/// Checks that none of the members that the newest coordinator has listed for a group has been silent for longer than
/// its session timeout. The request was sent at `sent_at`.
pub fn check_listed<'a>(
    api: &mut ClientContext<'_>,
    group: &str,
    members: impl Iterator<Item = &'a str>,
    sent_at: u64,
) {
    // The same node may have answered an older request in its previous term.
    let Some((_, term)) = current(api, group).filter(|(_, term)| term.since <= sent_at) else { return };
    let Term { machine, loaded_at: Some(loaded_at), .. } = term else { return loaded(api, group) };
    if !api.model.fault_periods.is_healthy(machine, sent_at) {
        return;
    }
    let begins_at = loaded_at.max(api.model.fault_periods.clocks_until());
    for member in members {
        let key = (group.to_owned(), member.to_owned());
        let Some(Silent { since, session_us }) = api.model.sessions.silent.get(&key).copied() else {
            continue;
        };
        // the coordinator's clock may be slower than the client's
        let most = session_us + session_us / 8 + SLACK_US;
        if since.max(begins_at) + most < sent_at {
            let text = format!(
                "{member}, silent since {since}, is still in {group}, which was loaded by {loaded_at}"
            );
            api.model.violation(text);
        }
    }
}
