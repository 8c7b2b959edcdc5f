//! The turn of a shard. It provides the time, random numbers and ids, and it collects effects, timers and counts.
//! It leads to no partition and no subsystem.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use actor::event::{Effect, ShardId};
use actor::message::{Message, Part, WorkId};
use actor::metrics::Metrics;
use platform::{Random, Time};
use quota::Limit;
use types::Uuid;

use super::timers::Timers;
use crate::cluster::Cluster;

/// What one turn leaves to the next.
pub(crate) struct TurnState {
    random: Random,
    last_work: u64,
    timers: Timers,
    metrics: Metrics,
}

impl TurnState {
    pub fn new(random: Random) -> TurnState {
        TurnState { random, last_work: 0, timers: Timers::default(), metrics: Metrics::default() }
    }

    pub fn begin<'a>(&'a mut self, now: Time, effects: &'a mut Vec<Effect>) -> Turn<'a> {
        let TurnState { random, last_work, timers, metrics } = self;
        Turn { actor: actor::turn::Turn { now, effects }, random, last_work, timers, metrics, payer: None }
    }
}

/// Extends the turn that every actor has, with its time and effects.
pub(crate) struct Turn<'a> {
    actor: actor::turn::Turn<'a>,
    pub random: &'a mut Random,
    last_work: &'a mut u64,
    pub timers: &'a mut Timers,
    pub metrics: &'a mut Metrics,
    /// The request quota that pays for the running work, also for the parts that it sends to other shards.
    pub payer: Option<Arc<Limit>>,
}

impl Turn<'_> {
    pub fn new_work(&mut self) -> WorkId {
        *self.last_work += 1;
        self.last_work()
    }

    pub fn last_work(&self) -> WorkId {
        WorkId(*self.last_work)
    }

    /// A random id for the name of a directory or an object.
    pub fn unique_name(&mut self) -> Uuid {
        Uuid(self.random.bytes16())
    }

    /// Sends a part to another shard, which runs it once its view is at least as new as `cluster`.
    pub fn send_part(&mut self, cluster: &Cluster, to: ShardId, id: WorkId, part: Part) {
        let payer = self.payer.clone();
        self.send(to, Message::Part { id, part, image: cluster.offset(), payer });
    }
}

impl<'a> Deref for Turn<'a> {
    type Target = actor::turn::Turn<'a>;

    fn deref(&self) -> &Self::Target {
        &self.actor
    }
}

impl DerefMut for Turn<'_> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.actor
    }
}
