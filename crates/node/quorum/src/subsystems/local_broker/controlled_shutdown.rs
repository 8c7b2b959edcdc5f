//! Controlled shutdown: before this broker stops, it asks the controller to move its partition leaderships to other
//! brokers. The broker stops once the controller approves, or when the wait for approval times out.
//!
//! The states are NotStarted -> Preparing -> Requested -> Done. On the active controller, Granted precedes Done.

use actor::event::{Effect, Level, ShardId};
use actor::message::Message;
use actor::turn::Turn;
use balancer::state::Handover;
use protocol::messages::BrokerHeartbeatResponse;

use super::LocalBroker;
use super::lifecycle::State;
use crate::subsystems::images::Images;

/// How long a shard may take beyond its own timeout.
const SHARD_GRACE_MS: i64 = 1000;
/// How often the broker asks the controller for permission to shut down.
const REQUEST_INTERVAL_US: u64 = 50_000;
/// If the controller does not respond for this long, the broker shuts down without its permission.
const ANSWER_TIMEOUT_US: u64 = 5_000_000;
/// If the controller answers but has not permitted the shutdown after this time, the broker stops without permission.
const PERMISSION_TIMEOUT_US: u64 = 60_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ControlledShutdown {
    NotStarted,
    /// This many shards wait for their followers to fetch the last acknowledged records.
    Preparing {
        shards: usize,
        give_up_us: u64,
    },
    Requested {
        next_request_us: u64,
        /// If the controller has not responded by this time, the broker shuts down without its permission.
        answer_deadline_us: u64,
        give_up_us: u64,
    },
    /// The controller on this node has approved the shutdown. The records that move leadership away are at or below
    /// `offset`. They might never be committed, because other voters may be shutting down as well.
    Granted {
        offset: i64,
        give_up_us: u64,
    },
    Done,
}

impl LocalBroker {
    pub fn begin_controlled_shutdown(&mut self, images: &Images, turn: &mut Turn<'_>) {
        if self.controlled_shutdown != ControlledShutdown::NotStarted {
            return;
        }
        let is_running = matches!(self.state, State::Running { .. });
        let shards = images.shards();
        if !is_running
            || shards == 0
            || images.head().cluster.brokers.len() < 2
            || !self.config.bool("controlled.shutdown.enable")
        {
            return self.request_controlled_shutdown(images, turn);
        }
        for shard in (0..).take(shards).map(ShardId) {
            turn.send(shard, Message::PrepareShutdown);
        }
        let give_up_us = turn.after_ms(Handover::TIMEOUT_MS + SHARD_GRACE_MS);
        self.controlled_shutdown = ControlledShutdown::Preparing { shards, give_up_us };
    }

    pub fn on_shutdown_prepared(&mut self) {
        if let ControlledShutdown::Preparing { shards, .. } = &mut self.controlled_shutdown {
            *shards = shards.saturating_sub(1);
        }
    }

    fn request_controlled_shutdown(&mut self, images: &Images, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic_us;
        let own = self.node.node_id.0;
        let is_running = matches!(self.state, State::Running { .. });
        let brokers = &images.head().cluster.brokers;
        let is_alone = !brokers.values().any(|broker| broker.id != own && !broker.fenced);
        if !is_running || is_alone || !self.config.bool("controlled.shutdown.enable") {
            return self.end_controlled_shutdown(turn);
        }
        self.controlled_shutdown = ControlledShutdown::Requested {
            next_request_us: now,
            answer_deadline_us: now.saturating_add(ANSWER_TIMEOUT_US),
            give_up_us: now.saturating_add(PERMISSION_TIMEOUT_US),
        };
        self.send_soon();
    }

    fn end_controlled_shutdown(&mut self, turn: &mut Turn<'_>) {
        self.controlled_shutdown = ControlledShutdown::Done;
        turn.effects.push(Effect::Left);
    }

