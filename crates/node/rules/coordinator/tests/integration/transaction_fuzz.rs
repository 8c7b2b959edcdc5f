//! Fuzz test that loads corrupted `__transaction_state` records. Records that cannot be decoded must be reported as
//! errors. After loading the rest, the coordinator must still answer requests, run its timers, and write records that
//! it can load again.

use bytes::Bytes;
use coordinator::runtime::*;
use platform::Random;
use testkit::fuzzing::{each_seed, mutate, peak_of, pick};

use crate::scenario::Words;
use crate::transaction::Driver;
use crate::transaction::text;

const COMMANDS: &[&str] = &[
    "init timeout=20000",
    "init producer=1:0",
    "init producer=1:1",
    "add producer=1:0 at=foo/0",
    "add producer=1:1 at=foo/0,bar/3 version=3",
    "verify producer=1:0 at=foo/0",
    "offsets producer=1:0 partition=3",
    "commit producer=1:0",
    "abort producer=1:1",
    "commit producer=1:0 version=4",
    "abort producer=1:0 version=4",
    "describe",
    "list duration=5",
    "list states=Ongoing,x producers=1",
];

fn run(driver: &mut Driver, line: &str) {
    let words: Vec<&str> = line.split_whitespace().collect();
    let (version, command) = text::command(words[0], &Words(words[1..].to_vec()));
    let token = driver.command(version, command);
    assert_eq!(driver.answered[&token.0], 1, "{line}");
}

/// Builds a log that contains every transaction state.
fn log() -> Vec<ReplayRecord> {
    let mut driver = Driver::new();
    for line in [
        "init",
        "add producer=1:0 at=foo/0,bar/1",
        "commit producer=1:0",
        "abort producer=1:1",
        "add producer=1:2 at=foo/0",
        "init id=other",
        "init id=other",
    ] {
        run(&mut driver, line);
    }
    driver.log
}

fn damaged(record: &ReplayRecord, random: &mut Random) -> ReplayRecord {
    let mut record = record.clone();
    match (&record.value, random.below(8)) {
        (_, 0) => record.key = Bytes::from(mutate(&record.key, random)),
        (_, 1) => record.value = None,
        (Some(value), _) => record.value = Some(Bytes::from(mutate(value, random))),
        _ => {}
    }
    record
}

#[test]
fn a_damaged_log_gives_a_coordinator_that_works() {
    let log = log();
    each_seed(3_000, |random| {
        let mut driver = Driver::new();
        let ((), peak) = peak_of(|| {
            for _ in 0..random.below(8) {
                let record = damaged(pick(&log, random), random);
                if driver.coordinator.replay(&record).is_ok() {
                    driver.log.push(record);
                }
            }
            driver.reload();
            for _ in 0..10 {
                let line: &&str = pick(COMMANDS, random);
                run(&mut driver, line);
                driver.advance(random.below(40_000));
            }
            driver.reload();
            driver.advance(8 * 24 * 60 * 60 * 1000);
        });
        assert!(peak < 1 << 20, "{peak} bytes");
    });
}
