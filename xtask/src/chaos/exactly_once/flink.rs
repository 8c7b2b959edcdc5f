//! A Flink job copies a topic. After each kill it commits the transactions of its last checkpoint and aborts later ones.

use anyhow::Result;

use super::run::Run;
use super::verdicts;
use crate::support::program::{Program, java};

pub fn check(run: &mut Run) -> Result<String> {
    let (input, output) = (run.topic("input")?, run.topic("output")?);
    let mut command = java("flink", "Copy", &run.folder)?;
    command.arg(&run.bootstrap).arg(run.folder.join("checkpoints"));
    let mut program = Program::start("Flink", command)?;
    let mut flow = run.flow(&input, &output, 1)?;
    run.kill_in_turn(&mut program, std::slice::from_mut(&mut flow))?;
    verdicts::copied(&input, &output, &flow, &run.folder)?;
    Ok(format!("the output equals the input of {} records", flow.feed.count()))
}
