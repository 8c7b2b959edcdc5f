//! The commands available to a simulated client: connect, send requests, sleep and inject faults. `ClientContext`
//! collects them while the client runs, and `World` executes them afterwards.

use bytes::Bytes;
use platform::Random;
use protocol::{ApiKey, Request, RequestHeader, Response, Str, Writer};
use types::TopicIdPartition;

use crate::coverage::Coverage;
use crate::faults::Fault;
use crate::invariants::compaction;
use crate::model::Model;
use crate::tiered::lineage::Fetched;
use crate::tiered::offsets::Lookup;

pub enum Command {
    /// Connects to the given machine, or to a random one if `None`.
    Connect(Option<usize>),
    Close,
    /// Closes the sending side; the client still reads answers.
    CloseSending,
    Send {
        bytes: Bytes,
        correlation: i32,
        api_key: ApiKey,
        version: i16,
        has_no_response: bool,
    },
    WakeAt(u64),
    /// Injects a fault after the given number of microseconds, on the given machine or on a random one if `None`.
    FaultIn(u64, Fault, Option<usize>),
    /// Lets the marker that was held back for this producer id arrive.
    DeliverLateMarker(i64),
    /// An action on the broker that is added during the run.
    AddedBroker(BrokerAction),
    /// Takes a machine's node down. It stays down while the client repeats the command.
    KeepDown(usize),
    /// Remembers a machine's tiered logs for the next `CheckTieredLookup`.
    BeginTieredLookup(usize),
    CheckTieredLookup(Box<Lookup>),
    CheckFetchedLineage(Box<Fetched>),
}

/// An action that the simulated operator takes on the broker that is added during the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BrokerAction {
    /// Switches the broker on, with an empty disk.
    Start,
    /// Stops moving replicas off the broker.
    CancelDrain,
    /// Restarts the broker with its existing data, because it still has replicas that must be moved away.
    RestartToDrain,
    /// Restarts the broker, because it was unregistered by mistake.
    Reregister,
    /// Stops the broker for good.
    Stop,
}

/// An answer, with the request's correlation id, version and sending time.
pub struct Reply {
    pub correlation: i32,
    pub version: i16,
    pub sent_at: u64,
    pub response: Response,
}

/// The state and commands available to a simulated client during one `Program` callback.
pub struct ClientContext<'a> {
    /// Simulated time, in microseconds.
    pub now: u64,
    /// The client's own clock; the nodes' clocks may differ.
    pub wall_ms: i64,
    pub client: usize,
    /// Whether the connection is open at both ends, so that a request sent now is actually transmitted.
    pub is_connected: bool,
    /// The machine that the client is connected to.
    pub machine: Option<usize>,
    pub random: &'a mut Random,
    pub model: &'a mut Model,
    pub coverage: &'a mut Coverage,
    pub commands: Vec<Command>,
    pub last_correlation: &'a mut i32,
    pub log: Option<&'a mut Vec<String>>,
}

