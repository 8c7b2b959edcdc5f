//! Tests in which a broker is unregistered while it runs.

use actor::event::{ConnectionId, Effect, Event};
use actor::turn::Turn;
use protocol::messages::{BrokerHeartbeatResponse, UnregisterBrokerRequest};
use protocol::{ErrorCode, Request, Response};

use super::{Node, time};

use crate::subsystems::controller_channel::Requester;

impl Node {
    fn unregistered() -> Node {
        let mut node = Node::new();
        node.ask(0, Request::UnregisterBroker(UnregisterBrokerRequest { broker_id: 1 }));
        assert!(!node.is_registered());
        node
    }

    fn is_registered(&self) -> bool {
        self.images.last().expect("an image").0.cluster.broker(1).is_some()
    }

    /// Delivers a heartbeat response with `error` as if from a remote controller, then advances the clock.
    fn heartbeat_answered(&mut self, error: ErrorCode) {
        let reply = BrokerHeartbeatResponse { error_code: error.code(), ..Default::default() };
        let mut effects = Vec::new();
        let mut turn = Turn { now: time(self.now_ms), effects: &mut effects };
        self.quorum.local_broker.on_registration_answer(
            &Requester::Heartbeat,
            Response::BrokerHeartbeat(reply),
            &self.quorum.images,
            &mut self.quorum.health,
            &mut turn,
        );
        self.tick_after(10_000);
    }
}

/// A broker that the operator has unregistered must not register itself again. Kafka behaves in the same way.
#[test]
fn an_unregistered_broker_stays_out_of_the_cluster() {
    let mut node = Node::unregistered();
    for error in [ErrorCode::StaleBrokerEpoch, ErrorCode::NotController, ErrorCode::StaleBrokerEpoch] {
        node.heartbeat_answered(error);
        assert!(!node.is_registered(), "{error}");
    }
    let effects = node.effects_of(Event::Leave);
    assert!(effects.iter().any(|effect| matches!(effect, Effect::Left)), "there is nothing to hand over");
}

/// A registration request from a broker process that has since died may arrive late and replace the registration of the
/// running process.
#[test]
fn a_broker_registers_again_after_another_process_took_its_id() {
    let mut node = Node::unregistered();
    let taken_at = node.register(ConnectionId(7), 1);
    let known = node.images.last().expect("an image").0.cluster.broker(1).cloned().expect("registered");
    assert_eq!(
        (known.incarnation_id, known.epoch > taken_at),
        (node.quorum.local_broker.incarnation_id(), true)
    );
}
