//! Kills a process that writes stores, again and again. Each store must then be exactly at one of its commits.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use streams_state::{Key, RecordContext, Scan, StoreKind, StoreSpec};

use crate::{open, scan, state};

const DIRECTORY: &str = "KILLED_WRITER_DIRECTORY";

/// Every fourth commit is large enough to become a table file directly. The others go through the journal.
fn value(commit: i64) -> Vec<u8> {
    commit.to_be_bytes().repeat(if commit % 4 == 0 { 8192 } else { 1 })
}

/// Each commit writes forty keys, and deletes one that the commit before it wrote.
fn keys(commit: i64) -> std::ops::Range<i64> {
    commit..commit + 40
}

fn spec() -> StoreSpec {
    StoreSpec::new("s", StoreKind::KeyValue)
}

/// Prints what it has told Kafka to commit, and what it has saved.
fn write_until_killed(directory: &Path) -> ! {
    let store = open(&state(directory), &spec());
    let mut store = store.lock();
    store.set_active(true);
    loop {
        let commit = store.next_offset(0).unwrap_or(0) + 1;
        for key in commit - 1..keys(commit).end {
            let row = keys(commit).contains(&key).then(|| value(commit));
            let row = row.as_deref().map(|value| (value, 0));
            store.put(Key::plain(&key.to_be_bytes()), row, &RecordContext::default(), &mut |_| {}).unwrap();
        }
        println!("\ncommitted {commit}");
        store.advance_offset(0, commit);
        store.save().unwrap();
        println!("saved {commit}");
    }
}

/// Kills the writer when it has printed this many steps. Returns the last commit and the last save.
fn kill_writer(directory: &Path, steps: usize, (mut committed, mut saved): (i64, i64)) -> (i64, i64) {
    let mut writer = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "kill::a_killed_store_is_at_a_commit", "--nocapture"])
        .env(DIRECTORY, directory)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut seen = 0;
    for line in BufReader::new(writer.stdout.take().unwrap()).lines().map(Result::unwrap) {
        match line.split_once(' ') {
            Some(("committed", number)) => committed = number.parse().unwrap(),
            Some(("saved", number)) => saved = number.parse().unwrap(),
            _ => continue,
        }
        seen += 1;
        if seen == steps {
            writer.kill().unwrap();
        }
    }
    assert_eq!(writer.wait().unwrap().code(), None, "the writer ended by itself");
    (committed, saved)
}

#[test]
fn a_killed_store_is_at_a_commit() {
    if let Some(directory) = std::env::var_os(DIRECTORY) {
        write_until_killed(directory.as_ref());
    }
    let directory = tempfile::tempdir().unwrap();
    let mut at = 0;
    // The first kill comes while the database is being created.
    for steps in [1, 7, 2, 5, 9, 3, 8, 11] {
        let (committed, saved) = kill_writer(directory.path(), steps, (at, at));
        let store = open(&state(directory.path()), &spec());
        at = store.lock().next_offset(0).unwrap_or(0);
        assert!(
            (saved..=committed).contains(&at),
            "the store is at {at}; {saved} was saved, {committed} committed"
        );
        let rows = scan(&mut store.lock(), Scan::all());
        let found = rows.iter().map(|row| i64::from_be_bytes(row.key().bytes().try_into().unwrap()));
        assert!(found.eq(keys(at).filter(|_| at > 0)), "the keys are not those of commit {at}");
        for row in rows {
            assert!(store.lock().get(row.key()).unwrap().is_some_and(|row| row.value() == value(at)));
        }
    }
    assert!(at > 10);
}
