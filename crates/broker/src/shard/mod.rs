//! A shard: one thread's part of a broker. It owns connections, partitions, and the coordinators of its
//! partitions of internal topics. `step` handles one event. `end_of_turn` runs after the last event of a turn
//! and completes requests that waited for a change.

mod cleaner;
mod client_telemetry;
mod hanging_transactions;
mod housekeeping;
mod image;
pub mod inspection;
mod logs;
mod messages;
mod metrics;
mod quotas;
mod replication;
mod requests;
mod shutdown;
mod timers;
mod turn_end;

use std::sync::Arc;

use actor::authorizer::Refusals;
use actor::call::Call;
use actor::config::{Listener, NodeConfig};
use actor::event::{Effect, Event, ListenerId, ShardId};
use actor::loggers::Loggers;
use actor::message::{RequestContext, WorkId};
use actor::metrics::Metrics;
use platform::{Random, Time};

use crate::cluster::Cluster;
use crate::directories::ShardLogs;
use crate::partitions::Partitions;

pub(crate) use actor::turn::Turn;
pub(crate) use logs::moving::FutureLog;
pub(crate) use replication::throttles::is_listed;
pub(crate) use requests::answer::Answer;
pub(crate) use requests::controller::ControllerWait;
pub(crate) use requests::gather::Scattered;

/// Identifies the `Gather` that receives this shard's results for a request. A `Gather` merges the results of all
/// shards into one response.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Origin {
    /// The `Gather` is on this shard.
    Gather(WorkId),
    /// The `Gather` is on another shard.
    There(ShardId, WorkId),
}

/// The arguments of `Shard::new`.
pub struct ShardOptions {
    pub id: ShardId,
    pub node: Arc<NodeConfig>,
    /// This shard's own random number generator.
    pub random: Random,
    pub logs: ShardLogs,
}

