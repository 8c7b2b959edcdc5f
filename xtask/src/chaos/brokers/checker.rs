//! Checks the output of the clients. No acknowledged record is lost, duplicated or out of order. A record that was read
//! stays readable and unchanged. Offsets have no gaps. Committed offsets do not go back.

use std::collections::BTreeMap;

use anyhow::Result;

use super::history::{Contents, Event, Name, Producers, read_events};
use super::late_commits::LateCommits;
use super::workload::{Client, MIXED_GROUP};

/// How many violations of one kind are printed in full.
const PRINTED_MAX: usize = 5;

#[derive(Default)]
pub struct Checker {
    producers: Producers,
    contents: Contents,
    violations: Vec<String>,
    kinds: BTreeMap<&'static str, usize>,
    pub acknowledged: u64,
    pub read: u64,
    pub commits: u64,
    pub refused_commits: u64,
    pub longest_throttle_ms: i64,
}

/// The longest time without an acknowledgement for a writer, and when it began.
pub struct Pause {
    pub ms: i64,
    pub from_ms: i64,
}

impl Checker {
    pub fn violations(&self) -> usize {
        self.kinds.values().sum()
    }

    /// Formats a report that gives the number of violations of each kind, followed by the first few violations of each
    /// kind.
    pub fn report(&self) -> String {
        let kinds: Vec<String> = self.kinds.iter().map(|(kind, count)| format!("{count} {kind}")).collect();
        format!("{}\n  {}", kinds.join(", "), self.violations.join("\n  "))
    }

    pub fn violation(&mut self, kind: &'static str, what: String) {
        let count = self.kinds.entry(kind).or_default();
        *count += 1;
        if *count <= PRINTED_MAX {
            self.violations.push(format!("{kind}: {what}"));
        }
    }

    /// Loads the final contents of all partitions from the output of `last_readers`, which have read them from the
    /// beginning at the end of the run.
    pub fn load_final_contents(&mut self, last_readers: &[Client]) -> Result<()> {
        for reader in last_readers {
            let mut partitions: Vec<Vec<Name>> = Vec::new();
            let (mut producers, mut wrong) = (std::mem::take(&mut self.producers), Vec::new());
            read_events(&reader.output, &mut producers, |event| {
                if let Event::Read { partition, offset, name, .. } = event {
                    if partitions.len() <= partition {
                        partitions.resize(partition + 1, Vec::new());
                    }
                    if offset != partitions[partition].len() as i64 {
                        let expected = partitions[partition].len();
                        wrong.push(format!(
                            "{}-{partition}: the reader got offset {offset} instead of {expected}",
                            reader.topic
                        ));
                    }
                    partitions[partition].push(name);
                }
            })?;
            self.producers = producers;
            wrong.into_iter().for_each(|what| self.violation("gap", what));
            self.contents.insert(reader.topic.to_owned(), partitions);
        }
        self.check_order();
        Ok(())
    }

    /// Checks that each producer's records are there once, and in the order in which it sent them.
    fn check_order(&mut self) {
        let mut wrong = Vec::new();
        for (topic, partitions) in &self.contents {
            for (partition, records) in partitions.iter().enumerate() {
                let mut last: BTreeMap<u16, u64> = BTreeMap::new();
                for (offset, name) in records.iter().enumerate() {
                    if let Some(before) = last.insert(name.0, name.1)
                        && before >= name.1
                    {
                        let what = self.producers.describe(*name);
                        wrong.push(format!(
                            "{topic}-{partition}@{offset}: {what} comes after its record {before}"
                        ));
                    }
                }
            }
        }
        wrong.into_iter().for_each(|what| self.violation("duplicated or reordered", what));
    }

    pub fn records(&self) -> usize {
        self.contents.values().flatten().map(Vec::len).sum()
    }

    fn at(&self, topic: &str, partition: usize, offset: i64) -> Option<Name> {
        self.contents.get(topic)?.get(partition)?.get(usize::try_from(offset).ok()?).copied()
    }

    fn events_of(&mut self, client: &Client) -> Result<Vec<Event>> {
        let mut events = Vec::new();
        read_events(&client.output, &mut self.producers, |event| events.push(event))?;
        Ok(events)
    }

    /// Checks that every acknowledged record is at the offset that was acknowledged. Returns the writer's longest
    /// pause.
    pub fn writer(&mut self, writer: &Client) -> Result<Option<Pause>> {
        let mut times = Vec::new();
        for event in self.events_of(writer)? {
            match event {
                Event::Acknowledged { ms, name, partition, offset } => {
                    self.acknowledged += 1;
                    times.push(ms);
                    self.acknowledged_record(writer.topic, partition, offset, name);
                }
                Event::Throttled { for_ms } => {
                    self.longest_throttle_ms = self.longest_throttle_ms.max(for_ms)
                }
                Event::Failed { why } => self.violation("refused record", format!("{}: {why}", writer.name)),
                _ => {}
            }
        }
        times.sort_unstable();
        let gaps = times.windows(2).map(|pair| Pause { ms: pair[1] - pair[0], from_ms: pair[0] });
        Ok(gaps.max_by_key(|pause| pause.ms))
    }

