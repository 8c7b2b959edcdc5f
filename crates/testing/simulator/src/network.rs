//! Connections to the nodes, from clients and from other nodes. Messages on one connection are delayed and stay in
//! order. The seed decides when a connection breaks.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use actor::event::ConnectionId;
use protocol::ApiKey;
use protocol::Chunk;

use crate::world::{MachineIndex, WorldEvent};

/// A request that has no answer yet.
#[derive(Clone, Copy, Debug)]
pub struct PendingRequest {
    pub correlation: i32,
    pub api_key: ApiKey,
    pub version: i16,
    pub sent_at: u64,
    /// Produce with acks=0: the node sends no answer.
    pub has_no_response: bool,
}

/// A response that a node has written. Its file slices are read either when it leaves the node or when it arrives at
/// the client.
pub enum Written {
    Frame(bytes::Bytes),
    Slices(Vec<Chunk>),
}

/// What the node knows about the client's end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerState {
    Open,
    /// The client sends nothing more, but may still read answers.
    HalfClosed,
    /// The client neither sends nor reads.
    Closed,
}

/// A firewall or proxy that keeps a controller from reaching the client listener of a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Barrier {
    /// A firewall refuses the connection.
    Refuses,
    /// A firewall drops the packets, so the connection times out.
    Drops,
    /// A proxy accepts the connection, whether the broker runs or not.
    Accepts,
}

/// The actor that opened a connection to another node, and its own id for that connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Dialer {
    pub machine: MachineIndex,
    pub life: u32,
    pub actor: usize,
    pub connection: ConnectionId,
}

/// The side that opened a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner {
    Client(usize),
    Node(Dialer),
}

/// The direction of a message on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// To the node that accepted the connection.
    ToServer,
    /// To the client or node that opened the connection.
    ToClient,
}

/// One connection.
pub struct Link {
    pub owner: Owner,
    pub machine: MachineIndex,
    /// The actor that serves the connection.
    pub actor: usize,
    pub listener: u16,
    pub life: u32,
    /// Requests that the node has not answered, oldest first.
    pub unanswered: VecDeque<PendingRequest>,
    /// Requests whose answers the client waits for, oldest first.
    pub awaited: VecDeque<PendingRequest>,
    /// True while the node's end of the connection is open, so that the node receives requests.
    pub is_open_at_node: bool,
    /// True while the client's end of the connection is open, so that the client receives responses.
    pub is_open_at_client: bool,
    /// The client has not closed its sending side.
    pub is_sending: bool,
    /// A message was lost, so nothing written after it arrives. Both sides learn of the break later.
    pub is_broken: bool,
    pub peer: PeerState,
    /// Number of requests that have arrived and are not answered.
    pub arrived: usize,
    /// If set, the node does not read from this connection until its own clock reaches this time.
    pub muted_until_us: Option<u64>,
    /// Arrival time of the last message to the node.
    last_at_server: u64,
    /// Arrival time of the last message to the client.
    last_at_client: u64,
    /// Messages to the node that are held back while the network is cut.
    held_to_server: Vec<WorldEvent>,
    /// Messages to the client that are held back while the network is cut.
    held_to_client: Vec<WorldEvent>,
}

impl Link {
    /// Whether the node should close the connection now. It does so once the client has closed its sending side and all
    /// complete requests have been answered. If the client no longer reads responses, it is enough that the node has
    /// started all these requests. The node runs requests one at a time, except that a Produce may start while earlier
    /// Produces are unanswered.
    pub fn is_done(&self) -> bool {
        let begun = self.arrived <= 1
            || self.unanswered.iter().take(self.arrived).all(|one| one.api_key == ApiKey::Produce);
        match self.peer {
            PeerState::Open => false,
            PeerState::HalfClosed => self.arrived == 0,
            PeerState::Closed => begun,
        }
    }

    /// The messages in this direction that are held back while the network is cut.
    pub fn held(&self, direction: Direction) -> &[WorldEvent] {
        match direction {
            Direction::ToServer => &self.held_to_server,
            Direction::ToClient => &self.held_to_client,
        }
    }

    pub fn held_mut(&mut self, direction: Direction) -> &mut Vec<WorldEvent> {
        match direction {
            Direction::ToServer => &mut self.held_to_server,
            Direction::ToClient => &mut self.held_to_client,
        }
    }

