//! The state of a cluster at one moment, as text and as JSON.

use std::collections::BTreeMap;
use std::fmt::Write;

use health::{Finding, FindingKind, Problem, Voter, findings_text};
use protocol::extensions::findings::printable;
use serde_json::{Value, json};

use crate::admin::joined;

/// The maximum number of unhealthy partitions listed in the text output.
const UNHEALTHY_PARTITIONS_SHOWN: usize = 12;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct View {
    /// When this state was observed, in milliseconds since 1970.
    pub at: i64,
    pub findings: Vec<Finding>,
    /// The error that occurred if a broker responded but the controllers did not. The other fields then show the last
    /// state that this broker received.
    pub controllers_error: Option<String>,
    pub cluster_id: String,
    /// The active controller; -1 if there is none.
    pub leader: i32,
    pub leader_epoch: i32,
    pub controllers: Vec<Voter>,
    /// All brokers, by node id.
    pub nodes: BTreeMap<i32, Node>,
    /// The brokers in maintenance. It explains a problem, and does not excuse it.
    pub in_maintenance: Vec<i32>,
    pub partitions: usize,
    /// The number of topics that the user may not describe.
    pub unchecked_topics: usize,
    pub unhealthy_partitions: Vec<UnhealthyPartition>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Node {
    /// The broker's address, or None while it is offline.
    pub address: Option<String>,
    pub rack: Option<String>,
    pub leads: usize,
    pub replicas: usize,
    pub in_sync: usize,
    /// How many records the replicas on this broker are behind their leaders, if that is known.
    pub lag: Option<i64>,
    pub bytes: Option<i64>,
    /// Whether the broker answered the request about its log directories.
    pub answers: bool,
    /// Log directories that have failed.
    pub failed_directories: Vec<String>,
    /// Log directories that get no new replicas.
    pub cordoned_directories: Vec<String>,
}

/// A partition without a leader, or with replicas that are not in sync.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnhealthyPartition {
    pub partition: String,
    pub leader: Option<i32>,
    pub replicas: Vec<i32>,
    pub in_sync: Vec<i32>,
}

impl View {
    pub fn unreachable(reason: String) -> View {
        let findings = vec![Finding::unreachable(reason)];
        View { at: crate::dates::now_ms(), findings, leader: -1, ..View::default() }
    }

