//! Lets upserts pass that the sink refuses, but that a later record makes unnecessary.
//!
//! A replay can insert a row that was deleted later. Another row may have taken its unique value since, or the record
//! may lack a large value. Such a record waits here for a delete or a write of its key, and holds back its partition's
//! offset. If none comes, it fails the task.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use connect_api::{Error, Health, Origin, Result, SinkOffsets, TopicPartition, Value};

use super::event::{Action, Event};
use super::plan::Plan;

const WAIT_MAX: Duration = Duration::from_secs(300);
const RECORDS_MAX: usize = 10_000;

/// A table, and the values of a key.
type Row = (Arc<str>, Vec<Value>);

struct Collision {
    origin: Origin,
    error: Error,
    since: Instant,
}

#[derive(Default)]
pub struct Collisions(HashMap<Row, Collision>);

impl Collisions {
    pub fn add(&mut self, event: &Event<'_>, plan: &Plan, error: Error) {
        let collision = Collision { origin: event.record.origin.clone(), error, since: Instant::now() };
        self.0.entry(row(event, plan)).or_insert(collision);
    }

    pub fn on_written(&mut self, event: &Event<'_>, plan: &Plan) {
        match event.action {
            _ if self.0.is_empty() => {}
            Action::Delete | Action::Write => drop(self.0.remove(&row(event, plan))),
            Action::Truncate => self.0.retain(|(table, _), _| *table != plan.place),
        }
    }

    /// The next owner of the partitions reads the records again.
    pub fn forget(&mut self, partitions: &[TopicPartition]) {
        self.0.retain(|_, collision| !partitions.contains(&collision.origin.partition));
    }

    pub fn hold_back(&self, offsets: &mut SinkOffsets) {
        for Collision { origin, .. } in self.0.values() {
            if let Some(offset) = offsets.get_mut(&origin.partition) {
                *offset = origin.offset.min(*offset);
            }
        }
    }

    /// Warns while records wait, and fails once they have waited too long. An idle task has finished any replay.
    pub fn check(&self, is_idle: bool, health: &Health) -> Result<()> {
        let Some(oldest) = self.0.values().min_by_key(|collision| collision.since) else {
            health.clear_warning("collision");
            return Ok(());
        };
        if is_idle || oldest.since.elapsed() > WAIT_MAX || self.0.len() > RECORDS_MAX {
            // A restarted task would only wait again, and so would look healthy most of the time.
            return Err(oldest.error.clone().permanent());
        }
        let warning = format!(
            "The task fails soon, unless a later record replaces or deletes this one's row. {}",
            oldest.error
        );
        health.warn("collision", warning);
        Ok(())
    }
}

fn row(event: &Event<'_>, plan: &Plan) -> Row {
    (plan.place.clone(), plan.keys().iter().map(|key| key.field.value(event).into_owned()).collect())
}
