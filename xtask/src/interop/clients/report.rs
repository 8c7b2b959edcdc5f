//! Renders the compatibility results: a table of clients and checks, and a list of failures.

use std::collections::BTreeMap;
use std::fmt::Write;

use super::checks::{CODECS, Outcome, Row};
use super::programs::Client;

/// The columns of the table: a heading, and the checks that it summarises.
const COLUMNS: &[(&str, &str)] = &[
    ("create", "create"),
    ("produce", "produce."),
    ("read back", "read."),
    ("from offset", "offset"),
    ("from time", "time"),
    ("Java reads its records", "by-java."),
    ("reads Java's records", "of-java."),
    ("group", "classic-group"),
    ("KIP-848 group", "consumer-group"),
    ("failover", "failover"),
    ("commit, abort", "commit-abort"),
    ("fencing", "fencing"),
    ("offsets in transactions", "transactional-offsets"),
    ("read committed", "read-committed"),
    ("compacted", "compacted."),
    ("unknown topic", "error.unknown-topic"),
    ("too large", "error.too-large"),
    ("out of range", "error.out-of-range"),
    ("invalid name", "error.invalid-topic"),
    ("stale commit", "error.stale-generation"),
];

const SECURE_COLUMNS: &[(&str, &str)] = &[
    ("PLAIN", "PLAIN"),
    ("SCRAM-SHA-256", "SCRAM-SHA-256"),
    ("SCRAM-SHA-512", "SCRAM-SHA-512"),
    ("OAUTHBEARER", "OAUTHBEARER"),
    ("client certificate", "SSL"),
    ("wrong password or token", "wrong."),
    ("no ACL for the topic", "no-topic-acl"),
    ("no ACL for the group", "no-group-acl"),
];

/// The results of one cluster.
pub struct Run {
    pub nodes: usize,
    pub shards: usize,
    pub is_secure: bool,
    pub rows: Vec<Row>,
}

const ONE: &str = "## One node";
const THREE: &str = "## Three nodes";
const SECURED: &str = "## Secured";

/// Returns the document, updated with the results of these runs. A table that has no new results is copied unchanged
/// from `before`.
pub fn document(subject: &str, clients: &[&Client], runs: &[Run], before: &str) -> String {
    let mut text = format!(
        "# Tested clients\n\n\
         Barnabas accepts the request versions of Kafka 3.9 and 4.3. [Older clients](../../compat/old-clients/README.md#clients) have their own tests. Java's Kafka Streams runs unchanged.\n\n\
         `cargo xtask interop clients` runs these clients against {subject}. ✓ passes in all runs, and – is beyond the client.\n\
         Each produces and reads back 10,000 records with each codec; a cell names the codecs if a client lacks some.\n\
         In `group`, two to eight members join, leave and are killed; `KIP-848 group` adds `group.protocol=consumer`.\n\
         `compacted` reads a `plain` and a transactional topic. `compat/README.md` describes all checks.\n"
    );
    for (heading, nodes) in [(ONE, 1), (THREE, 3)] {
        let mine: Vec<&Run> = runs.iter().filter(|run| run.nodes == nodes && !run.is_secure).collect();
        if mine.is_empty() {
            text.push_str(&section(before, heading));
        } else {
            let _ = write!(text, "\n{heading}\n\n{}", table(clients, &mine));
        }
    }
    match runs.iter().any(|run| run.is_secure) {
        true => text + &format!("\n{SECURED}\n\n{}", secure_table(clients, runs)),
        false => text + &section(before, SECURED),
    }
}

fn secure_table(clients: &[&Client], runs: &[Run]) -> String {
    let nodes: Vec<String> = runs.iter().map(|run| count(run.nodes, "node")).collect();
    let mut text = format!(
        "Run with `--secure`: {}. Every listener has TLS and ACLs. With each mechanism, the client produces and consumes in a group.\n\
         In the last three columns it must be refused.\n\
         kcat and kafka-go cannot be given a token.\n\n",
        nodes.join("; ")
    );
    let headings: Vec<&str> = SECURE_COLUMNS.iter().map(|(heading, _)| *heading).collect();
    let _ = writeln!(text, "| client | {} |\n|--|{}", headings.join(" | "), "--|".repeat(headings.len()));
    for client in clients {
        let mine = runs.iter().flat_map(|run| &run.rows).filter(|row| row.client == client.name);
        let rows: Vec<&Row> = mine.filter(|row| row.outcome != Outcome::NotApplicable).collect();
        let cells: Vec<String> = SECURE_COLUMNS.iter().map(|(_, prefix)| cell(&rows, prefix)).collect();
        let _ = writeln!(text, "| {} | {} |", client.title, cells.join(" | "));
    }
    text
}

/// Extracts a section from a Markdown page, including its heading and the empty line before the heading.
fn section(page: &str, heading: &str) -> String {
    let Some(start) = page.find(&format!("\n{heading}\n")) else { return String::new() };
    let own = page.get(start..).unwrap_or_default();
    let end = own.get(1..).and_then(|rest| rest.find("\n## ")).map_or(own.len(), |end| end + 1);
    own.get(..end).unwrap_or_default().to_owned()
}

