//! The one list of findings: the problems that the rules find, and what the nodes report, each with its cause, its
//! evidence and its remedy. `cluster status`, the console, the alerts and the support bundle all show this list.

use std::fmt;

use client::protocol::extensions::findings::{self, Impact, printable};
use serde::Serialize;
use utoipa::ToSchema;

use crate::{Facts, Problem, Severity};

/// The texts have no control characters, and all but the summary may be empty.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = HealthFinding)]
pub struct Finding {
    pub severity: Severity,
    #[serde(flatten)]
    pub kind: FindingKind,
    /// Whether it makes the cluster unhealthy.
    pub is_problem: bool,
    pub summary: String,
    pub cause: String,
    pub evidence: String,
    /// Its last sentence says when to run the command.
    pub remedy: String,
    pub command: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(untagged)]
#[schema(as = HealthFindingKind)]
pub enum FindingKind {
    Problem(Problem),
    /// Later releases add kinds.
    Other {
        kind: String,
        /// `cluster`, `node:ID`, `topic:NAME` or `group:NAME`.
        subject: String,
        /// `fails_now`, `fails_at_restart` or `warning`.
        impact: &'static str,
        /// The nodes that report it. It is empty if the check itself has found it.
        nodes: Vec<i32>,
    },
}

impl Facts {
    /// The worst first. The cluster is healthy if none of them is a problem.
    pub fn findings(&self) -> Vec<Finding> {
        let mut all: Vec<Finding> =
            self.problems().into_iter().map(|problem| self.explain(problem)).collect();
        all.extend(self.reports.findings());
        all.extend(self.growth.iter().cloned());
        all.sort_by_key(|finding| (finding.severity, !finding.is_problem));
        all
    }
}

impl Finding {
    /// For a cluster that gave no facts.
    pub fn unreachable(reason: String) -> Finding {
        Facts::default().explain(Problem::ClusterUnreachable { reason })
    }

    pub(crate) fn other(kind: &str, nodes: Vec<i32>, finding: findings::Finding) -> Finding {
        let findings::Finding { subject, impact, summary, cause, evidence, remedy, command } = finding;
        let is_problem = impact != Impact::Warning;
        let subject = subject.to_string();
        Finding {
            severity: if is_problem { Severity::Critical } else { Severity::Warning },
            kind: FindingKind::Other { kind: kind.to_owned(), subject, impact: impact.name(), nodes },
            is_problem,
            summary,
            cause,
            evidence,
            remedy,
            command,
        }
        .printable()
    }

    /// Reasons, paths and addresses come from the brokers.
    pub(crate) fn printable(mut self) -> Finding {
        let Finding { summary, cause, evidence, remedy, command, .. } = &mut self;
        for text in [summary, cause, evidence, remedy, command] {
            *text = printable(text);
        }
        self
    }

    /// The name of its kind, as in JSON.
    pub fn name(&self) -> String {
        let fields = serde_json::to_value(&self.kind).unwrap_or_default();
        fields["kind"].as_str().unwrap_or_default().to_owned()
    }

    pub fn problem(&self) -> Option<&Problem> {
        match &self.kind {
            FindingKind::Problem(problem) => Some(problem),
            FindingKind::Other { .. } => None,
        }
    }

    /// Adds the flags with which a command of `barnabas` reaches the cluster, such as `--bootstrap-server`.
    pub fn with_flags(mut self, flags: &str) -> Finding {
        if self.command.starts_with("barnabas ") && !self.command.ends_with("--help") {
            self.command = format!("{} {flags}", self.command);
        }
        self
    }

    /// The remedy with its command, in one line.
    pub fn advice(&self) -> String {
        match self.command.as_str() {
            "" => self.remedy.clone(),
            command => format!("{}: {command}", self.remedy),
        }
    }

    /// The summary and the advice, in one line.
    pub fn sentence(&self) -> String {
        format!("{}. To fix that, {}", self.summary, self.advice())
    }
}

/// Several lines. The command has one to itself, so that it can be copied.
impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let label = match (self.severity, self.is_problem) {
            (Severity::Critical, _) => "critical",
            (_, true) => "problem",
            (_, false) => "warning",
        };
        writeln!(f, "{label}: {} [{}]", self.summary, self.name())?;
        let colon = if self.command.is_empty() || self.remedy.is_empty() { "" } else { ":" };
        let remedy = format!("{}{colon}", self.remedy);
        let rows =
            [("cause", &self.cause), ("evidence", &self.evidence), ("remedy", &remedy), ("", &self.command)];
        for (name, text) in rows.into_iter().filter(|(_, text)| !text.is_empty()) {
            writeln!(f, "  {name:<10}{text}")?;
        }
        Ok(())
    }
}

/// The findings as text, each after an empty line. Of many of one kind, it has only the first ones.
pub fn findings_text(findings: &[Finding]) -> String {
    const SHOWN_PER_KIND_MAX: usize = 3;
    let names: Vec<String> = findings.iter().map(Finding::name).collect();
    let mut text = String::new();
    for (at, (finding, name)) in findings.iter().zip(&names).enumerate() {
        let count = |names: &[String]| names.iter().filter(|other| *other == name).count();
        let earlier = count(&names[..at]);
        if earlier < SHOWN_PER_KIND_MAX {
            text += &format!("\n{finding}");
        } else if earlier == SHOWN_PER_KIND_MAX {
            text += &format!("\nand {} more of the kind {name}; --json lists them\n", count(&names[at..]));
        }
    }
    text
}
