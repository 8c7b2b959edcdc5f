//! `--verify` and `--list`: prints the progress of reassignments.

use std::collections::BTreeSet;

use cluster_view::controller::Moving;

use super::cluster;
use super::plan::{Assignment, Directories, Plan};
use super::{Failed, log_dirs, name, throttles};
use crate::admin::{Admin, TopicAndPartition, joined};
use crate::output::say;

/// The state of a partition in a plan.
struct State {
    topic_partition: TopicAndPartition,
    current: Vec<i32>,
    target: Vec<i32>,
    done: bool,
}

impl State {
    fn text(&self) -> String {
        let of = name(&self.topic_partition);
        match (self.done, self.current == self.target) {
            (false, _) => format!("Reassignment of partition {of} is still in progress."),
            (true, true) => format!("Reassignment of partition {of} is completed."),
            (true, false) => format!(
                "There is no active reassignment of partition {of}, but replica set is {} rather than {}.",
                joined(&self.current),
                joined(&self.target)
            ),
        }
    }
}

pub async fn run(admin: &Admin, text: &str, preserve_throttles: bool) -> Result<(), Failed> {
    let plan = Plan::read(text).map_err(Failed::Error)?;
    let states = states(admin, &plan.assignment).await?;
    say!("Status of partition reassignment:");
    for state in &states {
        say!("{}", state.text());
        if state.done && state.current != state.target {
            crate::tool_exit::note_failure();
        }
    }
    let moves = moves(admin, &plan.directories).await?;
    let lines: Vec<&str> = moves.iter().map(|(line, _)| line.as_str()).collect();
    say!("{}", lines.join("\n"));
    let in_progress =
        states.iter().any(|state| !state.done) || moves.iter().any(|(_, in_progress)| *in_progress);
    match in_progress || preserve_throttles {
        true => Ok(()),
        false => throttles::clear(admin, &plan.assignment).await,
    }
}

async fn states(admin: &Admin, assignment: &Assignment) -> Result<Vec<State>, Failed> {
    let ongoing = cluster::ongoing(admin, None).await?;
    let others = assignment.keys().filter(|topic_partition| !ongoing.contains_key(*topic_partition));
    let topics: BTreeSet<&str> = others.map(|(topic, _)| topic.as_str()).collect();
    let replicas = cluster::replicas(admin, &topics).await?;
    let state = |(topic_partition, target): (&TopicAndPartition, &Vec<i32>)| {
        let in_progress = ongoing.get(topic_partition);
        let current = in_progress.map(|one| &one.replicas).or(replicas.get(topic_partition));
        State {
            topic_partition: topic_partition.clone(),
            current: current.cloned().unwrap_or_default(),
            target: target.clone(),
            done: in_progress.is_none(),
        }
    };
    Ok(assignment.iter().map(state).collect())
}

/// Returns a sentence about each planned move to a log directory, and whether the move is still in progress.
async fn moves(admin: &Admin, directories: &Directories) -> Result<Vec<(String, bool)>, Failed> {
    if directories.is_empty() {
        return Ok(Vec::new());
    }
    let found = cluster::directories(admin, &directories.keys().cloned().collect()).await?;
    let state = |(replica, target): (_, &String)| {
        let location = found.get(replica).cloned().unwrap_or_default();
        log_dirs::state(replica, target, &location)
    };
    Ok(directories.iter().map(state).collect())
}

pub async fn list(admin: &Admin) -> Result<(), Failed> {
    let ongoing = cluster::ongoing(admin, None).await?;
    if ongoing.is_empty() {
        say!("No partition reassignments found.");
        return Ok(());
    }
    say!("Current partition reassignments:");
    for (topic_partition, one) in &ongoing {
        say!("{}", row(topic_partition, one));
    }
    Ok(())
}

fn row(topic_partition: &TopicAndPartition, one: &Moving) -> String {
    let part = |word: &str, ids: &[i32]| match ids {
        [] => String::new(),
        ids => format!(" {word}: {}.", joined(ids)),
    };
    let (adding, removing) = (part("adding", &one.adding), part("removing", &one.removing));
    format!("{}: replicas: {}.{adding}{removing}", name(topic_partition), joined(&one.replicas))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reassignments_are_printed_with_the_text_of_kafka() {
        let topic_partition = ("t".to_owned(), 0);
        let one = Moving { replicas: vec![1, 2, 3], adding: vec![3], removing: vec![1] };
        assert_eq!(row(&topic_partition, &one), "t-0: replicas: 1,2,3. adding: 3. removing: 1.");
        for (current, done, text) in [
            (vec![1, 2], true, "Reassignment of partition t-0 is completed."),
            (vec![3, 1, 2], false, "Reassignment of partition t-0 is still in progress."),
            (
                vec![2, 1],
                true,
                "There is no active reassignment of partition t-0, but replica set is 2,1 rather than 1,2.",
            ),
        ] {
            let state = State { topic_partition: topic_partition.clone(), current, target: vec![1, 2], done };
            assert_eq!(state.text(), text);
        }
    }
}
