//! Tests of the DSL through its public interface.

mod fuzz;
mod interop;
mod operators;
mod program;
mod restart;
mod topologies;
