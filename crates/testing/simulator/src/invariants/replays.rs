//! Invariant: the replay of a journal brings back nothing that a log has removed. A kill loses no write, so the replay
//! that follows it must leave every segment as it is.

use std::path::PathBuf;

use crate::invariants::durability::Death;
use crate::world::{MachineIndex, World};

impl World {
    /// The segments that the next start must not change, with their content.
    pub fn segments_before_replay(&self, machine: MachineIndex) -> Vec<(PathBuf, Vec<u8>)> {
        let files = self.files(machine);
        let mut found = Vec::new();
        if self.machines[machine].death != Some(Death::Kill) || self.machines[machine].has_lost_directory {
            return found;
        }
        for directory in &self.machines[machine].directories {
            let mut logs = files.names(directory);
            if !logs.iter().any(|name| name.starts_with("barnabas-journal")) {
                continue;
            }
            logs.retain(|log| !log.starts_with("__cluster") && !self.model.repairs.is_altered(machine, log));
            for log in logs.iter().map(|log| directory.join(log)) {
                let segments = files.names(&log).into_iter().filter(|name| name.ends_with(".log"));
                let paths = segments.map(|name| log.join(name));
                found.extend(paths.filter_map(|path| Some((path.clone(), files.peek(&path)?))));
            }
        }
        found
    }

    pub fn check_replay(&mut self, machine: MachineIndex, before: &[(PathBuf, Vec<u8>)]) {
        let files = self.files(machine);
        let changed = before.iter().find(|(path, bytes)| files.peek(path).is_some_and(|now| now != *bytes));
        if let Some((path, _)) = changed {
            self.model
                .violation(format!("node {machine}: a replay after a kill has changed {}", path.display()));
        }
    }
}
