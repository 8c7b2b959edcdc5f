//! Tests of the DSL through its public interface.

mod fuzz;
mod operators;
mod program;
mod referee;
mod restart;
mod topologies;