/// One thread's part of a broker. Its fields are grouped by area of responsibility, with one module for each area.
pub struct Shard {
    pub(crate) id: ShardId,
    pub(crate) node: Arc<NodeConfig>,
    pub(crate) random: Random,
    pub(crate) cluster: Cluster,
    pub(crate) partitions: Partitions,
    pub(crate) requests: requests::Requests,
    pub(crate) replication: replication::Replication,
    pub(crate) logs: logs::Logs,
    pub(crate) coordinators: crate::coordinators::Coordinators,
    pub(crate) producer_ids: crate::handlers::init_producer_id::ProducerIds,
    pub(crate) transactions: crate::transactions::Transactions,
    pub(crate) shares: crate::shares::Shares,
    pub(crate) validation: crate::validation::Validation,
    pub(crate) remote: crate::remote::Remote,
    cleaner: cleaner::Cleaner,
    quotas: quotas::Quotas,
    /// Receives and stores client telemetry. `None` on every shard except shard 0.
    telemetry: Option<telemetry::Receiver>,
    image: image::ImageState,
    hanging_transactions: hanging_transactions::HangingTransactions,
    timers: timers::Timers,
    /// The earliest time for which this shard has requested an `Event::Tick`, in monotonic microseconds.
    wake_at: u64,
    pub(crate) metrics: Metrics,
    pub(crate) loggers: Loggers,
    /// The services of this node that have failed recently, with the reasons.
    pub(crate) service_failures: Arc<[(&'static str, String)]>,
    /// The last report of the mirror service, and the monotonic time in microseconds until which it counts.
    pub(crate) mirror_report: Option<(u64, Arc<str>)>,
    /// What the authorizer has refused in this turn.
    pub(crate) refusals: Refusals,
    pub(crate) stopping: bool,
    stopped: bool,
}

impl Shard {
    pub fn new(options: ShardOptions) -> Shard {
        let ShardOptions { id, node, random, logs } = options;
        Shard {
            id,
            cluster: Cluster::new(node.clone()),
            partitions: Partitions::new(),
            requests: requests::Requests::new(&node),
            // The clone of `random` yields the same sequence as the original. This is harmless, because the two
            // generators are used for unrelated purposes.
            replication: replication::Replication::new(id, &node, random.clone()),
            logs: logs::Logs::new(&node, logs),
            coordinators: crate::coordinators::Coordinators::new(&node),
            producer_ids: Default::default(),
            transactions: crate::transactions::Transactions::new(&node, &random),
            shares: Default::default(),
            validation: Default::default(),
            remote: Default::default(),
            cleaner: Default::default(),
            quotas: quotas::Quotas::new(id, &node),
            telemetry: client_telemetry::receiver(id, &node),
            image: Default::default(),
            hanging_transactions: Default::default(),
            timers: Default::default(),
            wake_at: u64::MAX,
            metrics: Metrics::default(),
            service_failures: Arc::default(),
            mirror_report: None,
            loggers: Loggers::new(node.settings.log_levels.clone()),
            refusals: Refusals::default(),
            node,
            random,
            stopping: false,
            stopped: false,
        }
    }

    pub fn step(&mut self, now: Time, event: Event, effects: &mut Vec<Effect>) {
        let mut turn = Turn { now, effects };
        let Some(event) = self.on_peer_event(&mut turn, event) else { return };
        let Some(event) = self.transactions.on_event(&mut turn, event) else { return };
        let Some(event) = self.shares.on_event(&mut turn, event) else { return };
        let Some(event) = self.remote.on_event(&mut turn, event) else { return };
        match event {
            Event::ConnectionOpened { connection, listener, peer, .. } => {
                self.on_connection_opened(&mut turn, connection, listener, peer);
            }
            Event::ClientCertificate { connection, principal } => {
                if let Some(connection) = self.requests.connections.get_mut(&connection) {
                    connection.principal = principal;
                }
            }
            Event::ConnectionClosed { connection } => self.on_connection_closed(&mut turn, connection),
            Event::Frame { connection, bytes } => self.on_frame(&mut turn, connection, bytes),
            Event::Dialed { .. } | Event::DialFailed { .. } | Event::Stored(_) => {}
            Event::Message { from, message } => self.on_message(&mut turn, from, message),
            Event::DiskDone { token, result } => self.on_disk_done(&mut turn, token, result),
            Event::Cleaned(cleaning) => self.cleaner.on_step_done(cleaning),
            Event::SchemaChecked(checked) => self.on_schema_answer(&mut turn, &checked.0, &checked.1),
            Event::ServiceFailures(failures) => self.service_failures = failures,
            Event::MirrorReport(report) => self.on_mirror_report(&turn, report),
            Event::Tick => self.on_tick(&mut turn),
            Event::ListenerOpened { id, listener } => {
                drop(self.requests.later_listeners.insert(id, listener))
            }
            Event::Sasl(update) => self.requests.authenticator.update(update),
            Event::ReadMetrics => self.on_read_metrics(&mut turn),
            // These events are for the quorum only.
            Event::Leave | Event::ShardDelay { .. } | Event::Planned(_) => {}
            Event::Shutdown => self.on_shutdown(&mut turn),
        }
        self.pump(&mut turn);
    }

    pub fn end_of_turn(&mut self, now: Time, effects: &mut Vec<Effect>) {
        let mut turn = Turn { now, effects };
        self.run_fetchers(&mut turn);
        self.complete_waiting_requests(&mut turn);
        self.pump(&mut turn);
        // Completing a request can start the next queued request on its connection, and that request may change
        // partitions again. Check the waiting requests once more.
        self.complete_waiting_requests(&mut turn);
        self.pump(&mut turn);
        if self.run_remote(&mut turn) {
            self.complete_waiting_requests(&mut turn);
            self.pump(&mut turn);
        }
        while self.run_transactions(&mut turn) | self.run_shares(&mut turn) {
            self.complete_waiting_requests(&mut turn);
            self.pump(&mut turn);
        }
        self.start_downloads(&mut turn);
        self.producer_ids.request_block_if_needed(&mut turn);
        self.run_fetchers(&mut turn);
        self.run_moves(&mut turn);
        self.run_cleaner(&mut turn);
        self.send_alterations(&mut turn);
        self.send_directory_assignments(&mut turn);
        self.limit_open_files(&mut turn);
        self.start_flushes(&mut turn);
        self.refusals.report(self.node.settings.is_audited, turn.effects);
        self.schedule_wake_up(&mut turn);
    }

    pub(crate) fn new_work(&mut self) -> WorkId {
        self.requests.last_work += 1;
        WorkId(self.requests.last_work)
    }

    pub(crate) fn context(&self, call: &Call) -> Option<RequestContext> {
        let connection = self.requests.connections.get(&call.connection)?;
        Some(RequestContext {
            connection: call.connection,
            listener: connection.listener,
            peer: connection.peer,
            client_id: connection.client_id.clone(),
            principal: connection.principal.clone(),
            api_version: call.api_version,
            acts_as_node: false,
            is_token_authenticated: connection.is_token_authenticated,
        })
    }

    pub(crate) fn client_id(&self, call: &Call) -> Option<&Arc<str>> {
        self.requests.connections.get(&call.connection)?.client_id.as_ref()
    }

    /// The name of the client's listener. Responses contain the brokers' addresses for the same listener.
    pub(crate) fn listener_name(&self, call: &Call) -> &str {
        let Some(id) = self.requests.connections.get(&call.connection).map(|connection| connection.listener)
        else {
            return "";
        };
        self.listener(id).map_or("", |listener| &listener.name)
    }

    /// A listener that was closed and opened again keeps its id, and may have another security protocol now.
    pub(crate) fn listener(&self, id: ListenerId) -> Option<&Listener> {
        self.requests.later_listeners.get(&id).map(Arc::as_ref).or_else(|| self.node.listener(id))
    }
}
