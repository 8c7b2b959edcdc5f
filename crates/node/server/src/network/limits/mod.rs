//! Limits the connections of clients, so that other nodes always have some (decision 0041). A new connection counts as
//! a client's until a request shows otherwise. If clients are at a limit, it waits for that request in the overflow.

mod bounds;
mod counts;
mod finding;
mod overflow;
#[cfg(test)]
mod tests;

pub use bounds::{ConnectionBounds, LimitReached};
pub use counts::{ConnectionLimits, Slot};
pub use finding::CLIENTS_REFUSED;
