//! The object store that all nodes share. A call takes three steps: the node sends it, the bucket executes it, and the
//! node gets the reply. A call that was sent is executed even if its node has crashed or has given up since.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use platform::Random;
use protocol::RecordsPart;
use tiering::layout::{ObjectKind, ParsedKey, parse_key};
use tiering::store::{StoreCall, StoreError, StoreReply, StoreRequest};
use types::Uuid;

use super::setup::KEY_PREFIX;
use crate::run::PRODUCING_TIME;
use crate::world::{MachineIndex, NodeEvent, SECOND, World, WorldEvent};

/// The longest time after which a call ends, or a late write lands.
const DELAY_MAX: u64 = 4 * SECOND;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    Slow,
    /// Half of the calls are refused.
    Throttled,
    Down,
    /// A call has no effect, and ends at its deadline.
    Hangs,
    /// A call takes effect, and then fails.
    ResponseLost,
    /// A call fails, and takes effect later.
    ExecutedLate,
}

const FAULTS: [Fault; 6] =
    [Fault::Slow, Fault::Throttled, Fault::Down, Fault::Hangs, Fault::ResponseLost, Fault::ExecutedLate];

struct Period {
    times: Range<u64>,
    /// `None` if all machines are affected.
    machine: Option<MachineIndex>,
    fault: Fault,
}

pub struct Bucket {
    random: Random,
    periods: Vec<Period>,
    /// Until this time, one in `rare_rate` calls has a random fault.
    faults_end: u64,
    rare_rate: u64,
    pub objects: BTreeMap<String, Bytes>,
    /// The keys that a deletion has named. If such an object exists, its write has landed after the deletion.
    pub deleted: BTreeSet<String>,
    /// The records of each segment that was ever uploaded.
    pub history: BTreeMap<Uuid, Bytes>,
}

/// A call on its way to the bucket.
pub struct Execution {
    operation: Operation,
    /// `None` if the caller gets an error whatever happens.
    caller: Option<Caller>,
}

enum Operation {
    Put(String, Bytes),
    Get(String, Option<Range<u64>>),
    Delete(Vec<String>),
}

struct Caller {
    machine: MachineIndex,
    life: u32,
    actor: usize,
    id: u64,
}

impl Default for Bucket {
    fn default() -> Bucket {
        Bucket {
            random: Random::new(0),
            periods: Vec::new(),
            faults_end: 0,
            rare_rate: 0,
            objects: BTreeMap::new(),
            deleted: BTreeSet::new(),
            history: BTreeMap::new(),
        }
    }
}

impl Bucket {
    pub fn with_faults(mut random: Random, nodes: usize, faults_end: u64) -> Bucket {
        let mut periods = Vec::new();
        for _ in 0..random.below(4) {
            let start = 2 * SECOND + random.below(faults_end - 3 * SECOND);
            periods.push(Period {
                times: start..faults_end.min(start + SECOND / 5 + random.below(3 * SECOND)),
                machine: random.one_in(3).then(|| random.below(nodes as u64) as usize),
                fault: FAULTS[random.below(FAULTS.len() as u64) as usize],
            });
        }
        // Response times are checked only while nodes have no faults. A dead bucket must not change them.
        if random.one_in(4) {
            let fault = if random.one_in(2) { Fault::Down } else { Fault::Hangs };
            periods.push(Period { times: faults_end..faults_end + PRODUCING_TIME, machine: None, fault });
        }
        let rare_rate = [0, 20, 100][random.below(3) as usize];
        Bucket { random, periods, faults_end, rare_rate, ..Bucket::default() }
    }

    /// The time from which no call has a fault or is late.
    pub fn calm_from(&self) -> u64 {
        self.periods.iter().map(|period| period.times.end).fold(self.faults_end, u64::max) + DELAY_MAX
    }

    fn draw_fault(&mut self, machine: MachineIndex, now: u64) -> Option<Fault> {
        let applies =
            |period: &&Period| period.times.contains(&now) && period.machine.is_none_or(|one| one == machine);
        match self.periods.iter().find(applies).map(|period| period.fault) {
            Some(Fault::Throttled) if self.random.one_in(2) => Some(Fault::Slow),
            None if now < self.faults_end && self.random.one_in(self.rare_rate) => {
                Some(FAULTS[self.random.below(FAULTS.len() as u64) as usize])
            }
            fault => fault,
        }
    }

    fn latency(&mut self) -> u64 {
        let most = if self.random.one_in(20) { 40_000 } else { 4000 };
        200 + self.random.below(most)
    }

