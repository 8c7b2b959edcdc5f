//! Messages from the other actors of the node.

use actor::event::{ActorId, ShardId};
use actor::message::{Message, PermitKind};

use super::image::{ImageState, on_image};
use super::usage::throttle;
use crate::handlers::{self, Broker};
use crate::partitions::{SessionKey, Watcher};
use crate::runtime::{Origin, Turn};
use crate::subsystems::cleaner::Cleaner;
use crate::subsystems::fetch::on_session_served;

pub(super) fn on_message(
    broker: &mut Broker,
    turn: &mut Turn,
    cleaner: &mut Cleaner,
    images: &mut ImageState,
    from: ActorId,
    message: Message,
) {
    match from {
        ActorId::Quorum => on_quorum_message(broker, turn, cleaner, images, message),
        ActorId::Shard(shard) => receive_from_shard(broker, turn, cleaner, images, shard, message),
    }
}

/// Handles a message from another shard. If the sender has a newer metadata image, its request is held until this
/// shard has that image too, because it may refer to a topic that this shard does not know yet. Later messages from
/// the same sender are queued behind it.
fn receive_from_shard(
    broker: &mut Broker,
    turn: &mut Turn,
    cleaner: &mut Cleaner,
    images: &mut ImageState,
    from: ShardId,
    message: Message,
) {
    let is_ahead = matches!(&message, Message::Part { image, .. } if *image > broker.cluster.offset());
    if is_ahead || images.from_newer_images.iter().any(|(other, _)| *other == from) {
        images.from_newer_images.push((from, message));
    } else {
        on_shard_message(broker, turn, cleaner, from, message);
    }
}

fn on_shard_message(
    broker: &mut Broker,
    turn: &mut Turn,
    cleaner: &mut Cleaner,
    shard: ShardId,
    message: Message,
) {
    match message {
        Message::Part { id, part, payer: None, .. } => broker.on_part(turn, Origin::There(shard, id), part),
        Message::Part { id, part, payer: Some(payer), .. } => {
            broker.run_and_charge_time(turn, payer, 0, |own, turn| {
                own.on_part(turn, Origin::There(shard, id), part)
            });
        }
        Message::QuotaUsage(amounts) => broker.quotas.on_report(turn, &amounts),
        Message::TelemetryRequest { call, client, request } => {
            if let Some(response) = broker.receive_telemetry(turn, &client, &request) {
                turn.send(shard, Message::TelemetryReply { call, response: Box::new(response) });
            }
        }
        Message::TelemetryReply { call, response } => broker.answer(turn, call, (*response).into()),
        Message::PartReply { id, reply } => broker.on_part_reply(turn, id, reply),
        Message::FetchWake { id } => broker.fetches.on_wake_elsewhere(turn, &broker.cluster, shard, id),
        Message::SessionEnded { session } => {
            broker.fetches.end_replica_session(&mut broker.partitions, SessionKey { shard, session })
        }
        Message::ShareSessionEnded(session) => broker.shares.release_session(turn, shard, &session),
        Message::Usage(resource, amount) => broker.cluster.other_shards.on_report(shard, resource, amount),
        Message::Transferred(transfer, bytes) => {
            if let Some(throttle) = throttle(broker, transfer) {
                throttle.on_report(turn.now.monotonic_us, bytes);
            }
        }
        Message::LogLevels(levels) => {
            actor::requests::broker_loggers::on_levels(&mut broker.loggers, &levels, turn.effects)
        }
        Message::CancelFetchWatch { id, served } => {
            broker.fetches.on_fetch_ended(&mut broker.partitions, Watcher { shard, id }, &served);
        }
        Message::SessionChanged { session, changes } => {
            let (fetches, mut reader) = broker.fetch_reader();
            let completed = fetches.on_changes(turn, &mut reader, shard, session, changes);
            broker.deliver_fetch(turn, completed);
        }
        Message::SessionServed { session, served } => {
            on_session_served(&mut broker.partitions, SessionKey { shard, session }, &served);
        }
        Message::CancelSessionWatch { session } => {
            broker.fetches.unwatch_session(&mut broker.partitions, SessionKey { shard, session })
        }
        Message::DirectoryFailed { directory } => {
            broker.logs.take_directory_offline(&broker.cluster, &mut broker.partitions, directory);
        }
        Message::RecoveryPointsWritten { directory, sequence } => {
            broker.log_directories().on_recovery_points_written(directory, sequence);
        }
        Message::RequestRefused(refused) => broker.checks.refused.add(turn.now.monotonic_us, *refused),
        Message::Links(links) => broker.replication.on_links(links),
        Message::IsolatedPartitions(ids) => broker.replication.on_isolated_partitions(shard, ids),
        Message::ClientSentAway(client) => broker.requests.sending_away.refuse(turn, client),
        Message::Permit(PermitKind::Cleaning, message) => {
            let logs = &mut broker.logs.open_logs(&broker.cluster, &mut broker.partitions);
            cleaner.on_permit_message(turn, logs, &broker.remote, shard, message)
        }
        Message::Permit(kind, message) => {
            broker.remote.on_permit_message(turn, &broker.cluster, shard, kind, message)
        }
        Message::Checkpoint(part) => broker.log_directories().on_checkpoint_part(turn, shard, part),
        _ => debug_assert!(false, "the remaining messages go to the quorum actor"),
    }
}

fn on_quorum_message(
    broker: &mut Broker,
    turn: &mut Turn,
    cleaner: &mut Cleaner,
    images: &mut ImageState,
    message: Message,
) {
    match message {
        Message::Image { image, changes, offset, kraft_version } => {
            broker.cluster.kraft_version = kraft_version;
            on_image(broker, turn, cleaner, images, image, changes, offset);
            // Batches that wait in a partition with a new leader are answered now.
            broker.advance_validation(turn);
            for (from, message) in std::mem::take(&mut images.from_newer_images) {
                receive_from_shard(broker, turn, cleaner, images, from, message);
            }
        }
        Message::ControllerReply { id, response } => {
            if let Some(wait) = broker.controller.take(id) {
                handlers::controller::on_reply(broker, turn, wait, *response);
            }
        }
        Message::ControllerFindings(findings) => broker.controller_findings = findings,
        Message::LogLevels(levels) => {
            actor::requests::broker_loggers::on_levels(&mut broker.loggers, &levels, turn.effects)
        }
        Message::ClusterClock(clock) => broker.cluster.clock = clock,
        Message::ControllerSilence(silence) => {
            broker.replication.on_controller_silence(turn, &broker.cluster, &mut broker.partitions, silence)
        }
        Message::PrepareShutdown => broker.replication.prepare_shutdown(turn, &mut broker.partitions),
        Message::ProducerIds { block } => handlers::init_producer_id::on_block(broker, turn, block),
        _ => debug_assert!(false, "the quorum actor sends a shard no other message"),
    }
}
