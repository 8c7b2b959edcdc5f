//! Global transaction ids. They name a position that holds on every server of a replicated group.

use std::collections::BTreeMap;
use std::fmt;

use bytes::BufMut;
use connect_api::{Error, Result};

/// The id of one transaction.
#[derive(Clone, Debug, PartialEq)]
pub enum Gtid {
    /// `source` is the server's UUID, and after a colon the tag if there is one.
    MySql {
        source: String,
        number: u64,
    },
    MariaDb {
        domain: u32,
        server: u32,
        number: u64,
    },
}

impl Gtid {
    /// What `gtid.source.includes` is matched with.
    pub fn source(&self) -> String {
        match self {
            Gtid::MySql { source, .. } => uuid_of(source).to_owned(),
            Gtid::MariaDb { domain, server, .. } => format!("{domain}-{server}"),
        }
    }
}

impl fmt::Display for Gtid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Gtid::MySql { source, number } => write!(f, "{source}:{number}"),
            Gtid::MariaDb { domain, server, number } => write!(f, "{domain}-{server}-{number}"),
        }
    }
}

/// The transactions before a position. One of the two maps is empty.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Gtids {
    /// MySQL: the first and last numbers of each run, in order. Runs do not touch.
    runs: BTreeMap<String, Vec<(u64, u64)>>,
    /// MariaDB: the server and the number of each domain's last transaction.
    domains: BTreeMap<u32, (u32, u64)>,
}

impl Gtids {
    /// Reads `uuid:1-5:7:tag:1,...` or `0-1-5,...`.
    pub fn parse(text: &str) -> Result<Gtids> {
        let mut set = Gtids::default();
        for item in text.split(',').map(str::trim).filter(|item| !item.is_empty()) {
            let read = if item.contains(':') { set.read_runs(item) } else { set.read_domain(item) };
            read.ok_or_else(|| Error::config(format!("'{item}' is not a set of GTIDs")))?;
        }
        Ok(set)
    }

    fn read_runs(&mut self, item: &str) -> Option<()> {
        let item = item.to_ascii_lowercase();
        let (uuid, parts) = item.split_once(':')?;
        if uuid.len() != 36 || !uuid.chars().all(|c| c.is_ascii_hexdigit() || c == '-') {
            return None;
        }
        let mut source = uuid.to_owned();
        for part in parts.split(':') {
            if part.starts_with(|c: char| c.is_ascii_digit()) {
                let (first, last) = part.split_once('-').unwrap_or((part, part));
                let (first, last) = (first.parse().ok()?, last.parse().ok()?);
                (0 < first && first <= last && last < 1 << 63).then(|| self.add_run(&source, first, last))?;
            } else {
                let is_tag = !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
                source = is_tag.then(|| format!("{uuid}:{part}"))?;
            }
        }
        Some(())
    }

    fn read_domain(&mut self, item: &str) -> Option<()> {
        let (domain, rest) = item.split_once('-')?;
        let (server, number) = rest.split_once('-')?;
        let new = (server.parse().ok()?, number.parse().ok()?);
        let last = self.domains.entry(domain.parse().ok()?).or_insert(new);
        if new.1 > last.1 {
            *last = new;
        }
        Some(())
    }

    pub fn add(&mut self, gtid: &Gtid) {
        match gtid {
            Gtid::MySql { source, number } => self.add_run(source, *number, *number),
            Gtid::MariaDb { domain, server, number } => {
                self.domains.insert(*domain, (*server, *number));
            }
        }
    }

    /// Adds the transactions of those MySQL servers in `other` whose UUID `is_wanted`.
    pub fn add_sources(&mut self, other: &Gtids, is_wanted: impl Fn(&str) -> bool) {
        for (source, runs) in other.runs.iter().filter(|(source, _)| is_wanted(uuid_of(source))) {
            runs.iter().for_each(|&(first, last)| self.add_run(source, first, last));
        }
    }

    fn add_run(&mut self, source: &str, first: u64, last: u64) {
        let runs = self.runs.entry(source.to_owned()).or_default();
        let start = runs.partition_point(|&(_, to)| to.saturating_add(1) < first);
        let end = runs.partition_point(|&(from, _)| from <= last.saturating_add(1));
        let touched = runs[start..end].iter();
        let merged =
            touched.fold((first, last), |(first, last), &(from, to)| (first.min(from), last.max(to)));
        runs.splice(start..end, [merged]);
    }

    /// The binary form in which a replica tells MySQL what it has.
    pub fn encode(&self) -> Result<Vec<u8>> {
        let invalid = || Error::config(format!("'{self}' is not a GTID set of MySQL"));
        if !self.domains.is_empty() {
            return Err(invalid());
        }
        // Only MySQL 8.3 and later know the format with tags. Its number stands on both sides of the count.
        let has_tags = self.runs.keys().any(|source| source.contains(':'));
        let count = self.runs.len() as u64;
        let mut set = Vec::new();
        set.put_u64_le(if has_tags { 1 << 56 | count << 8 | 1 } else { count });
        for (source, runs) in &self.runs {
            let (uuid, tag) = source.split_once(':').unwrap_or((source, ""));
            set.put_u128(u128::from_str_radix(&uuid.replace('-', ""), 16).map_err(|_| invalid())?);
            if has_tags {
                set.put_u8(u8::try_from(tag.len() << 1).map_err(|_| invalid())?);
                set.put_slice(tag.as_bytes());
            }
            set.put_u64_le(runs.len() as u64);
            for (first, last) in runs {
                set.put_u64_le(*first);
                set.put_u64_le(last.saturating_add(1));
            }
        }
        Ok(set)
    }

    /// Whether this set lacks the last transaction of a MariaDB domain in `other` that the server `origin` has written.
    pub fn lacks_last_of(&self, origin: u32, other: &Gtids) -> bool {
        other.domains.iter().any(|(domain, &(server, number))| {
            server == origin && self.domains.get(domain).is_none_or(|own| own.1 < number)
        })
    }

    pub fn contains(&self, other: &Gtids) -> bool {
        let has_run = |source: &String, &(first, last): &(u64, u64)| {
            let own = self.runs.get(source).map_or(&[][..], Vec::as_slice);
            own.get(own.partition_point(|&(_, to)| to < last)).is_some_and(|&(from, _)| from <= first)
        };
        other.runs.iter().all(|(source, runs)| runs.iter().all(|run| has_run(source, run)))
            && other
                .domains
                .iter()
                .all(|(domain, last)| self.domains.get(domain).is_some_and(|own| own.1 >= last.1))
    }
}

impl fmt::Display for Gtids {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        for (source, runs) in &self.runs {
            write!(f, "{}{source}", std::mem::replace(&mut separator, ","))?;
            runs.iter().try_for_each(|(first, last)| write!(f, ":{first}-{last}"))?;
        }
        for (domain, (server, number)) in &self.domains {
            write!(f, "{}{domain}-{server}-{number}", std::mem::replace(&mut separator, ","))?;
        }
        Ok(())
    }
}

fn uuid_of(source: &str) -> &str {
    source.split(':').next().unwrap_or(source)
}
