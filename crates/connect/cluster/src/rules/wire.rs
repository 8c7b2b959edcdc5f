//! The bytes that workers exchange in JoinGroup and SyncGroup, under the protocol type `connect`.

use bytes::{Buf, BufMut};

use super::job::{Job, Jobs, NAME_BYTES_MAX};

/// `connect.protocol`. The number is the version in the messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    /// Every rebalance stops all jobs.
    Eager = 0,
    /// A rebalance stops only the jobs that move (KIP-415).
    Compatible = 1,
    /// The same, and a leader of Apache Kafka checks the signatures of requests between workers (KIP-507).
    Sessioned = 2,
}

impl Protocol {
    /// In the order of preference.
    pub const ALL: [Protocol; 3] = [Protocol::Sessioned, Protocol::Compatible, Protocol::Eager];

    /// The name in JoinGroup.
    pub fn name(self) -> &'static str {
        match self {
            Protocol::Eager => "default",
            Protocol::Compatible => "compatible",
            Protocol::Sessioned => "sessioned",
        }
    }

    pub fn named(name: &str) -> Option<Protocol> {
        Protocol::ALL.into_iter().find(|protocol| protocol.name() == name)
    }
}

/// What a worker says when it joins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    pub url: String,
    pub config_offset: i64,
    /// The last assignment, whose `start` has all jobs of the worker.
    pub held: Option<Assignment>,
}

/// What the leader tells one worker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Assignment {
    /// The leader has not read as much of the config topic as another worker. All must join again.
    pub has_failed: bool,
    /// The member id of the leader.
    pub leader: String,
    pub leader_url: String,
    pub config_offset: i64,
    /// The jobs that the worker adds to its own.
    pub start: Jobs,
    pub stop: Jobs,
    /// The worker joins again after this time, unless it is 0.
    pub delay_ms: u32,
}

/// The most bytes that the jobs of one list may take in memory. A few bytes can name many tasks with a long name.
const JOBS_BYTES_MAX: usize = 64 << 20;

impl Claim {
    pub fn encode(&self, protocol: Protocol) -> Vec<u8> {
        let mut out = Vec::new();
        out.put_i16(protocol as i16);
        put_string(&mut out, &self.url);
        out.put_i64(self.config_offset);
        match &self.held {
            _ if protocol == Protocol::Eager => {}
            None => out.put_i32(-1),
            Some(held) => {
                let bytes = held.encode(protocol);
                out.put_i32(bytes.len() as i32);
                out.extend(bytes);
            }
        }
        out
    }

    pub fn decode(mut bytes: &[u8]) -> Option<Claim> {
        let input = &mut bytes;
        input.try_get_i16().ok().filter(|version| *version >= 0)?;
        let (url, config_offset) = (string(input)?, input.try_get_i64().ok()?);
        let length = if input.is_empty() { -1 } else { input.try_get_i32().ok()? };
        let held = match usize::try_from(length) {
            Ok(length) => Some(Assignment::decode(input.get(..length)?)?),
            Err(_) => None,
        };
        Some(Claim { url, config_offset, held })
    }
}

impl Assignment {
    pub fn encode(&self, protocol: Protocol) -> Vec<u8> {
        let mut out = Vec::new();
        out.put_i16(protocol as i16);
        out.put_i16(self.has_failed.into());
        put_string(&mut out, &self.leader);
        put_string(&mut out, &self.leader_url);
        out.put_i64(self.config_offset);
        put_jobs(&mut out, &self.start);
        if protocol != Protocol::Eager {
            put_jobs(&mut out, &self.stop);
            out.put_u32(self.delay_ms);
        }
        out
    }

    /// Fields that are missing at the end are empty, and fields of later versions are ignored.
    pub fn decode(mut bytes: &[u8]) -> Option<Assignment> {
        let input = &mut bytes;
        input.try_get_i16().ok().filter(|version| *version >= 0)?;
        Some(Assignment {
            has_failed: input.try_get_i16().ok()? != 0,
            leader: string(input)?,
            leader_url: string(input)?,
            config_offset: input.try_get_i64().ok()?,
            start: jobs(input)?,
            stop: jobs(input)?,
            delay_ms: if input.is_empty() { 0 } else { input.try_get_i32().ok()?.max(0) as u32 },
        })
    }
}

fn put_string(out: &mut Vec<u8>, text: &str) {
    let text = &text[..text.floor_char_boundary(NAME_BYTES_MAX)];
    out.put_i16(text.len() as i16);
    out.extend(text.as_bytes());
}

fn string(input: &mut &[u8]) -> Option<String> {
    let length = usize::try_from(input.try_get_i16().ok()?).ok()?;
    String::from_utf8(input.split_off(..length)?.to_vec()).ok()
}

/// Each connector is followed by the numbers of its tasks, where -1 is the connector instance.
fn put_jobs(out: &mut Vec<u8>, jobs: &Jobs) {
    let jobs: Vec<&Job> = jobs.iter().collect();
    let connectors = jobs.chunk_by(|one, other| one.connector == other.connector);
    out.put_i32(connectors.clone().count() as i32);
    for of_one in connectors {
        put_string(out, &of_one[0].connector);
        out.put_i32(of_one.len() as i32);
        of_one.iter().for_each(|job| out.put_i32(job.task.map_or(-1, |task| task as i32)));
    }
}

fn jobs(input: &mut &[u8]) -> Option<Jobs> {
    let mut jobs = Jobs::new();
    let mut free_bytes = JOBS_BYTES_MAX;
    let connectors = if input.is_empty() { 0 } else { input.try_get_i32().ok()? };
    for _ in 0..connectors {
        let connector = string(input)?;
        for _ in 0..input.try_get_i32().ok()? {
            let task = match input.try_get_i32().ok()? {
                -1 => None,
                task => Some(u32::try_from(task).ok()?),
            };
            free_bytes = free_bytes.checked_sub(connector.len() + size_of::<Job>())?;
            jobs.insert(Job { connector: connector.clone(), task });
        }
    }
    Some(jobs)
}
