//! A model of the service's `coordinator`: it copies the group's offsets, promotes the topic and opens it to producers.
//! Each broker decides from its own image whether it is the coordinator, so two can be at work.
//! `mirror_rules::promotion` and `group_offset` make the decisions.

use std::collections::BTreeMap;

use metadata::image::MetadataImage;
use mirror_rules::command::Command;
use mirror_rules::copying::{committer_client_id, group_offset};
use mirror_rules::promotion::{self, Completeness, QUIET_TIME};
use mirror_rules::state::Phase;

use super::requests::Bound;
use super::sites::MirroredTopic;
use super::task::Task;
use super::{GROUP, PARTITIONS, Side};
use crate::world::{MachineIndex, SECOND};

type Ends = BTreeMap<usize, i64>;
type Groups = BTreeMap<&'static str, [Option<i64>; PARTITIONS]>;

pub struct Coordinator<'a> {
    pub task: &'a Task,
    pub machine: MachineIndex,
}

impl Coordinator<'_> {
    /// The service has a lock that keeps these two apart.
    pub async fn copy_offsets_and_promote(&self) {
        self.task.client_id.get_or_init(|| committer_client_id(self.machine as i32 + 1));
        loop {
            self.task.sleep_about_ms(150).await;
            self.copy_offsets().await;
            if let Some(topic) = self.topic_in(|phase| phase == Phase::Promoting) {
                self.promote(&topic).await;
            }
        }
    }

    /// A further coordinator, as on a broker that gets no metadata. It copies offsets for seconds after an ending.
    /// Like that of release 0.3.0, it has no client id by which it could be fenced.
    pub async fn copy_offsets_unaware(&self) {
        let task = self.task;
        task.sleep_until(task.schedule.ending_at).await;
        task.wait_for(|| task.copy().is_some()).await;
        while task.has_faults() {
            if let Some(groups) = self.read_groups().await {
                self.write_groups(&groups).await;
            }
            task.sleep_about_ms(200).await;
        }
    }

    pub async fn end_forever(&self) {
        loop {
            self.task.sleep_about_ms(100).await;
            if let Some(topic) = self.topic_in(|phase| phase == Phase::Stopping) {
                self.end(&topic).await;
            }
        }
    }

    /// `None` if another broker is the coordinator. A topic that has diverged only waits for its ending.
    fn topic_in(&self, is_wanted: impl Fn(Phase) -> bool) -> Option<MirroredTopic> {
        let read = |image: &MetadataImage| {
            let is_coordinator = image.mirror_coordinator() == Some(self.machine as i32 + 1);
            let topic = MirroredTopic::in_image(image)?;
            let phase = topic.entry.phase;
            let has_diverged =
                (0..PARTITIONS as i32).any(|index| image.mirrors().has_diverged(topic.id, index));
            (is_coordinator && is_wanted(phase) && !(has_diverged && phase.is_copying())).then_some(topic)
        };
        self.task.image_of(Side::Destination, self.machine, read)
    }

    async fn copy_offsets(&self) -> Option<()> {
        self.topic_in(Phase::is_copying)?;
        let groups = self.read_groups().await?;
        self.topic_in(Phase::is_copying)?;
        self.write_groups(&groups).await
    }

    async fn read_groups(&self) -> Option<Groups> {
        Some(Groups::from([(GROUP, self.task.group_offsets(Side::Source).await?)]))
    }

    async fn write_groups(&self, groups: &Groups) -> Option<()> {
        let task = self.task;
        let mut wanted = Vec::new();
        for (partition, offset) in groups[GROUP].into_iter().enumerate() {
            let Some(offset) = offset else { continue };
            let copy = task.replica(Side::Destination, partition)?;
            let written = task.run_command(copy, Command::DescribeCopied.encode(&[]).into()).await?;
            wanted.push((partition, group_offset(offset, written.high_watermark)));
        }
        let current = task.group_offsets(Side::Destination).await?;
        if task.has_faults() && task.one_in(20) {
            task.count("coordinator frozen");
            task.sleep(task.below(5 * SECOND)).await;
        }
        for (partition, offset) in wanted {
            if current[partition] != Some(offset) {
                task.log_line(|| format!("copies the offset {offset} of partition {partition}"));
                task.checks.borrow_mut().on_offset_sent(partition, self.machine, offset);
                let is_fenced = task.client_id.get().is_some() && task.knows_ending_everywhere();
                task.commit(Side::Destination, partition, offset).await?;
                if is_fenced {
                    task.check::<()>(|_| {
                        Err(format!("a coordinator has committed {offset} after the ending"))
                    });
                }
                task.checks.borrow_mut().on_offset_copied(partition, self.machine, offset);
            }
        }
        Some(())
    }

    async fn promote(&self, topic: &MirroredTopic) -> Option<()> {
        let task = self.task;
        let ends = self.source_ends().await?;
        let began = task.now();
        let groups = self.read_groups().await?;
        task.sleep_until(began + QUIET_TIME.as_micros() as u64).await;
        self.check_unchanged(&ends).await?;
        for (&partition, &end) in &ends {
            let copy = task.replica(Side::Destination, partition)?;
            let (written, log) =
                task.compare(copy, task.replica(Side::Source, partition)?, Some(end)).await?;
            let found = promotion::completeness(written.position, written.high_watermark, &log);
            self.wait_if(found != Completeness::Complete, "promotion waits for the copy")?;
        }
        let commits = task.checks.borrow().source_commits();
        let later = self.read_groups().await?;
        self.wait_if(promotion::committing_group(&groups, &later).is_some(), "promotion waits for commits")?;
        self.write_groups(&groups).await?;
        let records = task.checks.borrow().source_ends();
        self.check_unchanged(&ends).await?;
        task.check(|checks| checks.on_promotion(&records, commits));
        task.count("promotion decided");
        task.change_phase(topic, Phase::Stopping).await
    }

    async fn source_ends(&self) -> Option<Ends> {
        let ends = self.list(Bound::HighWatermark).await?;
        let last_stable = self.list(Bound::LastStable).await?;
        let is_open = promotion::with_open_transaction(&ends, &last_stable).is_some();
        self.wait_if(is_open, "promotion waits for a transaction")?;
        Some(ends)
    }

    async fn list(&self, bound: Bound) -> Option<Ends> {
        let mut ends = Ends::new();
        for partition in 0..PARTITIONS {
            let source = self.task.replica(Side::Source, partition)?;
            ends.insert(partition, self.task.offset(source, bound).await?);
        }
        Some(ends)
    }

    async fn check_unchanged(&self, ends: &Ends) -> Option<()> {
        let later = self.source_ends().await?;
        self.wait_if(promotion::growing_partition(ends, &later).is_some(), "promotion waits for producers")
    }

    fn wait_if(&self, waits: bool, reason: &str) -> Option<()> {
        if waits {
            self.task.count(reason);
        }
        (!waits).then_some(())
    }

    async fn end(&self, topic: &MirroredTopic) -> Option<()> {
        for partition in 0..PARTITIONS {
            let copy = self.task.replica(Side::Destination, partition)?;
            self.task.run_command(copy, Command::Finish.encode(&[]).into()).await?;
        }
        self.task.change_phase(topic, Phase::Stopped).await
    }
}
