//! When the records of a produce are written, the node no longer has the request in memory while it waits for
//! followers. The followers read the records from the log, so they do not need the request.

use bytes::Bytes;
use protocol::{ApiKey, Request, RequestHeader};

use crate::network::Link;

/// Checks a request after the node has handled it. `frame` is a second handle to the request's bytes; no other owner
/// may be left.
pub fn check(link: &Link, frame: &Bytes) -> Option<String> {
    let is_produce = frame.starts_with(&ApiKey::Produce.code().to_be_bytes());
    // a produce waits behind requests of other kinds, and stays in memory until then
    let mut before = link.unanswered.iter().take(link.arrived);
    let is_carried_out = is_produce && before.all(|one| one.api_key == ApiKey::Produce);
    (is_carried_out && !frame.is_unique() && !is_transactional(frame))
        .then(|| format!("a produce of {} bytes is written, but its request is still in memory", frame.len()))
}

/// The first batch of a transaction is written only when its coordinator has answered.
fn is_transactional(frame: &Bytes) -> bool {
    let Ok((header, mut reader)) = RequestHeader::from_frame(frame.clone()) else { return false };
    let request = Request::decode(ApiKey::Produce, header.api_version, &mut reader);
    matches!(request, Ok(Request::Produce(request)) if request.transactional_id.is_some())
}
