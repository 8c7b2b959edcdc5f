//! The table at the end of a CI run.

use std::time::Duration;

#[derive(Clone)]
pub enum Outcome {
    Passed,
    Failed(String),
    Skipped(&'static str),
}

pub struct Row {
    pub stage: &'static str,
    pub outcome: Outcome,
    pub time: Duration,
}

/// `total` is less than the sum of the rows if stages ran at the same time.
pub fn table(rows: &[Row], total: Duration) -> String {
    let mut lines = vec![line("stage", "result", "time", "")];
    for row in rows {
        let (result, reason) = match &row.outcome {
            Outcome::Passed => ("passed", ""),
            Outcome::Failed(reason) => ("FAILED", reason.lines().next().unwrap_or_default()),
            Outcome::Skipped(reason) => ("skipped", *reason),
        };
        lines.push(line(row.stage, result, &minutes(row.time), reason));
    }
    lines.push(line("total", "", &minutes(total), ""));
    lines.join("\n")
}

fn line(stage: &str, result: &str, time: &str, reason: &str) -> String {
    format!("{stage:<12}{result:<9}{time:>6}  {reason}").trim_end().to_owned()
}

fn minutes(time: Duration) -> String {
    format!("{}:{:02}", time.as_secs() / 60, time.as_secs() % 60)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_has_each_result_with_its_reason() {
        let row = |stage, outcome, seconds| Row { stage, outcome, time: Duration::from_secs(seconds) };
        let rows = [
            row("test", Outcome::Passed, 725),
            row("lint", Outcome::Failed("clippy: exit status: 1\nmore".into()), 9),
            row("chaos", Outcome::Skipped("needs root"), 0),
        ];
        let expected = "\
stage       result     time
test        passed    12:05
lint        FAILED     0:09  clippy: exit status: 1
chaos       skipped    0:00  needs root
total                 12:14";
        assert_eq!(table(&rows, Duration::from_secs(734)), expected);
    }
}
