//! The planner on chosen and on random clusters, and the format of the state.

mod clusters;
mod examples;
mod properties;
mod state;
