//! Finds the commits of the group that the ledger does not know yet. With them it tells a user's reset from a crash.

use connect_api::{Result, SinkContext, SinkOffsets, SinkRecord, TopicPartition};

use super::writer::Writer;

#[derive(Default)]
pub struct Commits {
    /// The commit that the ledger has, for each partition that this task has written. The group's offset in any other
    /// partition may be a reset that the ledger has not seen yet.
    stored: SinkOffsets,
    pub has_new: bool,
}

impl Commits {
    pub fn on_written(&mut self, records: &[SinkRecord]) {
        for run in records.chunk_by(|first, second| first.origin.partition == second.origin.partition) {
            self.stored.entry(run[0].origin.partition.clone()).or_insert(0);
        }
    }

    pub fn before_commit(&mut self, offsets: &SinkOffsets) {
        self.has_new |= offsets.iter().any(|(partition, offset)| self.differs(partition, *offset));
    }

    pub async fn store(&mut self, writer: &mut Writer, context: &SinkContext) -> Result<()> {
        let mut committed = context.committed_offsets().await?;
        committed.retain(|partition, offset| self.differs(partition, *offset));
        writer.store_commits(&committed).await?;
        self.stored.extend(committed);
        self.has_new = false;
        Ok(())
    }

    pub fn forget(&mut self, partitions: &[TopicPartition]) {
        self.stored.retain(|partition, _| !partitions.contains(partition));
    }

    fn differs(&self, partition: &TopicPartition, offset: i64) -> bool {
        self.stored.get(partition).is_some_and(|stored| *stored != offset)
    }
}
