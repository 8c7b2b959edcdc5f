//! The end of a run of `ci` or `full`: the output of the failed stages, and a table of all.

use std::time::Duration;

#[derive(Clone)]
pub enum Outcome {
    Passed,
    Failed(String),
    Skipped(&'static str),
    /// A step of `full` that has not run yet, with its arguments.
    ToDo(&'static str),
}

pub struct Row {
    pub stage: &'static str,
    pub outcome: Outcome,
    pub time: Duration,
    /// Empty unless results are kept between runs.
    pub commit: String,
    pub output: Option<String>,
}

const FAILURE_LINES: usize = 30;
const FAILURE_LINE_CHARACTERS: usize = 240;
const PANIC_LINES: usize = 4;

/// The last lines of each failed stage. In a long run, they are thousands of lines above the table.
pub fn failures(rows: &[Row]) -> String {
    let mut text = String::new();
    for row in rows {
        let Outcome::Failed(reason) = &row.outcome else { continue };
        text += &format!("\n==> the end of the failed stage {}\n", row.stage);
        let lines: Vec<&str> = row.output.as_ref().unwrap_or(reason).lines().collect();
        push_lines(&mut text, &lines[lines.len().saturating_sub(FAILURE_LINES)..]);
        let tests = failed_tests(&lines);
        if !tests.is_empty() {
            text += &format!("\n==> the failed tests of the stage {}\n", row.stage);
            push_lines(&mut text, &tests[..tests.len().min(FAILURE_LINES)]);
        }
    }
    text
}

/// The name and the last panic of each failed Rust test. A stage goes on after them, so its end does not show them.
fn failed_tests<'a>(lines: &[&'a str]) -> Vec<&'a str> {
    let is_heading = |line: &str| line.starts_with("---- ") && line.ends_with(" stdout ----");
    let mut found = Vec::new();
    for (index, heading) in lines.iter().enumerate().filter(|(_, line)| is_heading(line)) {
        let rest = &lines[index + 1..];
        let end = rest.iter().position(|line| is_heading(line) || *line == "failures:");
        let output = &rest[..end.unwrap_or(rest.len())];
        let panic = output.iter().rposition(|line| line.contains(" panicked at "));
        found.push(*heading);
        found.extend(output.iter().skip(panic.unwrap_or(0)).take(PANIC_LINES));
    }
    found
}

fn push_lines(text: &mut String, lines: &[&str]) {
    for line in lines {
        text.extend(line.chars().take(FAILURE_LINE_CHARACTERS));
        text.push('\n');
    }
}

/// `total` is less than the sum of the rows if stages ran at the same time.
pub fn table(rows: &[Row], total: Duration) -> String {
    let stage_width = rows.iter().map(|row| row.stage.len() + 2).fold(12, usize::max);
    let commits = rows.iter().filter(|row| !row.commit.is_empty());
    let commit_width = commits.map(|row| row.commit.len() + 2).max().unwrap_or(0);
    let line = |stage: &str, result: &str, time: &str, commit: &str, reason: &str| {
        format!("{stage:<stage_width$}{result:<8}{time:>7}  {commit:<commit_width$}{reason}")
            .trim_end()
            .to_owned()
    };
    let mut lines = vec![line("stage", "result", "time", if commit_width > 0 { "commit" } else { "" }, "")];
    for row in rows {
        let (result, reason) = match &row.outcome {
            Outcome::Passed => ("passed", ""),
            Outcome::Failed(reason) => ("FAILED", reason.lines().next().unwrap_or_default()),
            Outcome::Skipped(reason) => ("skipped", *reason),
            Outcome::ToDo(arguments) => ("to do", *arguments),
        };
        lines.push(line(row.stage, result, &minutes(row.time), &row.commit, reason));
    }
    lines.push(line("total", "", &minutes(total), "", ""));
    lines.join("\n")
}

fn minutes(time: Duration) -> String {
    format!("{}:{:02}", time.as_secs() / 60, time.as_secs() % 60)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(stage: &'static str, outcome: Outcome, seconds: u64) -> Row {
        Row { stage, outcome, time: Duration::from_secs(seconds), commit: String::new(), output: None }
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
    fn a_failed_test_is_named_although_much_output_follows_it() {
        let test = "---- a::b stdout ----\nlog\nthread 'a::b' panicked at a.rs:1:1:\nno leader\nfailures:\n";
        let output = Some(format!("{test}{}", "seed passed\n".repeat(100)));
        let text = failures(&[Row { output, ..row("test", Outcome::Failed("exit status: 1".into()), 1) }]);
        let expected = "stage test\n---- a::b stdout ----\nthread 'a::b' panicked at a.rs:1:1:\nno leader\n";
        assert!(text.ends_with(expected), "{text}");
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
