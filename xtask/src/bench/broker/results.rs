//! The figures of a run. They are saved after each load, so that a run of hours can be interrupted.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use super::MeasuredSystem;
use super::run::Figure;

/// One measured figure, with the round, the workload and the system that it belongs to.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Sample {
    pub round: usize,
    pub load: String,
    pub party: MeasuredSystem,
    pub figure: Figure,
}

#[derive(Serialize, Deserialize)]
pub struct Results {
    #[serde(skip)]
    path: PathBuf,
    /// Everything besides the loads and the rounds that changes the figures.
    conditions: String,
    pub samples: Vec<Sample>,
}

impl Results {
    pub fn new(path: PathBuf, conditions: String) -> Results {
        Results { path, conditions, samples: Vec::new() }
    }

    pub fn resume(path: PathBuf, conditions: &str) -> Result<Results> {
        let text = fs::read_to_string(&path)
            .with_context(|| format!("there is no run to resume in {}", path.display()))?;
        let saved: Results = serde_json::from_str(&text)?;
        ensure!(
            saved.conditions == conditions,
            "the last run had {}, and this one has {conditions}",
            saved.conditions
        );
        Ok(Results { path, ..saved })
    }

    pub fn has(&self, round: usize, load: &str) -> bool {
        self.samples.iter().any(|sample| sample.round == round && sample.load == load)
    }

    /// Takes the figures of all systems for one load and round, so that each ratio has both of its sides.
    pub fn add(&mut self, samples: Vec<Sample>) -> Result<()> {
        self.samples.extend(samples);
        let temporary = self.path.with_extension("tmp");
        fs::write(&temporary, serde_json::to_string(self)?)?;
        Ok(fs::rename(temporary, &self.path)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::broker::run::less;

    #[test]
    fn a_resumed_run_knows_what_is_measured() {
        let path = std::env::temp_dir().join(format!("barnabas-results-{}.json", std::process::id()));
        let figure = less("p99", 1.5, "ms");
        let sample = Sample { round: 1, load: "single".to_owned(), party: MeasuredSystem::Kafka, figure };
        Results::new(path.clone(), "1 shard".to_owned()).add(vec![sample]).unwrap();
        assert!(Results::resume(path.clone(), "2 shards").is_err());
        let results = Results::resume(path.clone(), "1 shard").unwrap();
        assert!(results.has(1, "single") && !results.has(0, "single") && !results.has(1, "fetch"));
        fs::remove_file(&path).unwrap();
        assert!(Results::resume(path, "1 shard").is_err());
    }
}
