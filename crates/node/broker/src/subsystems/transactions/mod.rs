//! Communication between transaction coordinators and partition leaders, which may be on any shard of any broker. A
//! leader checks with the coordinator before it appends the first batch of a transaction (`admission`, `verification`).
//! When a transaction ends, the coordinator sends markers to the leaders (`markers`).
//!
//! All results are handled at the end of the turn, even if they come from this same shard. This ensures that a
//! coordinator is never called re-entrantly.

mod admission;
mod hanging;
mod markers;
mod verification;
mod write;

use actor::config::NodeConfig;
use actor::event::Event;
use actor::message::{PartReply, WorkId};
use platform::Random;

use crate::cluster::Cluster;
use crate::runtime::Turn;

pub(crate) use admission::AdmissionStep;
pub(crate) use hanging::OpenTransaction;
pub(crate) use markers::marker_of;
pub(crate) use verification::Verdicts;
pub(crate) use write::{Payload, TransactionalWrite, offset_commit_error, produce_refusal};

/// A shard's outstanding requests to transaction coordinators and partition leaders, and the writes that are waiting
/// for those requests.
pub(crate) struct Transactions {
    admission: admission::Admission,
    markers: markers::MarkerSender,
    verifier: verification::Verifier,
    hanging: hanging::HangingTransactions,
}

impl Transactions {
    pub fn new(node: &NodeConfig, random: &Random) -> Transactions {
        Transactions {
            admission: Default::default(),
            hanging: Default::default(),
            markers: markers::MarkerSender::new(node, random.clone()),
            verifier: verification::Verifier::new(node, random.clone()),
        }
    }

    /// Handles the event if it concerns a connection to another broker. Otherwise returns it to the caller.
    pub fn on_event(&mut self, turn: &mut Turn, event: Event) -> Option<Event> {
        let event = self.markers.channel.on_event(turn, event)?;
        self.verifier.channel.on_event(turn, event)
    }

    /// Handles a reply from one of this node's shards.
    pub fn on_part_reply(&mut self, id: WorkId, reply: PartReply) {
        match reply {
            PartReply::Produce(results) => self.markers.on_local_reply(id, &results),
            PartReply::Response(response) => self.verifier.on_local_reply(id, &response),
            _ => {}
        }
    }

    /// Fails outstanding requests to brokers that are now fenced, so that they can be retried with the new leaders
    /// without waiting for a timeout.
    pub fn on_image(&mut self, turn: &mut Turn, cluster: &Cluster) {
        self.markers.channel.disconnect(turn, |node| !cluster.is_alive(node.0));
        self.verifier.channel.disconnect(turn, |node| !cluster.is_alive(node.0));
    }

    pub fn on_shutdown(&mut self, turn: &mut Turn) {
        self.markers.channel.close(turn);
        self.verifier.channel.close(turn);
    }

    /// When to call `run_transaction_timers`, in monotonic microseconds.
    pub fn next_deadline(&self) -> Option<u64> {
        if self.markers.has_work() {
            return Some(0);
        }
        let channels = [self.markers.channel.deadline(), self.verifier.channel.deadline()];
        channels.into_iter().chain([self.admission.next_retry_us()]).flatten().min()
    }

    pub fn on_tick(&mut self, turn: &mut Turn) {
        self.markers.channel.on_tick(turn);
        self.verifier.channel.on_tick(turn);
    }
}