    fn get(&self, key: &str, range: Option<Range<u64>>) -> Result<Bytes, StoreError> {
        let object = self.objects.get(key).ok_or(StoreError::NotFound)?;
        let Some(range) = range else { return Ok(object.clone()) };
        if range.is_empty() || range.end > object.len() as u64 {
            return Err(StoreError::Failed(format!("{range:?} is not within {} bytes", object.len())));
        }
        Ok(object.slice(range.start as usize..range.end as usize))
    }
}

pub fn parsed(key: &str) -> ParsedKey {
    parse_key(KEY_PREFIX, key).unwrap_or_else(|| panic!("{key} is not the key of a segment's object"))
}

impl World {
    pub fn call_store(&mut self, machine: MachineIndex, actor: usize, call: Box<StoreCall>) {
        self.check_store_call(&call.request);
        // The server reads the files of an upload on another thread, so they may change before that.
        let after = self.bucket.latency();
        self.schedule_in_node(after, machine, actor, NodeEvent::Store(call));
    }

    pub fn send_to_bucket(&mut self, machine: MachineIndex, actor: usize, call: StoreCall) {
        let StoreCall { id, timeout_ms, request } = call;
        let fail = |world: &mut World, after, error| {
            let reply = Box::new(StoreReply { id, result: Err(error) });
            world.schedule_in_node(after, machine, actor, NodeEvent::Stored(reply));
        };
        let operation = match request {
            StoreRequest::Put { key, parts, .. } => match join(parts) {
                Ok(bytes) => Operation::Put(key, bytes),
                Err(error) => {
                    self.coverage.count("bucket", "file of an upload unreadable");
                    return fail(self, 1, StoreError::Failed(error.to_string()));
                }
            },
            StoreRequest::Get { key, range, .. } => Operation::Get(key, range),
            StoreRequest::Delete { keys } => Operation::Delete(keys),
        };
        let mut takes = self.bucket.latency();
        let deadline = timeout_ms as u64 * 1000;
        let mut caller = Some(Caller { machine, life: self.machines[machine].lives, actor, id });
        if let Some(fault) = self.bucket.draw_fault(machine, self.now) {
            self.coverage.count("bucket", format!("{fault:?}"));
            self.log_line(|| format!("call {id} of actor {actor} of node {machine}: {fault:?}"));
            let error = StoreError::Failed(format!("{fault:?}"));
            match fault {
                Fault::Slow => takes += self.bucket.random.below(deadline / 2),
                Fault::Throttled | Fault::Down => return fail(self, takes, error),
                Fault::Hangs => return fail(self, deadline, StoreError::Timeout),
                Fault::ResponseLost => {
                    caller = None;
                    fail(self, 2 * takes, error);
                }
                Fault::ExecutedLate => {
                    caller = None;
                    fail(self, takes, StoreError::Timeout);
                    takes = self.bucket.random.below(DELAY_MAX);
                }
            }
        }
        self.schedule(takes, WorldEvent::Bucket(Box::new(Execution { operation, caller })));
    }

    pub fn execute_in_bucket(&mut self, Execution { operation, caller }: Execution) {
        let mut result = Ok(Bytes::new());
        match operation {
            Operation::Put(key, bytes) => {
                self.log_line(|| format!("the bucket gets {key}, {} bytes", bytes.len()));
                self.trace.add_bytes(&bytes);
                let is_late = self.bucket.deleted.contains(&key);
                self.coverage.count("bucket", if is_late { "Put after its deletion" } else { "Put" });
                let ParsedKey { segment_id, kind, .. } = parsed(&key);
                if kind == ObjectKind::Log {
                    self.bucket.history.insert(segment_id, bytes.clone());
                }
                self.bucket.objects.insert(key, bytes);
            }
            Operation::Get(key, range) => {
                self.log_line(|| format!("the bucket serves {range:?} of {key}"));
                result = self.bucket.get(&key, range);
                self.coverage.count("bucket", if result.is_ok() { "Get" } else { "Get that finds nothing" });
            }
            Operation::Delete(keys) => {
                self.log_line(|| format!("the bucket deletes {keys:?}"));
                self.coverage.count("bucket", "Delete");
                for key in keys {
                    self.bucket.objects.remove(&key);
                    self.bucket.deleted.insert(key);
                }
            }
        }
        if let Some(Caller { machine, life, actor, id }) = caller {
            let what = NodeEvent::Stored(Box::new(StoreReply { id, result: result.map(Into::into) }));
            let after = self.bucket.latency();
            self.schedule(after, WorldEvent::InNode { machine, life, actor, what });
        }
    }
}

fn join(parts: Vec<RecordsPart>) -> std::io::Result<Bytes> {
    let mut object = Vec::new();
    for part in parts {
        match part {
            RecordsPart::Bytes(bytes) => object.extend_from_slice(&bytes),
            RecordsPart::File(slice) => object.extend(slice.read()?),
        }
    }
    Ok(object.into())
}
