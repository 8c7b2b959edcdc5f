//! Simulated disk workers. Each actor has one, which runs the actor's jobs in order. Commits of a journal run beside them.
//! The run's seed determines how long a job takes and whether it fails.

use std::path::PathBuf;
use std::sync::Arc;

use actor::event::{DirectoryIndex, DiskFailure, DiskToken};
use bytes::Bytes;
use platform::{File, FileSystem};
use storage::Commit;

use crate::world::{MachineIndex, NodeEvent, World};

pub enum Job {
    Flush {
        token: DiskToken,
        directory: DirectoryIndex,
        files: Vec<Arc<dyn File>>,
        directories: Vec<PathBuf>,
    },
    Commit {
        token: DiskToken,
        directory: DirectoryIndex,
        commit: Commit,
    },
    Write {
        token: DiskToken,
        directory: DirectoryIndex,
        path: PathBuf,
        content: Bytes,
    },
}

impl World {
    /// A disk that is slow to sync is also slow to free files.
    pub fn set_slow_flush(&mut self, machine: MachineIndex, is_slow: bool) {
        self.machines[machine].slow_flush = is_slow;
        self.files(machine).set_refuses_discards(is_slow);
    }

    pub fn schedule_disk_job(&mut self, machine: MachineIndex, actor: usize, job: Job) {
        let takes = match (self.machines[machine].slow_flush, self.draws.disk.below(20)) {
            (true, _) => 50_000 + self.draws.disk.below(800_000),
            (false, 0) => self.draws.disk.below(30_000),
            (false, _) => 30 + self.draws.disk.below(1500),
        };
        let Some(node) = &mut self.machines[machine].node else { return };
        let mut done = self.now + takes;
        if !matches!(job, Job::Commit { .. }) {
            done = done.max(node.disk_free[actor] + takes);
            node.disk_free[actor] = done;
        }
        if self.machines[machine].slow_flush {
            // Slow jobs queue up, so they can delay requests long after the fault has ended.
            self.model.skip_response_times_until(done);
            self.model.fault_periods.add(machine, done);
        }
        self.schedule_in_node(done - self.now, machine, actor, NodeEvent::Disk(job));
    }

    /// Does one job of a disk worker. If the machine halts during the job, only a part of the job is done.
    pub fn run_disk_job(&mut self, machine: MachineIndex, actor: usize, job: Job) {
        let files = self.files(machine).clone();
        let (token, directory, result) = match job {
            Job::Flush { token, directory, files: open, directories } => {
                let synced = open.iter().try_for_each(|file| file.sync());
                let all = synced.and_then(|()| {
                    directories.iter().try_for_each(|path| files.sync_directory_if_exists(path))
                });
                (token, directory, all)
            }
            Job::Commit { token, directory, commit } => (token, directory, commit.run()),
            Job::Write { token, directory, path, content } => {
                (token, directory, files.write_atomically(&path, &content))
            }
        };
        if files.is_halted() {
            return self.on_halt(machine);
        }
        let result = result.map_err(|error| DiskFailure {
            directory,
            is_out_of_resources: error.kind() == std::io::ErrorKind::StorageFull,
            reason: error.to_string(),
        });
        if let Err(failure) = &result
            && !self.machines[machine].disk_failed()
        {
            self.model
                .violation(format!("a disk operation failed although the disk has no fault: {failure}"));
        }
        let after = self.draws.disk.below(60);
        self.schedule_in_node(after, machine, actor, NodeEvent::DiskDone { token, result });
    }
}
