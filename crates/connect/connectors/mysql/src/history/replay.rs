//! Chooses the entries of the history that have taken effect at an offset, each once.

use std::collections::BTreeSet;

use super::Entry;
use crate::position::Position;

pub struct Replay<'a> {
    until: &'a Position,
    /// The position of the last chosen entry, and the statements that were chosen there.
    last: Option<(Position, BTreeSet<String>)>,
}

impl Replay<'_> {
    pub fn until(until: &Position) -> Replay<'_> {
        Replay { until, last: None }
    }

    /// Takes the entries in the order of the topic.
    ///
    /// A task writes the statements from its stored offset on, without gaps. So the first copies are in the order of
    /// the binlog, whatever crashed and zombie tasks have written between them.
    pub fn chooses(&mut self, entry: &Entry) -> bool {
        let at = &entry.position;
        if !self.until.has_reached(at) || !entry.is_before_position && at.has_reached(self.until) {
            return false;
        }
        match &mut self.last {
            // A snapshot replaces the definitions, so it may be applied twice.
            _ if at.is_in_snapshot => self.last = Some((at.clone(), BTreeSet::new())),
            // The snapshot's definitions include this statement.
            Some((last, _)) if last.is_in_snapshot && entry.is_before_position && last.has_reached(at) => {
                return false;
            }
            Some((last, statements)) if last.has_reached(at) => {
                return at.has_reached(last) && statements.insert(entry.ddl.clone());
            }
            _ => self.last = Some((at.clone(), BTreeSet::from([entry.ddl.clone()]))),
        }
        true
    }

    pub fn has_chosen(&self) -> bool {
        self.last.is_some()
    }
}
