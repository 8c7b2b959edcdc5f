//! Ends some runs of a cluster with rounds in which all nodes go down, and files of their log directories are damaged.
//! A partition has at most one damaged replica in a round, so it must keep its records (`invariants/intact_copies`).
//!
//! The clients are idle, and the model's checks are off, because they assume that a file has what was written to it.

use std::path::{Path, PathBuf};

use platform::{FileSystem, Random};

use crate::invariants::durability::Death;
use crate::invariants::intact_copies::Committed;
use crate::world::{MachineIndex, SECOND, World, WorldEvent};

const ROUNDS: usize = 3;

/// How long the nodes have to stop, or to start and repair their logs.
const ROUND_MAX: u64 = 30 * SECOND;

/// How often the logs are looked at.
const STEP: u64 = SECOND / 2;

const REFUSED: [&str; 3] = ["partition.metadata", "bootstrap.checkpoint", "__cluster_metadata"];

struct DamagedFile {
    machine: MachineIndex,
    path: PathBuf,
    original: Vec<u8>,
}

impl World {
    /// Called after the checks at the end of a run.
    pub fn damage_files(&mut self, seed: u64) {
        if !self.is_cluster() || !self.model.repairs.is_scanned() {
            return;
        }
        let mut random = Random::new(seed ^ 0xf11e_0000_0000_0000);
        for _ in 0..ROUNDS {
            if self.model.violations.is_empty() {
                let result = self.run_damage_round(&mut random);
                self.model.violations.extend(result.err());
            }
        }
    }

    fn run_damage_round(&mut self, random: &mut Random) -> Result<(), String> {
        let mut deaths = self.active_machines();
        random.shuffle(&mut deaths);
        let common =
            [None, Some(Death::Stop), Some(Death::Kill), Some(Death::PowerLoss)][random.below(4) as usize];
        let draw =
            |machine| (machine, common.unwrap_or([Death::Stop, Death::Kill][random.below(2) as usize]));
        let deaths = Vec::from_iter(deaths.into_iter().map(draw));
        let committed = self.committed_records(common == Some(Death::PowerLoss));
        self.log_line(|| format!("all nodes go down for damage: {deaths:?}"));
        for &(machine, death) in &deaths {
            match death {
                Death::Stop => self.begin_orderly_stop(machine, true),
                _ => self.take_down(machine, death),
            }
        }
        let is_down = |world: &World| world.machines.iter().all(|machine| machine.node.is_none());
        self.run_nodes_until(|world| is_down(world).then_some(()).ok_or("a node does not stop".to_owned()))?;

        let (machine, _) = deaths[random.below(deaths.len() as u64) as usize];
        let damaged = match random.one_in(3) {
            true => Vec::from_iter(self.damage_shared_file(machine, random)),
            false => committed.iter().filter_map(|log| self.damage_replica(log, random)).collect(),
        };
        let mut machines = self.active_machines();
        random.shuffle(&mut machines);
        for machine in machines {
            self.start_with_damage(machine, &damaged)?;
            self.run_nodes_for(random.below(SECOND / 3))?;
        }
        // The files can be whole at first, before a replica truncates them.
        for _ in 0..2 {
            self.run_nodes_for(3 * SECOND)?;
            self.run_nodes_until(|world| {
                committed.iter().try_for_each(|log| world.check_intact_copies(log))
            })?;
        }
        Ok(())
    }

    /// A node may refuse a file that tells what the directory is. The operator then restores it.
    fn start_with_damage(&mut self, machine: MachineIndex, damaged: &[DamagedFile]) -> Result<(), String> {
        self.machines[machine].has_damaged_files = true;
        let mut own = Vec::from_iter(damaged.iter().filter(|file| file.machine == machine));
        own.retain(|file| REFUSED.iter().any(|name| file.path.to_string_lossy().contains(name)));
        loop {
            self.start(machine);
            let error = std::mem::take(&mut self.model.violations).pop().unwrap_or_default();
            if self.machines[machine].node.is_some() {
                return Ok(());
            }
            let is_named =
                |file: &&DamagedFile| damaged.len() == 1 || error.contains(&*file.path.to_string_lossy());
            let file = own.swap_remove(own.iter().position(is_named).ok_or_else(|| error.clone())?);
            self.coverage.count("transition", "damaged file refused");
            self.log_line(|| error);
            self.files(machine).write_atomically(&file.path, &file.original).expect("the disk has no fault");
        }
    }

