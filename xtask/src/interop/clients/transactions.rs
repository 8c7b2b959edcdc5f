//! Tests clients with transactions and compacted topics. The client programs only write and read, and this file
//! compares their output with the expected results.

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::checks::{self, Outcome, Row};
use super::programs::{Client, Program, Transactions};
use crate::support::topic::Topic;

const PARTITIONS: usize = 3;
/// The values that each partition must contain after the `transactions` check. This constant lists all values, and the
/// next one lists only the committed values.
const WRITTEN: &str = "t0 t1 t2 fenced end";
const COMMITTED: &str = "t0 t2 end";
/// The record values that each partition of the compacted topics must contain after compaction.
const CLEANED: &str = "b1 b2 b5 b7 b8 c0 c3 c6 c9 null end";
const COMPACTED: [&str; 2] = ["compacted.plain", "compacted.transactional"];
const COMPACTION: &[&str] = &["cleanup.policy=compact", "segment.ms=600000", "min.cleanable.dirty.ratio=0"];

/// Fills the compacted topics that all clients read, and waits until the broker has cleaned them.
pub fn prepare_compacted(java: &Program, bootstrap: &str, folder: &Path) -> Result<()> {
    let topics = COMPACTED.map(|name| Topic::create(bootstrap, name, PARTITIONS, COMPACTION));
    for row in checks::run(java, bootstrap, &COMPACTED.map(|name| format!("overwrite.{name}")), folder)? {
        detail(&row)?;
    }
    let deadline = Instant::now() + Duration::from_secs(60);
    for topic in topics {
        let topic = topic?;
        while let Err(error) = expect_in(&topic, "read_uncommitted", CLEANED) {
            ensure!(Instant::now() < deadline, "{} is not cleaned after a minute: {error:#}", topic.name);
            thread::sleep(Duration::from_millis(200));
        }
    }
    Ok(())
}

/// Runs the checks that the client can do.
pub fn run(client: &Client, program: &Program, bootstrap: &str, folder: &Path) -> Result<Vec<Row>> {
    let topic = Topic::create(bootstrap, &format!("{}.transactions", client.name), PARTITIONS, &[])?;
    let [plain, transactional] = COMPACTED.map(|name| format!("values.{name}"));
    let (write, read) = (format!("transactions.{}", topic.name), format!("values.{}", topic.name));
    let mut names = vec![plain.clone()];
    if client.transactions != Transactions::None {
        names.extend([write.clone(), read.clone(), transactional.clone()]);
    }
    let rows = checks::run(program, bootstrap, &names, folder)?;
    let of = |name: &str| rows.iter().find(|row| row.check == name).map(detail);
    let ends = || {
        expect_in(&topic, "read_uncommitted", WRITTEN)
            .and_then(|()| expect_in(&topic, "read_committed", COMMITTED))
    };
    let verdicts = [
        ("commit-abort", of(&write).map(|written| written.and_then(|_| ends()))),
        ("fencing", of(&write).map(|refusal| expect_fenced(refusal?))),
        (
            "transactional-offsets",
            matches!(client.transactions, Transactions::Complete | Transactions::WithoutIsolation)
                .then(|| expect_offsets(&topic)),
        ),
        (
            "read-committed",
            of(&read)
                .filter(|_| client.transactions != Transactions::WithoutIsolation)
                .map(|words| expect_read(words?, COMMITTED)),
        ),
        (COMPACTED[0], of(&plain).map(|words| expect_read(words?, CLEANED))),
        (COMPACTED[1], of(&transactional).map(|words| expect_read(words?, CLEANED))),
    ];
    let row = |(check, verdict): (&str, Option<Result<()>>)| {
        let (outcome, detail) = match verdict {
            None => (Outcome::NotApplicable, String::new()),
            Some(Ok(())) => (Outcome::Ok, String::new()),
            Some(Err(error)) => (Outcome::Fail, format!("{error:#}")),
        };
        Row { client: client.name.to_owned(), check: check.to_owned(), outcome, detail }
    };
    Ok(verdicts.map(row).into())
}

fn detail(row: &Row) -> Result<&str> {
    ensure!(row.outcome == Outcome::Ok, "{}: {}", row.check, row.detail);
    Ok(&row.detail)
}

/// Checks that the error message reports a fenced producer. Each client words PRODUCER_FENCED and
/// INVALID_PRODUCER_EPOCH differently, and Sarama prints only the error code.
fn expect_fenced(refusal: &str) -> Result<()> {
    let is_fenced = ["fence", "epoch", "code = 90"].iter().any(|word| refusal.to_lowercase().contains(word));
    ensure!(is_fenced, "the old producer failed for another reason: {refusal}");
    Ok(())
}

fn expect_offsets(topic: &Topic) -> Result<()> {
    let offsets = topic.committed(&topic.name)?;
    ensure!(offsets == [Some(1), None, Some(1)], "the committed offsets are {offsets:?}");
    Ok(())
}

/// Compares the records that a client has read, printed as words of the form `PARTITION:VALUE`, with the expected
/// values.
fn expect_read(words: &str, expected: &str) -> Result<()> {
    let mut partitions = vec![Vec::new(); PARTITIONS];
    for word in words.split_whitespace() {
        let (partition, value) = word.split_once(':').with_context(|| format!("read {words}"))?;
        partitions.get_mut(partition.parse::<usize>()?).context("no such partition")?.push(value);
    }
    let is_right = partitions.iter().all(|values| values.join(" ") == expected);
    ensure!(is_right, "expected `{expected}` in each partition, read {partitions:?}");
    Ok(())
}

fn expect_in(topic: &Topic, isolation_level: &str, expected: &str) -> Result<()> {
    for partition in 0..PARTITIONS {
        let values = topic.first_values(partition, isolation_level, expected.split(' ').count())?.join(" ");
        ensure!(
            values == expected,
            "partition {partition} has `{values}` with {isolation_level}, expected `{expected}`"
        );
    }
    Ok(())
}
