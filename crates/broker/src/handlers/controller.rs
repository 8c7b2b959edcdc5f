//! Requests that the controller handles and authorizes. The shard forwards them to the quorum actor. The response comes
//! back when the change is committed and every shard has applied it.

use actor::call::Call;
use actor::message::Message;
use actor::requests::alter_configs::add_local_answers;
use protocol::{Request, Response};

use crate::purgatory::NEVER;
use crate::shard::{Answer, ControllerWait, Shard, Turn};

pub(crate) fn forward(shard: &mut Shard, turn: &mut Turn, call: Call, request: Request) -> Answer {
    forward_as(shard, turn, call, request, ControllerWait::Forwarded)
}

/// Forwards a request to the controller. `wait` builds the `ControllerWait` that determines what happens to the
/// response.
pub(crate) fn forward_as(
    shard: &mut Shard,
    turn: &mut Turn,
    call: Call,
    request: Request,
    wait: impl FnOnce(Call) -> ControllerWait,
) -> Answer {
    let Some(context) = shard.context(&call) else { return Answer::Close };
    let id = shard.new_work();
    shard.requests.controller_calls.insert(id, NEVER, wait(call));
    turn.send_quorum(Message::ControllerRequest { id, context, request: Box::new(request) });
    Answer::Later
}

/// Handles the controller's response to a request from this shard.
pub(crate) fn on_reply(shard: &mut Shard, turn: &mut Turn, wait: ControllerWait, response: Response) {
    match wait {
        ControllerWait::Forwarded(call) => shard.answer(turn, call, Answer::Response(response)),
        ControllerWait::Configs(call, answered) => {
            let response = add_local_answers(response, answered);
            shard.answer(turn, call, Answer::Response(response));
        }
        ControllerWait::Alterations(asked) => shard.on_alterations(turn, asked, response),
        ControllerWait::Assignments(asked) => shard.on_assignments(turn, asked, response),
        ControllerWait::Topics(names) => super::topic_creation::on_reply(shard, turn, &names, &response),
    }
}
