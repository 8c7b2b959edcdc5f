//! The context of one step of an actor.

use platform::Time;

use crate::cluster_event::{ClusterEvent, EventKind, Subject};
use crate::event::{ActorId, Effect, Level, ShardId};
use crate::findings::Finding;
use crate::message::Message;

/// The context of an actor's step: the current time, and the list that collects its effects.
pub struct Turn<'a> {
    pub now: Time,
    pub effects: &'a mut Vec<Effect>,
}

impl Turn<'_> {
    pub fn send(&mut self, to: ShardId, message: Message) {
        self.effects.push(Effect::Send { to: ActorId::Shard(to), message });
    }

    pub fn send_quorum(&mut self, message: Message) {
        self.effects.push(Effect::Send { to: ActorId::Quorum, message });
    }

    pub fn log(&mut self, level: Level, text: String) {
        self.effects.push(Effect::Log { level, text });
    }

    pub fn report(&mut self, kind: EventKind, text: String) {
        self.report_about(Vec::new(), kind, text);
    }

    /// Reports an event that only those users see who may see all its subjects.
    pub fn report_about(&mut self, subjects: Vec<Subject>, kind: EventKind, text: String) {
        self.effects.push(Effect::ClusterEvent(Box::new(ClusterEvent::new(kind, text, subjects))));
    }

    /// Replaces all findings of this kind that the actor has raised. An empty list clears them.
    pub fn set_findings(&mut self, kind: &'static str, findings: Vec<Finding>) {
        self.effects.push(Effect::Findings { kind, findings });
    }

    /// Monotonic time in microseconds, `ms` from now.
    pub fn after_ms(&self, ms: i64) -> u64 {
        self.now.monotonic_us.saturating_add(u64::try_from(ms).unwrap_or(0).saturating_mul(1000))
    }
}
