//! Reads logs directly from their files, bypassing the node. In a single-node run, the logs are checked against the
//! model at the end of the run, and also after each start, before any client can change them.

use std::path::PathBuf;

use bytes::Bytes;
use platform::FileSystem;
use platform::memory::MemoryFileSystem;
use records::Batches;
use types::TopicIdPartition;

use crate::invariants::contents;
use crate::invariants::durability::{self, Death};
use crate::model::Stage;
use crate::world::{MachineIndex, World};

pub struct Segment {
    pub base: i64,
    pub path: PathBuf,
}

/// The segments of a log, in order. `None` if the log's directory does not exist.
pub fn segments(files: &MemoryFileSystem, directory: &std::path::Path) -> Option<Vec<Segment>> {
    let entries = files.read_directory(directory).ok()?;
    let segment = |entry: platform::DirEntry| {
        let base = entry.name.strip_suffix(".log")?.parse().ok()?;
        Some(Segment { base, path: directory.join(&entry.name) })
    };
    Some(entries.into_iter().filter_map(segment).collect())
}

impl World {
    /// All partitions of live topics, with the names of their directories.
    pub fn live_partitions(&self) -> Vec<(TopicIdPartition, String)> {
        let live = self.model.topics.iter().filter(|topic| topic.stage == Stage::Live);
        let all = live.flat_map(|topic| {
            (0..topic.partitions).map(|partition| {
                (TopicIdPartition { topic_id: topic.id, partition }, format!("{}-{partition}", topic.name))
            })
        });
        all.collect()
    }

    /// The segments of a partition's log. A directory counts only if its `partition.metadata` has the topic's id. A
    /// crash right after the directory was created may have lost that file, and then the directory is not the
    /// partition's log.
    pub fn segments_of(
        &self,
        machine: MachineIndex,
        id: &TopicIdPartition,
        name: &str,
    ) -> Option<Vec<Segment>> {
        let place = *self.directories_with(machine, id, name).first()?;
        segments(self.files(machine), &self.machines[machine].directories[place].join(name))
    }

    /// The indexes of the machine's log directories that contain this partition's log.
    pub fn directories_with(&self, machine: MachineIndex, id: &TopicIdPartition, name: &str) -> Vec<usize> {
        let has_it = |path: &PathBuf| {
            let text =
                self.files(machine).read(&path.join(name).join("partition.metadata")).unwrap_or_default();
            String::from_utf8_lossy(&text).contains(&id.topic_id.to_string())
        };
        let all = self.machines[machine].directories.iter().enumerate();
        all.filter(|(_, path)| has_it(path)).map(|(place, _)| place).collect()
    }

    /// Whether the log's `partition.metadata` file, which identifies the log's topic, is durable. Without this file the
    /// log is not found after a crash, so none of its records are durable either.
    fn has_durable_topic_id(&self, machine: MachineIndex, name: &str) -> bool {
        let mut paths = self.machines[machine].directories.iter().map(|path| path.join(name));
        paths.any(|path| self.files(machine).durable_size(&path.join("partition.metadata")) > Some(0))
    }

    /// Records the offset up to which each log is durable. A later power loss cannot remove the records below that
    /// offset.
    pub fn update_durable_ends(&mut self, machine: MachineIndex) {
        for (id, name) in self.live_partitions() {
            let mut end = None;
            if !self.has_durable_topic_id(machine, &name) {
                continue;
            }
            for segment in self.segments_of(machine, &id, &name).unwrap_or_default() {
                let size = self.files(machine).durable_size(&segment.path);
                let Ok(bytes) = self.files(machine).read(&segment.path) else { break };
                let Some(size) = size else { break };
                let whole = bytes.get(..size as usize).unwrap_or(&bytes);
                let last = Batches::new(whole).flatten().last().map(|batch| batch.next_offset().0);
                end = last.or(end).or(Some(segment.base));
                if size < bytes.len() as u64 {
                    break;
                }
            }
            let known = self.machines[machine].durable.entry(id).or_default();
            *known = end.unwrap_or(0).max(*known);
        }
    }

    /// Checks the machine's logs of all live topics against the durability guarantees that its node gave before it went
    /// down.
    pub fn audit(&mut self, machine: MachineIndex, death: Death) {
        self.files(machine).heal();
        for (id, name) in self.live_partitions() {
            let Some(segments) = self.segments_of(machine, &id, &name) else {
                self.model.violation(format!("{name} has no log on the disk after {death:?}"));
                continue;
            };
            let local_start = segments.first().map_or(0, |segment| segment.base);
            let (first, mut all) = self.remote_prefix(machine, &id).unwrap_or((local_start, Vec::new()));

            for segment in &segments {
                match self.files(machine).read(&segment.path) {
                    Ok(bytes) => all.extend(bytes),
                    Err(error) => self.model.violation(format!("{name}: cannot read a segment: {error}")),
                }
            }
            let bytes = Bytes::from(all);
            let Some(mut seen) = contents::check(&mut self.model, id, &bytes, &name) else { continue };
            let walked: usize = Batches::new(&bytes).flatten().map(|batch| batch.bytes().len()).sum();
            if walked < bytes.len() {
                let left = bytes.len() - walked;
                self.model
                    .violation(format!("{name} has {left} bytes that are no batch after its last batch"));
            }
            // If the last segment is empty, the base offset in its file name is the end of the log.
            let last = segments.last().map_or(0, |segment| segment.base);
            seen.next = seen.next.max(last);
            let synced_end = self.machines[machine].durable.get(&id).copied().unwrap_or(0);
            let found = self.model.violations.len();
            let recovered = durability::Recovered { death, synced_end, first, seen: &seen };
            durability::check(&mut self.model, id, &recovered);
            if let Some(text) = self.model.violations.get_mut(found) {
                let bases: Vec<_> = segments.iter().map(|segment| segment.base).collect();
                text.push_str(&format!(" ({name}, segments {bases:?})"));
            }
            self.trace.add(seen.next as u64);
        }
        self.machines[machine].durable.clear();
    }
}