    fn acknowledged_record(&mut self, topic: &str, partition: usize, offset: i64, name: Name) {
        let found = self.at(topic, partition, offset);
        if found == Some(name) {
            return;
        }
        // a client may not learn the offset of a duplicate batch, so without an offset accept the record anywhere in
        // the partition
        let all = self.contents.get(topic).and_then(|partitions| partitions.get(partition));
        let elsewhere = all.and_then(|records| records.iter().position(|one| *one == name));
        if offset < 0 && elsewhere.is_some() {
            return;
        }
        let what = self.producers.describe(name);
        let instead = match (elsewhere, found) {
            (Some(at), _) => format!("it is at offset {at}"),
            (None, Some(other)) => format!("this offset has {}", self.producers.describe(other)),
            (None, None) => "this offset has no record".to_owned(),
        };
        let kind = if elsewhere.is_some() { "moved" } else { "lost" };
        self.violation(kind, format!("{topic}-{partition}@{offset}: {what}: {instead}"));
    }

    /// Checks that every record that a reader got is still there, and that its offsets had no gaps.
    pub fn reader(&mut self, reader: &Client) -> Result<()> {
        let topic = reader.topic;
        let mut due: BTreeMap<usize, i64> = BTreeMap::new();
        for event in self.events_of(reader)? {
            match event {
                Event::Sought { partition, offset } => {
                    due.insert(partition, offset);
                }
                Event::Read { partition, offset, name, ms } => {
                    self.read += 1;
                    self.check_offset(&reader.name, (partition, offset), due.insert(partition, offset + 1));
                    if self.at(topic, partition, offset) != Some(name) {
                        let what = self.producers.describe(name);
                        let place = format!("{topic}-{partition}@{offset}");
                        self.violation("read and lost", format!("{place}: {what}, read at {ms}"));
                    }
                }
                Event::End { partition, end, position } if end < position => {
                    let place = format!("{}: {topic}-{partition}", reader.name);
                    let text = format!("{place}: ends at {end}, but was read up to {position}");
                    self.violation("end went back", text);
                }
                Event::Wrong { partition, why } => {
                    self.violation("refused read", format!("{}: partition {partition}: {why}", reader.name));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Checks that the offset of a record that a reader received directly follows the offset of its previous record.
    fn check_offset(&mut self, client: &str, found: (usize, i64), due: Option<i64>) {
        if due != Some(found.1) {
            let (partition, offset) = found;
            let text = format!("{client}: partition {partition}: got offset {offset}, expected {due:?}");
            self.violation("gap", text);
        }
    }

    /// Checks that a group member never starts reading, or commits, at an offset lower than one that had already been
    /// committed when the member sent its request.
    pub fn group(&mut self, group: &Client, end: &Client, late: &LateCommits) -> Result<()> {
        let mut events = self.events_of(group)?;
        if group.name == MIXED_GROUP {
            self.check_both_protocols(&events);
        }
        events.extend(self.events_of(end)?);
        let mut due: BTreeMap<(String, usize), i64> = BTreeMap::new();
        // For each partition, collect the acknowledged commits as (time of acknowledgement, offset), and the offsets at
        // which members started or committed as (time of request, offset, action).
        let mut committed: BTreeMap<usize, Vec<(i64, i64)>> = BTreeMap::new();
        let mut claims: BTreeMap<usize, Vec<(i64, i64, &str)>> = BTreeMap::new();
        for event in events {
            match event {
                Event::Begins { asked_ms, member, partition, offset } => {
                    claims.entry(partition).or_default().push((asked_ms, offset, "starts"));
                    due.insert((member, partition), offset);
                }
                Event::Got { member, partition, offset } => {
                    let before = due.insert((member, partition), offset + 1);
                    self.check_offset(&group.name, (partition, offset), before);
                }
                Event::Committed { asked_ms, partition, offset, ms } => {
                    self.commits += 1;
                    committed.entry(partition).or_default().push((ms, offset));
                    claims.entry(partition).or_default().push((asked_ms, offset, "commits"));
                }
                Event::Wrong { partition, why } => {
                    self.violation("refused read", format!("{}: partition {partition}: {why}", group.name));
                }
                Event::Refused => self.refused_commits += 1,
                _ => {}
            }
        }
        if committed.is_empty() {
            self.violation("idle group", format!("{} committed no offset", group.name));
        }
        for (partition, mut claims) in claims {
            let mut commits = committed.remove(&partition).unwrap_or_default();
            commits.sort_unstable();
            claims.sort_unstable();
            self.check_commits(&group.name, partition, &commits, &claims, late);
        }
        Ok(())
    }

    /// Checks that both the classic member and the consumer-protocol member of the mixed group received records. Each
    /// member is named after its protocol.
    fn check_both_protocols(&mut self, events: &[Event]) {
        for protocol in ["classic", "consumer"] {
            if !events.iter().any(|event| matches!(event, Event::Got { member, .. } if member == protocol)) {
                self.violation("idle member", format!("{MIXED_GROUP}: the {protocol} member got no record"));
            }
        }
    }

    /// Checks that no member starts or commits at an offset below a commit that was acknowledged earlier.
    fn check_commits(
        &mut self,
        group: &str,
        partition: usize,
        commits: &[(i64, i64)],
        claims: &[(i64, i64, &str)],
        late: &LateCommits,
    ) {
        let (mut commits, mut least) = (commits.iter().peekable(), -1);
        for (asked_ms, offset, what) in claims {
            while let Some((_, before)) = commits.next_if(|(ms, _)| ms < asked_ms) {
                least = least.max(*before);
            }
            // The coordinator has lost nothing if its log shows that this offset was committed again.
            if *what == "starts" && late.contains(group, partition, *offset) {
                least = least.min(*offset);
            }
            if *offset < least {
                let text = format!(
                    "{group}: partition {partition}: a member {what} at {offset}, requested at {asked_ms}, \
                     after {least} was committed"
                );
                self.violation("commit went back", text);
            }
        }
    }
}