    /// Returns the arrival time of a message to the node. This is `at`, or later if necessary for the message to arrive
    /// after all earlier ones.
    pub fn arrival_at_server(&mut self, at: u64) -> u64 {
        self.last_at_server = at.max(self.last_at_server + 1);
        self.last_at_server
    }

    /// Returns the arrival time of a message to the client. This is `at`, or later if necessary for the message to
    /// arrive after all earlier ones.
    pub fn arrival_at_client(&mut self, at: u64) -> u64 {
        self.last_at_client = at.max(self.last_at_client + 1);
        self.last_at_client
    }
}

/// All connections that are open at one end or at both.
#[derive(Default)]
pub struct Network {
    pub links: BTreeMap<u64, Link>,
    /// Connection attempts that have not reached their target yet.
    pub dialing: BTreeSet<Dialer>,
    /// The connections between nodes. The key consists of the machine and the actor that opened the connection, and
    /// that actor's own id for it.
    pub dialed: BTreeMap<(MachineIndex, usize, ConnectionId), u64>,
    /// The network cuts. For each pair of sending and receiving machine, the time until which no message gets through.
    pub cuts: BTreeMap<(MachineIndex, MachineIndex), u64>,
    /// For each sending machine and target listener, the time until which the machine's fetches to other nodes are
    /// delayed.
    pub late_fetches: BTreeMap<(MachineIndex, u16), u64>,
    /// The firewalls and proxies between controllers and brokers' client listeners, by (controller's machine, broker's
    /// machine).
    pub barriers: BTreeMap<(MachineIndex, MachineIndex), Barrier>,
    /// Whether all fetches of followers are a little late, during the faults and in a rolling restart.
    pub has_slow_followers: bool,
    last: u64,
}

impl Network {
    pub fn open(
        &mut self,
        owner: Owner,
        (machine, actor): (MachineIndex, usize),
        listener: u16,
        life: u32,
    ) -> u64 {
        self.last += 1;
        let link = Link {
            owner,
            machine,
            actor,
            listener,
            life,
            unanswered: VecDeque::new(),
            awaited: VecDeque::new(),
            is_open_at_node: true,
            is_open_at_client: true,
            is_sending: true,
            is_broken: false,
            peer: PeerState::Open,
            arrived: 0,
            muted_until_us: None,
            last_at_server: 0,
            last_at_client: 0,
            held_to_server: Vec::new(),
            held_to_client: Vec::new(),
        };
        self.links.insert(self.last, link);
        self.last
    }

    pub fn get(&mut self, id: u64) -> Option<&mut Link> {
        self.links.get_mut(&id)
    }

    /// Connections that a machine has accepted.
    pub fn of(&self, machine: MachineIndex) -> Vec<u64> {
        self.links.iter().filter(|(_, link)| link.machine == machine).map(|(id, _)| *id).collect()
    }

    pub fn is_cut(&self, from: MachineIndex, to: MachineIndex) -> bool {
        self.cuts.contains_key(&(from, to))
    }

    /// Blocks all messages from `from` to `to` until the given time. An existing cut that lasts longer is not
    /// shortened.
    pub fn cut_until(&mut self, from: MachineIndex, to: MachineIndex, until: u64) {
        let known = self.cuts.entry((from, to)).or_default();
        *known = until.max(*known);
    }

    /// Connections that a machine's node has opened.
    pub fn dialed_by(&self, machine: MachineIndex) -> Vec<u64> {
        let is_its = |link: &Link| matches!(link.owner, Owner::Node(dialer) if dialer.machine == machine);
        self.links.iter().filter(|(_, link)| is_its(link)).map(|(id, _)| *id).collect()
    }

    /// Connections between two machines, in either direction.
    pub fn between(&self, one: MachineIndex, other: MachineIndex) -> Vec<u64> {
        let joins = |link: &Link| match link.owner {
            Owner::Node(dialer) => {
                [(dialer.machine, link.machine), (link.machine, dialer.machine)].contains(&(one, other))
            }
            Owner::Client(_) => false,
        };
        self.links.iter().filter(|(_, link)| joins(link)).map(|(id, _)| *id).collect()
    }

    /// Removes a connection that is closed at both ends.
    pub fn sweep(&mut self, id: u64) {
        if self.links.get(&id).is_some_and(|link| !link.is_open_at_node && !link.is_open_at_client) {
            self.links.remove(&id);
        }
    }
}
