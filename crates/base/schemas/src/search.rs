//! The state of one comparison of a reader's schema with a writer's: the path, the differences, and the limits.
//!
//! Schemas may be cyclic. A pair of nodes is assumed to fit while it is compared. If it fails, everything that was
//! concluded since then is forgotten, because it may rest on that assumption. A failure is final.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use crate::{excerpt, is_cancelled};

const STEPS_MAX: usize = 2_000_000;
const DEPTH_MAX: usize = 200;
const DIFFERENCES_MAX: usize = 50;

/// A change that keeps a reader from reading a writer's data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// Confluent's name for this kind of change, such as `READER_FIELD_MISSING_DEFAULT_VALUE`.
    pub kind: &'static str,
    pub path: String,
    /// A sentence that names the path and the change.
    pub description: String,
}

/// A node of the reader and a node of the writer.
type Pair = (usize, usize);

#[derive(Default)]
pub(crate) struct Search {
    /// "new" or "old".
    pub reader: &'static str,
    pub writer: &'static str,
    path: Vec<String>,
    differences: Vec<Difference>,
    failures: usize,
    /// In a trial, failures are counted but not described.
    is_trial: bool,
    fitting: BTreeSet<Pair>,
    fitting_in_order: Vec<Pair>,
    /// For each failed pair, whether its differences are described.
    failed: BTreeMap<Pair, bool>,
    steps: usize,
    depth: usize,
}

impl Search {
    pub fn new(reader: &'static str, writer: &'static str) -> Search {
        Search { reader, writer, ..Search::default() }
    }

    /// Counts work. Returns false when the limit is reached, or the work is cancelled.
    pub fn spend(&mut self, steps: usize) -> bool {
        if is_cancelled() {
            self.give_up();
        }
        self.steps = self.steps.saturating_add(steps);
        self.steps <= STEPS_MAX
    }

    pub fn steps_left(&self) -> usize {
        STEPS_MAX.saturating_sub(self.steps)
    }

    /// Ends the comparison without a result.
    pub fn give_up(&mut self) {
        self.steps = usize::MAX;
    }

    /// Runs `work` one level deeper, unless a limit is reached.
    pub fn descend(&mut self, work: impl FnOnce(&mut Search)) {
        if self.depth == DEPTH_MAX {
            self.give_up();
        }
        if self.spend(1) {
            self.depth += 1;
            work(self);
            self.depth -= 1;
        }
    }

    /// Runs `compare` unless the result for the pair is known or assumed.
    pub fn visit(&mut self, pair: Pair, compare: impl FnOnce(&mut Search)) {
        if !self.spend(1) || self.fitting.contains(&pair) {
            return;
        }
        if self.failed.get(&pair).is_some_and(|is_described| *is_described || self.is_trial) {
            self.failures += 1;
            return;
        }
        let (failures, known) = (self.failures, self.fitting_in_order.len());
        self.fitting.insert(pair);
        self.fitting_in_order.push(pair);
        self.descend(compare);
        if self.failures > failures {
            for doubtful in self.fitting_in_order.drain(known..) {
                self.fitting.remove(&doubtful);
            }
            self.failed.insert(pair, !self.is_trial);
        }
    }

    /// Whether `compare` finds no difference. Nothing is reported.
    pub fn trial(&mut self, compare: impl FnOnce(&mut Search)) -> bool {
        let (failures, was_trial) = (self.failures, std::mem::replace(&mut self.is_trial, true));
        compare(self);
        self.is_trial = was_trial;
        std::mem::replace(&mut self.failures, failures) == failures
    }

    /// Runs `work` with a longer path.
    pub fn at(&mut self, segment: impl Display, work: impl FnOnce(&mut Search)) {
        if !self.spend(0) {
            return;
        }
        self.path.push(if self.is_trial { String::new() } else { excerpt(segment) });
        work(self);
        self.path.pop();
    }

    /// Reports "`subject` at path ... `predicate`".
    pub fn report(&mut self, kind: &'static str, subject: impl Display, predicate: impl Display) {
        self.failures += 1;
        if self.spend(1) && !self.is_trial && self.differences.len() < DIFFERENCES_MAX {
            let path = match self.path.as_slice() {
                [] => "/".to_owned(),
                [only] if only == "#" => "#/".to_owned(),
                segments => segments.join("/"),
            };
            let description = format!("{} at path '{path}' {predicate}", excerpt(subject));
            self.differences.push(Difference { kind, path, description });
        }
    }

    /// Reports that something has one value in the reader and another in the writer.
    pub fn changed(
        &mut self,
        kind: &'static str,
        subject: impl Display,
        read: impl Display,
        written: impl Display,
    ) {
        if self.is_trial || self.differences.len() == DIFFERENCES_MAX {
            return self.report(kind, "", "");
        }
        let (read, written, reader, writer) = (excerpt(read), excerpt(written), self.reader, self.writer);
        self.report(
            kind,
            subject,
            format_args!("is {read} in the {reader} schema and {written} in the {writer} schema"),
        );
    }

    /// Reports something that only the reader has. `why` continues the sentence.
    pub fn only_in_reader(&mut self, kind: &'static str, subject: impl Display, why: &str) {
        let (reader, writer) = (self.reader, self.writer);
        self.report(
            kind,
            subject,
            format_args!("is in the {reader} schema but not in the {writer} schema{why}"),
        );
    }

    /// Reports something that only the writer has. `why` continues the sentence.
    pub fn only_in_writer(&mut self, kind: &'static str, subject: impl Display, why: &str) {
        let (reader, writer) = (self.reader, self.writer);
        self.report(
            kind,
            subject,
            format_args!("is in the {writer} schema but not in the {reader} schema{why}"),
        );
    }

    pub fn finish(mut self) -> Vec<Difference> {
        if !self.spend(0) {
            let description = "The schemas are too large or too deeply nested to be compared".to_owned();
            return vec![Difference { kind: "TOO_COMPLEX", path: "/".to_owned(), description }];
        }
        if self.failures > 0 && self.differences.is_empty() {
            self.steps = 0;
            self.report("TYPE_CHANGED", "The schema", "has changed in a recursive type");
        }
        self.differences
    }
}
