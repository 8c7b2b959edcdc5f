//! Runs the tests that the examples contain, in one program.
#![expect(dead_code, reason = "no test calls the `main` of an example")]

#[path = "../../../examples/fraud_detection.rs"]
mod fraud_detection;
#[path = "../../../examples/page_views.rs"]
mod page_views;
#[path = "../../../examples/table_join.rs"]
mod table_join;
#[path = "../../../examples/word_count.rs"]
mod word_count;
