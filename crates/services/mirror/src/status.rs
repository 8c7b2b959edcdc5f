//! The state of mirrors for people: their phases, with what the brokers report. What no broker reports is unknown.

use std::collections::{BTreeMap, BTreeSet};

use client::Properties;
use mirror_rules::keys::{BOOTSTRAP_SERVERS, DISCOVERY_ENABLE};
use mirror_rules::state::{Phase, State};
use serde::Serialize;

use crate::{MirroredTopic, Mirrors, ReportLine};

#[derive(Clone, Debug, Serialize)]
pub struct MirrorStatus {
    pub mirror: String,
    pub source: String,
    /// Whether new topics and ACLs are copied.
    pub discovers: bool,
    pub settings: Properties,
    pub hidden_settings: BTreeSet<String>,
    /// The first of them.
    pub problem: Option<String>,
    pub problem_count: usize,
    /// Why a promotion or an ending has not finished.
    pub waiting: Option<String>,
    pub topics: Vec<TopicStatus>,
}

#[derive(Clone, Debug, Serialize)]
pub struct TopicStatus {
    pub topic: String,
    /// The phase, or `failing`.
    pub state: &'static str,
    pub partitions: i32,
    pub lag_records: Option<i64>,
    pub lag_seconds: Option<f64>,
    pub skipped_records: Option<i64>,
    pub uncopied_records: Option<i64>,
    pub problem: Option<String>,
}

impl Mirrors {
    pub fn status(&self, lines: &[ReportLine]) -> Vec<MirrorStatus> {
        let mut reports: BTreeMap<(&str, Option<&str>), ReportLine> = BTreeMap::new();
        for line in lines {
            reports.entry((&line.mirror, line.topic.as_deref())).or_default().add(line);
        }
        let mut silent = ReportLine::default();
        silent.add_problem("no broker reports on the mirror");
        let mut all = Vec::new();
        for (name, settings) in &self.settings {
            let total = reports.get(&(name.as_str(), None)).unwrap_or(&silent);
            let topics = self.topics.iter().filter(|topic| topic.entry.mirror == *name);
            all.push(MirrorStatus {
                mirror: name.clone(),
                source: settings.get(BOOTSTRAP_SERVERS).cloned().unwrap_or_default(),
                discovers: settings
                    .get(DISCOVERY_ENABLE)
                    .is_none_or(|value| !value.trim().eq_ignore_ascii_case("false")),
                settings: settings.clone(),
                hidden_settings: self.hidden.get(name).cloned().unwrap_or_default(),
                problem: total.problem.clone(),
                problem_count: total.problem_count,
                waiting: total.waiting.clone(),
                topics: topics
                    .map(|topic| {
                        topic_status(self.state(), topic, reports.get(&(name.as_str(), Some(&topic.name))))
                    })
                    .collect(),
            });
        }
        all
    }
}

fn topic_status(state: State<'_>, topic: &MirroredTopic, report: Option<&ReportLine>) -> TopicStatus {
    let phase = topic.entry.phase;
    let report = report.filter(|_| phase.is_copying());
    let complete = report.filter(|report| report.partitions == topic.partition_count as usize);
    let problem = report.and_then(|report| report.problem.clone());
    TopicStatus {
        topic: topic.name.to_string(),
        state: if problem.is_some() && phase == Phase::Mirroring { "failing" } else { phase.name() },
        partitions: topic.partition_count,
        lag_records: complete.map(|report| report.lag_records),
        lag_seconds: complete.map(|report| (report.lag_ms as f64 / 100.0).round() / 10.0),
        skipped_records: Some(report.map_or(0, |report| report.skipped_records).max(topic.skipped(state))),
        uncopied_records: topic.entry.uncopied,
        problem,
    }
}

#[cfg(test)]
mod tests {
    use client::Uuid;
    use mirror_rules::state::TopicEntry;

    use super::*;

    #[test]
    fn a_lag_is_known_only_if_the_leaders_of_all_partitions_report() {
        let entry = TopicEntry {
            phase: Phase::Mirroring,
            mirror: "m".to_owned(),
            source_id: Uuid::ZERO,
            uncopied: None,
        };
        let mirrors = Mirrors {
            settings: [("m".to_owned(), Properties::new())].into(),
            topics: vec![MirroredTopic { name: "t".into(), id: Uuid::ZERO, entry, partition_count: 2 }],
            ..Mirrors::default()
        };
        let line = ReportLine {
            mirror: "m".to_owned(),
            topic: Some("t".to_owned()),
            partitions: 1,
            lag_records: 3,
            ..Default::default()
        };
        assert_eq!(mirrors.status(std::slice::from_ref(&line))[0].topics[0].lag_records, None);
        assert_eq!(mirrors.status(&[line.clone(), line])[0].topics[0].lag_records, Some(6));
        assert_eq!(mirrors.status(&[])[0].problem_count, 1);
    }
}
