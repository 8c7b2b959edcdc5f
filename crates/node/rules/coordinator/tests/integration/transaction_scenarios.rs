//! Runs the scenarios of transactions: requests to one coordinator, with the replies, records and markers that follow.

use coordinator::runtime::WriteRecord;
use coordinator::transaction::MarkerOutcome;
use protocol::records::transaction::{TransactionKey, TransactionLogKey, TransactionValue};
use protocol::{ErrorCode, Str};

use crate::scenario::{self, Words};
use crate::transaction::Driver;
use crate::transaction::text;

fn run_command(driver: &mut Driver, line: &str) -> Vec<String> {
    let mut words = line.split_whitespace();
    let name = words.next().unwrap_or("");
    let words = Words(words.collect());
    match name {
        "config" => configure(&words, driver),
        "producer-ids" => driver.ids.left = words.0[0].parse().expect("a number"),
        "given" => given(&words, driver),
        "hold" => driver.holds_writes = true,
        "release" => {
            driver.holds_writes = false;
            driver.settle();
        }
        "written" => driver.commit(),
        "failed" => driver.fail(words.0.first().map_or(ErrorCode::NotEnoughReplicas, |name| error(name))),
        "hold-markers" => driver.holds_markers = true,
        "release-markers" => {
            driver.holds_markers = false;
            driver.settle();
        }
        "markers" => {
            driver.answer_markers(|topic, partition| {
                words.get(&format!("{topic}/{partition}")).map_or(MarkerOutcome::Undelivered, outcome)
            });
            driver.settle();
        }
        "advance" => driver.advance(words.0[0].parse().expect("milliseconds")),
        "reload" => driver.reload(),
        name => {
            let (version, command) = text::command(name, &words);
            driver.command(version, command);
        }
    }
    driver.take_events().iter().flat_map(text::event).collect()
}

fn error(name: &str) -> ErrorCode {
    *ErrorCode::ALL.iter().find(|error| error.name() == name).expect("an error")
}

fn outcome(text: &str) -> MarkerOutcome {
    match text {
        "deleted" => MarkerOutcome::PartitionDeleted,
        "undelivered" => MarkerOutcome::Undelivered,
        name => MarkerOutcome::Answered(error(name)),
    }
}

/// Appends a record to the log, and loads the log again.
fn given(words: &Words, driver: &mut Driver) {
    let transactional_id = Str::from(words.get("id").unwrap_or("t"));
    let key = TransactionKey::TransactionLog(TransactionLogKey { transactional_id });
    let value = TransactionValue::TransactionLog(text::value(words));
    let record =
        WriteRecord { key: key.encode().expect("a key"), value: Some(value.encode(1).expect("a value")) };
    driver.append(vec![record]);
    driver.reload();
}

fn configure(words: &Words, driver: &mut Driver) {
    let config = &mut driver.config;
    config.transaction_version = words.number("version", config.transaction_version);
    config.max_timeout_ms = words.number("max_timeout", config.max_timeout_ms);
    config.id_expiration_ms = words.number("expiration", config.id_expiration_ms);
    config.allows_two_phase_commit = words.number("2pc", config.allows_two_phase_commit);
    config.write_timeout_ms = words.number("write_timeout", config.write_timeout_ms);
    config.busy_wait_ms = words.number("busy_wait", config.busy_wait_ms);
}

#[test]
fn scenarios_have_the_recorded_results() {
    scenario::check("transaction", Driver::new, run_command);
}

#[test]
fn an_id_that_was_used_under_a_late_clock_outlives_its_correction() {
    const MONTH_MS: i64 = 30 * 24 * 3_600_000;
    let mut driver = Driver::new();
    let true_start_ms = driver.now.wall_ms;
    driver.clock = platform::ClusterClock::Known { median_offset_ms: true_start_ms, has_skew: true };
    driver.now.wall_ms -= MONTH_MS;
    let mut run = |line: &str| run_command(&mut driver, line).concat();
    assert!(run("init id=t").contains("NONE"));
    // The driver's clock is right again when it advances.
    assert!(!run("advance 7200000").contains("tombstone"));
    assert!(run(&format!("advance {MONTH_MS}")).contains("tombstone"));
}
