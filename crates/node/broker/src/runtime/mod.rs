//! What all layers use to do their work: the turn, timers, waiting, permissions, the limits of the node, and calls to
//! other shards and brokers.

mod answer;
mod channel;
mod parts;
mod permissions;
mod permits;
mod purgatory;
mod throttle;
mod timers;
mod turn;

pub(crate) use answer::Answer;
pub(crate) use channel::{Channel, Item};
pub(crate) use parts::{LocalPart, Origin};
pub(crate) use permissions::Permissions;
pub(crate) use permits::Permits;
pub(crate) use purgatory::{NEVER, Purgatory};
pub(crate) use throttle::{NodeThrottle, report_delay_us};
pub(crate) use timers::{Timer, earlier};
pub(crate) use turn::{Turn, TurnState};
