//! The figures with which a page of benchmarks begins, and which its chart shows. The page has only their loads.

use anyhow::{Result, ensure};

use super::results::Sample;

pub struct Headline {
    pub load: &'static str,
    pub metric: &'static str,
    pub title: &'static str,
}

const fn headline(load: &'static str, metric: &'static str, title: &'static str) -> Headline {
    Headline { load, metric, title }
}

pub const ONE_NODE: &[Headline] = &[
    headline("produce-1k", "broker CPU", "CPU to write 1 KiB records"),
    headline("fetch", "broker CPU", "CPU to serve from the page cache"),
    headline("single-flush", "rate", "Small requests with fsync"),
    headline("transactions-one", "transactions per CPU second", "Transactions per CPU second"),
    headline("end-to-end", "p99", "End-to-end latency, p99"),
    headline("start", "start to ack", "Start, to the first acknowledged record"),
    headline("start", "resident, idle", "Memory when idle"),
    headline("tls-idle", "resident, each", "Memory of a TLS connection"),
    headline("groups-many", "resident, added", "Memory of 100,000 groups"),
    headline("transactions-ids", "resident, added", "Memory of 100,000 transactional ids"),
];

pub const THREE_NODES: &[Headline] = &[
    headline("mix", "CPU of three nodes", "Production mix: CPU"),
    headline("mix", "p99, low rate", "Production mix: p99 at 200 events per second"),
    headline("mix", "resident, three nodes", "Production mix: memory"),
    headline("replicated-1k", "CPU of three nodes", "CPU to replicate 1 KiB records"),
    headline("replicated-1k", "rate", "Rate of replicated 1 KiB records"),
    headline("many", "resident, largest node", "Memory of a node with 10,000 partitions"),
    headline("kill-1", "Java with defaults, p50", "Pause of Java's producer after kill -9"),
    headline("hang", "Java with defaults, p50", "Pause of Java's producer after a hang"),
    headline("rolling", "longest pause, tried every 10 ms", "Longest pause in a rolling restart"),
];

pub fn has_load(headlines: &[Headline], load: &str) -> bool {
    headlines.iter().any(|headline| headline.load == load)
}

/// Without this check, a renamed figure would vanish from the chart unnoticed.
pub fn check_measured(headlines: &[Headline], samples: &[Sample]) -> Result<()> {
    for Headline { load, metric, .. } in headlines {
        let is_measured =
            samples.iter().any(|sample| sample.load == *load && sample.figure.metric == *metric);
        ensure!(
            is_measured,
            "the load {load} has no figure `{metric}`: correct the headline, and use --resume"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::broker::MeasuredSystem;
    use crate::bench::broker::run::less;

    #[test]
    fn a_headline_without_a_figure_is_an_error() {
        let figure = less("p99", 1.0, "ms");
        let samples = [Sample { round: 0, load: "mix".to_owned(), party: MeasuredSystem::Barnabas, figure }];
        assert!(check_measured(&[headline("mix", "p99", "")], &samples).is_ok());
        assert!(check_measured(&[headline("mix", "p50", "")], &samples).is_err());
    }
}
