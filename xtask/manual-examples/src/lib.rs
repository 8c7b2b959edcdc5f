//! Every Rust block of the manual, as a module that `build.rs` writes. Nothing here runs. An error names the page and
//! the first line of its block in the file name.

#![allow(dead_code, unreachable_code, unused_imports, unused_mut, unused_variables, clippy::all)]

// The tests in the guide to connectors use it.
#[path = "../../../crates/connect/runtime/examples/counter.rs"]
mod counter;

include!(concat!(env!("OUT_DIR"), "/examples.rs"));
