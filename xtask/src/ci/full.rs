//! `cargo xtask full` and `cargo xtask long`: run the checks that take too long for CI. Each step's result is kept with
//! its commit, so a run continues with the steps that have none. A new commit discards no result: the developer names
//! what a fix can affect.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Args;
use serde::{Deserialize, Serialize};

use super::full_steps::{Plan, Step};
use super::report::{self, Outcome, Row};
use super::runner::{Priority, Runner, in_parallel};
use crate::support::install::quietly;
use crate::support::shell::root;

#[derive(Args)]
#[command(after_help = "Examples:
  cargo xtask full --again                      discard all results, and run all steps
  cargo xtask full                              continue with the steps that have no result
  cargo xtask full upgrade kafka-suite          the same, for one group and one step
  cargo xtask full --again chaos upgrade-0.3    repeat these after a fix
  cargo xtask full --list                       show each step, its result and its commit

`cargo xtask long` takes the same arguments. The results are kept in target/full-results and target/long-results.")]
pub struct Full {
    /// Only these steps. The first words of names, such as `chaos`, stand for a group [default: all]
    #[arg(value_name = "STEP")]
    steps: Vec<String>,
    /// Discard the results of the steps first
    #[arg(long)]
    again: bool,
    /// Show the results, and run nothing
    #[arg(long, conflicts_with = "again")]
    list: bool,
}

impl Full {
    pub fn run(self, plan: &Plan) -> Result<()> {
        let steps = select(plan, &self.steps)?;
        let command = plan.name;
        let results = Results { directory: root().join(format!("target/{command}-results")) };
        if self.again {
            results.discard(&steps)?;
        }
        if !self.list {
            run_missing(plan, &steps, &results)?;
        }
        let rows = steps.iter().map(|&step| results.row(step)).collect::<Result<Vec<_>>>()?;
        let table = report::table(&rows, total_time(plan, &rows));
        if self.list {
            println!("{table}");
            return Ok(());
        }
        println!("{}\n{table}", report::failures(&rows));
        let failed = rows.iter().filter(|row| !matches!(row.outcome, Outcome::Passed));
        let failed: Vec<&str> = failed.map(|row| row.stage).collect();
        ensure!(
            failed.is_empty(),
            "not all steps have passed; repeat them with: cargo xtask {command} --again {}",
            failed.join(" ")
        );
        let commit = current_commit()?;
        let current = rows.iter().filter(|row| row.commit == commit).count();
        let all = plan.steps().count();
        println!("{command}: {} of {all} steps have passed, {current} of them on {commit}", rows.len());
        Ok(())
    }
}

fn run_missing(plan: &Plan, steps: &[Step], results: &Results) -> Result<()> {
    let chosen = |phase: &[Step]| Vec::from_iter(steps.iter().copied().filter(|step| phase.contains(step)));
    let run = |steps: &[Step], priority| results.complete(steps, |step| run_step(plan, step, priority));
    let waiting = chosen(plan.waiting);
    let priority = if waiting.is_empty() { Priority::Normal } else { Priority::Idle };
    let (computed, waited) =
        in_parallel(|| run(&chosen(plan.computing), priority), || run(&waiting, Priority::Normal));
    computed.and(waited)?;
    run(&chosen(plan.last), Priority::Normal)
}

/// How long the steps take in one run.
fn total_time(plan: &Plan, rows: &[Row]) -> Duration {
    let time = |phase: &[Step]| -> Duration {
        let rows = rows.iter().filter(|row| phase.iter().any(|(name, _)| *name == row.stage));
        rows.map(|row| row.time).sum()
    };
    time(plan.computing).max(time(plan.waiting)) + time(plan.last)
}

/// The steps with these names or in these groups, in the order of `names`.
fn select(plan: &Plan, names: &[String]) -> Result<Vec<Step>> {
    if names.is_empty() {
        return Ok(plan.steps().collect());
    }
    let mut steps = Vec::new();
    for name in names {
        let mut found: Vec<Step> = plan.steps().filter(|(step, _)| step == name).collect();
        if found.is_empty() {
            found.extend(plan.steps().filter(|(step, _)| step.starts_with(&format!("{name}-"))));
        }
        ensure!(
            !found.is_empty(),
            "there is no step or group {name}; `cargo xtask {} --list` has the names",
            plan.name
        );
        found.retain(|step| !steps.contains(step));
        steps.extend(found);
    }
    Ok(steps)
}

#[derive(Default, Serialize, Deserialize)]
struct StepResult {
    commit: String,
    seconds: u64,
    error: Option<String>,
    /// What a failed step has printed.
    output: Option<String>,
}

/// One file for each step, so that runs of different steps do not overwrite each other's results.
struct Results {
    directory: PathBuf,
}

impl Results {
    fn path(&self, (name, _): Step) -> PathBuf {
        self.directory.join(format!("{name}.json"))
    }

