//! Simulates the hanging transactions that older releases left in logs: a transactional batch that belongs to no open
//! transaction.

use std::io::IoSlice;

use platform::{FileSystem, OpenMode, Random};
use records::{BatchOptions, Batches};
use types::{ProducerEpoch, ProducerId};

use crate::audit::segments;
use crate::clients::stray_batches;
use crate::world::{MachineIndex, World};

impl World {
    /// In half of the node starts, creates a hanging transaction: appends a transactional batch to the log of the
    /// `strays` topic, although no transaction is open for it.
    pub fn leave_hanging_transaction(&mut self, machine: MachineIndex) {
        let mut random = Random::new(self.now ^ 0x57a7_5eed_0000_0000);
        // Skip runs that have transactional clients, because a leader ends a hanging transaction only if the cluster
        // has no transaction coordinators.
        if !random.one_in(2) || self.model.exactly_once.is_used {
            return;
        }
        let files = self.files(machine);
        let name = format!("{}-0", stray_batches::TOPIC);
        let mut logs = self.machines[machine].directories.iter().map(|directory| directory.join(&name));
        let Some(segment) = logs.find_map(|path| segments(files, &path)?.pop()) else { return };
        let Ok(content) = files.read(&segment.path) else { return };
        let batches: Vec<_> = Batches::new(&content).map_while(Result::ok).collect();
        let whole: usize = batches.iter().map(|batch| batch.bytes().len()).sum();
        // Append nothing if the log ends with a torn batch, which recovery is going to truncate.
        let Some(last) = batches.last().filter(|_| whole == content.len()) else { return };
        // A leader may have begun a later epoch at the end of the log.
        let checkpoint = segment.path.with_file_name(storage::LEADER_EPOCH);
        let epochs = storage::read_epochs(files, &checkpoint).unwrap_or_default();
        let begun = epochs.iter().rfind(|(_, start)| *start == last.next_offset());
        let bytes = stray_batches::batch(BatchOptions {
            base_offset: last.next_offset(),
            leader_epoch: begun.map_or(last.leader_epoch(), |(epoch, _)| *epoch),
            producer_id: ProducerId(1000 + random.below(3) as i64),
            producer_epoch: ProducerEpoch(0),
            base_sequence: 0,
            ..Default::default()
        });
        let written = files.open(&segment.path, OpenMode::CreateOrOpen).and_then(|file| {
            file.write_at(&mut [IoSlice::new(&bytes)], content.len() as u64)?;
            file.sync()
        });
        if written.is_ok() {
            self.coverage.count("fault", "hanging transaction in a log");
            self.log_line(|| {
                format!("node {machine} has a hanging transaction at offset {}", last.next_offset())
            });
        }
    }
}