    fn problems(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| finding.is_problem)
    }

    pub fn is_healthy(&self) -> bool {
        self.problems().next().is_none()
    }

    fn is_unreachable(&self) -> bool {
        self.problems().any(|finding| matches!(finding.problem(), Some(Problem::ClusterUnreachable { .. })))
    }

    /// The problems as sentences.
    fn complaints(&self) -> Vec<String> {
        let sentence = |finding: &Finding| match finding.problem() {
            Some(Problem::NoController) if self.controllers_error.is_some() => self.without_controllers(),
            _ => finding.summary.clone(),
        };
        self.problems().map(sentence).collect()
    }

    /// Returns a message that explains which operations still work while the controllers are unreachable, and which do
    /// not.
    fn without_controllers(&self) -> String {
        let answering: Vec<i32> =
            self.nodes.iter().filter(|(_, node)| node.answers).map(|(id, _)| *id).collect();
        let read = match answering.as_slice() {
            [] => "no partition can be read".to_owned(),
            [one] => format!("only partitions that broker {one} leads can be read"),
            several => format!("only partitions that brokers {} lead can be read", joined(several)),
        };
        format!(
            "no majority of the controllers responds to any broker: {read}, and nothing can be created or changed. Check that \
             the controllers run, and that the brokers can reach them"
        )
    }

    pub fn text(&self) -> String {
        let time = crate::dates::format(self.at, "HH:mm:ss");
        let problems = self.complaints();
        let verdict = match problems.is_empty() {
            true => format!("healthy: {}, all replicas in sync", text::plural(self.partitions, "partition")),
            false => problems.join("; "),
        };
        let planned = self.in_maintenance.iter().map(|id| format!("; broker {id} is in maintenance"));
        let mut out = format!("{time}  {verdict}{}\n", String::from_iter(planned));
        if self.unchecked_topics > 0 {
            let topics = text::plural(self.unchecked_topics, "topic");
            let _ = writeln!(out, "not checked: {topics} that this user may not describe");
        }
        out += &findings_text(&self.findings);
        if self.is_unreachable() {
            return out;
        }
        if !self.findings.is_empty() {
            out.push('\n');
        }
        self.controllers_text(&mut out);
        let head = ["BROKER", "ADDRESS", "RACK", "LEADS", "REPLICAS", "IN SYNC", "LAG", "SIZE"];
        let mut rows = vec![head.map(str::to_owned).to_vec()];
        for (id, node) in &self.nodes {
            rows.push(vec![
                id.to_string(),
                match &node.address {
                    Some(address) if node.answers => address.clone(),
                    Some(address) => format!("{address} (no response)"),
                    None => "offline".to_owned(),
                },
                node.rack.clone().unwrap_or_else(|| "-".to_owned()),
                node.leads.to_string(),
                node.replicas.to_string(),
                node.in_sync.to_string(),
                or_unknown(node.lag),
                or_unknown(node.bytes.map(size)),
            ]);
        }
        out.push('\n');
        table(&mut out, &rows);
        for (id, node) in self.nodes.iter().filter(|(_, node)| !node.cordoned_directories.is_empty()) {
            let paths = printable(&node.cordoned_directories.join(", "));
            let _ = writeln!(out, "broker {id} puts no new replicas into the cordoned {paths}");
        }
        self.partitions_text(&mut out);
        out
    }

    fn controllers_text(&self, out: &mut String) {
        if let Some(reason) = &self.controllers_error {
            let _ = writeln!(out, "cluster {}, last known state", self.cluster_id);
            let _ = writeln!(out, "controllers: {reason}");
            return;
        }
        let _ = writeln!(out, "cluster {}, metadata epoch {}\n", self.cluster_id, self.leader_epoch);
        let mut rows = vec![["CONTROLLER", "ROLE", "LAG", "LAST FETCH"].map(str::to_owned).to_vec()];
        for one in &self.controllers {
            let leads = one.id == self.leader;
            let fetch = match one.since_fetch_ms {
                _ if leads => "-".to_owned(),
                Some(since_fetch_ms) => format!("{since_fetch_ms} ms ago"),
                None => "never".to_owned(),
            };
            let role = if leads { "leader" } else { "follower" };
            rows.push(vec![one.id.to_string(), role.to_owned(), or_unknown(one.lag), fetch]);
        }
        table(out, &rows);
    }

    fn partitions_text(&self, out: &mut String) {
        if self.unhealthy_partitions.is_empty() {
            return;
        }
        let mut rows = vec![["PARTITION", "LEADER", "REPLICAS", "IN SYNC"].map(str::to_owned).to_vec()];
        for one in self.unhealthy_partitions.iter().take(UNHEALTHY_PARTITIONS_SHOWN) {
            let leader = one.leader.map_or_else(|| "none".to_owned(), |id| id.to_string());
            rows.push(vec![one.partition.clone(), leader, joined(&one.replicas), joined(&one.in_sync)]);
        }
        out.push('\n');
        table(out, &rows);
        if self.unhealthy_partitions.len() > UNHEALTHY_PARTITIONS_SHOWN {
            let _ =
                writeln!(out, "and {} more", self.unhealthy_partitions.len() - UNHEALTHY_PARTITIONS_SHOWN);
        }
    }

    pub fn json(&self) -> Value {
        let controller = |one: &Voter| {
            let leads = one.id == self.leader;
            json!({ "id": one.id, "leader": leads, "lag": one.lag, "last_fetch_ms_ago": one.since_fetch_ms })
        };
        let node = |(id, node): (&i32, &Node)| {
            json!({
                "id": id,
                "address": node.address,
                "rack": node.rack,
                "leads": node.leads,
                "replicas": node.replicas,
                "in_sync": node.in_sync,
                "lag": node.lag,
                "bytes": node.bytes,
                "answers": node.answers,
                "failed_directories": node.failed_directories,
                "cordoned_directories": node.cordoned_directories,
            })
        };
        let partition = |one: &UnhealthyPartition| {
            json!({
                "partition": one.partition,
                "leader": one.leader,
                "replicas": one.replicas,
                "isr": one.in_sync,
            })
        };
        let problem = |finding: &Finding| match &finding.kind {
            FindingKind::Problem(problem) => json!(problem),
            FindingKind::Other { .. } => json!(finding),
        };
        let warnings = self.findings.iter().filter(|finding| !finding.is_problem);
        json!({
            "time": self.at,
            "well": self.is_healthy(),
            "complaints": self.complaints(),
            "problems": self.problems().map(problem).collect::<Vec<_>>(),
            "warnings": warnings.map(Finding::sentence).collect::<Vec<_>>(),
            "findings": self.findings,
            "in_maintenance": self.in_maintenance,
            "cluster": self.cluster_id,
            "leader": (self.leader >= 0).then_some(self.leader),
            "epoch": self.leader_epoch,
            "controllers_answer": !self.is_unreachable() && self.controllers_error.is_none(),
            "controllers": self.controllers.iter().map(controller).collect::<Vec<_>>(),
            "brokers": self.nodes.iter().map(node).collect::<Vec<_>>(),
            "partitions": self.partitions,
            "unchecked_topics": self.unchecked_topics,
            "troubles": self.unhealthy_partitions.iter().map(partition).collect::<Vec<_>>(),
        })
    }
}

