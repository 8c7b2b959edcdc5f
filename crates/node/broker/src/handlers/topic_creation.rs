//! Creates topics that a Metadata or FindCoordinator request needs. The request does not wait for the creation: its
//! reply says that the topic is missing, and the client retries.

use actor::call::Call;
use actor::message::RequestContext;
use protocol::Str;

use super::Broker;
use crate::cluster::InternalTopic;
use crate::runtime::Turn;

/// Asks the controller to create these topics with the defaults of the cluster. Topics that are being created already
/// or must not be created are left out.
pub(crate) fn create(broker: &mut Broker, turn: &mut Turn, call: &Call, names: &[Str]) {
    if let Some(context) = broker.requests.context(call) {
        broker.controller.create_topics(turn, &broker.cluster, context, names);
    }
}

/// Creates the topic of a coordinator that the client needs. With an authorizer the broker asks in its own name, because
/// the client needs no permission to create that topic.
pub(crate) fn create_internal(broker: &mut Broker, turn: &mut Turn, call: &Call, topic: InternalTopic) {
    if let Some(context) = broker.requests.context(call) {
        let context = RequestContext { acts_as_node: broker.cluster.has_authorizer(), ..context };
        broker.controller.create_topics(turn, &broker.cluster, context, &[Str::from_static(topic.name())]);
    }
}
