//! Invariant: once the records of a Produce request are written to the log, the node frees the request, even while it
//! is still waiting for followers. The followers read the records from the log, so they do not need the request.

use bytes::Bytes;
use protocol::{ApiKey, Request, RequestHeader};

use crate::network::Link;

/// Checks that the node has freed a request after handling it. `frame` is an extra reference to the request's bytes,
/// and must be the only reference left.
pub fn check(link: &Link, frame: &Bytes) -> Option<String> {
    let is_produce = frame.starts_with(&ApiKey::Produce.code().to_be_bytes());
    // A Produce request that is queued behind requests of other kinds stays in memory until they have been answered.
    let mut before = link.unanswered.iter().take(link.arrived);
    let is_carried_out = is_produce && before.all(|one| one.api_key == ApiKey::Produce);
    (is_carried_out && !frame.is_unique() && !is_transactional(frame))
        .then(|| format!("a produce of {} bytes is written, but its request is still in memory", frame.len()))
}

/// Whether the Produce request is transactional. Such a request may stay in memory, because the first batch of a
/// transaction is written only after the coordinator has responded.
fn is_transactional(frame: &Bytes) -> bool {
    let Ok((header, mut reader)) = RequestHeader::from_frame(frame.clone()) else { return false };
    let request = Request::decode(ApiKey::Produce, header.api_version, &mut reader);
    matches!(request, Ok(Request::Produce(request)) if request.transactional_id.is_some())
}