/// Writes the rows in columns with two blanks between them, each as wide as its widest cell.
fn table(out: &mut String, rows: &[Vec<String>]) {
    let width =
        |column: usize| rows.iter().filter_map(|row| row.get(column)).map(String::len).max().unwrap_or(0);
    for row in rows {
        let mut line = String::new();
        for (column, cell) in row.iter().enumerate() {
            let _ = write!(line, "{cell:0$}  ", width(column));
        }
        let _ = writeln!(out, "{}", line.trim_end());
    }
}

fn or_unknown(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "?".to_owned(), |value| value.to_string())
}

pub fn size(bytes: i64) -> String {
    let mut value = bytes as f64;
    for unit in ["B", "KiB", "MiB", "GiB"] {
        if value < 1024.0 {
            let digits = usize::from(unit != "B");
            return format!("{value:.digits$} {unit}");
        }
        value /= 1024.0;
    }
    format!("{value:.1} TiB")
}

#[cfg(test)]
mod tests {
    use health::{Facts, Quorum};

    use super::*;

    fn view() -> View {
        let node = |address: Option<&str>, leads, in_sync| Node {
            address: address.map(str::to_owned),
            leads,
            replicas: 2,
            in_sync,
            lag: address.map(|_| 0),
            bytes: address.map(|_| 3 << 20),
            answers: address.is_some(),
            ..Node::default()
        };
        View {
            at: 1_795_286_599_399,
            findings: Facts { offline_brokers: vec![2], ..Facts::default() }.findings(),
            cluster_id: "c".to_owned(),
            leader: 1,
            leader_epoch: 4,
            controllers: vec![
                Voter { id: 1, lag: Some(0), ..Voter::default() },
                Voter { id: 2, lag: Some(10), since_fetch_ms: Some(2500), since_caught_up_ms: None },
                Voter { id: 3, ..Voter::default() },
            ],
            nodes: BTreeMap::from([(1, node(Some("h:9092"), 2, 2)), (2, node(None, 0, 1))]),
            partitions: 2,
            unhealthy_partitions: vec![UnhealthyPartition {
                partition: "orders-1".to_owned(),
                leader: Some(1),
                replicas: vec![1, 2],
                in_sync: vec![1],
            }],
            ..View::default()
        }
    }