fn table(clients: &[&Client], runs: &[&Run]) -> String {
    let mut text = String::new();
    let columns: Vec<&(&str, &str)> = COLUMNS
        .iter()
        .filter(|(_, prefix)| runs.iter().flat_map(|run| &run.rows).any(|row| matches(&row.check, prefix)))
        .collect();
    let shards: Vec<String> = runs.iter().map(|run| count(run.shards, "shard")).collect();
    let several = runs.iter().any(|run| run.nodes > 1);
    let each = if several {
        " each, three replicas and `min.insync.replicas=2`.\n\
         In `failover`, each node is killed in turn under a producer and four consumers, and a fourth broker joins and leaves.\n\
         No record is lost, redelivered after its commit, or duplicated, except by kafka-go's producer, which is not idempotent"
    } else {
        ""
    };
    let _ = writeln!(text, "Run with: {}{each}.\n", shards.join("; "));
    let headings: Vec<&str> = columns.iter().map(|(heading, _)| *heading).collect();
    let _ = writeln!(text, "| client | version | {} |", headings.join(" | "));
    let _ = writeln!(text, "|--|--|{}", "--|".repeat(columns.len()));
    for client in clients {
        let rows: Vec<&Row> =
            runs.iter().flat_map(|run| &run.rows).filter(|row| row.client == client.name).collect();
        let version = rows.iter().find(|row| row.check == "version").map_or("", |row| row.detail.as_str());
        let cells: Vec<String> = columns.iter().map(|(_, prefix)| cell(&rows, prefix)).collect();
        let _ = writeln!(text, "| {} | {version} | {} |", client.title, cells.join(" | "));
    }
    text
}

fn count(number: usize, thing: &str) -> String {
    format!("{number} {thing}{}", if number == 1 { "" } else { "s" })
}

fn cell(rows: &[&Row], prefix: &str) -> String {
    let mut outcomes: BTreeMap<&str, Outcome> = BTreeMap::new();
    for row in rows.iter().filter(|row| matches(&row.check, prefix)) {
        let outcome = outcomes.entry(row.check.as_str()).or_insert(row.outcome);
        if row.outcome == Outcome::Fail {
            *outcome = Outcome::Fail;
        }
    }
    let with = |wanted: Outcome| -> Vec<&str> {
        let named = outcomes.iter().filter(|(_, outcome)| **outcome == wanted);
        let mut found: Vec<&str> =
            named.map(|(check, _)| check.strip_prefix(prefix).unwrap_or(check)).collect();
        found.sort_by_key(|codec| CODECS.iter().position(|known| known == codec));
        found
    };
    let (good, failed, cannot) = (with(Outcome::Ok), with(Outcome::Fail), with(Outcome::NotApplicable));
    match (good.len(), failed.len(), cannot.len()) {
        (_, 1.., _) if prefix.ends_with('.') => format!("✗ {}", failed.join(", ")),
        (_, 1.., _) => "✗".to_owned(),
        (1.., 0, 0) => "✓".to_owned(),
        (1.., 0, _) => good.join(", "),
        (0, 0, _) => "–".to_owned(),
    }
}

/// Whether a check matches `prefix`. A prefix that ends with a period matches every check that starts with it. Any
/// other prefix must equal the check's name.
fn matches(check: &str, prefix: &str) -> bool {
    if prefix.ends_with('.') { check.starts_with(prefix) } else { check == prefix }
}

/// One line for each check that failed.
pub fn failures(runs: &[Run]) -> Vec<String> {
    let failed = runs.iter().flat_map(|run| {
        let what = format!("{}, {}", count(run.nodes, "node"), count(run.shards, "shard"));
        let failed = run.rows.iter().filter(|row| row.outcome == Outcome::Fail);
        failed.map(move |row| format!("{what}: {}: {}: {}", row.client, row.check, row.detail))
    });
    failed.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(check: &str, outcome: Outcome) -> Row {
        Row { client: "c".to_owned(), check: check.to_owned(), outcome, detail: String::new() }
    }

    #[test]
    fn a_cell_shows_the_worst_outcome() {
        use Outcome::{Fail, NotApplicable, Ok};
        let table: &[(&[Row], &str, &str)] = &[
            (&[row("time", Ok), row("time", Ok)], "time", "✓"),
            (&[row("time", Ok), row("time", Fail)], "time", "✗"),
            (&[row("time", NotApplicable)], "time", "–"),
            (&[], "time", "–"),
            (
                &[row("read.none", Ok), row("read.zstd", Fail), row("read.gzip", Fail)],
                "read.",
                "✗ gzip, zstd",
            ),
            (&[row("read.none", Ok), row("read.zstd", NotApplicable)], "read.", "none"),
            (&[row("timeless", Fail), row("time", Ok)], "time", "✓"),
        ];
        for (rows, prefix, expected) in table {
            let rows: Vec<&Row> = rows.iter().collect();
            assert_eq!(cell(&rows, prefix), *expected, "{rows:?}");
        }
    }

    #[test]
    fn a_section_ends_before_the_next() {
        let page = "# Clients\n\ntext\n\n## One node\n\na\n\n## Three nodes\n\nb\n";
        assert_eq!(section(page, ONE), "\n## One node\n\na\n");
        assert_eq!(section(page, THREE), "\n## Three nodes\n\nb\n");
        assert_eq!(section("# Clients\n", ONE), "");
    }
}
