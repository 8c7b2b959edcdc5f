//! A shard: one thread's part of a broker. It routes each event to the handlers or a subsystem. `step` handles one event.
//! `end_of_turn` runs after the last event of a turn and completes requests that waited for a change.

mod image;
pub mod inspection;
mod messages;
mod metrics;
mod remote;
mod shutdown;
mod timers;
mod turn_end;
mod usage;

use std::sync::Arc;

use actor::config::NodeConfig;
use actor::event::{Effect, Event, ShardId};
use platform::{Random, Time};

use self::image::ImageState;
use self::messages::on_message;
use self::metrics::on_read_metrics;
use self::remote::run_remote;
use self::shutdown::on_shutdown;
use self::turn_end::{
    advance_fetchers, complete_waiting_requests, on_tick, run_background_work, schedule_wake_up,
    update_fetchers,
};
use self::usage::{ReportedUsage, report_usage};
use crate::handlers::Broker;
use crate::runtime::TurnState;
use crate::subsystems::cleaner::Cleaner;
use crate::subsystems::logs::ShardLogs;

/// The arguments of `Shard::new`.
pub struct ShardOptions {
    pub id: ShardId,
    pub node: Arc<NodeConfig>,
    /// This shard's own random number generator.
    pub random: Random,
    pub logs: ShardLogs,
}

/// One thread's part of a broker.
pub struct Shard {
    broker: Broker,
    cleaner: Cleaner,
    images: ImageState,
    turn_state: TurnState,
    reported_usage: ReportedUsage,
    /// The earliest time for which this shard has requested an `Event::Tick`, in monotonic microseconds.
    wake_at: u64,
}

impl Shard {
    pub fn new(options: ShardOptions) -> Shard {
        let ShardOptions { id, node, random, logs } = options;
        Shard {
            broker: Broker::new(id, node, &random, logs),
            cleaner: Cleaner::default(),
            images: ImageState::default(),
            turn_state: TurnState::new(random),
            reported_usage: ReportedUsage::default(),
            wake_at: u64::MAX,
        }
    }

    pub fn step(&mut self, now: Time, event: Event, effects: &mut Vec<Effect>) {
        let Shard { broker, cleaner, images, turn_state, wake_at, .. } = self;
        let turn = &mut turn_state.begin(now, effects);
        let Some(event) = broker.replication.on_peer_event(turn, &broker.cluster, event) else { return };
        let Some(event) = broker.transactions.on_event(turn, event) else { return };
        let Some(event) = broker.shares.on_event(turn, event) else { return };
        let Some(event) = broker.remote.on_event(turn, event) else { return };
        let Some(event) = broker.repairs.on_event(turn, event) else { return };
        match event {
            Event::ConnectionOpened { connection, listener, peer, .. } => {
                broker.on_connection_opened(turn, connection, listener, peer);
            }
            Event::ClientCertificate { connection, principal } => {
                if let Some(connection) = broker.requests.connections.get_mut(&connection) {
                    connection.principal = principal;
                }
            }
            Event::ConnectionClosed { connection } => broker.on_connection_closed(turn, connection),
            Event::ConnectionRejected { peer, why } => {
                let (client, activity) = why.row(peer.ip());
                broker.requests.clients.add(client, &activity);
            }
            Event::Scraped(text) => broker.on_scraped(turn, text.as_deref()),
            Event::Frame { connection, bytes } => broker.on_frame(turn, connection, bytes),
            Event::Dialed { .. }
            | Event::DialFailed { .. }
            | Event::Retransmissions { .. }
            | Event::Stored(_) => {}
            Event::Message { from, message } => on_message(broker, turn, cleaner, images, from, message),
            Event::DiskDone { token, result } => broker.log_directories().on_disk_done(turn, token, result),
            Event::Cleaned(cleaning) => cleaner.on_step_done(cleaning),
            Event::IntegrityDone(job) => {
                let logs = &mut broker.logs.open_logs(&broker.cluster, &mut broker.partitions);
                broker.repairs.on_job_done(turn, logs, job);
            }
            Event::SchemaChecked(checked) => {
                if broker.validation.on_schema_answer(&checked.0, &checked.1) {
                    broker.advance_validation(turn);
                }
            }
            Event::ServiceFailures(failures) => broker.service_failures = failures,
            Event::Findings(findings) => broker.findings = findings,
            Event::ServiceAddresses(addresses) => broker.service_addresses = addresses,
            Event::OpenSockets(count) => broker.logs.set_node_sockets(count, broker.cluster.node.shards),
            Event::BackupReport(report) => broker.backup_report = Some(report),
            Event::MirrorReport(report) => broker.on_mirror_report(turn, report),
            Event::Tick => {
                on_tick(broker, turn, cleaner, images);
                *wake_at = u64::MAX;
            }
            Event::ListenerOpened { id, listener } => {
                drop(broker.requests.later_listeners.insert(id, listener))
            }
            Event::Sasl(update) => broker.requests.authenticator.update(update),
            Event::ReadMetrics => on_read_metrics(broker, turn, cleaner),
            // These events are for the quorum only.
            Event::Leave | Event::ShardDelay { .. } | Event::Planned(_) => {}
            Event::Shutdown => on_shutdown(broker, turn, cleaner),
        }
        broker.pump(turn);
        update_fetchers(broker, turn);
    }

    pub fn end_of_turn(&mut self, now: Time, effects: &mut Vec<Effect>) {
        let Shard { broker, cleaner, turn_state, reported_usage, wake_at, .. } = self;
        let turn = &mut turn_state.begin(now, effects);
        advance_fetchers(broker, turn);
        complete_waiting_requests(broker, turn);
        broker.pump(turn);
        // Completing a request can start the next queued request on its connection, and that request may change
        // partitions again. Check the waiting requests once more.
        complete_waiting_requests(broker, turn);
        broker.pump(turn);
        if broker.remote.is_used() && run_remote(broker, turn) {
            complete_waiting_requests(broker, turn);
            broker.pump(turn);
        }
        while broker.run_transactions(turn) | broker.run_shares(turn) {
            complete_waiting_requests(broker, turn);
            broker.pump(turn);
        }
        broker.remote.start_downloads(turn, &broker.cluster);
        broker.producer_ids.request_block_if_needed(turn);
        advance_fetchers(broker, turn);
        run_background_work(broker, turn, cleaner);
        update_fetchers(broker, turn);
        broker.cluster.refusals.report(broker.cluster.node.settings.is_audited, turn.effects);
        report_usage(broker, turn, reported_usage);
        schedule_wake_up(broker, turn, cleaner, wake_at);
    }
}