    fn discard(&self, steps: &[Step]) -> Result<()> {
        for path in steps.iter().map(|&step| self.path(step)).filter(|path| path.exists()) {
            fs::remove_file(path)?;
        }
        Ok(())
    }

    /// Runs the steps that have no result.
    fn complete(&self, steps: &[Step], mut run: impl FnMut(Step) -> Result<StepResult>) -> Result<()> {
        fs::create_dir_all(&self.directory)?;
        for &step in steps {
            let path = self.path(step);
            if !path.exists() {
                // A step may have filled the disk, and half a file must not count as a result.
                let partial = path.with_extension("partial");
                fs::write(&partial, serde_json::to_vec(&run(step)?)?)?;
                fs::rename(partial, path)?;
            }
        }
        Ok(())
    }

    fn row(&self, step: Step) -> Result<Row> {
        let (stage, arguments) = step;
        let path = self.path(step);
        if !path.exists() {
            let outcome = Outcome::ToDo(arguments);
            return Ok(Row { stage, outcome, time: Duration::ZERO, commit: String::new(), output: None });
        }
        let StepResult { commit, seconds, error, output } = serde_json::from_slice(&fs::read(&path)?)
            .with_context(|| {
                format!("{} is damaged; repeat the step with --again {stage}", path.display())
            })?;
        let outcome = error.map_or(Outcome::Passed, Outcome::Failed);
        Ok(Row { stage, outcome, time: Duration::from_secs(seconds), commit, output })
    }
}

fn run_step(plan: &Plan, (name, arguments): Step, priority: Priority) -> Result<StepResult> {
    let mut commit = current_commit()?;
    let arguments = arguments.replace("SEED", &first_seed(plan, &commit, name)?.to_string());
    let runner = Runner::named(&format!("{}-{name}", plan.name), priority)?;
    let start = Instant::now();
    // Through Cargo, because a commit since the start of this program may have changed xtask itself.
    let error = runner.run(&format!("cargo xtask {arguments}")).err().map(|error| format!("{error:#}"));
    let commit_after = current_commit()?;
    if commit_after != commit {
        commit = format!("{commit}..{commit_after}");
    }
    let output = if error.is_some() { runner.output() } else { None };
    Ok(StepResult { commit, seconds: start.elapsed().as_secs(), error, output })
}

/// The short hash, with a suffix for each reason why a step may test other code than that commit's.
fn current_commit() -> Result<String> {
    let git = |arguments: &[&str]| quietly(Command::new("git").args(arguments).current_dir(root()));
    let mut commit = git(&["rev-parse", "--short=8", "HEAD"])?.trim().to_owned();
    if !git(&["--no-optional-locks", "status", "--porcelain"])?.is_empty() {
        commit += "+changes";
    }
    if std::env::var_os("BARNABAS_BINARY").is_some() {
        commit += "+binary";
    }
    Ok(commit)
}

/// Each commit runs other seeds, and the same ones again. The steps begin far apart.
fn first_seed(plan: &Plan, commit: &str, step: &str) -> Result<u64> {
    let number =
        u64::from_str_radix(commit.get(..8).unwrap_or_default(), 16).context("git names no commit")?;
    let position = plan.steps().take_while(|(name, _)| *name != step).count() as u64;
    Ok(100_000 + (number + position * 10_000) % 880_000)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ci::full_steps::FULL;

    #[test]
    fn a_name_selects_its_step_or_else_its_group() {
        let names = |line: &str| {
            let steps = select(&FULL, &Vec::from_iter(line.split(' ').map(str::to_owned))).ok()?;
            Some(Vec::from_iter(steps.iter().map(|(name, _)| *name)).join(" "))
        };
        assert_eq!(names("interop-connect").unwrap(), "interop-connect");
        assert_eq!(
            names("package-arm64 package").unwrap(),
            "package-arm64 package-crates package-make package-install package-containers package-dockerfile"
        );
        assert_eq!(names("fuzz pack"), None);
    }

    #[test]
    fn a_run_continues_after_an_interruption_and_repeats_only_discarded_steps() {
        let folder = tempfile::tempdir().unwrap();
        let results = Results { directory: folder.path().to_owned() };
        let steps = [("a", ""), ("b", ""), ("c", "")];
        let check = |commit: &str, expected: &str| {
            _ = results.complete(&steps, |(name, _)| {
                ensure!((name, commit) != ("c", "first"), "interrupted");
                let error = ((name, commit) == ("b", "first")).then(|| "why".to_owned());
                Ok(StepResult { commit: commit.to_owned(), error, ..StepResult::default() })
            });
            let table = report::table(&steps.map(|step| results.row(step).unwrap()), Duration::ZERO);
            let words = Vec::from_iter(table.split_whitespace().filter(|word| *word != "0:00"));
            assert_eq!(words.join(" "), format!("stage result time commit {expected} total"));
        };
        check("first", "a passed first b FAILED first why c to do");
        check("second", "a passed first b FAILED first why c passed second");
        results.discard(&steps[1..2]).unwrap();
        check("third", "a passed first b passed third c passed second");
    }
}
