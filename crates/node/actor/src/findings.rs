//! The findings that a node has raised and not yet cleared. The server keeps them, and so does the simulator.
//! A source always replaces all of its findings of one kind, so none is left behind.

use std::collections::BTreeMap;

use protocol::ErrorCode;
pub use protocol::extensions::findings::{Finding, Impact, Report, Subject, shell_word};

use crate::event::ActorId;

const KEPT_PER_KIND_MAX: usize = 20;

/// The part of a node that raises a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    Actor(ActorId),
    Server,
}

/// A request that has failed with an error that no retry cures.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RefusedRequest {
    pub subject: Subject,
    pub error: ErrorCode,
    /// The error message of the response.
    pub message: Option<String>,
}

#[derive(Debug)]
pub struct NodeFindings {
    node: i32,
    kinds: BTreeMap<&'static str, BTreeMap<Source, Vec<Finding>>>,
}

impl NodeFindings {
    pub fn new(node: i32) -> NodeFindings {
        NodeFindings { node, kinds: BTreeMap::new() }
    }

    /// Replaces the source's findings of this kind. Returns whether they have changed.
    pub fn set(&mut self, source: Source, kind: &'static str, findings: Vec<Finding>) -> bool {
        let findings = worst(findings);
        let kept = self.kinds.entry(kind).or_default().entry(source).or_default();
        let has_changed = *kept != findings;
        *kept = findings;
        has_changed
    }

    /// Has each kind and subject once.
    pub fn all(&self) -> Vec<Report> {
        let mut reports = Vec::new();
        for (kind, sources) in &self.kinds {
            for finding in worst(sources.values().flatten().cloned().collect()) {
                reports.push(Report { node: self.node, kind: (*kind).to_owned(), finding });
            }
        }
        reports
    }
}

/// The worst finding of each subject, as far as there is space.
fn worst(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.sort_by_key(|finding| finding.impact);
    let mut kept: Vec<Finding> = Vec::new();
    for finding in findings {
        if kept.len() < KEPT_PER_KIND_MAX && kept.iter().all(|other| other.subject != finding.subject) {
            kept.push(finding);
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUORUM: Source = Source::Actor(ActorId::Quorum);

    fn about(node: i32, impact: Impact) -> Finding {
        Finding { subject: Subject::Node(node), impact, ..Finding::default() }
    }

    fn listed(findings: &NodeFindings) -> Vec<Finding> {
        findings.all().into_iter().map(|report| report.finding).collect()
    }

    #[test]
    fn a_finding_lasts_until_each_source_has_cleared_it() {
        let mut findings = NodeFindings::new(1);
        assert!(!findings.set(QUORUM, "a", Vec::new()));
        assert!(findings.set(QUORUM, "a", vec![about(2, Impact::Warning)]));
        assert!(!findings.set(QUORUM, "a", vec![about(2, Impact::Warning)]));
        assert!(findings.set(Source::Server, "a", vec![about(2, Impact::FailsNow)]));
        assert_eq!(listed(&findings), [about(2, Impact::FailsNow)]);
        assert!(findings.set(Source::Server, "a", Vec::new()));
        assert_eq!(listed(&findings), [about(2, Impact::Warning)]);
        assert!(findings.set(QUORUM, "a", Vec::new()));
        assert_eq!(listed(&findings), []);
    }

    #[test]
    fn a_flood_displaces_neither_a_worse_finding_nor_another_kind() {
        let mut findings = NodeFindings::new(1);
        let flood = (0..1000).map(|node| about(node, Impact::Warning));
        findings.set(QUORUM, "a", flood.chain([about(1000, Impact::FailsAtRestart)]).collect());
        findings.set(QUORUM, "b", vec![about(7, Impact::Warning)]);
        let all = listed(&findings);
        assert_eq!(all.len(), KEPT_PER_KIND_MAX + 1);
        assert_eq!(all[0], about(1000, Impact::FailsAtRestart));
        assert_eq!(all[KEPT_PER_KIND_MAX], about(7, Impact::Warning));
    }
}
