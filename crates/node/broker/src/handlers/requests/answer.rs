//! Passes the responses of handlers to their connections.

use actor::call::{Call, encode};
use actor::event::Level;
use actor::message::PartReply;
use protocol::Response;

use crate::handlers::Broker;
use crate::runtime::{Answer, Origin, Turn};

impl Broker {
    /// Sets the outcome of a call. The response leaves after the responses to earlier calls of the
    /// connection.
    pub(crate) fn answer(&mut self, turn: &mut Turn, call: Call, mut answer: Answer) {
        let error = match &answer {
            Answer::Response(response) => turn.metrics.count_error(call.api_key, response),
            _ => None,
        };
        if let (Some(error), Answer::Response(response)) = (error, &answer) {
            self.note_refusal(turn, &call, error, response);
        }
        let Some(mut connection) = self.requests.connections.get_mut(&call.connection) else { return };
        match (error, &answer) {
            (Some(error), _) => connection.counts.count_error(call.api_key, error),
            (None, Answer::Response(Response::InitProducerId(_))) => connection.counts.producer_ids += 1,
            (None, _) => {}
        }
        if connection.may_have_quota
            && let Answer::Response(response) = &mut answer
        {
            self.quotas.meter_response(turn, &call, response);
            let Some(metered) = self.requests.connections.get_mut(&call.connection) else {
                debug_assert!(false, "metering closes no connection");
                return;
            };
            connection = metered;
        }
        match answer {
            Answer::Later => return,
            Answer::Silence => connection.silence(call.sequence),
            Answer::Close => connection.close(call.sequence),
            Answer::Response(response) => match encode(&call, &response) {
                Ok(chunks) => connection.reply(call.sequence, chunks),
                Err(error) => {
                    connection.close(call.sequence);
                    let text = format!(
                        "cannot encode the response to {:?} version {}: {error}",
                        call.api_key, call.api_version
                    );
                    turn.log(Level::Error, text);
                }
            },
        }
        self.requests.ready.push(call.connection);
    }

    /// Sends a response to the `Gather` that is collecting the request's results, on this shard or on another one.
    pub(crate) fn answer_origin(&mut self, turn: &mut Turn, origin: Origin, response: Response) {
        self.reply_part(turn, origin, PartReply::Response(Box::new(response)));
    }
}
