//! The end of a CI run: the output of the failed stages, and a table of all.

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
    pub output: Option<String>,
}

const FAILURE_LINES: usize = 30;
const FAILURE_LINE_CHARACTERS: usize = 240;

/// The last lines of each failed stage. In a long run, they are thousands of lines above the table.
pub fn failures(rows: &[Row]) -> String {
    let mut text = String::new();
    for row in rows {
        let Outcome::Failed(reason) = &row.outcome else { continue };
        text += &format!("\n==> the end of the failed stage {}\n", row.stage);
        let lines: Vec<&str> = row.output.as_ref().unwrap_or(reason).lines().collect();
        for line in lines.iter().skip(lines.len().saturating_sub(FAILURE_LINES)) {
            text.extend(line.chars().take(FAILURE_LINE_CHARACTERS));
            text.push('\n');
        }
    }
    text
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

    fn row(stage: &'static str, outcome: Outcome, seconds: u64) -> Row {
        Row { stage, outcome, time: Duration::from_secs(seconds), output: None }
    }

    #[test]
    fn only_the_last_lines_of_failed_stages_are_repeated() {
        let output = Some((1..=100).map(|number| format!("line {number}\n")).collect::<String>());
        let rows = [
            Row { output: output.clone(), ..row("test", Outcome::Passed, 1) },
            Row { output, ..row("lint", Outcome::Failed("exit status: 1".into()), 1) },
            row("clients", Outcome::Failed("Go could not be installed".into()), 1),
        ];
        let text = failures(&rows);
        assert!(text.starts_with("\n==> the end of the failed stage lint\nline 71\n"), "{text}");
        assert!(
            text.ends_with(
                "line 100\n\n==> the end of the failed stage clients\nGo could not be installed\n"
            )
        );
    }

    #[test]
    fn the_table_has_each_result_with_its_reason() {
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
