//! Tells whether a series of requests has run undisturbed. Only then are the exact answers known: otherwise a
//! transaction may have timed out, an id may have expired, or a member may have been removed at any moment.

use std::collections::BTreeMap;

use super::reader::leadership;
use super::router::Target;
use crate::commands::ClientContext;

/// A period in which no clock has jumped, no node has stalled or gone down, and each partition that was asked has kept
/// one healthy leader.
#[derive(Default)]
pub struct Calm {
    pub since: u64,
    restarts: u64,
    leader_epochs: BTreeMap<Target, i32>,
    is_over: bool,
}

impl Calm {
    pub fn begin(api: &ClientContext<'_>, since: u64) -> Calm {
        Calm { since, restarts: api.model.restarts, ..Default::default() }
    }

    /// Takes an answer of the connected node, and returns whether the period still lasts.
    pub fn on_answer(&mut self, api: &ClientContext<'_>, target: Target) -> bool {
        let has_same_leader = leadership(api, target).is_some_and(|(epoch, restarts)| {
            restarts == self.restarts && *self.leader_epochs.entry(target).or_insert(epoch) == epoch
        });
        let is_healthy =
            api.machine.is_some_and(|machine| api.model.fault_periods.is_healthy(machine, self.since));
        self.is_over |= !has_same_leader || !is_healthy || api.model.disturbed_at >= self.since;
        !self.is_over
    }
}
