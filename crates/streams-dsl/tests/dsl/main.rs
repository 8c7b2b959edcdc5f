//! Tests of the DSL through its public interface.

mod fuzz;
#[path = "../../../../fuzz/fuzzing.rs"]
mod fuzzing;
mod operators;
mod program;
mod referee;
mod restart;
mod topologies;
