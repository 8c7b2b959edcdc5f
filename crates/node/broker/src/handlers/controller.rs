//! Requests that the controller handles and authorizes. The shard forwards them to the quorum actor. The response comes
//! back when the change is committed and every shard has applied it.

use actor::call::Call;
use actor::requests::alter_configs::add_local_answers;
use protocol::{Request, Response};

use super::Broker;
use crate::runtime::{Answer, Turn};
use crate::subsystems::controller::ControllerWait;

pub(crate) fn forward(broker: &mut Broker, turn: &mut Turn, call: Call, request: Request) -> Answer {
    forward_as(broker, turn, call, request, ControllerWait::Forwarded)
}

/// Forwards a request to the controller. `wait` builds the `ControllerWait` that determines what happens to the
/// response.
pub(crate) fn forward_as(
    broker: &mut Broker,
    turn: &mut Turn,
    call: Call,
    request: Request,
    wait: impl FnOnce(Call) -> ControllerWait,
) -> Answer {
    let Some(mut context) = broker.requests.context(&call) else { return Answer::Close };
    // The controller may be Kafka 4 or an older Barnabas. Their oldest versions can express every earlier one.
    context.api_version = context.api_version.max(call.api_key.versions().min);
    broker.controller.send(turn, context, request, wait(call));
    Answer::Later
}

/// Handles the controller's response to a request from this shard.
pub(crate) fn on_reply(broker: &mut Broker, turn: &mut Turn, wait: ControllerWait, response: Response) {
    match wait {
        ControllerWait::Forwarded(call) => broker.answer(turn, call, Answer::Response(response)),
        ControllerWait::Configs(call, answered) => {
            let response = add_local_answers(response, answered);
            broker.answer(turn, call, Answer::Response(response));
        }
        ControllerWait::Alterations(asked) => {
            broker.replication.on_alterations(turn, &mut broker.partitions, asked, response)
        }
        ControllerWait::Assignments(asked) => broker.log_directories().on_assignments(turn, asked, response),
        ControllerWait::Topics(names) => {
            for (topic, failure) in broker.controller.on_topics_created(turn, &names, &response) {
                broker.coordinators.on_topic_created(&topic, failure);
            }
        }
    }
}
