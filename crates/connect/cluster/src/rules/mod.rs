//! The decisions of a worker and the formats that workers share. Nothing here uses a socket or a clock.

pub mod assignor;
pub mod config_record;
pub mod config_state;
pub mod job;
pub mod member;
pub mod session_key;
pub mod status;
pub mod warnings;
pub mod wire;

#[cfg(test)]
mod fixtures;
#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod simulation;
