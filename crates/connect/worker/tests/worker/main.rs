//! A worker with scripted connectors, against a node in this process.

mod change_events;
mod configs;
mod exactly_once;
mod harness;
mod health;
mod limits;
mod panics;
mod plugins;
mod sinks;
mod sources;
