//! `cargo xtask ci`: runs the stages, also after one has failed, and ends with a table of their results.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser};

use super::report::{self, Outcome, Row};
use super::runner::{Runner, in_parallel};
use super::stages::{Need, Phase, STAGES, Stage};

#[derive(Args)]
#[command(after_help = "Examples:
  cargo xtask ci
  cargo xtask ci --stage lint --stage clients")]
pub struct Ci {
    /// Run only this stage; may be repeated
    #[arg(long = "stage", value_name = "NAME", value_parser = stage_names())]
    stages: Vec<String>,
}

fn stage_names() -> PossibleValuesParser {
    PossibleValuesParser::new(STAGES.iter().map(|stage| PossibleValue::new(stage.name).help(stage.about)))
}

impl Ci {
    pub fn run(self) -> Result<()> {
        let start = Instant::now();
        let mut provided = Provided::default();
        let mut rows = Vec::new();
        for stage in self.stages_of(Phase::First) {
            rows.push(provided.prepare(stage, false).run());
        }
        let waiting: Vec<Job> =
            self.stages_of(Phase::Waits).map(|stage| provided.prepare(stage, false)).collect();
        let computing =
            self.stages_of(Phase::Computes).map(|stage| provided.prepare(stage, !waiting.is_empty()));
        let computing: Vec<Job> = computing.collect();
        rows.extend(run_together(&computing, &waiting)?);
        for stage in self.stages_of(Phase::Last) {
            rows.push(provided.prepare(stage, false).run());
        }
        print!("{}", report::failures(&rows));
        println!("\n{}", report::table(&rows, start.elapsed()));
        // A stage that was asked for by name has to run.
        let is_failure = |row: &&Row| match row.outcome {
            Outcome::Passed => false,
            Outcome::Failed(_) => true,
            Outcome::Skipped(_) => !self.stages.is_empty(),
        };
        let failed: Vec<&str> = rows.iter().filter(is_failure).map(|row| row.stage).collect();
        ensure!(
            failed.is_empty(),
            "not all stages have passed; repeat them with: cargo xtask ci --stage {}",
            failed.join(" --stage ")
        );
        Ok(())
    }

    fn stages_of(&self, phase: Phase) -> impl Iterator<Item = &'static Stage> {
        let is_chosen = |name| self.stages.is_empty() || self.stages.iter().any(|chosen| chosen == name);
        STAGES.iter().filter(move |stage| stage.phase == phase && is_chosen(stage.name))
    }
}

fn run_together(background: &[Job], foreground: &[Job]) -> Result<Vec<Row>> {
    let run_all = |jobs: &[Job]| Vec::from_iter(jobs.iter().map(Job::run));
    let (mut rows, waited) = in_parallel(
        || run_all(background),
        || {
            let rows = run_all(foreground);
            if !foreground.is_empty() && !background.is_empty() {
                println!("==> waiting for the stages in the background");
            }
            rows
        },
    );
    for runner in background.iter().filter_map(|job| job.runner.as_ref().ok()) {
        runner.print_log()?;
    }
    rows.extend(waited);
    Ok(rows)
}

/// What has been installed or built in this run.
#[derive(Default)]
struct Provided(Vec<Need>);

impl Provided {
    fn prepare(&mut self, stage: &'static Stage, in_background: bool) -> Job {
        let start = Instant::now();
        let runner = match stage.needs.iter().find_map(|need| need.obstacle()) {
            Some(obstacle) => Err(Outcome::Skipped(obstacle)),
            None => self.runner(stage, in_background).map_err(|error| failure(stage, &error)),
        };
        Job { stage, runner, preparation: start.elapsed() }
    }

    fn runner(&mut self, stage: &Stage, in_background: bool) -> Result<Runner> {
        let mut runner = if in_background {
            Runner::in_background(stage.name)?
        } else {
            Runner::in_foreground(stage.name)?
        };
        for &need in stage.needs {
            if !self.0.contains(&need) {
                need.provide()?;
                self.0.push(need);
            }
            need.announce(&mut runner)?;
        }
        Ok(runner)
    }
}

/// A stage that is ready to run, or the reason why it is not.
struct Job {
    stage: &'static Stage,
    runner: Result<Runner, Outcome>,
    preparation: Duration,
}

impl Job {
    fn run(&self) -> Row {
        let start = Instant::now();
        let outcome = match &self.runner {
            Ok(runner) => match self.stage.commands.iter().try_for_each(|line| runner.run(line)) {
                Ok(()) => Outcome::Passed,
                Err(error) => failure(self.stage, &error),
            },
            Err(outcome) => outcome.clone(),
        };
        let output = self.runner.as_ref().ok().and_then(Runner::output);
        Row { stage: self.stage.name, outcome, time: self.preparation + start.elapsed(), output }
    }
}

fn failure(stage: &Stage, error: &anyhow::Error) -> Outcome {
    eprintln!("==> stage {} failed: {error:#}", stage.name);
    Outcome::Failed(format!("{error:#}"))
}