    fn damage_replica(&mut self, log: &Committed, random: &mut Random) -> Option<DamagedFile> {
        let (machine, directory) = &log.replicas[random.below(log.replicas.len() as u64) as usize];
        let paths = self.files_in(*machine, directory);
        log.has_copies.then(|| self.damage_one_of(*machine, &paths, random))?
    }

    /// A checkpoint, the journal or a file of the metadata log.
    fn damage_shared_file(&mut self, machine: MachineIndex, random: &mut Random) -> Option<DamagedFile> {
        let mut directories = self.machines[machine].directories.clone();
        directories.push(directories[0].join("__cluster_metadata-0"));
        let mut paths = self.files_in(machine, &directories[random.below(directories.len() as u64) as usize]);
        // Its ids are checked and completed by the crate `server`, which the simulator does not run.
        paths.retain(|path| !path.ends_with("meta.properties"));
        self.damage_one_of(machine, &paths, random)
    }

    fn files_in(&self, machine: MachineIndex, directory: &Path) -> Vec<PathBuf> {
        let entries = self.files(machine).read_directory(directory).unwrap_or_default().into_iter();
        entries.filter(|entry| !entry.is_directory).map(|entry| directory.join(entry.name)).collect()
    }

    fn damage_one_of(
        &mut self,
        machine: MachineIndex,
        paths: &[PathBuf],
        random: &mut Random,
    ) -> Option<DamagedFile> {
        let path = paths.get(random.below(paths.len().max(1) as u64) as usize)?.clone();
        let files = self.files(machine).clone();
        let original = files.read(&path).ok()?;
        let mut bytes = original.clone();
        // The fields that no checksum covers are at the start of a batch.
        let range = if random.one_in(3) { bytes.len().min(17) } else { bytes.len() };
        let position = random.below(range.max(1) as u64) as usize;
        let kind = ["bit flipped", "bit flipped", "cut off", "zeroed", "removed"][random.below(5) as usize];
        match kind {
            "bit flipped" => *bytes.get_mut(position)? ^= 1 << random.below(8),
            "cut off" => bytes.truncate(position),
            _ => bytes.fill(0),
        }
        let written = match kind {
            "removed" => {
                files.remove_file(&path).and_then(|()| files.sync_directory(path.parent().unwrap_or(&path)))
            }
            _ => files.write_atomically(&path, &bytes),
        };
        written.expect("the disk has no fault");
        self.coverage.count("damaged file", kind_of(&path));
        self.log_line(|| format!("{} of node {machine}: {kind}, position {position}", path.display()));
        Some(DamagedFile { machine, path, original })
    }

    fn run_nodes_until(&mut self, check: impl Fn(&World) -> Result<(), String>) -> Result<(), String> {
        let deadline = self.now + ROUND_MAX;
        while self.now < deadline {
            if check(self).is_ok() {
                return Ok(());
            }
            self.run_nodes_for(STEP)?;
        }
        check(self)
    }

    fn run_nodes_for(&mut self, duration: u64) -> Result<(), String> {
        let end = self.now + duration;
        while self.scheduler.next_at().is_some_and(|at| at <= end) {
            let Some((at, what)) = self.scheduler.next().filter(|(_, what)| is_of_nodes(what)) else {
                continue;
            };
            self.run_event(at, what);
            let is_fatal = |text: &String| text.starts_with("panicked") || text.contains("gave up");
            if let Some(fatal) = self.model.violations.drain(..).find(is_fatal) {
                return Err(fatal);
            }
        }
        self.now = end;
        Ok(())
    }
}

/// Leaves out the faults, the restarts, and whatever wakes a client.
fn is_of_nodes(event: &WorldEvent) -> bool {
    use WorldEvent::{Bucket, Closed, Dial, Frame, Hangup, InNode, Opened, Over, Reply, Unmute};
    matches!(
        event,
        Dial(..)
            | Opened(_)
            | Frame(..)
            | Hangup(..)
            | Over(_)
            | Unmute(_)
            | Reply(..)
            | Closed(_)
            | Bucket(_)
            | InNode { .. }
    )
}

/// The name of a file without its numbers.
fn kind_of(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let kinds = ["manifest", "journal"].into_iter().find(|kind| name.contains(kind));
    kinds
        .unwrap_or(name.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == '-'))
        .to_owned()
}
