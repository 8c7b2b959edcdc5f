//! `cargo xtask bench charts`: draws the charts of the benchmark pages that are written by hand, from their own figures.
//!
//! The page `NAME.md` asks for one with `![HEADING](NAME.svg)`. Each row of the table below it becomes a bar. Its columns
//! begin with the title, which ends in ↑ if more is better, the figure of Barnabas, and the rival's.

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
        let path = page.with_extension("svg");
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let drawn = draw(&fs::read_to_string(&page)?, &name).with_context(|| page.display().to_string())?;
        charts.extend(drawn.map(|svg| (path, svg)));
    }
    Ok(charts)
}

/// Returns `None` if the page does not show the image.
fn draw(page: &str, image: &str) -> Result<Option<String>> {
    let Some((before, after)) = page.split_once(&format!("]({image})")) else { return Ok(None) };
    let (_, heading) = before.rsplit_once("![").context("the chart must be an image")?;
    let is_row = |line: &&str| line.starts_with('|');
    let table = after.lines().skip_while(|line| !is_row(line)).take_while(is_row);
    let bars = table.skip(2).map(|row| bar(row).with_context(|| format!("in the row {row}")));
    let bars: Vec<Bar<'_>> = bars.collect::<Result<_>>()?;
    ensure!(!bars.is_empty(), "no table follows the chart");
    Ok(Some(chart::svg(heading, &bars)))
}

fn bar(row: &str) -> Result<Bar<'_>> {
    let cells = Vec::from_iter(row.split('|').map(str::trim));
    let [_, title, ours, theirs, ..] = cells[..] else { bail!("it needs a title and two figures") };
    let number = |cell: &str| cell.replace(',', "").parse::<f64>();
    let ratio = number(ours)? / number(theirs)?;
    ensure!(ratio.is_normal(), "a figure is zero");
    let times_better = if title.ends_with('↑') { ratio } else { 1.0 / ratio };
    // A ratio has no unit.
    let title = title.rsplit_once(" (").map_or(title, |(name, _)| name);
    Ok(Bar { title: title.trim_end_matches([' ', '↑']), ratios: vec![times_better] })
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOP: &str = "# Title\n\n![Times better than it](a.svg)\n\n| Figure | Ours | Its |\n|--|--|--|\n";

    #[test]
    fn each_row_of_the_first_table_is_a_bar() {
        let rows = "| CPU (s) | 1 | 4 |\n| Rate < 2 (1/s) ↑ | 1,000 | 2,000 |\n\n| Other | 1 | 9 |\n";
        let svg = draw(&format!("{TOP}{rows}"), "a.svg").unwrap().unwrap();
        for text in [">Times better than it,", ">CPU<", ">4.0×<", ">Rate &lt; 2<", ">0.5×<"] {
            assert!(svg.contains(text), "{text} is not in {svg}");
        }
        assert!(!svg.contains("Other"));
        assert!(draw(TOP, "b.svg").unwrap().is_none());
    }

    #[test]
    fn a_row_without_two_figures_is_an_error() {
        for row in ["", "| CPU | 1 | – |", "| CPU | 0 | 1 |", "| CPU |"] {
            assert!(draw(&format!("{TOP}{row}"), "a.svg").is_err(), "{row}");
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
