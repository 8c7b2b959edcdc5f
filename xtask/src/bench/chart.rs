//! The chart at the top of a benchmark page: how many times better Barnabas is, on a scale of powers of two from 1/4 to 64.

use std::fmt::Write;

const ROW: usize = 26;
const LEFT: f64 = 330.0;
const WIDTH: f64 = 560.0;

pub struct Bar<'a> {
    pub title: &'a str,
    /// One for each round. Above 1, Barnabas is better.
    pub ratios: Vec<f64>,
}

pub fn median(values: &[f64]) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let Some(upper) = sorted.get(sorted.len() / 2) else { return f64::NAN };
    // Of two rounds, either middle value alone would be the best round for some figures.
    upper.midpoint(sorted[(sorted.len() - 1) / 2])
}

pub fn svg(heading: &str, bars: &[Bar<'_>]) -> String {
    let height = (bars.len() + 2) * ROW + 20;
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 960 {height}\" font-family=\"sans-serif\" font-size=\"13\">\n\
         <rect width=\"960\" height=\"{height}\" fill=\"white\"/>\n\
         <text x=\"16\" y=\"22\" font-size=\"15\">{heading}, same machine, same run</text>\n"
    );
    for power in -2..=6 {
        let times = 2f64.powi(power);
        let x = place(times);
        let color = if power == 0 { "#333" } else { "#ddd" };
        let _ =
            writeln!(svg, "<line x1=\"{x:.0}\" y1=\"50\" x2=\"{x:.0}\" y2=\"{height}\" stroke=\"{color}\"/>");
        let _ =
            writeln!(svg, "<text x=\"{x:.0}\" y=\"44\" text-anchor=\"middle\" fill=\"#555\">{times}×</text>");
    }
    for (row, Bar { title, ratios }) in bars.iter().enumerate() {
        let name = title.replace('&', "&amp;").replace('<', "&lt;");
        let y = row * ROW + 54;
        let (low, high) =
            ratios.iter().fold((f64::INFINITY, 0f64), |(low, high), &r| (low.min(r), high.max(r)));
        let x = place(median(ratios));
        let one = place(1.0);
        let color = if x >= one { "#2b7a4b" } else { "#b3472f" };
        let _ =
            writeln!(svg, "<text x=\"{}\" y=\"{}\" text-anchor=\"end\">{name}</text>", LEFT - 10.0, y + 14);
        let _ = writeln!(
            svg,
            "<rect x=\"{:.0}\" y=\"{y}\" width=\"{:.0}\" height=\"18\" fill=\"{color}\"/>",
            x.min(one),
            (x - one).abs().max(1.0)
        );
        let from = place(low);
        let to = place(high);
        let middle = y + 9;
        let _ = writeln!(
            svg,
            "<line x1=\"{from:.0}\" y1=\"{middle}\" x2=\"{to:.0}\" y2=\"{middle}\" stroke=\"#111\" stroke-width=\"2\"/>"
        );
        // The scale ends, so a long bar needs its number.
        let _ = writeln!(
            svg,
            "<text x=\"{:.0}\" y=\"{}\">{:.1}×</text>",
            to.max(one) + 6.0,
            y + 14,
            median(ratios)
        );
    }
    svg.push_str("</svg>\n");
    svg
}

fn place(ratio: f64) -> f64 {
    LEFT + (ratio.log2().clamp(-2.0, 6.0) + 2.0) / 8.0 * WIDTH
}
