//! Compares the output of a program with its input.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use super::feed::line;
use super::reader::{Reader, Records};
use super::run::Flow;
use crate::support::topic::Topic;

/// Checks that the output equals the input in each partition. This is checked twice: with the records of the consumer
/// that ran throughout the test, and with those of a fresh consumer.
pub fn copied(input: &Topic, output: &Topic, flow: &Flow, folder: &Path) -> Result<()> {
    let count = flow.feed.count();
    let original = Reader::read_all(input, count, folder)?;
    each_line_once(&original, count).context("the input")?;
    for (reader, copy) in
        [("running", &flow.output.records), ("new", &Reader::read_all(output, count, folder)?)]
    {
        each_line_once(copy, count).with_context(|| format!("the {reader} consumer of {}", output.name))?;
        ensure!(*copy == original, "the {reader} consumer of {} got other keys or partitions", output.name);
    }
    Ok(())
}

/// Checks that the values are the first `count` lines, each once, and in order within each partition.
pub fn each_line_once(records: &Records, count: usize) -> Result<()> {
    let mut missing: BTreeMap<String, usize> = (0..count).map(|number| (line(number), number)).collect();
    for (partition, records) in records.iter().enumerate() {
        let mut previous = None;
        for (_, value) in records {
            let number = missing.remove(value);
            ensure!(number.is_some(), "`{value}` in partition {partition} is doubled, or was never sent");
            ensure!(number > previous, "`{value}` in partition {partition} comes after a later line");
            previous = number;
        }
    }
    ensure!(
        missing.is_empty(),
        "{} lines are missing, the first is {:?}",
        missing.len(),
        missing.values().min()
    );
    Ok(())
}

/// Checks that the counts emitted for each word are 1, 2, 3 and so on, up to the number of times that the word occurs
/// in the first `count` lines.
pub fn word_counts(records: &Records, count: usize) -> Result<()> {
    let mut counts: BTreeMap<String, i64> = BTreeMap::new();
    for (word, value) in records.iter().flatten() {
        let due = counts.entry(word.clone()).or_default();
        *due += 1;
        ensure!(*value == due.to_string(), "the count of `{word}` is {value} where {due} is due");
    }
    for line in (0..count).map(line) {
        line.split(' ').for_each(|word| *counts.entry(word.to_owned()).or_default() -= 1);
    }
    for (word, surplus) in counts {
        ensure!(surplus == 0, "the last count of `{word}` is off by {surplus}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_doubled_and_reordered_lines_are_found() {
        for (numbers, is_right) in
            [(&[0, 1][..], true), (&[0], false), (&[0, 1, 1], false), (&[1, 0], false), (&[0, 1, 2], false)]
        {
            let records = numbers.iter().map(|number| (String::new(), line(*number))).collect();
            assert_eq!(each_line_once(&vec![records], 2).is_ok(), is_right, "{numbers:?}");
        }
    }

    #[test]
    fn wrong_counts_are_found() {
        for (text, is_right) in [
            ("0=1 w0=1 w0=2", true),
            ("0=1 w0=1", false),
            ("0=1 w0=1 w0=1", false),
            ("0=1 w0=1 w0=2 w0=3", false),
            ("w0=1 w0=2", false),
        ] {
            let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
            let records = pairs.map(|(word, count)| (word.to_owned(), count.to_owned())).collect();
            assert_eq!(word_counts(&vec![records], 1).is_ok(), is_right, "{text}");
        }
    }
}
