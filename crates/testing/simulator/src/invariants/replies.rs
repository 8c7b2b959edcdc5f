//! Every request gets one answer, in the order of the requests, or its connection is closed. Only a produce with acks=0
//! gets no answer.

use protocol::Chunk;

use crate::network::Link;

/// Checks an answer that the node writes. It must belong to the oldest request that has no answer yet.
pub fn check(link: &mut Link, connection: u64, chunks: &[Chunk]) -> Option<String> {
    let Some(oldest) = link.unanswered.pop_front() else {
        return Some(format!("connection {connection} gets an answer although no request is open"));
    };
    link.arrived = link.arrived.saturating_sub(1);
    let Some(Chunk::Bytes(head)) = chunks.first() else {
        return Some(format!("an answer on connection {connection} does not begin with a header"));
    };
    let correlation = head.get(4..8).and_then(|bytes| bytes.try_into().ok()).map(i32::from_be_bytes);
    if correlation != Some(oldest.correlation) {
        return Some(format!(
            "connection {connection}: the answer has correlation id {correlation:?} instead of {} ({:?})",
            oldest.correlation, oldest.api_key
        ));
    }
    let size = head.get(..4).and_then(|bytes| bytes.try_into().ok()).map(u32::from_be_bytes);
    let bytes: u64 = chunks.iter().map(Chunk::size).sum();
    if size.map(u64::from) != Some(bytes.saturating_sub(4)) {
        return Some(format!(
            "connection {connection}: an answer of {bytes} bytes has the size field {size:?}"
        ));
    }
    if oldest.has_no_response {
        return Some(format!("connection {connection}: a produce with acks=0 is answered"));
    }
    None
}

/// Called when the node reports that it will not respond to the connection's oldest request. Returns a violation unless
/// that request is a Produce with acks=0.
pub fn check_silence(link: &mut Link, connection: u64) -> Option<String> {
    link.arrived = link.arrived.saturating_sub(1);
    match link.unanswered.pop_front() {
        Some(oldest) if oldest.has_no_response => None,
        other => Some(format!("connection {connection}: the node does not answer {other:?}")),
    }
}
