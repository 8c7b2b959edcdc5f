//! Renders the benchmark results as tables. Each figure is a median with its range. Ratios between systems
//! are computed within each round.

use std::collections::BTreeMap;
use std::fmt::Write;

use super::MeasuredSystem;
use super::headlines::Headline;
use super::loads::Load;
use super::results::Sample;
use super::run::Figure;
use crate::bench::chart::median;

/// One row of the table: all rounds of one metric under one load.
struct Line<'a> {
    load: &'static str,
    figure: &'a Figure,
    values: BTreeMap<MeasuredSystem, Vec<f64>>,
}

fn lines<'a>(loads: &[Load], samples: &'a [Sample]) -> Vec<Line<'a>> {
    let mut lines: Vec<Line<'_>> = Vec::new();
    for load in loads {
        for sample in samples.iter().filter(|sample| sample.load == load.name) {
            let known = lines
                .iter_mut()
                .find(|line| line.load == load.name && line.figure.metric == sample.figure.metric);
            let value = sample.figure.value;
            match known {
                Some(line) => line.values.entry(sample.party).or_default().push(value),
                None => lines.push(Line {
                    load: load.name,
                    figure: &sample.figure,
                    values: BTreeMap::from([(sample.party, vec![value])]),
                }),
            }
        }
    }
    lines
}

pub fn number(value: f64) -> String {
    match value.abs() {
        size if size >= 1000.0 => format!("{value:.0}"),
        size if size >= 10.0 => format!("{value:.1}"),
        // Ratios such as that of the time to start would read 0.00.
        size if size > 0.0 && size < 0.1 => format!("{value:.3}"),
        _ => format!("{value:.2}"),
    }
}

/// The median, and the range if there are several values.
fn spread(values: &[f64]) -> String {
    let low = values.iter().copied().fold(f64::INFINITY, f64::min);
    let high = values.iter().copied().fold(f64::NEG_INFINITY, f64::max);
    match values.len() {
        0 => "–".to_owned(),
        1 => number(low),
        _ => format!("{} ({}–{})", number(median(values)), number(low), number(high)),
    }
}

impl Line<'_> {
    fn is(&self, headline: &Headline) -> bool {
        self.load == headline.load && self.figure.metric == headline.metric
    }

    /// The unit and the cells of the figures.
    fn cells(&self) -> String {
        format!(
            "({}){} | {} | {} | {} | {} | {} |",
            self.figure.unit,
            if self.figure.more_is_better { " ↑" } else { "" },
            spread(self.of(MeasuredSystem::Barnabas)),
            spread(self.of(MeasuredSystem::Kafka)),
            spread(&self.ratios(MeasuredSystem::Barnabas, MeasuredSystem::Kafka)),
            spread(self.of(MeasuredSystem::Floor)),
            spread(&self.ratios(MeasuredSystem::Barnabas, MeasuredSystem::Floor)),
        )
    }

    fn of(&self, party: MeasuredSystem) -> &[f64] {
        self.values.get(&party).map(Vec::as_slice).unwrap_or_default()
    }

    /// The ratio between two systems in each round, so that each ratio compares figures that were measured back to
    /// back. A round in which the lower figure is zero has none.
    fn ratios(&self, above: MeasuredSystem, below: MeasuredSystem) -> Vec<f64> {
        let ratios = self.of(above).iter().zip(self.of(below)).map(|(above, below)| above / below);
        ratios.filter(|ratio| ratio.is_finite()).collect()
    }
}

/// The parts of the benchmark report that differ between single-node and three-node runs.
pub struct About<'a> {
    pub title: &'a str,
    pub run: &'a str,
    pub plot: &'a str,
    pub headlines: &'a [Headline],
}

const COLUMNS: &str = "| Barnabas | Apache Kafka | Ratio | Floor | Ratio to floor |\n|--|--|--|--|--|--|--|";

