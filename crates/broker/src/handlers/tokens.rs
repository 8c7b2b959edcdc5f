//! The requests about delegation tokens. The shard describes tokens from its own image, and forwards the changes that
//! the client may ask for.

use actor::call::Call;
use actor::requests::tokens;
use protocol::Request;

use crate::shard::{Answer, Shard, Turn};

pub(crate) fn handle(shard: &mut Shard, turn: &mut Turn, call: Call, request: Request) -> Answer {
    let connection = shard.requests.connections.get(&call.connection);
    let (Some(connection), Some(access)) = (connection, shard.access(&call)) else { return Answer::Close };
    let key = shard.node.settings.delegation_token_key.as_ref();
    match tokens::answer(&request, &access, tokens::may_use_tokens(connection), &shard.cluster.image, key) {
        Some(response) => Answer::Response(response),
        None => super::controller::forward(shard, turn, call, request),
    }
}
