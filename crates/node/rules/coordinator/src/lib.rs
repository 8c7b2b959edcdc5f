//! Coordinators as pure state machines, one for each partition of an internal topic. A command produces replies and
//! records. The *driver* (the code that hosts a coordinator) appends the records and tells the coordinator when they
//! are committed. This crate uses no log, clock or socket.

#![warn(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod group;
pub mod runtime;
pub mod share;
pub mod transaction;
