//! Tests of the DSL through its public interface.

mod failures;
mod fuzz;
mod interop;
mod nulls;
mod operators;
mod program;
mod restart;
mod sessions;
mod topologies;
