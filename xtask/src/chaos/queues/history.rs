//! Checks what the workers of `chaos queues` have written. Each task must have been delivered, and all its deliveries
//! but one must have been in flight at a kill: unconfirmed, and held while their worker or a broker was killed.

use anyhow::{Context, Result, ensure};

/// How long after a broker's death a worker may still report a task that it got from that broker.
const LATE_MS: u64 = 3_000;

#[derive(Clone, Copy, Default)]
struct Task {
    delivery_count: u32,
    /// The deliveries that were not in flight at a kill.
    undisturbed: u32,
    last_delivered_ms: u64,
    confirmed_ms: Option<u64>,
}

pub struct History {
    tasks: Vec<Task>,
    broker_kills_ms: Vec<u64>,
}

impl History {
    pub fn new(tasks: usize, broker_kills_ms: Vec<u64>) -> History {
        History { tasks: vec![Task::default(); tasks], broker_kills_ms }
    }

    /// Adds the events of one worker, which has ended by a kill. Returns the number of its deliveries.
    pub fn add(&mut self, events: &str) -> Result<usize> {
        // An offset, the time of its delivery, and that of its confirmation.
        let mut taken: Vec<(usize, u64, Option<u64>)> = Vec::new();
        for line in events.lines().filter(|line| line.ends_with('}')) {
            let Some(offsets) = after(line, "\"offsets\":[").and_then(|rest| rest.split(']').next()) else {
                continue;
            };
            let offset = offsets.parse().with_context(|| format!("not one task: {line}"))?;
            let time =
                after(line, "\"timestamp\":").and_then(|rest| rest.split([',', '}']).next()?.parse().ok());
            let time = time.with_context(|| format!("no time: {line}"))?;
            if line.contains("records_consumed") {
                taken.push((offset, time, None));
            } else if line.contains("\"success\":true") {
                let delivery = taken.iter_mut().rfind(|one| one.0 == offset);
                delivery.with_context(|| format!("the task was not delivered: {line}"))?.2 = Some(time);
            }
        }
        for (index, &(offset, at_ms, confirmed_ms)) in taken.iter().enumerate() {
            // The confirmation of a task comes with the next task, so a worker can die with two.
            let is_disturbed = index + 2 >= taken.len()
                || self
                    .broker_kills_ms
                    .iter()
                    .any(|kill_ms| at_ms <= kill_ms + LATE_MS && *kill_ms <= taken[index + 1].1);
            let task = self.tasks.get_mut(offset).with_context(|| format!("there is no task {offset}"))?;
            task.delivery_count += 1;
            task.undisturbed += u32::from(confirmed_ms.is_some() || !is_disturbed);
            (task.last_delivered_ms, task.confirmed_ms) =
                (task.last_delivered_ms.max(at_ms), task.confirmed_ms.or(confirmed_ms));
        }
        Ok(taken.len())
    }

    /// Returns the number of repeated deliveries.
    pub fn check(&self) -> Result<u32> {
        for (offset, task) in self.tasks.iter().enumerate() {
            ensure!(task.delivery_count > 0, "task {offset} is lost");
            ensure!(
                task.undisturbed <= 1,
                "task {offset} was delivered again, although no kill had disturbed it"
            );
            let is_late = task.confirmed_ms.is_some_and(|at_ms| task.last_delivered_ms > at_ms + LATE_MS);
            ensure!(!is_late, "task {offset} was delivered after its acknowledgement was confirmed");
        }
        Ok(self.tasks.iter().map(|task| task.delivery_count - 1).sum())
    }
}

/// Finds a field without a parser of JSON, which would take minutes for two million lines in this unoptimized tool.
fn after<'a>(line: &'a str, start: &str) -> Option<&'a str> {
    line.split_once(start).map(|(_, rest)| rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each worker is a list of tasks with the second of their delivery, and whether they were confirmed.
    fn check(workers: &[&[(usize, u64, bool)]], kill_second: u64) -> Result<u32, String> {
        let mut history = History::new(3, vec![kill_second * 1000]);
        for worker in workers {
            let events = worker.iter().flat_map(|(offset, second, success)| {
                ["records_consumed", "offsets_acknowledged"].map(|name| {
                    format!("{{\"timestamp\":{second}000,\"name\":\"{name}\",\"offsets\":[{offset}],\"success\":{success}}}\n")
                })
            });
            history.add(&events.collect::<String>()).unwrap();
        }
        history.check().map_err(|error| error.to_string())
    }

    #[test]
    fn only_a_kill_excuses_a_second_delivery() {
        let fails_first: &[_] = &[(0, 10, false), (1, 20, true), (2, 30, true)];
        let confirms_all: &[_] = &[(0, 10, true), (1, 20, true), (2, 30, true)];
        assert_eq!(check(&[fails_first, &[(0, 40, true)]], 15), Ok(1));
        assert_eq!(check(&[confirms_all, &[(0, 5, false)]], 99), Ok(1));
        assert!(check(&[fails_first, &[(0, 40, true)]], 25).unwrap_err().contains("no kill"));
        assert!(check(&[confirms_all, &[(0, 11, true)]], 10).unwrap_err().contains("no kill"));
        assert!(check(&[confirms_all, &[(0, 40, false)]], 15).unwrap_err().contains("confirmed"));
        assert_eq!(check(&[&confirms_all[..2]], 15), Err("task 2 is lost".to_owned()));
    }
}