impl ClientContext<'_> {
    /// Adds a line to the simulation's debug log, if logging is enabled for this run.
    pub fn log_line(&mut self, text: impl FnOnce() -> String) {
        let (now, client) = (self.now, self.client);
        if let Some(log) = &mut self.log {
            log.push(format!("{:>12.6} client {client}: {}", now as f64 / 1e6, text()));
        }
    }

    pub fn connect(&mut self) {
        self.commands.push(Command::Connect(None));
    }

    pub fn connect_to(&mut self, machine: Option<usize>) {
        self.commands.push(Command::Connect(machine));
    }

    /// Connects to the leader of one of these partitions, or to a random machine if no leader is known.
    pub fn connect_to_leader(&mut self, of: &[TopicIdPartition]) {
        let some = (!of.is_empty()).then(|| of[self.random.below(of.len() as u64) as usize]);
        let leader =
            some.and_then(|id| self.model.partitions.get(&id)).and_then(|partition| partition.leader);
        self.commands.push(Command::Connect(leader));
    }

    pub fn close(&mut self) {
        self.commands.push(Command::Close);
    }

    pub fn close_sending(&mut self) {
        self.commands.push(Command::CloseSending);
    }

    /// Wakes this client after `us` microseconds, replacing any wake-up requested earlier.
    pub fn wake_in(&mut self, us: u64) {
        self.commands.push(Command::WakeAt(self.now + us.max(1)));
    }

    pub fn fault_in(&mut self, us: u64, fault: Fault) {
        self.commands.push(Command::FaultIn(us, fault, None));
    }

    pub fn fault_of_machine_in(&mut self, us: u64, fault: Fault, machine: usize) {
        self.commands.push(Command::FaultIn(us, fault, Some(machine)));
    }

    /// Crashes a machine within 6 ms, in a way that the run allows. `None` stands for a random machine.
    pub fn crash_soon(&mut self, machine: Option<usize>) {
        let crashes = [Fault::Kill, Fault::KillInCall, Fault::PowerLoss, Fault::PowerLossInCall];
        let kinds = if self.model.is_lossless { 2 } else { 4 };
        let fault = crashes[self.random.below(kinds) as usize];
        self.commands.push(Command::FaultIn(self.random.below(6000), fault, machine));
    }

    pub fn change_added_broker(&mut self, what: BrokerAction) {
        self.commands.push(Command::AddedBroker(what));
    }

    /// Picks a random partition, sometimes from `__consumer_offsets`, and returns it with its topic name. Topics with a
    /// reused name are left out, because a request by name might apply to a different topic.
    pub fn choose_partition(&mut self) -> Option<(Str, TopicIdPartition)> {
        if let Some((topic_id, partitions)) = self.model.offsets_topic.filter(|_| self.random.one_in(5)) {
            let partition = self.random.below(partitions.max(1) as u64) as i32;
            return Some((Str::from_static("__consumer_offsets"), TopicIdPartition { topic_id, partition }));
        }
        if let Some(id) = self.model.compaction.partition.filter(|_| self.random.one_in(6)) {
            return Some((Str::from_static(compaction::TOPIC), id));
        }
        let live = self.model.live_topics().into_iter();
        let live: Vec<usize> = live.filter(|at| !self.model.topics[*at].is_reused).collect();
        let at = *live.get(self.random.below(live.len().max(1) as u64) as usize)?;
        let topic = &self.model.topics[at];
        let partition = self.random.below(topic.partitions.max(1) as u64) as i32;
        Some((topic.name.clone(), TopicIdPartition { topic_id: topic.id, partition }))
    }

    /// Wakes the program after a random time between `least_us` and twice that.
    pub fn wake_in_about(&mut self, least_us: u64) {
        let us = least_us + self.random.below(least_us);
        self.wake_in(us);
    }

    /// Picks a random replication factor from 1 to 3. Always 1 in a single-node run.
    pub fn replication_factor(&mut self) -> i16 {
        match self.model.images.is_single_node {
            true => 1,
            false => 1 + self.random.below(3) as i16,
        }
    }

    /// Picks a random version between `min` and `max` that the nodes support.
    pub fn version(&mut self, api_key: ApiKey, min: i16, max: i16) -> i16 {
        let served = api_key.previous_stable_versions();
        let (min, max) = (served.min.max(min), served.max.min(max));
        min + self.random.below((max - min) as u64 + 1) as i16
    }

    pub fn client_id(&self) -> Str {
        format!("client-{}", self.client).into()
    }

    /// Encodes and sends a request. Returns its correlation id.
    pub fn send(&mut self, version: i16, request: impl Into<Request>) -> i32 {
        self.send_as(self.client_id(), version, request)
    }

    pub fn send_as(&mut self, client_id: Str, version: i16, request: impl Into<Request>) -> i32 {
        let request = request.into();
        let has_no_response = matches!(&request, Request::Produce(produce) if produce.acks == 0);
        let api_key = request.api_key();
        *self.last_correlation += 1;
        let correlation = *self.last_correlation;
        let header = RequestHeader {
            api_key: api_key.code(),
            api_version: version,
            correlation_id: correlation,
            client_id: Some(client_id),
        };
        let mut writer = Writer::new();
        header.encode(&mut writer).expect("a header");
        if let Err(error) = request.encode(version, &mut writer) {
            panic!("{api_key:?} version {version} cannot be encoded: {error}");
        }
        let bytes = writer.into_bytes().expect("no files in a request");
        self.coverage.count_message("request", api_key);
        self.commands.push(Command::Send { bytes, correlation, api_key, version, has_no_response });
        correlation
    }

    /// Records a response's error code in the coverage counters, unless it is 0.
    pub fn count_error(&mut self, api_key: ApiKey, code: i16) {
        if code != 0 {
            self.coverage.count_error(api_key, code);
        }
    }
}
