//! Tests Barnabas' own idempotent producer. The producer is started right after each kill, when the metadata may still
//! list the dead node as a leader. At the end, each acknowledged record must be in the topic exactly once, at the
//! offset that was acknowledged.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};

use crate::support::quorum_nodes::tool;

const RECORDS: usize = 600;

/// Partition and offset.
type RecordPosition = (i64, i64);

pub struct OwnProducer {
    topic: String,
    /// A properties file that sets `retries`, because the verifiable producer does not retry by default.
    properties: PathBuf,
    rounds: usize,
    /// The acknowledged partition and offset of each value.
    acknowledged: BTreeMap<String, RecordPosition>,
}

impl OwnProducer {
    pub fn new(topic: String, folder: &Path) -> Result<OwnProducer> {
        let properties = folder.join(format!("{topic}.properties"));
        fs::write(&properties, "retries=2147483647\n")?;
        Ok(OwnProducer { topic, properties, rounds: 0, acknowledged: BTreeMap::new() })
    }

    /// Sends the records of one round. Their values differ from those of all other rounds.
    pub fn send(&mut self, bootstrap: &str) -> Result<()> {
        self.rounds += 1;
        let (round, records) = (self.rounds.to_string(), RECORDS.to_string());
        let to = ["--bootstrap-server", bootstrap, "--topic", &self.topic];
        let what = ["--max-messages", &records, "--repeating-keys", "64", "--value-prefix", &round];
        let file = self.properties.display().to_string();
        let how = ["--command-config", &file];
        let text = tool(&[&["kafka-verifiable-producer"][..], &to, &what, &how].concat())?;
        let acknowledged = acknowledged(&text)?;
        if acknowledged.len() != RECORDS {
            let last = text.lines().last().unwrap_or_default();
            bail!("kafka-verifiable-producer: not all {RECORDS} records were acknowledged: {last}");
        }
        self.acknowledged.extend(acknowledged);
        Ok(())
    }

    /// Reads the topic from the beginning, and checks it.
    pub fn check(&self, bootstrap: &str) -> Result<()> {
        let from = ["--bootstrap-server", bootstrap, "--topic", &self.topic, "--from-beginning"];
        let how = ["--timeout-ms", "10000", "--formatter-property", "print.partition=true"];
        let more = ["--formatter-property", "print.offset=true"];
        let text = tool(&[&["kafka-console-consumer"][..], &from, &how, &more].concat())?;
        let there = there(&text);
        match first_wrong(&self.acknowledged, &there) {
            None => Ok(()),
            Some(wrong) => bail!("topic {} of kafka-verifiable-producer: {wrong}", self.topic),
        }
    }
}

/// Parses the acknowledgements that the verifiable producer printed.
fn acknowledged(text: &str) -> Result<BTreeMap<String, RecordPosition>> {
    let mut found = BTreeMap::new();
    for line in text.lines().filter(|line| line.contains("\"producer_send_success\"")) {
        let event: serde_json::Value = serde_json::from_str(line).with_context(|| line.to_owned())?;
        let number = |name: &str| event[name].as_i64().with_context(|| line.to_owned());
        let value = event["value"].as_str().with_context(|| line.to_owned())?;
        if found.insert(value.to_owned(), (number("partition")?, number("offset")?)).is_some() {
            bail!("kafka-verifiable-producer got two acknowledgements for {value}");
        }
    }
    Ok(found)
}

/// Parses lines like `Partition:0<TAB>Offset:7<TAB>value`. For each value, returns every partition and offset at which
/// it was found.
fn there(text: &str) -> BTreeMap<String, Vec<RecordPosition>> {
    let mut found: BTreeMap<String, Vec<RecordPosition>> = BTreeMap::new();
    for line in text.lines() {
        let mut fields = line.splitn(3, '\t');
        let mut number = |name: &str| {
            let field = fields.next().and_then(|field| field.strip_prefix(name));
            field.and_then(|field| field.parse().ok())
        };
        let (partition, offset) = (number("Partition:"), number("Offset:"));
        if let (Some(partition), Some(offset), Some(value)) = (partition, offset, fields.next()) {
            found.entry(value.to_owned()).or_default().push((partition, offset));
        }
    }
    found
}

fn first_wrong(
    acknowledged: &BTreeMap<String, RecordPosition>,
    there: &BTreeMap<String, Vec<RecordPosition>>,
) -> Option<String> {
    for (value, said) in acknowledged {
        match there.get(value).map(Vec::as_slice) {
            None | Some([]) => return Some(format!("{value}, acknowledged at {said:?}, is missing")),
            // accept any position if the acknowledgement had no offset, which can happen for a duplicate
            Some([place]) if place == said || said.1 < 0 => {}
            Some([place]) => return Some(format!("{value}, acknowledged at {said:?}, is at {place:?}")),
            Some(places) => return Some(format!("{value} is in the log {} times: {places:?}", places.len())),
        }
    }
    let unknown = there.keys().find(|value| !acknowledged.contains_key(*value));
    unknown.map(|value| format!("{value} was never acknowledged"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_acknowledged_record_must_be_there_once() {
        let success = |value: &str, offset: i64| {
            let rest = format!(r#""offset":{offset},"topic":"t","partition":1}}"#);
            format!(r#"{{"timestamp":1,"name":"producer_send_success","key":"0","value":"{value}",{rest}"#)
        };
        let told = [r#"{"timestamp":1,"name":"startup_complete"}"#, &success("1.0", 4), &success("1.1", -1)];
        let told = acknowledged(&told.join("\n")).unwrap();
        for (lines, expected) in [
            (&["Partition:1\tOffset:4\t1.0", "Partition:1\tOffset:5\t1.1"][..], None),
            (&["Partition:1\tOffset:4\t1.0"], Some("1.1, acknowledged at (1, -1), is missing")),
            (
                &["Partition:1\tOffset:3\t1.0", "Partition:1\tOffset:5\t1.1"],
                Some("1.0, acknowledged at (1, 4), is at (1, 3)"),
            ),
            (
                &["Partition:1\tOffset:4\t1.0", "Partition:1\tOffset:5\t1.1", "Partition:1\tOffset:6\t1.1"],
                Some("1.1 is in the log 2 times: [(1, 5), (1, 6)]"),
            ),
            (
                &["Partition:1\tOffset:4\t1.0", "Partition:1\tOffset:5\t1.1", "Partition:1\tOffset:6\tx"],
                Some("x was never acknowledged"),
            ),
        ] {
            let found = first_wrong(&told, &there(&lines.join("\n")));
            assert_eq!(found.as_deref(), expected);
        }
        assert!(acknowledged(&[success("1.0", 4), success("1.0", 5)].join("\n")).is_err());
    }
}
