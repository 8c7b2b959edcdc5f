//! Tests of the examples, and of the runtime against a node.

mod examples;
mod runtime;