pub fn document(loads: &[Load], samples: &[Sample], about: &About<'_>) -> String {
    let About { title, run, plot, headlines } = about;
    let lines = lines(loads, samples);
    let mut text =
        format!("# {title}\n\n![Times better than Apache Kafka]({plot})\n\n| Figure | Load {COLUMNS}\n");
    for headline in *headlines {
        if let Some(line) = lines.iter().find(|line| line.is(headline)) {
            let cells = line.cells().replacen(" | ", &format!(" | `{}` | ", line.load), 1);
            let _ = writeln!(text, "| {} {cells}", headline.title);
        }
    }
    let _ = writeln!(
        text,
        "\nMeasured by {run}.\n\n\
         With several rounds, a figure is their median, with the range. Less is better, except where marked ↑. \
         [The method](README.md#method) explains the ratios and the floor.\n\n\
         ## The loads and their other figures\n\n| Load | Figure {COLUMNS}"
    );
    for load in loads.iter().filter(|load| lines.iter().any(|line| line.load == load.name)) {
        let mut name = format!("`{}`: {}", load.name, load.about);
        for line in lines.iter().filter(|line| line.load == load.name) {
            if !headlines.iter().any(|headline| line.is(headline)) {
                let _ = writeln!(
                    text,
                    "| {} | {} {}",
                    std::mem::take(&mut name),
                    line.figure.metric,
                    line.cells()
                );
            }
        }
        if !name.is_empty() {
            let _ = writeln!(text, "| {name} | above | | | | | |");
        }
    }
    text
}

/// A table of all figures of the two binaries.
pub fn against_baseline(loads: &[Load], samples: &[Sample]) -> String {
    let mut text =
        "| Load | Figure | Barnabas | Baseline | Ratio | Over 5 % worse |\n|--|--|--|--|--|--|\n".to_owned();
    for line in lines(loads, samples) {
        let Figure { metric, unit, more_is_better, .. } = line.figure;
        let ratios = line.ratios(MeasuredSystem::Barnabas, MeasuredSystem::Baseline);
        let is_worse = if *more_is_better { median(&ratios) < 0.95 } else { median(&ratios) > 1.05 };
        let cells = [line.of(MeasuredSystem::Barnabas), line.of(MeasuredSystem::Baseline), &ratios];
        let cells = cells.map(spread).join(" | ");
        let verdict = if is_worse { "yes" } else { "" };
        let _ = writeln!(text, "| `{}` | {metric} ({unit}) | {cells} | {verdict} |", line.load);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::broker::headlines::ONE_NODE;
    use crate::bench::broker::loads::LOADS;
    use crate::bench::broker::run::less;

    fn sample(party: MeasuredSystem, value: f64) -> Sample {
        Sample { round: 0, load: "end-to-end".to_owned(), party, figure: less("p99", value, "ms") }
    }

    #[test]
    fn ratios_are_taken_round_by_round() {
        let samples = [
            sample(MeasuredSystem::Barnabas, 1.0),
            sample(MeasuredSystem::Kafka, 4.0),
            sample(MeasuredSystem::Kafka, 20.0),
            sample(MeasuredSystem::Barnabas, 10.0),
        ];
        let about = About { title: "Benchmarks", run: "a test", plot: "benchmarks.svg", headlines: ONE_NODE };
        let text = document(LOADS, &samples, &about);
        assert!(
            text.contains("| 5.50 (1.00–10.0) | 12.0 (4.00–20.0) | 0.38 (0.25–0.50) | – | – |"),
            "{text}"
        );
        assert_eq!(text.matches("0.38 (").count(), 1, "a headline stands once");
        let (_, svg) = crate::bench::page_charts::draw(&text).unwrap().unwrap();
        assert!(svg.contains(">End-to-end latency, p99<") && svg.contains(">2.6×<"), "{svg}");
    }

    #[test]
    fn a_figure_that_is_worse_than_the_baseline_is_marked() {
        for (value, more_is_better, is_worse) in
            [(1.06, false, true), (1.04, false, false), (1.06, true, false), (0.94, true, true)]
        {
            let mut samples =
                [sample(MeasuredSystem::Barnabas, value), sample(MeasuredSystem::Baseline, 1.0)];
            samples[0].figure.more_is_better = more_is_better;
            assert_eq!(against_baseline(LOADS, &samples).contains("yes"), is_worse, "{value}");
        }
    }

    #[test]
    fn numbers_are_short() {
        for (value, expected) in [(0.0044, "0.004"), (0.123, "0.12"), (12.34, "12.3"), (12345.6, "12346")] {
            assert_eq!(number(value), expected);
        }
    }
}