    /// Returns the broker epoch if the active controller, which runs on this node, is to be asked for permission now.
    pub fn poll_controlled_shutdown(
        &mut self,
        images: &Images,
        is_active: bool,
        turn: &mut Turn<'_>,
    ) -> Option<i64> {
        let now = turn.now.monotonic_us;
        match self.controlled_shutdown {
            ControlledShutdown::Preparing { shards: 0, .. } => self.request_controlled_shutdown(images, turn),
            ControlledShutdown::Preparing { give_up_us, .. } if give_up_us <= now => {
                let text =
                    "a shard does not respond; its latest records with acks=1 may be lost in this shutdown";
                turn.log(Level::Warning, text.to_owned());
                self.request_controlled_shutdown(images, turn);
            }
            ControlledShutdown::Granted { offset, .. } if images.applied().0 > offset => {
                self.end_controlled_shutdown(turn)
            }
            // An unregistered broker may stop at once, because it leads no partition that the controller
            // could move.
            ControlledShutdown::Requested { .. } if !self.is_broker_registered(images.head()) => {
                self.end_controlled_shutdown(turn)
            }
            ControlledShutdown::Requested { answer_deadline_us, give_up_us, .. }
                if answer_deadline_us.min(give_up_us) <= now =>
            {
                self.leave_without_permission(turn);
            }
            ControlledShutdown::Granted { give_up_us, .. } if give_up_us <= now => {
                self.leave_without_permission(turn)
            }
            ControlledShutdown::Requested { next_request_us, .. } if next_request_us <= now && is_active => {
                match self.epoch() {
                    None => self.end_controlled_shutdown(turn),
                    epoch => return epoch,
                }
            }
            _ => {}
        }
        None
    }

    fn leave_without_permission(&mut self, turn: &mut Turn<'_>) {
        let text = "the controller did not confirm the shutdown in time; this broker stops now, and partitions that it \
                    still leads have no leader for a moment";
        turn.log(Level::Warning, text.to_owned());
        self.end_controlled_shutdown(turn);
    }

    /// Called when the controller on this node has answered. Its records are at or below `offset`.
    pub fn on_local_shutdown_answer(
        &mut self,
        reply: &BrokerHeartbeatResponse,
        offset: i64,
        turn: &Turn<'_>,
    ) {
        self.extend_answer_deadline(turn);
        if reply.should_shut_down {
            let give_up_us = turn.now.monotonic_us.saturating_add(ANSWER_TIMEOUT_US);
            self.controlled_shutdown = ControlledShutdown::Granted { offset, give_up_us };
        }
    }

    /// Called when another node's controller has answered a heartbeat during the controlled shutdown.
    pub(super) fn on_controlled_shutdown_answer(
        &mut self,
        reply: &BrokerHeartbeatResponse,
        turn: &mut Turn<'_>,
    ) {
        self.extend_answer_deadline(turn);
        if reply.should_shut_down {
            self.end_controlled_shutdown(turn);
        }
    }

    fn extend_answer_deadline(&mut self, turn: &Turn<'_>) {
        let now = turn.now.monotonic_us;
        if let ControlledShutdown::Requested { next_request_us, answer_deadline_us, .. } =
            &mut self.controlled_shutdown
        {
            *next_request_us = now.saturating_add(REQUEST_INTERVAL_US);
            *answer_deadline_us = now.saturating_add(ANSWER_TIMEOUT_US);
        }
    }

    pub fn controlled_shutdown_deadline(&self, is_active: bool) -> Option<u64> {
        match self.controlled_shutdown {
            ControlledShutdown::Requested { next_request_us, answer_deadline_us, give_up_us } => {
                let next_request_us = if is_active { next_request_us } else { u64::MAX };
                Some(next_request_us.min(answer_deadline_us).min(give_up_us))
            }
            ControlledShutdown::Preparing { give_up_us, .. }
            | ControlledShutdown::Granted { give_up_us, .. } => Some(give_up_us),
            _ => None,
        }
    }

    pub fn is_leaving(&self) -> bool {
        !matches!(
            self.controlled_shutdown,
            ControlledShutdown::NotStarted | ControlledShutdown::Preparing { .. }
        )
    }
}
