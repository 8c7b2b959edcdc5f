//! The findings that Barnabas' nodes raise themselves, and their releases. Apache Kafka and releases up to 0.4 report
//! neither.

use std::collections::{BTreeMap, BTreeSet};

use client::messages::DescribeConfigsResponse;
use client::protocol::extensions::findings::{self, Report, Subject};
use client::protocol::extensions::status::{self, FINDINGS, RELEASE};

use crate::Finding;
use crate::explain::named;

const UNKNOWN_RELEASE: &str = "Barnabas up to 0.4.0 or Apache Kafka";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeReports {
    reports: Vec<Report>,
    /// The release of each broker that has answered.
    releases: BTreeMap<i32, String>,
}

impl NodeReports {
    /// Adds a broker's response to [`failures_request`](crate::failures_request).
    pub fn add(&mut self, broker: i32, response: &DescribeConfigsResponse) {
        self.reports.extend(status::values(response, FINDINGS).filter_map(Report::decode));
        let version = status::values(response, RELEASE).next();
        let release = version.map_or(UNKNOWN_RELEASE.to_owned(), |version| format!("Barnabas {version}"));
        self.releases.insert(broker, release);
    }

    pub(crate) fn has(&self, kind: &str) -> bool {
        self.reports.iter().any(|report| report.kind == kind)
    }

    pub(crate) fn has_about(&self, kind: &str, node: i32) -> bool {
        self.reports.iter().any(|report| report.kind == kind && report.finding.subject == Subject::Node(node))
    }

    /// Has each kind and subject once, in the words of a node that reports its worst impact.
    pub(crate) fn findings(&self) -> Vec<Finding> {
        let mut merged = BTreeMap::new();
        for Report { node, kind, finding } in &self.reports {
            let (worst, nodes) = merged.entry((kind, &finding.subject)).or_insert((finding, BTreeSet::new()));
            if finding.impact < worst.impact {
                *worst = finding;
            }
            nodes.insert(*node);
        }
        let mut all = Vec::new();
        for ((kind, _), (worst, nodes)) in merged {
            all.push(Finding::other(kind, nodes.into_iter().collect(), worst.clone()));
        }
        all.extend(self.mixed_versions());
        all
    }

    fn mixed_versions(&self) -> Option<Finding> {
        let mut by_release: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        for (broker, release) in &self.releases {
            by_release.entry(release).or_default().push(*broker);
        }
        if by_release.len() < 2 {
            return None;
        }
        let groups = by_release.iter().map(|(release, ids)| format!("{}: {release}", named("broker", ids)));
        let finding = findings::Finding {
            summary: "the brokers run different versions".to_owned(),
            cause: "an upgrade or a migration is not finished, so newer protections cover only some brokers"
                .to_owned(),
            evidence: groups.collect::<Vec<_>>().join("; "),
            remedy: "upgrade the remaining brokers one at a time. Before each restart".to_owned(),
            command: "barnabas broker maintenance ID --until-restart".to_owned(),
            ..Default::default()
        };
        Some(Finding::other("mixed_versions", Vec::new(), finding))
    }
}

#[cfg(test)]
mod tests {
    use client::messages::describe_configs_response::DescribeConfigsResult;

    use super::*;
    use crate::{Facts, findings_text};

    fn text_of(brokers: &[(Option<&str>, &[&str])]) -> String {
        let mut facts = Facts::default();
        for (id, (version, reports)) in (1..).zip(brokers) {
            let findings = reports.iter().map(|report| status::config(FINDINGS, report.replace('|', "\t")));
            let version = version.map(|version| status::config(RELEASE, version.to_owned()));
            let result =
                DescribeConfigsResult { configs: findings.chain(version).collect(), ..Default::default() };
            facts.reports.add(id, &DescribeConfigsResponse { results: vec![result], ..Default::default() });
        }
        findings_text(&facts.findings())
    }

    #[test]
    fn a_finding_of_several_nodes_and_of_an_unknown_kind_appears_once() {
        let first = ["1|old|warning|cluster|old||||", "1|new|warning|node:3|mild||||", "unreadable"];
        let second = ["2|new|fails_at_restart|node:3|bad\u{1b}|why|proof|do it|barnabas x|later field"];
        let expected = "
critical: bad\\u{1b} [new]
  cause     why
  evidence  proof
  remedy    do it:
            barnabas x

warning: old [old]
";
        assert_eq!(text_of(&[(None, &first), (None, &second)]), expected);
    }

    #[test]
    fn many_findings_of_a_kind_are_counted() {
        let reports = ["a", "b", "c", "d", "e"].map(|topic| format!("1|k|warning|topic:{topic}|{topic}||||"));
        let text = text_of(&[(None, &reports.each_ref().map(String::as_str))]);
        assert!(text.ends_with("warning: c [k]\n\nand 2 more of the kind k; --json lists them\n"), "{text}");
    }

    #[test]
    fn only_different_versions_are_a_finding() {
        assert_eq!(text_of(&[(None, &[]), (None, &[])]), "");
        assert_eq!(text_of(&[(Some("1.0"), &[]), (Some("1.0"), &[])]), "");
        let text = text_of(&[(Some("1.0"), &[]), (None, &[]), (Some("1.0"), &[])]);
        assert!(text.contains("brokers 1, 3: Barnabas 1.0; broker 2: Barnabas up to 0.4.0"), "{text}");
    }
}
