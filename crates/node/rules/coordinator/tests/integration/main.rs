//! Scenarios, random runs and fuzz tests of the coordinators.

mod consumer_random;
mod fuzz;
mod harness;
mod random;
mod scale;
mod scenario;
mod scenarios;
mod share_random;
mod share_starts;
mod share_state;
mod streams;
mod transaction;
mod transaction_fuzz;
mod transaction_random;
mod transaction_scale;
mod transaction_scenarios;