    #[test]
    fn text_shows_controllers_brokers_and_unhealthy_partitions() {
        let expected = "\
18:43:19  broker 2 is offline

problem: broker 2 is offline [brokers_offline]
  cause     it has stopped or crashed, hangs, or cannot reach the active controller
  evidence  fenced or not registered
  remedy    read its log, and start it. If it runs, its log says why it has not joined. With an empty disk, use `barnabas broker replace`. Only if it is gone for good:
            barnabas broker remove 2

cluster c, metadata epoch 4

CONTROLLER  ROLE      LAG  LAST FETCH
1           leader    0    -
2           follower  10   2500 ms ago
3           follower  ?    never

BROKER  ADDRESS  RACK  LEADS  REPLICAS  IN SYNC  LAG  SIZE
1       h:9092   -     2      2         2        0    3.0 MiB
2       offline  -     0      2         1        ?    ?

PARTITION  LEADER  REPLICAS  IN SYNC
orders-1   1       1,2       1
";
        assert_eq!(view().text(), expected);
    }

    #[test]
    fn first_line_says_what_is_wrong() {
        let mut well = view();
        well.unhealthy_partitions.clear();
        well.findings.clear();
        assert!(well.is_healthy());
        assert_eq!(well.text().lines().next(), Some("18:43:19  healthy: 2 partitions, all replicas in sync"));
        let findings = Facts { quorum: Quorum::NoController, ..Facts::default() }.findings();
        let none = View { leader: -1, findings, ..well };
        assert_eq!(none.complaints(), ["there is no active controller: nothing can be created or changed"]);
        let unreachable = View::unreachable("timeout".to_owned());
        assert_eq!(unreachable.complaints(), ["the cluster does not respond: timeout"]);
        let json = view().json();
        assert_eq!((&json["well"], &json["brokers"][1]["address"]), (&json!(false), &Value::Null));
        assert_eq!([&json["brokers"][1]["lag"], &json["brokers"][1]["bytes"]], [&Value::Null; 2]);
        assert_eq!(json["troubles"][0]["isr"], json!([1]));
        assert_eq!(json["problems"][0], json!({"kind": "brokers_offline", "brokers": [2]}));
    }

    #[test]
    fn text_without_controllers_shows_the_last_known_state() {
        let mut view = View { leader: -1, controllers: Vec::new(), ..view() };
        view.controllers_error = Some("no response within 3000 ms".to_owned());
        view.unhealthy_partitions.clear();
        let dead = Node { address: Some("h:9094".to_owned()), answers: false, ..view.nodes[&2].clone() };
        view.nodes.insert(2, dead);
        view.findings =
            Facts { quorum: Quorum::NoController, unreachable_brokers: vec![2], ..Facts::default() }
                .findings();
        let expected = "\
18:43:19  no majority of the controllers responds to any broker: only partitions that broker 1 leads can be read, and nothing can be \
created or changed. Check that the controllers run, and that the brokers can reach them; broker 2 is not responding
cluster c, last known state
controllers: no response within 3000 ms

BROKER  ADDRESS               RACK  LEADS  REPLICAS  IN SYNC  LAG  SIZE
1       h:9092                -     2      2         2        0    3.0 MiB
2       h:9094 (no response)  -     0      2         1        ?    ?
";
        assert_eq!(view.text().replace(&(findings_text(&view.findings) + "\n"), ""), expected);
        let json = view.json();
        assert_eq!((&json["controllers_answer"], &json["partitions"]), (&json!(false), &json!(2)));
        assert_eq!(
            (&json["brokers"][0]["answers"], &json["brokers"][1]["answers"]),
            (&json!(true), &json!(false))
        );
        assert_eq!(json["leader"], Value::Null);
    }

    #[test]
    fn failed_directories_are_reported() {
        let mut view = view();
        view.unhealthy_partitions.clear();
        view.nodes.remove(&2);
        view.nodes.values_mut().for_each(|node| node.failed_directories = vec!["/disk1".to_owned()]);
        assert_eq!(view.json()["brokers"][0]["failed_directories"], json!(["/disk1"]));
    }

    #[test]
    fn sizes_are_printed_with_units() {
        for (bytes, text) in [(0, "0 B"), (1023, "1023 B"), (1536, "1.5 KiB"), (5 << 40, "5.0 TiB")] {
            assert_eq!(size(bytes), text);
        }
    }
}
