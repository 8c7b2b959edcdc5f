//! The requests about delegation tokens. The shard describes tokens from its own image, and forwards the changes that
//! the client may ask for.

use actor::call::Call;
use actor::requests::tokens;
use protocol::Request;

use super::Broker;
use crate::runtime::{Answer, Turn};

pub(crate) fn handle(broker: &mut Broker, turn: &mut Turn, call: Call, request: Request) -> Answer {
    let connection = broker.requests.connections.get(&call.connection);
    let (Some(connection), Some(access)) = (connection, broker.permissions().access(&call)) else {
        return Answer::Close;
    };
    let key = broker.cluster.node.settings.delegation_token_key.as_ref();
    match tokens::answer(&request, &access, tokens::may_use_tokens(connection), &broker.cluster.image, key) {
        Some(response) => Answer::Response(response),
        None => super::controller::forward(broker, turn, call, request),
    }
}
