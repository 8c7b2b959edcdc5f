//! The steps that a worker does to verify or to repair a log.

use storage::{Rewrite, Verification};
use types::TopicIdPartition;

#[derive(Debug)]
pub struct IntegrityJob {
    pub partition: TopicIdPartition,
    pub work: IntegrityWork,
    /// The size of one step.
    pub bytes: u64,
}

#[derive(Debug)]
pub enum IntegrityWork {
    /// For a reader or an upload.
    Verify(Verification),
    Scan(Verification),
    Survey(Verification),
    Rewrite(Box<Rewrite>),
}

impl IntegrityJob {
    /// Does one step. This blocks.
    pub fn run(&mut self) {
        match &mut self.work {
            IntegrityWork::Verify(it) | IntegrityWork::Scan(it) | IntegrityWork::Survey(it) => {
                it.run(self.bytes)
            }
            IntegrityWork::Rewrite(rewrite) => rewrite.run(self.bytes),
        }
    }

    pub fn is_done(&self) -> bool {
        match &self.work {
            IntegrityWork::Verify(it) | IntegrityWork::Scan(it) | IntegrityWork::Survey(it) => it.is_done(),
            IntegrityWork::Rewrite(rewrite) => rewrite.is_done(),
        }
    }

    /// Whether a fetch may wait for it, so that it must not wait for the cleaner.
    pub fn is_urgent(&self) -> bool {
        matches!(&self.work, IntegrityWork::Verify(verification) if verification.is_awaited_by_reader())
    }
}
