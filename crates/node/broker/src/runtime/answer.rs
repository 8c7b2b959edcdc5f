//! The outcome of a request for its connection.

use protocol::Response;

/// The result of a handler.
#[allow(clippy::large_enum_variant, reason = "a box would cost an allocation for each request")]
pub(crate) enum Answer {
    Response(Response),
    /// The client expects no response (acks=0).
    Silence,
    Close,
    /// The request is still being processed. `Broker::answer` is called when it is done.
    Later,
}

impl From<Response> for Answer {
    fn from(response: Response) -> Answer {
        Answer::Response(response)
    }
}
