//! Reads the output of the client programs: acknowledged records, records that were read, commits.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::Path;

use anyhow::{Context, Result};

/// Identifies a record by its producer's index in this run and its sequence number within that producer.
pub type Name = (u16, u64);

/// Gives each producer's name a small number.
#[derive(Default)]
pub struct Producers(Vec<String>);

impl Producers {
    pub fn number(&mut self, name: &str) -> u16 {
        let at = self.0.iter().position(|known| known == name).unwrap_or_else(|| {
            self.0.push(name.to_owned());
            self.0.len() - 1
        });
        at as u16
    }

    pub fn describe(&self, name: Name) -> String {
        let producer = self.0.get(usize::from(name.0)).map_or("?", String::as_str);
        format!("record {} of {producer}", name.1)
    }
}

/// One line of a client program's output. `compat/README.md` explains the letter that identifies each kind of line.
pub enum Event {
    Acknowledged { ms: i64, name: Name, partition: usize, offset: i64 },
    Failed { why: String },
    Sought { partition: usize, offset: i64 },
    Read { ms: i64, name: Name, partition: usize, offset: i64 },
    End { partition: usize, end: i64, position: i64 },
    Wrong { partition: usize, why: String },
    Begins { asked_ms: i64, member: String, partition: usize, offset: i64 },
    Got { member: String, partition: usize, offset: i64 },
    Committed { asked_ms: i64, partition: usize, offset: i64, ms: i64 },
    Refused,
    Throttled { for_ms: i64 },
}

/// Calls `each` for every line of a file, in order.
pub fn read_events(path: &Path, producers: &mut Producers, mut each: impl FnMut(Event)) -> Result<()> {
    let file = File::open(path).with_context(|| path.display().to_string())?;
    for (at, line) in BufReader::new(file).lines().enumerate() {
        let line = line?;
        let event = event(&line, producers);
        each(event.with_context(|| format!("{}:{}: {line}", path.display(), at + 1))?);
    }
    Ok(())
}

fn event(line: &str, producers: &mut Producers) -> Result<Event> {
    let fields: Vec<&str> = line.split('\t').collect();
    let text = |at: usize| fields.get(at).copied().context("the line has too few fields");
    let number = |at: usize| -> Result<i64> { Ok(text(at)?.parse()?) };
    let partition = |at: usize| -> Result<usize> { Ok(text(at)?.parse()?) };
    let ms = number(1)?;
    Ok(match text(0)? {
        "A" => Event::Acknowledged {
            ms,
            name: (producers.number(text(2)?), text(4)?.parse()?),
            partition: partition(3)?,
            offset: number(5)?,
        },
        "F" => Event::Failed { why: fields.get(2..).unwrap_or_default().join(" ") },
        "S" => Event::Sought { partition: partition(2)?, offset: number(3)? },
        "R" => Event::Read {
            ms,
            partition: partition(2)?,
            offset: number(3)?,
            name: (producers.number(text(4)?), text(5)?.parse()?),
        },
        "H" => Event::End { partition: partition(2)?, end: number(3)?, position: number(4)? },
        "X" => Event::Wrong { partition: partition(2)?, why: text(3)?.to_owned() },
        "P" => Event::Begins {
            asked_ms: ms,
            member: text(2)?.to_owned(),
            partition: partition(3)?,
            offset: number(4)?,
        },
        "G" => Event::Got { member: text(2)?.to_owned(), partition: partition(3)?, offset: number(4)? },
        "C" => {
            Event::Committed { asked_ms: ms, partition: partition(3)?, offset: number(4)?, ms: number(5)? }
        }
        "T" => Event::Throttled { for_ms: number(2)? },
        "M" => Event::Refused,
        other => anyhow::bail!("unknown kind of line: {other}"),
    })
}

/// The final contents of each partition of each topic, from offset 0.
pub type Contents = BTreeMap<String, Vec<Vec<Name>>>;
