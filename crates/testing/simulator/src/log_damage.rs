//! Damages logs on the disk: a bit flips, or a write lands at another place of its file or in another file. Readers
//! must never get damaged records as valid ones, and no node may panic because of them.

use std::path::PathBuf;

use bytes::Bytes;
use platform::FileSystem;
use records::{Batch, Batches};

use crate::faults::Fault;
use crate::model::Stage;
use crate::world::{MachineIndex, World};

/// The byte range of the length field within a batch.
const LENGTH: std::ops::Range<u64> = 8..12;

/// The position in a batch where the checksummed part begins. Of the fields before it, the simulator damages only the
/// length, because damage to the others (offset, epoch and magic) cannot be detected.
const CHECKED: u64 = 17;

impl World {
    /// Damages the log of a topic on which no client relies.
    pub fn damage(&mut self, machine: MachineIndex, fault: Fault) {
        let Some((topic, path)) = self.log_to_damage(machine) else { return };
        if fault == Fault::MisdirectedWrite && self.draws.extra.one_in(2) {
            return self.misdirect_between(machine, (topic, path));
        }
        let Ok(content) = self.files(machine).read(&path).map(Bytes::from) else { return };
        let Some((position, bytes)) = self.draw_damage(&content, fault) else { return };
        if self.overwrite(machine, &(topic, path), position, &bytes) {
            self.coverage.count("transition", "log damaged");
        }
    }

    /// Simulates a write that lands in the wrong log. It overwrites the middle of a batch in that log, and its intended
    /// destination is filled with zeros.
    fn misdirect_between(&mut self, machine: MachineIndex, hit: (usize, PathBuf)) {
        let Some(meant) = self.log_to_damage(machine).filter(|meant| meant.1 != hit.1) else { return };
        let of = |path: &PathBuf| self.files(machine).read(path).map(Bytes::from).unwrap_or_default();
        let (lost, other) = (of(&meant.1), of(&hit.1));
        let (Some((from, written)), Some((start, batch))) = (self.draw_batch(&lost), self.draw_batch(&other))
        else {
            return;
        };
        // Keep the write within this batch. The next batch starts with fields that are not covered by its checksum, so
        // damage there could not be detected.
        let size = batch.len() as u64;
        let within = CHECKED + self.draws.extra.below(size - CHECKED);
        let misplaced = written.slice(..written.len().min((size - within) as usize));
        if batch.slice(within as usize..).starts_with(&misplaced) {
            return;
        }
        self.overwrite(machine, &hit, start + within, &misplaced);
        self.overwrite(machine, &meant, from, &vec![0; written.len()]);
        self.coverage.count("transition", "write lands in another log");
    }

    /// Overwrites bytes of a log, and marks its topic as damaged. Returns whether it worked.
    fn overwrite(
        &mut self,
        machine: MachineIndex,
        (topic, path): &(usize, PathBuf),
        at: u64,
        bytes: &[u8],
    ) -> bool {
        let is_done = self.files(machine).rot(path, at, bytes).is_ok();
        if is_done {
            self.model.topics[*topic].stage = Stage::Damaged;
            self.model.repairs.altered_in_use.insert(self.model.topics[*topic].id);
            self.model.repairs.on_altered(machine, path);
            self.log_line(|| format!("{} is damaged at {at}, {} bytes", path.display(), bytes.len()));
        }
        is_done
    }

    /// Picks a random batch of a log. Returns the position of its first byte, and its bytes.
    fn draw_batch(&mut self, content: &Bytes) -> Option<(u64, Bytes)> {
        let batches: Vec<Batch<'_>> = Batches::new(content).flatten().collect();
        let at = self.draws.extra.below(batches.len() as u64) as usize;
        let start: usize = batches.iter().take(at).map(|batch| batch.bytes().len()).sum();
        let size = batches.get(at)?.bytes().len();
        Some((start as u64, content.slice(start..start + size)))
    }

    /// Picks a random segment of a live topic on which no client relies. Returns the topic's index in the model, and
    /// the path of the segment.
    fn log_to_damage(&mut self, machine: MachineIndex) -> Option<(usize, PathBuf)> {
        let live = self.model.live_topics().into_iter();
        let live: Vec<usize> = live.filter(|number| !self.model.topics[*number].lasts).collect();
        let number = *live.get(self.draws.faults.below(live.len().max(1) as u64) as usize)?;
        let partition = self.draws.faults.below(self.model.topics[number].partitions.max(1) as u64);
        let name = format!("{}-{partition}", self.model.topics[number].name);
        let entries = |directory: &PathBuf| {
            Some((directory.join(&name), self.files(machine).read_directory(&directory.join(&name)).ok()?))
        };
        let found = self.machines[machine].directories.iter().filter_map(entries);
        let logs: Vec<PathBuf> = found
            .flat_map(|(path, entries)| entries.into_iter().map(move |entry| path.join(entry.name)))
            .filter(|path| path.extension().is_some_and(|extension| extension == "log"))
            .collect();
        let path = logs.get(self.draws.faults.below(logs.len().max(1) as u64) as usize)?;
        Some((number, path.clone()))
    }

    /// Picks a random position in a log, and the damaged bytes to write there.
    fn draw_damage(&mut self, content: &Bytes, fault: Fault) -> Option<(u64, Vec<u8>)> {
        let batches: Vec<Batch<'_>> = Batches::new(content).flatten().collect();
        let random = &mut self.draws.faults;
        let at = random.below(batches.len() as u64) as usize;
        let batch = batches.get(at)?.bytes();
        let start: u64 = batches.iter().take(at).map(|batch| batch.bytes().len() as u64).sum();
        if fault == Fault::MisdirectedWrite {
            // one batch overwrites another
            let other = batches.get(random.below(batches.len() as u64) as usize)?;
            return (other.bytes() != batch).then(|| (start, other.bytes().to_vec()));
        }
        let size = batch.len() as u64;
        let within = match random.below(6) {
            0 => LENGTH.start + random.below(LENGTH.end - LENGTH.start),
            _ => CHECKED + random.below(size - CHECKED),
        };
        let flipped = batch.get(within as usize)? ^ 1 << random.below(8);
        Some((start + within, vec![flipped]))
    }
}
