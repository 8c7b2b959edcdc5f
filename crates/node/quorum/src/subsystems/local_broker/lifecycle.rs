//! The states of this node's broker. While this node is the active controller, the broker is unfenced once its shards
//! have caught up. It runs in the same process as the controller, so it needs no heartbeats; its session is simply
//! renewed whenever sessions are checked. When another node is the active controller, `remote_registration` registers
//! the broker instead.
//!
//! The broker goes through Starting -> Registered -> Unfencing -> Running. It skips Unfencing if another node is the
//! active controller, and returns to Registered if that controller fences it.

use actor::event::Effect;
use actor::turn::Turn;
use metadata::image::MetadataImage;
use protocol::ErrorCode;
use raft::Raft;
use types::{Offset, Uuid};

use super::LocalBroker;
use crate::subsystems::images::Images;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// This process has no broker.
    NoBroker,
    Starting,
    /// The broker is registered with this epoch, but still fenced. Its registration record is at or below `offset`.
    Registered {
        epoch: i64,
        offset: i64,
    },
    /// The record that unfences the broker is at `offset` or below.
    Unfencing {
        epoch: i64,
        offset: i64,
    },
    Running {
        epoch: i64,
    },
}

/// What the controller on this node must decide, if it is the active one.
pub(crate) enum LocalRequest {
    Register,
    Unfence { epoch: i64 },
}

impl LocalBroker {
    pub fn state(&self) -> State {
        self.state
    }

    /// The metadata offset that must be published before the broker can reach its next state.
    pub fn awaited_offset(&self) -> Option<i64> {
        match self.state {
            State::Registered { offset, .. } | State::Unfencing { offset, .. } => Some(offset),
            _ => None,
        }
    }

    pub fn epoch(&self) -> Option<i64> {
        match self.state {
            State::Registered { epoch, .. } | State::Unfencing { epoch, .. } | State::Running { epoch } => {
                Some(epoch)
            }
            State::NoBroker | State::Starting => None,
        }
    }

    /// Called when another node has become the active controller. Uncommitted records may now be lost, so if the local
    /// broker is waiting for such a record, it registers again.
    pub fn on_leadership_lost(&mut self, applied: Offset) {
        let is_committed = matches!(self.state, State::Registered { offset, .. } if offset < applied.0);
        if matches!(self.state, State::Registered { .. } | State::Unfencing { .. }) && !is_committed {
            self.state = State::Starting;
        }
    }

    /// Called when another process has registered with this broker's id, possibly through a delayed request from a
    /// process that has since died. This broker tries to register again, and is rejected for as long as the other
    /// process is alive. A Kafka broker would instead need to be restarted.
    pub(super) fn on_epoch_superseded(&mut self) {
        if self.epoch().is_some() {
            self.state = State::Starting;
        }
    }

    /// Emits `Effect::Ready` to signal that clients may connect. Only the first call has an effect.
    pub(super) fn become_ready(&mut self, turn: &mut Turn<'_>) {
        if !std::mem::replace(&mut self.was_ready, true) {
            turn.effects.push(Effect::Ready);
        }
    }

    /// Advances the broker's state. `active` is the image of the active controller, if it runs on this node.
    pub fn poll(
        &mut self,
        raft: &Raft,
        images: &Images,
        active: Option<&MetadataImage>,
        turn: &mut Turn<'_>,
    ) -> Option<LocalRequest> {
        if self.is_leaving() {
            return None;
        }
        let own = self.node.node_id.0;
        let is_fenced = |image: &MetadataImage| image.cluster.broker(own).is_some_and(|broker| broker.fenced);
        match self.state {
            State::Starting => return Some(LocalRequest::Register),
            State::Registered { epoch, offset } if images.applied_by_shards() >= offset => {
                return Some(LocalRequest::Unfence { epoch });
            }
            State::Unfencing { epoch, offset } if images.applied_by_shards() >= offset => {
                self.state = State::Running { epoch };
                self.become_ready(turn);
            }
            // The previous active controller fenced this broker for missing heartbeats. This node is now the active
            // controller, so unfence the broker.
            State::Running { epoch } if active.is_some_and(is_fenced) => {
                return Some(LocalRequest::Unfence { epoch });
            }
            State::Running { .. } if active.is_some() && images.head().cluster.broker(own).is_none() => {
                self.on_heartbeat_refused(ErrorCode::StaleBrokerEpoch.code(), images, turn);
            }
            // A controller-only node is ready as soon as it has applied all committed records.
            State::NoBroker
                if raft.leader().is_some()
                    && raft.high_watermark().is_some_and(|at| images.applied() >= at) =>
            {
                self.become_ready(turn)
            }
            _ => {}
        }
        None
    }

    pub fn on_registered(&mut self, epoch: i64, offset: i64) {
        debug_assert_eq!(self.state, State::Starting, "a broker registers once for each epoch");
        self.state = State::Registered { epoch, offset };
    }

    /// Called when the controller on this node has appended the record that unfences the broker.
    pub fn on_unfenced(&mut self, epoch: i64, offset: i64) {
        debug_assert_eq!(self.epoch(), Some(epoch), "only a registered broker is unfenced");
        self.state = State::Unfencing { epoch, offset };
    }

    /// Returns true if the directory was not known to have failed.
    pub fn on_directory_failed(&mut self, id: Uuid) -> bool {
        self.offline_log_directories.insert(id)
    }

    /// Whether this node's cordoned log directories differ from those in the committed metadata.
    pub fn has_unreported_cordons(&self, image: &MetadataImage) -> bool {
        let State::Running { .. } = self.state else { return false };
        let Some(broker) = image.cluster.broker(self.node.node_id.0) else { return false };
        let cordoned = self.node.cordoned_directories(image);
        let is_known = broker.cordoned_log_dirs.as_ref().is_some_and(|known| {
            known.len() == cordoned.len() && known.iter().all(|id| cordoned.contains(id))
        });
        !is_known && image.metadata_version().supports_cordoned_directories()
    }
}
