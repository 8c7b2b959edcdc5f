//! Looks for defects of the copies while they are mirrored, so that the status shows them before a promotion does.

use mirror_rules::state::{Change, Missed, Phase};

use super::Coordinator;
use crate::defects::{self, Lacking};
use crate::operations::compare_partitions;
use crate::requests::Bound;
use crate::{Error, MirroredTopic, ReportLine, Result};

impl Coordinator {
    /// One line for each partition with a defect, and for each topic whose retention is ahead of the source's.
    pub fn report_defects(&self) -> Vec<ReportLine> {
        let topics = self.topics_in(|phase| phase < Phase::Stopping);
        let mut found = defects::stored(self.mirror.plan().state(), &topics);
        found.extend(self.lacking.borrow().defects.clone());
        let mut lines = Vec::new();
        for (name, defect) in found {
            if topics.binary_search_by(|topic| topic.name.cmp(&name.topic)).is_ok() {
                let mut line = ReportLine {
                    mirror: self.mirror.name.clone(),
                    topic: Some(name.topic.to_string()),
                    defect: defect.is_lasting().then(|| format!("{name} {defect}")),
                    ..ReportLine::default()
                };
                line.add_problem(&defect.explain(&name));
                lines.push(line);
            }
        }
        let lacking = self.lacking.borrow();
        for topic in &topics {
            let expired = topic.partitions().filter_map(|name| lacking.expired.get(&name));
            let count: i64 = expired.map(|offsets| offsets.end - offsets.start).sum();
            if count > 0 {
                let warning = format!(
                    "{}: retention has deleted {} here that the source still has",
                    topic.name,
                    text::plural(count, "offset")
                );
                lines.push(ReportLine {
                    mirror: self.mirror.name.clone(),
                    topic: Some(topic.name.to_string()),
                    expired: Some(warning),
                    ..ReportLine::default()
                });
            }
        }
        lines
    }

    pub(super) async fn find_lacking_offsets(&self) -> Result<Vec<String>> {
        let topics = self.comparable(self.topics_in(Phase::is_copying)).await?;
        let found = if topics.is_empty() {
            Lacking::default()
        } else {
            defects::lacking_offsets(&self.mirror.destination.admin, &self.mirror.source()?, &topics).await?
        };
        self.lacking.replace(found);
        Ok(Vec::new())
    }

    /// Reads the partitions that may have missed tombstones in both clusters, and stores the result.
    pub(super) async fn compare_keys(&self) -> Result<Vec<String>> {
        let plan = self.mirror.plan();
        let mut topics = self.topics_in(Phase::is_copying);
        topics.retain(|topic| {
            (0..topic.partition_count).any(|index| plan.state().missed(topic.id, index).has_unchecked_keys())
        });
        let mut problems = Vec::new();
        for topic in self.comparable(topics).await? {
            for name in topic.partitions() {
                let missed = plan.state().missed(topic.id, name.partition);
                if missed.has_unchecked_keys()
                    && let Err(error) = self.compare_keys_of(&topic, &name, missed).await
                {
                    problems.push(format!("the keys of {name} cannot be compared: {error}"));
                }
            }
        }
        Ok(problems)
    }

    async fn compare_keys_of(
        &self,
        topic: &MirroredTopic,
        name: &client::TopicPartition,
        missed: Missed,
    ) -> Result<()> {
        let destination = &self.mirror.destination;
        let source = self.mirror.source()?;
        let end_in = async |admin| {
            defects::list(admin, vec![name.clone()], Bound::HighWatermark).await.map(|ends| ends[name])
        };
        let source_end = end_in(&source.admin).await.map_err(Error::Source)?;
        if end_in(&destination.admin).await? < missed.compacted_end.min(source_end) {
            return Ok(());
        }
        for comparison in
            compare_partitions(destination, &source, topic, vec![name.clone()], &mut |_| ()).await?
        {
            let wrong_keys = comparison.wrong_keys;
            let differs = wrong_keys == 0 && comparison.difference.is_some();
            // The copier reports a source that has lost records.
            if differs && self.has_diverged(topic) {
                return Ok(());
            }
            let checked = Missed {
                compactions_checked: missed.compactions,
                wrong_keys,
                wrong_batches: differs.into(),
                ..missed
            };
            destination.change(vec![Change::missed(topic.id, name.partition, checked)]).await?;
        }
        Ok(())
    }

    /// Leaves out the topics whose problem the copier reports.
    pub(super) async fn comparable(&self, mut topics: Vec<MirroredTopic>) -> Result<Vec<MirroredTopic>> {
        if !topics.is_empty() {
            let names: Vec<&str> = topics.iter().map(|topic| &*topic.name).collect();
            let originals = self.mirror.source()?.topics(Some(&names)).await?;
            topics.retain(|topic| originals.original(topic).is_ok() && !self.has_diverged(topic));
        }
        Ok(topics)
    }
}
