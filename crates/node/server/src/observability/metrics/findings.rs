//! The gauge of the findings that this node has raised.

use std::collections::BTreeMap;
use std::io;

use actor::findings::Report;

use super::text::Exposition;

pub fn write(reports: &[Report], out: &mut Exposition<'_>) -> io::Result<()> {
    let mut counts = BTreeMap::new();
    for report in reports {
        *counts.entry((&report.kind, report.finding.impact)).or_insert(0) += 1;
    }
    out.family("barnabas_findings", "gauge", "Findings that this node has raised, by kind and impact.")?;
    for ((kind, impact), count) in counts {
        out.sample(&[("kind", kind), ("impact", &impact.name())], count)?;
    }
    Ok(())
}
