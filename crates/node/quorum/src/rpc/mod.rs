//! The forms in which requests and responses travel: raft's messages, envelopes and refusals. Nothing here has state.

pub(crate) mod caller;
pub(crate) mod envelope;
pub(crate) mod refusals;
pub(crate) mod wire;
pub(crate) mod wire_answers;
pub(crate) mod wire_requests;
#[cfg(test)]
mod wire_tests;
