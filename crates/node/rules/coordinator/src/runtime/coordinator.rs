//! The `Coordinator` trait and the types of its calls.
//!
//! The driver creates a coordinator when the broker becomes the leader of a partition, and replays the partition's log
//! into it. After `on_loaded`, the driver feeds it commands, timer events and write results. When the broker loses the
//! leadership, the driver calls `abandon`.

use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;

use platform::{ClusterClock, Random, Time};
use protocol::{ErrorCode, Str};
use types::{LeaderEpoch, Offset, ProducerId, Uuid};

use super::events::GroupEvent;
use super::log::{ReplayError, ReplayRecord, Write, WriteId};

/// Identifies the request that a reply belongs to. The driver chooses it; the coordinator only hands it back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Token(pub u64);

/// The client that sent a command, and the version of the request.
#[derive(Clone, Debug)]
pub struct Caller {
    pub token: Token,
    pub version: i16,
    pub client_id: Str,
    /// In Java's format, for example `/127.0.0.1`.
    pub client_host: Str,
    pub principal: Arc<str>,
    pub address: IpAddr,
}

/// The topics that exist now: their names, ids and partitions.
pub trait Topics {
    fn id(&self, name: &str) -> Option<Uuid>;
    fn name(&self, id: Uuid) -> Option<Str>;
    fn partition_count(&self, name: &str) -> Option<i32>;

    /// The racks of the partition's replicas. Brokers without a rack are left out.
    fn racks(&self, name: &str, partition: i32) -> Vec<Str>;

    /// The sorted names of the topics that match and that the caller may describe.
    fn find(&self, caller: &Caller, matches: &dyn Fn(&str) -> bool) -> Vec<Str>;

    /// A number that grows whenever a topic or a rack changes. It is an offset of the metadata log.
    fn version(&self) -> i64;

    /// A value of `version` since which no topic has been created. Defaults to the current version.
    fn last_creation_version(&self) -> i64 {
        self.version()
    }

    /// The first of the topic's partitions that are known to have appeared after this monotonic time.
    fn first_new_partition(&self, _name: &str, _since_us: u64) -> Option<i32> {
        None
    }

    /// Whether a mirror or a restore fills the topic, and brings the offsets of its groups.
    fn is_copy(&self, _name: &str) -> bool {
        false
    }

    fn has_partition(&self, name: &str, partition: i32) -> bool {
        self.partition_count(name).is_some_and(|count| (0..count).contains(&partition))
    }
}

/// A cluster without topics.
pub struct NoTopics;

impl Topics for NoTopics {
    fn id(&self, _name: &str) -> Option<Uuid> {
        None
    }

    fn name(&self, _id: Uuid) -> Option<Str> {
        None
    }

    fn partition_count(&self, _name: &str) -> Option<i32> {
        None
    }

    fn racks(&self, _name: &str, _partition: i32) -> Vec<Str> {
        Vec::new()
    }

    fn find(&self, _caller: &Caller, _matches: &dyn Fn(&str) -> bool) -> Vec<Str> {
        Vec::new()
    }

    fn version(&self) -> i64 {
        0
    }
}

/// New producer ids, which the controller has allocated to this broker.
pub trait ProducerIds {
    /// An id that no producer has had before. `None` if none is left; the driver then asks the controller for more.
    fn take(&mut self) -> Option<ProducerId>;

    /// Whether a new producer must not get this id again, because a mirrored cluster may have used it too.
    fn is_retired(&self, _id: ProducerId) -> bool {
        false
    }
}

/// A `ProducerIds` source that never has an id to give out.
pub struct NoProducerIds;

impl ProducerIds for NoProducerIds {
    fn take(&mut self) -> Option<ProducerId> {
        None
    }
}

/// The time, configuration and services that the driver lends to a coordinator for one call.
pub struct Context<'a, Config> {
    pub now: Time,
    pub clock: ClusterClock,
    pub config: &'a Config,
    pub random: &'a mut Random,
    pub topics: &'a dyn Topics,
    pub producer_ids: &'a mut dyn ProducerIds,
    /// The leader epoch of the coordinator's partition. It stays the same for the lifetime of a coordinator.
    pub leader_epoch: LeaderEpoch,
}

/// What the driver must do after a call: append the writes in order, send the replies, and deliver the messages to
/// other brokers. Each command's token is answered exactly once, by this call or a later one.
#[derive(Debug)]
pub struct Effects<Response, Message = Infallible> {
    pub writes: Vec<Write>,
    pub replies: Vec<(Token, Response)>,
    pub messages: Vec<Message>,
    /// For the operator. Only a group coordinator has any.
    pub events: Vec<GroupEvent>,
}

impl<Response, Message> Default for Effects<Response, Message> {
    fn default() -> Effects<Response, Message> {
        Effects { writes: Vec::new(), replies: Vec::new(), messages: Vec::new(), events: Vec::new() }
    }
}

/// The state machine of one partition of an internal topic. `default` is its state before the first record.
pub trait Coordinator: Default {
    type Config;
    type Command;
    type Response;
    /// A message from the coordinator to other brokers. `Infallible` for a coordinator that sends nothing.
    type Message;

    /// Builds a reply that rejects the whole command with `error`, for example while the log is being loaded.
    fn refuse(command: &Self::Command, version: i16, error: ErrorCode) -> Self::Response;

    /// Replays one record of the log. Records come in log order and before `on_loaded`. A record that cannot be
    /// decoded changes nothing.
    fn replay(&mut self, record: &ReplayRecord) -> Result<(), ReplayError>;

    /// Commits or aborts a transaction that has records in this log. The driver calls this when the transaction's
    /// marker is committed. During loading, it calls this when the replay reaches the marker.
    fn on_marker(&mut self, producer: ProducerId, commit: bool);

    /// Called once the whole log has been replayed, before any commands or timers run.
    fn on_loaded(
        &mut self,
        context: &mut Context<'_, Self::Config>,
        effects: &mut Effects<Self::Response, Self::Message>,
    );

    /// Runs a command. The reply to `caller.token` is in these `effects` or in those of a later call.
    fn command(
        &mut self,
        caller: &Caller,
        command: &Self::Command,
        context: &mut Context<'_, Self::Config>,
        effects: &mut Effects<Self::Response, Self::Message>,
    );

    /// Called when the write is committed. `base_offset` is the offset of its first record. Writes are committed in
    /// order.
    fn on_committed(
        &mut self,
        write: WriteId,
        base_offset: Offset,
        context: &mut Context<'_, Self::Config>,
        effects: &mut Effects<Self::Response, Self::Message>,
    );

    /// Called when the write could not be appended, so its changes are dropped. Writes that were appended before it may
    /// still be committed.
    fn on_failed(
        &mut self,
        write: WriteId,
        error: ErrorCode,
        context: &mut Context<'_, Self::Config>,
        effects: &mut Effects<Self::Response, Self::Message>,
    );

    /// When to call `on_timer`, in monotonic microseconds. A time in the past means at once.
    fn next_deadline(&self) -> Option<u64>;

    /// Runs the timers that are due. One call may not finish all work, so `next_deadline` must be asked again.
    fn on_timer(
        &mut self,
        context: &mut Context<'_, Self::Config>,
        effects: &mut Effects<Self::Response, Self::Message>,
    );

    /// Called when another broker leads the partition. Answers every waiting token with `error` and drops all state.
    /// The driver must not report the outcome of earlier writes any more.
    fn abandon(
        &mut self,
        error: ErrorCode,
        context: &mut Context<'_, Self::Config>,
        effects: &mut Effects<Self::Response, Self::Message>,
    );
}
