//! Checks a topic with transactions, whose offsets have gaps for a `read_committed` reader. Every committed record is
//! there once and in order, no aborted record is ever read, and no reader skips a committed one.

use std::collections::BTreeMap;

use anyhow::Result;

use super::checker::Checker;
use super::history::{Event, Name, Producers, read_events};
use super::workload::Client;

/// The producer's name in the records of transactions that the writers abort.
const ABORTED: &str = "aborted";

/// The committed records by partition and offset, and what is wrong with them.
#[derive(Default)]
struct Committed {
    records: BTreeMap<(usize, i64), Name>,
    violations: Vec<(&'static str, String)>,
}

/// `last_reader` has read the topic from its start after the writers had ended.
pub fn check(checker: &mut Checker, clients: &[Client], last_reader: &Client) -> Result<()> {
    let mut producers = Producers::default();
    let aborted = producers.number(ABORTED);
    let mut events_of = |client: &Client| -> Result<Vec<Event>> {
        let mut events = Vec::new();
        read_events(&client.output, &mut producers, |event| events.push(event))?;
        Ok(events)
    };
    let mut committed = Committed::load(&events_of(last_reader)?, aborted);
    for client in clients {
        committed.compare(&client.name, &events_of(client)?);
    }
    println!("transactions: {} committed records", committed.records.len());
    for (kind, text) in committed.violations {
        checker.violation(kind, format!("{}: {text}", last_reader.topic));
    }
    Ok(())
}

impl Committed {
    fn load(events: &[Event], aborted: u16) -> Committed {
        let mut committed = Committed::default();
        let mut last: BTreeMap<(usize, u16), u64> = BTreeMap::new();
        for event in events {
            let &Event::Read { partition, offset, name, .. } = event else { continue };
            let place = || format!("partition {partition}, offset {offset}");
            if name.0 == aborted {
                committed.violations.push(("aborted record", place()));
            } else if last.insert((partition, name.0), name.1).is_some_and(|before| before >= name.1) {
                committed.violations.push(("duplicated or reordered", place()));
            }
            committed.records.insert((partition, offset), name);
        }
        committed
    }

    /// Compares what a writer or a reader saw with the final contents.
    fn compare(&mut self, client: &str, events: &[Event]) {
        let mut positions: BTreeMap<usize, i64> = BTreeMap::new();
        let mut is_idle = true;
        for event in events {
            match *event {
                Event::Sought { partition, offset } => drop(positions.insert(partition, offset)),
                Event::Acknowledged { partition, offset, name, .. } => {
                    is_idle = false;
                    if self.records.get(&(partition, offset)) != Some(&name) {
                        let text = format!("{client}: partition {partition}, offset {offset}");
                        self.violations.push(("lost", text));
                    }
                }
                Event::Read { partition, offset, name, ms } => {
                    is_idle = false;
                    let position = positions.insert(partition, offset + 1).unwrap_or_default();
                    let next = self.records.range((partition, position)..).next();
                    if next != Some((&(partition, offset), &name)) {
                        let text = format!(
                            "{client}: partition {partition} from offset {position}: got {offset} at {ms}, \
                             expected {next:?}"
                        );
                        self.violations.push(("not the next committed record", text));
                    }
                }
                Event::Wrong { partition, ref why } => {
                    self.violations.push(("refused read", format!("{client}: partition {partition}: {why}")));
                }
                _ => {}
            }
        }
        if is_idle {
            self.violations.push(("idle client", client.to_owned()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ABORTED: u16 = 0;

    fn read(offset: i64, name: Name) -> Event {
        Event::Read { ms: 0, name, partition: 0, offset }
    }

    fn check(last: &[Event], client: &[Event], expected: &[&str]) {
        let mut committed = Committed::load(last, ABORTED);
        committed.compare("client", client);
        let found: Vec<&str> = committed.violations.iter().map(|(kind, _)| *kind).collect();
        assert_eq!(found, expected);
    }

    #[test]
    fn each_kind_of_violation_is_found() {
        let good = [read(0, (1, 0)), read(4, (1, 3))];
        let acknowledged = Event::Acknowledged { ms: 0, name: (1, 1), partition: 0, offset: 1 };
        check(&good, &good, &[]);
        check(&good, &[Event::Sought { partition: 0, offset: 2 }, read(4, (1, 3))], &[]);
        check(&good, &[read(4, (1, 3))], &["not the next committed record"]);
        check(&good, &[read(0, (1, 0)), read(2, (ABORTED, 1))], &["not the next committed record"]);
        check(&good, &[acknowledged], &["lost"]);
        check(&good, &[], &["idle client"]);
        check(&[read(0, (1, 0)), read(2, (ABORTED, 1))], &good[..1], &["aborted record"]);
        check(&[read(0, (1, 0)), read(2, (1, 0))], &good[..1], &["duplicated or reordered"]);
    }
}
