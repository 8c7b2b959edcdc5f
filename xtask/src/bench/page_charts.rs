//! `cargo xtask bench charts`: draws the charts of the benchmark pages from their own figures.
//!
//! A page asks for one with `![HEADING](NAME.svg)`. Each row of the table below it becomes a bar. Its columns begin with
//! the title, which ends in ↑ if more is better, the figure of Barnabas, and the rival's. The name of a load is skipped.
//! A row of several rounds is drawn from its next column, the ratio, which reads `MEDIAN (LOWEST–HIGHEST)`.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};

use super::chart::{self, Bar};
use crate::support::shell::root;

pub fn run() -> Result<()> {
    for (path, svg) in charts()? {
        fs::write(&path, svg)?;
        println!("Wrote {}", path.display());
    }
    Ok(())
}

fn charts() -> Result<Vec<(PathBuf, String)>> {
    let mut charts = Vec::new();
    for entry in fs::read_dir(root().join("docs/benchmarks"))? {
        let page = entry?.path();
        if page.extension().is_none_or(|extension| extension != "md") {
            continue;
        }
        let text = fs::read_to_string(&page)?;
        let drawn = draw(&text).with_context(|| page.display().to_string())?;
        charts.extend(drawn.map(|(name, svg)| (page.with_file_name(name), svg)));
    }
    Ok(charts)
}

/// Returns the file name and the content of the page's chart, if it has one.
pub fn draw(page: &str) -> Result<Option<(&str, String)>> {
    let Some((_, after)) = page.split_once("\n![") else { return Ok(None) };
    let (heading, after) = after.split_once("](").context("the image has no file")?;
    let (name, after) = after.split_once(')').context("the image's file name has no end")?;
    let is_row = |line: &&str| line.starts_with('|');
    let table = after.lines().skip_while(|line| !is_row(line)).take_while(is_row);
    let bars = table.skip(2).map(|row| bar(row).with_context(|| format!("in the row {row}")));
    let bars: Vec<Bar<'_>> = bars.collect::<Result<_>>()?;
    ensure!(!bars.is_empty(), "no table follows the chart");
    Ok(Some((name, chart::svg(heading, &bars))))
}

fn bar(row: &str) -> Result<Bar<'_>> {
    let cells = Vec::from_iter(row.split('|').map(str::trim));
    let (title, figures) = match &cells[..] {
        [_, title, load, figures @ ..] if load.starts_with('`') => (*title, figures),
        [_, title, figures @ ..] => (*title, figures),
        _ => bail!("it needs a title"),
    };
    let number = |cell: &str| cell.trim_matches([' ', ')']).replace(',', "").parse::<f64>();
    let mut ratios: Vec<f64> = match figures {
        [ours, _, ratio, ..] if ours.ends_with(')') => {
            ratio.split(['(', '–']).map(number).collect::<Result<_, _>>()?
        }
        [ours, theirs, ..] => vec![number(ours)? / number(theirs)?],
        _ => bail!("it needs two figures"),
    };
    for ratio in &mut ratios {
        ensure!(ratio.is_normal(), "a figure is zero");
        if !title.ends_with('↑') {
            *ratio = ratio.recip();
        }
    }
    // A ratio has no unit.
    let title = title.rsplit_once(" (").map_or(title, |(name, _)| name);
    Ok(Bar { title: title.trim_end_matches([' ', '↑']), ratios })
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOP: &str = "# Title\n\n![Times better than it](a.svg)\n\n| Figure | Ours | Its |\n|--|--|--|\n";

    #[test]
    fn each_row_of_the_first_table_is_a_bar() {
        let rows = "| CPU (s) | 1 | 4 |\n| Rate < 2 (1/s) ↑ | 1,000 | 2,000 |\n\n| Other | 1 | 9 |\n";
        let svg = draw(&format!("{TOP}{rows}")).unwrap().unwrap().1;
        for text in [">Times better than it,", ">CPU<", ">4.0×<", ">Rate &lt; 2<", ">0.5×<"] {
            assert!(svg.contains(text), "{text} is not in {svg}");
        }
        assert!(!svg.contains("Other"));
        assert!(draw("# Title\n").unwrap().is_none());
    }

    #[test]
    fn a_row_without_two_figures_is_an_error() {
        for row in ["", "| CPU | 1 | – |", "| CPU | 0 | 1 |", "| CPU |"] {
            assert!(draw(&format!("{TOP}{row}")).is_err(), "{row}");
        }
    }

    #[test]
    fn the_charts_show_the_figures_of_their_pages() {
        let charts = charts().unwrap();
        assert!(!charts.is_empty());
        for (path, svg) in charts {
            let stored = fs::read_to_string(&path).unwrap_or_default();
            assert!(stored == svg, "{} is out of date: run `cargo xtask bench charts`", path.display());
        }
    }
}
